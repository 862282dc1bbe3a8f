//! `sluice-bench compare redis-port`: runs `redis-benchmark` against the Redis port of Sluice, and
//! against Redis with the whole job in Lua and `appendfsync always`.
//!
//! The native protocol is measured in the same rounds, with the load generator of `sluice-bench`.
//! Deliberately not here: latencies.

use std::fmt::Write;
use std::time::Duration;

use clap::Args;
use indicatif::ProgressBar;
use serde::Serialize;

use super::benchmark;
use super::cell::{CellResult, ComparisonCell, LoadLevel, System};
use super::rounds::RoundPlan;
use crate::args::BenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::server::redis::{self, REDIS_SERVER, RedisDurability};
use crate::workload::WorkloadKind;

const CONNECTIONS: usize = 50;

/// The measured loads: the workload, and the commands that each connection has in flight.
const LOADS: [(WorkloadKind, u32); 4] = [
    (WorkloadKind::Hot, 1),
    (WorkloadKind::Hot, 16),
    (WorkloadKind::SoldOut, 1),
    (WorkloadKind::SoldOut, 16),
];

/// Compare the Redis port with Redis
#[derive(Debug, Args)]
pub struct RedisPortArgs {
    /// Measure each load this many times
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: u16,
    /// Send this many commands in each measurement, and five times as many in pipelines
    #[arg(long, value_name = "N", default_value_t = 150_000, value_parser = clap::value_parser!(u64).range(1000..=3_000_000))]
    requests: u64,
    #[command(flatten)]
    bench: BenchArgs,
}

/// All results.
#[derive(Debug, Serialize)]
struct RedisPortReport {
    machine: Machine,
    redis_version: String,
    rows: Vec<RedisPortRow>,
}

/// The results for one load. The lists have the outcomes a second of each round.
#[derive(Debug, Serialize)]
struct RedisPortRow {
    workload: WorkloadKind,
    pipeline: u32,
    redis: Vec<f64>,
    redis_port: Vec<f64>,
    native: Vec<f64>,
    /// Redis port ÷ Redis: the median of the rounds.
    ratio: f64,
}

impl RedisPortArgs {
    pub(super) fn run(&self) -> Result<(), BenchError> {
        let redis_version = redis::version(REDIS_SERVER)?;
        let bar = ProgressBar::new(LOADS.len() as u64 * u64::from(self.rounds));
        let rows =
            LOADS.into_iter().map(|(workload, pipeline)| self.measure(workload, pipeline, &bar));
        let rows = rows.collect::<Result<_, _>>()?;
        bar.finish_and_clear();
        let machine = Machine::here(&self.bench.folder);
        self.bench.print_report(&RedisPortReport { machine, redis_version, rows }, format_report);
        Ok(())
    }

    fn measure(
        &self,
        kind: WorkloadKind,
        pipeline: u32,
        bar: &ProgressBar,
    ) -> Result<RedisPortRow, BenchError> {
        let (warm_up, measure) = (Duration::from_millis(200), Duration::from_secs(1));
        let rounds = RoundPlan { rounds: self.rounds.into(), warm_up, measure };
        let load = LoadLevel::Peak { connections: CONNECTIONS, frame: pipeline, pipeline: 1 };
        let (plan, folder) = (load.plan(&rounds), &self.bench.folder);
        let requests = self.requests * if pipeline > 1 { 5 } else { 1 };
        let mut native = CellResult::new(ComparisonCell { system: System::Sluice, kind, load });
        let (mut redis, mut redis_port) = (Vec::new(), Vec::new());
        for _ in 0..self.rounds {
            redis.push(benchmark::run(
                REDIS_SERVER,
                folder,
                RedisDurability::Always,
                kind,
                &plan,
                requests,
            )?);
            redis_port.push(benchmark::run_on_sluice(folder, kind, &plan, requests)?);
            native.measure(REDIS_SERVER, folder, &rounds)?;
            bar.inc(1);
        }
        let ratios: Vec<_> =
            redis_port.iter().zip(&redis).map(|(port, redis)| port / redis).collect();
        let (native, ratio) = (native.rates, median(&ratios));
        Ok(RedisPortRow { workload: kind, pipeline, redis, redis_port, native, ratio })
    }
}

fn format_report(report: &RedisPortReport) -> String {
    let mut text = format!(
        "{}\n{} with appendfsync always; {CONNECTIONS} connections; outcomes a second\n\n\
         job       pipeline       Redis  Redis port  ratio      native\n",
        report.machine.summary(),
        report.redis_version
    );
    for RedisPortRow { workload, pipeline, redis, redis_port, native, ratio } in &report.rows {
        let job = if *workload == WorkloadKind::Hot { "reserve" } else { "sold out" };
        let [redis, port, native] = [redis, redis_port, native].map(|rates| median(rates));
        writeln!(text, "{job:9} {pipeline:8} {redis:11.0} {port:11.0} {ratio:6.2} {native:11.0}")
            .expect("a string accepts all text");
    }
    text
}
