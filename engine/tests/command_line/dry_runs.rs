//! A dry run of an import lists each change, and predicts the real run.

use std::fs;
use std::time::Duration;

use fastrand::Rng;
use serde_json::{Value, json};
use sluice_client::{Client, Count, Product, ProductPut, TermsChange, TierTerms};
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::apply::{pay, try_hold};
use crate::counts::next_moment;
use crate::shop::TestShop;

const IMPORT: &str = "XDG_STATE_HOME=$PWD/state sluice product import stock.csv";
const MINUTE_MS: u32 = 60_000;
pub const ROUNDS: u64 = 40;

/// Sells a unit of each product without a limit, and waits until its buyer is forgotten. Later
/// orders stay, so that the ledger does not change between two runs.
pub fn forget_buyers(shop: &TestShop, names: &[String]) {
    run(async {
        let client = connect(shop).await;
        for name in names {
            assert!(client.put_product_with(ProductPut::new(name, 1)).await.unwrap().is_done());
            // A purchase record would still have the buyer.
            let _ = client.set_return_terms(name, Some(Duration::ZERO), None).await.unwrap();
            sell(&client, name, 1, true).await;
        }
        let last = names.last().unwrap();
        let is_folded = async || client.product(last).await.unwrap().unwrap().has_forgotten_buyers;
        until("the orders are folded", is_folded).await;
        let _ = client.raise_limits(0, Duration::from_secs(3600)).await.unwrap();
    });
}

/// The products of one round of a seeded test, and the flags of its import.
pub struct RandomRound {
    pub random: Rng,
    pub names: Vec<String>,
    pub flags: String,
    pub moment_ms: u64,
}

impl RandomRound {
    pub fn forgotten_names() -> Vec<String> {
        (0..ROUNDS).map(|seed| format!("R{seed}-forgotten")).collect()
    }

    /// With `is_empty`, no product has holds, and most have no unsold units.
    pub fn prepare(shop: &TestShop, seed: u64, is_empty: bool) -> Self {
        let mut random = Rng::with_seed(seed);
        let mut names = Vec::from_iter((0..3).map(|nth| format!("R{seed}-{nth}")));
        let moment_ms = run(async {
            let client = connect(shop).await;
            for name in &names[1..] {
                let hold = TermsChange { hold_ms: Some(5 * MINUTE_MS), ..TermsChange::default() };
                let age = (random.u8(..4) == 0).then_some(Duration::from_secs(600));
                let put = ProductPut::new(name, 9).terms(hold).hold_age_max(age);
                assert!(client.put_product_with(put).await.unwrap().is_done());
                change_stock(&client, name, &mut random, is_empty).await;
            }
            let moment_ms = next_moment(&client).await;
            for name in &names[1..] {
                change_stock(&client, name, &mut random, is_empty).await;
                if is_empty && random.u8(..16) > 0 {
                    let _ = client.set_count(Count::new(name, 0)).await.unwrap();
                }
                restrict(&client, name, &mut random).await;
            }
            moment_ms
        });
        names.extend((random.u8(..3) == 0).then(|| format!("R{seed}-forgotten")));
        let choices = [
            ["--per-user-limit 0", "--per-user-limit 2", ""],
            ["--hold 5m", "--hold 11m", ""],
            ["--closes 2098-01-01T00:00Z", "", ""],
        ];
        let flags = choices.map(|flags| flags[random.usize(..3)]).join(" ");
        Self { random, names, flags, moment_ms }
    }

    /// Runs the import without and with changes. Returns whether it is done.
    pub fn compare(&self, shop: &TestShop, import: &str) -> bool {
        let command = format!("{import} {} --json", self.flags);
        let result = |flag: &str| {
            let output = shop.shell(&format!("{command} {flag}"));
            let json: Value = serde_json::from_slice(&output.stdout).unwrap();
            (output.status.code().unwrap(), json, self.read(shop))
        };
        let before = self.read(shop);
        let ((dry_exit, dry, unchanged), (exit, real, after)) = (result("--dry-run"), result(""));
        let case = format!("{:?}: {command}\n{dry}\n{real}", self.names);
        assert_eq!((dry_exit, &unchanged), (exit, &before), "{case}");
        if exit != 0 {
            // A dry run shows its doubts with its plan.
            let cause =
                |it: &Value| if it["doubts"].is_null() { it.clone() } else { it["doubts"].clone() };
            assert_eq!((exit, cause(&real), &after), (2, cause(&dry), &before), "{case}");
            return false;
        }
        for sum in ["free_before", "free", "may_be_sold", "changed_products", "shortfalls"] {
            assert_eq!(dry[sum].as_u64().unwrap(), real[sum], "{sum}: {case}");
        }
        for ((name, before), after) in self.names.iter().zip(before).zip(after) {
            let row = dry["actions"].as_array().unwrap().iter().find(|it| it["product"] == **name);
            let Some(row) = row else {
                assert_eq!(before, after, "{name}: {case}");
                continue;
            };
            let found = json!([before["free"], after["free"], after["shortfall"], before != after]);
            let listed = json!([row["free_before"], row["free"], row["shortfall"], row["changed"]]);
            assert_eq!(listed, found, "{name}: {case}");
        }
        true
    }

    /// All that an import can change in each product. A product that does not exist is null.
    fn read(&self, shop: &TestShop) -> Vec<Value> {
        run(async {
            let client = connect(shop).await;
            let state = |product: Product| {
                json!({
                    "free": product.free, "shortfall": product.shortfall,
                    "terms": format!("{:?}", product.terms),
                })
            };
            let keys = Vec::from_iter(self.names.iter().map(Into::into));
            let products = client.find_products(&keys).await.unwrap();
            products.into_iter().map(|product| product.map_or(Value::Null, state)).collect()
        })
    }
}

async fn connect(shop: &TestShop) -> Client {
    Client::builder().deadline(Duration::from_secs(60)).connect(&shop.node.url).await.unwrap()
}

async fn sell(client: &Client, name: &str, units: u32, is_paid: bool) {
    if let Some(reference) = try_hold(client, name, units).await.filter(|_| is_paid) {
        pay(client, reference).await;
    }
}

async fn change_stock(client: &Client, name: &str, random: &mut Rng, is_paid: bool) {
    let units = random.u32(1..4);
    match random.u8(..9) {
        0 | 1 => sell(client, name, units, true).await,
        2 => sell(client, name, units, is_paid).await,
        3 => _ = client.restock(name, units).await.unwrap(),
        4 => _ = client.write_off(name, units).await.unwrap(),
        5 => _ = client.set_count(Count::new(name, units)).await.unwrap(),
        _ => {}
    }
}

async fn restrict(client: &Client, name: &str, random: &mut Rng) {
    let id = client.product_id(name).await.unwrap().unwrap();
    let opens = TermsChange { opens_ms: Some(4_100_000_000_000), ..TermsChange::default() };
    match random.u8(..16) {
        0 | 1 => _ = client.seal(id).await.unwrap(),
        2 => _ = client.retire(id).await.unwrap(),
        3 => _ = client.change_terms(id, opens).await.unwrap(),
        _ => {}
    }
}

fn write_rows(shop: &TestShop, rows: &str) {
    fs::write(shop.path("stock.csv"), format!("sku,stock\n{rows}")).unwrap();
}

#[test]
fn a_dry_run_of_a_file_predicts_the_real_run_in_random_ledgers() {
    let (shop, mut done) = (TestShop::start_forgetful(), 0);
    forget_buyers(&shop, &RandomRound::forgotten_names());
    for seed in 0..ROUNDS {
        let mut round = RandomRound::prepare(&shop, seed, false);
        let rows = round.names.iter().map(|name| format!("{name},{}\n", round.random.u8(..12)));
        write_rows(&shop, &String::from_iter(rows));
        let moment = format!("{IMPORT} --taken-at {}", round.moment_ms);
        let now = format!("{IMPORT} --taken-at now");
        let import = [&moment, &moment, &now, &now, IMPORT][round.random.usize(..5)];
        done += u64::from(round.compare(&shop, import));
    }
    assert!((ROUNDS / 5..ROUNDS * 4 / 5).contains(&done), "{done} imports are done");
}

#[test]
fn a_dry_run_lists_all_changes_first() {
    let mut shop = TestShop::start();
    let rows = |units: &dyn Fn(u32) -> u32| {
        String::from_iter((1..=150).map(|nth| format!("P-{nth},{}\n", units(nth))))
    };
    write_rows(&shop, &rows(&|_| 5));
    let text = shop.run(&format!("{IMPORT} --dry-run; {IMPORT}"));
    assert_eq!(text.matches(" create ").count(), 150, "{text}");

    write_rows(&shop, &rows(&|nth| if nth == 140 { 0 } else { 5 }));
    let text = shop.run(&format!("{IMPORT} --dry-run"));
    let first = text.lines().find(|line| line.contains("P-")).unwrap();
    assert_eq!(Vec::from_iter(first.split_whitespace()), ["141", "P-140", "count", "0", "5", "0"]);
    assert!(text.contains("omits 50 products without a change"), "{text}");
    let plan = shop.expect(&format!("{IMPORT} --dry-run"), 0, "dry_run");
    assert_eq!(
        (&plan["actions"][0]["product"], &plan["changed_products"]),
        (&json!("P-140"), &json!(1))
    );

    let plan = shop.expect(&format!("{IMPORT} --per-user-limit 2 --dry-run"), 0, "dry_run");
    assert_eq!(
        plan["actions"][149]["changes"],
        json!({ "per_user_limit": { "from": 0, "to": 2 } })
    );
    // Only an earlier release has given a product tiers of its own.
    let tier = TierTerms { set_aside: 2, set_aside_until_ms: 1 << 42, ..TierTerms::default() };
    shop.older(|log| log.put_tier("P-140", 1, tier));
    assert!(shop.run(&format!("{IMPORT} --dry-run")).contains("row 141: tiers lose set-aside"));
}

#[test]
fn a_product_with_forgotten_buyers_gets_no_limit_and_nothing_else_changes() {
    let shop = TestShop::start_forgetful();
    forget_buyers(&shop, &["OLD".to_owned()]);
    write_rows(&shop, "NEW,5\nOLD,5\n");
    for dry_run in ["--dry-run", ""] {
        let error = shop.expect(&format!("{IMPORT} --per-user-limit 1 {dry_run}"), 2, "usage");
        assert!(error["message"].as_str().unwrap().contains("\"OLD\" was sold without a limit"));
    }
    shop.expect("sluice product show NEW", 1, "unknown_product");
    shop.expect(
        "XDG_STATE_HOME=$PWD/stock.csv sluice product import stock.csv --dry-run",
        2,
        "usage",
    );
    shop.expect(&format!("{IMPORT} --taken-at now"), 0, "done");
}

#[test]
fn an_import_that_does_not_fit_changes_nothing_and_names_the_limit_that_it_needs() {
    let shop = TestShop::start_with(&["--records-max", "1000"]);
    write_rows(&shop, &String::from_iter((1..=1001).map(|nth| format!("{nth},1\n"))));
    for dry_run in ["--dry-run", ""] {
        let error = shop.expect(&format!("{IMPORT} {dry_run}"), 2, "usage");
        assert!(error["message"].as_str().unwrap().contains("`sluice limits --records-max 1001`"));
    }
    shop.expect("sluice product show 1", 1, "unknown_product");
    shop.run(&format!("sluice limits --records-max 1001; {IMPORT}"));
}
