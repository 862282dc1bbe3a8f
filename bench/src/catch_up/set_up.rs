//! The arguments of `catch-up`, and the cluster and the data with which both measurements start.

use std::fs;
use std::path::Path;
use std::time::Duration;

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};

use crate::args::ServerBenchArgs;
use crate::driver::{LoadPlan, RequestPacing, drive};
use crate::error::BenchError;
use crate::protocol::ProtocolAdapter as _;
use crate::protocol::sluice::SluiceAdapter;
use crate::server::cluster::SluiceCluster;

/// The load that makes reservations and writes log: large frames, two in flight for each
/// connection.
const LOAD: LoadPlan = LoadPlan {
    pacing: RequestPacing::Closed,
    connections: 8,
    frame: 1024,
    pipeline: 2,
    warm_up: Duration::ZERO,
    measure: Duration::from_millis(250),
};

/// The load runs in rounds of a quarter of a second. The benchmark gives up after this many rounds
/// in a row without progress. The number is high because one measure of progress is the size of the
/// log files. These files are preallocated, so their size does not change in most rounds.
const EMPTY_ROUNDS_MAX: u32 = 240;

/// Number of nodes of the cluster.
const NODES: usize = 3;

/// How long the steady load is measured as a baseline, before the node starts.
pub(super) const BASELINE_DURATION: Duration = Duration::from_secs(3);

/// Measure how nodes catch up
#[derive(Debug, Args)]
pub struct CatchUpArgs {
    /// Write this many bytes of log while a node is down
    #[arg(long, default_value_t = 1 << 30)]
    pub(super) log_bytes: u64,
    /// Make this many reservations. Each node keeps them, and the snapshot for a new node contains
    /// them
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    pub(super) live: u64,
    /// Send this many reservations a second during the catch-up
    #[arg(long, default_value_t = 20_000.0)]
    pub(super) rate: f64,
    #[command(flatten)]
    pub(super) server: ServerBenchArgs,
}

impl CatchUpArgs {
    /// Starts a cluster whose nodes take a snapshot each time the log has grown by `snapshot_every`
    /// bytes.
    pub(super) fn cluster(&self, snapshot_every: &str) -> Result<SluiceCluster, BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let snapshot_flags = ["--snapshot-every-bytes", snapshot_every].map(str::to_owned);
        let settings: Vec<String> =
            snapshot_flags.into_iter().chain(settings.iter().cloned()).collect();
        SluiceCluster::start(&bench.folder, NODES, &settings)
    }

    /// Makes reservations until `self.live` of them exist.
    pub(super) fn fill(
        &self,
        cluster: &SluiceCluster,
        adapter: &mut SluiceAdapter,
    ) -> Result<(), BenchError> {
        let accepted = |adapter: &SluiceAdapter| adapter.response_counts().accepted;
        run_load(cluster, adapter, self.live, "reserving", accepted)
    }
}

/// Runs the load on the current leader until `progress` returns at least `target`.
pub(super) fn run_load(
    cluster: &SluiceCluster,
    adapter: &mut SluiceAdapter,
    target: u64,
    activity: &'static str,
    progress: impl Fn(&SluiceAdapter) -> u64,
) -> Result<(), BenchError> {
    let style = ProgressStyle::with_template("{msg} {wide_bar} {pos}/{len}")
        .expect("the template is valid");
    let bar = ProgressBar::new(target).with_style(style).with_message(activity);
    let (mut reached, mut empty_rounds) = (0, 0);
    while reached < target {
        drive(adapter, cluster.address(cluster.leader()?), &LOAD, None, &mut |_| {})?;
        let current = progress(adapter);
        empty_rounds = if current > reached { 0 } else { empty_rounds + 1 };
        if empty_rounds > EMPTY_ROUNDS_MAX {
            return Err(BenchError::Protocol(format!(
                "{activity}: stopped at {current} of {target}, because there was no more progress"
            )));
        }
        reached = current;
        bar.set_position(current);
    }
    bar.finish_and_clear();
    Ok(())
}

/// Size of all files in a folder and its subfolders. A file that is removed during the scan does
/// not count.
pub(super) fn bytes_in(folder: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(folder) else { return 0 };
    let bytes = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => bytes_in(&entry.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    };
    entries.flatten().map(bytes).sum()
}
