//! An event handler that writes one row for each reservation to a table.
//!
//! Each batch is written with one statement, which takes one array per column. Deliberately not
//! here: which events are in a batch ([`crate::EventHandler`]).
//!
//! - `row`: the row type and the table definition
//! - `fold`: merges the events of a batch into one row per reservation

use sluice_client::EventView;
use tokio_postgres::types::Type;
use tokio_postgres::{Client, Transaction};

use crate::handler::{EventHandler, EventHandlerError};
use crate::schema::TableName;
use crate::values::{Numeric, TimeMs, Uuid, bigint};

mod fold;
mod row;

pub(crate) use row::COLUMNS;
use row::ORDERS_SCHEMA;
pub use row::{Order, OrderState};

#[doc(hidden)]
pub use crate::first_release::in_orders::*;

/// The default name of the table.
pub const TABLE_DEFAULT: &str = "sluice_orders";

/// The cause of a dead letter whose event would overwrite a sold order. The number is that of
/// HTTP's `409 Conflict`.
pub const CAUSE_REUSED_ID: u32 = 409;

/// An [`EventHandler`] that stores the latest state of each reservation in one row.
#[derive(Clone, Debug)]
pub struct OrdersTable {
    table: TableName,
}

impl Default for OrdersTable {
    fn default() -> Self {
        Self::new(TableName::new(TABLE_DEFAULT))
    }
}

impl OrdersTable {
    /// Writes to this table. `prepare` creates it if it does not exist.
    pub fn new(table: TableName) -> Self {
        Self { table }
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

    /// The statement that inserts or updates all rows of a batch. If the stored row is newer than
    /// the event, only a missing deadline and a missing reservation time are filled in. A newer
    /// event never changes a sold order.
    fn upsert_sql(&self) -> String {
        let table = &self.table;
        format!(
            "INSERT INTO {table} AS o ({COLUMNS}) \
             SELECT * FROM unnest($1::uuid[], $2::numeric[], $3::numeric[], $4::numeric[], $5::text[], $6::bigint[], \
             $7::timestamptz[], $8::bigint[], $9::timestamptz[], $10::timestamptz[]) \
             ON CONFLICT (reservation) DO UPDATE SET \
             product = CASE WHEN excluded.sequence > o.sequence THEN excluded.product ELSE o.product END, \
             user_id = CASE WHEN excluded.sequence > o.sequence THEN excluded.user_id ELSE o.user_id END, \
             quantity = CASE WHEN excluded.sequence > o.sequence THEN excluded.quantity ELSE o.quantity END, \
             state = CASE WHEN excluded.sequence > o.sequence THEN excluded.state ELSE o.state END, \
             reason = CASE WHEN excluded.sequence > o.sequence THEN excluded.reason ELSE o.reason END, \
             updated_at = CASE WHEN excluded.sequence > o.sequence THEN excluded.updated_at ELSE o.updated_at END, \
             sequence = greatest(o.sequence, excluded.sequence), \
             deadline = CASE WHEN excluded.sequence > o.sequence THEN coalesce(excluded.deadline, o.deadline) \
             ELSE coalesce(o.deadline, excluded.deadline) END, \
             reserved_at = CASE WHEN excluded.sequence > o.sequence THEN coalesce(excluded.reserved_at, o.reserved_at) \
             ELSE coalesce(o.reserved_at, excluded.reserved_at) END \
             WHERE o.state <> 'sold' OR excluded.sequence <= o.sequence"
        )
    }
}

impl EventHandler for OrdersTable {
    async fn prepare(&mut self, client: &Client) -> Result<(), EventHandlerError> {
        ORDERS_SCHEMA.create_or_check(client, &self.table).await?;
        Ok(())
    }

    async fn apply(
        &mut self,
        transaction: &Transaction<'_>,
        events: &[EventView],
    ) -> Result<(), EventHandlerError> {
        let orders = fold::fold_events(events);
        if orders.is_empty() {
            return Ok(());
        }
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
        let written = transaction
            .execute_typed(
                &self.upsert_sql(),
                &[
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
                ],
            )
            .await?;
        if written < orders.len() as u64 {
            let reason = "the id of a sold order was used again after the servers had forgotten it";
            return Err(EventHandlerError::Refused {
                cause: CAUSE_REUSED_ID,
                reason: reason.into(),
            });
        }
        Ok(())
    }
}
