//! Test fixture: a real server, a real PostgreSQL, a sink between them, and checks that both agree.
//!
//! Deliberately not here: the faults, which the tests inject.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::future::join_all;
use sluice_client::shop::{HoldResult, Settlement};
use sluice_client::{
    Cart, Client, ConsumerBuilder, Event, GroupSettings, ProductTerms, Reference, ReservationId,
    ReservationState, Shop,
};
use sluice_postgres::orders::{Order, OrderState, OrdersTable, TABLE_DEFAULT};
use sluice_postgres::reconcile::PostgresOrders;
use sluice_postgres::tokio_postgres::types::Type;
use sluice_postgres::tokio_postgres::{self, Transaction};
use sluice_postgres::{
    EventHandler, EventHandlerError, PostgresSink, PostgresSinkError, PostgresTarget, SinkCounts,
    SinkNotice, SinkTables, TableName,
};
use sluice_protocol::event::partition_of;
use sluice_sink::reconcile::database::{SavedOrders, SavedProgress};
use sluice_testkit::TestServer;
use sluice_testkit::{BackgroundTask, PostgresServer, TIMEOUT, until};

/// The consumer group of the sink.
pub(crate) const GROUP: &str = "orders";

/// The number of products for sale, enough to use many partitions.
pub(crate) const PRODUCTS: u64 = 24;

/// A product whose holds expire almost at once.
pub(crate) const EXPIRING_PRODUCT: u64 = 1_000;

/// Concurrent client calls.
const CALLS: usize = 400;

/// A server, a PostgreSQL and a client. Sell with [`Self::sell`], run a sink, and then call
/// [`Self::assert_orders_match`].
pub(crate) struct SinkFixture {
    _server: TestServer,
    pub(crate) postgres: PostgresServer,
    pub(crate) client: Client,
    pub(crate) reserved: Vec<ReservationId>,
    references: HashMap<ReservationId, Reference>,
}

impl SinkFixture {
    pub(crate) async fn open() -> Self {
        Self::open_with(PostgresServer::start()).await
    }

    pub(crate) async fn open_with(postgres: PostgresServer) -> Self {
        let server = TestServer::start();
        let client = Client::builder()
            .deadline(TIMEOUT / 2)
            .connect_deadline(TIMEOUT / 2)
            .connect(&server.url())
            .await
            .unwrap();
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
        let short_hold_terms = ProductTerms { hold_ms: 100, ..terms };
        assert!(
            client
                .put_product(EXPIRING_PRODUCT, 1_000_000, short_hold_terms)
                .await
                .unwrap()
                .is_done()
        );
        Self { _server: server, postgres, client, reserved: Vec::new(), references: HashMap::new() }
    }

    pub(crate) fn target(&self) -> PostgresTarget {
        self.postgres.url().parse().unwrap()
    }

    pub(crate) async fn hold(&mut self, product: u64, user: u64, quantity: u32) -> ReservationId {
        let (id, reference) = hold(&self.client, new_cart(user).item(product, quantity)).await;
        self.reserved.push(id);
        self.references.insert(id, reference);
        id
    }

    /// Sells an order that [`Self::hold`] has made.
    pub(crate) async fn pay(&self, id: ReservationId) {
        assert!(pay(&self.client, self.references[&id]).await);
    }

    /// Holds `count` carts. They are divided equally among four results: sold,
    /// cancelled, still held, and expired.
    pub(crate) async fn sell(&mut self, count: u64) {
        self.reserved.extend(sell(&self.client, count).await);
    }

    pub(crate) fn sink(&self) -> PostgresSink<AuditedOrdersTable> {
        self.sink_with(self.client.consume(GROUP))
    }

    /// Returns a sink with these settings of its consumer.
    pub(crate) fn sink_with(&self, consumer: ConsumerBuilder) -> PostgresSink<AuditedOrdersTable> {
        PostgresSink::new(consumer, self.target(), AuditedOrdersTable::default())
    }

    /// Returns a sink with this connection string.
    pub(crate) fn sink_at(&self, database: &str) -> PostgresSink<AuditedOrdersTable> {
        let consumer = self.client.consume(GROUP);
        PostgresSink::new(consumer, database.parse().unwrap(), AuditedOrdersTable::default())
    }

    pub(crate) async fn connect(&self) -> tokio_postgres::Client {
        self.target().connect().await.unwrap()
    }

    /// Waits until the group has acknowledged all events, and no expiry will add one. Returns the
    /// last sequence.
    pub(crate) async fn wait_until_caught_up(&self) -> u64 {
        let held = async || self.client.product(EXPIRING_PRODUCT).await.unwrap().unwrap().held;
        until("the short holds to expire", async || held().await == 0).await;
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let last = self.client.stream_bounds().await.unwrap().last;
            let group = self.client.group(GROUP).await.unwrap();
            if group.is_some_and(|group| group.cursor == last) {
                return last;
            }
            assert!(
                Instant::now() < deadline,
                "the group is at {group:?}, the last event is {last}"
            );
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Reads all orders from the database.
    pub(crate) async fn orders(&self) -> HashMap<ReservationId, Order> {
        let mut tables = saved_tables(self.connect().await);
        let mut sql = tables.read(TIMEOUT).await.unwrap();
        let mut stream = sql.orders("ORDER BY reservation");
        let (mut orders, mut before) = (HashMap::new(), None);
        while let Some(order) = stream.next().await {
            let (order, _) = order.unwrap();
            assert!(before < Some(order.reservation), "orders are sorted by id");
            before = Some(order.reservation);
            orders.insert(order.reservation, order);
        }
        orders
    }

    /// Checks that each reservation is one order, in the state that the server reports.
    pub(crate) async fn assert_orders_match(&self) {
        self.wait_until_caught_up().await;
        let orders = self.orders().await;
        assert_eq!(orders.len(), self.reserved.len(), "each reservation is one order");
        for id in &self.reserved {
            let on_server = self.client.reservation(*id).await.unwrap().unwrap();
            let order = &orders[id];
            let state = match order.state {
                OrderState::Held => ReservationState::Held,
                OrderState::Sold => ReservationState::Confirmed,
                OrderState::Cancelled => ReservationState::Cancelled,
                OrderState::Expired => ReservationState::Expired,
            };
            let in_table = (state, order.product, order.user, order.quantity, order.sequence);
            assert_eq!(
                in_table,
                (
                    on_server.state,
                    on_server.product,
                    on_server.user,
                    on_server.quantity.into(),
                    on_server.sequence
                )
            );
            let reason =
                (on_server.state == ReservationState::Cancelled).then_some(on_server.reason.into());
            assert_eq!(order.reason, reason, "{id}");
            assert!(
                on_server.deadline_ms == 0 || order.deadline_ms == Some(on_server.deadline_ms),
                "{id}"
            );
        }
    }

    /// Checks that each event has taken effect exactly once, and that the events of each partition
    /// were applied in order.
    pub(crate) async fn assert_each_event_applied_once(&self) {
        let last = self.wait_until_caught_up().await;
        let applied = self.applied_events().await;
        let mut sequences: Vec<u64> = applied.iter().map(|(sequence, _)| *sequence).collect();
        let mut last_sequences = [0; 64];
        for (sequence, product) in &applied {
            let previous = &mut last_sequences[partition_of((*product).into()) as usize];
            assert!(
                *previous < *sequence,
                "event {sequence} took effect after event {previous} of the same partition"
            );
            *previous = *sequence;
        }
        sequences.sort_unstable();
        assert!(
            sequences.iter().copied().eq(1..=last),
            "expected each of {last} events once, got {} events",
            applied.len()
        );
    }

    /// The sequence and product of each applied event, in the order in which they were applied.
    pub(crate) async fn applied_events(&self) -> Vec<(u64, u64)> {
        let select = "SELECT sequence, product::text FROM applied_events ORDER BY nth";
        let rows = self.connect().await.query(select, &[]).await.unwrap();
        let number = |row: &tokio_postgres::Row| row.get::<_, String>(1).parse().unwrap();
        rows.iter().map(|row| (row.get::<_, i64>(0) as u64, number(row))).collect()
    }

    /// The number of applied events. Creates the audit table if the sink has not started yet.
    pub(crate) async fn applied_event_count(&self) -> usize {
        let client = self.connect().await;
        create_audit_table(&client).await.unwrap();
        let row = client.query_one("SELECT count(*) FROM applied_events", &[]).await.unwrap();
        row.get::<_, i64>(0) as usize
    }

    /// Group settings with which an event becomes a dead letter after this many failed deliveries.
    /// Retries follow at once.
    pub(crate) fn group_settings(attempts_max: u32) -> GroupSettings {
        GroupSettings {
            attempts_max,
            retry_delay_ms: 1,
            retry_delay_ms_max: 1,
            ..GroupSettings::default()
        }
    }
}

/// A cart with a name that no other has.
fn new_cart(user: u64) -> Cart {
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
pub(crate) async fn pay(client: &Client, reference: Reference) -> bool {
    let payment = format!("pay-{reference}");
    let settlement = Shop::new(client.clone()).settle(reference, &payment).await.unwrap();
    matches!(settlement, Settlement::Sold { .. })
}

/// Implements [`SinkFixture::sell`]. Returns the ids of the reservations.
pub(crate) async fn sell(client: &Client, count: u64) -> Vec<ReservationId> {
    let mut sold = Vec::new();
    let all: Vec<u64> = (0..count).collect();
    for chunk in all.chunks(CALLS) {
        let orders = chunk.iter().map(|nth| async move {
            let product = if nth % 4 == 3 { EXPIRING_PRODUCT } else { 1 + nth % PRODUCTS };
            let cart = new_cart(*nth).item(product, 1 + (*nth % 3) as u32);
            let (id, reference) = hold(client, cart).await;
            match nth % 4 {
                0 => assert!(pay(client, reference).await),
                1 => drop(client.cancel(id, *nth as u32).await.unwrap()),
                _ => {}
            }
            id
        });
        sold.extend(join_all(orders).await);
    }
    sold
}

/// Writes orders, and also appends each applied event to an audit table. The audit table accepts
/// duplicates, so a test can find them.
#[derive(Default)]
pub(crate) struct AuditedOrdersTable {
    orders: OrdersTable,
}

/// Creates the audit table. An advisory lock prevents two sessions from creating it at the same
/// time.
pub(crate) async fn create_audit_table(
    client: &tokio_postgres::Client,
) -> Result<(), tokio_postgres::Error> {
    let table = "CREATE TABLE IF NOT EXISTS applied_events (nth bigserial, sequence bigint, product numeric(20))";
    client.batch_execute(&format!("SELECT pg_advisory_xact_lock(1); {table}")).await
}

impl EventHandler for AuditedOrdersTable {
    async fn prepare(&mut self, client: &tokio_postgres::Client) -> Result<(), EventHandlerError> {
        create_audit_table(client).await?;
        self.orders.prepare(client).await
    }

    async fn apply_with_texts(
        &mut self,
        transaction: &Transaction<'_>,
        events: &[(Event, &sluice_client::Texts)],
    ) -> Result<(), EventHandlerError> {
        self.orders.apply_with_texts(transaction, events).await?;
        append_to_audit_table(transaction, events).await
    }
}

pub(crate) fn without_texts(events: &[Event]) -> Vec<(Event, &'static sluice_client::Texts)> {
    static NONE: std::sync::LazyLock<sluice_client::Texts> =
        std::sync::LazyLock::new(Default::default);
    events.iter().map(|event| (*event, &*NONE)).collect()
}

/// Appends events to the audit table, in the order in which they are applied.
pub(crate) async fn append_to_audit_table(
    transaction: &Transaction<'_>,
    events: &[(Event, &sluice_client::Texts)],
) -> Result<(), EventHandlerError> {
    let sequences: Vec<i64> = events.iter().map(|(event, _)| event.sequence as i64).collect();
    let products: Vec<String> = events.iter().map(|(event, _)| event.product.to_string()).collect();
    let insert = "INSERT INTO applied_events (sequence, product) SELECT s, p::numeric FROM \
                  unnest($1::bigint[], $2::text[]) WITH ORDINALITY AS e(s, p, n) ORDER BY n";
    transaction
        .execute_typed(insert, &[(&sequences, Type::INT8_ARRAY), (&products, Type::TEXT_ARRAY)])
        .await?;
    Ok(())
}

/// Collects the reasons for which sinks have lost their connections.
#[derive(Default)]
pub(crate) struct LostConnections(Arc<Mutex<Vec<String>>>);

impl LostConnections {
    pub(crate) fn observer(&self) -> impl FnMut(&SinkNotice) + Send + use<> {
        let reasons = Arc::clone(&self.0);
        move |notice| {
            if let SinkNotice::ConnectionLost { reason } = notice {
                reasons.lock().unwrap().push(reason.clone());
            }
        }
    }

    /// Waits until a reason contains these words.
    pub(crate) async fn wait_for(&self, words: &str) {
        until(words, async || self.0.lock().unwrap().iter().any(|reason| reason.contains(words)))
            .await;
    }
}

/// Starts a sink in a separate task.
pub(crate) fn start<E: EventHandler + 'static>(
    sink: PostgresSink<E>,
) -> BackgroundTask<SinkCounts, PostgresSinkError> {
    BackgroundTask::start(|shutdown| sink.run(shutdown.requested()))
}

/// The default tables, as `sluice reconcile` reads them.
pub(crate) fn saved_tables(db: tokio_postgres::Client) -> PostgresOrders<tokio_postgres::Client> {
    PostgresOrders { db, tables: SinkTables::default(), orders: TableName::new(TABLE_DEFAULT) }
}

pub(crate) async fn saved_progress(db: tokio_postgres::Client) -> SavedProgress {
    let mut tables = saved_tables(db);
    let mut sql = tables.read(TIMEOUT).await.unwrap();
    sql.progress(GROUP).await.unwrap()
}
