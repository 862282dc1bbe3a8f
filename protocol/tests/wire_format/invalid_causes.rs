//! Each cause of `Invalid` has the bytes that released servers send, and a text that names it.

use sluice_protocol::Answer;
use sluice_protocol::InvalidCause::{self, *};
use sluice_protocol::RefusedField::{self, *};
use sluice_protocol::limits::{
    DEAD_LETTERS_PAGE_MAX, ITEMS_MAX, RESERVATIONS_PAGE_MAX, SALES_PAGE_MAX,
};
use sluice_protocol::outcome::InvalidField;
use sluice_protocol::response::LedgerPosition;

const AT: LedgerPosition = LedgerPosition { index: 7, time_ms: 8 };
const VALUE: u64 = 2_000_000_000;

/// The cause, its field and range on the wire, its field in JSON, and a part of its text.
const RELEASED: &[(InvalidCause, RefusedField, [u64; 2], &str, &str)] = &[
    (Items, Limit, [1, 100], "items", "items is"),
    (Version, Limit, [1, 1000], "version", "version is"),
    (ReplacementItems, Limit, [0, 0], "limit", "An exchange or a transfer"),
    (SaleUserLimit, Limit, [0, 1_000_000], "per_user_limit", "per_user_limit is"),
    (KeyKinds, Limit, [0, 4], "kind", "at most 4 kinds"),
    (KeysWithRenewals, Limit, [0, 8], "limit", "limits that renew"),
    (MissingKeyKind, Limit, [1, 4], "kind", "must name a kind"),
    (UnknownPoolChange, Limit, [1, 5], "limit", "change of a pool"),
    (KeyLimitUnits, Quantity, [0, 1_000_000], "quantity", "limit for a key"),
    (Renewal, RatePeriodMs, [1000, 0xffff_ffff], "renews", "once a second"),
    (Deadline, HoldMs, [300_000_000_000, 1_599_999_999_999_999], "deadline_ms", "no valid time"),
    (HoldTimeOfChange, HoldMs, [0, 0], "hold_ms", "A change cannot"),
    (HoldTime, HoldMs, [1, 604_800_000], "hold_ms", "hold_ms is"),
    (HoldAge { low: 50 }, HoldMs, [50, 1_209_600_000], "hold_ms", "cannot last"),
    (HoldTimeForProduct { high: 50 }, HoldMs, [1, 50], "hold_ms", "age of a hold, 50 ms"),
    (ReturnPeriod, RetentionMs, [0, 315_360_000_000], "retention_ms", "return period"),
    (TooManyMoves, Sequence, [1, 65_535], "sequence", "changed too often"),
    (CartName, Reservation, [1, 122], "reservation", "name of a cart"),
    (CartOrders, Reservation, [1, 65_534], "reservation", "a new name"),
    (PaymentId, Reservation, [1, 200], "reservation", "a payment"),
    (Absence, TicketMs, [0, 3_600_000], "absence_ms", "an absence"),
    (OutageLease, WaveMs, [0, 60_000], "lease_ms", "an outage"),
    (OlderDoor, SaleName, [5, 5], "sale_name", "Upgrade the door"),
    (AddressBans, SaleName, [0, 1024], "sale_name", "banned addresses"),
    (WaitingItems, Quantity, [1, 100], "items", "A waiting cart"),
    (WaitingUser, Member, [1, 1], "user", "another user"),
    (StateFilter, Reservation, [0, 4], "reservation", "The state"),
    (OrderState, Reservation, [1, 4], "reservation", "The state"),
    (MemberOfPool, Member, [0, 0], "member", "is a pool"),
    (SaleNameForm, SaleName, [1, 32], "sale_name", "1 to 32"),
    (SaleIsDrop, SaleName, [0, 1], "sale_name", "the draws of a drop"),
    (RestoredSale, SaleName, [1, 1], "sale_name", "invalid settings"),
];

#[test]
fn each_cause_keeps_its_bytes_and_is_explained() {
    for &(cause, field, [low, high], name, words) in RELEASED {
        let answer = cause.answer(AT, VALUE);
        assert_eq!(answer, Answer::invalid(AT, field, VALUE, low, high), "{cause:?}");
        let invalid = InvalidField::from_answer(&answer).unwrap();
        assert_eq!(invalid.cause(), Some(cause));
        let report = invalid.report();
        assert_eq!(report.field.as_deref(), Some(name));
        assert!(report.explanation().contains(words), "{cause:?}: {}", report.explanation());
    }
}

#[test]
fn the_size_of_a_page_is_not_taken_for_another_cause() {
    for high in [ITEMS_MAX, RESERVATIONS_PAGE_MAX, DEAD_LETTERS_PAGE_MAX, SALES_PAGE_MAX] {
        let invalid = InvalidField { field: Limit, value: 0, low: 1, high: high as u64, at: AT };
        assert_eq!(invalid.cause(), None);
    }
}
