//! A connection to PostgreSQL with the session settings that the sink needs.
//!
//! The sink discards a connection after any error. A new connection costs only milliseconds, and
//! its state is known. Deliberately not here: when to retry ([`crate::runner`]).

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio_postgres::tls::{MakeTlsConnect, TlsConnect};
use tokio_postgres::{Client, Config, Error, Socket};

/// The task that moves the bytes of one connection.
type ConnectionDriver = Pin<Box<dyn Future<Output = ()> + Send>>;
/// The result of a connection attempt: a client, and the task that its connection needs.
type PostgresConnectFuture =
    Pin<Box<dyn Future<Output = Result<(Client, ConnectionDriver), Error>> + Send>>;

/// Opens a connection, with or without TLS.
pub(crate) type PostgresConnector = Arc<dyn Fn(Config) -> PostgresConnectFuture + Send + Sync>;

/// Returns a connector that uses this TLS implementation.
pub(crate) fn postgres_connector<T>(tls: T) -> PostgresConnector
where
    T: MakeTlsConnect<Socket> + Clone + Send + Sync + 'static,
    T::Stream: Send + 'static,
    T::TlsConnect: Send,
    <T::TlsConnect as TlsConnect<Socket>>::Future: Send,
{
    Arc::new(move |config| {
        let tls = tls.clone();
        Box::pin(async move {
            let (client, connection) = config.connect(tls).await?;
            let driver: ConnectionDriver = Box::pin(async {
                // The error is ignored here, because the statements on this client fail too and
                // report it.
                let _ = connection.await;
            });
            Ok((client, driver))
        })
    })
}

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
    /// PostgreSQL cannot be reached or returned an error.
    pub(crate) async fn open(
        connector: &PostgresConnector,
        config: &Config,
        idle_timeout: Duration,
    ) -> Result<Self, Error> {
        let (client, driver) = connector(config.clone()).await?;
        let connection = Self { client, driver: tokio::spawn(driver) };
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
