//! Makes events to write, and opens event stores with small segments.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sluice_core::stream::EventBlock;
use sluice_protocol::event::{Event, EventKind, EventRecord};
use sluice_protocol::text::{TextFields, TextList};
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
    EventRecord::from(Event {
        sequence,
        index: sequence / 2 + 1,
        time_ms: time_ms(sequence),
        kind: EventKind::ALL[sequence as usize % EventKind::Joined as usize],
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

/// The events with these sequences, without texts.
pub fn block(sequences: Range<u64>) -> EventBlock {
    EventBlock::new(events(sequences))
}

/// The events with these sequences, and texts that depend only on the sequence. Every fifth event
/// has none, and every 32nd of the others has the longest possible.
pub fn named_block(sequences: Range<u64>) -> EventBlock {
    let mut texts = TextList::new();
    for (nth, sequence) in sequences.clone().enumerate().filter(|(_, it)| it % 5 != 0) {
        let (width, note_len) = if sequence % 32 == 0 { (128, 256) } else { (0, sequence % 3) };
        let [product, user, id] = ["SKU/", "ada\n", "2026-"]
            .map(|start| format!("{:.<width$}", format!("{start}{sequence}")));
        let [product, user, id] = [&product, &user, &id].map(String::as_bytes);
        texts.set(
            nth,
            TextFields { product, user, id, note: &vec![0; note_len as usize], ..TextFields::NONE },
        );
    }
    EventBlock::with_texts(events(sequences), texts)
}

/// Appends the next `count` events as one block.
pub fn append(store: &mut EventStore, count: u64) {
    let next = store.last() + 1;
    store.append(&[block(next..next + count)]).unwrap();
}

/// The path of the segment that starts with the event `first`.
pub fn segment(data: &Path, first: u64) -> PathBuf {
    events_dir(data).join(format!("{first:016x}.events"))
}
