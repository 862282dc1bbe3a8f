//! The event store loses power before each of its operations on the disk. Durable events must keep
//! their texts, and no event may have wrong ones.

use std::ops::Range;
use std::time::Duration;

use sluice_core::stream::EventBlock;
use sluice_protocol::event::{Event, EventKind, EventRecord};
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{ClusterId, ProductId, ReservationId, UserId};
use sluice_sim::disk::{Countdown, SimFileSystem};
use sluice_storage::events::{EventRetention, EventStore, StreamError};
use sluice_storage::files::sync_dir;

/// The last event of [`write`].
const LAST: u64 = 70;

/// The first five events have no texts.
fn block(sequences: Range<u64>) -> EventBlock {
    let (mut events, mut texts) = (Vec::new(), TextList::new());
    for sequence in sequences {
        let note = vec![sequence as u8; if sequence > 5 { 3 * sequence as usize } else { 0 }];
        texts.set(events.len(), TextFields { note: &note, ..TextFields::NONE });
        events.push(EventRecord::from(Event {
            sequence,
            index: sequence,
            time_ms: sequence,
            kind: EventKind::Reserved,
            product: ProductId(1),
            user: UserId(1),
            quantity: 1,
            id: ReservationId(sequence.into()),
            detail: 0,
        }));
    }
    EventBlock::with_texts(events, texts)
}

fn open(files: &SimFileSystem, last: u64) -> Result<EventStore, StreamError> {
    let retention = EventRetention { max_age: Duration::MAX, max_bytes: 0 };
    EventStore::open(files.path("/data"), ClusterId(1), last, retention)
}

/// Appends, fills a gap, repairs and restarts. Notes the events that must survive.
fn write(files: &SimFileSystem, durable: &mut Vec<u64>) -> Result<(), StreamError> {
    let mut store = open(files, 0)?;
    store.append(&[block(1..6), block(6..40)])?;
    store.reset(50)?;
    durable.extend(1..40);
    store.append(&[block(51..56)])?;
    store.store_missing(&block(40..51))?;
    durable.extend(40..51);
    store.sync()?;
    durable.extend(51..56);
    store.repair(&block(20..56))?;
    store.append(&[block(56..60)])?;
    let mut store = open(files, 57)?;
    store.append(&[block(58..LAST + 1)])?;
    store.sync()?;
    durable.extend(56..=LAST);
    Ok(())
}

#[test]
fn a_power_loss_at_any_moment_leaves_the_texts_of_durable_events() {
    for seed in 0..4 {
        for remaining in 0.. {
            let (files, mut durable) = (SimFileSystem::new(seed << 32 | remaining), Vec::new());
            files.path("/data").create_dir().and_then(|()| sync_dir(&files.path("/"))).unwrap();
            files.faults().crash_at = Some(Countdown { dir: "/data", remaining });
            let is_complete = write(&files, &mut durable).is_ok();
            assert_ne!(is_complete, files.has_crashed());
            files.faults().crash_at = None;
            files.end_process();
            files.lose_power();
            // A snapshot from the leader can contain events that were never synced.
            let mut reader = open(&files, LAST).unwrap().reader();
            for sequence in 1..=LAST {
                match reader.read_block(sequence, 1) {
                    Ok(read) => assert_eq!(read, Some(block(sequence..sequence + 1))),
                    Err(error) => assert!(!durable.contains(&sequence), "{remaining}: {error}"),
                }
            }
            if is_complete {
                break;
            }
        }
    }
}
