//! Tests of several replicas: elections, replication, the loss of a leader with requests in flight,
//! changes of the membership, and processes that must not take part. `snapshot_transfer.rs` has the
//! tests of followers that need a snapshot to catch up.
//!
//! Every message is encoded to bytes and decoded again. Raft's own seeded choices are the only
//! random part. The simulator covers random faults.

use raft::prelude::{Message, MessageType};
use sluice_core::formats::Formats;
use sluice_core::replica::membership::{MembershipChange, MembershipChangeError};
use sluice_core::replica::peer::{Envelope, PeerHello, PeerMessage, PeerRefusal};
use sluice_core::replica::{LOG_STEPS_MAX, StopReason, TICK_MS};
use sluice_protocol::{Answer, Status};

use crate::support::carts::cart;
use crate::support::cluster::TestCluster;
use crate::support::{TestDisk, TestNode};

#[test]
fn three_replicas_hold_a_cart_and_survive_the_loss_of_their_leader() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 3);
    let first = cluster.leader();
    assert_eq!(cluster.hold(first, 1).status(), Some(Status::Reserved));
    cluster.assert_replicas_equal();
    let follower = if first == 1 { 2 } else { 1 };
    assert_eq!(cluster.hold(follower, 2).status(), Some(Status::NotLeader));

    // The leader crashes, and another node must take over.
    let disk = cluster.kill(first);
    let second = cluster.leader();
    assert_ne!(first, second);
    assert_eq!(cluster.hold(second, 3).status(), Some(Status::Reserved));
    cluster.start(first, first + 100, disk);
    cluster.assert_replicas_equal();
    assert_eq!(cluster.node(first).free(1), 1);
}

#[test]
fn proposals_of_a_deposed_leader_are_reported_as_not_done() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 1);
    let old = cluster.leader();
    cluster.isolated.insert(old);
    let lost = cluster.node(old).send_holds(&[cart(7, 1, 7, 1)]);
    cluster.run_until_idle();
    assert!(cluster.node(old).reply(lost).is_none(), "a hold was answered without a majority");
    let new = cluster.leader();
    assert_eq!(cluster.hold(new, 8).status(), Some(Status::Reserved));
    // The old leader must not refuse this request, because the refusal would depend on a
    // hold that will be truncated. It waits for a ReadIndex, or has already stepped down.
    let refused = cluster.node(old).send_holds(&[cart(9, 1, 9, 1)]);
    cluster.run_until_idle();
    if let Some(reply) = cluster.node(old).reply(refused) {
        assert_eq!(reply.to_rows::<Answer>()[0].status(), Some(Status::NotLeader));
    }
    cluster.isolated.clear();
    cluster.assert_replicas_equal();
    assert_eq!(cluster.node(old).answers(lost)[0].status(), Some(Status::NotLeader));
    assert_eq!(cluster.hold(new, 10).status(), Some(Status::Insufficient));
}

#[test]
fn requests_at_an_isolated_deposed_leader_are_answered_unknown() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 2);
    let old = cluster.leader();
    cluster.isolated.insert(old);
    let lost = cluster.node(old).send_holds(&[cart(7, 1, 7, 1)]);
    let new = cluster.leader();
    assert_eq!(cluster.hold(new, 8).status(), Some(Status::Reserved));
    cluster.pass_ticks(40);
    assert_eq!(cluster.node(old).answers(lost)[0].status(), Some(Status::OutcomeUnknown));
    // The client can ask the new leader instead. The old leader must not answer a second time.
    assert_eq!(cluster.hold(new, 7).status(), Some(Status::Reserved));
    cluster.isolated.clear();
    cluster.assert_replicas_equal();
    assert!(cluster.node(old).reply(lost).is_none());
}

#[test]
fn members_are_added_promoted_and_removed_permanently() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    cluster.leader();
    cluster.start(4, 104, TestDisk::default());
    assert_eq!(
        cluster.change_membership(1, MembershipChange::Promote { node: 4 }),
        Err(MembershipChangeError::UnknownNode { node: 4 })
    );
    cluster
        .change_membership(2, MembershipChange::AddLearner { node: 4, incarnation: 104 })
        .unwrap();
    cluster.pass_ticks(20);
    cluster.assert_replicas_equal();
    assert_eq!(cluster.node(4).replica.membership().learners, [4]);
    let leader = cluster.leader();
    let removed = if leader == 3 { 2 } else { 3 };
    assert_eq!(
        cluster.change_membership(3, MembershipChange::Remove { node: leader }),
        Err(MembershipChangeError::IsLeader { node: leader })
    );
    cluster
        .change_membership(4, MembershipChange::Replace { node: removed, replacement: 4 })
        .unwrap();
    cluster.pass_ticks(20);
    assert!(cluster.node(leader).replica.membership().voters.contains(&4));
    assert_eq!(cluster.node(leader).replica.membership().removed, [removed]);
    assert!(matches!(
        cluster.node(removed).stop_reason,
        Some(StopReason::Removed | StopReason::RefusedByPeer { refusal: PeerRefusal::Removed, .. })
    ));
    let disk = cluster.kill(removed);
    cluster.assert_replicas_equal();
    assert_eq!(
        cluster
            .change_membership(5, MembershipChange::AddLearner { node: removed, incarnation: 9 }),
        Err(MembershipChangeError::Removed { node: removed })
    );
    // The removed node starts again, and must stop.
    cluster.start(removed, removed + 100, disk);
    cluster.pass_ticks(20);
    assert!(cluster.node(removed).stop_reason.is_some());
    // Only the leader and the new voter keep running. They are a majority, so they must be able to
    // commit.
    let other = (1..=3).find(|node| *node != removed && *node != leader).unwrap();
    cluster.kill(removed);
    cluster.kill(other);
    assert_eq!(cluster.hold(leader, 1).status(), Some(Status::Reserved));
}

#[test]
fn membership_changes_keep_a_reachable_quorum_and_leadership_is_not_transferred_to_a_down_node() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    let leader = cluster.leader();
    let [healthy, down] =
        [1, 2, 3].into_iter().filter(|node| *node != leader).collect::<Vec<_>>()[..]
    else {
        unreachable!("there are three nodes")
    };
    cluster.kill(down);
    cluster.pass_ticks(20);
    assert_eq!(
        cluster.change_membership(1, MembershipChange::Remove { node: healthy }),
        Err(MembershipChangeError::NoQuorum)
    );
    let transferred = cluster.node(leader).replica.transfer_leadership(down);
    assert_eq!(transferred, Err(MembershipChangeError::Unreachable { node: down }));
    assert_eq!(
        cluster.hold(leader, 1).status(),
        Some(Status::Reserved),
        "the failed changes must not block requests"
    );
    cluster.change_membership(2, MembershipChange::Remove { node: down }).unwrap();
    assert_eq!(cluster.hold(leader, 2).status(), Some(Status::Reserved));
}

#[test]
fn an_unreachable_learner_is_not_promoted() {
    let mut cluster = TestCluster::new(1, u64::MAX);
    cluster.put(1, 10);
    cluster
        .change_membership(1, MembershipChange::AddLearner { node: 2, incarnation: 102 })
        .unwrap();
    assert_eq!(
        cluster.change_membership(2, MembershipChange::Promote { node: 2 }),
        Err(MembershipChangeError::Unreachable { node: 2 }),
        "a node that has never answered must not become a voter"
    );
    cluster.start(2, 102, TestDisk::default());
    cluster.pass_ticks(20);
    cluster.assert_replicas_equal();
    let disk = cluster.kill(2);
    // Nothing is committed during this time, so the node does not lag by any entry.
    cluster.pass_ticks(20);
    assert_eq!(
        cluster.change_membership(3, MembershipChange::Promote { node: 2 }),
        Err(MembershipChangeError::Unreachable { node: 2 }),
        "a node that is down must not become a voter"
    );
    assert_eq!(cluster.hold(1, 1).status(), Some(Status::Reserved));
    cluster.start(2, 102, disk);
    cluster.pass_ticks(20);
    cluster.change_membership(4, MembershipChange::Promote { node: 2 }).unwrap();
    assert_eq!(cluster.node(1).replica.membership().voters, [1, 2]);
}

#[test]
fn leadership_is_transferred_on_request_and_when_the_disk_stalls() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    let first = cluster.leader();
    let to = if first == 1 { 2 } else { 1 };
    cluster.node(first).replica.transfer_leadership(to).unwrap();
    cluster.pass_ticks(2);
    assert_eq!(cluster.leader(), to);
    // From now on, the leader's disk completes no write.
    let leader = cluster.node(to);
    leader.drive();
    leader.send_holds(&[cart(77, 1, 77, 1)]);
    for _ in 0..40 {
        cluster.now.mono_ms += TICK_MS;
        cluster.now.system_ms += TICK_MS;
        cluster.nodes.values_mut().for_each(|node| node.replica.tick());
        let earlier = std::mem::take(&mut cluster.node(to).pending_log_steps);
        cluster.node(to).drive();
        let mut log_steps = earlier;
        log_steps.append(&mut cluster.node(to).pending_log_steps);
        cluster.node(to).pending_log_steps.clear();
        let messages = std::mem::take(&mut cluster.node(to).messages);
        let (others, unsynced): (Vec<u64>, _) =
            ([1, 2, 3].into_iter().filter(|n| *n != to).collect(), log_steps);
        for message in messages {
            cluster.node(message.to).replica.receive(message).unwrap();
        }
        for other in others {
            cluster.node(other).now = cluster.now;
            cluster.node(other).drive();
            cluster.node(other).sync();
            cluster.node(other).drive();
            for message in std::mem::take(&mut cluster.node(other).messages) {
                cluster.node(message.to).replica.receive(message).unwrap();
            }
        }
        cluster.node(to).pending_log_steps = unsynced;
    }
    let is_leader = |node: &TestNode| node.replica.is_gate_open();
    assert!(
        cluster.nodes.iter().any(|(number, node)| *number != to && is_leader(node)),
        "no other node has become leader"
    );
}

#[test]
fn excluded_processes_are_refused_and_stop() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    let leader = cluster.leader();
    let excluded = if leader == 3 { 2 } else { 3 };
    cluster.hold(leader, 1);
    cluster.assert_replicas_equal();
    let intact = cluster.kill(excluded);
    // Wiped disk: a new data directory with the same node id.
    cluster.start(excluded, 999, TestDisk::default());
    cluster.pass_ticks(3);
    let reason = cluster.node(excluded).stop_reason;
    assert!(
        matches!(
            reason,
            Some(StopReason::RefusedByPeer { refusal: PeerRefusal::OtherIncarnation, .. })
        ),
        "{reason:?}"
    );
    // Restored backup: the disk lacks entries that the node had acknowledged.
    cluster.kill(excluded);
    let mut outdated = intact.clone();
    outdated.entries.truncate(1);
    cluster.start(excluded, excluded + 100, outdated);
    cluster.pass_ticks(3);
    let reason = cluster.node(excluded).stop_reason;
    assert!(
        matches!(reason, Some(StopReason::RefusedByPeer { refusal: PeerRefusal::LostState, .. })),
        "{reason:?}"
    );
    // Cloned disk: of two processes on copies of one disk, the one with fewer starts must stop.
    cluster.kill(excluded);
    cluster.start(excluded, excluded + 100, intact.clone());
    cluster.pass_ticks(3);
    assert_eq!(cluster.node(excluded).stop_reason, None);
    let first = cluster.nodes.remove(&excluded).unwrap();
    let cloned = TestDisk { boots: intact.boots - 1, ..intact };
    cluster.start(excluded, excluded + 100, cloned);
    cluster.pass_ticks(3);
    let reason = cluster.node(excluded).stop_reason;
    assert!(
        matches!(reason, Some(StopReason::RefusedByPeer { refusal: PeerRefusal::Superseded, .. })),
        "{reason:?}"
    );
    cluster.nodes.insert(excluded, first);
    cluster.assert_replicas_equal();
}

#[test]
fn a_follower_with_a_stalled_disk_does_not_overfill_the_log_queue() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 1_000);
    let leader = cluster.leader();
    let slow = if leader == 3 { 2 } else { 3 };
    cluster.stalled_disks.insert(slow);
    for id in 1..100 {
        assert_eq!(cluster.hold(leader, id).status(), Some(Status::Reserved));
    }
    let pending = cluster.node(slow).pending_log_steps.len();
    assert!(pending <= LOG_STEPS_MAX, "{pending} log steps are in flight");
    let replica = &cluster.node(slow).replica;
    assert!(
        replica.has_no_waiters() && !replica.is_idle(),
        "log steps in flight must not prevent the node from stopping"
    );
    cluster.stalled_disks.clear();
    cluster.assert_replicas_equal();
    assert_eq!(cluster.node(slow).free(1), 901);
}

#[test]
fn the_only_voter_stays_leader_while_its_disk_stalls() {
    let mut cluster = TestCluster::new(1, u64::MAX);
    cluster.put(1, 10);
    cluster.start(2, 102, TestDisk::default());
    cluster
        .change_membership(1, MembershipChange::AddLearner { node: 2, incarnation: 102 })
        .unwrap();
    cluster.pass_ticks(20);
    cluster.assert_replicas_equal();
    cluster.stalled_disks.insert(1);
    let request = cluster.node(1).send_holds(&[cart(7, 1, 7, 1)]);
    cluster.pass_ticks(60);
    assert!(cluster.node(1).reply(request).is_none());
    assert!(
        !cluster.node(1).replica.has_no_waiters(),
        "the node must not stop while a client is waiting"
    );
    cluster.stalled_disks.clear();
    cluster.run_until_idle();
    assert_eq!(cluster.node(1).answers(request)[0].status(), Some(Status::Reserved));
    cluster.assert_replicas_equal();
}

#[test]
fn a_single_node_ticks_slowly_until_a_node_joins() {
    let mut cluster = TestCluster::new(1, u64::MAX);
    cluster.put(1, 10);
    assert_eq!(cluster.node(1).replica.tick_ms(), 100);
    cluster.start(2, 102, TestDisk::default());
    assert_eq!(
        cluster.node(2).replica.tick_ms(),
        TICK_MS,
        "a node that does not know its cluster must use the short tick"
    );
    cluster
        .change_membership(1, MembershipChange::AddLearner { node: 2, incarnation: 102 })
        .unwrap();
    assert_eq!(cluster.node(1).replica.tick_ms(), TICK_MS);
    cluster.change_membership(2, MembershipChange::Remove { node: 2 }).unwrap();
    assert_eq!(cluster.node(1).replica.tick_ms(), 100);
}

#[test]
fn a_new_node_that_crashes_before_it_stores_a_term_is_accepted_after_its_restart() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    let leader = cluster.leader();
    cluster.start(4, 104, TestDisk::default());
    cluster.node(4).loads_slowly = true;
    cluster
        .change_membership(1, MembershipChange::AddLearner { node: 4, incarnation: 104 })
        .unwrap();
    cluster.pass_ticks(20);
    assert!(cluster.first_chunk_count > 0, "the new node has not requested a snapshot");
    // Each leadership transfer starts a new term, in which node 4 requests a snapshot again. Its
    // disk stalls and does not store the last term. So its hello after the restart has a lower term
    // than its last request. The leader must not conclude from this that the disk has lost data.
    let other = if leader == 1 { 2 } else { 1 };
    cluster.node(leader).replica.transfer_leadership(other).unwrap();
    cluster.pass_ticks(3);
    assert_eq!(cluster.leader(), other);
    cluster.stalled_disks.insert(4);
    cluster.node(other).replica.transfer_leadership(leader).unwrap();
    cluster.pass_ticks(3);
    assert_eq!(cluster.leader(), leader);
    let disk = cluster.kill(4);
    assert!(disk.hard_state.term < cluster.node(leader).replica.status().term);
    // After the restart, a chunk of the snapshot is the first message that the node receives.
    cluster.stalled_disks.clear();
    cluster.start(4, 104, disk);
    cluster.dropped_message = Some((4, MessageType::MsgHeartbeat));
    cluster.pass_ticks(15);
    cluster.dropped_message = None;
    cluster.pass_ticks(30);
    assert_eq!(cluster.node(4).stop_reason, None);
    cluster.assert_replicas_equal();
    assert_eq!(cluster.node(4).replica.membership().learners, [4]);
}

#[test]
fn entries_truncated_by_a_later_term_are_answered_at_once() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 100);
    let old = cluster.leader();
    cluster.isolated.insert(old);
    let send = |id: u64, cluster: &mut TestCluster| {
        let sent = cluster.node(old).send_holds(&[cart(id, 1, id, 1)]);
        cluster.run_until_idle();
        sent
    };
    // Each request has its own log entry. The new leader replaces these 20 entries with fewer.
    let lost: Vec<u64> = (1..=20).map(|id| send(id, &mut cluster)).collect();
    let new = cluster.leader();
    cluster.isolated.clear();
    cluster.pass_ticks(3);
    cluster.node(new).replica.transfer_leadership(old).unwrap();
    // The clocks advance by ten minutes. So `old` must propose a time entry before it can open its
    // gate. It does this only when no entry is pending, so it must first answer the 20 requests.
    cluster.now.mono_ms += 600_000;
    cluster.now.system_ms += 600_000;
    assert_eq!(cluster.leader(), old);
    for lost in lost {
        assert_eq!(cluster.node(old).answers(lost)[0].status(), Some(Status::NotLeader));
    }
    assert_eq!(cluster.hold(old, 21).status(), Some(Status::Reserved));
    assert_eq!(cluster.node(old).free(1), 99);
}

#[test]
fn a_hello_contains_the_state_recovered_from_disk() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    let leader = cluster.leader();
    let restarted = if leader == 3 { 2 } else { 3 };
    cluster.kill(restarted);
    // The disk of this node is empty, and its vote is lost. It learns the current term from other
    // nodes before it sends its `PeerHello`.
    cluster.start(restarted, restarted + 100, TestDisk { boots: 1, ..TestDisk::default() });
    let identity = cluster.node(leader).identity;
    let own = cluster.node(restarted).identity;
    let mut heartbeat = Message::default();
    heartbeat.set_msg_type(MessageType::MsgHeartbeat);
    (heartbeat.from, heartbeat.to) = (leader, restarted);
    heartbeat.term = cluster.node(leader).replica.status().term;
    for body in [
        PeerMessage::Hello(PeerHello {
            formats: Formats::NEWEST,
            term: heartbeat.term,
            last_index: 1,
        }),
        PeerMessage::Raft(Box::new(heartbeat.clone())),
        PeerMessage::IdentityRequest { nonce: own.nonce },
    ] {
        cluster
            .node(restarted)
            .replica
            .receive(Envelope { format: 1, from: identity, to: restarted, body })
            .unwrap();
        cluster.node(restarted).drive();
    }
    assert_eq!(cluster.node(restarted).replica.status().term, heartbeat.term);
    let messages = &cluster.node(restarted).messages;
    let hello = messages.iter().find_map(|message| match message.body {
        PeerMessage::Hello(hello) => Some(hello),
        _ => None,
    });
    assert_eq!(hello, Some(PeerHello { formats: Formats::NEWEST, term: 0, last_index: 0 }));
}

#[test]
fn a_long_catch_up_does_not_delay_the_next_election() {
    for (snapshot_every_bytes, carts) in [(u64::MAX, 200), (400, 60)] {
        let mut cluster = TestCluster::new(3, snapshot_every_bytes);
        cluster.put(1, 1_000);
        let leader = cluster.leader();
        let slow = if leader == 3 { 2 } else { 3 };
        let disk = cluster.kill(slow);
        for id in 1..=carts {
            assert_eq!(cluster.hold(leader, id).status(), Some(Status::Reserved));
        }
        cluster.start(slow, slow + 100, disk);
        cluster.pass_ticks(40);
        cluster.assert_replicas_equal();
        assert_eq!(cluster.first_chunk_count > 0, snapshot_every_bytes != u64::MAX);

        cluster.node(slow).replica.record_apply_time(1_000);
        cluster.kill(leader);
        cluster.pass_ticks(60);
        assert!(cluster.nodes.values().any(|node| node.replica.is_gate_open()));
    }
}
