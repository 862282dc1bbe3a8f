//! The settings of a PostgreSQL sink, and its start.

use std::time::Duration;

use sluice_client::ConsumerBuilder;
use sluice_sink::database::SinkDatabase;
use sluice_sink::runner::run_sink;
use sluice_sink::settings::{self, SinkSettings};
use sluice_sink::{Shard, SinkCounts, SinkError, SinkNotice};

use crate::database::PostgresDatabase;
use crate::error::PostgresSinkError;
use crate::handler::EventHandler;
use crate::tables::SinkTables;
use crate::target::{PostgresTarget, WantedSession};

/// The default name of the consumer group. Only sinks that write to the same database may share a
/// group. If another consumer acknowledges an event, the sink does not receive it, and the event is
/// missing in the database.
pub const GROUP_DEFAULT: &str = "postgres-sink";

/// Default of [`PostgresSink::batch_max`]. Larger transactions are not noticeably faster.
pub const BATCH_DEFAULT: usize = settings::BATCH_DEFAULT;

/// The largest value that [`PostgresSink::batch_max`] accepts.
pub const BATCH_MAX: usize = settings::BATCH_MAX;

/// Default of [`PostgresSink::transaction_timeout`].
pub const TRANSACTION_TIMEOUT_DEFAULT: Duration = settings::TRANSACTION_TIMEOUT_DEFAULT;

/// Writes the events of a consumer group to PostgreSQL. Each event takes effect exactly once.
///
/// Create a sink with [`PostgresSink::new`], change its settings, then call [`PostgresSink::run`].
/// The crate's documentation lists its guarantees.
#[must_use = "a PostgreSQL sink does nothing until it runs"]
pub struct PostgresSink<E> {
    pub(crate) settings: SinkSettings,
    target: PostgresTarget,
    handler: E,
    tables: SinkTables,
}

impl<E: EventHandler> PostgresSink<E> {
    /// Creates a sink that passes the events of a consumer group to `handler`, in transactions of
    /// the database in `target`. Several sinks can share a group, also in several processes, but
    /// all of them must use the same database.
    ///
    /// [`Client::consume`](sluice_client::Client::consume) returns the `consumer`, with the name of
    /// the group and its settings. The sink itself sets [`ConsumerBuilder::window`] and
    /// [`ConsumerBuilder::redeliver_after`].
    pub fn new(consumer: ConsumerBuilder, target: PostgresTarget, handler: E) -> Self {
        Self {
            settings: SinkSettings::new(consumer),
            target,
            handler,
            tables: SinkTables::default(),
        }
    }

    /// Sets the names of the sink's own tables.
    pub fn tables(mut self, tables: SinkTables) -> Self {
        self.tables = tables;
        self
    }

    /// Sets the maximum number of events in one transaction: 1 to 65,536. A batch that is not full
    /// waits until 50 ms after the start of the last transaction, or 500 ms if it has only joins.
    /// If a transaction fails, for example with a timeout, the sink uses smaller batches for a
    /// while.
    pub fn batch_max(mut self, events: usize) -> Self {
        self.settings.batch_max = events;
        self
    }

    /// Sets how long a transaction may take, including waiting for locks. The minimum is 1 ms.
    /// After this time the sink closes the connection and opens another one. PostgreSQL also ends a
    /// transaction that is idle for this long. This time is also the default of `connect_timeout`.
    pub fn transaction_timeout(mut self, timeout: Duration) -> Self {
        self.settings.transaction_timeout = timeout;
        self
    }

    /// Sets a callback for notices. The sink calls it between transactions and waits for it to
    /// return.
    pub fn observe(mut self, observe: impl FnMut(&SinkNotice) + Send + 'static) -> Self {
        self.settings.observer = Some(Box::new(observe));
        self
    }

    /// Allows the sink to skip events that the group has acknowledged but this database has not
    /// stored. The sink records them as a gap. If the database has no data of the group yet, the
    /// sink starts at the group's cursor.
    ///
    /// Without this setting, such events end the sink. The error is
    /// [`PostgresSinkError::GroupInUse`] if the database has no data of the group yet, and
    /// [`PostgresSinkError::EventsNotStored`] otherwise.
    pub fn accept_skipped(mut self) -> Self {
        self.settings.accepts_skipped = true;
        self
    }

    /// Makes this database one of several: the handler gets only the events of this shard. Each
    /// shard needs its own group. The database remembers its shard, and refuses another.
    pub fn shard(mut self, shard: Shard) -> Self {
        self.settings.shard = shard;
        self
    }

    /// Processes events until `stop` completes. Then it acknowledges the last committed events and
    /// leaves the group, so that other members continue at once. A transaction in progress is
    /// aborted, and its events are delivered again.
    ///
    /// You can also drop the future. Then the sink does not leave the group, and the other members
    /// get its partitions only after the session timeout.
    ///
    /// # Errors
    /// [`PostgresSinkError`] if the sink cannot continue. A lost connection to PostgreSQL or Sluice
    /// is not an error: the sink reconnects.
    ///
    /// # Panics
    /// If it is called outside of a tokio runtime.
    pub async fn run(
        self,
        stop: impl Future<Output = ()>,
    ) -> Result<SinkCounts, PostgresSinkError> {
        let mut db = self.target.into_database(&self.settings, self.tables, self.handler)?;
        Ok(run_sink(self.settings, &mut *db, stop).await?)
    }
}

impl PostgresTarget {
    /// Returns the part of a sink that is special to PostgreSQL.
    #[doc(hidden)]
    pub fn into_database<'a>(
        self,
        settings: &SinkSettings,
        tables: SinkTables,
        handler: impl EventHandler + 'a,
    ) -> Result<Box<dyn SinkDatabase + 'a>, SinkError> {
        let invalid =
            |setting, got, allowed| Err(SinkError::InvalidSetting { setting, got, allowed });
        if self.hosts.is_empty() {
            return invalid("host", "none".to_owned(), "one or more");
        }
        let unwritable = match self.wanted {
            WantedSession::Standby => Some("standby"),
            WantedSession::ReadOnly => Some("read-only"),
            _ => None,
        };
        if let Some(value) = unwritable {
            let allowed = "any, read-write or primary, because the sink writes";
            return invalid("target_session_attrs", value.to_owned(), allowed);
        }
        let consumer = settings.consumer.clone();
        let timeout = settings.transaction_timeout;
        Ok(Box::new(PostgresDatabase {
            target: self,
            handler,
            tables,
            consumer,
            timeout,
            connection: None,
        }))
    }
}
