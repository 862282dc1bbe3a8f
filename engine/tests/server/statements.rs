//! Requests the stock statement after each event from a real server, and compares it with a
//! statement that the test computes from the events. Covers restarts, snapshots and deleted events.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde_json::Value;
use sluice_client::statement::encoding::{self, StatementHeader};
use sluice_client::statement::{ProductTotals, StatementEntry, StatementTotals};
use sluice_client::{
    Client, Event, EventKind, ProductId, ProductTerms, ReservationState, Start, TermsChange,
};
use sluice_server::config::Config;
use sluice_server::http_client;
use sluice_server::node::Node;
use sluice_testkit::buying::{hold, hold_all, new_cart, pay};
use sluice_testkit::harness::run;
use sluice_testkit::local_config;

/// Longer than any of these tests needs. It only ends tests that hang.
const TIMEOUT: Duration = Duration::from_secs(60);

const TERMS: ProductTerms = ProductTerms {
    opens_ms: 0,
    closes_ms: 0,
    per_user_limit: 0,
    hold_ms: 600_000,
    unlimited: false,
};

pub fn start(dir: &Path, settings: &[(&str, &str)]) -> Node {
    let args = local_config(&dir.join("data"));
    let args = settings.iter().fold(args, |args, (key, value)| args.with(key, value));
    Node::start(&Config::load(&args).unwrap()).unwrap()
}

pub fn ops_address(node: &Node) -> String {
    node.ops_address().to_string()
}

/// Requests a path from the ops port, and returns the status and the whole body.
pub fn get(ops: &str, path: &str) -> (u16, Vec<u8>) {
    let (status, mut answer) = http_client::get_streaming(ops, path, TIMEOUT, TIMEOUT).unwrap();
    let mut body = Vec::new();
    answer.read_to_end(&mut body).unwrap();
    (status, body)
}

pub fn get_json(ops: &str, path: &str) -> (u16, Value) {
    let (status, body) = get(ops, path);
    (status, serde_json::from_slice(&body).unwrap())
}

fn read_statement(
    ops: &str,
    at: u64,
) -> (StatementHeader, StatementTotals, BTreeMap<u128, StatementEntry>) {
    let (status, body) = get(ops, &format!("/statement?at={at}"));
    assert_eq!(status, 200, "{}", String::from_utf8_lossy(&body));
    let mut entries = BTreeMap::new();
    let (header, totals, _) = encoding::read_statement(&body[..], |entry, _| {
        assert_eq!(entries.insert(entry.id.0, entry), None, "each reservation appears once");
    })
    .unwrap();
    (header, totals, entries)
}

/// Creates events of every kind, some of them in the same log entry.
async fn sell(client: &Client) {
    for product in 1..=3_u64 {
        let unlimited = product == 3;
        let stock = if unlimited { 0 } else { 100 };
        assert!(
            client
                .put_product(product, stock, ProductTerms { unlimited, ..TERMS })
                .await
                .unwrap()
                .is_done()
        );
    }
    assert!(client.restock(1_u64, 7).await.unwrap().is_done());
    assert!(client.write_off(2_u64, 3).await.unwrap().is_done());
    // Frames with several carts create several events with the same log index.
    let cart = |at: u32| new_cart(u64::from(1 + at % 3), u64::from(at % 5), 1 + at % 3);
    let carts: Vec<_> = (0..24).map(cart).collect();
    for (at, held) in hold_all(client, &carts).await.iter().enumerate() {
        match at % 4 {
            0 => _ = pay(client, held).await,
            1 => assert!(client.cancel(held.id, at as u32).await.unwrap().is_released()),
            _ => {}
        }
    }
    let limit = TermsChange { per_user_limit: Some(50), ..TermsChange::default() };
    assert!(client.change_terms(1_u64, limit).await.unwrap().is_done());
    assert!(client.seal(2_u64).await.unwrap().is_sealed());
}

/// Creates a hold that expires and is paid afterwards. Its units are taken from the free stock.
async fn pay_after_expiry(client: &Client, product: u64) {
    let short = ProductTerms { hold_ms: 1, ..TERMS };
    assert!(client.put_product(product, 10, short).await.unwrap().is_done());
    let held = hold(client, &new_cart(product, 1_u64, 2)).await;
    until_some(async || {
        let read = client.reservation(held.id).await.unwrap()?;
        (read.state == ReservationState::Expired && read.sequence > 0).then_some(())
    })
    .await;
    pay(client, &held).await;
}

async fn until_some<T>(mut poll: impl AsyncFnMut() -> Option<T>) -> T {
    let start_time = Instant::now();
    loop {
        if let Some(found) = poll().await {
            return found;
        }
        assert!(start_time.elapsed() < TIMEOUT, "the condition did not become true in time");
        tokio::task::yield_now().await;
    }
}

pub async fn all_events(client: &Client) -> Vec<Event> {
    let last = client.stream_bounds().await.unwrap().last;
    let mut tail = client.tail(Start::After(0)).await.unwrap();
    let mut events = Vec::new();
    while tail.last_sequence() < last {
        let read = tail.next(TIMEOUT).await.unwrap();
        assert_eq!(read.gap, None);
        events.extend(read.events);
    }
    events
}

/// A statement that the test computes from events.
#[derive(Default)]
struct ComputedStatement {
    products: BTreeMap<u64, ProductTotals>,
    entries: BTreeMap<u128, StatementEntry>,
}

impl ComputedStatement {
    fn apply(&mut self, event: &Event) {
        if event.kind == EventKind::Extended {
            self.entries.get_mut(&event.id.0).unwrap().detail = event.detail;
        }
        let product = self.products.entry(event.product.0).or_default();
        product.product = event.product;
        // `sell` and the sample checkout each create a product with unlimited stock.
        let limited = !matches!(event.product, ProductId(3 | 33));
        let units = event.quantity;
        let state = match event.kind {
            EventKind::Restocked => {
                product.stock += units;
                product.free += units;
                return;
            }
            EventKind::WrittenOff => {
                product.stock -= units;
                product.free -= units;
                return;
            }
            EventKind::Reserved => ReservationState::Held,
            EventKind::Confirmed => ReservationState::Confirmed,
            EventKind::Cancelled => ReservationState::Cancelled,
            EventKind::Expired => ReservationState::Expired,
            _ => return,
        };
        let previous = self.entries.get(&event.id.0).copied();
        if let Some(previous) = previous {
            product.hash = product.hash.wrapping_sub(previous.hash_share());
        }
        match previous.map(|previous| previous.state) {
            Some(ReservationState::Held) => product.held -= units,
            _ if limited => product.free -= units,
            _ => {}
        }
        match state {
            ReservationState::Held => product.held += units,
            ReservationState::Confirmed => product.sold += units,
            _ if limited => product.free += units,
            _ => {}
        }
        let detail = match state {
            ReservationState::Held | ReservationState::Cancelled => event.detail,
            ReservationState::Confirmed => event.time_ms,
            _ => 0,
        };
        let entry = StatementEntry {
            id: event.id,
            product: event.product,
            user: event.user,
            quantity: units as u32,
            state,
            sequence: event.sequence,
            detail,
        };
        product.hash = product.hash.wrapping_add(entry.hash_share());
        self.entries.insert(event.id.0, entry);
    }

    fn totals(&self) -> StatementTotals {
        let live = self.entries.values().filter(|entry| entry.is_live()).count() as u64;
        StatementTotals {
            live_reservations: live,
            products: self.products.values().copied().collect(),
        }
    }
}

/// Requests the statement as of every sequence, and compares it with the sum of the events.
pub fn check_statements(ops: &str, events: &[impl Into<Event> + Copy]) {
    let events: Vec<Event> = events.iter().map(|event| (*event).into()).collect();
    let mut expected = ComputedStatement::default();
    for at in 0..=events.len() as u64 {
        if at > 0 {
            expected.apply(&events[at as usize - 1]);
        }
        let (header, totals, entries) = read_statement(ops, at);
        assert_eq!(header.sequence, at);
        let event = at.checked_sub(1).map(|at| &events[at as usize]);
        let position = event.map_or((0, 0), |event| (event.index, event.time_ms));
        assert_eq!((header.index, header.time_ms), position, "as of {at}");
        assert_eq!(totals, expected.totals(), "as of {at}");
        let live = |all: &BTreeMap<u128, StatementEntry>| -> Vec<StatementEntry> {
            all.values().filter(|entry| entry.is_live()).copied().collect()
        };
        assert_eq!(live(&entries), live(&expected.entries), "as of {at}");
        for (id, entry) in &expected.entries {
            assert_eq!(entries.get(id), Some(entry), "as of {at}");
        }
        let (status, digest) = get_json(ops, &format!("/digest?at={at}"));
        assert_eq!(
            (status, &digest["hash"]),
            (200, &Value::from(format!("{:032x}", totals.hash())))
        );
    }
}

#[test]
fn the_statement_as_of_any_sequence_equals_the_sum_of_the_events_before_it() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = start(dir.path(), &[]);
    let first = run(async {
        let client = Client::connect(&format!("sluice://{}", node.address())).await.unwrap();
        sell(&client).await;
        pay_after_expiry(&client, 4).await;
        all_events(&client).await
    });
    assert!(
        first.windows(2).any(|pair| pair[0].index == pair[1].index),
        "no log entry has created two events"
    );
    check_statements(&ops_address(&node), &first);

    // The restart writes a snapshot. Statements before it are computed from events only, and later
    // ones start from the snapshot.
    node.stop();
    node = start(dir.path(), &[]);
    let all = run(async {
        let client = Client::connect(&format!("sluice://{}", node.address())).await.unwrap();
        pay_after_expiry(&client, 5).await;
        for _ in 0..10 {
            hold(&client, &new_cart(1_u64, 9_u64, 1)).await;
        }
        all_events(&client).await
    });
    assert_eq!(all[..first.len()], first[..], "old events do not change");
    check_statements(&ops_address(&node), &all);
    node.stop();
}

#[test]
fn a_sequence_whose_events_are_deleted_is_refused_with_the_lowest_available_one() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(dir.path(), &[]);
    let connect =
        async |node: &Node| Client::connect(&format!("sluice://{}", node.address())).await.unwrap();
    let first = run(async {
        let client = connect(&node).await;
        sell(&client).await;
        all_events(&client).await
    });
    node.stop();
    for file in events_in(dir.path()) {
        std::fs::remove_file(file).unwrap();
    }
    let node = start(dir.path(), &[]);
    let snapshot = first.len() as u64;
    let more = run(async {
        let client = connect(&node).await;
        for _ in 0..5 {
            hold(&client, &new_cart(1_u64, 9_u64, 1)).await;
        }
        client.stream_bounds().await.unwrap().last
    });
    assert_eq!(more, snapshot + 5);
    // Before the first event, the statement is empty.
    assert_eq!(read_statement(&ops_address(&node), 0).1, StatementTotals::default());
    for at in [1, snapshot - 1] {
        let (status, body) = get_json(&ops_address(&node), &format!("/statement?at={at}"));
        assert_eq!((status, &body["code"]), (410, &"not_retained".into()), "{body}");
        assert_eq!(body["lowest_available"], snapshot, "{body}");
    }
    for at in snapshot..=more {
        assert_eq!(read_statement(&ops_address(&node), at).0.sequence, at);
    }
    node.stop();
}

pub fn events_in(dir: &Path) -> Vec<PathBuf> {
    let files =
        std::fs::read_dir(dir.join("data/events")).unwrap().map(|item| item.unwrap().path());
    files.collect()
}

#[test]
fn a_future_sequence_is_awaited_until_the_timeout() {
    let dir = tempfile::tempdir().unwrap();
    // `ops.request_timeout` must not end a request whose `wait_ms` is longer.
    let node = start(dir.path(), &[("ops.request_timeout", "100ms")]);
    let address = ops_address(&node);
    let (status, body) = get_json(&address, "/digest?at=3&wait_ms=300");
    assert_eq!(
        (status, &body["code"], &body["current_sequence"]),
        (503, &"not_reached".into(), &0.into()),
        "{body}"
    );
    let waiting = std::thread::spawn({
        let address = address.clone();
        move || get(&address, "/digest?at=3&wait_ms=60000")
    });
    run(async {
        let client = Client::connect(&format!("sluice://{}", node.address())).await.unwrap();
        assert!(client.put_product(1_u64, 5, TERMS).await.unwrap().is_done());
        for user in 1..=2_u64 {
            hold(&client, &new_cart(1_u64, user, 2)).await;
        }
    });
    let (status, body) = waiting.join().unwrap();
    let digest: Value = serde_json::from_slice(&body).unwrap();
    assert_eq!(
        (status, &digest["sequence"], &digest["totals"]["held"]),
        (200, &3.into(), &2.into())
    );
    node.stop();
}

#[test]
fn one_statement_is_computed_at_a_time_and_a_closed_connection_frees_the_slot() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(dir.path(), &[]);
    let address = ops_address(&node);
    let waiting = std::net::TcpStream::connect(&address).unwrap();
    std::io::Write::write_all(
        &mut &waiting,
        b"GET /statement?at=99&wait_ms=600000 HTTP/1.0\r\n\r\n",
    )
    .unwrap();
    let start_time = Instant::now();
    while get(&address, "/digest").0 != 503 {
        assert!(start_time.elapsed() < TIMEOUT, "the slot was never reserved");
    }
    assert_eq!(
        http_client::get(&address, "/healthz", TIMEOUT).unwrap().0,
        200,
        "the health check is answered in the meantime"
    );
    drop(waiting);
    while get(&address, "/digest").0 != 200 {
        assert!(start_time.elapsed() < TIMEOUT, "the slot was never released");
    }
    // A node stops without waiting for pending requests.
    let waiting = std::net::TcpStream::connect(&address).unwrap();
    std::io::Write::write_all(
        &mut &waiting,
        b"GET /statement?at=99&wait_ms=600000 HTTP/1.0\r\n\r\n",
    )
    .unwrap();
    while get(&address, "/digest").0 != 503 {
        assert!(start_time.elapsed() < TIMEOUT, "the slot was never reserved");
    }
    node.stop();
}

#[test]
fn invalid_parameters_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(dir.path(), &[]);
    for path in ["/statement?at=x", "/digest?at=-1", "/statement?product=1", "/digest?since=3"] {
        assert_eq!(get_json(&ops_address(&node), path).0, 400, "{path}");
    }
    node.stop();
}
