//! The table `outbox`, with the calls that the shop must make to other services.

use sluice_client::UserId;

use super::pool::Database;
use super::sql::{Sql, SqlRow};
use crate::settings::ShopError;

/// A call to another service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutboxEntry {
    /// The idempotency key. The outbox and the service ignore a second entry with the same key.
    pub key: String,
    /// The buyer.
    pub user: UserId,
    /// The sequence of the event that caused the call.
    pub sequence: u64,
    /// What the buyer receives.
    pub content: OutboxContent,
}

/// What a buyer receives from another service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OutboxContent {
    /// A message.
    Mail(String),
    /// A number of bonus points.
    Points(i64),
}

impl Database {
    /// Adds the entries with new keys, in one transaction.
    pub async fn add_to_outbox(&self, entries: &[OutboxEntry]) -> Result<(), ShopError> {
        let insert = "
            INSERT INTO outbox (idempotency_key, user_id, sequence, service, message, points)
            VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT DO NOTHING";
        let statements = entries.iter().map(|entry| {
            let sql = Sql::new(insert).text(&entry.key).unsigned(entry.user.0);
            let sql = sql.unsigned(entry.sequence);
            match &entry.content {
                OutboxContent::Mail(message) => sql.text("mail").text(message).signed(0),
                OutboxContent::Points(points) => sql.text("points").text("").signed(*points),
            }
        });
        self.commit(statements.collect()).await
    }

    /// Returns the oldest entries that are not marked as sent, at most 100.
    pub async fn next_unsent(&self) -> Result<Vec<OutboxEntry>, ShopError> {
        let select = "
            SELECT idempotency_key, user_id, sequence, service, message, points FROM outbox
            WHERE is_sent = 0 ORDER BY sequence LIMIT 100";
        self.query(Sql::new(select)).await?.iter().map(read_entry).collect()
    }

    /// Marks the entries as sent.
    pub async fn mark_sent(&self, entries: &[OutboxEntry]) -> Result<(), ShopError> {
        let update = "UPDATE outbox SET is_sent = 1 WHERE idempotency_key = $1";
        self.commit(entries.iter().map(|entry| Sql::new(update).text(&entry.key)).collect()).await
    }

    /// Returns the number of entries that are not marked as sent, for mail and for points.
    pub async fn unsent_messages(&self) -> Result<u64, ShopError> {
        let rows = self.query(Sql::new("SELECT COUNT(*) FROM outbox WHERE is_sent = 0")).await?;
        rows.first().ok_or("the count of the outbox returned no row")?.unsigned(0)
    }
}

fn read_entry(row: &SqlRow) -> Result<OutboxEntry, ShopError> {
    let content = match row.text(3)? {
        "mail" => OutboxContent::Mail(row.text(4)?.to_owned()),
        "points" => OutboxContent::Points(row.signed(5)?),
        other => return Err(format!("the table outbox has the unknown service {other:?}").into()),
    };
    let key = row.text(0)?.to_owned();
    let user = UserId(row.unsigned(1)?);
    Ok(OutboxEntry { key, user, sequence: row.unsigned(2)?, content })
}
