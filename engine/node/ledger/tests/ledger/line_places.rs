//! A user who keeps claiming keeps the place, whatever the answers are. Each sale is compared with
//! the model after each entry.

use sluice_ledger::command::{
    ClaimCommand, CommandBatch, FORMAT, PutProductCommand, StockChangeCommand,
};
use sluice_protocol::limits::{LINE_TIERS_MAX, LINE_WISHES_MAX};
use sluice_protocol::line::{
    JoinLineItem, LineChange, LinePhase, LineReply, PlaceClaims, WishObstacle,
};
use sluice_protocol::tier::TierTerms;
use sluice_protocol::{Answer, Status, UserId};

use crate::ledger_support::commands::put_command;
use crate::ledger_support::sale_with_line::{
    HOLD_MS, SaleWithLine, WAVE_MS, WishedItems, sale_name, wish_command,
};

/// The last format in which a line keeps no places.
const OLD_FORMAT: u8 = 2;
const EARLY: WishedItems<'_> = &[(1, 1)];
const REGULAR: WishedItems<'_> = &[(2, 1)];

/// Longer than a line remembers a silent user.
const LONG_MS: u64 = 24_000;

fn is_admitted(answer: Answer) -> bool {
    answer.status() == Some(Status::Done)
}

/// The first 21 users claim `items` for a long time, while the last one gets a regular ticket.
/// Returns the places and the last answer to user 21.
fn poll_in_vain(sale: &mut SaleWithLine, items: WishedItems<'_>) -> (Vec<PlaceClaims>, Answer) {
    sale.add_products(&[30], 1);
    let places = sale.start_with_crowd(22);
    let mut answers = Vec::new();
    sale.wish(&places[21], REGULAR, 1);
    for _ in 0..LONG_MS / 4000 {
        // Each user comes before the one ahead, who then displaces the wish.
        answers.extend(places[..21].iter().rev().map(|place| sale.wish(place, items, items[0].1)));
        sale.wait(4000);
        sale.observed.reload();
    }
    assert_eq!(sale.view().issued, 1, "they delay no later user");
    (places, answers[answers.len() - 21])
}

#[test]
fn a_user_who_claims_in_vain_can_switch_to_another_product() {
    for (items, obstacle) in [
        (EARLY, Some(WishObstacle::NoStock)),
        (&[(7, 1)], Some(WishObstacle::NotInSale)),
        (&[(2, 2)], None),
    ] {
        let mut sale = SaleWithLine::watched(0, 1, FORMAT);
        sale.set_absence(0);
        let (places, answer) = poll_in_vain(&mut sale, items);
        let status = if obstacle.is_some() { Status::Queueing } else { Status::LimitReached };
        assert_eq!((answer.status(), answer.wish_obstacle()), (Some(status), obstacle));
        sale.wish(&places[20], REGULAR, 1);
        sale.claim(&places[19], 1);
        sale.observed.reload();
        sale.wait(2 * WAVE_MS);
        assert!(is_admitted(sale.wish(&places[20], REGULAR, 1)));
        assert!(is_admitted(sale.claim(&places[19], 1)), "a plain claim works too");
        sale.wait(LONG_MS);
        for place in &places[18..] {
            assert_eq!(sale.wish(place, REGULAR, 1).status(), Some(Status::PlacePassed));
        }
    }
}

#[test]
fn entries_of_the_older_format_pass_such_a_user() {
    let (_, answer) = poll_in_vain(&mut SaleWithLine::watched(0, 1, OLD_FORMAT), EARLY);
    assert_eq!(answer.status(), Some(Status::PlacePassed));
}

#[test]
fn beyond_its_limit_a_line_keeps_the_earliest_places_and_goes_on() {
    let mut sale = SaleWithLine::new(0, 1);
    sale.add_products(&[1 << 20], 1);
    sale.change_line(LineChange { rate_per_minute: Some(u32::MAX), ..Default::default() });
    sale.start();
    let users = 1..=LINE_WISHES_MAX as u64 + 2;
    let joins = users.clone().map(|user| JoinLineItem::new(sale_name(), UserId(user), 0));
    let answers = sale.apply_entry(vec![CommandBatch::JoinLine(joins.collect())]);
    let places: Vec<_> = users.zip(answers).map(|(user, it)| sale.place(user, 0, it)).collect();
    sale.wait(250);
    let first = sale.claim_command(&places[0], 1);
    let wishes = (0..=LINE_WISHES_MAX as u64).map(|nth| {
        let (user, position) = (first.user + nth, first.position + nth);
        wish_command(ClaimCommand { user, position, ..first }, &[(7, 1)])
    });
    sale.apply_entry(vec![CommandBatch::Wish(wishes.collect())]);
    let [.., kept, dropped, last] = places[..] else { unreachable!() };
    sale.wish(&last, REGULAR, 1);
    sale.wait(WAVE_MS);
    sale.observed.reload();
    assert!(is_admitted(sale.wish(&last, REGULAR, 1)));
    assert_eq!(sale.wish(&dropped, REGULAR, 1).status(), Some(Status::PlacePassed));
    assert_eq!(sale.wish(&kept, REGULAR, 1).status(), Some(Status::Queueing));
}

#[test]
fn a_user_whose_ticket_is_withdrawn_gets_the_next_unit() {
    let mut sale = SaleWithLine::watched(1, 1, FORMAT);
    let places = sale.start_with_crowd(2);
    assert_eq!(sale.run_wave(&places), [0]);
    let change = |id| vec![StockChangeCommand { id, product: 1, quantity: 1 }];
    sale.expect_done(CommandBatch::WriteOff(change(98)));
    for _ in 0..LONG_MS / 4000 {
        sale.wait(4000);
        assert_eq!(sale.claim(&places[0], 1).status(), Some(Status::Queueing));
    }
    sale.expect_done(CommandBatch::Restock(change(99)));
    assert_eq!(sale.run_wave(&places), [0]);
    assert_eq!(sale.violation(), None);
}

#[test]
fn a_line_takes_users_of_any_number_of_tiers() {
    let mut sale = SaleWithLine::watched(19, 1, FORMAT);
    let terms = TierTerms { set_aside: 1, set_aside_until_ms: 1 << 40, ..TierTerms::default() };
    sale.put_tier(255, terms);
    let places: Vec<_> =
        (1..=17).chain([0, 255]).map(|tier| sale.join(tier.into(), tier)).collect();
    sale.start();
    let listed = LineReply::new(Answer::queueing(), Some(&sale.view())).view().unwrap();
    assert_eq!((listed.tiers.len(), listed.tiers[0].tier), (LINE_TIERS_MAX, 0));
    assert!(places.iter().all(|place| listed.estimate(place, sale.now_ms).should_claim));
    assert_eq!(sale.run_wave(&places).len(), places.len());
    for place in &places {
        assert_eq!(sale.reserve(place, 1).status(), Some(Status::Reserved));
    }

    let mut old = SaleWithLine::watched(1, 1, OLD_FORMAT);
    (1..=17).for_each(|tier| _ = old.join(1, tier));
    assert_eq!(old.try_join(1, 0).status(), Some(Status::Invalid));
}

#[test]
fn a_line_whose_products_have_closed_is_closed_and_not_sold_out() {
    for (format, phase) in [(OLD_FORMAT, LinePhase::NoStock), (FORMAT, LinePhase::Closed)] {
        let mut sale = SaleWithLine::watched(5, 1, format);
        sale.add_products(&[5], 1);
        sale.start_with_crowd(1);
        sale.expect_done(CommandBatch::Retire(vec![2]));
        let closing = PutProductCommand { closes_ms: 1, ..put_command(1, 5, HOLD_MS as u32) };
        sale.expect_done(CommandBatch::PutProduct(vec![closing]));
        sale.wait(250);
        assert_eq!(sale.view().phase, phase);
    }
}
