//! Runs statements in PostgreSQL.
//!
//! Each run of the shop has its own schema. A new cluster numbers its events from 1 again, so the
//! rows of an earlier run must not be in the same tables.

use ring::digest::{SHA256, digest};
use sluice_postgres::{PostgresTarget, error_text};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Row};

use super::sql::{Sql, SqlRow, SqlValue, TABLES, TIMEOUT};
use crate::settings::ShopError;

/// Returns the name of the schema for the run with this secret.
pub(super) fn schema_name(secret: &str) -> String {
    let hash = digest(&SHA256, format!("schema {secret}").as_bytes());
    let digits: Vec<_> = hash.as_ref()[..6].iter().map(|byte| format!("{byte:02x}")).collect();
    format!("shop_{}", digits.concat())
}

/// Connects, and creates the schema and the tables.
pub(super) async fn connect(target: &PostgresTarget, schema: &str) -> Result<Client, ShopError> {
    let client = target.connect_to_primary().await?;
    let timeout_ms = TIMEOUT.as_millis();
    // The timeouts release the locks of a process that hangs. A commit must be on the disk before
    // a worker acknowledges its events. `IF NOT EXISTS` fails if two processes create a table at
    // the same time, so they take a lock.
    let setup = format!(
        "SET statement_timeout = {timeout_ms};
         SET idle_in_transaction_session_timeout = {timeout_ms};
         SET client_min_messages = warning;
         SELECT set_config('synchronous_commit', 'on', false)
             WHERE current_setting('synchronous_commit') = 'off';
         SELECT pg_advisory_xact_lock(hashtext('{schema}'));
         CREATE SCHEMA IF NOT EXISTS {schema};
         SET search_path = {schema};
         {TABLES}"
    );
    client.batch_execute(&setup).await.map_err(describe)?;
    Ok(client)
}

/// Runs one statement, and returns its rows.
pub(super) async fn query(client: &Client, sql: &Sql) -> Result<Vec<SqlRow>, ShopError> {
    let rows = client.query_typed(sql.text, &parameters(sql)).await.map_err(describe)?;
    rows.iter().map(read_row).collect::<Result<_, _>>().map_err(describe)
}

/// Runs the statements in one transaction.
pub(super) async fn commit(client: &mut Client, statements: &[Sql]) -> Result<(), ShopError> {
    let transaction = client.transaction().await.map_err(describe)?;
    for sql in statements {
        transaction.query_typed(sql.text, &parameters(sql)).await.map_err(describe)?;
    }
    transaction.commit().await.map_err(describe)
}

fn parameters(sql: &Sql) -> Vec<(&(dyn ToSql + Sync), Type)> {
    let typed = sql.parameters.iter().map(|value| match value {
        SqlValue::Integer(value) => (value as &(dyn ToSql + Sync), Type::INT8),
        SqlValue::Text(value) => (value as &(dyn ToSql + Sync), Type::TEXT),
    });
    typed.collect()
}

fn read_row(row: &Row) -> Result<SqlRow, tokio_postgres::Error> {
    let values = row.columns().iter().enumerate().map(|(index, column)| match *column.type_() {
        Type::INT8 => row.try_get(index).map(SqlValue::Integer),
        _ => row.try_get(index).map(SqlValue::Text),
    });
    values.collect::<Result<_, _>>().map(SqlRow)
}

/// Adds the cause to the message, which otherwise says only "db error".
#[expect(clippy::needless_pass_by_value, reason = "`map_err` passes the error by value")]
fn describe(error: tokio_postgres::Error) -> ShopError {
    error_text(&error).into()
}
