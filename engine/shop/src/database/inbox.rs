//! The pretend services for mail and for bonus points. Replace them with calls to real services.
//!
//! They keep their books in the shop's database, but never share a transaction with the outbox.
//! Like a real service, each of them ignores a call whose idempotency key it already knows.

use sluice_client::UserId;

use super::outbox::{OutboxContent, OutboxEntry};
use super::pool::Database;
use super::sql::Sql;
use crate::settings::ShopError;

/// What a buyer has received from the pretend services.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inbox {
    /// The messages. The oldest comes first.
    pub messages: Vec<String>,
    /// The sum of the bonus points.
    pub points: i64,
}

impl Database {
    /// Passes each entry to its pretend service.
    pub async fn call_pretend_services(&self, entries: &[OutboxEntry]) -> Result<(), ShopError> {
        let send_mail = "
            INSERT INTO pretend_mail (idempotency_key, user_id, sequence, message)
            VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING";
        let add_points = "
            INSERT INTO pretend_points (idempotency_key, user_id, points)
            VALUES ($1, $2, $3) ON CONFLICT DO NOTHING";
        let statements = entries.iter().map(|entry| {
            let call = |text| Sql::new(text).text(&entry.key).unsigned(entry.user.0);
            match &entry.content {
                OutboxContent::Mail(text) => call(send_mail).unsigned(entry.sequence).text(text),
                OutboxContent::Points(points) => call(add_points).signed(*points),
            }
        });
        self.commit(statements.collect()).await
    }

    /// Returns what a buyer has received.
    pub async fn inbox(&self, user: UserId) -> Result<Inbox, ShopError> {
        let mail = "SELECT message FROM pretend_mail WHERE user_id = $1 ORDER BY sequence";
        let points = "SELECT points FROM pretend_points WHERE user_id = $1";
        let mut inbox = Inbox::default();
        for row in self.query(Sql::new(mail).unsigned(user.0)).await? {
            inbox.messages.push(row.text(0)?.to_owned());
        }
        for row in self.query(Sql::new(points).unsigned(user.0)).await? {
            inbox.points += row.signed(0)?;
        }
        Ok(inbox)
    }
}
