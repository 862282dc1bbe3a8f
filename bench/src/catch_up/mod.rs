//! `sluice-bench catch-up`: how long a node takes to catch up, and how this affects buyers.
//!
//! There are two ways to catch up. A node that was down for some time receives the missing log
//! ([`from_log`]). A new node receives a snapshot, because the other nodes have already deleted the
//! beginning of the log ([`from_snapshot`]). During both, the same steady load runs ([`steady`]).
//! It measures the longest time without an accepted reservation, and how much the rate drops.
//! Deliberately not here: whether the node has all data afterwards. The cluster tests check that.

pub mod from_log;
pub mod from_snapshot;
pub mod steady;

use std::fs;
use std::path::Path;
use std::time::Duration;

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use serde::Serialize;

use self::from_log::LogCatchUp;
use self::from_snapshot::SnapshotCatchUp;
use self::steady::BuyerStats;
use crate::args::ServerBenchArgs;
use crate::driver::{LoadPlan, RequestPacing, drive};
use crate::error::BenchError;
use crate::machine::Machine;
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
const BASELINE_DURATION: Duration = Duration::from_secs(3);

/// Measure how nodes catch up
#[derive(Debug, Args)]
pub struct CatchUpArgs {
    /// Write this many bytes of log while a node is down
    #[arg(long, default_value_t = 1 << 30)]
    log_bytes: u64,
    /// Make this many reservations. Each node keeps them, and the snapshot for a new node contains
    /// them
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    live: u64,
    /// Send this many reservations a second during the catch-up
    #[arg(long, default_value_t = 20_000.0)]
    rate: f64,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct CatchUpReport<'a> {
    machine: Machine,
    settings: &'a [String],
    rate: f64,
    live: u64,
    from_log: LogCatchUp,
    from_snapshot: SnapshotCatchUp,
}

impl CatchUpArgs {
    /// Runs both measurements and prints the report.
    ///
    /// # Errors
    /// If a node cannot be started, ends unexpectedly, or does not catch up.
    pub fn run(self) -> Result<(), BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let from_log = self.measure_from_log()?;
        let from_snapshot = self.measure_from_snapshot()?;
        let report = CatchUpReport {
            machine: Machine::here(&bench.folder),
            settings,
            rate: self.rate,
            live: self.live,
            from_log,
            from_snapshot,
        };
        bench.print_report(&report, format_report);
        Ok(())
    }

    /// Starts a cluster whose nodes take a snapshot each time the log has grown by `snapshot_every`
    /// bytes.
    fn cluster(&self, snapshot_every: &str) -> Result<SluiceCluster, BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let snapshot_flags = ["--snapshot-every-bytes", snapshot_every].map(str::to_owned);
        let settings: Vec<String> =
            snapshot_flags.into_iter().chain(settings.iter().cloned()).collect();
        SluiceCluster::start(&bench.folder, NODES, &settings)
    }

    /// Makes reservations until `self.live` of them exist.
    fn fill(&self, cluster: &SluiceCluster, adapter: &mut SluiceAdapter) -> Result<(), BenchError> {
        let accepted = |adapter: &SluiceAdapter| adapter.response_counts().accepted;
        run_load(cluster, adapter, self.live, "reserving", accepted)
    }
}

/// Runs the load on the current leader until `progress` returns at least `target`.
fn run_load(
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
fn bytes_in(folder: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(folder) else { return 0 };
    let bytes = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => bytes_in(&entry.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    };
    entries.flatten().map(bytes).sum()
}

/// The report as text.
fn format_report(report: &CatchUpReport<'_>) -> String {
    let CatchUpReport { from_log, from_snapshot, .. } = report;
    let mib = |bytes: u64| bytes >> 20;
    let format_stats = |name: &str, stats: &BuyerStats| {
        format!(
            "    {name:<10} {:>9.0}/s   p99 {:>7.1} ms   max {:>7.1} ms   \
             longest time without a reservation {:>7.1} ms   busy {}, other {}, unsent or unanswered {}\n",
            stats.rate,
            stats.latency.p99_us / 1e3,
            stats.latency.max_us / 1e3,
            stats.longest_gap_ms,
            stats.busy,
            stats.other,
            stats.lost
        )
    };
    format!(
        "{}\n{} reservations a second requested, {} live reservations\n\
         \x20 a node that misses {} MiB of log: {:.2} s until it follows the leader, \
         {:.2} s more until it has caught up\n{}{}\
         \x20 a new node, by snapshot: {} MiB in {:.2} s ({:.0} MiB/s); \
         {:.2} s from its start until it has caught up\n{}{}",
        report.machine.summary(),
        report.rate,
        report.live,
        mib(from_log.log_bytes),
        from_log.restart_seconds,
        from_log.catch_up_seconds,
        format_stats("before", &from_log.before),
        format_stats("during", &from_log.during),
        mib(from_snapshot.snapshot_bytes),
        from_snapshot.transfer_seconds,
        from_snapshot.snapshot_bytes as f64 / from_snapshot.transfer_seconds / f64::from(1 << 20),
        from_snapshot.start_to_complete_seconds,
        format_stats("before", &from_snapshot.before),
        format_stats("during", &from_snapshot.during),
    )
}
