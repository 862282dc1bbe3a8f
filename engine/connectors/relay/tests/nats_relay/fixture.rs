//! Test fixture: a Sluice server, a NATS server, relays between them, and the check of the copied
//! stream.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_nats::jetstream::message::StreamMessage;
use async_nats::jetstream::{self, stream::Stream};
use sluice_client::shop::{HoldResult, Settlement};
use sluice_client::{
    CancelOutcome, Cart, Client, Event, ProductTerms, Reference, ReservationId, Shop, Start,
};
use sluice_json::event::EventJson;
use sluice_relay::nats::{NatsDestination, NatsTarget};
use sluice_relay::{Relay, RelayCounts, RelayError, RelayNotice};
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

/// An event as the server has it, and the JSON that a relay must make of it.
pub(crate) struct TailedEvent {
    pub(crate) view: Event,
    json: serde_json::Value,
}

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

    /// Holds `count` carts. One third is sold and one third is cancelled.
    pub(crate) async fn sell(&self, count: u64) {
        let mut buyers = Vec::new();
        for buyer in 0..8 {
            let client = self.client.clone();
            buyers.push(tokio::spawn(async move {
                for nth in (buyer..count).step_by(8) {
                    let cart = new_cart(1 + nth).item(1 + nth % PRODUCTS, 1);
                    let (id, reference) = hold(&client, cart).await;
                    match nth % 3 {
                        0 => assert!(pay(&client, reference).await),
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
    pub(crate) async fn events(&self) -> Vec<TailedEvent> {
        let last = self.last().await;
        let mut tail = self.client.tail(Start::Beginning).await.unwrap();
        let mut events = Vec::new();
        while tail.last_sequence() < last {
            let batch = tail.next(FETCH_WAIT).await.unwrap();
            assert_eq!(batch.gap, None);
            events.extend(batch.with_texts().map(|(event, texts)| TailedEvent {
                view: *event,
                json: serde_json::to_value(EventJson::new(event, texts)).unwrap(),
            }));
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
pub(crate) fn assert_is_copy(messages: &[StreamMessage], events: &[TailedEvent]) {
    let sequences: Vec<u64> = messages.iter().filter_map(sequence_of).collect();
    let wanted: Vec<u64> = events.iter().map(|event| event.view.sequence).collect();
    let differs = sequences.iter().zip(&wanted).position(|(got, wanted)| got != wanted);
    let around = differs.map(|at| &sequences[at.saturating_sub(2)..(at + 3).min(sequences.len())]);
    assert_eq!((sequences.len(), around), (wanted.len(), None), "not a copy");
    for (message, TailedEvent { view: event, json }) in messages.iter().zip(events) {
        let id = format!("shop-{}", event.sequence);
        let subject = format!("sluice.{}.{}", event.kind.name(), event.product);
        // An id that NATS remembered without its message has a suffix.
        let stored_id = header(message, "Nats-Msg-Id").and_then(|id| id.split("-r").next());
        assert_eq!((message.subject.as_str(), stored_id), (&subject[..], Some(&id[..])));
        // This header makes the replicas of a stream differ, or stops them.
        assert_eq!(header(message, "Nats-Expected-Last-Msg-Id"), None);
        let payload: serde_json::Value = serde_json::from_slice(&message.payload).unwrap();
        assert_eq!(&payload, json);
        assert_eq!(header(message, "Sluice-Index"), Some(event.index.to_string().as_str()));
        assert_eq!(header(message, "Sluice-Time"), Some(event.time_ms.to_string().as_str()));
    }
}

/// A cart with a name that no other has.
pub(crate) fn new_cart(user: u64) -> Cart {
    static CARTS: AtomicU64 = AtomicU64::new(0);
    Cart::new(format!("cart-{}", CARTS.fetch_add(1, Ordering::Relaxed)), user)
}

/// Returns the id of the order, and its reference.
pub(crate) async fn hold(client: &Client, cart: Cart) -> (ReservationId, Reference) {
    match Shop::new(client.clone()).hold(cart).await.unwrap() {
        HoldResult::Held { order, reference, .. } => (order.id(), reference),
        other => panic!("there is enough stock: {other:?}"),
    }
}

/// Settles a payment, and returns whether it has bought the cart.
async fn pay(client: &Client, reference: Reference) -> bool {
    let payment = format!("pay-{reference}");
    let settlement = Shop::new(client.clone()).settle(reference, &payment).await.unwrap();
    matches!(settlement, Settlement::Sold { .. })
}
