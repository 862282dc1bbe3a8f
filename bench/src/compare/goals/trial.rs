//! Runs one *trial*: one server without data, under one load in a closed loop.

use std::io::{Read, Write};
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
use crate::protocol::ports::{PortAdapter, PortDialect};
use crate::protocol::redis::RedisAdapter;
use crate::protocol::sluice::SluiceAdapter;
use crate::protocol::{ProtocolAdapter, ResponseCounts};
use crate::server::cluster::{SluiceCluster, measure_with_one_leader};
use crate::server::redis::{RedisDurability, RedisServer};
use crate::server::sluice::{SluiceServer, binary};
use crate::workload::{FEW, Workload, WorkloadKind};

/// A server, and the way in which requests reach it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Contender {
    Native,
    RedisPort,
    Http,
    /// The Redis port of a front node, before a single node.
    Front,
    ThreeNodes,
    /// Three nodes of another binary.
    Baseline,
    Valkey(RedisDurability),
    /// These two get a fixed number of reservations, and their memory is measured.
    SluiceFill,
    ValkeyFill,
    PostgresRow,
    PostgresUnits,
}

impl Contender {
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Native | Self::SluiceFill => "native",
            Self::RedisPort => "Redis port",
            Self::Http => "HTTP",
            Self::Front => "through a front node",
            Self::ThreeNodes => "three nodes",
            Self::Baseline => "baseline",
            Self::Valkey(RedisDurability::Always) => "Valkey, synced",
            Self::Valkey(RedisDurability::Memory) | Self::ValkeyFill => "Valkey, no disk",
            Self::PostgresRow | Self::PostgresUnits => "PostgreSQL",
        }
    }

    pub(super) fn is_fill(self) -> bool {
        matches!(self, Self::SluiceFill | Self::ValkeyFill)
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
    pub(super) baseline: Option<&'a Path>,
    pub(super) postgres: Option<PostgresServer>,
    pub(super) duration: Duration,
    pub(super) reservations: u64,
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
            Contender::Valkey(durability) => self.run_valkey(trial, durability),
            Contender::ValkeyFill => self.run_valkey(trial, RedisDurability::Memory),
            Contender::ThreeNodes => self.run_cluster(trial, &binary()?),
            Contender::Baseline => {
                self.run_cluster(trial, self.baseline.expect("the row has a baseline"))
            }
            _ => self.run_node(trial),
        }
    }

    fn run_valkey(&self, trial: Trial, disk: RedisDurability) -> Result<TrialSample, BenchError> {
        let server = RedisServer::start(self.valkey, self.folder, disk)?;
        let workload = Workload::new(trial.workload);
        let digest = RedisAdapter::prepare(&workload, &mut connect(server.address())?)?;
        let adapter = RedisAdapter::new(workload, &digest);
        if trial.server.is_fill() {
            return self.fill(trial, adapter, server.address(), server.process());
        }
        self.load(trial, adapter, server.address(), &[server.process()], None)
    }

    fn run_cluster(&self, trial: Trial, binary: &Path) -> Result<TrialSample, BenchError> {
        let start = || SluiceCluster::start_binary(binary, self.folder, 3, self.settings);
        measure_with_one_leader(start, |cluster, leader| {
            let address = cluster.address(leader);
            let mut adapter = SluiceAdapter::new(Workload::new(trial.workload));
            adapter.prepare(&mut connect(address)?)?;
            let nodes: Vec<_> = cluster.ids().filter_map(|id| cluster.process(id)).collect();
            self.load(trial, adapter, address, &nodes, None)
        })
    }

    fn run_node(&self, trial: Trial) -> Result<TrialSample, BenchError> {
        let mut settings = self.settings.to_vec();
        if trial.server.is_fill() {
            // Tables that the node allocates at its start would not count.
            settings.extend(["--lookup-index=false", "--records-expected=1000"].map(str::to_owned));
        }
        let server = SluiceServer::start(self.folder, &settings)?;
        let workload = Workload::new(trial.workload);
        let mut native = SluiceAdapter::new(workload.clone());
        native.prepare(&mut connect(server.address())?)?;
        let load_port = |dialect, address, front| {
            let adapter = PortAdapter::new(dialect, workload);
            self.load(trial, adapter, address, &[server.process()], front)
        };
        match trial.server {
            Contender::RedisPort => load_port(PortDialect::Redis, server.redis_address(), None),
            Contender::Http => {
                let off = BenchError::Usage("the rows for HTTP need the HTTP port, without TLS");
                load_port(PortDialect::Http, server.http_address().ok_or(off)?, None)
            }
            Contender::Front => {
                let front = server.start_front()?;
                load_port(PortDialect::Redis, front.redis_address(), Some(front.process()))
            }
            Contender::SluiceFill => self.fill(trial, native, server.address(), server.process()),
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

    /// Makes an exact number of reservations on one connection, so that buffers hardly count.
    fn fill(
        &self,
        trial: Trial,
        mut adapter: impl ProtocolAdapter,
        address: SocketAddr,
        server: ProcessStats,
    ) -> Result<TrialSample, BenchError> {
        let ended = || BenchError::CheckFailed("the server has ended");
        let mut stream = connect(address)?;
        adapter.handshake(&mut stream)?;
        let empty_bytes = server.resident_bytes().ok_or_else(ended)?;
        let stopwatch = TrialStopwatch::start(&[server], None);
        let (mut sent, mut input, mut chunk) = (0, Vec::new(), vec![0; 64 * 1024]);
        while sent < self.reservations {
            let (items, mut out) = ((self.reservations - sent).min(trial.frame.into()), Vec::new());
            sent += u64::from(adapter.write_burst(items as u32, &mut out).items);
            stream.write_all(&out).map_err(BenchError::io("sending requests"))?;
            while check_answers(trial.workload, adapter.response_counts())?.accepted < sent {
                if adapter.response_counts().busy > 0 {
                    return Err(BenchError::CheckFailed("the server has answered Busy"));
                }
                match stream.read(&mut chunk).map_err(BenchError::io("reading replies"))? {
                    0 => return Err(ended()),
                    len => input.extend_from_slice(&chunk[..len]),
                }
                let parsed = adapter.read_replies(&input, &mut Vec::new())?;
                input.drain(..parsed);
            }
        }
        let growth = server.resident_bytes().ok_or_else(ended)?.saturating_sub(empty_bytes);
        Ok(TrialSample { bytes: Some(growth as f64 / sent as f64), ..stopwatch.stop(sent) })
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
