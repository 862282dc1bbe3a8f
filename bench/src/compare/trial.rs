//! Runs one *trial*: one server without data, under one load in a closed loop.

use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use serde::Serialize;
use sluice_testkit::PostgresServer;

use super::database::{self, TAKE_FROM_ROW, TAKE_UNIT};
use super::sample::{STALL_TIMEOUT, TrialSample, TrialStopwatch, WARM_UP_DIVISOR};
use crate::connection::connect;
use crate::driver::{LoadDriver, LoadPlan, RequestPacing};
use crate::error::BenchError;
use crate::process::ProcessStats;
use crate::protocol::redis::RedisAdapter;
use crate::protocol::redis_port::RedisPortAdapter;
use crate::protocol::sluice::SluiceAdapter;
use crate::protocol::{ProtocolAdapter, ResponseCounts};
use crate::server::redis::{RedisDurability, RedisServer};
use crate::server::sluice::SluiceServer;
use crate::workload::{FEW, Workload, WorkloadKind};

/// A server, and the way in which requests reach it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Contender {
    Native,
    RedisPort,
    /// The Redis port of a front node, before a single node.
    Front,
    /// With `appendfsync always`.
    Valkey,
    PostgresRow,
    PostgresUnits,
}

impl Contender {
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Native => "native",
            Self::RedisPort => "Redis port",
            Self::Front => "through a front node",
            Self::Valkey => "Valkey, synced",
            Self::PostgresRow | Self::PostgresUnits => "PostgreSQL",
        }
    }
}

/// The three numbers are those of a [`LoadPlan`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Trial {
    pub(super) server: Contender,
    pub(super) workload: WorkloadKind,
    pub(super) connections: usize,
    pub(super) pipeline: usize,
    pub(super) frame: u32,
}

/// What all trials of a run share.
pub(super) struct TrialSetup<'a> {
    pub(super) folder: &'a Path,
    pub(super) settings: &'a [String],
    pub(super) valkey: &'a str,
    pub(super) postgres: Option<PostgresServer>,
    pub(super) duration: Duration,
}

impl TrialSetup<'_> {
    pub(super) fn run(&self, trial: Trial) -> Result<TrialSample, BenchError> {
        let postgres = |take| {
            let url = self.postgres.as_ref().expect("PostgreSQL runs if a row needs it").url();
            database::measure(&url, take, trial.connections, self.duration)
        };
        match trial.server {
            Contender::PostgresRow => postgres(TAKE_FROM_ROW),
            Contender::PostgresUnits => postgres(TAKE_UNIT),
            Contender::Valkey => self.run_valkey(trial),
            Contender::Native | Contender::RedisPort | Contender::Front => self.run_node(trial),
        }
    }

    fn run_valkey(&self, trial: Trial) -> Result<TrialSample, BenchError> {
        let server = RedisServer::start(self.valkey, self.folder, RedisDurability::Always)?;
        let workload = Workload::new(trial.workload);
        let digest = RedisAdapter::prepare(&workload, &mut connect(server.address())?)?;
        let adapter = RedisAdapter::new(workload, &digest);
        self.load(trial, adapter, server.address(), &[server.process()], None)
    }

    fn run_node(&self, trial: Trial) -> Result<TrialSample, BenchError> {
        let server = SluiceServer::start(self.folder, self.settings)?;
        let native = SluiceAdapter::open_drop(trial.workload, server.address())?;
        let load_port = |address, front| {
            let adapter = RedisPortAdapter::new(native.workload().clone());
            self.load(trial, adapter, address, &[server.process()], front)
        };
        match trial.server {
            Contender::RedisPort => load_port(server.redis_address(), None),
            Contender::Front => {
                let front = server.start_front()?;
                load_port(front.redis_address(), Some(front.process()))
            }
            _ => self.load(trial, native, server.address(), &[server.process()], None),
        }
    }

    /// The warm-up and the measurement share their connections, so that the processor time does not
    /// include opening and closing them.
    fn load(
        &self,
        Trial { workload, connections, pipeline, frame, .. }: Trial,
        mut adapter: impl ProtocolAdapter,
        address: SocketAddr,
        servers: &[ProcessStats],
        front: Option<ProcessStats>,
    ) -> Result<TrialSample, BenchError> {
        let (warm_up, measure) = (Duration::ZERO, self.duration / WARM_UP_DIVISOR);
        let pacing = RequestPacing::Closed;
        let plan = LoadPlan { pacing, connections, frame, pipeline, warm_up, measure };
        let mut driver = LoadDriver::open(&mut adapter, address, &plan)?;
        let mut run_until = |duration: Duration, outcomes: u64| {
            let began = Instant::now();
            while began.elapsed() < duration + STALL_TIMEOUT {
                driver.run(&mut adapter, None, &mut |_| ())?;
                let counts = check_answers(workload, adapter.response_counts())?;
                let has_enough = counts.accepted >= FEW && counts.outcomes() > outcomes;
                if has_enough && began.elapsed() >= duration {
                    return Ok(counts.outcomes());
                }
            }
            Err(BenchError::Protocol(format!("too few outcomes: {:?}", adapter.response_counts())))
        };
        let before = run_until(measure, 0)?;
        let stopwatch = TrialStopwatch::start(servers, front);
        Ok(stopwatch.stop(run_until(self.duration, before)? - before))
    }
}

/// `Busy` is not wrong, but it is no outcome, so it lowers the rate.
fn check_answers(kind: WorkloadKind, counts: ResponseCounts) -> Result<ResponseCounts, BenchError> {
    let wrong = match kind {
        WorkloadKind::SoldOut => counts.accepted.saturating_sub(FEW),
        _ => counts.refused,
    };
    match wrong + counts.other {
        0 => Ok(counts),
        answers => Err(BenchError::WrongAnswers { answers: answers as usize }),
    }
}
