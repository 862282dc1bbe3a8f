//! Staff give a drop a list, see its carts, prove its raffle, and read what became of each cart.

use serde_json::{Value, json};
use sluice_client::BeaconSource;
use sluice_protocol::drops::BeaconTerms;
use sluice_testkit::harness::run;
use sluice_testkit::until;

use super::staff::edit;
use super::{apply, assert_says, terms, with_drop};
use crate::console::{call, found};
use crate::rooms::wait_for_state;
use crate::shop::TestShop;

const DROP: &str = "drop = 'drop'\nopens = '2097-01-01T00:00Z'\nproducts.A.stock = 1\n";
const RAFFLE: &str = "[waiting_list]\nsize = 3\nanswer_time = '1h'\nraffle_opens = '30000d'\n";
const USERS: [&str; 3] = ["ada", "bob", "cy"];

/// The cart of each user has the user's name.
fn full_raffle() -> TestShop {
    let shop = TestShop::start();
    apply(&shop, &format!("{DROP}{RAFFLE}"), "", "applied");
    for user in USERS {
        enter(&shop, user, user, "waiting");
    }
    shop
}

fn enter(shop: &TestShop, cart: &str, user: &str, outcome: &str) {
    let command = format!("sluice cart hold {cart} A --user {user} --enter");
    shop.expect(&command, i32::from(outcome != "waiting"), outcome);
}

fn waiting(shop: &TestShop, flags: &str) -> Value {
    shop.expect(&format!("sluice drop waiting drop {flags}"), 0, "waiting")
}

fn story(shop: &TestShop, customer: &str) -> Value {
    call(shop, "customer", &json!({ "customer": customer }))
}

fn wait_for_story(shop: &TestShop, customer: &str, text: &'static str) {
    run(until(text, async || story(shop, customer)["waiting_carts"].to_string().contains(text)));
}

#[test]
fn a_list_is_exported_merged_checked_and_removed_only_on_request() {
    let shop = TestShop::start();
    let file =
        format!("{DROP}{RAFFLE}raffle_closes = '5m'\nbeacon = 'drand-quicknet'\nform = '/w'\n");
    let plan = apply(&shop, &file, "", "applied");
    assert_says(&plan, "changes", "time to answer: 1h");
    assert_says(&plan, "problems", "offers_unread");
    assert_says(&plan, "problems", "raffle_never_ends");
    assert_eq!(terms(&shop).added.list_form, "/w");
    apply(&shop, &shop.run("sluice drop export drop"), "--prune", "unchanged");

    let room = "[waiting_room]\nlist_closes = '5m'\nbeacon = 'drand-quicknet'";
    assert_says(&apply(&shop, &format!("{file}{room}"), "", "usage"), "message", "one beacon");
    let both = apply(&shop, &format!("{file}[waiting_room]"), "--dry-run", "differs");
    assert_says(&both, "problems", "raffle_before_room");
    let late = apply(&shop, &file.replace("30000d", "5m"), "", "usage");
    assert_says(&late, "message", "closes 5m before");
    let slots = apply(&shop, &format!("slots = ['every 1h']\n{file}"), "--dry-run", "differs");
    assert_says(&slots, "problems", "raffle_shortened");

    edit(&shop, "size = 3", "size = 4");
    let plan = apply(
        &shop,
        &(file.replace("1h", "2h") + "[groups.shop]\nkinds = ['joined']"),
        "",
        "applied",
    );
    assert_says(&plan, "differences", "most carts: 4");
    assert!(!plan["problems"].to_string().contains("offers_unread"), "{plan}");
    assert_eq!(terms(&shop).added.list.answer_ms, 7_200_000);

    enter(&shop, "ada", "ada", "waiting");
    assert_says(&apply(&shop, DROP, "", "unchanged"), "notes", "--prune removes it");
    assert_says(&apply(&shop, DROP, "--prune", "applied"), "warnings", "lose their places");
    shop.expect("sluice drop waiting drop", 1, "no_list");
    wait_for_story(&shop, "ada", "The list ended");
}

#[test]
fn staff_and_support_follow_each_cart_to_its_end() {
    let shop = full_raffle().restart();
    assert_eq!(found(&shop, "ada", "customers"), json!(["ada"]));
    enter(&shop, "second", "ada", "already_waiting");
    enter(&shop, "dan", "dan", "list_full");
    assert_says(&story(&shop, "ada"), "refusals", "was waiting already");
    assert_says(&story(&shop, "dan"), "refusals", "list was full");
    assert_says(&story(&shop, "ada"), "waiting_carts", "at the draw");
    assert_eq!(shop.expect("sluice drop show drop", 0, "drop")["waiting_carts"], 3);

    shop.run("sluice drop pause drop; sluice drop start drop --yes");
    assert_eq!(waiting(&shop, "")["obstacle"], "paused");
    let carts = waiting(&shop, "--product A");
    let [first, second, third] =
        [0, 1, 2].map(|nth| carts["first_carts"][nth]["user"].as_str().unwrap());
    shop.run("sluice drop resume drop");
    shop.expect(&format!("sluice cart show {first}"), 0, "reserved");
    assert_eq!(shop.expect(&format!("sluice cart show {third}"), 0, "waiting")["ahead"], 1);
    assert_eq!(waiting(&shop, "")["by_product"][0]["obstacle"], "no_units");
    assert_says(&story(&shop, third), "waiting_carts", "number 2 for this product. Too few");
    let query = json!({ "sale": "drop", "product": "A" });
    assert_eq!(call(&shop, "results", &query)["waiting"]["products"][0]["units"], 2);
    assert_eq!(call(&shop, "waiting-carts", &query)["carts"][0]["customer"], second);

    shop.run(&format!("sluice forget {second}; sluice drop call-off drop --yes"));
    let shop = shop.restart();
    wait_for_story(&shop, first, "got its offer");
    wait_for_story(&shop, second, "was forgotten");
    wait_for_story(&shop, third, "was called off");
    assert_eq!(story(&shop, third)["waiting"], json!([]), "a list is no waiting room");
    let results = call(&shop, "results", &query);
    assert!(results["line"].is_null() && results["waiting"]["offers"] == 1, "{results}");
}

/// Closes a raffle after `margin_ms`, and returns its state with the root. `None` if the server has
/// stalled until the time of the value. A file's beacon would need 10 s.
fn closed_raffle(margin_ms: u64) -> Option<(TestShop, Value)> {
    let shop = full_raffle();
    with_drop(&shop, "drop", async |drop| {
        let (status, at) = drop.status().await.unwrap().unwrap();
        let mut terms = status.terms.unwrap();
        terms.calendar.opens_ms = at.time_ms + 3_600_000;
        terms.added.list.closes_lead_ms = 3_600_000 - margin_ms;
        terms.added.list.beacon = Some(BeaconTerms {
            source: BeaconSource::new("lottery").unwrap(),
            round: 1,
            time_ms: at.time_ms,
            period_ms: margin_ms,
            gap_ms: 2 * margin_ms,
            is_required: true,
        });
        drop.change_as("", status.revision, &terms.into()).await.unwrap().unwrap();
    });
    let state = wait_for_state(&shop, |state| state["root"].is_string());
    (state["time_ms"].as_u64() < state["beacon_ms"].as_u64()).then_some((shop, state))
}

#[test]
fn a_raffle_waits_for_its_beacon_and_is_proven_also_after_its_end() {
    let closed = [1000, 4000, 16_000].into_iter().find_map(closed_raffle);
    let (shop, saved) = closed.expect("the server has stalled in each attempt");
    shop.write("saved", saved.to_string());
    wait_for_state(&shop, |state| state["time_ms"].as_u64() >= saved["beacon_ms"].as_u64());
    shop.run("sluice drop start drop --yes");
    assert_eq!(waiting(&shop, "")["obstacle"], "awaits_beacon");
    let query =
        json!({ "sale": "drop", "customer": "dan", "product": "A", "quantity": 1, "tier": 0 });
    assert_says(&call(&shop, "check", &query), "problems", "beacon_value_missing");
    assert_says(&call(&shop, "explain", &query), "obstacles", "Waiting carts come first");

    let value = "5a".repeat(32);
    shop.expect(&format!("sluice room value drop {value}"), 0, "done");
    let last = waiting(&shop, "--product A")["first_carts"][1]["user"].take();
    enter(&shop, "dan", "dan", "waiting");
    shop.run("sluice drop end drop --yes; sluice room show drop --json > drawn");
    assert_eq!(shop.expect("sluice room list drop", 0, "listed")["lines"][0]["raffle"], true);
    shop.run(
        "sluice room export drop --file list --for-auditor; sluice room export drop --file public",
    );
    let known = format!("--user {last} --value {value} --saved saved --saved drawn --trust-source");
    for source in ["drop", "--file list"] {
        let report = shop.expect(&format!("sluice room verify {source} {known}"), 0, "proven");
        assert_eq!([&report["exact_place"], &report["early_users"]], [3, 3]);
    }

    // A published file says the same about one who has entered and about one who has not.
    assert_eq!(shop.read("public").lines().count(), 1);
    let verify = |file: &str, known: &str, exit, verdict| {
        shop.expect(&format!("sluice room verify --file {file} {known}"), exit, verdict)
    };
    let own = verify("public", &known, 0, "proven");
    assert_eq!(own["position"], verify("list", &known, 0, "proven")["position"]);
    let other =
        verify("public", &known.replace(&format!("--user {last}"), "--user eve"), 0, "proven");
    for report in [own, other] {
        assert!(report["exact_place"].is_null() && report["likely_place"].is_u64(), "{report}");
    }
    verify("public", &known.replace(&value.to_string(), &"0".repeat(64)), 1, "contradicted");
}
