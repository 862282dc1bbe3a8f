//! Makes events to write, and opens event stores with small segments.

#![allow(clippy::unwrap_used, reason = "a failing helper fails the test")]

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use sluice_protocol::event::{EventKind, EventRecord, EventView};
use sluice_protocol::{ClusterId, ProductId, ReservationId, UserId};
use sluice_storage::events::{EventRetention, EventStore, StreamError};

use crate::event_reader::events_dir;

/// The cluster to which the event files belong.
pub const CLUSTER: ClusterId = ClusterId(0xc1);

/// Number of events that fit into the smallest segment.
pub const SEGMENT: u64 = 50;

/// Default limit for the size of the kept events in these tests.
pub const RETAIN_BYTES: u64 = 16 * 4096;

/// Default retention time of events in these tests.
pub const RETAIN_MS: u64 = 1000;

/// The retention of events in these tests.
pub fn options() -> EventRetention {
    EventRetention { max_age: Duration::from_millis(RETAIN_MS), max_bytes: RETAIN_BYTES }
}

/// Opens the event files of a data directory and deletes all events after `upto`.
///
/// # Errors
/// The files cannot be used.
pub fn open(dir: &Path, upto: u64) -> Result<EventStore, StreamError> {
    EventStore::open(dir, CLUSTER, upto, options())
}

/// The time of an event. Three consecutive events have the same time.
pub fn time_ms(sequence: u64) -> u64 {
    1_000_000 + sequence / 3 * 10
}

/// The event with this sequence. Its fields depend only on the sequence.
pub fn event(sequence: u64) -> EventRecord {
    EventRecord::from(EventView {
        sequence,
        index: sequence / 2 + 1,
        time_ms: time_ms(sequence),
        kind: EventKind::ALL[sequence as usize % EventKind::ALL.len()],
        product: ProductId(sequence % 7),
        user: UserId(sequence % 11),
        quantity: 1,
        id: ReservationId(u128::from(sequence) << 40),
        detail: 0,
    })
}

/// The events with these sequences.
pub fn events(sequences: Range<u64>) -> Vec<EventRecord> {
    sequences.map(event).collect()
}

/// Appends the next `count` events as one block.
pub fn append(store: &mut EventStore, count: u64) {
    let next = store.last() + 1;
    let block: Arc<[EventRecord]> = events(next..next + count).into();
    store.append(&[block]).unwrap();
}

/// The path of the segment that starts with the event `first`.
pub fn segment(data: &Path, first: u64) -> PathBuf {
    events_dir(data).join(format!("{first:016x}.events"))
}
