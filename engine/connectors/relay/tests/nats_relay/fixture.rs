//! Test fixture: a Sluice server, a NATS server, relays between them, and the check of the copied
//! stream.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_nats::jetstream::message::StreamMessage;
use async_nats::jetstream::{self, stream::Stream};
use sluice_client::{
    CancelOutcome, Client, ConfirmOutcome, EventView, ProductTerms, ReserveOutcome, Start,
    TailBatch,
};
use sluice_relay::nats::{NatsDestination, NatsTarget};
use sluice_relay::{Relay, RelayCounts, RelayError, RelayNotice, event_json, kind_name};
use sluice_testkit::{BackgroundTask, NatsServer, TestServer, until};

const PRODUCTS: u64 = 11;

/// The subject of the messages that tests publish as another program.
pub(crate) const FOREIGN_SUBJECT: &str = "sluice.by-hand";

/// A duplicate window that no test outlasts.
pub(crate) const LONG_WINDOW: Duration = Duration::from_secs(3_600);

/// How long a read of events waits for more.
const FETCH_WAIT: Duration = Duration::from_millis(10);

/// The deadline of calls. It is the longest one that the client accepts, for busy machines.
const CALL_DEADLINE: Duration = Duration::from_secs(60);

/// A Sluice server and a client that sells.
pub(crate) struct RelayFixture {
    pub(crate) client: Client,
    _server: TestServer,
}

impl RelayFixture {
    pub(crate) async fn open() -> Self {
        let server = TestServer::start();
        let client =
            Client::builder().deadline(CALL_DEADLINE).connect(&server.url()).await.unwrap();
        let terms = ProductTerms {
            opens_ms: 0,
            closes_ms: 0,
            per_user_limit: 0,
            hold_ms: 600_000,
            unlimited: false,
        };
        for product in 1..=PRODUCTS {
            assert!(client.put_product(product, 1_000_000, terms).await.unwrap().is_done());
        }
        Self { client, _server: server }
    }

    /// Makes `count` reservations. One third is confirmed and one third is cancelled.
    pub(crate) async fn sell(&self, count: u64) {
        let mut buyers = Vec::new();
        for buyer in 0..8 {
            let client = self.client.clone();
            buyers.push(tokio::spawn(async move {
                for nth in (buyer..count).step_by(8) {
                    let reserved = client.reserve(1 + nth % PRODUCTS, 1 + nth, 1).await.unwrap();
                    let ReserveOutcome::Reserved { id, .. } = reserved else {
                        panic!("{reserved:?}")
                    };
                    match nth % 3 {
                        0 => assert!(matches!(
                            client.confirm(id).await.unwrap(),
                            ConfirmOutcome::Confirmed { .. }
                        )),
                        1 => {
                            let cancelled = client.cancel(id, 3).await.unwrap();
                            assert!(
                                matches!(cancelled, CancelOutcome::Cancelled { .. }),
                                "{cancelled:?}"
                            );
                        }
                        _ => {}
                    }
                }
            }));
        }
        for buyer in buyers {
            buyer.await.unwrap();
        }
    }

    /// Reads all events with a tail, without a consumer group.
    pub(crate) async fn events(&self) -> Vec<EventView> {
        let last = self.last().await;
        let mut tail = self.client.tail(Start::Beginning).await.unwrap();
        let mut events = Vec::new();
        while tail.last_sequence() < last {
            match tail.next(FETCH_WAIT).await.unwrap() {
                TailBatch::Events(more) => events.extend(more),
                gap => panic!("{gap:?}"),
            }
        }
        events
    }

    /// Returns the sequence of the last event on the server.
    pub(crate) async fn last(&self) -> u64 {
        self.client.stream_bounds().await.unwrap().last
    }

    pub(crate) async fn cursor(&self, group: &str) -> u64 {
        self.client.group(group).await.unwrap().map_or(0, |group| group.cursor)
    }
}

/// The destination that the tests use.
pub(crate) fn destination(nats: &NatsServer) -> NatsDestination {
    // The shortest duplicate window, because the relay must not depend on it to avoid duplicates.
    let shortest = sluice_relay::nats::DUPLICATE_WINDOW_MIN;
    let nats = NatsDestination::new(NatsTarget::parse(&nats.url()).unwrap(), "shop").unwrap();
    nats.duplicate_window(shortest).unwrap()
}

/// A relay that runs in a separate task, and the notices that it reported.
pub(crate) struct RunningRelay {
    pub(crate) task: BackgroundTask<RelayCounts, RelayError>,
    notices: Arc<Mutex<Vec<String>>>,
}

impl RunningRelay {
    pub(crate) fn start(relay: Relay<NatsDestination>) -> Self {
        let notices = Arc::new(Mutex::new(Vec::new()));
        let reported = Arc::clone(&notices);
        let record = move |notice: RelayNotice<'_>| {
            eprintln!("{notice}");
            reported.lock().unwrap().push(notice.to_string());
        };
        let task = BackgroundTask::start(|shutdown| relay.run(shutdown.requested(), record));
        Self { task, notices }
    }

    /// Whether a notice contains these words.
    pub(crate) fn has_reported(&self, words: &str) -> bool {
        self.notices.lock().unwrap().iter().any(|notice| notice.contains(words))
    }
}

pub(crate) async fn jetstream(nats: &NatsServer) -> jetstream::Context {
    jetstream::new(async_nats::connect(nats.url()).await.unwrap())
}

pub(crate) async fn stream(nats: &NatsServer) -> Stream {
    jetstream(nats).await.get_stream("SLUICE").await.unwrap()
}

/// Waits until the stream contains the event with this sequence.
pub(crate) async fn wait_until_stored(nats: &NatsServer, sequence: u64) {
    let jetstream = jetstream(nats).await;
    until("the stream to contain all events", async || {
        let Ok(stream) = jetstream.get_stream("SLUICE").await else { return false };
        // This subject matches only events, and not the messages that a test has published by hand.
        match stream.get_last_raw_message_by_subject("sluice.*.*").await {
            Ok(message) => sequence_of(&message) >= Some(sequence),
            Err(_) => false,
        }
    })
    .await;
}

pub(crate) fn sequence_of(message: &StreamMessage) -> Option<u64> {
    header(message, "Sluice-Sequence")?.parse().ok()
}

pub(crate) fn header<'a>(message: &'a StreamMessage, name: &str) -> Option<&'a str> {
    message.headers.get(name).map(async_nats::HeaderValue::as_str)
}

/// Reads all messages of the stream.
pub(crate) async fn messages(stream: &Stream) -> Vec<StreamMessage> {
    let state = stream.get_info().await.unwrap().state;
    let mut messages = Vec::new();
    for position in state.first_sequence.max(1)..=state.last_sequence {
        // Deleted messages are skipped.
        messages.extend(stream.get_raw_message(position).await.ok());
    }
    messages
}

/// Checks that the stream contains each of these events once, in order, and nothing else.
pub(crate) fn assert_is_copy(messages: &[StreamMessage], events: &[EventView]) {
    let sequences: Vec<u64> = messages.iter().filter_map(sequence_of).collect();
    let wanted: Vec<u64> = events.iter().map(|event| event.sequence).collect();
    let differs = sequences.iter().zip(&wanted).position(|(got, wanted)| got != wanted);
    let around = differs.map(|at| &sequences[at.saturating_sub(2)..(at + 3).min(sequences.len())]);
    assert_eq!((sequences.len(), around), (wanted.len(), None), "not a copy");
    for (message, event) in messages.iter().zip(events) {
        let id = format!("shop-{}", event.sequence);
        let subject = format!("sluice.{}.{}", kind_name(event.kind), event.product);
        // An id that NATS remembered without its message has a suffix.
        let stored_id = header(message, "Nats-Msg-Id").and_then(|id| id.split("-r").next());
        assert_eq!((message.subject.as_str(), stored_id), (&subject[..], Some(&id[..])));
        // This header makes the replicas of a stream differ, or stops them.
        assert_eq!(header(message, "Nats-Expected-Last-Msg-Id"), None);
        let payload: serde_json::Value = serde_json::from_slice(&message.payload).unwrap();
        assert_eq!(payload, event_json(event));
        assert_eq!(header(message, "Sluice-Index"), Some(event.index.to_string().as_str()));
        assert_eq!(header(message, "Sluice-Time"), Some(event.time_ms.to_string().as_str()));
    }
}
