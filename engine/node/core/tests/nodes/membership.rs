//! Tests the membership of a cluster, the `PeerHello` messages to its members, and a node whose
//! cluster has lost entries that this node had applied.

use sluice_core::replica::disk::{Membership, REMOVED_MAX};
use sluice_core::replica::membership::{
    CLUSTER_MEMBERS_MAX, MembershipChange, MembershipChangeError,
};
use sluice_core::replica::peer::{Envelope, PeerIdentity, PeerMessage, PeerRefusal};
use sluice_core::replica::{ABSENCE_MS_MAX, StopReason};
use sluice_core::time::Moment;
use sluice_protocol::Status;

use crate::support::cluster::TestCluster;
use crate::support::{START_MS, TestDisk, TestNode};

/// A process must send a `PeerHello` to all members. Suppose that a second process starts on a copy
/// of a disk. A member that does not get the hello of the second process would continue to accept
/// the messages of the first one.
#[test]
fn a_process_sends_its_hello_to_members_that_are_not_in_its_snapshot() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    cluster.start(4, 104, TestDisk::default());
    cluster
        .change_membership(1, MembershipChange::AddLearner { node: 4, incarnation: 104 })
        .unwrap();
    cluster.pass_ticks(20);
    cluster.change_membership(2, MembershipChange::Promote { node: 4 }).unwrap();
    cluster.assert_replicas_equal();
    // Only the leader has created a snapshot, which the new node needed.
    let restarted = if cluster.leader() == 1 { 2 } else { 1 };
    let disk = cluster.kill(restarted);
    assert!(disk.snapshot.is_none(), "the follower must not have a snapshot that contains node 4");
    cluster.start(restarted, restarted + 100, disk);
    let node = cluster.node(restarted);
    node.replica.tick();
    node.drive();
    let has_hello = |to| {
        node.messages
            .iter()
            .any(|message| message.to == to && matches!(message.body, PeerMessage::Hello(_)))
    };
    assert!(
        (1..=4).filter(|node| *node != restarted).all(has_hello),
        "the node must send a `PeerHello` to all members before it receives a message"
    );
    // It also sends a `PeerHello` to a member that its own log does not contain.
    cluster.start(5, 105, TestDisk::default());
    cluster
        .change_membership(3, MembershipChange::AddLearner { node: 5, incarnation: 105 })
        .unwrap();
    cluster.isolated.insert(5);
    cluster.pass_ticks(5);
    let node = cluster.node(restarted);
    node.replica.tick();
    node.drive();
    assert!(
        node.messages
            .iter()
            .any(|message| message.to == 5 && matches!(message.body, PeerMessage::Hello(_)))
    );
}

/// Two of three disks are restored from older copies while the third node is down. The cluster
/// loses the entries that only the third node has.
#[test]
fn a_node_with_entries_that_its_cluster_has_lost_stops_and_can_restart() {
    let mut cluster = TestCluster::new(3, 400);
    cluster.put(1, 1_000);
    cluster.assert_replicas_equal();
    let up_to_date = cluster.leader();
    let restored: Vec<u64> = (1..=3).filter(|node| *node != up_to_date).collect();
    let old_disks: Vec<TestDisk> =
        restored.iter().map(|node| cluster.node(*node).disk.clone()).collect();
    for id in 1..=30 {
        assert_eq!(cluster.hold(up_to_date, id).status(), Some(Status::Reserved));
    }
    cluster.assert_replicas_equal();
    let new_disk = cluster.kill(up_to_date);
    for (node, disk) in restored.iter().zip(old_disks) {
        cluster.kill(*node);
        cluster.start(*node, node + 100, disk);
    }
    let leader = cluster.leader();
    // The cancel of an unknown order has an entry, but no event.
    for id in 100..200 {
        cluster.node(leader).send_cancel(id);
        cluster.run_until_idle();
    }
    cluster.start(up_to_date, up_to_date + 100, new_disk);
    cluster.pass_ticks(30);
    assert_eq!(cluster.node(up_to_date).stop_reason, Some(StopReason::ClusterLostEntries));
    assert!(StopReason::ClusterLostEntries.may_start_again());
    let disk = cluster.kill(up_to_date);
    cluster.start(up_to_date, up_to_date + 100, disk);
    cluster.pass_ticks(30);
    assert_eq!(cluster.node(up_to_date).stop_reason, None);
    cluster.assert_replicas_equal();
    assert_eq!(cluster.node(up_to_date).free(1), 1_000);
}

#[test]
fn members_are_limited_and_learners_that_never_connect_are_removed() {
    let mut cluster = TestCluster::new(1, 400);
    cluster.put(1, 10);
    cluster.start(2, 102, TestDisk::default());
    for node in 2..=CLUSTER_MEMBERS_MAX as u64 {
        cluster
            .change_membership(node, MembershipChange::AddLearner { node, incarnation: node + 100 })
            .unwrap();
    }
    let addition = MembershipChange::AddLearner { node: 40, incarnation: 140 };
    assert_eq!(cluster.change_membership(40, addition), Err(MembershipChangeError::Full));
    // Node 2 is running. The transport reports that node 3 has connected before.
    cluster.pass_ticks(20);
    let remove = |cluster: &mut TestCluster| {
        let now = cluster.now;
        let removed = cluster.node(1).replica.remove_absent_learner(now, |node| node == 3);
        cluster.run_until_idle();
        removed
    };
    assert_eq!(
        remove(&mut cluster),
        None,
        "the first check must only start to measure the absence"
    );
    cluster.now.mono_ms += ABSENCE_MS_MAX - 1;
    assert_eq!(remove(&mut cluster), None);
    cluster.now.mono_ms += 1;
    for node in 4..=CLUSTER_MEMBERS_MAX as u64 {
        assert_eq!(remove(&mut cluster), Some(node));
    }
    assert_eq!(remove(&mut cluster), None);
    assert_eq!(cluster.node(1).replica.membership().learners, [2, 3]);
    cluster.change_membership(40, addition).unwrap();
}

/// A join that fails repeatedly uses a new id each time. The list of removed nodes is limited, but
/// every removed id stays excluded.
#[test]
fn removed_nodes_stay_excluded_even_if_there_are_many() {
    let mut cluster = TestCluster::new(1, u64::MAX);
    cluster.put(1, 10);
    let last = REMOVED_MAX as u64 + 10;
    for node in 2..=last {
        cluster
            .change_membership(node, MembershipChange::AddLearner { node, incarnation: node + 100 })
            .unwrap();
        cluster.change_membership(node, MembershipChange::Remove { node }).unwrap();
    }
    let members = cluster.node(1).replica.membership().clone();
    assert!(members.removed.len() == REMOVED_MAX && members.is_consistent());
    assert!((2..=last).all(|node| members.was_removed(node)) && !members.was_removed(1));
    let rejoin = MembershipChange::AddLearner { node: 2, incarnation: 7 };
    assert_eq!(
        cluster.change_membership(1, rejoin),
        Err(MembershipChangeError::Removed { node: 2 })
    );
}

/// If the list of removed nodes is full, it drops its lowest ids. A member with such a low id must
/// not be mistaken for a removed node.
#[test]
fn refusals_of_old_members_count_even_if_many_nodes_were_removed() {
    let removed = (10..).take(REMOVED_MAX).collect();
    let members = Membership { voters: vec![1, 2, 3], removed, ..Membership::default() };
    let now = Moment { mono_ms: 1, system_ms: START_MS };
    let mut node = TestNode::member(1, 101, TestDisk::default(), members, now, u64::MAX);
    let refusal = PeerRefusal::Superseded;
    for (peer, stop_reason) in [(4, None), (2, Some(StopReason::RefusedByPeer { by: 2, refusal }))]
    {
        let from = PeerIdentity { node: peer, nonce: 9, ..node.identity };
        let body = PeerMessage::Refused { nonce: node.identity.nonce, refusal, quorum: 1 };
        node.replica.receive(Envelope { format: 1, from, to: 1, body }).unwrap();
        node.drive();
        assert_eq!(node.stop_reason, stop_reason, "after the refusal of node {peer}");
    }
}

#[test]
fn a_cluster_survives_its_leader_directly_after_the_third_node_is_promoted() {
    let mut cluster = TestCluster::new(2, u64::MAX);
    cluster.put(1, 10);
    cluster
        .change_membership(1, MembershipChange::AddLearner { node: 3, incarnation: 103 })
        .unwrap();
    cluster.start(3, 103, TestDisk::default());
    cluster.pass_ticks(20);
    let old = cluster.leader();
    cluster.paces_appends = true;
    cluster.change_membership(2, MembershipChange::Promote { node: 3 }).unwrap();
    cluster.kill(old);
    let new = cluster.leader();
    assert_eq!(cluster.hold(new, 1).status(), Some(Status::Reserved));
}
