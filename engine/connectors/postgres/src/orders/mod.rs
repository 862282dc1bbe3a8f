//! An event handler that writes one row for each reservation to a table.
//!
//! One statement writes the states of a batch, with one array per column. A second one moves the
//! deadlines, if the batch has extensions. Three more record its counts, its returns and its
//! changes.
//!
//! - `row`: the table definition
//! - `texts`: the columns for names, notes and baskets
//! - `counts`: the table of counts
//! - `changes`: the table of changes of the catalogue and the stock
//! - `returns`: the table of returns
//! - `items`: the view with the current items of each order
//! - `upgrade`: adds all of these when the first event needs them

use sluice_client::{Event, EventType, EventView, Texts};
use sluice_sink::orders::changes::{ChangeSpan, change_rows};
use sluice_sink::orders::{REUSED_ID, RowMerge, fold};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Transaction};

use crate::handler::{EventHandler, EventHandlerError};
use crate::schema::TableName;
use crate::values::{Numeric, TimeMs, Uuid, bigint};
use sluice_sink::orders::customers::{KEY_COLUMN, forgotten_users, have_keys, key_text};

pub(crate) mod changes;
pub(crate) mod counts;
pub(crate) mod customers;
mod items;
pub(crate) mod returns;
mod row;
pub(crate) mod texts;
pub(crate) mod upgrade;

use row::ORDERS_SCHEMA;
pub(crate) use row::order_from_row;
pub(crate) use sluice_sink::orders::COLUMNS;
pub use sluice_sink::{Order, OrderState};
use texts::{TEXT_COLUMNS, TEXT_PARAMETERS, TextArrays};

#[doc(hidden)]
pub use crate::first_release::in_orders::*;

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
    /// Whether `prepare` has found the columns for texts.
    has_text_columns: bool,
    has_traceparent: bool,
    has_key_column: bool,
    /// Whether `prepare` has found a table of changes that the sink can write.
    has_changes: bool,
    /// The first event that the sink has got since `prepare`.
    first_sequence: Option<u64>,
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
            has_text_columns: false,
            has_traceparent: false,
            has_key_column: false,
            has_changes: false,
            first_sequence: None,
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

    /// The SQL that adds the columns and indexes for texts, the tables of counts, returns and
    /// changes, and the view of items. It is for the same installations. Run it after
    /// [`Self::create_sql`].
    pub fn upgrade_sql(&self) -> String {
        let parts = [
            texts::add_columns_sql,
            texts::add_traceparent_sql,
            customers::add_key_column_sql,
            texts::indexes_sql,
            counts::create_sql,
            returns::create_sql,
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
        let Some(span) = ChangeSpan::of(events) else { return Ok(()) };
        if !self.has_changes {
            return Ok(());
        }
        if self.first_sequence.is_none() {
            changes::delete_foreign_rows(transaction, &self.table, span).await?;
        }
        changes::write(transaction, &self.table, &change_rows(events)).await?;
        for (user, event) in forgotten_users(events) {
            customers::forget_in_changes(transaction, &self.table, &user, &event).await?;
        }
        let first = *self.first_sequence.get_or_insert(span.first);
        Ok(changes::write_span(transaction, &self.table, ChangeSpan { first, ..span }).await?)
    }

    /// Inserts these orders, or changes their rows as `merge` says. Refuses them if the condition
    /// of `merge` excludes a row.
    async fn write(
        &self,
        transaction: &Transaction<'_>,
        orders: &[Order],
        texts: Option<TextArrays<'_>>,
        further: &[(&str, Vec<Option<String>>)],
        merge: RowMerge,
    ) -> Result<(), EventHandlerError> {
        if orders.is_empty() {
            return Ok(());
        }
        let (mut text_columns, mut text_arrays) = match texts {
            Some(_) => (format!(", {TEXT_COLUMNS}"), format!(", {TEXT_PARAMETERS}")),
            None => Default::default(),
        };
        for ((column, _), number) in further.iter().zip(if texts.is_some() { 21.. } else { 11.. }) {
            text_columns += &format!(", {column}");
            text_arrays += &format!(", ${number}");
        }
        let upsert = format!(
            "INSERT INTO {} AS o ({COLUMNS}{text_columns}) \
             SELECT * FROM unnest($1::uuid[], $2::numeric[], $3::numeric[], $4::numeric[], $5::text[], $6::bigint[], \
             $7::timestamptz[], $8::bigint[], $9::timestamptz[], $10::timestamptz[]{text_arrays}) \
             ON CONFLICT (reservation) DO UPDATE SET {} WHERE {}",
            self.table, merge.assignments, merge.condition
        );
        let reservations: Vec<_> = orders.iter().map(|order| Uuid(order.reservation.0)).collect();
        let products: Vec<_> = orders.iter().map(|order| Numeric(order.product.0)).collect();
        let users: Vec<_> = orders.iter().map(|order| Numeric(order.user.0)).collect();
        let quantities: Vec<_> = orders.iter().map(|order| Numeric(order.quantity)).collect();
        let states: Vec<_> = orders.iter().map(|order| order.state.as_str()).collect();
        let reasons: Vec<_> = orders.iter().map(|order| order.reason.map(bigint)).collect();
        let deadlines: Vec<_> = orders.iter().map(|order| order.deadline_ms.map(TimeMs)).collect();
        let sequences: Vec<_> = orders.iter().map(|order| bigint(order.sequence)).collect();
        let reserved: Vec<_> = orders.iter().map(|order| order.reserved_ms.map(TimeMs)).collect();
        let updated: Vec<_> = orders.iter().map(|order| TimeMs(order.updated_ms)).collect();
        let mut parameters: Vec<(&(dyn ToSql + Sync), Type)> = vec![
            (&reservations, Type::UUID_ARRAY),
            (&products, Type::NUMERIC_ARRAY),
            (&users, Type::NUMERIC_ARRAY),
            (&quantities, Type::NUMERIC_ARRAY),
            (&states, Type::TEXT_ARRAY),
            (&reasons, Type::INT8_ARRAY),
            (&deadlines, Type::TIMESTAMPTZ_ARRAY),
            (&sequences, Type::INT8_ARRAY),
            (&reserved, Type::TIMESTAMPTZ_ARRAY),
            (&updated, Type::TIMESTAMPTZ_ARRAY),
        ];
        parameters.extend(texts.iter().flat_map(TextArrays::parameters));
        for (_, values) in further {
            parameters.push((values, Type::TEXT_ARRAY));
        }
        if transaction.execute_typed(&upsert, &parameters).await? < orders.len() as u64 {
            return Err(EventHandlerError::Refused {
                cause: CAUSE_REUSED_ID,
                reason: REUSED_ID.into(),
            });
        }
        Ok(())
    }
}

impl EventHandler for OrdersTable {
    fn sluice_orders_table(&self) -> Option<&TableName> {
        Some(&self.table)
    }

    async fn prepare(&mut self, client: &Client) -> Result<(), EventHandlerError> {
        let indexes = texts::indexes_sql(&self.table);
        ORDERS_SCHEMA.create_with_or_check(client, &self.table, &indexes).await?;
        self.has_traceparent = texts::has_traceparent(client, &self.table).await?;
        self.has_key_column = customers::has_key_column(client, &self.table).await?;
        self.has_text_columns = texts::has_text_columns(client, &self.table).await?;
        self.has_changes = changes::prepare(client, &self.table).await?;
        self.first_sequence = None;
        Ok(())
    }

    async fn apply(
        &mut self,
        transaction: &Transaction<'_>,
        events: &[EventView],
    ) -> Result<(), EventHandlerError> {
        let events: Vec<_> = events.iter().copied().map(Event::from).collect();
        self.apply_true_events(transaction, &events).await
    }

    async fn apply_true_events(
        &mut self,
        transaction: &Transaction<'_>,
        events: &[Event],
    ) -> Result<(), EventHandlerError> {
        let none = Texts::default();
        let events: Vec<_> = events.iter().map(|event| (*event, &none)).collect();
        self.apply_with_texts(transaction, &events).await
    }

    async fn apply_with_texts(
        &mut self,
        transaction: &Transaction<'_>,
        named: &[(Event, &Texts)],
    ) -> Result<(), EventHandlerError> {
        let events: Vec<_> = named.iter().map(|(event, _)| *event).collect();
        let texts = fold::fold_texts(named);
        // These come before the first row is written, so that two members cannot deadlock.
        let has_counts = events.iter().any(|event| event.kind == EventType::Counted);
        if has_counts {
            upgrade::ensure_counts_table(transaction, &self.table).await?;
        }
        if !texts.is_empty() && !self.has_text_columns {
            upgrade::ensure_text_columns(transaction, &self.table).await?;
        }
        let has_keys = have_keys(named);
        if has_keys && !self.has_key_column {
            upgrade::ensure_key_column(transaction, &self.table).await?;
        }
        if named
            .iter()
            .any(|(event, texts)| event.kind.has_user() && texts::link_of(texts).is_some())
        {
            upgrade::ensure_items_and_returns(transaction, &self.table).await?;
        }
        let has_names = !texts.is_empty() || has_counts;
        let is_unicode = has_names && texts::stores_unicode(transaction).await?;
        let arrays = |orders: &[Order]| {
            let rows = orders.iter().map(|order| texts[&order.reservation]);
            (!texts.is_empty()).then(|| TextArrays::new(rows, is_unicode))
        };
        let merge_state =
            RowMerge::state(self.has_text_columns || !texts.is_empty(), self.has_traceparent)
                .with_keys(has_keys || self.has_key_column);
        let states = fold::fold_events(&events);
        let extensions = fold::fold_extensions(&events);
        let traces = fold::fold_traces(named);
        let trace = |order: &Order| traces.get(&order.reservation).map(ToString::to_string);
        let mut further = Vec::new();
        if self.has_traceparent && !traces.is_empty() {
            further.push(("traceparent", states.iter().map(trace).collect()));
        }
        if has_keys {
            let keys = states.iter().map(|order| key_text(texts[&order.reservation]));
            further.push((KEY_COLUMN, keys.collect()));
        }
        self.write(transaction, &states, arrays(&states), &further, merge_state).await?;
        self.write(transaction, &extensions, arrays(&extensions), &[], RowMerge::extension())
            .await?;
        if has_counts {
            counts::write(transaction, &self.table, named, is_unicode).await?;
        }
        let returns = fold::returned_items(named);
        returns::write(transaction, &self.table, &returns, is_unicode).await?;
        for (user, event) in forgotten_users(named) {
            customers::forget(transaction, &self.table, &user, &event).await?;
        }
        self.write_changes(transaction, named).await
    }
}
