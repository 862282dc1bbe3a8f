//! Kills servers, the PostgreSQL sink, the NATS relay, the database and the broker in turns during
//! a sale, a hundred times. Afterwards there must be one order for each reservation and one message
//! for each event. Both must agree with the servers and with the answers that clients received.
//!
//! Each run uses a new seed. SLUICE_TEST_SEED repeats a run, as far as the timing of the machine
//! allows. SLUICE_TEST_KILLS sets the number of kills.

use std::cell::Cell;
use std::collections::{BTreeMap, HashMap};
use std::env;
use std::rc::Rc;
use std::time::Duration;

use async_nats::jetstream;
use futures_util::StreamExt;
use sluice_client::{
    CancelOutcome, Client, ConfirmOutcome, EventKind, GroupSettings, ProductId, ProductTerms,
    ReservationId, ReserveOutcome, Start, UserId,
};
use sluice_postgres::orders::{Order, OrderState, TABLE_DEFAULT};
use sluice_postgres::{SinkTables, TableName, snapshot, tokio_postgres};
use sluice_testkit::{NatsServer, PostgresServer};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, spawn_local};

use crate::harness::command_process::CommandProcess;
use crate::harness::consumer::{
    EventsBySequence, assert_events_match_stock, consume_with_new_group,
};
use crate::harness::{ClusterHarness, SeededRng, run, seed};

/// Default number of kills.
const KILLS: u64 = 100;
const KILLS_VARIABLE: &str = "SLUICE_TEST_KILLS";

/// The smallest allowed interval between snapshots, so that some kills happen while a snapshot is
/// written.
const FLAGS: [&str; 2] = ["--snapshot-every-bytes", "1MiB"];

/// Number of concurrent clients.
const BUYERS: u64 = 12;

/// Before each kill, and again before the restart, the test waits for a random number of answers.
/// This is the maximum. Each call of `buy` counts as one answer.
const ANSWERS_MAX: u64 = 400;

/// The consumer groups of the sink and the relay. If one of them lags by `LAG_MAX` events or
/// more, the server answers `Queueing` to new reservations.
const ORDERS: &str = sluice_postgres::GROUP_DEFAULT;
const RELAY: &str = "relay-nats";
const LAG_MAX: u64 = 20_000;

/// Session timeout, after which the group removes a killed member.
const SESSION_MS: u32 = 1_000;

/// The products: stock, limit for each user, and hold time. The first two sell out repeatedly.
const PRODUCTS: [(u64, u32, u32); 3] = [(300, 3, 400), (40, 0, 200), (10_000_000, 0, 600_000)];
const USERS: u64 = 500;

/// The reason code of cancellations. Its value does not matter.
const REASON: u32 = 7;

/// Interval between checks of a condition.
const POLL: Duration = Duration::from_millis(5);

/// Longer than any step needs. It only ends tests that hang.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The process to kill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Victim {
    PostgresSink,
    Relay,
    Leader,
    Follower,
    Database,
    Broker,
}

const VICTIMS: [Victim; 6] = [
    Victim::PostgresSink,
    Victim::Leader,
    Victim::Relay,
    Victim::Database,
    Victim::Follower,
    Victim::Broker,
];

/// All processes that can be killed.
struct KillScenario {
    harness: ClusterHarness,
    database: PostgresServer,
    broker: NatsServer,
    postgres_sink: CommandProcess,
    relay: CommandProcess,
    client: Client,
}

impl KillScenario {
    async fn start() -> Self {
        let harness = ClusterHarness::start(seed(), &FLAGS).await;
        let client = harness.client().await;
        let settings = GroupSettings {
            session_timeout_ms: SESSION_MS,
            admission_lag_max: LAG_MAX,
            ..GroupSettings::default()
        };
        for group in [ORDERS, RELAY] {
            let put = client.put_group(group, Start::Beginning, &settings).await.unwrap();
            assert!(put.is_done(), "{put:?}");
        }
        for (number, (stock, per_user_limit, hold_ms)) in (1..).zip(PRODUCTS) {
            let terms = ProductTerms {
                opens_ms: 0,
                closes_ms: 0,
                per_user_limit,
                hold_ms,
                unlimited: false,
            };
            assert!(client.put_product(ProductId(number), stock, terms).await.unwrap().is_done());
        }
        let (database, broker) = (PostgresServer::start(), NatsServer::start());
        let log = |name: &str| harness.dir.path().join(name);
        let postgres_sink =
            ["postgres-sink", "--postgres", &database.url(), "--server", &harness.url];
        let postgres_sink = CommandProcess::start(&postgres_sink, &log("postgres-sink.log"));
        let relay = ["relay", "--nats", &broker.url(), "--server", &harness.url];
        let relay = CommandProcess::start(&relay, &log("relay.log"));
        Self { harness, database, broker, postgres_sink, relay, client }
    }

    fn log_output(&self) -> String {
        format!(
            "{}\n{}\n{}",
            self.harness.log_output(),
            self.postgres_sink.log_output(),
            self.relay.log_output()
        )
    }

    /// Waits until a group has acknowledged all events up to a sequence. A relay without atomic
    /// batches is slow, so only a standstill ends the wait.
    async fn wait_for_group(&self, group: &str, upto: u64) {
        let mut cursor = 0;
        while cursor < upto {
            let progress = async {
                loop {
                    match self.client.group(group).await.map(|now| now.unwrap().cursor) {
                        Ok(now) if now > cursor => return now,
                        _ => tokio::time::sleep(POLL).await,
                    }
                }
            };
            let Ok(now) = tokio::time::timeout(TIMEOUT, progress).await else {
                panic!("{group} has not reached event {upto}\n{}", self.log_output());
            };
            cursor = now;
        }
    }

    /// Waits until `victim` has recovered from its previous kill, so that the next kill interrupts
    /// a working process. `upto` is the sequence of the last event at its previous restart. It has
    /// recovered when the consumer group that depends on it has acknowledged all events up to
    /// `upto`. Does not wait if `victim` is a Sluice node.
    async fn wait_for_progress(&self, victim: Victim, upto: u64) {
        match victim {
            Victim::PostgresSink | Victim::Database => self.wait_for_group(ORDERS, upto).await,
            Victim::Relay | Victim::Broker => self.wait_for_group(RELAY, upto).await,
            Victim::Leader | Victim::Follower => {}
        }
    }

    /// Kills a process, lets the others continue for a while, and starts it again.
    async fn kill(&mut self, victim: Victim, buyers: &Buyers) {
        let answers_while_down = self.harness.rng.below(ANSWERS_MAX);
        match victim {
            Victim::PostgresSink => self.postgres_sink.kill(),
            Victim::Relay => self.relay.kill(),
            Victim::Database => self.database.kill(),
            Victim::Broker => self.broker.kill(),
            Victim::Leader | Victim::Follower => {
                let leader = self.harness.leader().await;
                let node = if victim == Victim::Leader { leader } else { 1 + leader % 3 };
                self.harness.kill(node);
                self.harness
                    .wait(
                        "answers of the two other nodes",
                        buyers.wait_for_answers(answers_while_down),
                    )
                    .await;
                self.harness.restart(node).await;
                return;
            }
        }
        self.harness
            .wait("answers while a process is down", buyers.wait_for_answers(answers_while_down))
            .await;
        match victim {
            Victim::PostgresSink => self.postgres_sink.restart(),
            Victim::Relay => self.relay.restart(),
            Victim::Database => self.database.restart(),
            _ => self.broker.restart(),
        }
    }
}

/// The last answer for each reservation.
type LastAnswers = HashMap<ReservationId, OrderState>;

/// Clients that reserve units, and then confirm, cancel or ignore them.
struct Buyers {
    answer_count: Rc<Cell<u64>>,
    answered: Rc<Notify>,
    stopping: Rc<Cell<bool>>,
    tasks: Vec<JoinHandle<LastAnswers>>,
}

impl Buyers {
    fn start(client: &Client, rng: &SeededRng) -> Self {
        let (answer_count, answered, stopping) =
            <(Rc<Cell<u64>>, Rc<Notify>, Rc<Cell<bool>>)>::default();
        let buyer = |_| {
            let (client, rng) = (client.clone(), SeededRng::new(rng.next()));
            let (answer_count, answered, stopping) =
                (Rc::clone(&answer_count), Rc::clone(&answered), Rc::clone(&stopping));
            spawn_local(async move {
                let mut last_answers = LastAnswers::new();
                while !stopping.get() {
                    buy(&client, &rng, &mut last_answers).await;
                    answer_count.set(answer_count.get() + 1);
                    answered.notify_waiters();
                }
                last_answers
            })
        };
        let tasks = (0..BUYERS).map(buyer).collect();
        Self { answer_count, answered, stopping, tasks }
    }

    /// Waits for this many further answers.
    async fn wait_for_answers(&self, more: u64) {
        let target = self.answer_count.get() + more;
        while self.answer_count.get() < target {
            self.answered.notified().await;
        }
    }

    async fn finish(self) -> LastAnswers {
        self.stopping.set(true);
        let mut last_answers = LastAnswers::new();
        for task in self.tasks {
            last_answers.extend(task.await.unwrap());
        }
        last_answers
    }
}

/// Runs one purchase until it ends or a request fails. A missing answer is not recorded.
async fn buy(client: &Client, rng: &SeededRng, last_answers: &mut LastAnswers) {
    let product = ProductId(1 + rng.below(PRODUCTS.len() as u64));
    let reserved =
        client.reserve(product, UserId(1 + rng.below(USERS)), 1 + rng.below(2) as u32).await;
    let Ok(ReserveOutcome::Reserved { id, .. }) = reserved else {
        // The server refused the reservation or answered `Queueing`. The client waits before its
        // next attempt.
        return tokio::time::sleep(POLL).await;
    };
    last_answers.insert(id, OrderState::Held);
    match rng.below(4) {
        0 | 1 => {
            if let Ok(ConfirmOutcome::Confirmed { .. }) = client.confirm(id).await {
                last_answers.insert(id, OrderState::Sold);
            }
        }
        2 => {
            if let Ok(CancelOutcome::Cancelled { .. }) = client.cancel(id, REASON).await {
                last_answers.insert(id, OrderState::Cancelled);
            }
        }
        _ => {}
    }
}

#[test]
#[ignore = "needs PostgreSQL and NATS: apt-get install --no-install-recommends postgresql nats-server"]
fn kills_leave_one_order_for_each_reservation_and_one_message_for_each_event() {
    run(async {
        let kills = env::var(KILLS_VARIABLE).map_or(KILLS, |kills| kills.parse().unwrap());
        let mut scenario = KillScenario::start().await;
        let buyers = Buyers::start(&scenario.harness.client().await, &scenario.harness.rng);
        let mut last_event_at_kill = HashMap::new();
        for nth in 0..kills {
            let victim = VICTIMS[(nth % VICTIMS.len() as u64) as usize];
            scenario
                .wait_for_progress(victim, last_event_at_kill.get(&victim).copied().unwrap_or(1))
                .await;
            let before = buyers.wait_for_answers(1 + scenario.harness.rng.below(ANSWERS_MAX));
            scenario.harness.wait("answers", before).await;
            scenario.kill(victim, &buyers).await;
            let last = scenario.client.stream_bounds().await.unwrap().last;
            last_event_at_kill.insert(victim, last);
            eprintln!("kill {} of {kills}: {victim:?}, {last} events so far", nth + 1);
        }
        let last_answers = buyers.finish().await;
        // Waits until all short holds have expired, so that no further events are created.
        let short_holds_ms =
            PRODUCTS.map(|(_, _, hold_ms)| u64::from(hold_ms)).into_iter().filter(|ms| *ms < 1_000);
        tokio::time::sleep(Duration::from_millis(2 * short_holds_ms.max().unwrap())).await;
        let last = scenario.client.stream_bounds().await.unwrap().last;
        scenario.wait_for_group(ORDERS, last).await;
        scenario.wait_for_group(RELAY, last).await;
        scenario.postgres_sink.stop();
        scenario.relay.stop();

        let events = consume_with_new_group(&scenario.client, "truth", last).await;
        let mut stock = Vec::new();
        for number in 1..=PRODUCTS.len() as u64 {
            stock.extend(scenario.client.product(ProductId(number)).await.unwrap());
        }
        assert_events_match_stock(&events, last, &stock);
        let orders = orders(&scenario.database).await;
        assert_eq!(orders.len(), orders_from_events(&events).len(), "orders");
        for (id, order) in orders_from_events(&events) {
            assert_eq!(orders.get(&id), Some(&order), "{id}\n{}", scenario.log_output());
        }
        assert_orders_match_answers(&last_answers, &orders);
        assert_stream_has_each_event_once(&scenario.broker, &events).await;
        eprintln!("{last} events, {} orders, {kills} kills", orders.len());
    });
}

/// Checks that each order has the state of the last answer, or a later one.
fn assert_orders_match_answers(
    last_answers: &LastAnswers,
    orders: &BTreeMap<ReservationId, Order>,
) {
    for (id, state) in last_answers {
        let now = orders.get(id).map(|order| order.state);
        let is_correct = match state {
            OrderState::Held => now.is_some(),
            ended => now == Some(*ended),
        };
        assert!(is_correct, "the client was told that {id} is {state}, but it is {now:?}");
    }
}

/// Computes the orders from the events.
fn orders_from_events(events: &EventsBySequence) -> BTreeMap<ReservationId, Order> {
    let mut orders: BTreeMap<ReservationId, Order> = BTreeMap::new();
    for event in events.values() {
        let state = match event.kind {
            EventKind::Reserved => OrderState::Held,
            EventKind::Confirmed => OrderState::Sold,
            EventKind::Cancelled => OrderState::Cancelled,
            EventKind::Expired => OrderState::Expired,
            _ => continue,
        };
        let order = orders.entry(event.id).or_insert(Order {
            reservation: event.id,
            product: event.product,
            user: event.user,
            quantity: event.quantity,
            state,
            reason: None,
            deadline_ms: Some(event.detail),
            sequence: event.sequence,
            reserved_ms: Some(event.time_ms),
            updated_ms: event.time_ms,
        });
        order.state = state;
        order.reason = (state == OrderState::Cancelled).then_some(event.detail);
        order.sequence = event.sequence;
        order.updated_ms = event.time_ms;
    }
    orders
}

/// Reads the orders from the database.
async fn orders(database: &PostgresServer) -> BTreeMap<ReservationId, Order> {
    let (mut client, connection) =
        tokio_postgres::connect(&database.url(), tokio_postgres::NoTls).await.unwrap();
    let connection = spawn_local(connection);
    let (tables, table) = (SinkTables::default(), TableName::new(TABLE_DEFAULT));
    let snapshot = snapshot::read_snapshot(&mut client, &tables, &table, ORDERS).await.unwrap();
    assert_eq!((snapshot.gaps.len(), snapshot.skipped.len()), (0, 0));
    let mut rows = snapshot.orders().await.unwrap();
    let mut orders = BTreeMap::new();
    while let Some(order) = rows.next().await {
        let order = order.unwrap();
        assert_eq!(orders.insert(order.reservation, order), None);
    }
    connection.abort();
    orders
}

/// Checks that the NATS stream contains each event once and in order.
async fn assert_stream_has_each_event_once(broker: &NatsServer, events: &EventsBySequence) {
    let context = jetstream::new(async_nats::connect(broker.url()).await.unwrap());
    let stream = context.get_stream("SLUICE").await.unwrap();
    let ordered = jetstream::consumer::pull::OrderedConfig::default();
    let mut messages = stream.create_consumer(ordered).await.unwrap().messages().await.unwrap();
    assert_eq!(stream.cached_info().state.messages, events.len() as u64, "messages");
    for event in events.values() {
        let message = messages.next().await.unwrap().unwrap();
        let json: serde_json::Value = serde_json::from_slice(&message.payload).unwrap();
        let numbers = ["sequence", "product"].map(|name| json[name].as_u64().unwrap());
        assert_eq!(numbers, [event.sequence, event.product.0], "{json}");
        assert_eq!(json["id"].as_str(), (event.id.0 != 0).then(|| event.id.to_string()).as_deref());
    }
}
