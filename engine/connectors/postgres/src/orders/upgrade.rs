//! Adds the columns for texts, the further tables and the view, in the transaction of the first
//! event that needs them. So the tables of a shop that uses nothing new never change.
//!
//! The new columns can be null and have no default. PostgreSQL therefore rewrites no row, and a
//! sink of an earlier release, which names its columns, can continue to write.

use tokio_postgres::Transaction;
use tokio_postgres::types::Type;

use super::{counts, customers, items, payments, refunds, returns, rounds, texts};
use crate::postgres_error::{PostgresErrorClass, classify};
use crate::schema::{SchemaError, TableName, has_columns};

/// How long a change waits for the readers of a table. New readers wait as long. The sink then
/// tries again.
const LOCK_WAIT: &str = "500ms";

/// A larger table gets no indexes from the sink, because nobody can read it while they are built.
const INDEXED_BYTES_MAX: i64 = 256 << 20;

/// Adds the columns for texts, unless the table has them.
pub(crate) async fn ensure_text_columns(
    transaction: &Transaction<'_>,
    orders: &TableName,
) -> Result<(), SchemaError> {
    if has_columns(transaction, orders, &texts::TEXT_COLUMN_TYPES).await? {
        return Ok(());
    }
    // If the table was dropped, the cast fails with an error that says so.
    let select = "SELECT pg_relation_size($1::regclass) <= $2";
    let name = orders.to_string();
    let row = transaction
        .query_typed_one(select, &[(&name, Type::TEXT), (&INDEXED_BYTES_MAX, Type::INT8)])
        .await;
    let is_small = row.and_then(|row| row.try_get(0));
    let mut sql = texts::add_columns_sql(orders);
    if is_small.map_err(|source| SchemaError::Postgres { table: orders.clone(), source })? {
        sql += &format!(" {}", texts::indexes_sql(orders));
    }
    extend(transaction, orders, sql).await
}

/// Adds the column for buyer keys, unless the table has it.
pub(crate) async fn ensure_key_column(
    transaction: &Transaction<'_>,
    orders: &TableName,
) -> Result<(), SchemaError> {
    if customers::has_key_column(transaction, orders).await? {
        Ok(())
    } else {
        extend(transaction, orders, customers::add_key_column_sql(orders)).await
    }
}

/// Adds the columns for rounds to the tables of orders and returns, unless they have them.
pub(crate) async fn ensure_round_columns(
    transaction: &Transaction<'_>,
    orders: &TableName,
) -> Result<(), SchemaError> {
    let mut sql = Vec::new();
    if !has_columns(transaction, orders, &rounds::COLUMN_TYPES).await? {
        sql.push(rounds::add_columns_sql(orders));
    }
    if returns::is_readable(transaction, orders).await?
        && !has_columns(transaction, &returns::returns_table(orders), &rounds::COLUMN_TYPES).await?
    {
        sql.push(rounds::add_to_returns_sql(orders));
    }
    if sql.is_empty() { Ok(()) } else { extend(transaction, orders, sql.join(" ")).await }
}

/// Adds the columns for payments and the table of refunds, unless they exist.
pub(crate) async fn ensure_payments(
    transaction: &Transaction<'_>,
    orders: &TableName,
) -> Result<(), SchemaError> {
    let mut tables = vec![orders.clone()];
    if returns::is_readable(transaction, orders).await? {
        tables.push(returns::returns_table(orders));
    }
    let mut sql = Vec::new();
    for table in &tables {
        if !has_columns(transaction, table, &payments::COLUMN_TYPES).await? {
            sql.push(payments::add_columns_sql(table));
        }
    }
    if !refunds::exists(transaction, orders).await? {
        sql.push(refunds::create_sql(orders));
    }
    if sql.is_empty() { Ok(()) } else { extend(transaction, orders, sql.join(" ")).await }
}

/// Creates the table of counts, unless it exists.
pub(super) async fn ensure_counts_table(
    transaction: &Transaction<'_>,
    orders: &TableName,
) -> Result<(), SchemaError> {
    if counts::exists(transaction, orders).await? {
        Ok(())
    } else {
        extend(transaction, orders, counts::create_sql(orders)).await
    }
}

/// Creates the table of returns and the view of items, unless they exist. The table of orders must
/// have its columns for texts.
pub(crate) async fn ensure_items_and_returns(
    transaction: &Transaction<'_>,
    orders: &TableName,
) -> Result<(), SchemaError> {
    let mut sql = String::new();
    if !returns::exists(transaction, orders).await? {
        sql += &returns::create_sql(orders);
    }
    if !items::exists(transaction, orders).await? {
        sql += &items::create_sql(orders);
    }
    if sql.is_empty() { Ok(()) } else { extend(transaction, orders, sql).await }
}

/// Like [`ensure_items_and_returns`], for orders that can be stored without them. So a missing
/// right, or a shop's own table with such a name, is no error. It also renews an older view.
///
/// Returns whether the result is final. A creation is not, because a rollback undoes it.
pub(super) async fn try_items_and_returns(
    transaction: &Transaction<'_>,
    orders: &TableName,
) -> Result<bool, SchemaError> {
    match items::is_current(transaction, orders).await {
        Ok(false) => {}
        Ok(true) | Err(SchemaError::WrongColumn { .. }) => return Ok(true),
        Err(error) => return Err(error),
    }
    let postgres_error = |source| SchemaError::Postgres { table: orders.clone(), source };
    transaction.batch_execute("SAVEPOINT sluice_view").await.map_err(postgres_error)?;
    let created = async {
        ensure_items_and_returns(transaction, orders).await?;
        extend(transaction, orders, items::create_sql(orders)).await
    };
    let is_refused = match created.await {
        Ok(()) => false,
        Err(SchemaError::CannotExtend { .. } | SchemaError::WrongColumn { .. }) => true,
        Err(error) => return Err(error),
    };
    if is_refused {
        transaction.batch_execute("ROLLBACK TO sluice_view").await.map_err(postgres_error)?;
    }
    transaction.batch_execute("RELEASE sluice_view").await.map_err(postgres_error)?;
    Ok(is_refused)
}

/// Runs statements that can be repeated. `IF NOT EXISTS` does not see what another member has not
/// committed yet, so a lock makes the members take turns. No failure is the fault of an event.
async fn extend(
    transaction: &Transaction<'_>,
    orders: &TableName,
    sql: String,
) -> Result<(), SchemaError> {
    let statements = format!(
        "SELECT pg_advisory_xact_lock(hashtext('sluice_upgrade')); \
         SET LOCAL lock_timeout = '{LOCK_WAIT}'; {sql} SET LOCAL lock_timeout TO DEFAULT"
    );
    transaction.batch_execute(&statements).await.map_err(|source| {
        let table = orders.clone();
        match classify(&source) {
            PostgresErrorClass::Transient => SchemaError::Postgres { table, source },
            _ => SchemaError::CannotExtend { table, sql, source },
        }
    })
}
