//! Tests that replicas compare digests of their states. All replicas take them at the same log
//! indexes, and compare each digest once with every other replica, including slow ones.

use sluice_core::ledger::image::DIGEST_FORMAT;
use sluice_core::replica::peer::{Envelope, PeerMessage};
use sluice_core::replica::{DIGEST_EVERY_MS, DigestCounts, Divergence, TICK_MS};
use sluice_protocol::Status;

use crate::support::TestNode;
use crate::support::cluster::TestCluster;

/// Advances ledger time by one digest interval for each id in `minutes`. Each interval has a
/// hold, because replicas take no digest if nothing has changed.
fn run_minutes(cluster: &mut TestCluster, minutes: std::ops::Range<u64>) {
    for id in minutes {
        let leader = cluster.leader();
        assert_eq!(cluster.hold(leader, id).status(), Some(Status::Reserved));
        cluster.pass_ticks((DIGEST_EVERY_MS / TICK_MS) as usize);
    }
}

fn new_cluster() -> TestCluster {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 1_000);
    // The first entry moves ledger time from 1970 to now, so it triggers a digest too.
    cluster.assert_replicas_equal();
    cluster
}

fn counts(node: &TestNode) -> DigestCounts {
    node.replica.status().digests
}

/// Takes the mismatches that this node has reported.
fn divergences(cluster: &mut TestCluster, node: u64) -> Vec<Divergence> {
    std::mem::take(&mut cluster.node(node).divergences)
}

#[test]
fn replicas_take_digests_at_the_same_points_and_compare_each_with_all_others() {
    let mut cluster = new_cluster();
    let before = counts(cluster.node(1));
    run_minutes(&mut cluster, 1..4);
    let points = cluster.node(1).digests.clone();
    assert!(points.len() >= 3, "{points:?}");
    for node in 1..=3 {
        assert_eq!(
            cluster.node(node).digests,
            points,
            "node {node} must have the same digests at the same indexes as node 1"
        );
        let counts = counts(cluster.node(node));
        assert_eq!(counts.computed, points.len() as u64);
        // Three digests, each compared with two peers.
        assert_eq!((counts.compared - before.compared, counts.diverged), (6, 0));
    }
}

#[test]
fn each_replica_reports_a_divergence_once() {
    let mut cluster = new_cluster();
    cluster.node(2).digest_xor = 1;
    run_minutes(&mut cluster, 1..2);
    let (index, own) = *cluster.node(1).digests.last().unwrap();
    for node in [1, 3] {
        assert_eq!(
            divergences(&mut cluster, node),
            [Divergence { index, node: 2, own_digest: own, peer_digest: own ^ 1 }]
        );
    }
    let mut others: Vec<u64> =
        divergences(&mut cluster, 2).into_iter().map(|found| found.node).collect();
    others.sort_unstable();
    assert_eq!((others, counts(cluster.node(2)).diverged), (vec![1, 3], 2));
    // A repeated message is not reported again.
    let body = PeerMessage::Digest { index, digest: own ^ 1, format: DIGEST_FORMAT };
    let from = cluster.node(2).identity;
    cluster.node(1).replica.receive(Envelope { format: 1, from, to: 1, body }).unwrap();
    cluster.run_until_idle();
    assert_eq!(divergences(&mut cluster, 1), []);
    assert!(
        cluster.nodes.values().all(|node| node.stop_reason.is_none()),
        "a mismatch must not stop a node, because no node knows which state is correct"
    );
}

#[test]
fn digests_are_skipped_without_changes_or_peers() {
    let mut cluster = new_cluster();
    run_minutes(&mut cluster, 1..2);
    let before = counts(cluster.node(1));
    // The carts are held for one minute. When they expire, the state changes again.
    cluster.pass_ticks((3 * DIGEST_EVERY_MS / TICK_MS) as usize);
    let after = counts(cluster.node(1)).computed - before.computed;
    assert!(after <= 2, "{after} more digests were taken");
    let mut single = TestCluster::new(1, u64::MAX);
    single.put(1, 1_000);
    run_minutes(&mut single, 1..3);
    assert_eq!(counts(single.node(1)), DigestCounts::default());
}

#[test]
fn peer_digests_wait_for_a_late_replica_and_points_are_skipped_while_a_digest_is_running() {
    let mut cluster = new_cluster();
    cluster.node(3).digests_are_slow = true;
    cluster.node(3).digest_xor = 4;
    run_minutes(&mut cluster, 1..3);
    assert_eq!(cluster.node(1).digests.len(), cluster.node(3).digests.len() + 2);
    // Node 3 froze its state a minute ago. Its ledger has changed since then.
    cluster.node(3).finish_digest();
    cluster.run_until_idle();
    let (index, own) = *cluster.node(3).digests.last().unwrap();
    let digests = &cluster.node(1).digests;
    assert_eq!(
        digests[digests.len() - 2],
        (index, own),
        "the frozen image of node 3 must not change before its digest is complete"
    );
    let mut late: Vec<u64> =
        divergences(&mut cluster, 3).into_iter().map(|found| found.node).collect();
    late.sort_unstable();
    assert_eq!(late, [1, 2]);
    assert_eq!(divergences(&mut cluster, 1).len(), 1);
    cluster.node(3).digest_xor = 0;
    run_minutes(&mut cluster, 3..4);
    let [first, third] = [1, 3].map(|node| *cluster.node(node).digests.last().unwrap());
    assert_eq!(first, third);
}

#[test]
fn digests_of_another_format_are_not_compared() {
    let mut cluster = new_cluster();
    cluster.node(2).digests_are_slow = true;
    run_minutes(&mut cluster, 1..2);
    let (index, own) = *cluster.node(1).digests.last().unwrap();
    let from = cluster.node(2).identity;
    let mut receive_digest = |format: u8| {
        let body = PeerMessage::Digest { index, digest: own ^ 1, format };
        cluster.node(1).replica.receive(Envelope { format: 1, from, to: 1, body }).unwrap();
        cluster.run_until_idle();
        divergences(&mut cluster, 1).len()
    };
    assert_eq!((receive_digest(DIGEST_FORMAT + 1), receive_digest(DIGEST_FORMAT)), (0, 1));
}

#[test]
fn digests_for_distant_indexes_are_dropped() {
    let mut cluster = new_cluster();
    let (from, last) = (cluster.node(2).identity, cluster.node(1).last_index());
    for index in last + 1..last + 10_000 {
        let body = PeerMessage::Digest { index, digest: 7, format: DIGEST_FORMAT };
        cluster.node(1).replica.receive(Envelope { format: 1, from, to: 1, body }).unwrap();
    }
    run_minutes(&mut cluster, 1..2);
    assert_eq!(divergences(&mut cluster, 1), [], "the digest for the next point was evicted");
}

#[test]
fn a_snapshot_and_a_digest_may_be_frozen_at_once() {
    let mut cluster = TestCluster::new(3, 400);
    cluster.put(1, 1_000);
    for node in 1..=3 {
        cluster.node(node).digests_are_slow = true;
    }
    run_minutes(&mut cluster, 1..2);
    for id in 100..150 {
        let leader = cluster.leader();
        assert_eq!(cluster.hold(leader, id).status(), Some(Status::Reserved));
    }
    cluster.assert_replicas_equal();
    assert!(cluster.node(1).snapshot_count > 3);
    for node in 1..=3 {
        cluster.node(node).finish_digest();
    }
    cluster.run_until_idle();
    let digests: Vec<_> = (1..=3).map(|node| *cluster.node(node).digests.last().unwrap()).collect();
    assert!(digests[0] == digests[1] && digests[1] == digests[2], "{digests:?}");
}
