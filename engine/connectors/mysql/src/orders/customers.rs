//! The column for buyer keys, and the statements that forget a user.

use sluice_client::{Event, REASON_CHANGED, UserKey};
use sluice_sink::orders::customers::{KEY_COLUMN, ban_definition, erasing_assignments};

use super::MysqlOrders;
use crate::values::{Id, Text, TimeMs};
use crate::{MysqlConnection, MysqlError};

/// Eight keys with the spaces between them need less.
const KEY_COLUMN_TYPE: &str = "varchar(300)";

impl MysqlOrders {
    pub(crate) async fn find_key_column(
        &self,
        db: &mut MysqlConnection,
    ) -> Result<bool, MysqlError> {
        let show = format!("SHOW COLUMNS FROM {} WHERE Field = '{KEY_COLUMN}'", self.orders);
        Ok(!db.rows::<mysql_async::Row>(&show).await?.is_empty())
    }

    /// A change of a table would commit the transaction, so this happens before the next one.
    pub(super) async fn prepare_key_column(
        &mut self,
        db: &mut MysqlConnection,
    ) -> Result<(), MysqlError> {
        self.has_key_column = self.find_key_column(db).await?;
        let is_needed = *self.needs_key_column.get_or_insert(false);
        if self.has_key_column || !is_needed {
            return Ok(());
        }
        let alter = format!("ALTER TABLE {} ADD {KEY_COLUMN} {KEY_COLUMN_TYPE}", self.orders);
        let result = db.execute(&alter).await;
        // Another member may have been faster.
        self.has_key_column = self.find_key_column(db).await?;
        match result {
            Err(error) if !self.has_key_column && error.is_transient() => Err(error),
            Err(error) if !self.has_key_column => Err(MysqlError::Invalid(format!(
                "cannot add the column for buyer keys: {error}. Run: {alter}"
            ))),
            _ => Ok(()),
        }
    }

    /// Removes the name from the bans that precede the event.
    pub(super) async fn forget_in_changes(
        &self,
        db: &mut MysqlConnection,
        user: &UserKey,
        event: &Event,
    ) -> Result<(), MysqlError> {
        let (start, len) = ban_definition(user.id());
        let select = format!(
            "SELECT sequence FROM {} WHERE left(definition, {}) = x'{start}' AND sequence < {}",
            self.changes,
            start.len() / 2,
            event.sequence
        );
        for sequence in db.rows::<u64>(&select).await? {
            let update = format!(
                "UPDATE {} SET definition = left(definition, {len}) WHERE sequence = {sequence}",
                self.changes
            );
            db.execute(&update).await?;
        }
        Ok(())
    }

    /// Removes the name, the notes and the keys from the orders and returns that precede the event.
    pub(super) async fn forget(
        &self,
        db: &mut MysqlConnection,
        user: &UserKey,
        event: &Event,
    ) -> Result<(), MysqlError> {
        let Self { orders, returns, .. } = self;
        let erase = erasing_assignments(self.find_key_column(db).await?);
        // Only the names have an index.
        let is_own = match user.text() {
            Some(name) => format!("user_text = {}", Text(name)),
            None => format!("user_id = {}", user.id().0),
        };
        // A select locks nothing, whereas an update would lock each row that it reads.
        let select = format!(
            "SELECT reservation, CASE WHEN basket_version > 1 THEN basket_uuid END FROM {orders} \
             WHERE {is_own} AND coalesce(reserved_at, updated_at) <= {}",
            TimeMs(event.time_ms)
        );
        for (id, changed) in db.rows::<([u8; 16], Option<[u8; 16]>)>(&select).await? {
            let mut rows = format!("reservation = {}", Id(u128::from_be_bytes(id)));
            // The versions of a cart from before a login have the same note.
            if let Some(order) = changed.map(|id| Id(u128::from_be_bytes(id))) {
                rows += &format!(
                    " OR reservation = {order} OR (basket_uuid = {order} AND reason = {REASON_CHANGED})"
                );
            }
            db.execute(&format!("UPDATE {orders} SET {erase} WHERE {rows}")).await?;
        }
        let select = format!(
            "SELECT sequence FROM {returns} WHERE user_id = {} AND sequence < {}",
            user.id().0,
            event.sequence
        );
        for sequence in db.rows::<u64>(&select).await? {
            let update =
                format!("UPDATE {returns} SET user_text = NULL WHERE sequence = {sequence}");
            db.execute(&update).await?;
        }
        Ok(())
    }
}
