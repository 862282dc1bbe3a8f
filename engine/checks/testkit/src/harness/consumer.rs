//! Consumers that record the events they receive, and checks of these events. The events must have
//! no gaps, must be in order for each product, must be identical when they are delivered again, and
//! must match the stock on the servers.
//!
//! Deliberately not here: servers and their faults.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, HashMap};
use std::path::Path;
use std::rc::Rc;

use sluice_client::{
    Client, ConsumerBuilder, ConsumerMessage, Event, EventKind, Product, ProductId, ReservationId,
};
use sluice_storage::data_dir::DataDir;
use sluice_storage::events::{EventRetention, EventStore, READ_EVENTS_MAX};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, spawn_local};

/// Events by sequence.
pub type EventsBySequence = BTreeMap<u64, Event>;

/// A member of a group that acknowledges and records each event.
pub struct RecordingConsumer {
    consumed: Rc<ConsumedEvents>,
    task: JoinHandle<()>,
}

/// The recorded events, shared with the consumer's task.
#[derive(Default)]
struct ConsumedEvents {
    events: RefCell<EventsBySequence>,
    /// Number of events that were delivered again.
    repeated: Cell<u64>,
    gaps: RefCell<Vec<(u64, u64)>>,
    changed: Notify,
    stopping: Notify,
    /// For each product, the sequence of the last delivered event.
    last: RefCell<HashMap<ProductId, u64>>,
}

impl RecordingConsumer {
    /// Joins the group and consumes until [`stop`](Self::stop).
    pub async fn start(consume: ConsumerBuilder) -> Self {
        let consumer = consume.open().await.unwrap();
        let consumed = Rc::new(ConsumedEvents::default());
        let recorded = Rc::clone(&consumed);
        let task = spawn_local(async move {
            let mut consumer = consumer;
            loop {
                let next = tokio::select! {
                    next = consumer.next() => next,
                    () = recorded.stopping.notified() => break,
                };
                recorded.record(next.unwrap());
            }
            consumer.close().await.unwrap();
        });
        Self { consumed, task }
    }

    /// Waits until the consumer has received all events up to `sequence`.
    pub async fn wait_until_received(&self, sequence: u64) {
        while self
            .consumed
            .events
            .borrow()
            .last_key_value()
            .is_none_or(|(last, _)| *last < sequence)
        {
            self.consumed.changed.notified().await;
        }
    }

    /// Number of events that were delivered again.
    pub fn repeated(&self) -> u64 {
        self.consumed.repeated.get()
    }

    /// Gaps that the server reported, as first and last sequence.
    pub fn gaps(&self) -> Vec<(u64, u64)> {
        self.consumed.gaps.borrow().clone()
    }

    /// Whether the consumer has received every event from sequence 1 to the highest received one.
    pub fn has_no_missing_events(&self) -> bool {
        self.consumed.events.borrow().keys().copied().eq(1..=self.last())
    }

    /// The highest received sequence.
    pub fn last(&self) -> u64 {
        self.consumed.events.borrow().last_key_value().map_or(0, |(last, _)| *last)
    }

    /// Leaves the group and returns the events.
    pub async fn stop(self) -> EventsBySequence {
        self.consumed.stopping.notify_one();
        self.task.await.unwrap();
        self.consumed.events.take()
    }
}

impl ConsumedEvents {
    fn record(&self, message: Result<ConsumerMessage, sluice_client::ConsumeError>) {
        match message {
            Ok(ConsumerMessage::Event(delivery)) => {
                let event = *delivery.event();
                self.check_order(&event);
                match self.events.borrow_mut().insert(event.sequence, event) {
                    None => {}
                    Some(previous) => {
                        assert_eq!(previous, event, "an event changed");
                        self.repeated.set(self.repeated.get() + 1);
                    }
                }
                // The acknowledgement fails if the partition was assigned to another member. The
                // event is then delivered again.
                let _ = delivery.ack();
            }
            Ok(ConsumerMessage::Gap { from, to }) => self.gaps.borrow_mut().push((from, to)),
            Ok(other) => panic!("unexpected item from the consumer: {other:?}"),
            Err(error) => assert!(error.is_transient(), "{error}"),
        }
        self.changed.notify_one();
    }

    /// Checks the order: an event of a product must not follow a later one, unless it is delivered
    /// again.
    fn check_order(&self, event: &Event) {
        let mut last = self.last.borrow_mut();
        let previous = last.insert(event.product, event.sequence).unwrap_or(0);
        let is_repeated = self.events.borrow().contains_key(&event.sequence);
        assert!(
            event.sequence > previous || is_repeated,
            "event {} was delivered after event {previous}",
            event.sequence
        );
    }
}

/// Consumes all events up to `upto` with a new group.
pub async fn consume_with_new_group(client: &Client, name: &str, upto: u64) -> EventsBySequence {
    let consumer = RecordingConsumer::start(client.consume(name)).await;
    consumer.wait_until_received(upto).await;
    assert_eq!(consumer.gaps(), []);
    consumer.stop().await
}

/// The sequence of the last event on the servers.
pub async fn last_sequence(client: &Client) -> u64 {
    client.stream_bounds().await.unwrap().last
}

/// Reads the events in the files of a stopped node. The result may have gaps.
pub fn read_event_files(data: &Path) -> EventsBySequence {
    let copy = tempfile::tempdir().unwrap();
    crate::copy_dir(&data.join("events"), &copy.path().join("events"));
    let options = EventRetention { max_age: std::time::Duration::MAX, max_bytes: u64::MAX };
    let store = EventStore::open(copy.path(), cluster_of(data), u64::MAX / 2, options).unwrap();
    let mut reader = store.reader();
    let mut found = EventsBySequence::new();
    let mut from = reader.first();
    let gaps = reader.gaps();
    loop {
        match reader.read(from, READ_EVENTS_MAX) {
            Ok(events) if events.is_empty() => return found,
            Ok(events) => {
                from += events.len() as u64;
                found.extend(events.iter().map(|event| (event.sequence(), event.event().unwrap())));
            }
            Err(error) => match gaps.iter().find(|gap| (gap.from..=gap.to).contains(&from)) {
                Some(gap) if gap.to < u64::MAX / 2 => from = gap.to + 1,
                Some(_) => return found,
                None => panic!("{error}"),
            },
        }
    }
}

/// The id of the node's cluster, from its data directory.
fn cluster_of(data: &Path) -> sluice_client::ClusterId {
    let dir = DataDir::open(data).unwrap();
    dir.identity().unwrap().cluster
}

/// Checks that all events up to `last` are present, and that they add up to the stock on the
/// servers.
pub fn assert_events_match_stock(events: &EventsBySequence, last: u64, stock: &[Product]) {
    let sequences: Vec<u64> = events.keys().copied().collect();
    let expected: Vec<u64> = (1..=last).collect();
    assert!(sequences == expected, "gaps in the events: {} of {last}", sequences.len());
    let mut products: HashMap<ProductId, [i64; 3]> = HashMap::new();
    let mut held: HashMap<ReservationId, bool> = HashMap::new();
    for event in events.values() {
        let [free, holds, sold] = products.entry(event.product).or_default();
        let units = i64::try_from(event.quantity).unwrap();
        match event.kind {
            EventKind::Reserved => {
                assert!(held.insert(event.id, true).is_none(), "{event:?} repeats an id");
                (*free, *holds) = (*free - units, *holds + units);
            }
            EventKind::Confirmed => {
                let was_held = held.insert(event.id, false) == Some(true);
                *(if was_held { &mut *holds } else { &mut *free }) -= units;
                *sold += units;
            }
            EventKind::Cancelled | EventKind::Expired => {
                assert_eq!(
                    held.insert(event.id, false),
                    Some(true),
                    "{event:?} ends a hold that does not exist"
                );
                (*free, *holds) = (*free + units, *holds - units);
            }
            EventKind::Restocked => *free += units,
            EventKind::WrittenOff => *free -= units,
            _ => {}
        }
        assert!(*free >= 0 && *holds >= 0, "after {event:?} the number of units is negative");
    }
    for product in stock {
        let totals = products[&product.id].map(|units| u64::try_from(units).unwrap());
        // Of a return, these consumers see only the restock.
        let confirmed = product.sold + product.returned;
        assert_eq!(totals, [product.free, product.held, confirmed], "product {}", product.id);
    }
}
