//! What a reconciliation needs from a kind of database. An implementation only runs statements.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use sluice_client::statement::{StatementRefund, StatementReturn};
use sluice_client::{ClusterId, ProductId, ProductKey, ReservationId, ReservationKey, Texts};
use sluice_protocol::basket::OrderLink;
use sluice_protocol::limits::{NAME_MAX, NOTE_MAX};
use sluice_protocol::restore::rows::SavedChange;
use sluice_protocol::text::TextFields;

use super::error::ComparisonError;
use super::finding::{MissingEvents, SkippedEvent};
use crate::cursors::{Cursors, PartitionProgress};
use crate::orders::Order;
use crate::orders::payments::RefundRow;
use crate::orders::stored::RowTable;

/// Statements in progress. The caller limits their time.
pub type SqlCall<'a, T = ()> = BoxFuture<'a, Result<T, ComparisonError>>;

/// Rows that the database sends while they are read.
pub type SqlRows<'a, T> = BoxStream<'a, Result<T, ComparisonError>>;

/// For the old number and the name of a product that was created again, its new number.
pub type NewNumbers = BTreeMap<(ProductId, String), ProductId>;

/// A connection to the tables that a sink has written. The caller waits at most `timeout` for each
/// answer.
pub trait SavedOrders: Send {
    /// Starts a transaction that sees one moment and blocks no sink. It lifts the server's time
    /// limits, because a large table would never be read within them.
    fn read(&mut self, timeout: Duration) -> SqlCall<'_, Box<dyn OrderTransaction + '_>>;

    /// Starts a transaction that can write, and locks all cursors of the group in ascending order.
    /// Later statements see all that its sinks have written.
    fn lock<'a>(
        &'a mut self,
        group: &'a str,
        timeout: Duration,
    ) -> SqlCall<'a, Box<dyn OrderTransaction + 'a>>;

    /// Adds the column for buyer keys, if a transaction cannot do this.
    fn prepare_keys(&mut self) -> SqlCall<'_> {
        Box::pin(async { Ok(()) })
    }

    /// The same for the columns of rounds.
    fn prepare_rounds(&mut self) -> SqlCall<'_> {
        Box::pin(async { Ok(()) })
    }

    /// The same for the columns of payments, and the table of refunds.
    fn prepare_payments(&mut self) -> SqlCall<'_> {
        Box::pin(async { Ok(()) })
    }

    /// Describes the session of a running sink, if one shows within `watch`. It changes nothing.
    fn find_sink<'a>(&'a mut self, group: &'a str, watch: Duration) -> SqlCall<'a, Option<String>>;
}

/// An open transaction, which never commits if it is dropped. `clauses` follow the name of the
/// table in a query, and are valid in each dialect.
pub trait OrderTransaction: Send {
    fn id_literal(&self, id: ReservationId) -> String;

    /// Reads the table of groups. It is empty if it does not exist.
    fn groups(&mut self) -> SqlCall<'_, BTreeMap<String, ClusterId>>;

    fn progress<'a>(&'a mut self, group: &'a str) -> SqlCall<'a, SavedProgress>;

    fn orders<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, (Order, Texts)>;

    fn returns<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, StatementReturn>;

    fn counts<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, RecordedCount>;

    /// There are no rows if the table is missing, or if this account may not read it.
    fn changes<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, SavedChange>;

    /// There are no rows if the table is missing.
    fn refunds<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, StatementRefund>;

    fn number_of_counts<'a>(&'a mut self, clauses: &'a str) -> SqlCall<'a, u64>;

    /// Inserts or overwrites a row.
    fn write_order<'a>(&'a mut self, order: Order, texts: &'a Texts) -> SqlCall<'a>;

    fn update<'a>(&'a mut self, table: RowTable, clauses: &'a str) -> SqlCall<'a>;

    /// Whether the table of orders has the columns for texts and baskets.
    fn has_texts(&self) -> bool;

    /// Inserts the rows that the table lacks.
    fn write_refunds<'a>(&'a mut self, rows: &'a [RefundRow]) -> SqlCall<'a>;

    /// Inserts or overwrites rows.
    fn write_returns<'a>(&'a mut self, items: &'a [StatementReturn]) -> SqlCall<'a>;

    /// Inserts or overwrites a row.
    fn write_group<'a>(&'a mut self, name: &'a str, cluster: ClusterId) -> SqlCall<'a>;

    /// Changes the orders, the counts and the returns with a sequence greater than `after`.
    fn replace_numbers<'a>(&'a mut self, numbers: &'a NewNumbers, after: u64) -> SqlCall<'a>;

    /// Sets `done_through` of all partitions.
    fn write_cursors<'a>(&'a mut self, group: &'a str, cursors: &'a Cursors) -> SqlCall<'a>;

    /// Deletes the rows of events after this sequence, if the table exists.
    fn delete_after<'a>(&'a mut self, table: SinkTable, group: &'a str, last: u64) -> SqlCall<'a>;

    fn commit<'a>(self: Box<Self>) -> SqlCall<'a>
    where
        Self: 'a;
}

/// The tables whose rows come from events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SinkTable {
    Orders,
    Returns,
    Refunds,
    Counts,
    Changes,
    Skipped,
    Gaps,
}

impl SinkTable {
    pub const ALL: [Self; 7] = [
        Self::Orders,
        Self::Returns,
        Self::Refunds,
        Self::Counts,
        Self::Changes,
        Self::Skipped,
        Self::Gaps,
    ];

    /// The condition for the rows of events after `last`. `group` is an expression.
    pub fn rows_after(self, group: &str, last: u64) -> String {
        match self {
            Self::Skipped => format!("group_name = {group} AND sequence > {last}"),
            Self::Gaps => format!("group_name = {group} AND to_sequence > {last}"),
            Self::Orders | Self::Returns | Self::Refunds | Self::Counts => {
                format!("sequence > {last}")
            }
            Self::Changes => format!("sequence > {last} OR (sequence = 0 AND product > {last})"),
        }
    }
}

/// What a database has stored of a group.
pub struct SavedProgress {
    pub cursors: PartitionProgress,
    /// Sorted by sequence.
    pub skipped: Vec<SkippedEvent>,
    pub gaps: Vec<MissingEvents>,
    /// Whether the tables are a copy that can lag.
    pub is_replica: bool,
    /// Whether the encoding of the database has all characters.
    pub is_unicode: bool,
}

/// A row of the table of counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedCount {
    /// The sequence of its event.
    pub sequence: u64,
    /// The id of the count.
    pub id: ReservationKey,
    /// The counted product.
    pub product: ProductKey,
    /// The unsold units that were counted.
    pub units: u64,
    /// The held units that the count has not found.
    pub shortfall: u64,
    /// When the count was taken, in ledger milliseconds.
    pub taken_ms: u64,
    /// The time of its event.
    pub applied_ms: u64,
}

/// The texts in a row. `names` are those of the product, the user, the id and the basket. Another
/// program may have written a text that is too long for Sluice. It is shortened.
pub fn stored_texts(
    names: [Option<&str>; 4],
    note: Option<&[u8]>,
    link: Option<OrderLink>,
) -> Texts {
    let names = names.map(Option::unwrap_or_default);
    let [product, user, id, basket] =
        names.map(|it| &it.as_bytes()[..it.floor_char_boundary(NAME_MAX)]);
    let note = note.map_or(&[][..], |it| &it[..it.len().min(NOTE_MAX)]);
    let mut order = Vec::new();
    if let Some(link) = link {
        link.write(basket, &mut order);
    }
    TextFields { product, user, id, note, order: &order, ..TextFields::NONE }.into()
}
