//! `sluice-bench postgres`: how fast the PostgreSQL sink writes events, compared with one insert
//! for each event.
//!
//! [`sink`] measures the PostgreSQL sink. [`row_inserts`] measures the simplest implementation: one
//! insert for each event, with one transaction for each event or for each batch. All variants are
//! measured alternately. They read the same events from one Sluice server and write them to one
//! PostgreSQL server, which syncs each commit. Each variant has its own tables. Deliberately not
//! here: whether each event takes effect exactly once. Tests check that.

pub mod row_inserts;
pub mod sink;

use clap::Args;
use serde::Serialize;
use sluice_testkit::PostgresServer;

use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::server::sluice::SluiceServer;
use crate::stream::fill::{fill, put_on_sale};
use crate::stream::runtime;

/// Measure how fast events reach PostgreSQL
#[derive(Debug, Args)]
pub struct PostgresArgs {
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
struct PostgresReport<'a> {
    machine: Machine,
    settings: &'a [String],
    postgres_version: String,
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

impl PostgresArgs {
    /// Runs all rounds and prints the report.
    ///
    /// # Errors
    /// If a server cannot be reached, closes the connection, or does not deliver events.
    ///
    /// # Panics
    /// If PostgreSQL is not installed. The message says how to install it.
    pub fn run(self) -> Result<(), BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let server = SluiceServer::start(&bench.folder, settings)?;
        fill(&mut put_on_sale(server.address())?, server.address(), self.events)?;
        let postgres = PostgresServer::start();
        let runtime = runtime()?;
        let setup = PostgresSetup {
            servers: server.url(),
            database: postgres.url(),
            batch: self.batch as usize,
        };
        let (mut sink_rates, mut batch_rates, mut single_rates) =
            (Vec::new(), Vec::new(), Vec::new());
        let (mut events, mut version) = (0, String::new());
        for round in 0..self.rounds {
            runtime.block_on(async {
                events = setup.events().await?;
                version = setup.version().await?;
                sink_rates.push(setup.measure_sink(&format!("sink-{round}"), events).await?);
                batch_rates.push(
                    setup
                        .measure_row_inserts(&format!("batches-{round}"), setup.batch, events)
                        .await?,
                );
                single_rates.push(
                    setup
                        .measure_row_inserts(
                            &format!("alone-{round}"),
                            1,
                            events.min(self.single_events),
                        )
                        .await?,
                );
                Ok::<_, BenchError>(())
            })?;
        }
        let report = PostgresReport {
            machine: Machine::here(&bench.folder),
            settings,
            postgres_version: version,
            events,
            batch: self.batch,
            ratio_to_batches: median(&sink_rates) / median(&batch_rates),
            ratio_to_alone: median(&sink_rates) / median(&single_rates),
            sink: sink_rates,
            rows_in_batches: batch_rates,
            rows_alone: single_rates,
        };
        bench.print_report(&report, format_report);
        Ok(())
    }
}

/// Addresses of the two servers, and the size of a batch.
#[derive(Debug)]
struct PostgresSetup {
    servers: String,
    database: String,
    batch: usize,
}

/// Returns the report as text.
fn format_report(report: &PostgresReport<'_>) -> String {
    let rates =
        |rates: &[f64]| rates.iter().map(|rate| format!("{rate:>12.0}/s")).collect::<String>();
    format!(
        "{}\n\
         \x20 {} events into PostgreSQL {}, every commit synced\n\
         \x20   sink, up to {:>6} events in a transaction     {}\n\
         \x20   one insert for each event, same transactions   {}\n\
         \x20   one insert and transaction for each event      {}\n\
         \x20   the sink is {:.1} and {:.1} times as fast (medians)\n",
        report.machine.summary(),
        report.events,
        report.postgres_version,
        report.batch,
        rates(&report.sink),
        rates(&report.rows_in_batches),
        rates(&report.rows_alone),
        report.ratio_to_batches,
        report.ratio_to_alone,
    )
}
