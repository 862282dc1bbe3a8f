//! The bytes of waiting carts: their setting, their answers and their events.

use sluice_protocol::definition::Definition;
use sluice_protocol::drops::{AddedTerms, DropCalendar, DropFault, DropTerms, ListTerms, Packed};
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::outcome::{CartOutcome, Outcome};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::TextFields;
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{Answer, Status, Texts};

use crate::page::bytes_of;

const AT: LedgerPosition = LedgerPosition { index: 7, time_ms: 8 };
const LIST: ListTerms =
    ListTerms { size: 9, answer_ms: 8, opens_lead_ms: 7, closes_lead_ms: 6, beacon: None };

#[test]
fn the_terms_of_a_list_have_one_form_and_a_range() {
    let added = AddedTerms { list: LIST, ..AddedTerms::default() };
    assert_eq!(added.to_packed(), bytes_of("8000 08 a1 12 45 0908070600"));
    assert_eq!(AddedTerms::from_packed(&added.to_packed()), Some(added));
    for invalid in ["8000 07 a1 12 44 09080706", "8000 08 a1 12 45 0000000000"] {
        assert_eq!(AddedTerms::from_packed(&bytes_of(invalid)), None);
    }
    let fault = |list| {
        let mut terms = DropTerms::new(DropCalendar::once(10, 20));
        terms.added.list = list;
        terms.fault()
    };
    assert_eq!(fault(LIST), None);
    for list in [
        ListTerms { size: 0, ..LIST },
        ListTerms { answer_ms: 0, ..LIST },
        ListTerms { closes_lead_ms: 7, ..LIST },
    ] {
        assert_eq!(fault(list), Some(DropFault::BadList));
    }
}

#[test]
fn each_answer_of_a_list_has_its_own_status_and_no_client_repeats_it() {
    for (answer, status, ahead) in [
        (Answer::cart_waits(AT, 3, None).of_cart(1, 0, 5), "waiting", None),
        (Answer::cart_waits(AT, 3, Some(0)).of_cart(1, 0, 5), "waiting", Some(0)),
        (Answer::already_waiting(AT), "already_waiting", None),
        (Answer::limit_reached(AT, 1, 1), "limit_reached", None),
        (Answer::list_full(AT), "list_full", None),
        (Answer::closed(AT, 0), "closed", None),
        (Answer::status_only(AT, Status::UnknownLine), "no_list", None),
    ] {
        let report = CartOutcome::from_answer(&answer).unwrap().report();
        assert_eq!((report.status.name(), report.places_ahead), (status, ahead));
        assert!(!answer.status().unwrap().is_retryable());
    }
}

#[test]
fn only_a_join_that_names_a_cart_is_a_step_in_a_list() {
    let event = Event {
        sequence: 1,
        index: 1,
        time_ms: 1,
        kind: EventKind::Joined,
        product: 1.into(),
        user: 1.into(),
        quantity: 1,
        id: 0.into(),
        detail: 0x0003_0000_0000_0009,
    };
    let texts = Texts::from(TextFields { id: b"ada#1", ..TextFields::NONE });
    let read = event.of_list(&texts).unwrap();
    assert_eq!((read.cart, read.step, read.deadline_ms), ("ada", ListStep::Offered, Some(9)));
    assert_eq!(event.of_list(&Texts::default()), None);
    assert_eq!(Event { kind: EventKind::Reserved, ..event }.of_list(&texts), None);

    let ended = Definition::WaitEnded(5.into());
    assert_eq!(ended.encode(), bytes_of("1b 0500000000000000 0000000000000000"));
    assert_eq!(Definition::decode(&ended.encode()), Some(ended));
}
