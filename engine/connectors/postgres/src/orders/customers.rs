//! The column for buyer keys, and the statements that forget a user.

use sluice_client::{Event, REASON_CHANGED, UserKey};
use sluice_sink::orders::customers::{KEY_COLUMN, ban_definition, erasing_assignments};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{GenericClient, Transaction};

use super::changes::changes_table;
use super::returns;
use super::texts::{has_text_columns, storable, stores_unicode};
use crate::handler::EventHandlerError;
use crate::schema::{SchemaError, TableName, has_columns};
use crate::values::{Numeric, TimeMs, bigint};

pub(crate) async fn has_key_column(
    db: &impl GenericClient,
    table: &TableName,
) -> Result<bool, SchemaError> {
    match has_columns(db, table, &[(KEY_COLUMN, "text")]).await {
        Err(SchemaError::WrongColumn { .. }) => Ok(false),
        result => result,
    }
}

pub(super) fn add_key_column_sql(table: &TableName) -> String {
    format!("ALTER TABLE {table} ADD IF NOT EXISTS {KEY_COLUMN} text;")
}

/// Removes the name, the notes and the keys from the orders and returns that precede the event.
pub(super) async fn forget(
    transaction: &Transaction<'_>,
    orders: &TableName,
    user: &UserKey,
    event: &Event,
) -> Result<(), EventHandlerError> {
    if !has_text_columns(transaction, orders).await? {
        return Ok(());
    }
    let erase = erasing_assignments(has_key_column(transaction, orders).await?);
    let name = storable(user.text(), stores_unicode(transaction).await?);
    let number = Numeric(user.id().0);
    // Only the names have an index.
    let (is_own, owner): (_, (&(dyn ToSql + Sync), Type)) = match &name {
        Some(name) => ("user_text = $1", (name, Type::TEXT)),
        None => ("user_id = $1", (&number, Type::NUMERIC)),
    };
    // The versions of a cart from before a login have the same note.
    let update = format!(
        "WITH own AS (SELECT reservation, basket_uuid, basket_version FROM {orders} \
           WHERE {is_own} AND coalesce(reserved_at, updated_at) <= $2), \
         changed AS (SELECT DISTINCT basket_uuid FROM own WHERE basket_version > 1) \
         UPDATE {orders} SET {erase} WHERE reservation = ANY (ARRAY(SELECT reservation FROM own \
           UNION SELECT basket_uuid FROM changed \
           UNION SELECT reservation FROM {orders} JOIN changed USING (basket_uuid) \
             WHERE reason = {REASON_CHANGED}))"
    );
    let time = TimeMs(event.time_ms);
    transaction.execute_typed(&update, &[owner.clone(), (&time, Type::TIMESTAMPTZ)]).await?;
    if returns::exists(transaction, orders).await? {
        let table = returns::returns_table(orders);
        let update =
            format!("UPDATE {table} SET user_text = NULL WHERE user_id = $1 AND sequence < $2");
        let sequence = bigint(event.sequence);
        transaction
            .execute_typed(&update, &[(&number, Type::NUMERIC), (&sequence, Type::INT8)])
            .await?;
    }
    Ok(())
}

/// Removes the name from the bans that precede the event.
pub(super) async fn forget_in_changes(
    transaction: &Transaction<'_>,
    orders: &TableName,
    user: &UserKey,
    event: &Event,
) -> Result<(), tokio_postgres::Error> {
    let (start, len) = ban_definition(user.id());
    let update = format!(
        "UPDATE {} SET definition = substr(definition, 1, {len}) \
         WHERE position(decode('{start}', 'hex') IN definition) = 1 AND sequence < {}",
        changes_table(orders),
        event.sequence
    );
    transaction.batch_execute(&update).await
}
