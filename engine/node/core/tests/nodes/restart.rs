//! Tests the shutdown of a node, its snapshots, and its restart from a snapshot and the log.

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::effect::DiscardEffects;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_protocol::request::ProductTerms;
use sluice_protocol::{ReservationState, Status};

use crate::support::carts::cart;
use crate::support::{START_MS, TERMS, TestDisk, TestNode, status};

#[test]
fn a_crash_loses_unsynced_entries_and_no_answered_request() {
    let mut node = TestNode::new();
    node.put(1, 10, TERMS);
    let held = node.hold(1, 1, 1, 1);
    node.send_holds(&[cart(2, 1, 2, 1)]);
    node.drive();
    let mut node = node.crash();
    let retried = node.retry(1, 1, 1, 1);
    assert_eq!((status(retried), retried.state()), (Status::Already, ReservationState::Held));
    assert_eq!(retried.sequence(), held.sequence());
    assert_eq!(retried.deadline_ms(), held.deadline_ms());
    assert_eq!(node.free(1), 9, "only the durable hold may take units");
    assert_eq!(node.tokens(1), 9);
}

#[test]
fn a_stopping_node_completes_requests_in_flight_and_refuses_new_ones() {
    let mut node = TestNode::new();
    node.put(1, 10, TERMS);
    let before = node.send_holds(&[cart(1, 1, 1, 1)]);
    node.drive();
    node.replica.begin_shutdown();
    let after = node.send_holds(&[cart(2, 1, 2, 1)]);
    assert_eq!(
        status(node.answers(after)[0]),
        Status::Busy,
        "a stopping node must not accept new requests"
    );
    node.run_until_idle();
    assert_eq!(status(node.answers(before)[0]), Status::Reserved);
    assert!(node.replica.is_idle());
}

#[test]
fn a_restart_from_snapshot_and_log_is_the_same_ledger() {
    let mut node = TestNode::new();
    node.put(1, 100, TERMS);
    let references = Vec::from_iter((1..=20).map(|id| node.hold_to_pay(id, 1, id, 1)));
    node.replica.request_snapshot();
    node.run_until_idle();
    for reference in &references[..10] {
        node.settle(*reference, "payment");
    }
    for id in 11..=15 {
        node.release(id, id);
    }
    let digest = node.replica.ledger().digest();
    let (index, now_ms) = (node.replica.ledger().index(), node.replica.ledger().now_ms());
    let mut disk = node.disk;
    let mut replay = Ledger::new(LedgerSettings::default(), HashKey::new(12345));
    for entry in disk.entries.iter().take_while(|entry| entry.index <= index) {
        replay.apply(entry.index, entry.term, &entry.data, &mut DiscardEffects).unwrap();
    }
    assert_eq!(
        replay.digest(),
        digest,
        "replaying the log must create the same state with any hash key"
    );
    // The stored commit index may lag. The node must apply all durable entries anyway.
    disk.hard_state.commit = 0;
    let mut node = TestNode::recover(disk, now_ms);
    node.run_until_idle();
    let ledger = node.replica.ledger();
    assert!(ledger.index() > index, "the new term must begin with an empty entry");
    assert_eq!(
        ledger.product(1.into()).map(|view| (view.free, view.held, view.sold)),
        Some((85, 5, 10))
    );
    assert_eq!(node.tokens(1), 85);
    let repeat = node.settle(references[0], "payment");
    assert_eq!((status(repeat), repeat.state()), (Status::Already, ReservationState::Confirmed));
}

#[test]
fn ledger_time_catches_up_before_the_gate_opens() {
    let mut node = TestNode::new();
    node.put(1, 10, ProductTerms { opens_ms: START_MS + 3_600_000, ..TERMS });
    let disk = node.disk.clone();
    let mut node = TestNode::recover(disk, START_MS + 8 * 3_600_000);
    node.run_with_synchronised_clock();
    assert_eq!(status(node.hold(1, 1, 1, 1)), Status::Reserved);
}

#[test]
fn a_failed_snapshot_is_retried_only_after_the_log_has_grown() {
    const EVERY: u64 = 4096;
    let mut node = TestNode::recover_with(TestDisk::default(), START_MS, EVERY);
    node.snapshots_fail = true;
    node.run_until_idle();
    node.put(1, 1_000_000, TERMS);
    let mut id = 0;
    while node.snapshot_count == 0 {
        id += 1;
        node.hold(id, 1, 1, 1);
    }
    for _ in 0..100 {
        node.drive();
    }
    assert_eq!(node.snapshot_count, 1, "the failed snapshot was retried at once");
    while node.snapshot_count == 1 {
        id += 1;
        node.hold(id, 1, 1, 1);
    }
    node.snapshots_fail = false;
    while node.snapshot_count == 2 {
        id += 1;
        node.hold(id, 1, 1, 1);
    }
    assert!(node.replica.status().log_bytes < EVERY);
}
