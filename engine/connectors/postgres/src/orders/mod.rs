//! An event handler that writes one row for each reservation to a table.
//!
//! One statement writes the states of a batch, with one array per column. A second one moves the
//! deadlines, if the batch has extensions. Four more record its counts, its returns, its refunds
//! and its changes.
//!
//! - `row`: the table definition
//! - `texts`: the columns for names, notes and baskets; `rounds`: those for the round of a drop
//! - `counts`: the table of counts
//! - `changes`: the table of changes of the catalogue and the stock
//! - `returns`: the table of returns
//! - `payments`: the columns for references and payments; `refunds`: the table of refunds
//! - `items`: the view with the current items of each order
//! - `writer`: writes the rows of a batch; `stored`: reads and changes earlier ones
//! - `upgrade`: adds all of these when the first event needs them

use sluice_client::{Event, Texts};
use sluice_sink::orders::MergedColumns;
use sluice_sink::orders::changes::{ChangeSpan, change_rows};
use sluice_sink::orders::customers::have_keys;
use sluice_sink::orders::forgetting::{forget, is_forgetting};
use sluice_sink::orders::payments::need_payments;
use sluice_sink::orders::reuse::runs_without_reuse;
use sluice_sink::orders::rounds::need_rounds;
use tokio_postgres::{Client, Transaction};

use crate::handler::{EventHandler, EventHandlerError};
use crate::schema::TableName;

pub(crate) mod changes;
pub(crate) mod counts;
pub(crate) mod customers;
mod items;
pub(crate) mod payments;
pub(crate) mod refunds;
pub(crate) mod returns;
pub(crate) mod rounds;
mod row;
pub(crate) mod stored;
pub(crate) mod texts;
pub(crate) mod upgrade;
mod writer;

use row::ORDERS_SCHEMA;
pub(crate) use row::order_from_row;
pub(crate) use sluice_sink::orders::COLUMNS;
pub use sluice_sink::{Order, OrderState};
use stored::PostgresRows;
use writer::OrderWriter;

/// The default name of the table.
pub const TABLE_DEFAULT: &str = "sluice_orders";

/// The cause of a dead letter whose event would overwrite a sold order, or extend an ended one. The
/// number is that of HTTP's `409 Conflict`.
pub const CAUSE_REUSED_ID: u32 = sluice_sink::orders::CAUSE_REUSED_ID;

/// An [`EventHandler`] that stores the latest state of each reservation in one row, and each count
/// in a second table. Only [`EventHandler::apply_with_texts`] stores names, notes, the basket of an
/// item, and returns.
#[derive(Clone, Debug)]
pub struct OrdersTable {
    table: TableName,
    /// The columns that `prepare` has found.
    columns: MergedColumns,
    has_seen_keys: bool,
    has_seen_drop: bool,
    has_seen_reference: bool,
    /// Whether the view of items exists, or the sink has found that it cannot create it.
    is_view_settled: bool,
    /// Whether `prepare` has found a table of changes that the sink can write.
    has_changes: bool,
    /// The first event that the sink has got since `prepare`.
    first_sequence: Option<u64>,
    /// The span of the present transaction, with the events of other shards.
    span: Option<ChangeSpan>,
}

impl Default for OrdersTable {
    fn default() -> Self {
        Self::new(TableName::new(TABLE_DEFAULT))
    }
}

impl OrdersTable {
    /// Writes to this table. `prepare` creates it if it does not exist.
    pub fn new(table: TableName) -> Self {
        Self {
            table,
            columns: MergedColumns::default(),
            has_seen_keys: false,
            has_seen_drop: false,
            has_seen_reference: false,
            is_view_settled: false,
            has_changes: false,
            first_sequence: None,
            span: None,
        }
    }

    /// The name of the table.
    pub fn table(&self) -> &TableName {
        &self.table
    }

    /// The SQL that creates the table, for installations in which the sink has no right to create
    /// tables.
    pub fn create_sql(&self) -> String {
        ORDERS_SCHEMA.create_sql(&self.table)
    }

    /// The SQL that adds the columns and indexes for texts, the tables of counts, returns, refunds
    /// and changes, and the view of items. It is for the same installations. Run it after
    /// [`Self::create_sql`].
    pub fn upgrade_sql(&self) -> String {
        let parts = [
            texts::add_columns_sql,
            texts::add_traceparent_sql,
            customers::add_key_column_sql,
            texts::indexes_sql,
            counts::create_sql,
            returns::create_sql,
            rounds::add_columns_sql,
            rounds::add_to_returns_sql,
            payments::add_columns_sql,
            |orders: &TableName| payments::add_columns_sql(&returns::returns_table(orders)),
            refunds::create_sql,
            items::create_sql,
            changes::create_sql,
        ];
        parts.map(|sql| sql(&self.table)).join("\n")
    }

    /// All members write the row of the span, so this comes last in a transaction.
    async fn write_changes(
        &mut self,
        transaction: &Transaction<'_>,
        events: &[(Event, &Texts)],
    ) -> Result<(), EventHandlerError> {
        let Some(span) = self.span.take().or_else(|| ChangeSpan::of(events)) else { return Ok(()) };
        if !self.has_changes {
            return Ok(());
        }
        if self.first_sequence.is_none() {
            changes::delete_foreign_rows(transaction, &self.table, span).await?;
        }
        changes::write(transaction, &self.table, &change_rows(events)).await?;

        let first = *self.first_sequence.get_or_insert(span.unhandled_from);
        Ok(changes::write_span(transaction, &self.table, ChangeSpan { first, ..span }).await?)
    }

    async fn write(
        &mut self,
        db: &Transaction<'_>,
        events: &[(Event, &Texts)],
    ) -> Result<(), EventHandlerError> {
        let mut columns = self.columns;
        // A column that was added since `prepare` can have a value that these events remove.
        let forgets = events.iter().any(|(event, texts)| is_forgetting(event, texts));
        self.has_seen_keys |= have_keys(events);
        if forgets && !columns.has_texts {
            columns.has_texts = texts::has_text_columns(db, &self.table).await?;
        }
        if (forgets || self.has_seen_keys) && !columns.has_keys {
            columns.has_keys = customers::has_key_column(db, &self.table).await?;
        }
        self.has_seen_drop |= need_rounds(events);
        if self.has_seen_drop && !columns.has_rounds {
            columns.has_rounds = rounds::has_round_columns(db, &self.table).await?;
        }
        self.has_seen_reference |= need_payments(events);
        if self.has_seen_reference && !columns.has_payments {
            columns.has_payments = payments::has_payment_columns(db, &self.table).await?;
        }
        if !self.is_view_settled && items::is_expected(events) {
            upgrade::ensure_text_columns(db, &self.table).await?;
            self.is_view_settled = upgrade::try_items_and_returns(db, &self.table).await?;
        }
        let mut writer = OrderWriter::new(self.rows(db), columns, events).await?;
        for run in runs_without_reuse(events) {
            writer.write(&run).await?;
        }
        self.write_changes(db, events).await?;
        forget(&mut self.rows(db), events).await
    }

    fn rows<'a>(&'a self, db: &'a Transaction<'a>) -> PostgresRows<'a> {
        PostgresRows { db, orders: &self.table, has_changes: self.has_changes }
    }
}

impl EventHandler for OrdersTable {
    fn sluice_orders_table(&self) -> Option<&TableName> {
        Some(&self.table)
    }

    fn sluice_note_span(&mut self, span: ChangeSpan) -> bool {
        self.span = Some(span);
        self.has_changes
    }

    async fn prepare(&mut self, client: &Client) -> Result<(), EventHandlerError> {
        let more = texts::indexes_sql(&self.table) + &refunds::create_sql(&self.table);
        ORDERS_SCHEMA.create_with_or_check(client, &self.table, &more).await?;
        self.columns.has_traceparent = texts::has_traceparent(client, &self.table).await?;
        self.columns.has_keys = customers::has_key_column(client, &self.table).await?;
        self.columns.has_texts = texts::has_text_columns(client, &self.table).await?;
        self.columns.has_rounds = rounds::has_round_columns(client, &self.table).await?;
        self.columns.has_payments = payments::has_payment_columns(client, &self.table).await?;
        self.has_changes = changes::prepare(client, &self.table).await?;
        self.is_view_settled = false;
        self.first_sequence = None;
        Ok(())
    }

    async fn apply_with_texts(
        &mut self,
        transaction: &Transaction<'_>,
        named: &[(Event, &Texts)],
    ) -> Result<(), EventHandlerError> {
        self.write(transaction, named).await
    }
}
