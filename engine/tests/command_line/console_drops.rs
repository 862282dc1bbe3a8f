//! What the console does to drops, beside their files, and which figures it shows.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use sluice_client::{NOT_SCHEDULED, SaleChange};
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::aged_shop::{aged_shop, wait_for_folding};
use crate::console::{call, call_with, planned};
use crate::shop::TestShop;

pub const PAST: &str = "2026-01-01 00:00";
pub const FUTURE: &str = "2097-01-01 00:00";
const FUTURE_MS: u64 = 4_007_836_800_000;
const HOUR_MS: u64 = 3_600_000;

/// Creates a drop from a form.
pub fn create(shop: &TestShop, mut form: Value) {
    form["time_zone"] = "UTC".into();
    call(shop, "save", &planned(shop, &[], json!({ "form": form })));
}

pub fn steer(shop: &TestShop, name: &str, action: &str) -> Value {
    call(shop, "steer", &json!({ "sale": name, "action": action }))
}

pub fn begin_trial(shop: &TestShop, name: &str, tester: &str) {
    let trial = json!({
        "sale": name, "action": "try", "testers": [tester], "wait_minutes": 0, "minutes": 600,
    });
    call(shop, "steer", &trial);
}

/// Ends the slot that was started early, and starts the first one of another day.
pub fn start_later_slot(shop: &TestShop, name: &str) {
    steer(shop, name, "end");
    let later = edited(name, &json!({ "opens": "2097-01-02 00:00", "closes": "never" }));
    call(shop, "save", &planned(shop, &[], later));
    steer(shop, name, "start");
}

pub fn edited(name: &str, patch: &Value) -> Value {
    json!({ "source": { "sale": name }, "form": patch })
}

fn summary(shop: &TestShop, name: &str) -> Value {
    call(shop, "results", &json!({ "sale": name }))["drop"].take()
}

fn free(shop: &TestShop, product: &str) -> Value {
    shop.expect(&format!("sluice product show {product}"), 0, "product")["free"].take()
}

/// Checks the figure, the chart and the winners.
fn assert_sold(shop: &TestShop, query: &Value, units: u64, orders: &[&str]) {
    let is_current = async || call(shop, "search", &json!({ "text": "x" }))["is_current"] == true;
    run(until("the index", is_current));
    let results = || call(shop, "results", query);
    assert_eq!(results()["drop"]["sold"], units, "{query}");
    run(until("the chart", async || results()["course"]["paid"].as_u64() >= Some(units)));
    assert_eq!(results()["course"]["paid"], units, "{query}");
    let mut query = query.clone();
    let mut csv = String::new();
    while csv.is_empty() || !query["from"].is_null() {
        let mut part = call(shop, "winners", &query);
        assert_eq!(part["forgotten_before_ms"], 0);
        csv += part["csv"].as_str().unwrap();
        query["from"] = part["next"].take();
    }
    let found = csv.lines().skip(1).map(|row| row.split(',').next().unwrap().trim_matches('"'));
    assert_eq!(found.collect::<Vec<_>>(), orders);
}

#[test]
fn a_repeated_drop_has_its_own_units_buyers_and_results() {
    let shop = aged_shop(&[]);
    let products = json!({ "SHOE": { "stock": "30", "quota": "10" } });
    create(&shop, json!({ "drop": "week-1", "limit": "10", "products": products }));
    begin_trial(&shop, "week-1", "ann");
    shop.run("buy T1 SHOE=3 --user ann");
    wait_for_folding(&shop, "T1#1");
    let end = json!({ "sale": "week-1", "action": "end_trial", "returns_orders": true });
    assert_eq!(call(&shop, "steer", &end), json!({ "returned": 3, "kept": 0 }));
    assert_eq!(call(&shop, "steer", &end)["returned"], 0);
    steer(&shop, "week-1", "start");
    shop.run("buy A1 SHOE=10 --user ann");
    steer(&shop, "week-1", "end");

    let mut copy = edited("week-1", &json!({ "drop": "week-2", "opens": FUTURE }));
    copy["source"]["is_copy"] = true.into();
    call(&shop, "save", &planned(&shop, &[], copy));
    steer(&shop, "week-2", "start");
    shop.run("buy A2 SHOE=7 --user ann");
    wait_for_folding(&shop, "A2#1");
    let check = |shop: &TestShop| {
        assert_sold(shop, &json!({ "sale": "week-1" }), 10, &["A1#1"]);
        assert_sold(shop, &json!({ "sale": "week-2" }), 7, &["A2#1"]);
        assert_eq!(["week-1", "week-2"].map(|name| summary(shop, name)["free"].take()), [0, 3]);
        assert_eq!(free(shop, "SHOE"), 13);
    };
    check(&shop);
    check(&shop.restart());
}

#[test]
fn each_slot_has_its_results_and_a_page_moves_only_the_slot_that_it_shows() {
    let shop = TestShop::start();
    let products = json!({ "SHOE": { "stock": "30", "quota": "5" } });
    create(
        &shop,
        json!({ "drop": "d", "opens": FUTURE, "slots": ["10:00-12:00"], "products": products }),
    );
    let slots = [10, 34].map(|hours| FUTURE_MS + hours * HOUR_MS);
    let outdated = json!({ "sale": "d", "action": "start", "slot_ms": slots[1] });
    assert_eq!(call_with(&shop.node.ops, &[], "steer", &outdated).0, 409);
    steer(&shop, "d", "start");
    shop.run("buy A1 SHOE=5 --user ann");
    start_later_slot(&shop, "d");
    shop.run("buy A2 SHOE=2 --user ann");
    assert_sold(&shop, &json!({ "sale": "d" }), 7, &["A1#1", "A2#1"]);
    assert_sold(&shop, &json!({ "sale": "d", "round": { "slot_ms": slots[0] } }), 5, &["A1#1"]);
    assert_sold(&shop, &json!({ "sale": "d", "round": { "slot_ms": slots[1] } }), 2, &["A2#1"]);
    assert_eq!(summary(&shop, "d")["free"], 3);
}

#[test]
fn the_unchanged_file_undoes_nothing_and_a_save_does_not_add_to_its_stock() {
    let shop = TestShop::start();
    let file = |stock: u32| {
        format!("drop = 'd'\ntime_zone = 'UTC'\nopens = '{FUTURE}'\nproducts.SHOE.stock = {stock}")
    };
    shop.write("drop.toml", file(100));
    shop.run("sluice apply drop.toml");
    call(
        &shop,
        "steer",
        &json!({ "sale": "d", "action": "postpone", "start": "2097-01-01 01:00" }),
    );
    steer(&shop, "d", "pause");
    let limit = edited("d", &json!({ "key_limits": { "card": { "limit": "2" } } }));
    call(&shop, "save", &planned(&shop, &[], limit));
    shop.run("sluice apply drop.toml");
    let drop = summary(&shop, "d");
    assert!(drop["state"] == "paused" && drop["opens_ms"] == FUTURE_MS + HOUR_MS, "{drop}");
    let exported = call(&shop, "drop-file", &json!({ "sale": "d" }));
    let exported = exported["file"].as_str().unwrap();
    assert!(exported.contains("drop = \"d\"") && exported.contains("card"), "{exported}");

    let mut more = edited("d", &json!({}));
    more["deliveries"] = json!([{ "product": "SHOE", "units": 20, "id": "DN-1" }]);
    let reviewed = planned(&shop, &[], more);
    shop.write("drop.toml", file(120));
    shop.run("sluice apply drop.toml --change-stock");
    assert_eq!(call_with(&shop.node.ops, &[], "save", &reviewed).0, 409);
    assert_eq!(free(&shop, "SHOE"), 120);
}

#[test]
fn a_pause_keeps_the_start_of_the_public() {
    let shop = TestShop::start();
    let products = json!({ "SHOE": { "stock": "5", "tiers": { "1": { "early": "20d" } } } });
    // The first form is that of macOS.
    let opens = shop.run("date -u -v+10d '+%F %R' || date -u -d '+10 days' '+%F %R'");
    create(&shop, json!({ "drop": "d", "opens": opens.trim(), "products": products }));
    let before = summary(&shop, "d");
    let member = "sluice explain SHOE --user ann --tier 1";
    steer(&shop, "d", "pause");
    shop.expect(member, 1, "cannot_buy");
    for _ in 0..2 {
        steer(&shop, "d", "resume");
        shop.run(member);
        shop.expect("sluice cart hold B SHOE --user bob", 1, "not_open");
    }
    assert_eq!(summary(&shop, "d")["opens_ms"], before["opens_ms"]);
}

#[test]
fn a_sale_that_an_earlier_console_has_paused_resumes() {
    let mut shop = TestShop::start();
    shop.run("sluice product put SHOE --stock 5");
    shop.older(|log| {
        log.open_sale("s", &["SHOE"]);
        log.reserve("A-1", "ann", "SHOE");
        log.put_sale("s", SaleChange { opens_ms: Some(NOT_SCHEDULED), ..SaleChange::default() });
    });
    assert_eq!(summary(&shop, "s")["state"], "paused");
    steer(&shop, "s", "resume");
    shop.run("sluice cart hold c1 SHOE --user bob");
}

#[test]
fn an_upload_counts_the_unsold_units_at_its_moment() {
    let shop = TestShop::start();
    create(&shop, json!({ "drop": "d", "opens": PAST, "products": { "CAP": { "stock": "100" } } }));
    shop.buy("A CAP=30 --user ann");
    let upload = |units: u32| {
        let file = format!("SKU,Location,Available\nCAP,Shop,{units}\nCAP,Outlet,9\n");
        let upload = json!({ "base64": BASE64_STANDARD.encode(file), "locations": ["Shop"] });
        let preview = call(&shop, "upload", &upload);
        assert_eq!(preview["stock"]["products"], json!([["CAP", units.to_string()]]));
        let mut form = edited("d", &json!({}));
        form["counts"] =
            json!([{ "product": "CAP", "units": units, "taken_ms": preview["taken_ms"] }]);
        form
    };
    call(&shop, "save", &planned(&shop, &[], upload(70)));
    assert_eq!(free(&shop, "CAP"), 70);

    let mut reviewed = planned(&shop, &[], upload(80));
    let mut unanswered = reviewed.clone();
    assert_eq!(unanswered["agreed"][0]["code"], "undated");
    unanswered["agreed"] = json!([]);
    assert_eq!(call_with(&shop.node.ops, &[], "save", &unanswered).0, 409);
    shop.buy("B CAP=5 --user bob");
    for _ in 0..2 {
        call(&shop, "save", &reviewed);
        assert_eq!(free(&shop, "CAP"), 75);
        reviewed = planned(&shop, &[], reviewed);
    }
}

#[test]
fn a_ticket_and_its_place_in_the_hall_count_once() {
    let shop = TestShop::start();
    let ticket = |stock| json!({ "stock": stock, "contains": { "HALL": "1" } });
    let products = json!({ "ADULT": ticket("unlimited"), "CHILD": ticket("50") });
    let mut form = json!({ "drop": "show", "opens": PAST, "products": products });
    form["capacities"]["HALL"] = "500".into();
    create(&shop, form);
    shop.buy("A CHILD=10 --user ann");
    assert_sold(&shop, &json!({ "sale": "show" }), 10, &["A#1"]);
    let listed = &call(&shop, "drops", &json!({}))["drops"][0];
    assert_eq!([&listed["sold"], &listed["free"]], [10, 490]);
}

#[test]
fn a_step_that_cannot_be_made_names_the_cause() {
    let shop = TestShop::start();
    create(&shop, json!({ "drop": "d", "opens": PAST, "products": { "SHOE": { "stock": "5" } } }));
    let trial = |testers: &[&str]| json!({ "action": "try", "testers": testers, "wait_minutes": 0, "minutes": 5 });
    for (mut step, cause) in [
        (trial(&[]), "1 to 16 testers"),
        (trial(&["ann"]), "must end before"),
        (json!({ "action": "pause", "message": "ü".repeat(101) }), "200 bytes"),
        (json!({ "action": "postpone", "start": PAST }), "has passed"),
        (json!({ "action": "postpone", "start": FUTURE, "revision": 9 }), "has changed"),
    ] {
        step["sale"] = "d".into();
        let (_, answer) = call_with(&shop.node.ops, &[], "steer", &step);
        assert!(answer["error"].to_string().contains(cause), "{step}: {answer}");
    }
    assert_eq!(summary(&shop, "d")["state"], "open");
}

#[test]
fn a_delivery_is_saved_once() {
    let shop = TestShop::start();
    create(&shop, json!({ "drop": "d", "products": { "CAP": { "stock": "100" } } }));
    let mut more = edited("d", &json!({}));
    more["deliveries"] = json!([{ "product": "CAP", "units": 20, "id": "typed-1" }]);
    let reviewed = planned(&shop, &[], more);
    call(&shop, "save", &reviewed);
    assert_eq!(call_with(&shop.node.ops, &[], "save", &reviewed).0, 409);
    assert_eq!(call(&shop, "plan", &reviewed)["changes"], json!([]));
    assert_eq!(free(&shop, "CAP"), 120);
}

#[test]
fn the_results_stay_after_the_end_a_return_and_a_delivery() {
    let shop = TestShop::start();
    let cases = [
        ("stock", json!({ "stock": "3" }), true),
        ("quota", json!({ "stock": "9", "quota": "3" }), true),
        ("rest", json!({ "stock": "4" }), false),
    ];
    let read = |shop: &TestShop, name: &str, sold: u64| {
        let query = json!({ "sale": name });
        let is_current =
            async || call(shop, "search", &json!({ "text": "x" }))["is_current"] == true;
        run(until("the index", is_current));
        run(until("the chart", async || call(shop, "results", &query)["course"]["paid"] == 3));
        let it = call(shop, "results", &query);
        assert_eq!(it["drop"]["sold"], sold);
        json!([it["has_sold_out"], it["rows"][0]["sold_out_after_ms"], it["course"]])
    };
    for (name, product, _) in &cases {
        create(&shop, json!({ "drop": name, "opens": PAST, "products": { *name: product } }));
        shop.run(&format!("buy {name} {name}=3 --user ann"));
    }
    let before = cases.each_ref().map(|(name, ..)| read(&shop, name, 3));
    // The chart has one point for each second.
    let next_ms = summary(&shop, "rest")["now_ms"].as_u64().unwrap() + 1000;
    run(until("the next second", async || {
        summary(&shop, "rest")["now_ms"].as_u64() > Some(next_ms)
    }));
    for (name, ..) in &cases {
        steer(&shop, name, "end");
        shop.run(&format!("sluice return {name}#1 {name}=1"));
    }
    shop.run("sluice product restock stock 5 --id in-8 && sluice product write-off rest 2");
    let check = |shop: &TestShop| {
        for ((name, _, is_sold_out), before) in cases.iter().zip(&before) {
            assert!(before[0] == *is_sold_out && before[1].is_u64() == *is_sold_out, "{before}");
            assert_eq!(read(shop, name, 2), *before, "{name}");
        }
    };
    check(&shop);
    check(&shop.restart());
}

#[test]
fn an_unpaid_cart_brings_no_later_return_into_the_chart() {
    let shop = TestShop::start();
    create(&shop, json!({ "drop": "air", "opens": PAST, "products": { "CAP": { "stock": "9" } } }));
    shop.run("buy paid CAP=3 --user ann");
    shop.run("sluice return 'paid#1' CAP=2 && sluice cart hold left CAP --user bob");
    let course = || call(&shop, "results", &json!({ "sale": "air" }))["course"].take();
    run(until("the cart", async || course()["carted"] == 4));
    assert_eq!(course()["sold"].as_array().unwrap().last().unwrap(), 3);
}

#[test]
fn the_page_names_all_that_binds() {
    let shop = TestShop::start();
    let products = json!({
        "A": { "stock": "1" },
        "B": { "stock": "2", "quota": "2" },
        "C": { "stock": "9", "contains": { "HALL": "1" } },
        "D": { "stock": "9" },
        "E": { "stock": "9", "presale": "0", "tiers": { "1": { "early": "20d" } } },
    });
    let opens = shop.run("date -u -v+10d '+%F %R' || date -u -d '+10 days' '+%F %R'");
    let mut form =
        json!({ "drop": "d", "opens": opens.trim(), "quota": "5", "products": products });
    form["capacities"]["HALL"] = "3".into();
    create(&shop, form);
    let results = call(&shop, "results", &json!({ "sale": "d" }));
    let row =
        |sku: &str| results["rows"].as_array().unwrap().iter().find(|it| it["product"] == sku);
    let binds = ["A", "B", "C", "D", "E"].map(|sku| &row(sku).unwrap()["binds"]);
    let expected =
        json!([["stock"], ["stock", "quota"], ["capacity"], ["shared_quota"], ["presale"]]);
    assert_eq!(json!(binds), expected);
    assert_eq!(results["drop"]["free"], 5);
}

#[test]
fn a_round_that_was_started_early_gets_its_length_back() {
    let shop = TestShop::start();
    let times = [("closes", json!("2097-01-01 02:00")), ("slots", json!(["00:00-02:00"]))];
    for (name, value) in times {
        let products = json!({ name: { "stock": "5" } });
        create(&shop, json!({ "drop": name, "opens": FUTURE, name: value, "products": products }));
        for hour in [0, 1, 5] {
            steer(&shop, name, "start");
            shop.run(&format!("sluice drop postpone {name} --until 2097-01-01T0{hour}:00Z --yes"));
            assert_eq!(summary(&shop, name)["closes_ms"], FUTURE_MS + (hour + 2) * HOUR_MS);
        }
    }
}
