//! Runs statements in an SQLite file, which several processes share.
//!
//! All functions block their thread, so the pool calls them outside of the async threads.

use std::path::Path;
use std::time::{Duration, Instant};

use rusqlite::types::ValueRef;
use rusqlite::{Connection, ErrorCode, Row, ToSql, TransactionBehavior, params_from_iter};

use super::sql::{Sql, SqlRow, SqlValue, TABLES, TIMEOUT};
use crate::settings::ShopError;

/// Opens or creates the file, and creates the tables.
pub(super) fn connect(path: &Path) -> Result<Connection, ShopError> {
    let connection = Connection::open(path)?;
    connection.busy_timeout(TIMEOUT)?;
    // With a write-ahead log, readers do not wait for the writer. If two processes enable it at
    // the same time, SQLite refuses one of them at once, and ignores the busy timeout.
    let deadline = Instant::now() + TIMEOUT;
    while let Err(error) = connection.pragma_update(None, "journal_mode", "WAL") {
        if error.sqlite_error_code() != Some(ErrorCode::DatabaseBusy) || Instant::now() > deadline {
            return Err(error.into());
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    // A commit must be on the disk before a worker acknowledges its events.
    connection.pragma_update(None, "synchronous", "FULL")?;
    connection.execute_batch(TABLES)?;
    Ok(connection)
}

/// Runs one statement, and returns its rows.
pub(super) fn query(connection: &Connection, sql: &Sql) -> Result<Vec<SqlRow>, ShopError> {
    // SQLite writes the parameter `$1` as `?1`.
    let mut statement = connection.prepare_cached(&sql.text.replace('$', "?"))?;
    let parameters = sql.parameters.iter().map(|value| match value {
        SqlValue::Integer(value) => value as &dyn ToSql,
        SqlValue::Text(value) => value as &dyn ToSql,
    });
    let rows = statement.query_map(params_from_iter(parameters), read_row)?;
    Ok(rows.collect::<Result<_, _>>()?)
}

/// Runs the statements in one transaction.
pub(super) fn commit(connection: &mut Connection, statements: &[Sql]) -> Result<(), ShopError> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    for sql in statements {
        query(&transaction, sql)?;
    }
    Ok(transaction.commit()?)
}

fn read_row(row: &Row<'_>) -> rusqlite::Result<SqlRow> {
    let values = (0..row.as_ref().column_count()).map(|column| match row.get_ref(column)? {
        ValueRef::Integer(value) => Ok(SqlValue::Integer(value)),
        _ => row.get(column).map(SqlValue::Text),
    });
    values.collect::<Result<_, _>>().map(SqlRow)
}
