//! Finds a sink of any release that uses the tables, also an idle one behind a pooler.
//!
//! Such a sink leaves no trace, and has a session only while it reads its cursors. So this locks
//! the table of cursors, and looks for a session that waits. The lock ends as soon as there is one.
//! Each role can see all locks, and the names of all sessions. The wait is needed even if there is
//! no other session: a pooler may have closed all of them.

use std::time::{Duration, Instant};

use tokio_postgres::error::SqlState;
use tokio_postgres::types::Type;
use tokio_postgres::{Client, Error, GenericClient};

use crate::schema::TableName;

/// About as long as a live sink is delayed.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The wait is longer than the default `deadlock_timeout`, after which an autovacuum gives way.
const SETTINGS: &str = "SET LOCAL lock_timeout = '2s'; SET LOCAL statement_timeout = 0; \
    SET LOCAL idle_in_transaction_session_timeout = '10s'";

/// Describes a session that uses the cursors within `watch`.
pub(super) async fn find_sink(
    db: &mut Client,
    cursors: &TableName,
    watch: Duration,
) -> Result<Option<String>, Error> {
    let transaction = db.transaction().await?;
    if let Err(error) = transaction.batch_execute(&format!("{SETTINGS}; LOCK {cursors}")).await {
        if error.code() != Some(&SqlState::LOCK_NOT_AVAILABLE) {
            return Err(error);
        }
        transaction.rollback().await?;
        let holder = other_user_of(db, cursors).await?;
        return Ok(Some(holder.unwrap_or_else(|| "a session that has ended".to_owned())));
    }
    let started_at = Instant::now();
    let mut found = None;
    while found.is_none() && started_at.elapsed() < watch {
        tokio::time::sleep(POLL_INTERVAL).await;
        // A transaction would keep its first view of the sessions.
        transaction.batch_execute("SELECT pg_stat_clear_snapshot()").await?;
        found = other_user_of(&transaction, cursors).await?;
    }
    transaction.rollback().await?;
    Ok(found)
}

/// Describes another session that has a lock on this table, or waits for one.
async fn other_user_of(
    db: &impl GenericClient,
    table: &TableName,
) -> Result<Option<String>, Error> {
    let select = "SELECT concat('session ', pid, ' of ', usename, ' from ' || host(client_addr)) \
        FROM pg_locks JOIN pg_stat_activity USING (pid) \
        WHERE relation = to_regclass($1) AND database = datid AND datname = current_database() \
        AND pid <> pg_backend_pid() AND usename IS NOT NULL LIMIT 1";
    let row = db.query_typed_opt(select, &[(&table.to_string(), Type::TEXT)]).await?;
    row.map(|row| row.try_get(0)).transpose()
}
