//! Collects the *evidence* that the checkers examine, from a cluster of real processes. The
//! evidence is the traffic of the clients, which `TrafficRecorder` records, and the Raft logs and
//! snapshots of stopped nodes. The simulator uses the same checkers.
//!
//! Nodes compact their logs, so the log is read each time a node is killed or stopped. These
//! readings may overlap. Only a copy of the log is opened, because opening a log can repair it, and
//! the node must recover from the original files. Deliberately not here: the checkers.

use std::any::Any;
use std::collections::HashMap;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use bytes::Bytes;
use sluice_checker::recorded_run::{
    ClientEvent, RunEvidence, RunVerdict, SnapshotImage, StoppedNodeLog,
};
use sluice_launcher::cluster::{LocalCluster, NodeEndpoints};
use sluice_launcher::free_address;
use sluice_storage::snapshot::Snapshot;
use sluice_storage::wal::{Backend, LogOptions};
use sluice_testkit::command::sluice_binary;
use sluice_testkit::copy_dir;
use sluice_testkit::harness::cluster::RunRecorder;
use sluice_testkit::harness::{ClusterHarness, snapshots_in};

use crate::recorder::TrafficRecorder;

/// Files and folders in a data directory that do not belong to the log.
const NOT_THE_LOG: [&str; 2] = ["snapshots", "LOCK"];

/// Starts a cluster and records its run, so that the checkers can examine it at the end. The first
/// nodes use the addresses in `endpoints`, and the others use free addresses. Each node gets the
/// environment variables.
pub async fn start_checked_with(
    seed: u64,
    flags: &[&str],
    endpoints: &[NodeEndpoints],
    variables: &[(&str, &str)],
) -> ClusterHarness {
    let collector = EvidenceCollector::start(3);
    let endpoints = collector.endpoints(endpoints);
    let collector = Box::new(collector);
    ClusterHarness::start_for(sluice_binary(), seed, flags, &endpoints, Some(collector), variables)
        .await
}

/// Like [`start_checked_with`], with free addresses and without variables.
pub async fn start_checked(seed: u64, flags: &[&str]) -> ClusterHarness {
    start_checked_with(seed, flags, &[], &[]).await
}

/// The traffic of a checked cluster so far.
pub fn recorded_events(harness: &ClusterHarness) -> Vec<ClientEvent> {
    let collector: &dyn Any = harness.evidence.as_deref().unwrap();
    collector.downcast_ref::<EvidenceCollector>().unwrap().recorder.events()
}

/// Stops all nodes of a checked cluster at once, and returns the evidence for the checkers.
pub async fn stop_for_evidence(harness: &mut ClusterHarness) -> RunEvidence {
    harness.stop_all().await;
    let collector: Box<dyn Any> = harness.evidence.take().unwrap();
    collector.downcast::<EvidenceCollector>().unwrap().into_evidence(&harness.cluster)
}

/// The recorder and the logs that were read so far.
struct EvidenceCollector {
    recorder: TrafficRecorder,
    logs: Vec<StoppedNodeLog>,
    /// Contents of the entries that were read, by index and term. Equal contents are stored once.
    entry_data: HashMap<(u64, u64), Bytes>,
}

impl EvidenceCollector {
    /// Creates the collector for a cluster of `nodes` nodes that is started later.
    fn start(nodes: u64) -> Self {
        Self { recorder: TrafficRecorder::new(nodes), logs: Vec::new(), entry_data: HashMap::new() }
    }

    /// The addresses of the nodes, changed so that the nodes direct their clients to the recorder.
    /// If `endpoints` has no address for a node, a free one is used.
    fn endpoints(&self, endpoints: &[NodeEndpoints]) -> Vec<NodeEndpoints> {
        let endpoint = |(nth, proxy)| match endpoints.get(nth) {
            Some(endpoint) => NodeEndpoints { client_address: Some(proxy), ..*endpoint },
            None => {
                let peers = free_address().unwrap();
                NodeEndpoints { listen: peers, advertise: peers, client_address: Some(proxy) }
            }
        };
        self.recorder.addresses.iter().copied().enumerate().map(endpoint).collect()
    }

    /// Reads the log of a stopped node. `last` means that it stopped cleanly and is not started
    /// again.
    fn read_log(&mut self, node: u64, data: &Path, last: bool) {
        let copies = sluice_testkit::memory_dir();
        for item in fs::read_dir(data).unwrap() {
            let item = item.unwrap();
            let name = item.file_name().into_string().unwrap();
            let target = copies.path().join(&name);
            if NOT_THE_LOG.contains(&name.as_str()) {
                continue;
            }
            if item.file_type().unwrap().is_dir() {
                copy_dir(&item.path(), &target);
            } else {
                fs::copy(item.path(), target).unwrap();
            }
        }
        let opened = Backend::open(copies.path(), LogOptions::default());
        let (_, recovered) =
            opened.unwrap_or_else(|error| panic!("cannot open the log of node {node}: {error}"));
        let snapshots = snapshots_in(data);
        let applied = snapshots.iter().copied().max().unwrap_or(0);
        // The log of a node that joined with a snapshot does not start at index 1. The checkers
        // then start from a snapshot. All nodes join before the first client connects, so the
        // ledger in this snapshot is empty, and one such snapshot is sufficient.
        let needs_empty_snapshot =
            recovered.first_index > 1 && self.logs.iter().all(|log| log.empty_snapshot.is_none());
        let images = snapshots
            .iter()
            .filter(|_| needs_empty_snapshot)
            .map(|index| image(node, data, *index));
        let empty = images.filter_map(|image| image.empty_at()).max_by_key(|empty| empty.index);
        let (hard_state, mut entries) = (recovered.hard_state, recovered.entries);
        for entry in &mut entries {
            let stored = self
                .entry_data
                .entry((entry.index, entry.term))
                .or_insert_with(|| entry.data.clone());
            if *stored == entry.data {
                entry.data = stored.clone();
            }
        }
        self.logs.push(StoppedNodeLog {
            node,
            hard_state,
            applied,
            empty_snapshot: empty,
            entries,
            is_final: last,
        });
    }

    /// Returns the whole evidence after all nodes have stopped.
    fn into_evidence(mut self, cluster: &LocalCluster) -> RunEvidence {
        let mut images = Vec::new();
        for node in cluster.ids() {
            let data = &cluster.node(node).launch().data;
            self.read_log(node, data, true);
            images.extend(snapshots_in(data).into_iter().map(|index| image(node, data, index)));
        }
        RunEvidence { events: self.recorder.events(), logs: self.logs, images }
    }
}

impl RunRecorder for EvidenceCollector {
    fn start_proxies(&mut self, nodes: &[SocketAddr]) {
        self.recorder.start_proxies(nodes);
    }

    fn addresses(&self) -> &[SocketAddr] {
        &self.recorder.addresses
    }

    fn collect_log(&mut self, node: u64, data: &Path) {
        self.read_log(node, data, false);
    }

    fn check(self: Box<Self>, harness: &ClusterHarness) {
        let verdict =
            check_all_used(&self.into_evidence(&harness.cluster), || harness.log_output());
        eprintln!("checked: {:?}", verdict.check_counts);
    }
}

/// Reads a snapshot of a node.
fn image(node: u64, data: &Path, index: u64) -> SnapshotImage {
    let file = data.join("snapshots").join(format!("snapshot-{index:016x}.sluice"));
    let (_, snapshot) = Snapshot::read(fs::read(file).unwrap()).expect("the snapshot is complete");
    SnapshotImage { node, index, sections: snapshot.sections().map(<[u8]>::to_vec).collect() }
}

/// Runs the checkers and fails the test if they find a violation.
pub fn check_and_report(evidence: &RunEvidence, log_output: impl Fn() -> String) -> RunVerdict {
    let verdict = evidence
        .check()
        .unwrap_or_else(|what| panic!("the evidence cannot be checked: {what}\n{}", log_output()));
    let found: Vec<String> =
        verdict.violations.iter().map(|found| format!("violation: {found}")).collect();
    assert!(found.is_empty(), "{}\n{}", found.join("\n"), log_output());
    assert!(verdict.check_counts.checks["linearizability"] > 0, "no call was answered");
    verdict
}

/// Like [`check_and_report`], but also fails if a checker had no evidence to examine.
pub fn check_all_used(evidence: &RunEvidence, log_output: impl Fn() -> String) -> RunVerdict {
    let verdict = check_and_report(evidence, log_output);
    let unused = verdict.unused_checkers();
    assert!(unused.is_empty(), "{unused:?} had no evidence: {:?}", verdict.check_counts);
    verdict
}
