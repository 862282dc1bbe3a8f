//! Unmarked requests with tickets and bans. A caller without a valid ticket must not be able to
//! make the id of an honest buyer useless.

use sluice_core::session::RequestItems;
use sluice_protocol::ban::{BanTerms, UserIdItem};
use sluice_protocol::ticket::{TicketClaims, TicketReserveItem};
use sluice_protocol::{FrameKind, Status, UserId};

use super::{WITH_TICKET, claims, forge, prepare_sale, sign};
use crate::support::{START_MS, TERMS, TestNode, status};
use crate::unmarked::{assert_refused_earlier, id_at, unmarked};

/// An honest request with a single-use ticket, and the same request with a forged ticket.
fn honest_and_forged(unique: u128) -> (TicketReserveItem, TicketReserveItem) {
    let reserve = unmarked(id_at(0, unique));
    let (latest_ms, reservation) = (START_MS + 100_000, Some(reserve.id()));
    let claims = TicketClaims { latest_ms, reservation, ..claims(7) };
    let with = |ticket| TicketReserveItem { reserve, ticket };
    (with(sign(1, &claims)), with(forge(&claims)))
}

#[test]
fn forged_tickets_make_no_single_use_id_useless_even_if_they_are_evicted() {
    let mut node = TestNode::remembering(2);
    node.put(1, 5, TERMS);
    prepare_sale(|kind, items| node.request(kind, items)[0]);
    for unique in 1..=20 {
        let (_, forged) = honest_and_forged(unique);
        assert_eq!(status(node.buy_without_replica(forged)), Status::BadTicket);
    }
    for unique in [1, 20] {
        assert_eq!(status(node.buy(honest_and_forged(unique).0)), Status::Reserved);
    }
}

#[test]
fn a_forged_ticket_stays_out_of_the_log_while_the_honest_request_is_in_flight() {
    let mut node = TestNode::with_sale(5);
    let (honest, forged) = honest_and_forged(1);
    let honest = node.send(WITH_TICKET, RequestItems::ReserveWithTicket(&[honest]));
    let forged = node.send(WITH_TICKET, RequestItems::ReserveWithTicket(&[forged]));
    assert_eq!(status(node.answers(forged)[0]), Status::BadTicket);
    node.run_until_idle();
    assert_eq!(status(node.answers(honest)[0]), Status::Reserved);
}

#[test]
fn the_age_limit_does_not_apply_to_the_id_in_a_ticket() {
    let mut node = TestNode::with_sale(5);
    node.run_for_ms(40_000);
    let (named, _) = honest_and_forged(1);
    let ticket = sign(1, &TicketClaims { reservation: None, ..named.ticket.claims() });
    assert_eq!(status(node.buy(TicketReserveItem { ticket, ..named })), Status::TooOld);
    assert_eq!(status(node.buy(named)), Status::Reserved);
}

#[test]
fn a_shortage_is_still_remembered_after_an_earlier_ban_is_evicted() {
    let mut node = TestNode::remembering(1);
    node.put(1, 0, TERMS);
    let (id, user) = (id_at(0, 1), [UserIdItem::new(UserId(7))]);
    node.ban(7, BanTerms::default());
    assert_eq!(status(node.reserve_unmarked(id)), Status::Banned);
    node.request(FrameKind::RemoveBan, RequestItems::RemoveBan(&user));
    assert_eq!(status(node.reserve_unmarked(id)), Status::Insufficient);
    node.ban(7, BanTerms::default());
    for other in 2..=4 {
        assert_eq!(status(node.reserve_unmarked(other)), Status::Banned);
    }
    node.request(FrameKind::RemoveBan, RequestItems::RemoveBan(&user));
    node.restock(100, 1, 5);
    assert_refused_earlier(node.reserve_unmarked(id), Status::Insufficient);
    assert_refused_earlier(node.reserve_unmarked(4), Status::Banned);
}
