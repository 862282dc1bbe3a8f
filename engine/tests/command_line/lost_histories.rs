//! Recovers from generated histories: random requests of all kinds, a backup at one point, a copy
//! of the order table from another, a loss, and the documented steps.
//!
//! The lost data directory then runs again as a *twin*. Both nodes get each earlier request once
//! more, and then new ones, and must give the same answers. So no unit is sold twice, and no limit
//! is exceeded. At the end, the table must equal the recovered ledger.

use std::path::PathBuf;

use fastrand::Rng;
use serde_json::{Value, json};
use sluice_testkit::command::{run_sluice_text, sluice_command, succeed};
use sluice_testkit::process::ServingProcess;
use sluice_testkit::wait_for;

use crate::disaster::DisasterDrill;
use crate::order_store::{OrderStore, StoreServer};

const PRODUCTS: [&str; 5] = ["PHONE", "CASE", "KIT", "CAP", "7"];
const USERS: [&str; 4] = ["ann", "bob@example.com", "12", "dee"];
const REQUESTS: usize = 60;

/// An order that the shop has got.
struct KnownOrder {
    cart: String,
    id: String,
    user: &'static str,
    reference: String,
}

struct RandomShop {
    random: Rng,
    orders: Vec<KnownOrder>,
    last_id: u32,
    /// The requests that have taken effect, and whose repeats must not.
    done: Vec<String>,
    /// For the files of drops.
    folder: PathBuf,
}

impl RandomShop {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.random.usize(..choices.len())]
    }

    fn new_id(&mut self) -> String {
        self.last_id += 1;
        format!("id-{}", self.last_id)
    }

    fn items(&mut self) -> String {
        let count = self.pick(&[1, 1, 2]);
        let items =
            (0..count).map(|_| format!("{}={}", self.pick(&PRODUCTS), self.pick(&[1, 1, 2])));
        items.collect::<Vec<_>>().join(" ")
    }

    fn new_order(&mut self) -> String {
        let (cart, items, user) = (self.new_id(), self.items(), self.pick(&USERS));
        match self.random.u8(..5) {
            0..2 => format!("buy {cart} {items} --user {user}"),
            2..4 => format!("cart hold {cart} {items} --user {user}"),
            _ => format!("cart hold {cart} {items} --user {user} --hold 1ms"),
        }
    }

    fn follow_up(&mut self) -> String {
        let position = self.random.usize(self.orders.len().saturating_sub(5)..self.orders.len());
        let (new_id, items) = (self.new_id(), self.items());
        let KnownOrder { cart, id, user, .. } = &self.orders[position];
        match self.random.u8(..9) {
            // Without a complete record, only staff can let the ledger decide an earlier reference.
            0..3 => format!("pay {cart} --anew"),
            3 => format!("cancel {id} --reason 5"),
            4 => format!("extend {id} --until +20m"),
            5 => format!("cart hold {cart} {items} --user {user}"),
            6 => format!("return {id} --user {user} --id {new_id} --write-off --keep-limit"),
            _ => format!("return {id} --user {user} --id {new_id}"),
        }
    }

    /// Applies a file with these lines, whatever staff or an earlier file have said.
    fn apply(&mut self, drop: &str, lines: &str) -> String {
        let file = self.folder.join(format!("{drop}.toml"));
        std::fs::write(&file, format!("drop = '{drop}'\nopens = '2026-01-01T00:00Z'\n{lines}"))
            .unwrap();
        println!("{lines}");
        format!("apply {} --yes --overwrite", file.display())
    }

    fn operator_request(&mut self) -> String {
        let (product, id) = (self.pick(&PRODUCTS), self.new_id());
        let (units, limit) = (self.random.u8(1..8), self.pick(&[1, 2, 4]));
        let drop = self.pick(&["drop", "drop", "week"]);
        match self.random.u8(..19) {
            0..3 => format!("product put {} --stock 9 --reuse-name", self.pick(&["KIT", "CAP"])),
            3 => "product put 7 --stock 6".to_owned(),
            4 => format!("product put {product} --keep-stock --per-user-limit {limit}"),
            5 | 6 => {
                let parts = self.pick(&["PHONE = 1, CASE = 2", "CASE = 1", ""]);
                self.apply(drop, &format!("products.KIT.contains = {{ {parts} }}"))
            }
            7 => format!("product restock {product} {units} --id {id}"),
            8 => format!("product write-off {product} 1 --id {id}"),
            9 => format!("product count {product} {units} --id {id} --taken-at now"),
            10 => self.apply(drop, &format!("products.{product}.quota = {units}")),
            11 => self.apply(drop, &format!("products.{product} = {{}}")) + " --prune",
            12 => self.apply(drop, &format!("limit = {limit}\nproducts.{product} = {{}}")),
            13 => format!("drop {} {drop}", self.pick(&["pause", "resume"])),
            14 => "ban add dee".to_owned(),
            15 => "ban remove dee".to_owned(),
            16 => {
                let tier = self.apply(drop, &format!("products.{product}.tiers.1.limit = {limit}"));
                format!("{tier};product returns {product} --period 9d")
            }
            17 => format!("product seal {product} --yes"),
            _ => format!("product retire {} --yes", self.pick(&["CAP", "KIT"])),
        }
    }

    /// Sends one random request, and returns it with its answer.
    fn step(&mut self, node: &ServingProcess, is_recovered: bool) -> (String, Value) {
        let lines = match self.random.u8(..10) {
            0..4 if !is_recovered => self.operator_request(),
            4..7 if !self.orders.is_empty() => self.follow_up(),
            _ => self.new_order(),
        };
        let mut last = Value::Null;
        for line in lines.split(';') {
            let (exit, output) = node.run_command(line);
            println!("{line}: {}", output["outcome"]);
            assert!(
                exit <= 2
                    && output["error"] != "usage"
                    && output["outcome"] != "confirmation_required",
                "{line}: {output}"
            );
            if exit == 0 {
                self.remember(line, &output);
            }
            last = output;
        }
        (lines, last)
    }

    fn remember(&mut self, line: &str, output: &Value) {
        let text = |name: &str| output[name].as_str().map(str::to_owned);
        if line.starts_with("cancel") || line.contains("--id") {
            self.done.push(line.to_owned());
        }
        let (Some(id), Some(reference)) = (text("order"), text("reference")) else { return };
        if output["outcome"] == "sold" {
            self.done.push(format!("payment settle {reference} {}", text("payment").unwrap()));
        }
        let Some(user) = USERS.into_iter().find(|it| line.contains(&format!("--user {it}"))) else {
            return;
        };
        let cart = id.rsplit_once('#').unwrap().0.to_owned();
        self.orders.retain(|order| order.id != id);
        self.orders.push(KnownOrder { cart, id, user, reference });
    }
}

/// When the copies are made, as the number of requests before them.
#[derive(Clone, Copy, Debug)]
struct CopyPoints {
    backup: usize,
    table: usize,
}

impl CopyPoints {
    fn new(seed: u64, random: &mut Rng) -> Self {
        let (backup, table) = (random.usize(..REQUESTS), random.usize(..REQUESTS));
        match seed % 4 {
            0 => Self { backup, table: REQUESTS },
            1 => Self { backup: REQUESTS, table },
            _ => Self { backup, table },
        }
    }
}

fn administer(store: &OrderStore, sql: &str) {
    let StoreServer::Postgres(server) = &store.server else { panic!("not PostgreSQL") };
    server.sql(sql);
}

/// Sends the history, and loses the node. Its directory stays as `twin`.
fn live_and_lose(drill: &mut DisasterDrill<'_>, shop: &mut RandomShop, points: CopyPoints) {
    drill.ok("product put PHONE --keep-stock --per-user-limit 4; product put CASE --stock 30");
    drill.ok("product put CAP --stock 5");
    drill.ok(&shop.apply("drop", "products.CASE = {}"));
    drill.assert_equal();
    for number in 0..=REQUESTS {
        if number == REQUESTS {
            // Each short hold has its event after this entry.
            drill.ok("product put LAST --stock 1");
        }
        if number == points.table {
            drill.drain_and_stop_sink();
            administer(drill.store, "CREATE DATABASE dump TEMPLATE shop1");
            drill.start_sink();
        }
        if number == points.backup {
            drill.assert_equal();
            drill.back_up();
        }
        if number < REQUESTS {
            shop.step(&drill.node, false);
        }
    }
    let tail =
        ["tail", "--from", "beginning", "--no-follow", "--json", "--server", &drill.node.url];
    std::fs::write(drill.path("messages"), run_sluice_text(&tail).1).unwrap();

    drill.sink = None;
    let (backup, twin) = (drill.path("backup"), drill.path("twin"));
    drill.restart_after(|data| {
        std::fs::rename(data, twin).unwrap();
        succeed(sluice_command().arg("restore").arg(backup).arg("--data").arg(data));
    });
    administer(drill.store, "DROP DATABASE shop1 WITH (FORCE)");
    administer(drill.store, "ALTER DATABASE dump RENAME TO shop1");
}

fn recover(drill: &mut DisasterDrill<'_>, points: CopyPoints, takes_messages_first: bool) {
    let needs_messages = points.backup.max(points.table) < REQUESTS;
    let messages = format!("reconcile --catch-up --messages {}", drill.path("messages").display());
    let mut reports = Vec::new();
    reports.extend((needs_messages && takes_messages_first).then(|| drill.ok(&messages)));
    reports.push(drill.catch_up());
    reports.extend((needs_messages && !takes_messages_first).then(|| drill.ok(&messages)));
    println!("{reports:?}");
    drill.start_sink();
    wait_for(|| drill.reconcile("--repair --wait 60s").0 == 0);
    // Only a table that ends before the backup cannot vouch for the catalogue.
    let is_restored = reports.last().unwrap()["catalogue"] == "restored";
    assert!(is_restored || points.backup == REQUESTS, "{reports:?}");
    let accepted = if is_restored { "" } else { "--accept-catalogue" };
    drill.ok(&format!("resume --accept-risk --grace 1ms {accepted}"));
}

fn fields(output: &Value, names: &[&str]) -> Value {
    names.iter().map(|name| json!([name, output[name]])).collect()
}

fn stock_of(node: &ServingProcess) -> Vec<Value> {
    let names = ["product", "free", "held", "sold", "shortfall", "sealed", "retired"];
    let products = node.run_command("product list").1["products"].clone();
    products.as_array().unwrap().iter().map(|product| fields(product, &names)).collect()
}

/// Compares the times of an order. A restore makes an expiry final, so the twin must do that too.
fn compare_hold(recovered: &ServingProcess, twin: &ServingProcess, order: &KnownOrder) {
    let KnownOrder { id, reference, .. } = order;
    // The refusal of the extension shows when the hold began.
    for line in [format!("show {id}"), format!("extend {id} --until +9h")] {
        let names = ["outcome", "state", "deadline_ms", "ended_ms", "latest_ms"];
        let [found, old] = [recovered, twin].map(|node| node.run_command(&line).1);
        assert_eq!(fields(&found, &names), fields(&old, &names), "{line}: {found} {old}");
        if old["outcome"] == "expired" {
            let late = recovered.outcome(&format!("payment settle {reference} late")).1;
            assert!(late == "unknown" || late == "refund", "{id}: {late}");
            twin.run_command(&format!("cancel {id}"));
        }
    }
}

fn run_history(store: &OrderStore, seed: u64) {
    let mut random = Rng::with_seed(seed);
    let points = CopyPoints::new(seed, &mut random);
    println!("seed {seed}, {points:?}");
    let mut drill = DisasterDrill::start(store, 20);
    let folder = drill.path("");
    let mut shop = RandomShop { random, orders: Vec::new(), last_id: 0, done: Vec::new(), folder };
    live_and_lose(&mut drill, &mut shop, points);
    recover(&mut drill, points, seed % 4 == 2);

    // If the recovery was slow, the twin has had an outage, after which no hold would expire.
    let flags = ["--outage-grace", "1ms"];
    let twin = ServingProcess::start_with(&drill.path("twin"), &flags);
    assert_eq!(stock_of(&drill.node), stock_of(&twin));
    shop.orders.iter().for_each(|order| compare_hold(&drill.node, &twin, order));
    for line in shop.done.clone() {
        let names = ["outcome", "repeated", "sequence", "version", "returned", "deadline_ms"];
        let [found, old] = [&drill.node, &twin].map(|node| node.run_command(&line).1);
        assert_eq!(fields(&found, &names), fields(&old, &names), "{line}: {found} {old}");
    }
    for _ in 0..REQUESTS / 3 {
        let (line, found) = shop.step(&drill.node, true);
        assert_eq!(found["outcome"], twin.run_command(&line).1["outcome"], "{line}: {found}");
    }
    for node in [&drill.node, &twin] {
        assert_eq!(node.run_command("product put VERY-LAST --stock 1").0, 0);
    }
    let without_last = |node| stock_of(node).into_iter().filter(|it| it[0][1] != "VERY-LAST");
    assert!(without_last(&drill.node).eq(without_last(&twin)));
    drill.assert_equal();
}

fn run_histories(seeds: std::ops::Range<u64>) {
    let mut store = OrderStore::postgres(2);
    // The first database stays for the administrator.
    store.urls.remove(0);
    for seed in seeds {
        run_history(&store, seed);
        administer(&store, "DROP DATABASE shop1 WITH (FORCE)");
        administer(&store, "CREATE DATABASE shop1");
    }
}

#[test]
#[ignore = "needs a database: .ci/run only connector_servers"]
fn a_recovered_shop_answers_like_the_lost_one() {
    run_histories(0..1);
}

/// A history takes about 20 seconds, and mostly waits. So several tests share the seeds.
mod thorough {
    macro_rules! histories {
        ($($name:ident: $seeds:expr,)+) => {$(
            #[test]
            #[ignore = "needs PostgreSQL, and is slow"]
            fn $name() {
                super::run_histories($seeds);
            }
        )+};
    }

    histories! {
        histories_1_to_11: 1..12,
        histories_12_to_22: 12..23,
        histories_23_to_33: 23..34,
        histories_34_to_43: 34..44,
    }
}
