//! Reads the sink's tables as of one moment: the cursors, the skipped events, the gaps, and the
//! orders sorted by id.
//!
//! [`crate::reconcile`] compares this data with a stock statement of the server. Everything is read
//! in one read-only transaction at `REPEATABLE READ`. So the reader does not see the changes of a
//! running sink, and does not block it. Orders are streamed, so millions of them need little
//! memory.
//!
//! Deliberately not here: what the tables should contain.

use std::collections::BTreeMap;

use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use sluice_client::statement::StatementReturn;
use sluice_client::{ClusterId, ReservationId, Texts};
use sluice_sink::reconcile::database::SavedProgress;
use sluice_sink::reconcile::{MissingEvents, SkippedEvent};
use thiserror::Error;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::Type;
use tokio_postgres::{Client, IsolationLevel, Row, RowStream, Transaction};

use crate::orders::customers::has_key_column;
use crate::orders::payments::{selected_payment, with_payment};
use crate::orders::rounds::{selected_round, with_round};
use crate::orders::texts::{TEXT_COLUMNS, stores_unicode, texts_from_row};
use crate::orders::{COLUMNS, Order, order_from_row, returns};
use crate::postgres_error::error_text;
use crate::schema::{SchemaError, TableName};
use crate::tables::SinkTables;
use crate::values::{UnexpectedValue, Uuid, sequence_from_bigint};
use sluice_sink::orders::customers::{KEY_COLUMN, with_stored_keys};

/// Why the sink's tables cannot be read.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum DatabaseReadError {
    /// PostgreSQL returned an error, or the connection was lost.
    #[error("cannot read the database: {}", error_text(.0))]
    Postgres(#[from] tokio_postgres::Error),
    /// A row contains values that the sink never writes.
    #[error("table {table} contains an invalid row: {why}")]
    Damaged {
        /// The table with the row.
        table: TableName,
        /// What is wrong with the row.
        why: Box<dyn std::error::Error + Send + Sync>,
    },
    /// A table does not have the expected columns.
    #[error(transparent)]
    Schema(SchemaError),
}

impl From<SchemaError> for DatabaseReadError {
    fn from(error: SchemaError) -> Self {
        match error {
            SchemaError::Postgres { source, .. } => Self::Postgres(source),
            error => Self::Schema(error),
        }
    }
}

pub(crate) async fn begin_snapshot(
    client: &mut Client,
) -> Result<Transaction<'_>, DatabaseReadError> {
    let level = IsolationLevel::RepeatableRead;
    Ok(client.build_transaction().isolation_level(level).read_only(true).start().await?)
}

pub(crate) async fn read_groups(
    transaction: &Transaction<'_>,
    tables: &SinkTables,
) -> Result<BTreeMap<String, ClusterId>, DatabaseReadError> {
    let select =
        format!("SELECT group_name, cluster FROM {} WHERE cluster IS NOT NULL", tables.groups);
    let rows = match transaction.query_typed(&select, &[]).await {
        Err(error) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => Vec::new(),
        rows => rows?,
    };
    rows.iter().map(|row| Ok((row.try_get(0)?, ClusterId(row.try_get::<_, Uuid>(1)?.0)))).collect()
}

pub(crate) async fn read_progress(
    transaction: &Transaction<'_>,
    tables: &SinkTables,
    group: &str,
) -> Result<SavedProgress, DatabaseReadError> {
    let select = "SELECT pg_is_in_recovery() \
                  OR EXISTS (SELECT FROM pg_subscription_rel WHERE srrelid = to_regclass($1))";
    let cursors = tables.cursors.to_string();
    let is_replica =
        transaction.query_typed_one(select, &[(&cursors, Type::TEXT)]).await?.try_get(0)?;
    let damaged_row = |table: &TableName| {
        let table = table.clone();
        move |why: UnexpectedValue| DatabaseReadError::Damaged { table, why: why.into() }
    };
    let progress = tables.partition_progress(transaction, group).await?.flatten();
    let cursors = progress.ok_or_else(|| {
        damaged_row(&tables.cursors)(UnexpectedValue { found: "a group with missing rows" })
    })?;
    let columns = "SELECT sequence, reservation, cause FROM";
    let select = format!("{columns} {} WHERE group_name = $1 ORDER BY sequence", tables.skipped);
    let mut skipped = Vec::new();
    for row in transaction.query_typed(&select, &[(&group, Type::TEXT)]).await? {
        let sequence =
            sequence_from_bigint(row.try_get(0)?).map_err(damaged_row(&tables.skipped))?;
        let reservation = ReservationId(row.try_get::<_, Uuid>(1)?.0);
        skipped.push(SkippedEvent { sequence, reservation, cause: row.try_get(2)? });
    }
    let columns = "SELECT from_sequence, to_sequence FROM";
    let select = format!("{columns} {} WHERE group_name = $1 ORDER BY from_sequence", tables.gaps);
    let mut gaps = Vec::new();
    for row in transaction.query_typed(&select, &[(&group, Type::TEXT)]).await? {
        let from = sequence_from_bigint(row.try_get(0)?).map_err(damaged_row(&tables.gaps))?;
        let to = sequence_from_bigint(row.try_get(1)?).map_err(damaged_row(&tables.gaps))?;
        gaps.push(MissingEvents { from, to });
    }
    let is_unicode = stores_unicode(transaction).await?;
    Ok(SavedProgress { cursors, skipped, gaps, is_replica, is_unicode })
}

/// `clauses` is the end of the query.
pub(crate) async fn select_orders(
    transaction: &Transaction<'_>,
    orders: &TableName,
    has_texts: bool,
    clauses: &str,
) -> Result<BoxStream<'static, Result<(Order, Texts), DatabaseReadError>>, DatabaseReadError> {
    let keys = if has_key_column(transaction, orders).await? { KEY_COLUMN } else { "NULL::text" };
    let payment = selected_payment(transaction, orders).await?;
    let round = selected_round(transaction, orders).await?;
    let texts = if has_texts {
        format!(", {keys}, {TEXT_COLUMNS}, {payment}, {round}")
    } else {
        String::new()
    };
    let rows =
        query(transaction, &format!("SELECT {COLUMNS}{texts} FROM {orders} {clauses}")).await?;
    let table = orders.clone();
    Ok(rows.map(move |row| read_order(&row?, &table, has_texts)).boxed())
}

pub(crate) async fn select_returns(
    transaction: &Transaction<'_>,
    orders: &TableName,
    clauses: &str,
) -> Result<BoxStream<'static, Result<StatementReturn, DatabaseReadError>>, DatabaseReadError> {
    let select = returns::select_sql(transaction, orders, clauses).await?;
    select_rows(transaction, select, returns::from_row).await
}

/// Without a query, there are no rows.
pub(crate) async fn select_rows<T: 'static>(
    transaction: &Transaction<'_>,
    select: Option<String>,
    read: fn(&Row) -> Result<T, tokio_postgres::Error>,
) -> Result<BoxStream<'static, Result<T, DatabaseReadError>>, DatabaseReadError> {
    let rows = match select {
        Some(select) => Some(query(transaction, &select).await?),
        None => None,
    };
    Ok(futures_util::stream::iter(rows).flatten().map(move |row| Ok(read(&row?)?)).boxed())
}

async fn query(
    transaction: &Transaction<'_>,
    select: &str,
) -> Result<RowStream, tokio_postgres::Error> {
    let no_parameters: [(i64, Type); 0] = [];
    transaction.query_typed_raw(select, no_parameters).await
}

fn read_order(
    row: &Row,
    table: &TableName,
    has_texts: bool,
) -> Result<(Order, Texts), DatabaseReadError> {
    let order = order_from_row(row)
        .map_err(|why| DatabaseReadError::Damaged { table: table.clone(), why })?;
    if !has_texts {
        return Ok((order, Texts::default()));
    }
    let first = COLUMNS.split(',').count() + 1;
    let texts = with_payment(with_round(texts_from_row(row, first)?, row)?, row)?;
    let keys: Option<String> = row.try_get(first - 1)?;
    Ok((order, with_stored_keys(texts, order.user, keys.as_deref())))
}
