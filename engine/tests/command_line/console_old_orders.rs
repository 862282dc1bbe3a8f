//! What the console says about orders that are folded or forgotten. `engine/tests/twins` compares
//! all its pages with those of a node that folds nothing.

use serde_json::{Value, json};
use sluice_client::{Cart, UserKey};
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::aged_shop::{aged_shop, wait_for_folding};
use crate::carts::{connect, hold_all};
use crate::console::{call, call_with, found};
use crate::shop::TestShop;

const CARD: &str = "card:0000000a-000000000000000b";

fn shop_with_folded_order() -> TestShop {
    let shop = aged_shop(&[]);
    shop.open_drop("drop", "products.SHOE = { stock = 9, limit = 3 }");
    shop.buy(&format!("Web-1 SHOE=3 --user ann@example.com --key {CARD}"));
    wait_for_folding(&shop, "Web-1#1");
    shop
}

fn page_of_ann(shop: &TestShop) -> Value {
    call(shop, "customer", &json!({ "customer": "ann@example.com" }))
}

/// The first result that calls itself current must be right.
fn assert_current_names(shop: &TestShop, text: &str, kind: &str, names: &[&str]) {
    run(until("the index", async || {
        let result = call(shop, "search", &json!({ "text": text }));
        let is_current = result["is_current"] == true;
        assert!(!is_current || result[kind]["names"] == json!(names), "{text}: {result}");
        is_current
    }));
}

#[test]
fn support_finds_a_folded_order_after_a_restart_and_takes_it_back_in_three_ways() {
    let shop = shop_with_folded_order().restart();
    assert_current_names(&shop, "web-", "orders", &["Web-1#1"]);
    assert_eq!(found(&shop, "ANN@", "customers"), json!(["ann@example.com"]));
    assert_eq!(found(&shop, CARD, "customers"), json!([CARD]));
    assert_eq!(call(&shop, "order", &json!({ "order": "Web-1#1" }))["customer"], "ann@example.com");
    let explained = shop.expect("sluice explain SHOE --user ann@example.com", 1, "cannot_buy");
    assert_eq!(explained["orders"], json!(["Web-1#1"]));
    for (seen, action) in ["return", "exchange", "transfer"].iter().enumerate() {
        let form = json!({
            "action": action, "id": action, "order": "Web-1#1", "customer": "ann@example.com",
            "items": [["SHOE", 1]], "new_items": [["SHOE", 1]], "to": "bob", "seen": seen,
            "writes_off": false, "keeps_limit": false, "is_after_closing": false,
        });
        call(&shop, "help", &form);
        assert_eq!(call_with(&shop.node.ops, &[], "help", &form).0, 412, "{action}");
    }
    let labels = json!(["Partly exchanged", "Partly returned", "Partly transferred"]);
    assert_eq!(page_of_ann(&shop)["orders"][1]["labels"], labels);

    let shop = shop.restart_with(&["--console-index-memory", "0B"]);
    assert_eq!(found(&shop, "bob", "customers"), json!(["bob"]));
}

#[test]
fn two_purchases_with_one_id_are_two_orders() {
    let mut shop = aged_shop(&[]);
    shop.run("sluice product put SHOE --stock 9");
    shop.older(|log| log.buy("Web-1", "ann@example.com", "SHOE=3"));
    wait_for_folding(&shop, "Web-1");
    shop.older(|log| log.reserve("Web-1", "ann@example.com", "BYGONE"));
    let orders = &page_of_ann(&shop)["orders"];
    assert_eq!([&orders[0]["state"], &orders[1]["state"]], ["held", "confirmed"], "{orders}");
}

#[test]
fn a_notice_names_only_what_can_be_missing() {
    let shop = TestShop::start_forgetful();
    shop.run("sluice product put TEE --stock 1; buy B-1 TEE --user bob");
    wait_for_folding(&shop, "B-1#1");
    let gaps = page_of_ann(&shop)["gaps"].to_string();
    assert!(gaps.contains("unpaid orders") && !gaps.contains("Paid orders"), "{gaps}");

    let shop = shop_with_folded_order();
    let gaps = page_of_ann(&shop)["gaps"].to_string();
    assert!(gaps.contains("Paid orders from before") && !gaps.contains("space"), "{gaps}");
    for (order, words) in [("Old-1#1", "Nothing is held or sold"), ("Old-2#1", "may be forgotten")]
    {
        let (_, answer) = call_with(&shop.node.ops, &[], "order", &json!({ "order": order }));
        assert!(answer["error"].as_str().unwrap().contains(words), "{answer}");
    }
    let winners = || call(&shop, "winners", &json!({ "sale": "drop" }));
    assert_eq!([&winners()["rows"], &winners()["forgotten_before_ms"]], [1, 0]);
    shop.run("sluice product returns SHOE --period 0s");
    run(until("the order is forgotten", async || winners()["rows"] == 0));
    assert_ne!(winners()["forgotten_before_ms"], 0);
}

#[test]
fn a_customer_page_says_that_orders_have_given_way_early() {
    let shop = TestShop::start_with(&["--outcome-retention=1s", "--records-max=1000"]);
    shop.ok("product put TEE --stock 2000; product put CAP --stock 1; buy B-1 TEE CAP --user bob");
    wait_for_folding(&shop, "B-1#1");
    let carts = (0..1000).map(|nth| Cart::new(format!("H-{nth}"), 7_u64).item("TEE", 1));
    run(async { hold_all(&connect(&shop.node.url).await, carts).await });
    let gaps = page_of_ann(&shop)["gaps"].to_string();
    assert!(gaps.contains("lacked the space"), "{gaps}");
}

#[test]
fn the_search_loses_each_name_that_the_ledger_erases() {
    let shop = shop_with_folded_order();
    // The ledger keeps the guest for only a second, so the index must follow the events by then.
    assert_current_names(&shop, "gue", "customers", &[]);
    shop.run("for user in guest-7 bob; do sluice cart hold Web-2 SHOE --user $user; done");
    assert_current_names(&shop, "gue", "customers", &["guest-7"]);
    shop.run("sluice forget bob");
    assert_current_names(&shop, "gue", "customers", &[]);
    assert_current_names(&shop, "ann", "customers", &["ann@example.com"]);
    shop.run(&format!("sluice forget {}", UserKey::from("ann@example.com").id().0));
    assert_current_names(&shop, "ann", "customers", &[]);
    let shop = shop.kill_and_restart();
    assert_current_names(&shop, "web-", "orders", &["Web-1#1", "Web-2#1"]);
    for text in ["ann", "bo", "gue", CARD] {
        assert_eq!(found(&shop, text, "customers"), json!([]), "{text}");
    }
}
