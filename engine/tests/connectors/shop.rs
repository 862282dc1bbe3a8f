//! A Sluice cluster, and customers who buy, change their orders, pay, cancel and return.

use std::collections::HashSet;
use std::process::Command;
use std::sync::LazyLock;

use serde_json::{Value, json};
use sluice_client::shop::{ReleaseResult, Settlement};
use sluice_client::{
    BuyerKey, Cart, Client, ExtendOutcome, GroupSettings, ProductTerms, ReplaceOutcome,
    Replacement, Return, Shop, Start, TraceParent,
};
use sluice_launcher::cluster::{ClusterLaunch, LocalCluster};
use sluice_protocol::drops::{DropCalendar, DropChange, DropTerms, NEVER, OfferTerms};
use sluice_testkit::buying::hold;
use sluice_testkit::command::{json_lines, succeed};
use sluice_testkit::launch::cluster_launch;
use sluice_testkit::{TIMEOUT, http_request, memory_dir, wait_until};
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;

use crate::connector::{GROUP, binary};

/// After this time, the group removes a connector that is dead or paused.
pub(crate) const SESSION_MS: u32 = 1_000;

/// A careless collation, subject or routing key would confuse or split some of these.
const SKUS: [&str; 6] =
    ["SNK-AIR-42", "snk-air-42", "SNK-AIR-42.5", "Größe M/白", "TEE #1 *NEW*", "4006381333931"];
const USERS: [&str; 5] =
    ["ann@example.com", "Ann@example.com", "o'brien\\shop", "张伟", "8202450611648205453"];

/// Its holds expire at once.
const ABANDONED_SKU: &str = "CAP-RED";

/// The quota of each product in the drop, and the limit of each user. No visit reaches them.
const QUOTA: u64 = 500_000;
const LIMIT: u32 = 50_000;

/// The number of different visits. So many customers in a row cause each kind of event.
pub(crate) const HABITS: u64 = 8;

static RUNTIME: LazyLock<Runtime> =
    LazyLock::new(|| Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap());

pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
    RUNTIME.block_on(future)
}

pub(crate) struct BusyShop {
    pub(crate) client: Client,
    pub(crate) cluster: LocalCluster,
    customers: u64,
    has_drop: bool,
    visits: JoinSet<()>,
    _folder: TempDir,
}

impl BusyShop {
    pub(crate) async fn open(nodes: usize) -> Self {
        let folder = memory_dir();
        let launch = cluster_launch(folder.path(), nodes, &["--disk-free-min", "0"]);
        let launch = ClusterLaunch { binary: binary(), ..launch };
        let cluster = LocalCluster::start(&launch).await.unwrap();
        let builder = Client::builder().deadline(TIMEOUT / 2).connect_deadline(TIMEOUT / 2);
        let client = builder.connect(&cluster.url()).await.unwrap();
        // With so few attempts, a connector that takes an outage for a refusal makes dead letters.
        let settings = GroupSettings {
            session_timeout_ms: SESSION_MS,
            attempts_max: 2,
            retry_delay_ms: 50,
            ..GroupSettings::default()
        };
        assert!(client.put_group(GROUP, Start::Beginning, &settings).await.unwrap().is_done());
        assert!(client.accept_replacements(GROUP, true).await.unwrap().is_done());
        for (sku, hold_ms) in hold_times() {
            let terms = ProductTerms { hold_ms, ..ProductTerms::default() };
            assert!(client.put_product(sku, 1_000_000, terms).await.unwrap().is_done());
        }
        Self {
            client,
            cluster,
            customers: 0,
            has_drop: false,
            visits: JoinSet::new(),
            _folder: folder,
        }
    }

    /// Offers all products in a drop. Call it before the first customer comes.
    pub(crate) async fn begin_drop(&mut self) {
        let now_ms = self.client.product(ABANDONED_SKU).await.unwrap().unwrap().at.time_ms;
        let terms = DropTerms { limit: LIMIT, ..DropTerms::new(DropCalendar::once(now_ms, NEVER)) };
        let mut change = DropChange::from(terms);
        for (sku, hold_ms) in hold_times() {
            change
                .offers
                .push((sku.into(), Some(OfferTerms { hold_ms, ..OfferTerms::new(QUOTA) })));
        }
        self.client.drop_calls("friday").unwrap().change(0, &change).await.unwrap().unwrap();
        self.has_drop = true;
    }

    /// Lets customers in, one after the other. It does not wait for them.
    pub(crate) fn let_in(&mut self, customers: u64) {
        let (client, numbers) = (self.client.clone(), self.customers..self.customers + customers);
        self.customers = numbers.end;
        let visits = async move {
            for number in numbers {
                visit(&client, number).await;
            }
        };
        self.visits.spawn_on(visits, RUNTIME.handle());
    }

    /// Waits until all customers have left, and no more events can come. Returns the last sequence.
    pub(crate) fn settle(&mut self) -> u64 {
        while let Some(result) = block_on(self.visits.join_next()) {
            result.unwrap();
        }
        let held = || block_on(self.client.product(ABANDONED_SKU)).unwrap().unwrap().held;
        wait_until("the abandoned holds to expire", || held() == 0);
        self.last_sequence()
    }

    pub(crate) fn last_sequence(&self) -> u64 {
        block_on(self.client.stream_bounds()).unwrap().last
    }

    /// The connector has acknowledged all events up to this sequence.
    pub(crate) fn cursor(&self) -> u64 {
        block_on(self.client.group(GROUP)).unwrap().unwrap().cursor
    }

    pub(crate) fn dead_letters(&self) -> Vec<u64> {
        let letters = block_on(self.client.dead_letters(GROUP, 0)).unwrap().unwrap();
        letters.iter().map(|letter| letter.sequence).collect()
    }

    /// Holds a cart over HTTP, and returns the sequence of the event.
    pub(crate) fn click(&self, user: &str, note: &str, traceparent: &str) -> u64 {
        let address = self.cluster.node(1).process().unwrap().port_address("http");
        let items = json!([{ "product": SKUS[0], "quantity": 1 }]);
        let body = json!({ "user": user, "items": items, "note": note });
        let headers = [("Content-Type", "application/json"), ("traceparent", traceparent)];
        let request = format!("PUT /v1/carts/WEB-{} {body}", self.last_sequence());
        let text = http_request::send(address, None, &request, headers).text();
        let answer: Value = serde_json::from_str(&text).unwrap();
        answer["sequence"].as_str().unwrap_or_else(|| panic!("{text}")).parse().unwrap()
    }

    /// Runs `sluice …`, which must succeed, and returns the objects that it prints.
    pub(crate) fn command(&self, line: &str) -> Vec<Value> {
        let mut command = Command::new(binary());
        command.args(line.split_whitespace());
        command.args(["--server", &self.cluster.url(), "--deadline", "60s", "--json"]);
        json_lines(&succeed(&mut command))
    }

    /// All events. They must have each order that a customer was promised.
    pub(crate) fn events(&self) -> Vec<Value> {
        let events = self.command("tail --from beginning --no-follow");
        let names = events.iter().flat_map(|event| [&event["id"], &event["order"]]);
        let names: HashSet<&str> = names.filter_map(Value::as_str).collect();
        for number in 0..self.customers {
            let order = format!("{}#1", cart_name(number));
            assert!(names.contains(order.as_str()), "order {order} has no event");
        }
        for event in events.iter().filter(|event| event["kind"] == "reserved") {
            assert_eq!(event["drop"] == "friday", self.has_drop, "{event}");
        }
        events
    }
}

fn hold_times() -> impl Iterator<Item = (&'static str, u32)> {
    SKUS.into_iter().map(|sku| (sku, 3_600_000)).chain([(ABANDONED_SKU, 100)])
}

fn cart_name(customer: u64) -> String {
    format!("2026-{customer:06}")
}

async fn visit(client: &Client, number: u64) {
    let trace: TraceParent = format!("00-{:032x}-00f067aa0ba902b7-01", number + 1).parse().unwrap();
    let client = if number.is_multiple_of(3) { client.traced(trace) } else { client.clone() };
    let (habit, user) = (number % HABITS, USERS[number as usize % USERS.len()]);
    let sku = |nth: usize| SKUS[((number + number / HABITS) as usize + nth) % SKUS.len()];
    let (items, note) = match habit {
        0 => (vec![(sku(0), 1)], ""),
        1 => (vec![(ABANDONED_SKU, 1)], ""),
        2 => (vec![(sku(0), 1)], "Don't ring \"twice\"\n🎁"),
        _ => (vec![(sku(0), 2), (sku(1), 1)], ""),
    };
    let name = cart_name(number);
    let cart_of =
        |user: &str, items: &[_]| Cart::new(&name, user).items(items.to_vec()).with_note(note);
    let shop = Shop::new(client.clone());
    let mut held = hold(&client, &cart_of(user, &items)).await;
    let order = &*held.order.to_string();
    match habit {
        0 | 1 => return,
        3 => {
            let released = shop.release(Cart::new(&name, user)).await.unwrap();
            return assert!(matches!(released, ReleaseResult::Released { .. }), "{released:?}");
        }
        4 => held = hold(&client, &cart_of(user, &[(sku(1), 1), (sku(2), 3)])).await,
        5 => {
            let deadline_ms = held.deadline_ms + 1_000;
            let extended = client.extend_order(order, deadline_ms).await.unwrap();
            assert!(matches!(extended, ExtendOutcome::Held { .. }), "{extended:?}");
            held = hold(&client, &cart_of(&format!("account-{number}"), &items)).await;
        }
        _ => {}
    }
    // The first key comes after a sink has created its table.
    let card = BuyerKey::new(b"the secret of the shop", "card", user).unwrap();
    let keys = Vec::from_iter((number > HABITS && habit % 2 == 0).then_some(card));
    let settled = shop.settle_with_keys(held.reference, &format!("pay-{name}"), &keys).await;
    assert!(matches!(settled, Ok(Settlement::Sold { .. })), "{settled:?}");
    if habit >= 6 {
        let parcel = Return::new(order).with_id(format!("RMA-{number}").as_str()).item(sku(0), 1);
        let outcome = client.return_units(&parcel.user(user).write_off(habit == 7)).await.unwrap();
        assert!(outcome.is_done(), "{outcome:?}");
        let request = match habit {
            6 => Replacement::transfer(order, format!("friend-{number}")),
            _ => Replacement::exchange(order, [(sku(2), 1)]),
        };
        let request = request.item(sku(1), 1).with_id(format!("NEW-{number}"));
        let outcome = client.replace_order(&request).await.unwrap().outcome;
        // Some tests create further groups.
        let has_other_group =
            matches!(outcome, ReplaceOutcome::NotAccepted { group: Some(2..), .. });
        assert!(outcome.is_done() || has_other_group, "{outcome:?}");
    }
}
