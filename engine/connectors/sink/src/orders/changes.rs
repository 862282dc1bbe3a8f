//! The rows of the table of changes: each event with a definition, for the catch-up after a
//! restore. One more row, with the sequence 0, says for which events the table is complete.

use sluice_client::{Event, ProductId, ProductKey, ReservationId, ReservationKey, Texts};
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
    /// No earlier sink has handled an event from this one on. It is less than `first` while other
    /// members have the partitions of the events in between, as after the kill of a sink.
    pub unhandled_from: u64,
    pub last: u64,
    pub first_ms: u64,
    pub last_ms: u64,
    /// The events after the first of these sequences, and up to the second, were all stored, in
    /// whichever partition. The row has them in `id_text` and `product_text`, which older sinks
    /// leave alone.
    pub consecutive: Option<(u64, u64)>,
}

impl ChangeSpan {
    /// Returns `None` if there is no event.
    pub fn of(events: &[(Event, &Texts)]) -> Option<Self> {
        let events = || events.iter().map(|(event, _)| (event.sequence, event.time_ms));
        let (first, first_ms) = events().min()?;
        let (last, last_ms) = events().max()?;
        let mut sequences: Vec<u64> = events().map(|(sequence, _)| sequence).collect();
        sequences.sort_unstable();
        let end = sequences.chunk_by(|sequence, next| sequence + 1 == *next).next_back()?;
        let consecutive = Some((end[0].saturating_sub(1), last));
        Some(Self { first, unhandled_from: first, last, first_ms, last_ms, consecutive })
    }

    pub fn of_row(row: &SavedChange) -> Self {
        let number = |text: Option<&str>| text?.parse::<u64>().ok();
        Self {
            first: row.quantity,
            unhandled_from: row.quantity,
            last: row.product.id().0,
            first_ms: 0,
            last_ms: row.time_ms,
            consecutive: number(row.id.text()).zip(number(row.product.text())),
        }
    }

    pub fn to_row(self) -> ChangeRow {
        let (after, through) = self
            .consecutive
            .map(|(after, through)| (after.to_string(), through.to_string()))
            .unzip();
        let change = SavedChange {
            sequence: 0,
            time_ms: self.last_ms,
            product: ProductKey::from_parts(ProductId(self.last), through.as_deref()),
            id: ReservationKey::from_parts(ReservationId(0), after.as_deref()),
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
            id_text = CASE WHEN excluded.id_text = o.product_text \
             THEN o.id_text ELSE excluded.id_text END, \
             product_text = excluded.product_text, \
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
