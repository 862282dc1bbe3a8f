//! `sluice-bench stream`: how many events a second a consumer can read, and how soon it gets them.
//!
//! - `args` has the arguments of the command.
//! - [`fill`] makes events by holding carts.
//! - [`consumer`] reads all events through the client crate, as an order system would.
//! - [`redis`] measures a consumer that reads the same number of entries from a stream of Redis.
//! - `workers` measures workers of Redis on the Redis port of Sluice, and on Redis.
//! - [`delay`] measures the time from a hold to the delivery of its event.
//!
//! Each result is compared with a baseline from the same run. Deliberately not here: whether each
//! event is delivered once and in order. Other tests check that.

mod args;
pub mod consumer;
pub mod delay;
pub mod fill;
pub mod redis;
mod workers;

use serde::Serialize;
use sluice_client::{Client, GroupSettings, Start};

use self::args::GROUP;
pub use self::args::StreamArgs;
use self::consumer::{ConsumptionResult, consume_all};
use self::delay::DeliveryDelay;
use self::workers::{COUNT, WORKERS, WorkerRounds};
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::{LatencyPercentiles, median};
use crate::runtime::runtime;
use crate::server::redis::{REDIS_SERVER, version};
use crate::server::sluice::SluiceServer;

#[derive(Debug, Serialize)]
struct StreamReport<'a> {
    machine: Machine,
    settings: &'a [String],
    /// Results of one consumer that reads the events from the server's memory, for each round.
    memory: Vec<ConsumptionResult>,
    /// Name and version of Redis, if it is installed.
    redis_version: Option<String>,
    /// Results of one consumer that reads a stream of Redis, for each round. Empty if Redis is not
    /// installed.
    redis: Vec<ConsumptionResult>,
    /// Median of the events a second in `memory`.
    memory_rate: f64,
    /// Median of the events a second in `redis`.
    redis_rate: Option<f64>,
    /// Median of the holds a second while the events were made.
    held_rate: f64,
    /// `memory_rate` ÷ `redis_rate`, or ÷ `held_rate` if Redis is not installed.
    memory_ratio: f64,
    workers: WorkerRounds,
    delay: DeliveryDelay,
}

impl StreamArgs {
    /// Runs all measurements and prints the report.
    ///
    /// # Errors
    /// If a server cannot be started or reached, closes the connection, or does not deliver events.
    pub fn run(self) -> Result<(), BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let (mut memory, mut held, mut redis) = (Vec::new(), Vec::new(), Vec::new());
        let mut workers = WorkerRounds::default();
        for _ in 0..self.rounds {
            let (result, hold_rate) = self.consume_from_memory()?;
            memory.push(result);
            held.push(hold_rate);
            redis.extend(self.redis_round()?);
            self.worker_round(&mut workers)?;
        }
        let delay = self.measure_delay()?;
        let (memory_rate, held_rate) = (median_rate(&memory), median(&held));
        let redis_rate = (!redis.is_empty()).then(|| median_rate(&redis));
        let baseline = redis_rate.unwrap_or(held_rate);
        let report = StreamReport {
            machine: Machine::here(&bench.folder),
            settings,
            redis_version: redis_rate.and_then(|_| version(REDIS_SERVER).ok()),
            memory_rate,
            redis_rate,
            held_rate,
            memory_ratio: memory_rate / baseline,
            memory,
            redis,
            workers,
            delay,
        };
        bench.print_report(&report, format_report);
        Ok(())
    }

    /// Reads the events from the memory of a new server. Also returns how many holds a second were
    /// granted while the events were made.
    fn consume_from_memory(&self) -> Result<(ConsumptionResult, f64), BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let server = SluiceServer::start(&bench.folder, settings)?;
        create_group(&server)?;
        let mut adapter = fill::open_drop(server.address())?;
        let hold_rate = fill::fill(&mut adapter, server.address(), self.events)?;
        Ok((consume_all(&server)?, hold_rate))
    }
}

/// Creates the group of the consumer. The server keeps only a few events in memory that no group
/// needs, so the group must exist before the events are made.
fn create_group(server: &SluiceServer) -> Result<(), BenchError> {
    runtime()?.block_on(async {
        let client = Client::connect(&server.url()).await?;
        match client.create_group(GROUP, Start::Beginning, &GroupSettings::default()).await? {
            outcome if outcome.is_done() => Ok(()),
            other => Err(BenchError::Protocol(format!("the group was not created: {other:?}"))),
        }
    })
}

/// Returns the median of the events a second.
fn median_rate(rounds: &[ConsumptionResult]) -> f64 {
    median(&rounds.iter().map(|round| round.rate).collect::<Vec<_>>())
}

/// Returns the report as text.
fn format_report(report: &StreamReport<'_>) -> String {
    let StreamReport { memory, redis, delay, .. } = report;
    let format_optional =
        |figure: Option<f64>| figure.map_or_else(|| "unknown".to_owned(), |us| format!("{us:.2}"));
    let format_result = |name: &str, result: &ConsumptionResult| {
        format!(
            "    {name:<28}{:>12.0}/s of {:>9} events   CPU µs an event: server {}, consumer {}\n",
            result.rate,
            result.events,
            format_optional(result.server_us),
            format_optional(result.consumer_us)
        )
    };
    let format_rounds = |name: &str, rounds: &[ConsumptionResult]| {
        rounds.iter().map(|round| format_result(name, round)).collect::<String>()
    };
    let baseline = match &report.redis_version {
        Some(version) => format!("XREADGROUP and XACK of {version}, in memory"),
        None => "holds a second (Redis is not installed)".to_owned(),
    };
    let format_latency = |name: &str, latency: &LatencyPercentiles| {
        format!(
            "    {name:<28}p50 {:>8.2} ms   p99 {:>8.2} ms   max {:>8.2} ms\n",
            latency.p50_us / 1e3,
            latency.p99_us / 1e3,
            latency.max_us / 1e3
        )
    };
    format!(
        "{}\n\
         \x20 one consumer reads all events; \
         {:.0} holds a second were granted while they were made\n{}{}\
         \x20   ratio to {baseline}: {:.2}\n\
         \x20 {WORKERS} workers with XREADGROUP COUNT {COUNT} and XACK\n{}{}\
         \x20 {} events delivered at {:.0} requested holds a second, \
         {} of them after the warm-up\n{}{}{}\
         \x20   p99 sent to delivered ÷ p99 sent to answered: {:.2}\n",
        report.machine.summary(),
        report.held_rate,
        format_rounds("Sluice, from memory", memory),
        format_rounds("Redis, from memory", redis),
        report.memory_ratio,
        format_rounds("Sluice, Redis port", &report.workers.sluice),
        format_rounds("Redis, appendfsync always", &report.workers.redis),
        delay.delivered,
        delay.rate,
        delay.measured,
        format_latency("sent to answered", &delay.sent_to_answered),
        format_latency("sent to delivered", &delay.sent_to_delivered),
        format_latency("answered to delivered", &delay.answered_to_delivered),
        delay.p99_ratio,
    )
}
