//! Measures the PostgreSQL sink, from the creation of its group until all events are committed.
//!
//! Deliberately not here: the baseline ([`super::row_inserts`]).

use std::sync::Arc;
use std::time::Instant;

use sluice_client::Client;
use sluice_postgres::orders::OrdersTable;
use sluice_postgres::tokio_postgres;
use sluice_postgres::{PostgresSink, PostgresTarget, SinkNotice, TableName};
use tokio::sync::Notify;

use super::PostgresSetup;
use crate::error::BenchError;

impl PostgresSetup {
    /// Returns the number of events that the server has.
    pub(super) async fn events(&self) -> Result<u64, BenchError> {
        Ok(Client::connect(&self.servers).await?.stream_bounds().await?.last)
    }

    /// Returns the version of PostgreSQL.
    pub(super) async fn version(&self) -> Result<String, BenchError> {
        let row = self.connect().await?.query_one("SHOW server_version", &[]).await?;
        Ok(row.try_get(0)?)
    }

    pub(super) async fn connect(&self) -> Result<tokio_postgres::Client, BenchError> {
        Ok(self.target()?.connect().await?)
    }

    fn target(&self) -> Result<PostgresTarget, BenchError> {
        Ok(self.database.parse()?)
    }

    /// Writes `events` events to a new table, with a new group. Returns the number of events a
    /// second.
    pub(super) async fn measure_sink(&self, group: &str, events: u64) -> Result<f64, BenchError> {
        let client = Client::connect(&self.servers).await?;
        let all_committed = Arc::new(Notify::new());
        let (notify, mut committed) = (Arc::clone(&all_committed), 0);
        let sink = PostgresSink::new(
            client.consume(group),
            self.target()?,
            OrdersTable::new(TableName::new(group)),
        );
        let sink = sink.batch_max(self.batch).observe(move |notice| {
            if let SinkNotice::Committed { applied, .. } = notice {
                committed += *applied as u64;
                if committed >= events {
                    notify.notify_one();
                }
            }
        });
        let began = Instant::now();
        let counts = sink.run(all_committed.notified()).await?;
        Ok(counts.events as f64 / began.elapsed().as_secs_f64())
    }
}
