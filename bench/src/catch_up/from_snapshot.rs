//! Measures how long a new node needs to catch up through a snapshot. The node joins when the other
//! nodes have already deleted the beginning of the log.
//!
//! The benchmark watches the snapshot folder of the new node to find out when the file arrives and
//! how large it is. Deliberately not here: how a snapshot is sent.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use serde::Serialize;

use super::set_up::{BASELINE_DURATION, CatchUpArgs};
use super::steady::{BuyerStats, SteadyLoad};
use crate::connection::connect;
use crate::error::BenchError;
use crate::protocol::sluice::SluiceAdapter;
use crate::workload::{Workload, WorkloadKind};

/// A node takes a snapshot after this amount of log. The threshold is so small that the nodes have
/// deleted the log entries of the first reservations before the new node joins.
const SNAPSHOT_THRESHOLD: &str = "8MiB";

/// Interval at which the snapshot folder is read.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Result of the measurement.
#[derive(Debug, Serialize)]
pub struct SnapshotCatchUp {
    /// Size of the snapshot file.
    pub snapshot_bytes: u64,
    /// Seconds from the arrival of the first byte at the new node to the arrival of the last one.
    pub transfer_seconds: f64,
    /// Seconds from the start of the new node until it has caught up: it lags behind the leader by
    /// at most one interval of the status polling.
    pub start_to_complete_seconds: f64,
    /// What buyers see before the node is added.
    pub before: BuyerStats,
    /// What buyers see from the start of the node until it has caught up.
    pub during: BuyerStats,
}

impl CatchUpArgs {
    pub(super) fn measure_from_snapshot(&self) -> Result<SnapshotCatchUp, BenchError> {
        let mut cluster = self.cluster(SNAPSHOT_THRESHOLD)?;
        let mut adapter = SluiceAdapter::new(Workload::new(WorkloadKind::Hot));
        adapter.prepare(&mut connect(cluster.address(cluster.leader()?))?)?;
        self.fill(&cluster, &mut adapter)?;
        let steady_load = SteadyLoad::start(&cluster, adapter, self.rate);
        std::thread::sleep(BASELINE_DURATION);
        let (before, adapter) = steady_load.finish()?;
        let steady_load = SteadyLoad::start(&cluster, adapter, self.rate);
        let arrival = FileArrival::watch(cluster.next_data_folder());
        let began = Instant::now();
        let id = cluster.add()?;
        cluster.wait_until_caught_up(id)?;
        let start_to_complete_seconds = began.elapsed().as_secs_f64();
        let (during, _) = steady_load.finish()?;
        let (snapshot_bytes, transfer) = arrival.finish().ok_or(BenchError::NoSnapshot)?;
        let transfer_seconds = transfer.as_secs_f64();
        Ok(SnapshotCatchUp {
            snapshot_bytes,
            transfer_seconds,
            start_to_complete_seconds,
            before,
            during,
        })
    }
}

/// Measures on a separate thread how long the snapshot file takes to arrive.
#[derive(Debug)]
struct FileArrival {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<Option<(u64, Duration)>>,
}

impl FileArrival {
    fn watch(data_folder: PathBuf) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let should_stop = Arc::clone(&stop);
        let thread = std::thread::spawn(move || {
            let (mut bytes, mut first_arrival, mut last_arrival) = (0, None, None);
            while !should_stop.load(Ordering::Relaxed) {
                let new_bytes = received_file_bytes(&data_folder.join("snapshots"));
                if new_bytes > bytes {
                    bytes = new_bytes;
                    last_arrival = Some(Instant::now());
                    first_arrival = first_arrival.or(last_arrival);
                }
                std::thread::sleep(POLL_INTERVAL);
            }
            Some((bytes, last_arrival?.duration_since(first_arrival?)))
        });
        Self { stop, thread }
    }

    /// Stops the thread. Returns the size of the file and how long it took to arrive, or `None` if
    /// no file arrived.
    fn finish(self) -> Option<(u64, Duration)> {
        self.stop.store(true, Ordering::Relaxed);
        self.thread.join().expect("the watching thread does not panic")
    }
}

/// Size of the largest file that was received from a peer. The name of such a file starts with
/// `received-` until the node has installed the snapshot.
fn received_file_bytes(folder: &Path) -> u64 {
    let Ok(files) = fs::read_dir(folder) else { return 0 };
    let is_received =
        |file: &fs::DirEntry| file.file_name().to_string_lossy().starts_with("received-");
    let len = |file: fs::DirEntry| file.metadata().map_or(0, |metadata| metadata.len());
    files.flatten().filter(is_received).map(len).max().unwrap_or(0)
}
