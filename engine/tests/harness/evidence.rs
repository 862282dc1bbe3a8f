//! Collects the *evidence* that the checkers examine, from a cluster of real processes. The
//! evidence is the traffic of the clients, which `TrafficRecorder` records, and the Raft logs and
//! snapshots of stopped nodes. The simulator uses the same checkers.
//!
//! Nodes compact their logs, so the log is read each time a node is killed or stopped. These
//! readings may overlap. Only a copy of the log is opened, because opening a log can repair it, and
//! the node must recover from the original files. Deliberately not here: the checkers.

use std::collections::HashMap;
use std::fs;
use std::path::Path;

use bytes::Bytes;
use sluice_checker::recorded_run::{RunEvidence, RunVerdict, SnapshotImage, StoppedNodeLog};
use sluice_client::{Cart, Client, ProductTerms};
use sluice_launcher::cluster::{LocalCluster, NodeEndpoints};
use sluice_launcher::free_address;
use sluice_storage::snapshot::Snapshot;
use sluice_storage::wal::{Backend, LogOptions};
use sluice_testkit::copy_dir;

use super::recorder::TrafficRecorder;
use super::snapshots_in;

/// Files and folders in a data directory that do not belong to the log.
const NOT_THE_LOG: [&str; 2] = ["snapshots", "LOCK"];

/// The recorder and the logs that were read so far. Call [`collect_log`](Self::collect_log) for
/// each stopped node, and [`into_evidence`](Self::into_evidence) at the end.
pub struct EvidenceCollector {
    pub recorder: TrafficRecorder,
    logs: Vec<StoppedNodeLog>,
    /// Contents of the entries that were read, by index and term. Equal contents are stored once.
    entry_data: HashMap<(u64, u64), Bytes>,
}

impl EvidenceCollector {
    /// Creates the collector for a cluster of `nodes` nodes that is started later.
    pub fn start(nodes: u64) -> Self {
        Self { recorder: TrafficRecorder::new(nodes), logs: Vec::new(), entry_data: HashMap::new() }
    }

    /// The addresses of the nodes, changed so that the nodes direct their clients to the recorder.
    /// If `endpoints` has no address for a node, a free one is used.
    pub fn endpoints(&self, endpoints: &[NodeEndpoints]) -> Vec<NodeEndpoints> {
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
    pub fn collect_log(&mut self, node: u64, data: &Path, last: bool) {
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
    pub fn into_evidence(mut self, cluster: &LocalCluster) -> RunEvidence {
        let mut images = Vec::new();
        for node in cluster.ids() {
            let data = &cluster.node(node).launch().data;
            self.collect_log(node, data, true);
            images.extend(snapshots_in(data).into_iter().map(|index| image(node, data, index)));
        }
        RunEvidence { events: self.recorder.events(), logs: self.logs, images }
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

/// Pays one cart twice, so that the checkers have a sale and a refund that no fault may undo.
pub async fn pay_twice(client: &Client) {
    let terms = ProductTerms { hold_ms: 600_000, ..ProductTerms::default() };
    assert!(client.put_product("PAID-TWICE", 1, terms).await.unwrap().is_done());
    let cart = Cart::new("cart-4000000000", "payer").items([("PAID-TWICE", 1)]).one_purchase(true);
    // An earlier sale of the same test has paid it already.
    let Some(reference) = client.hold_cart(&cart).await.unwrap().reference else { return };
    for (payment, buys) in [("first", true), ("second", false)] {
        let result = client.settle_payment(reference, payment, &[], false).await.unwrap();
        assert_eq!(result.order.is_some(), buys, "{result:?}");
    }
}
