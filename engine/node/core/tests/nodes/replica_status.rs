//! Tests of the status that a replica reports about itself and about the other members.

use raft::prelude::MessageType;
use sluice_core::replica::membership::MembershipChange;
use sluice_core::replica::{
    MemberRole, NodeRole, PeerStatus, ReadIndexProgress, ReplicationState, TICK_MS,
};
use sluice_core::session::RequestItems;
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::{ProductId, Status};

use crate::support::TestDisk;
use crate::support::carts::cart;
use crate::support::cluster::TestCluster;

fn peer_status(cluster: &mut TestCluster, observer: u64, node: u64) -> PeerStatus {
    cluster.node(observer).replica.peers().into_iter().find(|peer| peer.node == node).unwrap()
}

fn role(cluster: &mut TestCluster, node: u64) -> NodeRole {
    cluster.node(node).replica.status().role
}

#[test]
fn each_node_reports_its_role() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    let status = cluster.node(1).replica.status();
    assert_eq!((status.role, status.quarantine_ms), (NodeRole::Follower, 10 * TICK_MS));
    cluster.put(1, 10);
    let leader = cluster.leader();
    let (removed, other) = if leader == 3 { (2, 1) } else { (3, 3 - leader) };
    assert_eq!(
        [leader, removed].map(|node| role(&mut cluster, node)),
        [NodeRole::Leader, NodeRole::Follower]
    );
    assert_eq!(cluster.node(removed).replica.status().quarantine_ms, 0);
    cluster.start(4, 104, TestDisk::default());
    assert_eq!(role(&mut cluster, 4), NodeRole::NotJoined);
    cluster
        .change_membership(1, MembershipChange::AddLearner { node: 4, incarnation: 104 })
        .unwrap();
    cluster.pass_ticks(20);
    assert_eq!(role(&mut cluster, 4), NodeRole::Learner);
    // The disks of the learner and of the voter that stays complete no writes. The change is
    // pending until the leader and the node that is being removed have stored it.
    cluster.stalled_disks.insert(other);
    cluster.stalled_disks.insert(4);
    assert!(!cluster.node(leader).replica.status().has_pending_change);
    cluster.node(leader).replica.change_members(2, MembershipChange::Remove { node: removed });
    assert!(cluster.node(leader).replica.status().has_pending_change);
    cluster.run_until_idle();
    assert!(!cluster.node(leader).replica.status().has_pending_change);
    cluster.pass_ticks(2);
    assert_eq!(role(&mut cluster, removed), NodeRole::Removed);
    // The remaining node is cut off and becomes a candidate.
    cluster.stalled_disks.clear();
    cluster.isolated.insert(other);
    cluster.pass_ticks(25);
    assert_eq!(role(&mut cluster, other), NodeRole::Candidate);
}

#[test]
fn a_leader_reports_the_replication_progress_of_its_peers() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 100);
    let leader = cluster.leader();
    let slow = if leader == 3 { 2 } else { 3 };
    cluster.assert_replicas_equal();
    let last = cluster.node(leader).last_index();
    let before = peer_status(&mut cluster, leader, slow);
    let progress = before.progress.unwrap();
    assert_eq!((before.role, before.is_reachable()), (MemberRole::Voter, true));
    assert_eq!(
        (progress.matched, progress.next, progress.state),
        (last, last + 1, ReplicationState::Replicate)
    );
    assert_eq!((progress.entries_in_flight, progress.messages_in_flight), (0, 0));
    // A follower only knows when it last received a message.
    let leader_status = peer_status(&mut cluster, slow, leader);
    assert!(leader_status.progress.is_none() && leader_status.is_reachable());

    cluster.stalled_disks.insert(slow);
    for id in 1..=3 {
        assert_eq!(cluster.hold(leader, id).status(), Some(Status::Reserved));
    }
    let progress = peer_status(&mut cluster, leader, slow).progress.unwrap();
    assert_eq!((progress.matched, progress.next), (last, last + 4));
    assert_eq!((progress.entries_in_flight, progress.messages_in_flight), (3, 3));
    cluster.isolated.insert(slow);
    cluster.pass_ticks(11);
    let after = peer_status(&mut cluster, leader, slow);
    assert!(!after.is_reachable() && after.silent_ms > Some(10 * TICK_MS), "{after:?}");
}

#[test]
fn joint_membership_shows_incoming_and_outgoing_voters() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    let leader = cluster.leader();
    let (removed, other) = if leader == 3 { (2, 1) } else { (3, 3 - leader) };
    cluster.start(4, 104, TestDisk::default());
    cluster
        .change_membership(1, MembershipChange::AddLearner { node: 4, incarnation: 104 })
        .unwrap();
    cluster.pass_ticks(20);
    assert_eq!(peer_status(&mut cluster, leader, 4).role, MemberRole::Learner);
    cluster
        .node(leader)
        .replica
        .change_members(2, MembershipChange::Replace { node: removed, replacement: 4 });
    // A replacement has two steps. The leader enters the joint membership as soon as a quorum has
    // stored the first entry. It leaves the joint membership later.
    let mut roles = Vec::new();
    for _ in 0..100 {
        let pair = [removed, 4].map(|node| {
            cluster
                .node(leader)
                .replica
                .peers()
                .into_iter()
                .find(|peer| peer.node == node)
                .map(|peer| peer.role)
        });
        if roles.last() != Some(&pair) {
            roles.push(pair);
        }
        if !cluster.run_once() {
            cluster.pass_ticks(1);
        }
    }
    let expected = [
        [Some(MemberRole::Voter), Some(MemberRole::Learner)],
        [Some(MemberRole::OutgoingVoter), Some(MemberRole::IncomingVoter)],
        [None, Some(MemberRole::Voter)],
    ];
    assert_eq!(roles, expected);
    assert_eq!(peer_status(&mut cluster, leader, other).role, MemberRole::Voter);
}

#[test]
fn snapshot_progress_is_reported_by_sender_and_receiver() {
    let (mut cluster, leader, slow, disk) = TestCluster::with_lagging_node(199);
    cluster.start(slow, slow + 100, disk);
    cluster.node(slow).loads_slowly = true;
    cluster.pass_ticks(20);
    let peer = peer_status(&mut cluster, leader, slow);
    let progress = peer.progress.unwrap();
    let (offset, len) = progress.snapshot_progress.unwrap();
    assert_eq!(progress.state, ReplicationState::Snapshot);
    assert!(offset > 0 && offset < len, "{offset} of {len}");
    let status = cluster.node(slow).replica.status();
    assert_eq!((status.incoming_received_len, status.incoming_len), (offset, len));
    let counts = |cluster: &mut TestCluster, node| {
        let counts = cluster.node(node).replica.status().snapshot_transfers;
        (counts.sent, counts.failed, counts.received)
    };
    assert_eq!((counts(&mut cluster, leader), counts(&mut cluster, slow)), ((0, 0, 0), (0, 0, 0)));
    cluster.node(slow).finish_loading();
    cluster.pass_ticks(10);
    assert_eq!((counts(&mut cluster, leader), counts(&mut cluster, slow)), ((1, 0, 0), (0, 0, 1)));
    cluster.assert_replicas_equal();
    assert_eq!(peer_status(&mut cluster, leader, slow).progress.unwrap().snapshot_progress, None);
}

#[test]
fn an_unanswered_snapshot_transfer_counts_as_failed() {
    let (mut cluster, leader, slow, disk) = TestCluster::with_lagging_node(199);
    cluster.start(slow, slow + 100, disk);
    cluster.node(slow).loads_slowly = true;
    cluster.pass_ticks(20);
    assert!(peer_status(&mut cluster, leader, slow).progress.unwrap().snapshot_progress.is_some());
    cluster.isolated.insert(slow);
    // Until now the peer responded to each repeated chunk. The timeout starts at its last response.
    cluster.pass_ticks(3_400 / TICK_MS as usize);
    assert_eq!(cluster.node(leader).replica.status().snapshot_transfers.failed, 0);
    cluster.pass_ticks(700 / TICK_MS as usize);
    assert_eq!(cluster.node(leader).replica.status().snapshot_transfers.failed, 1);
}

#[test]
fn read_indexes_are_reported_when_started_and_confirmed() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    let leader = cluster.leader();
    cluster.assert_replicas_equal();
    cluster.node(leader).read_indexes.clear();
    let product = [ProductIdItem::new(ProductId(1))];
    let send_read =
        |cluster: &mut TestCluster| cluster.node(leader).send(RequestItems::QueryProduct(&product));
    send_read(&mut cluster);
    cluster.run_until_idle();
    let reports = std::mem::take(&mut cluster.node(leader).read_indexes);
    let number = reports[0].last_started;
    assert!(number > 0);
    let started = ReadIndexProgress {
        first_started: number,
        last_started: number,
        ..ReadIndexProgress::default()
    };
    let confirmed = ReadIndexProgress { confirmed: number, ..ReadIndexProgress::default() };
    assert_eq!(reports, [started, confirmed]);

    // No node confirms this request, and another node becomes the leader.
    cluster.isolated.insert(leader);
    send_read(&mut cluster);
    cluster.run_until_idle();
    let first = cluster.node(leader).read_indexes.pop().unwrap();
    assert_eq!(
        (first.first_started, first.last_started, first.confirmed),
        (number + 1, number + 1, 0)
    );
    cluster.leader();
    cluster.isolated.clear();
    cluster.assert_replicas_equal();
    let abandoned = ReadIndexProgress { abandoned: number + 1, ..ReadIndexProgress::default() };
    assert_eq!(cluster.node(leader).read_indexes, [abandoned]);
}

#[test]
fn only_a_refusal_costs_a_read_index() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    let leader = cluster.leader();
    cluster.assert_replicas_equal();
    cluster.node(leader).read_indexes.clear();
    for (id, status) in [(1, Status::Reserved), (2, Status::Insufficient)] {
        let sent = cluster.node(leader).send_holds(&[cart(id, 1, 1, 10)]);
        cluster.run_until_idle();
        assert_eq!(cluster.node(leader).answers(sent)[0].status(), Some(status));
        assert_eq!(cluster.node(leader).read_indexes.is_empty(), status == Status::Reserved);
    }
}

#[test]
fn a_read_index_asks_one_follower_and_another_once_that_is_silent() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    let leader = cluster.leader();
    cluster.assert_replicas_equal();
    // Returns the nodes that get a message in this turn of the leader.
    let turn = |cluster: &mut TestCluster| {
        let now = cluster.now;
        let node = cluster.node(leader);
        node.drive();
        node.replica.pace_messages(now, &mut node.messages);
        let asked: Vec<_> = node.messages.iter().map(|message| message.to).collect();
        cluster.run_until_idle();
        asked
    };
    let refuse =
        |cluster: &mut TestCluster, id| cluster.node(leader).send_holds(&[cart(id, 1, 1, 11)]);
    let mut sent = vec![refuse(&mut cluster, 1)];
    let [fast, spare] = turn(&mut cluster)[..] else { panic!("after a pause, both are asked") };
    sent.push(refuse(&mut cluster, 2));
    assert_eq!(turn(&mut cluster), [fast]);

    cluster.isolated.insert(fast);
    for id in [3, 4] {
        sent.push(refuse(&mut cluster, id));
        assert_eq!(turn(&mut cluster), [fast]);
    }
    assert_eq!(cluster.node(leader).read_indexes.last().unwrap().confirmed, 0);
    cluster.now.mono_ms += 10;
    assert_eq!(turn(&mut cluster), [spare], "one heartbeat stands for all");
    for (id, followers) in [(5, &[spare, fast][..]), (6, &[spare])] {
        sent.push(refuse(&mut cluster, id));
        assert_eq!(turn(&mut cluster), followers);
    }
    for sent in sent {
        assert_eq!(cluster.node(leader).answers(sent)[0].status(), Some(Status::Insufficient));
    }
}

#[test]
fn a_single_node_starts_no_read_index() {
    let mut cluster = TestCluster::new(1, u64::MAX);
    cluster.put(1, 10);
    let refused = cluster.node(1).send_holds(&[cart(1, 1, 1, 11)]);
    cluster.run_until_idle();
    assert_eq!(cluster.node(1).answers(refused)[0].status(), Some(Status::Insufficient));
    assert!(cluster.node(1).read_indexes.is_empty());
    assert!(cluster.node(1).replica.peers().is_empty());
}

#[test]
fn a_voter_that_lacks_a_snapshot_or_entries_is_not_current() {
    let (mut cluster, leader, slow, disk) = TestCluster::with_lagging_node(99);
    let is_current = |cluster: &mut TestCluster| cluster.node(slow).replica.is_current_voter();
    cluster.dropped_message = Some((slow, MessageType::MsgSnapshot));
    cluster.start(slow, slow + 100, disk);
    for _ in 0..20 {
        cluster.pass_ticks(1);
        assert!(!is_current(&mut cluster));
    }
    cluster.dropped_message = None;
    assert!((0..1000).any(|_| {
        cluster.pass_ticks(1);
        is_current(&mut cluster)
    }));
    // It misses one entry, and learns that from the next one.
    cluster.dropped_message = Some((slow, MessageType::MsgAppend));
    cluster.hold(leader, 100);
    cluster.dropped_message = None;
    cluster.node(leader).send_holds(&[cart(101, 1, 101, 1)]);
    cluster.run_once();
    assert!(!is_current(&mut cluster));
    cluster.pass_ticks(5);
    assert!(is_current(&mut cluster));
}
