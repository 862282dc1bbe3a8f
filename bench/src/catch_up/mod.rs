//! `sluice-bench catch-up`: how long a node takes to catch up, and how this affects buyers.
//!
//! There are two ways to catch up. A node that was down for some time receives the missing log
//! ([`from_log`]). A new node receives a snapshot, because the other nodes have already deleted the
//! beginning of the log ([`from_snapshot`]). During both, the same steady load runs ([`steady`]).
//! It measures the longest time without an accepted reservation, and how much the rate drops.
//! `set_up` has the arguments, and fills the cluster.
//!
//! Deliberately not here: whether the node has all data afterwards. The cluster tests check that.

pub mod from_log;
pub mod from_snapshot;
mod set_up;
pub mod steady;

use serde::Serialize;

use self::from_log::LogCatchUp;
use self::from_snapshot::SnapshotCatchUp;
pub use self::set_up::CatchUpArgs;
use self::steady::BuyerStats;
use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;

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
