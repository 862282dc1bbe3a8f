//! `sluice-bench postgres`, `mysql` and `mariadb`: how fast a sink writes events, compared with one
//! insert for each event.
//!
//! All variants are measured alternately. They read the same events from one Sluice server and
//! write them to one database, which syncs each commit. Each variant has its own tables.

use std::sync::Arc;
use std::time::Instant;

use clap::Args;
use serde::Serialize;
use sluice_client::Client;
use sluice_mysql::{MysqlOrders, MysqlSink};
use sluice_postgres::orders::OrdersTable;
use sluice_postgres::{PostgresSink, SinkNotice, TableName};
use sluice_testkit::{MysqlFlavour, PostgresServer};
use tokio::sync::Notify;

use super::destination::{DestinationServer, failed, start_mysql};
use super::events::{make_events, patient_client};
use super::row_inserts::measure_row_inserts;
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::runtime::runtime;
use crate::server::sluice::SluiceServer;

/// Measure how fast events reach a database
#[derive(Debug, Args)]
pub struct SinkBenchArgs {
    /// Make at least this many events
    #[arg(long, default_value_t = 200_000, value_parser = clap::value_parser!(u64).range(1..))]
    events: u64,
    /// Insert this many events with one transaction for each event
    #[arg(long, default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1..))]
    single_events: u64,
    /// Run this many rounds of each variant; the report shows the median
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// Write at most this many events in a transaction
    #[arg(long, default_value_t = 4_096, value_parser = clap::value_parser!(u64).range(1..=65_536))]
    batch: u64,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct SinkBenchReport<'a> {
    machine: Machine,
    settings: &'a [String],
    /// Its name and its version.
    database: String,
    postgres_version: Option<String>,
    /// Number of events on the server.
    events: u64,
    batch: u64,
    /// The rate of the sink in each round, in events a second.
    sink: Vec<f64>,
    /// The same rates for row inserts, where the rows of a batch share one transaction.
    rows_in_batches: Vec<f64>,
    /// The same rates for row inserts, where each row is alone in its transaction.
    rows_alone: Vec<f64>,
    /// Median of `sink` ÷ median of `rows_in_batches`.
    ratio_to_batches: f64,
    /// Median of `sink` ÷ median of `rows_alone`.
    ratio_to_alone: f64,
}

impl SinkBenchArgs {
    /// Runs all rounds and prints the report. Without a flavour of MySQL, it uses PostgreSQL.
    ///
    /// # Errors
    /// If a server cannot be reached, closes the connection, or does not deliver events.
    ///
    /// # Panics
    /// If the database is not installed. The message says how to install it.
    pub fn run(self, mysql: Option<MysqlFlavour>) -> Result<(), BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let server = SluiceServer::start(&bench.folder, settings)?;
        make_events(&server, self.events)?;
        let (version, database) = match mysql.map(start_mysql) {
            Some(it) => (it.sql("SELECT version()"), DestinationServer::Mysql(it)),
            None => {
                let it = PostgresServer::start();
                (it.sql("SHOW server_version"), DestinationServer::Postgres(it))
            }
        };
        let (mut sink, mut rows_in_batches, mut rows_alone) = (Vec::new(), Vec::new(), Vec::new());
        let events = runtime()?.block_on(async {
            let client = patient_client(&server.url()).await?;
            let (events, batch) = (client.stream_bounds().await?.last, self.batch as usize);
            for round in 0..self.rounds {
                let [own, batches, alone] =
                    ["sink", "batches", "alone"].map(|it| format!("{it}-{round}"));
                let rows = |name, batch, events| {
                    measure_row_inserts(&client, &database, name, batch, events)
                };
                sink.push(measure_sink(&client, &database, &own, batch, events).await?);
                rows_in_batches.push(rows(&batches, batch, events).await?);
                rows_alone.push(rows(&alone, 1, events.min(self.single_events)).await?);
            }
            Ok::<_, BenchError>(events)
        })?;
        let report = SinkBenchReport {
            machine: Machine::here(&bench.folder),
            settings,
            database: format!("{} {version}", mysql.map_or("PostgreSQL", |_| "MySQL")),
            postgres_version: mysql.is_none().then_some(version),
            events,
            batch: self.batch,
            ratio_to_batches: median(&sink) / median(&rows_in_batches),
            ratio_to_alone: median(&sink) / median(&rows_alone),
            sink,
            rows_in_batches,
            rows_alone,
        };
        bench.print_report(&report, format_report);
        Ok(())
    }
}

/// Writes `events` events to a new table, with a new group. Returns the events a second.
async fn measure_sink(
    client: &Client,
    database: &DestinationServer,
    name: &str,
    batch: usize,
    events: u64,
) -> Result<f64, BenchError> {
    let all_committed = Arc::new(Notify::new());
    let (notify, mut committed) = (Arc::clone(&all_committed), 0);
    let observer = move |notice: &SinkNotice| {
        if let SinkNotice::Committed { applied, .. } = notice {
            committed += *applied as u64;
            if committed >= events {
                notify.notify_one();
            }
        }
    };
    let (consumer, url, stop) = (client.consume(name), database.url(), all_committed.notified());
    let began = Instant::now();
    let counts = if let DestinationServer::Mysql(_) = database {
        let orders = MysqlOrders::new(name).map_err(failed)?;
        let sink = MysqlSink::new(consumer, url.parse().map_err(failed)?, orders);
        sink.batch_max(batch).observe(observer).run(stop).await.map_err(failed)?
    } else {
        let sink =
            PostgresSink::new(consumer, url.parse()?, OrdersTable::new(TableName::new(name)));
        sink.batch_max(batch).observe(observer).run(stop).await?
    };
    Ok(counts.events as f64 / began.elapsed().as_secs_f64())
}

/// Returns the report as text.
fn format_report(report: &SinkBenchReport<'_>) -> String {
    let rates =
        |rates: &[f64]| rates.iter().map(|rate| format!("{rate:>12.0}/s")).collect::<String>();
    format!(
        "{}\n\
         \x20 {} events into {}, every commit synced\n\
         \x20   sink, up to {:>6} events in a transaction     {}\n\
         \x20   one insert for each event, same transactions   {}\n\
         \x20   one insert and transaction for each event      {}\n\
         \x20   the sink is {:.1} and {:.1} times as fast (medians)\n",
        report.machine.summary(),
        report.events,
        report.database,
        report.batch,
        rates(&report.sink),
        rates(&report.rows_in_batches),
        rates(&report.rows_alone),
        report.ratio_to_batches,
        report.ratio_to_alone,
    )
}
