//! Tests of the checkers for the pages of lookups, and for the texts in replies.

use sluice_model::history::{RecordedReply, RecordedRequest};
use sluice_protocol::response::ReservationReply;
use sluice_protocol::stock::ListReservationsItem;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{ProductId, ReservationState};

use crate::scripted::run::{CheckResult, ScriptedRun, TERMS, assert_found, order};

fn run_with_three_holds() -> ScriptedRun {
    let mut run = ScriptedRun::new();
    run.put(1, 9, TERMS);
    for cart in 1..=3 {
        run.hold(cart, 1, 7, 1);
    }
    run
}

fn item(cursor: u32) -> ListReservationsItem {
    ListReservationsItem::new(None, ProductId(1), ReservationState::Held, cursor, 2)
}

fn page(run: &ScriptedRun, cursor: u32) -> Vec<ReservationReply> {
    run.log.ledger.reservation_page(&item(cursor), &[]).unwrap().0
}

/// Asks for the page at one cursor, and receives the page at another.
fn read(run: &mut ScriptedRun, asked: u32, answered: u32) -> CheckResult {
    let call = run.send(RecordedRequest::ListReservations(item(asked)));
    run.receive_reply(call, RecordedReply::Reservations(page(run, answered)))
}

#[test]
fn a_page_that_skips_or_repeats_an_order_is_found() {
    let second_page = |answered| {
        let mut run = run_with_three_holds();
        read(&mut run, 0, 0).unwrap();
        read(&mut run, 2, answered)
    };
    second_page(2).unwrap();
    assert_found(second_page(3), "pages");
    assert_found(second_page(1), "pages");
}

#[test]
fn a_text_that_the_log_does_not_have_is_found() {
    let mut run = run_with_three_holds();
    let replies = [RecordedReply::Reservation(run.read_order(1))];
    let stored = run.checkers.timeline().query_texts(order(1).0, &[], run.at().index);
    run.checkers.check_texts(1, &[], &replies, &TextList::from_iter([stored.fields()])).unwrap();
    let texts = TextList::from_iter([TextFields { user: b"ada", ..stored.fields() }]);
    assert_found(run.checkers.check_texts(1, &[], &replies, &texts), "texts");
}
