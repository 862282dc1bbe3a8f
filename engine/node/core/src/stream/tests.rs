//! Tests of the ring of the newest events on one thread. The test `interleavings` adds a reader.

use std::sync::Arc;

use sluice_protocol::event::{EVENT_LEN, Event, EventKind, EventRecord};
use sluice_protocol::{ProductId, ReservationId, UserId};

use super::recent_events::ACKED_DIVISOR;
use super::{EventBlock, RecentEvents, StreamRange};

fn block(first: u64, len: u64) -> Arc<EventBlock> {
    let event = |sequence| {
        EventRecord::from(Event {
            sequence,
            index: sequence,
            time_ms: 10 * sequence,
            kind: EventKind::Reserved,
            product: ProductId(1),
            user: UserId(1),
            quantity: 1,
            id: ReservationId(u128::from(sequence)),
            detail: 0,
        })
    };
    Arc::new(EventBlock::new((first..first + len).map(event).collect()))
}

fn sequences(blocks: &[Arc<EventBlock>], from: u64) -> Vec<u64> {
    blocks.iter().flat_map(|block| block.events_from(from)).map(EventRecord::sequence).collect()
}

#[test]
fn a_dropped_ring_frees_all_its_blocks() {
    for count in 1..10 {
        let recent_events = RecentEvents::new(usize::MAX, 4);
        recent_events.set_stored_upto(count);
        let blocks: Vec<_> = (1..=count).map(|first| block(first, 1)).collect();
        blocks.iter().for_each(|block| recent_events.push(Arc::clone(block)));
        drop(recent_events);
        assert!(blocks.iter().all(|block| Arc::strong_count(block) == 1), "after {count} blocks");
    }
}

#[test]
fn events_not_yet_stored_stay_in_memory() {
    let recent_events = RecentEvents::new(4 * EVENT_LEN, 8);
    for first in [1, 4, 7] {
        recent_events.push(block(first, 3));
    }
    assert_eq!(sequences(&recent_events.blocks_from(2, 100).unwrap(), 2), [2, 3, 4, 5, 6, 7, 8, 9]);
    recent_events.set_stored_upto(5);
    recent_events.push(block(10, 1));
    assert_eq!(recent_events.blocks_from(3, 1), None, "event 3 is only in a file");
    assert_eq!(sequences(&recent_events.blocks_from(4, 1).unwrap(), 4), [4, 5, 6]);
    recent_events.set_stored_upto(10);
    recent_events.push(block(11, 1));
    assert_eq!(recent_events.blocks_from(6, 1), None);
    assert_eq!(sequences(&recent_events.blocks_from(10, 5).unwrap(), 10), [10, 11]);
    assert_eq!(recent_events.blocks_from(12, 5), Some(Vec::new()), "event 12 does not exist yet");
    assert_eq!(recent_events.range(), StreamRange { first: 1, last: 11 });
}

#[test]
fn only_a_few_events_stay_that_are_stored_and_acknowledged() {
    let recent_events = RecentEvents::new(2 * ACKED_DIVISOR * EVENT_LEN, 64);
    (1..=20).for_each(|first| recent_events.push(block(first, 1)));
    let oldest_after_release = |acked_upto| {
        recent_events.release(acked_upto);
        (1..).find(|sequence| recent_events.blocks_from(*sequence, 1).is_some()).unwrap()
    };
    recent_events.set_stored_upto(5);
    assert_eq!(oldest_after_release(10), 6, "event 6 is not in a file");
    recent_events.set_stored_upto(20);
    assert_eq!(oldest_after_release(10), 11, "a group needs event 11");
    assert_eq!(oldest_after_release(u64::MAX), 19, "the smaller limit allows two events");
}

#[test]
fn a_full_ring_of_unstored_events_loses_nothing() {
    let recent_events = RecentEvents::new(usize::MAX, 2);
    for first in 1..=9 {
        recent_events.push(block(first, 1));
    }
    assert_eq!(
        sequences(&recent_events.blocks_from(1, 100).unwrap(), 1),
        [1, 2, 3, 4, 5, 6, 7, 8, 9]
    );
    recent_events.set_stored_upto(9);
    recent_events.push(block(10, 1));
    assert_eq!(
        sequences(&recent_events.blocks_from(2, 100).unwrap(), 2),
        [2, 3, 4, 5, 6, 7, 8, 9, 10]
    );
    assert_eq!(recent_events.blocks_from(1, 1), None);
}

#[test]
fn events_before_a_snapshot_are_not_in_memory() {
    let recent_events = RecentEvents::default();
    recent_events.push(block(1, 3));
    recent_events.reset(10);
    assert_eq!(
        recent_events.range(),
        StreamRange { first: 1, last: 9 },
        "the events before the snapshot may still be in files"
    );
    assert_eq!(recent_events.blocks_from(9, 1), None);
    recent_events.push(block(10, 2));
    assert_eq!(sequences(&recent_events.blocks_from(10, 1).unwrap(), 10), [10, 11]);
}

#[test]
fn the_first_event_at_a_time_is_found_only_in_memory() {
    let recent_events = RecentEvents::default();
    assert_eq!(recent_events.first_at_or_after(5), None);
    recent_events.push(block(1, 3));
    recent_events.push(block(4, 3));
    assert_eq!(recent_events.first_at_or_after(10), None, "an earlier event may match");
    assert_eq!(recent_events.first_at_or_after(11), Some(2));
    assert_eq!(recent_events.first_at_or_after(40), Some(4));
    assert_eq!(recent_events.first_at_or_after(41), Some(5));
    assert_eq!(recent_events.first_at_or_after(61), Some(7));
}
