//! `sluice-bench stream`: how many events a second a consumer can read, how soon it gets them, and
//! what a lagging group costs.
//!
//! - `args` has the arguments of the command.
//! - [`fill`] makes events by reserving units.
//! - [`consumer`] reads all events through the client crate, as an order system would.
//! - [`full_consumption`] measures this consumer with events from memory and from files.
//! - [`redis`] measures a consumer that reads the same number of entries from a stream of Redis.
//! - `workers` measures workers of Redis on the Redis port of Sluice, and on Redis.
//! - [`delay`] measures the time from a reservation to the delivery of its event.
//! - [`lagging_group`] measures a sale while a consumer group lags.
//!
//! Each result is compared with a baseline from the same run. Deliberately not here: whether each
//! event is delivered once and in order. Other tests check that.

mod args;
pub mod consumer;
pub mod delay;
pub mod fill;
pub mod full_consumption;
pub mod lagging_group;
pub mod redis;
mod workers;

use serde::Serialize;

pub use self::args::StreamArgs;
use self::consumer::ConsumptionResult;
use self::delay::DeliveryDelay;
use self::lagging_group::LaggingGroupCost;
use self::workers::{COUNT, WORKERS, WorkerRounds};
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::{LatencyPercentiles, median};
use crate::server::redis::{REDIS_SERVER, version};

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
    /// Result of one consumer that reads the events from files.
    disk: ConsumptionResult,
    /// Median of the events a second in `memory`.
    memory_rate: f64,
    /// Median of the events a second in `redis`.
    redis_rate: Option<f64>,
    /// Median of the reservations a second while the events were made.
    reserved_rate: f64,
    /// `memory_rate` ÷ `redis_rate`, or ÷ `reserved_rate` if Redis is not installed.
    memory_ratio: f64,
    /// The same ratio for `disk`.
    disk_ratio: f64,
    workers: WorkerRounds,
    delay: DeliveryDelay,
    lagging_group: LaggingGroupCost,
}

impl StreamArgs {
    /// Runs all measurements and prints the report.
    ///
    /// # Errors
    /// If a server cannot be started or reached, closes the connection, or does not deliver events.
    pub fn run(self) -> Result<(), BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let (mut memory, mut reserved, mut redis) = (Vec::new(), Vec::new(), Vec::new());
        let mut workers = WorkerRounds::default();
        for _ in 0..self.rounds {
            let (result, reservation_rate) = self.consume_from_memory()?;
            memory.push(result);
            reserved.push(reservation_rate);
            redis.extend(self.redis_round()?);
            self.worker_round(&mut workers)?;
        }
        let disk = self.consume_from_files()?;
        let delay = self.measure_delay()?;
        let lagging_group = self.measure_lagging_group()?;
        let (memory_rate, reserved_rate) = (median_rate(&memory), median(&reserved));
        let redis_rate = (!redis.is_empty()).then(|| median_rate(&redis));
        let baseline = redis_rate.unwrap_or(reserved_rate);
        let report = StreamReport {
            machine: Machine::here(&bench.folder),
            settings,
            redis_version: redis_rate.and_then(|_| version(REDIS_SERVER).ok()),
            memory_rate,
            redis_rate,
            reserved_rate,
            memory_ratio: memory_rate / baseline,
            disk_ratio: disk.rate / baseline,
            memory,
            redis,
            disk,
            workers,
            delay,
            lagging_group,
        };
        bench.print_report(&report, format_report);
        Ok(())
    }
}

/// Returns the median of the events a second.
fn median_rate(rounds: &[ConsumptionResult]) -> f64 {
    median(&rounds.iter().map(|round| round.rate).collect::<Vec<_>>())
}

/// Returns the report as text.
fn format_report(report: &StreamReport<'_>) -> String {
    let StreamReport { memory, redis, disk, delay, lagging_group, .. } = report;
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
        None => "reservations a second (Redis is not installed)".to_owned(),
    };
    let format_latency = |name: &str, latency: &LatencyPercentiles| {
        format!(
            "    {name:<28}p50 {:>8.2} ms   p99 {:>8.2} ms   max {:>8.2} ms\n",
            latency.p50_us / 1e3,
            latency.p99_us / 1e3,
            latency.max_us / 1e3
        )
    };
    let rates =
        |rates: &[f64]| rates.iter().map(|rate| format!("{rate:>12.0}/s")).collect::<String>();
    format!(
        "{}\n\
         \x20 one consumer reads all events; \
         {:.0} reservations a second were granted while they were made\n{}{}{}\
         \x20   ratio to {baseline}: memory {:.2}, disk {:.2}\n\
         \x20 {WORKERS} workers with XREADGROUP COUNT {COUNT} and XACK\n{}{}\
         \x20 {} events delivered at {:.0} requested reservations a second, \
         {} of them after the warm-up\n{}{}{}\
         \x20   p99 sent to delivered ÷ p99 sent to answered: {:.2}\n\
         \x20 a group that lags by {} events\n\
         \x20   reservations without it    {}\n\
         \x20   reservations with it       {}\n\
         \x20   with ÷ without (medians): {:.3}\n",
        report.machine.summary(),
        report.reserved_rate,
        format_rounds("Sluice, from memory", memory),
        format_result("Sluice, from disk", disk),
        format_rounds("Redis, from memory", redis),
        report.memory_ratio,
        report.disk_ratio,
        format_rounds("Sluice, Redis port", &report.workers.sluice),
        format_rounds("Redis, appendfsync always", &report.workers.redis),
        delay.delivered,
        delay.rate,
        delay.measured,
        format_latency("sent to answered", &delay.sent_to_answered),
        format_latency("sent to delivered", &delay.sent_to_delivered),
        format_latency("answered to delivered", &delay.answered_to_delivered),
        delay.p99_ratio,
        lagging_group.events,
        rates(&lagging_group.without),
        rates(&lagging_group.with),
        lagging_group.ratio,
    )
}
