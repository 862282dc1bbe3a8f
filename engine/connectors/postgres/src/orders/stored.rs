//! The statements with which a sink forgets a user, and keeps an earlier purchase.

use sluice_client::statement::StatementReturn;
use sluice_client::{ReservationId, Texts, UserKey};
use sluice_protocol::restore::rows::SavedChange;
use sluice_sink::Order;
use sluice_sink::orders::COLUMNS;
use sluice_sink::orders::customers::{KEY_COLUMN, with_stored_keys};
use sluice_sink::orders::stored::{RowTable, StoredPersons, StoredRows};
use tokio_postgres::Transaction;

use super::customers::has_key_column;
use super::payments::{selected_payment, with_payment};
use super::rounds::{selected_round, with_round};
use super::row::order_from_row;
use super::texts::{TEXT_COLUMNS, has_text_columns, texts_from_row};
use super::{changes, returns};
use crate::handler::EventHandlerError;
use crate::schema::TableName;

pub(super) struct PostgresRows<'a> {
    pub(super) db: &'a Transaction<'a>,
    pub(super) orders: &'a TableName,
    pub(super) has_changes: bool,
}

pub(crate) fn update_sql(orders: &TableName, table: RowTable, clauses: &str) -> String {
    let table = match table {
        RowTable::Orders => orders.clone(),
        RowTable::Returns => returns::returns_table(orders),
        RowTable::Changes => changes::changes_table(orders),
    };
    format!("UPDATE {table} {clauses}")
}

impl StoredRows for PostgresRows<'_> {
    type Error = EventHandlerError;

    fn id_literal(&self, id: ReservationId) -> String {
        format!("'{id}'")
    }

    async fn orders(&mut self, clauses: &str) -> Result<Vec<(Order, Texts)>, Self::Error> {
        let Self { db, orders, .. } = *self;
        let mut rows = Vec::new();
        if !has_text_columns(db, orders).await? {
            return Ok(rows);
        }
        let keys = if has_key_column(db, orders).await? { KEY_COLUMN } else { "NULL::text" };
        let round = selected_round(db, orders).await?;
        let payment = selected_payment(db, orders).await?;
        let key_column = COLUMNS.split(',').count();
        let select = format!(
            "SELECT {COLUMNS}, {keys}, {TEXT_COLUMNS}, {payment}, {round} FROM {orders} {clauses}"
        );
        for row in db.query_typed(&select, &[]).await? {
            let order = order_from_row(&row).map_err(EventHandlerError::Fatal)?;
            let texts = with_round(texts_from_row(&row, key_column + 1)?, &row)?;
            let texts = with_payment(texts, &row)?;
            rows.push((order, with_stored_keys(texts, order.user, row.try_get(key_column)?)));
        }
        Ok(rows)
    }

    async fn returns(&mut self, clauses: &str) -> Result<Vec<StatementReturn>, Self::Error> {
        let Some(select) = returns::select_sql(self.db, self.orders, clauses).await? else {
            return Ok(Vec::new());
        };
        let rows = self.db.query_typed(&select, &[]).await?;
        Ok(rows.iter().map(returns::from_row).collect::<Result<_, _>>()?)
    }

    async fn update(&mut self, table: RowTable, clauses: &str) -> Result<(), Self::Error> {
        Ok(self.db.batch_execute(&update_sql(self.orders, table, clauses)).await?)
    }
}

impl StoredPersons for PostgresRows<'_> {
    fn bytes_literal(&self, digits: &str) -> String {
        format!("decode('{digits}', 'hex')")
    }

    /// The index of names omits the rows without one.
    fn user_condition(&self, user: &UserKey) -> String {
        format!("user_id = {}", user.id())
    }

    async fn changes(&mut self, clauses: &str) -> Result<Vec<SavedChange>, Self::Error> {
        if !self.has_changes {
            return Ok(Vec::new());
        }
        let rows = self.db.query_typed(&changes::select_sql(self.orders, clauses), &[]).await?;
        Ok(rows.iter().map(changes::from_row).collect::<Result<_, _>>()?)
    }
}
