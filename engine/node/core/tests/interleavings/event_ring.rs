//! A net thread reads the ring of the newest events while the replica adds and removes blocks. The
//! reader must find each event that it knows of, unless the event is in the files.

use std::rc::Rc;
use std::sync::Arc;

use sluice_protocol::event::{Event, EventKind, EventRecord};
use sluice_protocol::{ProductId, ReservationId, UserId};

use crate::event_block::EventBlock;
use crate::explorer::{explore_reads, race};
use crate::recent_events::RecentEvents;

/// A block with one event, whose time is its sequence.
fn block(sequence: u64) -> Arc<EventBlock> {
    let event = EventRecord::from(Event {
        sequence,
        index: sequence,
        time_ms: sequence,
        kind: EventKind::Reserved,
        product: ProductId(1),
        user: UserId(1),
        quantity: 1,
        id: ReservationId(sequence.into()),
        detail: 0,
    });
    Arc::new(EventBlock::new(vec![event]))
}

/// A ring of two blocks. It has the events up to `last`, and the files have those up to `stored`.
fn ring(last: u64, stored: u64) -> Rc<RecentEvents> {
    let ring = RecentEvents::new(usize::MAX, 2);
    (1..=last).for_each(|sequence| ring.push(block(sequence)));
    ring.set_stored_upto(stored);
    Rc::new(ring)
}

/// Whether the ring has this event. If so, the later events must follow it without a gap.
fn has_event(ring: &RecentEvents, sequence: u64) -> bool {
    let Some(blocks) = ring.blocks_from(sequence, u64::MAX) else { return false };
    let events = blocks.iter().flat_map(|block| block.events_from(sequence));
    let found: Vec<u64> = events.map(EventRecord::sequence).collect();
    assert!(!found.is_empty(), "event {sequence} exists");
    assert_eq!(found, Vec::from_iter((sequence..).take(found.len())));
    true
}

/// The replica adds an event to such a [`ring`], and a reader looks for the newest event.
fn assert_newest_event_is_found(last: u64, stored: u64) {
    explore_reads(move |swapped| {
        let replica = move |ring: &RecentEvents| ring.push(block(last + 1));
        let net = |ring: &RecentEvents| {
            let newest = ring.last();
            assert!(has_event(ring, newest), "event {newest} is neither in memory nor in files");
        };
        race(swapped, &ring(last, stored), replica, net);
    });
}

#[test]
fn an_event_is_found_while_a_block_is_added() {
    assert_newest_event_is_found(1, 0);
}

#[test]
fn an_event_is_found_while_a_full_ring_merges_two_blocks() {
    assert_newest_event_is_found(2, 0);
}

#[test]
fn an_event_is_found_while_the_slot_of_an_older_block_is_reused() {
    assert_newest_event_is_found(2, 1);
}

#[test]
fn a_reader_of_a_reused_slot_gets_no_other_events() {
    explore_reads(|swapped| {
        let replica = |ring: &RecentEvents| ring.push(block(3));
        race(swapped, &ring(2, 1), replica, |ring| has_event(ring, 1));
    });
}

#[test]
fn a_lookup_by_time_is_right_or_left_to_the_files() {
    explore_reads(|swapped| {
        let replica = |ring: &RecentEvents| ring.push(block(3));
        let ((), found) = race(swapped, &ring(2, 1), replica, |ring| ring.first_at_or_after(2));
        assert!(matches!(found, None | Some(2)), "{found:?}");
    });
}
