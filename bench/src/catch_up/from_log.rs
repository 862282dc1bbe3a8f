//! Measures how long a node needs to catch up through the log. The node is down while the cluster
//! writes a large amount of log. Then it restarts and receives the missing entries.
//!
//! To write this log, the benchmark repeats requests for existing reservations, as clients do after
//! a lost answer. Each repeated request is written to the log, but it adds no record to the ledger.
//! Deliberately not here: snapshots. Their threshold is so high that no node takes one.

use std::time::Instant;

use serde::Serialize;

use super::set_up::{BASELINE_DURATION, CatchUpArgs, bytes_in, run_load};
use super::steady::{BuyerStats, SteadyLoad};
use crate::connection::connect;
use crate::error::BenchError;
use crate::protocol::sluice::SluiceAdapter;
use crate::workload::{Workload, WorkloadKind};

/// A node takes a snapshot after this amount of log. The benchmark always writes less.
const SNAPSHOT_THRESHOLD: &str = "1TiB";

/// Result of the measurement.
#[derive(Debug, Serialize)]
pub struct LogCatchUp {
    /// Bytes of log that the cluster wrote while the node was down.
    pub log_bytes: u64,
    /// Seconds from the start of the process until the node follows the leader.
    pub restart_seconds: f64,
    /// Seconds from then until the node has caught up: it lags behind the leader by at most one
    /// interval of the status polling.
    pub catch_up_seconds: f64,
    /// The leader when the node restarted, and the leader after the catch-up.
    pub leaders: [u64; 2],
    /// What buyers see while the node is down.
    pub before: BuyerStats,
    /// What buyers see while the node catches up.
    pub during: BuyerStats,
}

impl CatchUpArgs {
    pub(super) fn measure_from_log(&self) -> Result<LogCatchUp, BenchError> {
        let mut cluster = self.cluster(SNAPSHOT_THRESHOLD)?;
        let mut adapter = SluiceAdapter::new(Workload::new(WorkloadKind::Hot));
        adapter.prepare(&mut connect(cluster.address(cluster.leader()?))?)?;
        self.fill(&cluster, &mut adapter)?;
        let leader = cluster.leader()?;
        let stopped_node =
            cluster.ids().find(|id| *id != leader).expect("a cluster has several nodes");
        cluster.kill(stopped_node)?;
        adapter.repeat();
        let bytes_before = bytes_in(cluster.data_folder(leader));
        let written_bytes = || bytes_in(cluster.data_folder(leader)).saturating_sub(bytes_before);
        run_load(&cluster, &mut adapter, self.log_bytes, "writing log (bytes)", |_| {
            written_bytes()
        })?;
        let log_bytes = written_bytes();
        // The leader may have changed while the log was written.
        let leader = cluster.leader()?;
        let steady_load = SteadyLoad::start(&cluster, adapter, self.rate);
        std::thread::sleep(BASELINE_DURATION);
        let (before, adapter) = steady_load.finish()?;
        let steady_load = SteadyLoad::start(&cluster, adapter, self.rate);
        let began = Instant::now();
        cluster.restart(stopped_node)?;
        let restart_seconds = began.elapsed().as_secs_f64();
        let catch_up_time = cluster.wait_until_caught_up(stopped_node)?;
        let (during, _) = steady_load.finish()?;
        let leaders = [leader, cluster.leader()?];
        Ok(LogCatchUp {
            log_bytes,
            restart_seconds,
            catch_up_seconds: catch_up_time.as_secs_f64(),
            leaders,
            before,
            during,
        })
    }
}
