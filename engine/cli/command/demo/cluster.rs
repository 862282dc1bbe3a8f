//! The servers of the demo: a cluster of processes on this machine, or a single node.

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

/// How many replicas have every committed entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CaughtUpReplicas {
    pub(super) count: usize,
    pub(super) total: usize,
}

/// Creates a cluster in a directory and waits until it has a leader. Dropping it kills all nodes.
pub(super) async fn start(dir: &Path, nodes: usize) -> Result<LocalCluster, DemoError> {
    let launch = ClusterLaunch {
        binary: std::env::current_exe()
            .map_err(DemoError::system("cannot find the path of this program"))?,
        dir: dir.to_owned(),
        nodes,
        flags: ["--disk-free-min", "0"].map(str::to_owned).to_vec(),
        variables: Vec::new(),
        step_timeout: STEP_TIMEOUT,
    };
    Ok(LocalCluster::start(&launch).await?)
}

/// Waits until a node has caught up with the leader. Returns how long that took.
pub(super) async fn wait_until_caught_up(
    cluster: &LocalCluster,
    id: u64,
) -> Result<Duration, LaunchError> {
    ClusterView::wait_until_caught_up(cluster.peer_ports(), STEP_TIMEOUT, id).await
}

/// Waits until every replica has all committed entries, and returns how many replicas have them.
/// After a timeout some may lack entries. No client may write during this time.
pub(super) async fn count_caught_up(
    cluster: &LocalCluster,
) -> Result<CaughtUpReplicas, LaunchError> {
    let total = cluster.ids().count();
    let is_complete = move |view: &ClusterView| view.caught_up_nodes() == total;
    let view = match ClusterView::wait_until(cluster.peer_ports(), STEP_TIMEOUT, is_complete).await
    {
        Ok(view) => view,
        Err(_) => ClusterView::wait_until(cluster.peer_ports(), STEP_TIMEOUT, |_| true).await?,
    };
    Ok(CaughtUpReplicas { count: view.caught_up_nodes(), total })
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
