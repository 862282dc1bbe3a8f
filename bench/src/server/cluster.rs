//! Starts a cluster of `sluice serve` processes, or a single one, for a measurement.
//!
//! Deliberately not here: how the nodes form a cluster, which `LocalCluster` does.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use sluice_launcher::LaunchError;
use sluice_launcher::cluster::{ClusterLaunch, LocalCluster};
use sluice_launcher::cluster_view::{ClusterView, PeerPorts};
use sluice_testkit::cluster_security::ClusterSecurity;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use super::sluice::{binary, create_data_folder};
use crate::error::BenchError;
use crate::process::ProcessStats;

/// Maximum time for a node to start, to join, or to elect a leader.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum time for a node to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(600);

/// Interval between two attempts to find the leader.
const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A measurement that loses its leader this many times fails.
const LEADER_LOSSES_MAX: usize = 5;

/// Starts a cluster, and calls `measure` with the id of its leader. An overloaded machine can cause
/// an election. The load then goes to a node that refuses it, so the result is discarded, and
/// `measure` gets a new cluster.
///
/// # Errors
/// Those of `start` and `measure`, or if the leader changes each time.
pub fn measure_with_one_leader<T>(
    start: impl Fn() -> Result<SluiceCluster, BenchError>,
    mut measure: impl FnMut(&mut SluiceCluster, u64) -> Result<T, BenchError>,
) -> Result<T, BenchError> {
    for _ in 0..LEADER_LOSSES_MAX {
        let mut cluster = start()?;
        let (leader, term) = cluster.leader_and_term()?;
        let result = measure(&mut cluster, leader);
        if cluster.leader_and_term()? == (leader, term) {
            return result;
        }
        eprintln!("The leader has changed during a measurement, which therefore does not count.");
    }
    Err(BenchError::CheckFailed("the leader changed in each measurement: is the machine busy?"))
}

/// Finds the leader of a cluster, and returns its client address.
#[derive(Debug)]
pub struct LeaderFinder {
    peers: PeerPorts,
    client_addresses: Vec<(u64, SocketAddr)>,
}

impl LeaderFinder {
    /// Waits until a node reports itself as the leader.
    ///
    /// # Errors
    /// If no node does so in time.
    pub fn wait(&self) -> Result<SocketAddr, BenchError> {
        let deadline = Instant::now() + STEP_TIMEOUT;
        while Instant::now() < deadline {
            let view = ClusterView::query(&self.peers);
            let leader = view.leader().map(|status| status.node);
            let is_leader = |(id, _): &&(u64, SocketAddr)| Some(*id) == leader;
            if let Some((_, address)) = self.client_addresses.iter().find(is_leader) {
                return Ok(*address);
            }
            std::thread::sleep(LEADER_POLL_INTERVAL);
        }
        Err(BenchError::Protocol("no node of the cluster is the leader".to_owned()))
    }
}

/// A cluster of processes. Dropping it ends the processes and removes their data.
#[derive(Debug)]
pub struct SluiceCluster {
    runtime: Runtime,
    cluster: LocalCluster,
    launch: ClusterLaunch,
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
        Self::start_with(binary, parent, nodes, settings, None)
    }

    /// With `security`, all ports use TLS and accounts.
    pub(crate) fn start_with(
        binary: &Path,
        parent: &Path,
        nodes: usize,
        settings: &[String],
        security: Option<&ClusterSecurity>,
    ) -> Result<Self, BenchError> {
        let secure_flags = security.map(ClusterSecurity::flags).unwrap_or_default();
        let operator = security.map(ClusterSecurity::operator).unwrap_or_default();
        let data = create_data_folder(parent)?;
        let log_flags = ["--log-filter", "warn"].map(str::to_owned);
        let launch = ClusterLaunch {
            binary: binary.to_owned(),
            dir: data.path().to_owned(),
            nodes,
            flags: log_flags
                .into_iter()
                .chain(secure_flags)
                .chain(settings.iter().cloned())
                .collect(),
            variables: Vec::new(),
            step_timeout: STEP_TIMEOUT,
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(BenchError::io("starting a runtime"))?;
        let cluster = runtime.block_on(LocalCluster::start_as(operator, &launch, &[]))?;
        Ok(Self { runtime, cluster, launch, _data: data })
    }

    /// Returns the data folder of the node that [`add`](Self::add) will start next.
    pub fn next_data_folder(&self) -> PathBuf {
        let next = self.ids().count() + 1;
        self.launch.dir.join(format!("n{next}"))
    }

    /// Adds a node as a learner and returns its id.
    ///
    /// # Errors
    /// If the node does not start.
    pub fn add(&mut self) -> Result<u64, BenchError> {
        Ok(self.runtime.block_on(self.cluster.add_node(&self.launch))?)
    }

    /// Waits until a node reports itself as the leader, and returns its id.
    ///
    /// # Errors
    /// If no node does so in time.
    pub fn leader(&self) -> Result<u64, BenchError> {
        Ok(self.runtime.block_on(self.cluster.wait_for_leader())?)
    }

    fn leader_and_term(&self) -> Result<(u64, u64), BenchError> {
        let has_leader = |view: &ClusterView| view.leader().is_some();
        let wait = ClusterView::wait_until(self.cluster.peer_ports(), STEP_TIMEOUT, has_leader);
        let view = self.runtime.block_on(wait)?;
        let leader = view.leader().expect("the view has a leader");
        Ok((leader.node, leader.term))
    }

    /// Returns a value that finds the leader from another thread. The value does not know nodes
    /// that are added later.
    pub fn leader_finder(&self) -> LeaderFinder {
        LeaderFinder {
            peers: self.cluster.peer_ports(),
            client_addresses: self.ids().map(|id| (id, self.address(id))).collect(),
        }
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

    /// The address of a node's ops port, or `None` if the node is not running.
    pub(crate) fn ops_address(&self, id: u64) -> Option<SocketAddr> {
        self.cluster.node(id).process()?.ops_address().parse().ok()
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
