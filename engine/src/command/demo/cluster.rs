//! The servers of the demo: a cluster of processes on this machine, or a single node.
//!
//! Deliberately not here: the buyers and the measurements.

use std::path::Path;
use std::time::Duration;

use sluice_launcher::LaunchError;
use sluice_launcher::cluster::{ClusterLaunch, LocalCluster, log_tail};
use sluice_launcher::cluster_view::ClusterView;

use super::DemoError;

/// The timeout of each step: a start, an election, or catching up.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);

/// How many lines of each server's log are shown after an error.
const LOG_LINES_SHOWN: usize = 20;

/// The cluster on which the sale runs. Dropping it kills all nodes.
#[derive(Debug)]
pub(super) struct DemoCluster {
    cluster: LocalCluster,
}

/// How many replicas have every committed entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CaughtUpReplicas {
    pub(super) count: usize,
    pub(super) total: usize,
}

impl DemoCluster {
    /// Creates a cluster in a directory and waits until it has a leader.
    pub(super) async fn start(dir: &Path, nodes: usize) -> Result<Self, DemoError> {
        let launch = ClusterLaunch {
            binary: std::env::current_exe()
                .map_err(DemoError::system("cannot find the path of this program"))?,
            dir: dir.to_owned(),
            nodes,
            flags: ["--disk-free-min", "0"].map(str::to_owned).to_vec(),
            variables: Vec::new(),
            step_timeout: STEP_TIMEOUT,
        };
        Ok(Self { cluster: LocalCluster::start(&launch).await? })
    }

    /// The URL for clients. It contains the addresses of all nodes.
    pub(super) fn url(&self) -> String {
        self.cluster.url()
    }

    /// Kills the leader and returns its id. Calls `before_kill` directly before the kill. The
    /// process has ended when this returns.
    pub(super) async fn kill_leader(
        &mut self,
        before_kill: impl FnOnce(),
    ) -> Result<u64, DemoError> {
        let leader = self.leader().await?;
        before_kill();
        self.cluster.kill(leader).map_err(DemoError::system("cannot kill the server"))?;
        Ok(leader)
    }

    /// Restarts a node with its existing data directory and ports. Returns when it reports that it
    /// is ready.
    pub(super) async fn start_again(&mut self, id: u64) -> Result<(), LaunchError> {
        self.cluster.restart(id).await
    }

    /// Waits until a node reports that it is the leader. Returns its id.
    pub(super) async fn leader(&self) -> Result<u64, LaunchError> {
        self.cluster.wait_for_leader().await
    }

    /// Waits until a node has caught up with the leader. Returns how long that took.
    pub(super) async fn wait_until_caught_up(&self, id: u64) -> Result<Duration, LaunchError> {
        ClusterView::wait_until_caught_up(self.cluster.peer_ports(), STEP_TIMEOUT, id).await
    }

    /// Waits until every replica has all committed entries, and returns how many replicas have
    /// them. After a timeout some may lack entries. No client may write during this time.
    pub(super) async fn count_caught_up(&self) -> Result<CaughtUpReplicas, LaunchError> {
        let total = self.cluster.ids().count();
        match self.wait_for_view(move |view| view.caught_up_nodes() == total).await {
            Ok(_) => Ok(CaughtUpReplicas { count: total, total }),
            Err(_) => self
                .wait_for_view(|_| true)
                .await
                .map(|view| CaughtUpReplicas { count: view.caught_up_nodes(), total }),
        }
    }

    async fn wait_for_view(
        &self,
        condition: impl FnMut(&ClusterView) -> bool + Send + 'static,
    ) -> Result<ClusterView, LaunchError> {
        ClusterView::wait_until(self.cluster.peer_ports(), STEP_TIMEOUT, condition).await
    }
}

/// The last lines of each server's log.
pub(super) fn log_tails(dir: &Path) -> String {
    let mut text = String::new();
    for node in 1.. {
        let log = dir.join(format!("n{node}.log"));
        if !log.exists() {
            break;
        }
        let lines = log_tail(&log, LOG_LINES_SHOWN).replace('\n', "\n  ");
        text.push_str(&format!("\nLast lines of the log of node {node}:\n  {lines}"));
    }
    text
}
