//! A connection to PostgreSQL with the session settings that the sink needs.
//!
//! The sink discards a connection after any error. A new connection costs only milliseconds, and
//! its state is known. Deliberately not here: when to retry ([`crate::runner`]).

use std::time::Duration;

use tokio::task::JoinHandle;
use tokio_postgres::Client;

use crate::target::{PostgresConnectError, PostgresTarget};

/// A client and the task that drives its connection.
pub(crate) struct PostgresConnection {
    pub(crate) client: Client,
    driver: JoinHandle<()>,
}

impl PostgresConnection {
    /// Connects and applies the session settings. `idle_timeout` limits how long a transaction may
    /// wait for its next statement.
    ///
    /// # Errors
    /// See [`PostgresConnectError`].
    pub(crate) async fn open(
        target: &PostgresTarget,
        idle_timeout: Duration,
    ) -> Result<Self, PostgresConnectError> {
        let (client, driver) = target.connect_with_task().await?;
        let connection = Self { client, driver };
        connection.client.batch_execute(&session_settings_sql(idle_timeout)).await?;
        Ok(connection)
    }

    /// Closes the connection at once, even in the middle of a statement.
    pub(crate) fn abort(&self) {
        self.driver.abort();
    }
}

/// Returns the SQL that applies the settings on which the sink relies, so that the defaults of the
/// server do not matter.
fn session_settings_sql(idle_timeout: Duration) -> String {
    // A member that hangs inside a transaction keeps its row locks. PostgreSQL ends such a session,
    // so that the next owner of the partitions can continue.
    let idle_ms = idle_timeout.as_millis();
    // A commit must be on disk before its events are acknowledged. So if `synchronous_commit` is
    // `off`, it is set to `on`. All its other values already wait for the disk, and do not change.
    // Where the server supports it, PostgreSQL also checks that the client is still connected while
    // a statement waits for a lock.
    format!(
        "SET idle_in_transaction_session_timeout = {idle_ms}; \
         SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off'; \
         SELECT set_config(name, '2s', false) FROM pg_settings WHERE name = 'client_connection_check_interval';"
    )
}
