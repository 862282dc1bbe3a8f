//! Tests fetches of events that are no longer in memory, and must be read from the event files.
//!
//! The tests use no real files. They keep the events that a node has delivered, and use them to
//! answer the node's file reads.

use std::sync::Arc;

use sluice_core::frontend::{EventFileRead, EventFileReadFailure, EventFileReadResult};
use sluice_core::replica::ReplicaActions;
use sluice_core::session::RequestItems;
use sluice_core::stream::EventBlock;
use sluice_protocol::Status;
use sluice_protocol::consumer_request::{FetchItem, MemberItem};
use sluice_protocol::event::EventRecord;

use super::{TestMember, delivery, join, node_with_group};
use crate::support::carts::{CARTS_PER_FRAME, cart, crowd};
use crate::support::{TERMS, TestNode, status};

#[test]
fn older_events_are_read_from_files() {
    let (mut node, _) = node_with_group();
    for id in 1..=20 {
        node.hold(id, 1, 5, 1);
    }
    let mut member = join(&mut node, 7);
    member.fetch(&mut node);
    let frame = node.send(RequestItems::Fetch(&TestMember { scanned_upto: 0, ..member }.item()));
    let (_, delivered) = delivery(&mut node, frame).expect("all events are in memory");
    node.replica.request_snapshot();
    node.run_until_idle();
    let mut node = node.crash();
    let last = node.replica.ledger().sequence();
    member.scanned_upto = 5;
    let frame = node.send(RequestItems::Fetch(&member.item()));
    node.run_until_idle();
    let reply = node.reply(frame);
    assert!(reply.is_none(), "{reply:?}");
    assert_eq!(node.frontend.drain_file_reads().collect::<Vec<_>>(), [EventFileRead::Events(6)]);
    let block = Arc::new(EventBlock::new(
        delivered[5..].iter().map(|event| event.without_delivery_state()).collect(),
    ));
    node.frontend.complete_file_read(EventFileReadResult::Events(6, Ok(block)), node.now);
    node.run_until_idle();
    let (header, events) = delivery(&mut node, frame).expect("the events were read from files");
    assert_eq!((header.answer.numbers()[0], events), (last, delivered[5..].to_vec()));
    // The next event comes from memory again.
    member.apply_delivery(&header);
    node.hold(0xff, 1, 5, 1);
    assert_eq!(member.fetch(&mut node).1, [last + 1]);
    // Events that cannot be read are not skipped.
    member.scanned_upto = 3;
    let frame = node.send(RequestItems::Fetch(&member.item()));
    assert_eq!(node.frontend.drain_file_reads().count(), 1);
    node.frontend.complete_file_read(
        EventFileReadResult::Events(4, Err(EventFileReadFailure::Busy)),
        node.now,
    );
    node.run_until_idle();
    let (header, _) = delivery(&mut node, frame).expect("the fetch was answered");
    assert_eq!(status(header.answer), Status::Busy);
}

/// Makes more than 4 MiB of events, which count as written to the files. Returns the file
/// reads that a reader without a group causes if it starts with the first of them.
fn file_reads_after_a_sale(mut node: TestNode) -> Vec<EventFileRead> {
    node.put(2, 100_000, TERMS);
    let before = node.replica.ledger().sequence();
    for items in crowd(1..=54_000, 2).chunks(CARTS_PER_FRAME) {
        assert!(node.hold_all(items).into_iter().all(|answer| status(answer) == Status::Reserved));
        node.published.stream.recent.set_stored_upto(node.replica.ledger().sequence());
    }
    let fetch = FetchItem::new(MemberItem::new(0, 0), 0).starting_after(before, 0);
    node.send(RequestItems::Fetch(&fetch));
    node.run_until_idle();
    node.frontend.drain_file_reads().collect()
}

#[test]
fn old_events_stay_in_memory_only_if_a_group_needs_them() {
    assert_eq!(file_reads_after_a_sale(node_with_group().0), []);
    assert_eq!(file_reads_after_a_sale(TestNode::new()).len(), 1);
}

#[test]
fn a_failed_file_read_does_not_affect_other_fetches() {
    let (mut node, _) = node_with_group();
    let mut member = join(&mut node, 7);
    node.replica.request_snapshot();
    node.run_until_idle();
    let mut node = node.crash();
    let last = node.replica.ledger().sequence();
    member.scanned_upto = last;
    let waiting_fetch = node.send(RequestItems::Fetch(&member.item().with_wait_ms(5_000)));
    let file_fetch =
        node.send(RequestItems::Fetch(&TestMember { scanned_upto: 1, ..member }.item()));
    node.run_until_idle();
    assert_eq!(node.frontend.drain_file_reads().collect::<Vec<_>>(), [EventFileRead::Events(2)]);
    // A new event exists, but the frontend has not seen it when it learns that the files cannot be
    // read.
    node.send_holds(&[cart(0xa1, 1, 5, 1)]);
    node.drive();
    node.sync();
    let mut actions = ReplicaActions::default();
    node.replica.drive(node.now, &mut actions);
    assert_eq!(node.published.stream.recent.last(), last + 1);
    node.frontend.complete_file_read(
        EventFileReadResult::Events(2, Err(EventFileReadFailure::Busy)),
        node.now,
    );
    actions.completed.into_iter().for_each(|flight| node.frontend.complete(flight));
    node.run_until_idle();
    let (header, _) = delivery(&mut node, file_fetch).expect("the fetch was answered");
    assert_eq!(status(header.answer), Status::Busy);
    let (_, events) = delivery(&mut node, waiting_fetch).expect("a new event has arrived");
    assert_eq!(events.iter().map(EventRecord::sequence).collect::<Vec<_>>(), [last + 1]);
}

#[test]
fn lost_events_are_a_gap_and_absent_ones_are_waited_for() {
    let (mut node, _) = node_with_group();
    for id in 1..=20 {
        node.hold(id, 1, 5, 1);
    }
    let mut member = join(&mut node, 7);
    node.replica.request_snapshot();
    node.run_until_idle();
    let mut node = node.crash();
    let last = node.replica.ledger().sequence();
    member.scanned_upto = 3;
    let mut fetch_answer = |item: FetchItem, failure| {
        let frame = node.send(RequestItems::Fetch(&item));
        assert_eq!(
            node.frontend.drain_file_reads().collect::<Vec<_>>(),
            [EventFileRead::Events(4)]
        );
        node.frontend.complete_file_read(EventFileReadResult::Events(4, Err(failure)), node.now);
        node.run_until_idle();
        let (header, events) = delivery(&mut node, frame).expect("the fetch was answered");
        assert!(events.is_empty());
        (status(header.answer), header.answer.numbers(), header.epoch())
    };
    let peer_item =
        FetchItem::new(MemberItem::new(0, FetchItem::LOCAL_ONLY), 0).starting_after(3, 0);
    for failure in
        [EventFileReadFailure::Absent { next: 9 }, EventFileReadFailure::Lost { next: 9 }]
    {
        assert_eq!(
            fetch_answer(peer_item, failure),
            (Status::Done, [3, last, 9], 0),
            "another node must be informed at once"
        );
    }
    assert_eq!(
        fetch_answer(member.item(), EventFileReadFailure::Lost { next: 9 }),
        (Status::Gap, [9, 0, 0], member.epoch)
    );
    assert_eq!(
        fetch_answer(member.item(), EventFileReadFailure::Absent { next: 9 }).0,
        Status::Busy
    );
}
