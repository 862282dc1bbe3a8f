//! The fields of the replies that several commands of the table share.

use sluice_json::port::FoundGroupJson;
use sluice_json::views::{OrderItemsJson, ReservationPageJson};

use super::declaration::ReplyDelivery::JsonOrCsv;
use super::declaration::{ReplyShape, report, view};

pub(crate) const RESERVATION: ReplyShape = report(
    &[],
    &[
        "sequence",
        "deadline_ms",
        "repeated",
        "refusal",
        "reason",
        "product",
        "user",
        "quantity",
        "final",
        "note",
        "note_base64",
        "cause",
        "order",
        "item",
        "item_count",
        "drawn",
        "version",
        "returned",
        "returnable",
        "unverified",
        "keys",
        "detail",
        "forgotten_early",
        "drop",
        "slot_ms",
        "trial",
        "reference",
        "payment",
        "payment_state",
        "staff_reason",
    ],
);
pub(super) const CART: ReplyShape = report(
    &["sequence", "repeated", "order", "revision"],
    &[
        "version",
        "deadline_ms",
        "returned",
        "detail",
        "forgotten_early",
        "reference",
        "turn_ends_ms",
        "items",
        "ahead",
        "message",
    ],
);
pub(super) const SHOWN_CART: ReplyShape = ReplyShape {
    sometimes: &[
        "reference",
        "payment",
        "payment_state",
        "order",
        "user",
        "note",
        "note_base64",
        "deadline_ms",
        "ahead",
    ],
    ..view::<OrderItemsJson>()
};
pub(super) const SOLD: ReplyShape = report(
    &["sequence", "repeated", "order", "message"],
    &["returned", "returnable", "cause", "detail"],
);
pub(super) const RETURN: ReplyShape =
    report(&["sequence", "repeated"], &["returned", "folded", "unverified", "detail"]);
pub(super) const REPLACEMENT: ReplyShape =
    report(&["sequence", "repeated"], &["returned", "group", "detail"]);
pub(super) const ORDER: ReplyShape = ReplyShape {
    always: &["sequence", "user", "final", "order", "version"],
    sometimes: &[
        "deadline_ms",
        "reason",
        "note",
        "note_base64",
        "cause",
        "keys",
        "drop",
        "slot_ms",
        "trial",
        "reference",
        "payment",
        "payment_state",
        "staff_reason",
    ],
    ..view::<OrderItemsJson>()
};
pub(super) const LOOKUP: ReplyShape =
    ReplyShape { delivery: JsonOrCsv, ..view::<ReservationPageJson>() };
pub(super) const GROUP: ReplyShape =
    ReplyShape { sometimes: &["detail"], ..view::<FoundGroupJson>() };
pub(super) const PLACE: ReplyShape =
    report(&["place", "late", "line_id", "tier", "joined_ms"], &["position"]);
pub(super) const STATUS: ReplyShape = report(&[], &[]);
pub(super) const CHANGED: ReplyShape = report(&["changed"], &[]);
pub(super) const SEQUENCE: ReplyShape = report(&["sequence"], &["repeated"]);
pub(super) const PUT: ReplyShape =
    report(&["sequence"], &["repeated", "stock", "unlimited", "stock_set", "drop", "detail"]);
