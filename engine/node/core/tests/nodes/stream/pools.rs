//! Tests pools against a model of sets, with lost replies and deposed leaders, and their limits.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::sample::Index;
use sluice_core::session::RequestItems as R;
use sluice_protocol::event::{EventKind, EventRecord};
use sluice_protocol::group::{GroupSettings, JoinOrSeekItem, PutGroupItem};
use sluice_protocol::limits::{POOL_PENDING_MAX, POOL_WORKERS_MAX};
use sluice_protocol::pool::{
    PendingReply, PoolAckItem, PoolChange, PoolChangeItem, SelectionItem, TAKE_PENDING,
    TAKE_WITHOUT_ACK, TakeItem,
};
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, Status};

use super::{delivery, group_name};
use crate::support::carts::{CARTS_PER_FRAME, crowd};
use crate::support::cluster::TestCluster;
use crate::support::{TERMS, TestNode, status};

/// More ticks than the session timeout and two checks of the leader.
const TIMEOUT_TICKS: usize = 26;

fn new_pool() -> PutGroupItem {
    let kinds = EventKind::Reserved.bit();
    let settings = GroupSettings { kinds, session_timeout_ms: 500, ..GroupSettings::default() };
    PutGroupItem::new(group_name(), 0, &settings)
}

fn send_as(node: &mut TestNode, worker: usize, items: R<'_>) -> u64 {
    node.send_named(items, &[TextFields { note: &worker.to_le_bytes(), ..TextFields::NONE }])
}

fn take(node: &mut TestNode, worker: usize, count: usize, flags: u32) -> (Answer, Vec<u64>) {
    let item = TakeItem::new(SelectionItem::new(group_name(), count as u32), flags);
    loop {
        let frame = send_as(node, worker, R::TakeEvents(&item));
        let (header, events) = delivery(node, frame).expect("the events are in memory");
        if header.answer.numbers() != [0, 1, 0] {
            return (header.answer, events.iter().map(EventRecord::sequence).collect());
        }
    }
}

fn change(node: &mut TestNode, worker: usize, change: PoolChange, number: u64) -> Answer {
    let item = PoolChangeItem::new(group_name(), change, number);
    let frame = send_as(node, worker, R::ChangePool(&item));
    node.answers(frame)[0]
}

fn ack_item(sequence: u64) -> PoolAckItem {
    PoolAckItem { name: group_name(), sequence: sequence.into() }
}

/// A cluster, and what its pool must contain.
struct ModelledPool {
    cluster: TestCluster,
    selected: BTreeSet<u64>,
    unacked: BTreeSet<u64>,
    /// The events that a worker may have received.
    delivered: BTreeSet<u64>,
    pending: BTreeMap<u64, usize>,
}

impl ModelledPool {
    fn leader(&mut self) -> &mut TestNode {
        let leader = self.cluster.leader();
        self.cluster.node(leader)
    }

    fn request(&mut self, items: R<'_>) -> Answer {
        let leader = self.cluster.leader();
        self.cluster.request(leader, items)
    }

    fn step(&mut self, kind: u8, worker: usize, count: usize, pick: Index) {
        let last = self.leader().replica.ledger().sequence();
        let any = self.selected.iter().nth(pick.index(self.selected.len() + 1)).copied();
        match kind {
            0..4 => {
                let leader = self.cluster.leader();
                let answer = self.cluster.hold(leader, last);
                self.selected.insert(answer.sequence());
                self.unacked.insert(answer.sequence());
            }
            4..6 => self.cluster.put(last + 1, 1),
            6..9 => self.read(worker, count, 0, Some(PoolChange::Confirm)),
            9 => self.read(worker, count, 0, Some(PoolChange::GiveBack)),
            10 => self.read(worker, count, [0, TAKE_WITHOUT_ACK][worker % 2], None),
            11 => self.read(worker, count, TAKE_WITHOUT_ACK, Some(PoolChange::Confirm)),
            12 => {
                let expected: Vec<u64> = self.pending.keys().copied().take(count).collect();
                assert_eq!(take(self.leader(), worker, count, TAKE_PENDING).1, expected);
                self.pending.extend(expected.iter().map(|sequence| (*sequence, worker)));
            }
            13 => {
                let own = self.pending.extract_if(.., |_, owner| *owner == worker).count();
                let answer = change(self.leader(), worker, PoolChange::RemoveWorker, 0);
                assert_eq!(answer.numbers()[0], own as u64);
            }
            14 => {
                let after = pick.index(last as usize + 1) as u64;
                self.request(R::SeekGroup(&JoinOrSeekItem::new(group_name(), after)));
                self.unacked = self.selected.range(after + 1..).copied().collect();
                (self.delivered, self.pending) = Default::default();
            }
            15..17 => self.depose_leader(any.unwrap_or(0)),
            _ => self.ack(any.unwrap_or(u64::MAX)),
        }
        let rows = self.leader().reply_to(R::ListPending(&SelectionItem::new(group_name(), 999)));
        let listed = rows.to_rows::<PendingReply>().into_iter().map(|row| row.sequence.get());
        assert_eq!(Vec::from_iter(listed), Vec::from_iter(self.pending.keys().copied()));
        let first_needed = self.leader().replica.ledger().groups().last_unneeded(last) + 1;
        assert!(self.unacked.first().is_none_or(|first| first_needed <= *first));
    }

    /// Without an `end`, the reply is lost.
    fn read(&mut self, worker: usize, count: usize, flags: u32, end: Option<PoolChange>) {
        let (answer, events) = take(self.leader(), worker, count, flags);
        let free = self.unacked.iter().filter(|sequence| !self.pending.contains_key(sequence));
        assert_eq!(events, free.copied().take(count).collect::<Vec<_>>());
        self.delivered.extend(&events);
        let Some(end) = end else { return self.cluster.pass_ticks(TIMEOUT_TICKS) };
        change(self.leader(), worker, end, answer.numbers()[0]);
        if flags == TAKE_WITHOUT_ACK {
            self.unacked.retain(|sequence| !events.contains(sequence));
            self.cluster.pass_ticks(5);
        } else if end == PoolChange::Confirm {
            self.pending.extend(events.iter().map(|sequence| (*sequence, worker)));
        }
    }

    fn ack(&mut self, sequence: u64) {
        let counts = self.delivered.contains(&sequence) && self.unacked.remove(&sequence);
        let answer = self.request(R::AckEvents(&[ack_item(sequence)]));
        assert_eq!((status(answer), answer.numbers()[0]), (Status::Done, counts.into()));
        self.pending.remove(&sequence);
    }

    /// The old leader still delivers, and gets an acknowledgement that it cannot commit.
    fn depose_leader(&mut self, sequence: u64) {
        self.cluster.pass_ticks(5);
        let old = self.cluster.leader();
        self.cluster.isolated.insert(old);
        take(self.cluster.node(old), 0, 2, 0);
        let frame = self.cluster.node(old).send(R::AckEvents(&[ack_item(sequence)]));
        self.cluster.leader();
        self.cluster.isolated.clear();
        self.cluster.pass_ticks(TIMEOUT_TICKS);
        assert_ne!(status(self.cluster.node(old).answers(frame)[0]), Status::Done);
        self.pending.clear();
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases / 2, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_event_is_skipped(
        steps in proptest::collection::vec((0..23_u8, 0..3_usize, 1..5_usize, any::<Index>()), 1..80)
    ) {
        let (selected, unacked, delivered, pending) = Default::default();
        let cluster = TestCluster::new(3, u64::MAX);
        let mut pool = ModelledPool { cluster, selected, unacked, delivered, pending };
        pool.cluster.put(1, 1000);
        pool.request(R::CreatePool(&new_pool()));
        for (kind, worker, count, pick) in steps {
            pool.step(kind, worker, count, pick);
        }
        pool.read(0, 999, 0, Some(PoolChange::Confirm));
        pool.unacked.clone().into_iter().for_each(|sequence| pool.ack(sequence));
        pool.cluster.assert_replicas_equal();
        let ledger = pool.leader().replica.ledger();
        assert_eq!(ledger.groups().last_unneeded(0), ledger.sequence());
    }
}

fn node_with_events(count: usize) -> TestNode {
    let mut node = TestNode::new();
    node.put(1, 100_000, TERMS);
    node.request(R::CreatePool(&new_pool()));
    for part in crowd(1..=count as u64, 1).chunks(CARTS_PER_FRAME) {
        node.hold_all(part);
    }
    node
}

#[test]
fn only_pending_events_count_towards_the_limit() {
    let mut node = node_with_events(POOL_PENDING_MAX + 9);
    let taken: Vec<u64> = (0..99).flat_map(|_| take(&mut node, 0, 999, 0).1).collect();
    assert_eq!(taken.len(), POOL_PENDING_MAX);
    assert_eq!(status(take(&mut node, 0, 1, 0).0), Status::LimitReached);
    node.request(R::AckEvents(&[ack_item(taken[5]), ack_item(taken[7])]));
    assert_eq!(take(&mut node, 0, 9, 0).1.len(), 2);
}

#[test]
fn a_new_worker_replaces_only_one_without_events() {
    let mut node = node_with_events(POOL_WORKERS_MAX + 9);
    let taken: Vec<u64> = (0..POOL_WORKERS_MAX).map(|it| take(&mut node, it, 1, 0).1[0]).collect();
    assert_eq!(status(take(&mut node, POOL_WORKERS_MAX, 1, 0).0), Status::InUse);
    node.request(R::AckEvents(&[ack_item(taken[5])]));
    assert_eq!(take(&mut node, POOL_WORKERS_MAX, 1, 0).1.len(), 1);
    assert_eq!(status(change(&mut node, 5, PoolChange::AddWorker, 0)), Status::InUse);
}

#[test]
fn one_pending_event_does_not_stop_the_sale_and_survives_a_snapshot() {
    let mut node = node_with_events(9);
    let settings = GroupSettings { admission_lag_max: 3, ..new_pool().settings() };
    node.request(R::PutGroup(&PutGroupItem::new(group_name(), 0, &settings)));
    assert_eq!(status(node.hold(0xa1, 1, 77, 1)), Status::Queueing);
    let mut taken = take(&mut node, 0, 9, 0).1;
    let open = taken.remove(1);
    node.request(R::AckEvents(&taken.iter().copied().map(ack_item).collect::<Vec<_>>()));
    assert_eq!(status(node.hold(0xa2, 1, 77, 1)), Status::Reserved);
    node.replica.request_snapshot();
    node.run_until_idle();
    let mut node = node.crash();
    let joined = node.request(R::Join(&JoinOrSeekItem::new(group_name(), 7)));
    assert_eq!(status(joined[0]), Status::Invalid);
    let answers = node.request(R::AckEvents(&[ack_item(open + 1), ack_item(open)]));
    assert_eq!((answers[0].numbers()[0], answers[1].numbers()[0]), (0, 1));
    assert_eq!(node.replica.ledger().groups().last_unneeded(0), taken[7]);
}

#[test]
fn after_a_restart_only_a_delivered_event_can_be_acknowledged() {
    let mut node = node_with_events(3);
    let taken = take(&mut node, 0, 2, 0).1;
    node.request(R::AckEvents(&[ack_item(taken[1])]));
    node.replica.request_snapshot();
    node.run_until_idle();
    let mut node = node.crash();
    let answers = node.request(R::AckEvents(&[ack_item(taken[1] + 1), ack_item(taken[0])]));
    assert_eq!((answers[0].numbers()[0], answers[1].numbers()[0]), (0, 1));
    let pool = node.replica.ledger().groups().by_name(group_name()).unwrap();
    assert_eq!(pool.acked_after(taken[0] - 1), taken[1]);
}
