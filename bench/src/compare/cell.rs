//! Measures one *cell* of the comparison table: one system under one load.
//!
//! Each measurement starts a new server without data, so that tables and files of earlier runs have
//! no influence. Deliberately not here: the list of cells to measure.

use std::path::Path;

use serde::Serialize;

use super::benchmark;
use super::rounds::RoundPlan;
use crate::connection::connect;
use crate::driver::{LoadPlan, RequestPacing, drive};
use crate::error::BenchError;
use crate::measure::{LatencyPercentiles, Measurement, median};
use crate::protocol::redis::RedisAdapter;
use crate::protocol::sluice::SluiceAdapter;
use crate::server::redis::{RedisDurability, RedisServer};
use crate::server::sluice::SluiceServer;
use crate::workload::{Workload, WorkloadKind};

/// The system that is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum System {
    /// Always durable.
    Sluice,
    /// Either durable, with an append-only file that is synced for each command, or in memory only.
    Redis(RedisDurability),
}

/// The load that is put on the system.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum LoadLevel {
    /// The highest rate that the system can sustain, in a closed loop.
    Peak {
        /// Connections.
        connections: usize,
        /// Number of requests in a *burst*, which is a group of requests that are sent together.
        /// For Sluice, a burst is one frame. For Redis, it is a series of pipelined commands.
        frame: u32,
        /// Bursts in flight for each connection.
        pipeline: usize,
    },
    /// The same rate for all systems, in an open loop. Requests that are due at the same time are
    /// sent in one burst.
    Equal {
        /// Requests a second.
        per_second: f64,
    },
}

/// A combination of system, workload and load. The comparison measures each cell once in each
/// round.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct ComparisonCell {
    /// The measured system.
    pub system: System,
    /// The workload.
    pub kind: WorkloadKind,
    /// The load.
    pub load: LoadLevel,
}

/// The results of all rounds of a cell.
#[derive(Debug, Serialize)]
pub struct CellResult {
    /// The cell.
    #[serde(flatten)]
    pub cell: ComparisonCell,
    /// Outcomes a second, median of the rounds.
    pub rate: f64,
    /// Outcomes a second in each round. For Redis, this is the higher of the rates that
    /// `sluice-bench` and `redis-benchmark` measured.
    pub rates: Vec<f64>,
    /// Outcomes a second in each round, as measured by `redis-benchmark`.
    pub redis_benchmark: Vec<f64>,
    /// Latencies of the median round.
    pub latency: Option<LatencyPercentiles>,
    /// Processor time of the server for a million outcomes, in the median round.
    pub cpu_seconds_per_million: Option<f64>,
    /// Growth of the server's memory for each reservation, in the median round.
    pub bytes_per_reservation: Option<f64>,
    /// Answers that neither accepted nor refused their request, such as `Busy`, in all rounds. The
    /// expected value is 0.
    pub no_outcome: u64,
    #[serde(skip)]
    rounds: Vec<Measurement>,
}

impl LoadLevel {
    /// Whether this is a peak load with `burst_size` requests in a burst. With `None`, any number
    /// of requests matches.
    pub fn is_peak(self, burst_size: Option<u32>) -> bool {
        match self {
            Self::Peak { frame, .. } => burst_size.is_none_or(|size| size == frame),
            Self::Equal { .. } => false,
        }
    }

    /// The plan for the load generator.
    pub(super) fn plan(self, round_plan: &RoundPlan) -> LoadPlan {
        /// Maximum number of bursts in flight on a connection at an equal load. It is so high that
        /// only the measured system limits the rate.
        const PIPELINE: usize = 32;
        let RoundPlan { warm_up, measure, .. } = *round_plan;
        match self {
            Self::Peak { connections, frame, pipeline } => LoadPlan {
                pacing: RequestPacing::Closed,
                connections,
                frame,
                pipeline,
                warm_up,
                measure,
            },
            Self::Equal { per_second } => LoadPlan {
                pacing: RequestPacing::Open { per_second },
                connections: 50,
                frame: 1024,
                pipeline: PIPELINE,
                warm_up,
                measure,
            },
        }
    }
}

impl CellResult {
    /// Creates a result without rounds.
    pub fn new(cell: ComparisonCell) -> Self {
        Self {
            cell,
            rate: 0.0,
            rates: Vec::new(),
            redis_benchmark: Vec::new(),
            latency: None,
            cpu_seconds_per_million: None,
            bytes_per_reservation: None,
            no_outcome: 0,
            rounds: Vec::new(),
        }
    }

    /// A short name for the progress bar.
    pub fn name(&self) -> String {
        format!("{:?} {:?} {:?}", self.cell.system, self.cell.kind, self.cell.load)
    }

    /// Measures one more round. At a peak load, Redis is measured twice: with `sluice-bench`, and
    /// with `redis-benchmark`.
    ///
    /// `program` is the executable that starts Redis or Valkey, such as `redis-server`. A cell that
    /// measures Sluice does not use it.
    ///
    /// # Errors
    /// If a server cannot be started, or the connection to it is lost.
    pub fn measure(
        &mut self,
        program: &str,
        folder: &Path,
        round_plan: &RoundPlan,
    ) -> Result<(), BenchError> {
        let plan = self.cell.load.plan(round_plan);
        let mut redis_benchmark_rate = 0.0;
        let measured = match self.cell.system {
            System::Sluice => self.measure_sluice(folder, &plan)?,
            System::Redis(durability) => {
                let measured = self.measure_redis(program, folder, durability, &plan)?;
                // `redis-benchmark` has one range for random numbers, so it cannot fill baskets.
                if plan.pacing == RequestPacing::Closed && self.cell.kind != WorkloadKind::Basket {
                    let requests = (measured.rate * plan.measure.as_secs_f64()) as u64;
                    redis_benchmark_rate = benchmark::run(
                        program,
                        folder,
                        durability,
                        self.cell.kind,
                        &plan,
                        requests,
                    )?;
                    self.redis_benchmark.push(redis_benchmark_rate);
                }
                measured
            }
        };
        self.rates.push(measured.rate.max(redis_benchmark_rate));
        self.no_outcome += measured.answers.busy + measured.answers.other;
        self.rounds.push(measured);
        Ok(())
    }

    fn measure_sluice(&self, folder: &Path, plan: &LoadPlan) -> Result<Measurement, BenchError> {
        let server = SluiceServer::start(folder, &[])?;
        let mut adapter = SluiceAdapter::new(Workload::new(self.cell.kind));
        adapter.prepare(&mut connect(server.address())?)?;
        drive(&mut adapter, server.address(), plan, Some(&server.process()), &mut |_| ())
    }

    fn measure_redis(
        &self,
        program: &str,
        folder: &Path,
        durability: RedisDurability,
        plan: &LoadPlan,
    ) -> Result<Measurement, BenchError> {
        let server = RedisServer::start(program, folder, durability)?;
        let workload = Workload::new(self.cell.kind);
        let script_digest = RedisAdapter::prepare(&workload, &mut connect(server.address())?)?;
        let mut adapter = RedisAdapter::new(workload, &script_digest);
        drive(&mut adapter, server.address(), plan, Some(&server.process()), &mut |_| ())
    }

    /// Computes the medians after the last round. The median round is the one with the median rate
    /// or, at an equal load, with the median p99 latency.
    ///
    /// # Panics
    /// If no round was measured.
    pub fn compute_medians(&mut self) {
        self.rate = median(&self.rates);
        let sort_key = |measured: &Measurement| match self.cell.load {
            LoadLevel::Peak { .. } => measured.rate,
            LoadLevel::Equal { .. } => measured.latency.p99_us,
        };
        self.rounds.sort_by(|a, b| sort_key(a).total_cmp(&sort_key(b)));
        let median_round =
            self.rounds.get(self.rounds.len() / 2).expect("each cell has at least one round");
        self.latency = Some(median_round.latency);
        self.cpu_seconds_per_million = median_round.cpu_seconds_per_million;
        self.bytes_per_reservation = median_round.bytes_per_accepted;
    }
}
