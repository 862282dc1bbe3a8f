//! Tests of the words, the fields and the exit codes that follow from outcomes.

use sluice_client::outcome::Outcome;
use sluice_client::{
    CancelOutcome, CartOutcome, ConfirmOutcome, InvalidField, LedgerPosition, LineOutcome,
    NOT_SCHEDULED, RefusedField, ReplaceOutcome, ReservationId, RetireOutcome, SealOutcome, Status,
};

use super::*;

const AT: LedgerPosition = LedgerPosition { index: 9, time_ms: 1000 };

fn print(command: &str, outcome: &impl Outcome) -> (Exit, Json) {
    let request = json!({ "id": ReservationId(1).to_string() });
    let output = CommandOutput::of(command, request, &outcome.report()).unwrap();
    (output.exit(), output.into_json())
}

#[test]
fn a_hold_succeeds_only_if_the_cart_is_held() {
    let invalid = InvalidField { field: RefusedField::Quantity, value: 0, low: 1, high: 9, at: AT };
    let held = CartOutcome::Reserved { sequence: 3, deadline_ms: 2000, repeated: true, at: AT };
    let rows = [
        (held, "reserved", Exit::Done),
        (
            CartOutcome::Insufficient { free: 1, held: 2, earliest_return_ms: 0, at: AT },
            "insufficient",
            Exit::Refused,
        ),
        (CartOutcome::SoldOut { at: AT }, "sold_out", Exit::Refused),
        (
            CartOutcome::LimitReached { limit: 1, user_units: 1, key_kind: None, at: AT },
            "limit_reached",
            Exit::Refused,
        ),
        (CartOutcome::NotOpen { opens_ms: 5, opens_in_ms: 1, at: AT }, "not_open", Exit::Refused),
        (CartOutcome::Closed { closed_ms: 5, at: AT }, "closed", Exit::Refused),
        (CartOutcome::UnknownProduct { at: AT }, "unknown_product", Exit::Refused),
        (CartOutcome::IdConflict { at: AT }, "id_conflict", Exit::Refused),
        (CartOutcome::Invalid(invalid), "invalid", Exit::Refused),
    ];
    for (outcome, word, exit) in rows {
        let (found, json) = print("cart hold", &outcome);
        assert_eq!((found, &json["outcome"]), (exit, &word.into()), "{outcome:?}");
        assert_eq!(json["id"], format!("{:032x}", 1));
        assert_eq!(json["index"], 9);
    }
}

#[test]
fn queueing_is_not_a_refusal() {
    let report = ReplaceOutcome::Queueing { id: ReservationId(1) }.report();
    let json = CommandOutput::of("exchange", json!({}), &report).unwrap_err().json();
    assert_eq!((&json["error"], &json["exit"]), (&"queueing".into(), &3.into()));
    assert!(json["message"].as_str().unwrap().ends_with(&format!("--id {:032x}", 1)), "{json}");
}

#[test]
fn cancel_succeeds_if_the_id_has_no_units() {
    let rows = [
        (
            CancelOutcome::Cancelled { sequence: 1, repeated: false, at: AT },
            "cancelled",
            Exit::Done,
        ),
        (CancelOutcome::Expired { sequence: 1, at: AT }, "expired", Exit::Done),
        (CancelOutcome::Tombstone { at: AT }, "tombstone", Exit::Done),
        (
            CancelOutcome::RefusedEarlier { status: Status::Closed, at: AT },
            "refused_earlier",
            Exit::Done,
        ),
        (
            CancelOutcome::AlreadyConfirmed { sequence: 1, at: AT },
            "already_confirmed",
            Exit::Refused,
        ),
        (CancelOutcome::IdConflict { at: AT }, "id_conflict", Exit::Refused),
    ];
    for (outcome, word, exit) in rows {
        let (found, json) = print("cancel", &outcome);
        assert_eq!((found, &json["outcome"]), (exit, &word.into()), "{outcome:?}");
    }
}

#[test]
fn confirm_succeeds_only_if_units_are_sold() {
    let rows = [
        (
            ConfirmOutcome::Confirmed { sequence: 1, repeated: true, at: AT },
            "confirmed",
            Exit::Done,
        ),
        (ConfirmOutcome::Expired { sequence: 1, at: AT }, "expired", Exit::Refused),
        (ConfirmOutcome::Cancelled { sequence: 1, at: AT }, "cancelled", Exit::Refused),
        (ConfirmOutcome::Tombstone { at: AT }, "tombstone", Exit::Refused),
        (ConfirmOutcome::UnknownReservation { at: AT }, "unknown_reservation", Exit::Refused),
    ];
    for (outcome, word, exit) in rows {
        let (found, json) = print("confirm", &outcome);
        assert_eq!((found, &json["outcome"]), (exit, &word.into()), "{outcome:?}");
    }
}

#[test]
fn a_released_field_wins_over_the_common_one() {
    let (_, json) =
        print("confirm", &ConfirmOutcome::RefusedEarlier { status: Status::SoldOut, at: AT });
    assert_eq!(json["status"], "sold_out");
    let not_open = CartOutcome::NotOpen { opens_ms: NOT_SCHEDULED, opens_in_ms: 1, at: AT };
    let (_, json) = print("cart hold", &not_open);
    assert_eq!(json!([json["opens_ms"], json["opens"]]), json!([0, null]));
    for field in [RefusedField::LineTiers, RefusedField::HoldMs] {
        let invalid = InvalidField { field, value: 0, low: 1, high: 9, at: AT };
        assert_eq!(print("room value", &LineOutcome::Invalid(invalid)).1["field"], field.name());
    }
}

#[test]
fn changes_have_their_released_words_and_fields() {
    let sealed = |sequence| print("product seal", &SealOutcome::Sealed { sequence, at: AT }).1;
    assert_eq!(json!([sealed(3)["outcome"], sealed(0)["outcome"]]), json!(["sealed", "unchanged"]));
    let (_, json) = print("room remove", &LineOutcome::Done { changed: false, at: AT });
    assert_eq!(json["outcome"], "removed");
    let in_use = RetireOutcome::InUse { held: 0, last_sequence: 5, group: Some(1), at: AT };
    assert_eq!(print("product retire", &in_use).1["last_event"], 5);
}
