//! Single-use tickets. Only a hold uses one up, so a caller without a valid ticket cannot make that
//! of an honest buyer useless.

use sluice_protocol::ticket::{TicketClaims, TicketFault};
use sluice_protocol::{ReservationId, Status};

use super::{claims, first, forge, phones, sign};
use crate::support::{START_MS, TestNode, status};

/// The claims of a single-use ticket of user 7.
fn single_use(earliest_ms: u64) -> TicketClaims {
    let reservation = Some(ReservationId::with_time(earliest_ms, 1));
    TicketClaims { earliest_ms, reservation, ..claims(7) }
}

#[test]
fn of_two_carts_with_one_ticket_only_the_first_is_held() {
    for is_in_flight in [false, true] {
        let mut node = TestNode::with_drop(5, &phones());
        let ticket = sign(1, &single_use(START_MS));
        let frame = node.send_holds(&[first(1, 7, ticket)]);
        if !is_in_flight {
            node.run_until_idle();
        }
        let second = node.buy(first(2, 7, ticket));
        assert_eq!(second.ticket_fault(), Some(TicketFault::WrongReservation));
        assert_eq!(status(node.answers(frame)[0]), Status::Reserved);
        assert_eq!((node.free(1), node.tokens(1)), (4, 4));
    }
}

#[test]
fn a_forged_ticket_neither_uses_up_the_honest_one_nor_follows_it_into_the_log() {
    let mut node = TestNode::with_drop(5, &phones());
    let claims = single_use(START_MS);
    let forged = first(1, 7, forge(&claims));
    assert_eq!(status(node.buy_without_replica(forged)), Status::BadTicket);
    assert_eq!(status(node.buy(forged.retried())), Status::BadTicket);
    let honest = node.send_holds(&[first(1, 7, sign(1, &claims))]);
    let forged = node.send_holds(&[forged]);
    assert_eq!(status(node.answers(forged)[0]), Status::BadTicket);
    node.run_until_idle();
    assert_eq!(status(node.answers(honest)[0]), Status::Reserved);
}

#[test]
fn no_refusal_uses_up_a_ticket() {
    let mut change = phones();
    change.terms.calendar.opens_ms = START_MS + 2_000;
    let mut node = TestNode::with_drop(0, &change);
    let line = first(1, 7, sign(1, &single_use(START_MS + 1_000)));
    for refusal in [Status::BadTicket, Status::NotOpen, Status::Insufficient] {
        assert_eq!(status(node.buy_without_replica(line)), refusal);
        assert_eq!(status(node.buy(line.retried())), refusal);
        node.run_for_ms(1_000);
    }
    node.restock(100, 1, 5);
    assert_eq!(status(node.buy(line)), Status::Reserved);
    let last_index = node.last_index();
    assert_eq!(status(node.buy(line)), Status::Already);
    assert_eq!((node.last_index(), node.free(1)), (last_index, 4));
}
