//! The rows of the table of changes: each event with a definition, for the catch-up after a
//! restore. One more row, with the sequence 0, says for which events the table is complete.

use sluice_client::{Event, ProductId, ReservationId, Texts};
use sluice_protocol::restore::rows::SavedChange;

use super::RowMerge;

/// The columns, in the order in which the sink writes and reads them.
pub const CHANGE_COLUMNS: &str =
    "sequence, kind, product, product_text, id, id_text, quantity, definition, changed_at";

/// One row. `kind` is only for people.
#[derive(Clone, Debug)]
pub struct ChangeRow {
    pub kind: &'static str,
    pub change: SavedChange,
}

/// The rows for these events.
pub fn change_rows(events: &[(Event, &Texts)]) -> Vec<ChangeRow> {
    let row = |(event, texts): &(Event, &Texts)| {
        Some(ChangeRow { kind: event.kind.name(), change: SavedChange::of(event, texts)? })
    };
    events.iter().filter_map(row).collect()
}

/// The events that sinks with this table have handled without a break. The row with the sequence 0
/// has the first in `quantity`, the last in `product`, and its time in `changed_at`.
#[derive(Clone, Copy, Debug)]
pub struct ChangeSpan {
    pub first: u64,
    pub last: u64,
    pub first_ms: u64,
    pub last_ms: u64,
}

impl ChangeSpan {
    /// Returns `None` if there is no event.
    pub fn of(events: &[(Event, &Texts)]) -> Option<Self> {
        let events = || events.iter().map(|(event, _)| (event.sequence, event.time_ms));
        let (first, first_ms) = events().min()?;
        let (last, last_ms) = events().max()?;
        Some(Self { first, last, first_ms, last_ms })
    }

    pub fn of_row(row: &SavedChange) -> Self {
        Self { first: row.quantity, last: row.product.id().0, first_ms: 0, last_ms: row.time_ms }
    }

    pub fn to_row(self) -> ChangeRow {
        let change = SavedChange {
            sequence: 0,
            time_ms: self.last_ms,
            product: ProductId(self.last).into(),
            id: ReservationId(0).into(),
            quantity: self.first,
            definition: Vec::new(),
        };
        ChangeRow { kind: "span", change }
    }

    /// Adds a span to the stored one. It starts anew if another sink has handled events in between.
    pub fn merge() -> RowMerge {
        let assignments = "quantity = CASE WHEN excluded.quantity > o.product + 1 \
            THEN excluded.quantity ELSE o.quantity END, \
            product = greatest(o.product, excluded.product), \
            changed_at = greatest(o.changed_at, excluded.changed_at)";
        RowMerge { assignments: assignments.to_owned(), condition: "TRUE" }
    }

    /// The condition for the rows that another cluster has left: they have a later sequence than
    /// the first event of this span, but an earlier time. `time` is that of this event in SQL.
    pub fn foreign_rows(self, time: &str) -> String {
        let first = self.first;
        format!(
            "(sequence >= {first} OR (sequence = 0 AND product >= {first})) AND changed_at < {time}"
        )
    }
}
