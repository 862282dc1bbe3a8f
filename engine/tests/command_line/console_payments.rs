//! Support finds each payment by any text, and the accountant gets the books of a drop.

use serde_json::{Value, json};
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::aged_shop::wait_for_folding;
use crate::console::call;
use crate::shop::TestShop;

fn hold(shop: &TestShop, cart: &str, user: &str, item: &str) -> String {
    shop.hold(&format!("{cart} {item} --user {user}")).reference
}

fn settle(shop: &TestShop, reference: &str, payment: &str, outcome: &str) {
    let script = format!("sluice payment settle {reference} '{payment}'");
    shop.expect(&script, (outcome != "sold").into(), outcome);
}

/// Ada pays twice and exchanges her pair, the payment of Bob fails, and staff cancel Cleo's hold.
/// Returns the reference of Ada.
fn sell(shop: &TestShop) -> String {
    shop.write("d.toml", "drop = 'd'\nproducts.SHOE-42.stock = 5\nproducts.SHOE-43.stock = 5");
    shop.run("sluice apply d.toml; sluice drop start d --yes");
    let [ada, bob, cleo] =
        ["ada", "bob", "cleo"].map(|user| hold(shop, &format!("cart-{user}"), user, "SHOE-42=1"));
    shop.run("sluice cancel 'cart-cleo#1'");
    settle(shop, &ada, "pi_Ada", "sold");
    settle(shop, &bob, "pi_bob", "sold");
    settle(shop, &ada, "=pi_twice", "refund");
    settle(shop, &cleo, "pi_cleo", "refund");
    shop.run(&format!(
        "sluice exchange 'cart-ada#1' SHOE-42=1 --for SHOE-43=1 --id X-1
        sluice payment return {bob} --failed-payment pi_bob"
    ));
    ada
}

fn find(shop: &TestShop, text: &str) -> Value {
    shop.expect(&format!("sluice find '{text}'"), 0, "found")
}

fn answers(found: &Value) -> Value {
    let payments = found["story"]["payments"].as_array().unwrap().iter();
    payments.map(|it| json!([it["payment"], it["answer"]])).collect()
}

#[test]
fn any_text_leads_to_the_same_story_also_after_a_restart() {
    let mut shop = TestShop::start();
    let reference = sell(&shop);
    for _ in 0..2 {
        let page = call(&shop, "customer", &json!({ "customer": "ada" }));
        for text in ["ada", "cart-ada", "cart-ada#1", "X-1", &reference, "pi_ada", "=pi_twice"] {
            let found = find(&shop, text);
            assert_eq!(answers(&found), json!([["=pi_twice", "refund"], ["pi_Ada", "sold"]]));
            assert_eq!(found["story"]["payments"], page["payments"], "{text}");
            let search = call(&shop, "search", &json!({ "text": text }));
            assert!(text == "ada" || search["orders"]["names"][0].is_string(), "{text}: {search}");
        }
        assert_eq!(answers(&find(&shop, "pi_cleo")), json!([["pi_cleo", "refund"]]));
        let bob = find(&shop, "pi_bob");
        assert_eq!(answers(&bob), json!([["pi_bob", "failed"]]));
        assert_eq!(bob["story"]["orders"][0]["labels"], json!(["Payment failed"]));
        assert!(!shop.run("sluice find cart-bob").contains("Paid"));
        shop.expect("sluice find pi_other", 1, "not_found");
        shop = shop.restart();
    }
}

#[test]
fn the_books_have_each_payment_when_the_holds_are_forgotten() {
    let shop = TestShop::start_with(&["--outcome-retention", "4s"]);
    sell(&shop);
    wait_for_folding(&shop, "X-1");
    let shop = shop.restart();
    let books = call(&shop, "books", &json!({ "sale": "d" }));
    let rows = books["rows"].as_array().unwrap().iter();
    let row = |it: &Value| json!([it["kind"], it["payment"], it["customer"], it["goods"]]);
    let expected = json!([
        ["sale", "pi_Ada", "ada", "SHOE-42 × 1"],
        ["sale", "pi_bob", "bob", "SHOE-42 × 1"],
        ["refund", "=pi_twice", "ada", "SHOE-42 × 1"],
        ["refund", "pi_cleo", "cleo", "SHOE-42 × 1"],
        ["exchange", "pi_Ada", "ada", "SHOE-42 × 1"],
        ["failed payment", "pi_bob", "bob", "SHOE-42 × 1"],
    ]);
    assert_eq!(rows.map(row).collect::<Value>(), expected);
    let sheet = call(&shop, "books", &json!({ "sale": "d", "as_csv": true }));
    let csv = sheet["csv"].as_str().unwrap();
    assert!(csv.lines().count() == 7 && !csv.contains(",=pi_twice"), "{csv}");

    assert_eq!(find(&shop, "PI_cleo")["payments"][0]["order"], "cart-cleo#1");
    assert_eq!(answers(&find(&shop, "cleo")), json!([["pi_cleo", "refund"]]));
    shop.run("sluice forget cleo");
    assert!(!call(&shop, "books", &json!({})).to_string().contains("\"cleo\""));
    let winners = call(&shop, "winners", &json!({ "sale": "d" }));
    let paid = call(&shop, "orders", &json!({ "sale": "d", "state": "confirmed" }));
    for list in [winners, paid].map(|list| list.to_string()) {
        assert!(list.contains("ada") && !list.contains("bob"), "{list}");
    }
}

#[test]
fn a_failed_payment_is_in_the_books_and_does_not_hide_a_sell_out() {
    let shop = TestShop::start();
    shop.write("d.toml", "drop = 'd'\nproducts.SHOE.stock = 1");
    shop.run("sluice apply d.toml; sluice drop start d --yes");
    let failed = hold(&shop, "A", "ada", "SHOE=1");
    settle(&shop, &failed, "pi_ada", "sold");
    shop.run(&format!("sluice payment return {failed} --failed-payment pi_ada"));
    let drop = json!({ "sale": "d" });
    let books = call(&shop, "books", &drop);
    let kinds: Value =
        books["rows"].as_array().unwrap().iter().map(|it| it["kind"].clone()).collect();
    assert_eq!(kinds, json!(["sale", "failed payment"]));

    settle(&shop, &hold(&shop, "B", "bob", "SHOE=1"), "pi_bob", "sold");
    let results = || call(&shop, "results", &drop);
    run(until("the time to sell out", async || results()["rows"][0]["sold_out_after_ms"].is_u64()));
    assert_eq!(results()["course"]["paid"], 1);
}
