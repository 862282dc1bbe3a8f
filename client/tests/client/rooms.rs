//! Tests the calls that steer a waiting room, and those of doors, against a real server.

use std::time::Duration;

use sluice_client::{
    ClaimOutcome, LineChange, LineOutcome, MovePlaceOutcome, Standstill, TicketFault,
};
use sluice_testkit::until;

use crate::lines::{SALE, ServerWithLine, cart_with, claim_item};

#[tokio::test]
async fn a_newcomer_is_admitted_at_once_and_only_once_for_one_proof() {
    let shop = ServerWithLine::start(5).await;
    let long_waves = LineChange { wave_ms: Some(3_600_000), ..LineChange::default() };
    assert!(shop.client.put_line(SALE, long_waves).await.unwrap().is_done());
    shop.open().await;
    for user in 1..=2_u64 {
        let joined = shop.client.join_line_once(SALE, user, 0, 0).await.unwrap();
        let place = joined.unwrap().place().unwrap();
        let ticket = shop.claim(user, &place).await.ticket().unwrap();
        assert!(shop.client.hold_cart(&cart_with(ticket, 1)).await.unwrap().is_reserved());
        assert_eq!(shop.client.join_line_once(SALE, user, 0, 0).await.unwrap(), None);

        let replies = shop.claim_in_one_frame(&vec![claim_item(place); 200]);
        assert_eq!(replies[199].answer.status(), Some(sluice_client::Status::Limited));
    }
}

#[tokio::test]
async fn a_moved_place_is_void_before_the_draw_and_only_a_late_one_gets_a_tier() {
    let shop = ServerWithLine::start(5).await;
    for (guest, tier) in [(1_u64, 0), (2, 7)] {
        let place = shop.join(guest).await;
        let moved = shop.client.move_place_to_tier(SALE, &place, guest, guest + 10, 7).await;
        let Ok(MovePlaceOutcome::Moved { place: moved, .. }) = moved else { panic!("{moved:?}") };
        assert_eq!(moved.claims().tier, tier);
        assert_eq!(shop.place_fault(guest, &place).await, TicketFault::WrongUser);
        shop.open().await;
        until("the ticket", async || shop.claim(guest + 10, &moved).await.ticket().is_some()).await;
    }
}

#[tokio::test]
async fn a_ticket_outlasts_its_signed_end_while_the_line_stands_still() {
    let shop = ServerWithLine::start(5).await;
    let client = &shop.client;
    let short_tickets = LineChange { ticket_ms: Some(500), ..LineChange::default() };
    assert!(client.put_line(SALE, short_tickets).await.unwrap().is_done());
    shop.open().await;
    let report =
        async |seconds| client.report_shop_down(SALE, Duration::from_secs(seconds)).await.unwrap();
    assert!(matches!(report(61).await, LineOutcome::Invalid(_)));
    // If the machine stalls, a ticket can expire before the report arrives.
    let mut user = 0;
    let ticket = loop {
        user += 1;
        assert!(report(0).await.is_done());
        let place = shop.join(user).await;
        let is_admitted =
            async || !matches!(shop.claim(user, &place).await, ClaimOutcome::Queueing { .. });
        until("the ticket", is_admitted).await;
        assert!(report(60).await.is_done());
        if let Some(ticket) = shop.claim(user, &place).await.ticket() {
            break ticket;
        }
    };
    until("its end", async || shop.line().await.at.time_ms > ticket.claims().latest_ms).await;
    assert_eq!(client.room(SALE).await.unwrap().unwrap().standstill, Some(Standstill::ShopDown));
    assert!(client.hold_cart(&cart_with(ticket, 1)).await.unwrap().is_reserved());
}
