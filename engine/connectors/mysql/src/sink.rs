//! The settings of a MySQL sink, and its start.

use std::time::Duration;

use sluice_client::ConsumerBuilder;
use sluice_sink::database::SinkDatabase;
use sluice_sink::runner::run_sink;
use sluice_sink::settings::SinkSettings;
use sluice_sink::{Shard, SinkCounts, SinkError, SinkNotice};

use crate::database::MysqlDatabase;
use crate::handler::MysqlHandler;
use crate::target::MysqlTarget;

/// The default name of the consumer group. Only sinks of the same database may share a group.
pub const GROUP_DEFAULT: &str = "mysql-sink";

/// Writes the events of a consumer group to MySQL or MariaDB. Each event takes effect exactly once.
///
/// Create a sink with [`Self::new`], change its settings, then call [`Self::run`].
#[must_use = "a sink does nothing until it runs"]
pub struct MysqlSink<H> {
    settings: SinkSettings,
    target: MysqlTarget,
    handler: H,
}

impl<H: MysqlHandler> MysqlSink<H> {
    /// Creates a sink that passes the events of a group to `handler`. The sink itself sets
    /// [`ConsumerBuilder::window`] and [`ConsumerBuilder::redeliver_after`].
    pub fn new(consumer: ConsumerBuilder, target: MysqlTarget, handler: H) -> Self {
        Self { settings: SinkSettings::new(consumer), target, handler }
    }

    /// Sets the maximum number of events in one transaction: 1 to 65,536, and 4,096 by default.
    pub fn batch_max(mut self, events: usize) -> Self {
        self.settings.batch_max = events;
        self
    }

    /// Sets how long a transaction may take before the sink tries a smaller one on a new
    /// connection: 30 s by default. The server also ends a transaction that is idle for this long.
    pub fn transaction_timeout(mut self, timeout: Duration) -> Self {
        self.settings.transaction_timeout = timeout;
        self
    }

    /// Sets a callback for notices. The sink calls it between transactions.
    pub fn observe(mut self, observe: impl FnMut(&SinkNotice) + Send + 'static) -> Self {
        self.settings.observer = Some(Box::new(observe));
        self
    }

    /// Allows the sink to skip events that the group has acknowledged but this database has not
    /// stored. The sink records them as a gap. Without this setting, such events end the sink.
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

    /// Processes events until `stop` completes, and then leaves the group. A transaction in
    /// progress is aborted, and its events are delivered again.
    ///
    /// # Errors
    /// [`SinkError`] if an operator has to act. After a lost connection, the sink reconnects.
    ///
    /// # Panics
    /// If it is called outside of a tokio runtime.
    pub async fn run(self, stop: impl Future<Output = ()>) -> Result<SinkCounts, SinkError> {
        let mut db = self.target.into_database(&self.settings, self.handler);
        run_sink(self.settings, &mut *db, stop).await
    }
}

impl MysqlTarget {
    /// Returns the part of a sink that is special to MySQL.
    #[doc(hidden)]
    pub fn into_database<'a>(
        self,
        settings: &SinkSettings,
        handler: impl MysqlHandler + 'a,
    ) -> Box<dyn SinkDatabase + 'a> {
        Box::new(MysqlDatabase {
            target: self,
            handler,
            group: settings.consumer.group_name().to_owned(),
            timeout: settings.transaction_timeout,
            connection: None,
            is_in_transaction: false,
        })
    }
}
