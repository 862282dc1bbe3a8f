//! Tests that a node keeps log entries in memory only while a member needs them.
//!
//! Deliberately not here: events in memory (`stream`), and the tables of the ledger.

use sluice_core::replica::membership::MembershipChange;
use sluice_protocol::Status;

use crate::support::cluster::TestCluster;
use crate::support::{TERMS, TestDisk, TestNode};

/// Each hold is one log entry.
const HOLDS: u64 = 100;

/// An idle leader sometimes writes an entry, which the followers release after the next heartbeat.
const ENTRIES_WHILE_IDLE_MAX: usize = 1;

/// Starts three nodes that never take a snapshot on their own. Returns them and the leader.
fn cluster_with_product() -> (TestCluster, u64) {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 1_000);
    let leader = cluster.leader();
    (cluster, leader)
}

fn hold_many(cluster: &mut TestCluster, leader: u64) {
    for id in 1..=HOLDS {
        assert_eq!(cluster.hold(leader, id).status(), Some(Status::Reserved));
    }
}

fn assert_entries_are_released(cluster: &mut TestCluster) {
    cluster.pass_ticks(20);
    cluster.assert_replicas_equal();
    for (id, node) in &cluster.nodes {
        let entries = node.replica.status().entries_in_memory;
        assert!(entries <= ENTRIES_WHILE_IDLE_MAX, "node {id} has {entries} entries in memory");
    }
}

#[test]
fn a_single_node_keeps_no_applied_entries() {
    let mut node = TestNode::new();
    node.put(1, 1_000, TERMS);
    for id in 1..=HOLDS {
        node.hold(id, 1, id, 1);
        assert_eq!(node.replica.status().entries_in_memory, 0);
    }
    node.replica.request_snapshot();
    node.run_until_idle();
    assert_eq!(node.crash().free(1), 900);
}

#[test]
fn no_node_keeps_entries_that_all_members_have_stored() {
    let (mut cluster, leader) = cluster_with_product();
    hold_many(&mut cluster, leader);
    assert_entries_are_released(&mut cluster);
}

#[test]
fn a_lagging_follower_catches_up_from_the_log_of_the_next_leader() {
    let (mut cluster, leader) = cluster_with_product();
    let slow = if leader == 3 { 2 } else { 3 };
    cluster.pass_ticks(5);
    let disk = cluster.kill(slow);
    hold_many(&mut cluster, leader);
    cluster.pass_ticks(5);
    cluster.kill(leader);
    cluster.start(slow, slow + 100, disk);
    cluster.leader();
    cluster.assert_replicas_equal();
    assert_eq!(cluster.first_chunk_count, 0, "the follower has needed a snapshot");
}

#[test]
fn entries_are_released_after_a_lagging_follower_has_caught_up() {
    let (mut cluster, leader) = cluster_with_product();
    let slow = if leader == 3 { 2 } else { 3 };
    let disk = cluster.kill(slow);
    hold_many(&mut cluster, leader);
    cluster.pass_ticks(5);
    cluster.start(slow, slow + 100, disk);
    assert_entries_are_released(&mut cluster);
    assert_eq!(cluster.first_chunk_count, 0, "the follower has needed a snapshot");
}

#[test]
fn the_entries_after_its_snapshot_are_kept_for_a_new_learner() {
    let (mut cluster, leader) = cluster_with_product();
    let change = MembershipChange::AddLearner { node: 4, incarnation: 104 };
    cluster.change_membership(1, change).unwrap();
    cluster.start(4, 104, TestDisk::default());
    cluster.node(4).loads_slowly = true;
    cluster.pass_ticks(20);
    hold_many(&mut cluster, leader);
    cluster.pass_ticks(5);
    cluster.node(4).finish_loading();
    assert_entries_are_released(&mut cluster);
    let sent = cluster.node(leader).replica.status().snapshot_transfers.sent;
    assert_eq!(sent, 1, "the learner has needed a second snapshot");
}
