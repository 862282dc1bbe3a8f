//! Test harness for a cluster of three real processes. A test can kill, stop and restart each node,
//! and then check that another node becomes the leader.
//!
//! A node that ends unexpectedly fails the test. Deliberately not here: which faults occur, and
//! when.

use std::any::Any;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use sluice_access::role::Role;
use sluice_audit::InitialTerms;
use sluice_client::{Cart, Client, ProductTerms};
use sluice_launcher::cluster::{ClusterLaunch, LocalCluster, NodeEndpoints};
use sluice_server::peers::operator::{ClusterStatus, OperatorRequest};
use sluice_server::peers::operator_client::OperatorClient;

use super::sale::RunningSale;
use super::{SaleHarness, SaleLog, TIMEOUT, snapshots_in, with_common};
use crate::cluster_security::ClusterSecurity;
use crate::command::sluice_binary;

/// Interval between two checks of a condition.
const POLL: Duration = Duration::from_millis(5);

/// Exit code of a process that is not allowed to take part in its cluster, or cannot use its data
/// directory.
pub const EXIT_REFUSED: i32 = 4;

/// Number of lines from each node's log that are shown when a test fails.
const LINES: usize = 25;

/// Records the traffic of the clients and the Raft logs of a cluster, and judges them at the end.
/// The test program implements it, so that this library does not depend on the checkers.
pub trait RunRecorder: Any {
    /// Starts a proxy before each of these client ports.
    fn start_proxies(&mut self, nodes: &[SocketAddr]);

    /// The address of each node's proxy.
    fn addresses(&self) -> &[SocketAddr];

    /// Reads the Raft log of a stopped node.
    fn collect_log(&mut self, node: u64, data: &Path);

    /// Judges the run after all nodes have stopped. Panics with the logs of the nodes if it fails.
    fn check(self: Box<Self>, harness: &ClusterHarness);
}

/// A running cluster, and the sale that the test runs on it. Create it with [`start`](Self::start),
/// or with [`start_for`](Self::start_for) to have the checkers examine the run, and end the test
/// with [`stop_and_compare`](Self::stop_and_compare).
pub struct ClusterHarness {
    pub dir: tempfile::TempDir,
    pub sale: SaleHarness,
    pub cluster: LocalCluster,
    pub launch: ClusterLaunch,
    /// `None` unless the checkers will judge the run.
    pub evidence: Option<Box<dyn RunRecorder>>,
}

impl Deref for ClusterHarness {
    type Target = SaleHarness;

    fn deref(&self) -> &SaleHarness {
        &self.sale
    }
}

impl ClusterHarness {
    /// Starts a new cluster of three nodes.
    pub async fn start(seed: u64, flags: &[&str]) -> Self {
        Self::start_for(sluice_binary(), seed, flags, &[], None, &[]).await
    }

    /// Starts a new cluster of three nodes with mutual TLS, and with an account for each role.
    pub async fn start_secured(seed: u64, flags: &[&str]) -> (Self, ClusterSecurity) {
        Self::start_secured_in(tempfile::tempdir().unwrap(), seed, flags).await
    }

    /// Like [`start_secured`](Self::start_secured), with the data of the nodes in this directory.
    pub async fn start_secured_in(
        dir: tempfile::TempDir,
        seed: u64,
        flags: &[&str],
    ) -> (Self, ClusterSecurity) {
        let security = ClusterSecurity::create(&dir.path().join("security")).unwrap();
        let mut launch = new_launch(sluice_binary(), dir.path(), flags, &[]);
        launch.flags.extend(security.flags());
        let mut harness = Self::start_in(dir, launch, seed, &[], None, security.operator()).await;
        harness.sale.client_settings =
            Client::builder().token(security.token(Role::Operate)).tls(security.client_tls.clone());
        (harness, security)
    }

    /// Starts a cluster whose first nodes use the addresses in `endpoints`. The harness runs
    /// `binary` for each node, and `binary` must start the server.
    pub async fn start_with_binary(
        binary: PathBuf,
        seed: u64,
        flags: &[&str],
        endpoints: &[NodeEndpoints],
    ) -> Self {
        Self::start_for(binary, seed, flags, endpoints, None, &[]).await
    }

    /// Like [`start_with_binary`](Self::start_with_binary), with a recorder, and with additional
    /// environment variables for each node.
    pub async fn start_for(
        binary: PathBuf,
        seed: u64,
        flags: &[&str],
        endpoints: &[NodeEndpoints],
        collector: Option<Box<dyn RunRecorder>>,
        variables: &[(&str, &str)],
    ) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let launch = new_launch(binary, dir.path(), flags, variables);
        Self::start_in(dir, launch, seed, endpoints, collector, OperatorClient::default()).await
    }

    fn start_in(
        dir: tempfile::TempDir,
        launch: ClusterLaunch,
        seed: u64,
        endpoints: &[NodeEndpoints],
        mut collector: Option<Box<dyn RunRecorder>>,
        operator: OperatorClient,
    ) -> LocalBoxFuture<'_, Self> {
        Box::pin(async move {
            let logs: Vec<PathBuf> =
                (1..=launch.nodes).map(|id| dir.path().join(format!("n{id}.log"))).collect();
            let mut sale = SaleHarness::new(seed, logs, LINES);
            let cluster = LocalCluster::start_as(operator, &launch, endpoints).await;
            let cluster = cluster.unwrap_or_else(|error| panic!("{error}\n{}", sale.log_output()));
            sale.url = cluster.url();
            if let Some(recorder) = &mut collector {
                let nodes: Vec<_> =
                    cluster.ids().map(|id| cluster.node(id).launch().listen).collect();
                recorder.start_proxies(&nodes);
                let proxies: Vec<_> =
                    recorder.addresses().iter().map(ToString::to_string).collect();
                sale.url = format!("sluice://{}", proxies.join(","));
            }
            Self { dir, sale, cluster, launch, evidence: collector }
        })
    }

    /// The URL through which clients reach one node.
    pub fn node_url(&self, id: u64) -> String {
        let listen = self.cluster.node(id).launch().listen;
        let proxy = self.evidence.as_ref().map(|collector| collector.addresses()[id as usize - 1]);
        format!("sluice://{}", proxy.unwrap_or(listen))
    }

    pub fn kill(&mut self, id: u64) {
        let killed = self.cluster.kill(id);
        killed.unwrap_or_else(|error| panic!("node {id}: {error}\n{}", self.log_output()));
        self.collect_log(id);
    }

    /// Stops a node.
    pub async fn stop(&mut self, id: u64) {
        self.cluster.stop(id).await.unwrap();
        self.collect_log(id);
    }

    /// Reads the Raft log of a stopped node as evidence for the checkers, if the run is checked.
    pub fn collect_log(&mut self, id: u64) {
        if let Some(collector) = &mut self.evidence {
            collector.collect_log(id, &self.cluster.node(id).launch().data);
        }
    }

    /// Starts a node without waiting for it.
    pub fn start_without_waiting(&mut self, id: u64) {
        self.cluster.spawn(id).unwrap();
    }

    /// Starts a node and waits until it is the leader or follows one.
    pub fn restart(&mut self, id: u64) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            let started = self.cluster.restart(id).await;
            started.unwrap_or_else(|error| panic!("node {id}: {error}\n{}", self.log_output()));
        })
    }

    /// Waits for a leader and returns its id.
    pub fn leader(&self) -> LocalBoxFuture<'_, u64> {
        Box::pin(async move {
            let leader = self.cluster.wait_for_leader().await;
            leader.unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()))
        })
    }

    /// Waits until a node reports a cluster state that matches the condition, and returns this
    /// state.
    pub async fn wait_for_status(
        &self,
        id: u64,
        what: &str,
        condition: impl Fn(&ClusterStatus) -> bool,
    ) -> ClusterStatus {
        let matching = async {
            loop {
                match self.cluster.cluster_status(id) {
                    Ok(cluster) if condition(&cluster) => return cluster,
                    _ => tokio::time::sleep(POLL).await,
                }
            }
        };
        self.wait(what, matching).await
    }

    /// The nodes whose processes are running.
    pub fn running(&self) -> Vec<u64> {
        self.cluster.ids().filter(|id| self.cluster.node(*id).process().is_some()).collect()
    }

    /// Reads the commit index of the leader, and waits until each running node has reached this
    /// index.
    pub fn wait_until_caught_up(&self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            let leader = self.leader().await;
            let commit = self
                .wait_for_status(leader, "the leader to report its commit index", |_| true)
                .await
                .commit;
            for id in self.running() {
                self.wait_for_status(id, &format!("node {id} to catch up"), |cluster| {
                    cluster.commit >= commit
                })
                .await;
            }
        })
    }

    /// Transfers the leadership to a node.
    pub fn transfer_leadership(&self, to: u64) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            let transfer = async {
                loop {
                    if self.cluster.current_leader().await == Some(to) {
                        return;
                    }
                    // Raft may ignore the request if the node lags, or during another election.
                    let _ = self.cluster.send_to_leader(OperatorRequest::Transfer { to }).await;
                    tokio::time::sleep(POLL).await;
                }
            };
            self.wait(&format!("node {to} to become leader"), transfer).await;
        })
    }

    /// Makes each running node the leader in turn, and compares all audit logs with its state.
    pub fn audit_on_every_node<'a>(&'a self, audit_logs: &'a [SaleLog]) -> LocalBoxFuture<'a, ()> {
        Box::pin(async move {
            self.wait_until_caught_up().await;
            for id in self.running() {
                self.transfer_leadership(id).await;
                for audit_log in audit_logs {
                    self.audit(audit_log).await;
                }
            }
        })
    }

    /// Waits until a node exits with the code [`EXIT_REFUSED`]. Returns its log output without the
    /// first `log_offset` bytes.
    pub async fn wait_until_refused(&mut self, id: u64, log_offset: usize) -> String {
        let process = self.cluster.node_mut(id).take_process().unwrap();
        let status = process.wait_for_exit(TIMEOUT).await;
        let output = self.node_log(id).split_off(log_offset);
        let code = status.as_ref().ok().and_then(ExitStatus::code);
        assert_eq!(
            code,
            Some(EXIT_REFUSED),
            "node {id}: {status:?}\n{output}\n{}",
            self.log_output()
        );
        output
    }

    /// Starts a sale. If the checkers will judge the run, a cart is paid first.
    pub fn start_sale<'a>(
        &'a self,
        initial_terms: &'a [InitialTerms],
    ) -> LocalBoxFuture<'a, RunningSale> {
        Box::pin(async move {
            if self.evidence.is_some() {
                pay_twice(&self.client().await).await;
            }
            self.sale.start_sale(initial_terms).await
        })
    }

    /// The complete log output of a node.
    pub fn node_log(&self, id: u64) -> String {
        std::fs::read_to_string(&self.cluster.node(id).launch().log).unwrap()
    }

    /// Stops all nodes at once. Each takes a final snapshot. Snapshots of the same index must have
    /// the same bytes on all nodes. If evidence was recorded, the checkers examine it. Returns the
    /// number of compared snapshots.
    pub async fn stop_and_compare(&mut self) -> usize {
        self.stop_all().await;
        let dirs = self.cluster.ids().map(|id| self.cluster.node(id).launch().data.clone());
        let compared = compare_snapshots(
            &dirs.filter(|dir| dir.join("snapshots").exists()).collect::<Vec<_>>(),
        );
        if let Some(collector) = self.evidence.take() {
            collector.check(self);
        }
        compared
    }

    /// Stops all nodes at once.
    pub fn stop_all(&mut self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            for id in self.cluster.ids() {
                if let Some(process) = self.cluster.node(id).process() {
                    process.send_stop_signal().unwrap();
                }
            }
            for id in self.cluster.ids() {
                if let Some(process) = self.cluster.node_mut(id).take_process() {
                    let status = process.wait_for_exit(TIMEOUT).await;
                    let code = status.as_ref().ok().and_then(ExitStatus::code);
                    assert_eq!(code, Some(0), "node {id}: {status:?}\n{}", self.log_output());
                }
            }
        })
    }
}

/// Pays one cart twice, so that the checkers have a sale and a refund that no fault may undo.
pub async fn pay_twice(client: &Client) {
    let terms = ProductTerms { hold_ms: 600_000, ..ProductTerms::default() };
    assert!(client.put_product("PAID-TWICE", 1, terms).await.unwrap().is_done());
    let cart = Cart::new("cart-4000000000", "payer").items([("PAID-TWICE", 1)]);
    // An earlier sale of the same test has paid it already.
    let Some(reference) = client.hold_cart(&cart).await.unwrap().reference else { return };
    for (payment, buys) in [("first", true), ("second", false)] {
        let result = client.settle_payment(reference, payment, &[], false).await.unwrap();
        assert_eq!(result.order.is_some(), buys, "{result:?}");
    }
}

fn new_launch(
    binary: PathBuf,
    dir: &Path,
    flags: &[&str],
    variables: &[(&str, &str)],
) -> ClusterLaunch {
    let mut launch = ClusterLaunch {
        binary,
        dir: dir.to_owned(),
        nodes: 3,
        flags: with_common(&["--records-expected", "100000"]),
        variables: variables
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect(),
        step_timeout: TIMEOUT,
    };
    launch.flags.extend(flags.iter().map(|flag| (*flag).to_owned()));
    launch
}

fn compare_snapshots(dirs: &[PathBuf]) -> usize {
    let mut first_copies: BTreeMap<u64, (&Path, Vec<u8>)> = BTreeMap::new();
    let mut compared = 0;
    for dir in dirs {
        for index in snapshots_in(dir) {
            let file = dir.join("snapshots").join(format!("snapshot-{index:016x}.sluice"));
            let bytes = std::fs::read(file).unwrap();
            match first_copies.get(&index) {
                None => drop(first_copies.insert(index, (dir, bytes))),
                Some((other, expected)) => {
                    assert!(*expected == bytes, "{dir:?} and {other:?} differ at index {index}");
                    compared += 1;
                }
            }
        }
    }
    compared
}
