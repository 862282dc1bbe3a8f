//! Tests the transfer of snapshots from the leader to followers. A follower needs a snapshot if the
//! leader has already deleted log entries that the follower lacks.

use raft::prelude::MessageType;
use sluice_protocol::Status;

use crate::support::cluster::TestCluster;

#[test]
fn a_lagging_follower_receives_a_snapshot() {
    let (mut cluster, leader, slow, disk) = TestCluster::with_lagging_node(199);
    assert!(cluster.node(leader).snapshot_count > 3);
    cluster.start(slow, slow + 100, disk);
    cluster.pass_ticks(20);
    cluster.assert_replicas_equal();
    let disk = cluster.kill(slow);
    assert!(disk.log_reset_index > 0, "the node must recover from a snapshot");
    cluster.start(slow, slow + 100, disk);
    assert_eq!(cluster.hold(leader, 200).status(), Some(Status::Reserved));
    cluster.pass_ticks(20);
    cluster.assert_replicas_equal();
    assert_eq!(cluster.node(slow).free(1), 800);
}

#[test]
fn a_chunk_of_an_old_snapshot_does_not_replace_the_accepted_one() {
    let (mut cluster, _, slow, disk) = TestCluster::with_lagging_node(99);
    cluster.injects_stray_chunks = true;
    cluster.start(slow, slow + 100, disk);
    cluster.pass_ticks(20);
    cluster.assert_replicas_equal();
    assert!(cluster.kill(slow).log_reset_index > 0, "the node must recover from a snapshot");
}

#[test]
fn no_node_campaigns_before_its_snapshot_is_durable() {
    let (mut cluster, leader, slow, disk) = TestCluster::with_lagging_node(99);
    cluster.stalled_disks.insert(slow);
    cluster.start(slow, slow + 100, disk);
    cluster.pass_ticks(20);
    assert!(
        cluster.node(slow).pending_log_steps.iter().any(|(_, step)| step.reset.is_some()),
        "the node has not installed a snapshot"
    );
    cluster.isolated.insert(leader);
    cluster.pass_ticks(40);
    cluster.stalled_disks.clear();
    cluster.leader();
    cluster.isolated.clear();
    cluster.pass_ticks(20);
    cluster.assert_replicas_equal();
}

#[test]
fn a_late_chunk_report_does_not_reset_a_complete_snapshot() {
    let (mut cluster, leader, slow, disk) = TestCluster::with_lagging_node(99);
    cluster.node(leader).snapshots_fail = true;
    cluster.dropped_message = Some((slow, MessageType::MsgSnapshot));
    cluster.start(slow, slow + 100, disk);
    cluster.pass_ticks(4);
    // Simulates a last chunk that arrives twice. The first copy has completed the file. So for the
    // second copy, the caller finds no incomplete file, and reports that it has 0 bytes.
    let (_, chunk) = cluster.first_chunk.clone().unwrap();
    cluster.node(slow).replica.complete_chunk_write(chunk.file, 0);
    cluster.dropped_message = None;
    cluster.pass_ticks(30);
    cluster.assert_replicas_equal();
    assert!(cluster.kill(slow).log_reset_index > 0, "the node must recover from a snapshot");
}

#[test]
fn the_leader_waits_while_a_follower_loads_a_snapshot() {
    let (mut cluster, leader, slow, disk) = TestCluster::with_lagging_node(99);
    cluster.node(leader).snapshots_fail = true;
    cluster.start(slow, slow + 100, disk);
    cluster.node(slow).loads_slowly = true;
    cluster.pass_ticks(200);
    assert_eq!(cluster.first_chunk_count, 1, "the leader must not start the transfer again");
    cluster.node(slow).finish_loading();
    cluster.pass_ticks(10);
    cluster.assert_replicas_equal();
    assert!(cluster.kill(slow).log_reset_index > 0, "the node must recover from a snapshot");
}

#[test]
fn a_snapshot_older_than_the_applied_log_is_dropped() {
    let mut cluster = TestCluster::new(3, 400);
    let leader = cluster.leader();
    let (slow, other) = if leader == 3 { (2, 1) } else { (3, 3 - leader) };
    // This node saves no snapshots, so its log begins at the first entry.
    cluster.node(other).snapshots_fail = true;
    cluster.put(1, 1_000);
    let disk = cluster.kill(slow);
    for id in 1..100 {
        assert_eq!(cluster.hold(leader, id).status(), Some(Status::Reserved));
    }
    cluster.dropped_message = Some((slow, MessageType::MsgSnapshot));
    cluster.start(slow, slow + 100, disk);
    cluster.pass_ticks(4);
    assert_ne!(cluster.node(slow).replica.status().incoming_snapshot, 0);
    cluster.node(leader).replica.transfer_leadership(other).unwrap();
    cluster.pass_ticks(5);
    cluster.assert_replicas_equal();
    assert_eq!(cluster.node(slow).replica.status().incoming_snapshot, 0);
    assert_eq!(cluster.kill(slow).log_reset_index, 0, "the node must catch up from the log");
}

#[test]
fn a_transfer_starts_again_after_a_failed_write() {
    let (mut cluster, leader, slow, disk) = TestCluster::with_lagging_node(99);
    cluster.node(leader).snapshots_fail = true;
    cluster.start(slow, slow + 100, disk);
    cluster.node(slow).loads_slowly = true;
    cluster.pass_ticks(20);
    let (_, chunk) = cluster.first_chunk.clone().unwrap();
    cluster.node(slow).loads_slowly = false;
    cluster.node(slow).replica.fail_chunk_write(chunk.file);
    cluster.pass_ticks(200);
    cluster.assert_replicas_equal();
    assert!(cluster.kill(slow).log_reset_index > 0, "the node must recover from a snapshot");
}
