//! How a new version of an order changes its stored row, in the SQL that all databases share.
//!
//! `o` is the stored row, and `excluded` is the new one. In MySQL, an assignment sees the results
//! of those before it. So each column is assigned after all others that read it.

use sluice_client::REASON_CHANGED;

use super::customers::KEY_COLUMN;
use super::payments::PAYMENT_COLUMNS;
use super::rounds::ROUND_COLUMNS;
use super::row::TEXT_COLUMNS;

/// The cause of a dead letter whose event would overwrite a sold order, or extend an ended one.
pub const CAUSE_REUSED_ID: u32 = 409;

/// The explanation of [`CAUSE_REUSED_ID`].
pub const REUSED_ID: &str =
    "the id of a sold or ended order was used again after the servers had forgotten it";

const IS_NEWER: &str = "excluded.sequence > o.sequence";

/// In MySQL, `greatest` is null if one of its arguments is.
const LATER_DEADLINE: &str =
    "coalesce(greatest(o.deadline, excluded.deadline), o.deadline, excluded.deadline)";

/// Which columns a table has.
#[derive(Clone, Copy, Debug, Default)]
pub struct MergedColumns {
    pub has_texts: bool,
    pub has_traceparent: bool,
    pub has_keys: bool,
    pub has_rounds: bool,
    pub has_payments: bool,
}

/// The second half of an upsert.
#[derive(Clone, Debug)]
pub struct RowMerge {
    /// A list of `column = value`.
    pub assignments: String,
    /// If this is false, the event is refused with [`CAUSE_REUSED_ID`].
    pub condition: &'static str,
}

impl RowMerge {
    /// Merges a state. If the row is newer, only a missing deadline and a missing reservation time
    /// are filled in. A row with the sequence 0 has only seen extensions, whose deadline stays. A
    /// newer event never changes a sold order.
    pub fn state(columns: MergedColumns) -> Self {
        let person = if columns.has_texts { of_person } else { of_one_use };
        let mut parts = if columns.has_texts { text_assignments() } else { Vec::new() };
        parts.extend(columns.has_keys.then(|| person(KEY_COLUMN)));
        if columns.has_rounds {
            parts.extend(ROUND_COLUMNS.split(", ").map(of_round));
        }
        if columns.has_payments {
            parts.extend(PAYMENT_COLUMNS.split(", ").map(of_one_use));
        }
        if columns.has_traceparent {
            parts.push(format!(
                "traceparent = CASE WHEN excluded.reserved_at IS NULL THEN o.traceparent \
                 WHEN {IS_NEWER} OR o.reserved_at IS NULL THEN excluded.traceparent \
                 ELSE o.traceparent END"
            ));
        }
        let fill = |name: &str| {
            format!(
                "WHEN {IS_NEWER} THEN coalesce(excluded.{name}, o.{name}) \
                 ELSE coalesce(o.{name}, excluded.{name}) END"
            )
        };
        let deadline = fill("deadline");
        parts.push(format!("deadline = CASE WHEN o.sequence = 0 THEN {LATER_DEADLINE} {deadline}"));
        parts.push(format!("reserved_at = CASE {}", fill("reserved_at")));
        for name in ["product", "user_id", "quantity", "state", "reason", "updated_at", "sequence"]
        {
            parts.push(of_last_event(name));
        }
        let condition = "o.state <> 'sold' OR excluded.sequence <= o.sequence";
        Self { assignments: parts.join(", "), condition }
    }

    /// Lets [`Self::state`] refuse each row that shows a [reused id](super::reuse): no event of an
    /// order follows its sale, and none of a version follows its change.
    #[must_use]
    pub fn refusing_reuse(self) -> Self {
        const { assert!(REASON_CHANGED == 4_000_000_002) };
        let condition = "CASE WHEN excluded.sequence > o.sequence \
            THEN o.state <> 'sold' AND coalesce(o.reason, 0) <> 4000000002 \
            ELSE excluded.state <> 'sold' OR excluded.sequence = o.sequence END";
        Self { condition, ..self }
    }

    /// Merges an extension: only the deadline changes, and it never goes back.
    ///
    /// Ledger time shows if the two belong to different uses of one id. An extension from before
    /// the row's hold is obsolete. One from after its end is refused, so that it can be redriven
    /// when the row has the later hold.
    pub fn extension() -> Self {
        let assignments = format!(
            "deadline = CASE WHEN excluded.updated_at < o.reserved_at THEN o.deadline \
             ELSE {LATER_DEADLINE} END"
        );
        Self { assignments, condition: "o.state = 'held' OR excluded.updated_at <= o.updated_at" }
    }
}

/// The name of a product stays as long as its number does. If an id is used again, the note and the
/// basket of the earlier reservation go.
fn text_assignments() -> Vec<String> {
    let assign = |name: &str| {
        let filled = format!("coalesce(excluded.{name}, o.{name})");
        match name {
            "user_text" | "note_bytes" => of_person(name),
            "product_text" => format!(
                "{name} = CASE WHEN excluded.product = o.product THEN {filled} \
                 WHEN {IS_NEWER} THEN excluded.{name} ELSE o.{name} END"
            ),
            "reservation_text" => format!("{name} = {filled}"),
            _ => of_one_use(name),
        }
    };
    TEXT_COLUMNS.split(", ").map(assign).collect()
}

/// What a newer event lacks was forgotten, unless it has lost its SKU too, and so all its texts.
fn of_person(name: &str) -> String {
    format!(
        "{name} = CASE WHEN {IS_NEWER} AND (excluded.reserved_at IS NOT NULL \
         OR excluded.product_text IS NOT NULL OR o.product_text IS NULL) \
         THEN excluded.{name} ELSE o.{name} END"
    )
}

/// The three columns change together. A dead letter of an older sink can lack its round, so only a
/// new use of the id removes one.
fn of_round(name: &str) -> String {
    format!(
        "{name} = CASE WHEN {IS_NEWER} AND (excluded.reserved_at IS NOT NULL \
         OR excluded.round_drop IS NOT NULL) THEN excluded.{name} ELSE o.{name} END"
    )
}

fn of_last_event(name: &str) -> String {
    format!("{name} = CASE WHEN {IS_NEWER} THEN excluded.{name} ELSE o.{name} END")
}

fn of_one_use(name: &str) -> String {
    format!(
        "{name} = CASE WHEN excluded.sequence <= o.sequence THEN o.{name} \
         WHEN excluded.reserved_at IS NOT NULL THEN excluded.{name} \
         ELSE coalesce(excluded.{name}, o.{name}) END"
    )
}
