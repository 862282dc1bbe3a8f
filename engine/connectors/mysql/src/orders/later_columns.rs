//! The columns that a table may lack: those of buyer keys, rounds and payments.
//!
//! A change of a table would commit the transaction. So the event that needs them fails once, and
//! the sink adds them before the next transaction.

use sluice_client::{Event, Texts};
use sluice_sink::orders::customers::{KEY_COLUMN, have_keys};
use sluice_sink::orders::payments::{REFUND_COLUMNS, need_payments};
use sluice_sink::orders::rounds::need_rounds;

use super::{MysqlOrders, tables};
use crate::connection::MysqlConnection;
use crate::error::MysqlError;
use crate::schema::{LaterColumns, NOT_READABLE, exact_collation};

/// Eight keys with the spaces between them need less.
const KEY_TYPES: &[(&str, &str)] = &[(KEY_COLUMN, "varchar(300)")];

pub(super) const ROUND_TYPES: &[(&str, &str)] =
    &[("round_drop", "varchar(32)"), ("round_slot", "datetime(3)"), ("round_trial", "tinyint")];

pub(super) const PAYMENT_TYPES: &[(&str, &str)] =
    &[("reference", "varchar(44)"), ("payment", "varchar(200)")];

impl MysqlOrders {
    pub(crate) async fn find_columns(
        &mut self,
        db: &mut MysqlConnection,
    ) -> Result<(), MysqlError> {
        self.present.keys = has_columns(db, &self.orders, KEY_TYPES).await?;
        self.present.order_rounds = has_columns(db, &self.orders, ROUND_TYPES).await?;
        self.present.return_rounds = has_columns(db, &self.returns, ROUND_TYPES).await?;
        self.present.order_payments = has_columns(db, &self.orders, PAYMENT_TYPES).await?;
        self.present.return_payments = has_columns(db, &self.returns, PAYMENT_TYPES).await?;
        let probe = format!("SELECT {REFUND_COLUMNS} FROM {} LIMIT 0", self.refunds);
        self.present.refunds = match db.execute(&probe).await {
            Err(error) if error.code().is_some_and(|code| NOT_READABLE.contains(&code)) => false,
            result => result.map(|_| true)?,
        };
        Ok(())
    }

    /// Fails with a transient error if these events must wait for a column.
    pub(super) fn check_columns(&mut self, events: &[(Event, &Texts)]) -> Result<(), MysqlError> {
        let Some(needed) = &mut self.needed else { return Ok(()) };
        let has_rounds = self.present.order_rounds && self.present.return_rounds;
        let has_payments =
            self.present.order_payments && self.present.return_payments && self.present.refunds;
        let reason = if !self.present.keys && have_keys(events) {
            *needed = LaterColumns::KEYS;
            "the first buyer keys have arrived, so the sink adds their column"
        } else if !has_rounds && need_rounds(events) {
            *needed = LaterColumns::ROUNDS;
            "the first drop has arrived, so the sink adds the columns for its rounds"
        } else if !has_payments && need_payments(events) {
            *needed = LaterColumns::PAYMENTS;
            "the first reference has arrived, so the sink adds the columns for payments"
        } else {
            return Ok(());
        };
        Err(MysqlError::Unavailable(reason.to_owned()))
    }

    /// Call it outside transactions.
    pub(crate) async fn add_columns(
        &mut self,
        db: &mut MysqlConnection,
        needed: LaterColumns,
    ) -> Result<(), MysqlError> {
        let mut refusal = None;
        let mut statements = Vec::new();
        for (is_needed, table, columns) in [
            (needed.keys, &self.orders, KEY_TYPES),
            (needed.order_rounds, &self.orders, ROUND_TYPES),
            (needed.return_rounds, &self.returns, ROUND_TYPES),
            (needed.order_payments, &self.orders, PAYMENT_TYPES),
            (needed.return_payments, &self.returns, PAYMENT_TYPES),
        ] {
            if !is_needed || has_columns(db, table, columns).await? {
                continue;
            }
            let alter = add_columns_sql(table, columns);
            let Err(error) = db.execute(&alter).await else { continue };
            if error.is_transient() {
                return Err(error);
            }
            // Another member may have been faster.
            if !has_columns(db, table, columns).await? {
                refusal = Some(error);
                statements.push(alter);
            }
        }
        let Some(error) = refusal else {
            if needed.refunds {
                tables::REFUNDS.create_or_check(db, &self.refunds).await?;
            }
            return self.find_columns(db).await;
        };
        let what = match needed {
            LaterColumns { keys: true, .. } => "the column for buyer keys",
            LaterColumns { refunds: true, .. } => "the columns for payments",
            _ => "the columns for drops",
        };
        Err(MysqlError::Invalid(format!(
            "cannot add {what}: {error}. Run: {}",
            statements.join("; ")
        )))
    }
}

/// References and payments differ by case, whichever collation the table has by default.
fn add_columns_sql(table: &str, columns: &[(&str, &str)]) -> String {
    let collation =
        if columns == PAYMENT_TYPES { format!(" {}", exact_collation()) } else { String::new() };
    let parts = columns.iter().map(|(name, kind)| format!("ADD {name} {kind}{collation}"));
    format!("ALTER TABLE {table} {}", Vec::from_iter(parts).join(", "))
}

/// Only their types tell the columns for payments from a shop's own.
async fn has_columns(
    db: &mut MysqlConnection,
    table: &str,
    columns: &[(&str, &str)],
) -> Result<bool, MysqlError> {
    let mut conditions = Vec::new();
    for (name, kind) in columns {
        let pattern = if columns == PAYMENT_TYPES { kind } else { "%" };
        conditions.push(format!("(Field = '{name}' AND Type LIKE '{pattern}')"));
    }
    let show = format!("SHOW COLUMNS FROM {table} WHERE {}", conditions.join(" OR "));
    Ok(db.rows::<mysql_async::Row>(&show).await?.len() == columns.len())
}
