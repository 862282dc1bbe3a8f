//! Starts a cluster of `sluice serve` processes for a measurement.
//!
//! Deliberately not here: how the nodes form a cluster, which `LocalCluster` does.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use sluice_launcher::LaunchError;
use sluice_launcher::cluster::{ClusterLaunch, LocalCluster};
use sluice_launcher::cluster_view::ClusterView;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use super::sluice::{binary, create_data_folder};
use crate::error::BenchError;
use crate::process::ProcessStats;
use crate::runtime::runtime;

/// Maximum time for a node to start, to join, or to elect a leader.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum time for a node to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(600);

/// A cluster of processes. Dropping it ends the processes and removes their data.
#[derive(Debug)]
pub struct SluiceCluster {
    runtime: Runtime,
    cluster: LocalCluster,
    _data: TempDir,
}

impl SluiceCluster {
    /// Starts `nodes` voters with their data in a new folder below `parent`, and waits for a
    /// leader. `settings` are flags of `sluice serve`.
    ///
    /// # Errors
    /// If the binary does not exist, or the nodes do not form a cluster.
    pub fn start(parent: &Path, nodes: usize, settings: &[String]) -> Result<Self, BenchError> {
        Self::start_binary(&binary()?, parent, nodes, settings)
    }

    /// Like [`Self::start`], with the server's binary at this path.
    ///
    /// # Errors
    /// If the nodes do not form a cluster.
    pub fn start_binary(
        binary: &Path,
        parent: &Path,
        nodes: usize,
        settings: &[String],
    ) -> Result<Self, BenchError> {
        let data = create_data_folder(parent)?;
        let log_flags = ["--log-filter", "warn"].map(str::to_owned);
        let launch = ClusterLaunch {
            binary: binary.to_owned(),
            dir: data.path().to_owned(),
            nodes,
            flags: log_flags.into_iter().chain(settings.iter().cloned()).collect(),
            variables: Vec::new(),
            step_timeout: STEP_TIMEOUT,
        };
        let runtime = runtime()?;
        let cluster = runtime.block_on(LocalCluster::start(&launch))?;
        Ok(Self { runtime, cluster, _data: data })
    }

    /// Waits until a node reports itself as the leader, and returns its id.
    ///
    /// # Errors
    /// If no node does so in time.
    pub fn leader(&self) -> Result<u64, BenchError> {
        Ok(self.runtime.block_on(self.cluster.wait_for_leader())?)
    }

    /// The ids of all nodes.
    pub fn ids(&self) -> impl Iterator<Item = u64> + use<> {
        self.cluster.ids()
    }

    /// The client address of a node.
    pub fn address(&self, id: u64) -> SocketAddr {
        self.cluster.node(id).launch().listen
    }

    /// The address of a node's HTTP port, or `None` if the node is not running.
    pub(crate) fn http_address(&self, id: u64) -> Option<&str> {
        self.cluster.node(id).process().map(|process| process.port_address("http"))
    }

    /// The data folder of a node.
    pub fn data_folder(&self, id: u64) -> &Path {
        &self.cluster.node(id).launch().data
    }

    /// The URL for clients, with the addresses of all nodes.
    pub fn url(&self) -> String {
        self.cluster.url()
    }

    /// The process of a node, or `None` if it is not running.
    pub fn process(&self, id: u64) -> Option<ProcessStats> {
        self.cluster.node(id).process().map(|process| ProcessStats::new(process.id()))
    }

    /// Kills a node with SIGKILL and waits until the process has ended.
    ///
    /// # Errors
    /// If the process had already ended.
    pub fn kill(&mut self, id: u64) -> Result<(), BenchError> {
        self.cluster.kill(id).map_err(BenchError::io("killing a node"))
    }

    /// Restarts a node, and waits until it is the leader or follows one.
    ///
    /// # Errors
    /// If it does neither in time.
    pub fn restart(&mut self, id: u64) -> Result<(), BenchError> {
        Ok(self.runtime.block_on(self.cluster.restart(id))?)
    }

    /// Polls the status of the nodes until this node has caught up. It has caught up when it has
    /// reached the commit index that the leader reported in the previous poll. Returns how long
    /// that took.
    ///
    /// # Errors
    /// If the node does not catch up in time.
    pub fn wait_until_caught_up(&self, id: u64) -> Result<Duration, LaunchError> {
        self.runtime.block_on(ClusterView::wait_until_caught_up(
            self.cluster.peer_ports(),
            CATCH_UP_TIMEOUT,
            id,
        ))
    }
}
