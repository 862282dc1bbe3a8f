//! What support learns about a customer of a drop.

use serde_json::{Value, json};
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::console::call;
use crate::console_drops::{FUTURE, PAST, begin_trial, create, start_later_slot, steer};
use crate::shop::TestShop;

/// Checks the words of an explanation, and returns its orders.
fn explain(shop: &TestShop, customer: &str, product: &str, words: &str) -> Value {
    let question = json!({ "customer": customer, "product": product, "quantity": 1, "tier": 0 });
    let mut answer = call(shop, "explain", &question);
    assert!(answer.to_string().contains(words), "{words}: {answer}");
    answer["orders"].take()
}

fn wait_for_story(shop: &TestShop, customer: &str, words: &str) {
    run(until("the newest order has the words", async || {
        let story = call(shop, "customer", &json!({ "customer": customer }));
        let sentences = story["orders"][0]["sentences"].as_array().unwrap();
        sentences.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(" ").contains(words)
    }));
}

#[test]
fn each_answer_names_its_round_and_only_the_orders_of_this_round() {
    let shop = TestShop::start();
    let form = json!({
        "drop": "d", "opens": FUTURE, "slots": ["10:00-12:00"], "unpaid_holds": "2",
        "products": { "SHOE": { "stock": "30", "quota": "2", "limit": "1" } },
    });
    create(&shop, form);
    begin_trial(&shop, "d", "ann");
    explain(&shop, "ann", "SHOE", "would belong to a trial of the drop d");
    explain(&shop, "bob", "SHOE", "from 2097-01-01 10:00. Staff are trying it now");
    shop.run("sluice cart hold T1 SHOE --user ann");
    steer(&shop, "d", "start");
    wait_for_story(&shop, "ann", "The trial had ended. It was ordered in a trial of the drop d.");

    shop.run("buy A1 SHOE --user ann; sluice cart hold B1 SHOE --user bob");
    explain(&shop, "cy", "SHOE", "Carts or other tiers have 1 more");
    shop.run("pay B1");
    explain(&shop, "cy", "SHOE", "of the drop d is sold. The next slot begins at 2097-01-02 10:00");
    start_later_slot(&shop, "d");
    shop.run("sluice cart hold A2 SHOE --user ann");
    let limit =
        "1 of 1 allowed of SHOE in the slot at 2097-01-02 10:00 of the drop d, by order A2#1.";
    assert_eq!(explain(&shop, "ann", "SHOE", limit), json!(["A2#1"]));
    assert_eq!(call(&shop, "stock", &json!({ "product": "SHOE" }))["limit"], 1);
    shop.run("for id in B2 B3; do sluice cart hold $id SHOE --user bob; sluice cancel $id#1; done");
    assert_eq!(explain(&shop, "bob", "SHOE", "2 of 2 unpaid carts"), json!(["B2#1", "B3#1"]));

    call(&shop, "steer", &json!({ "sale": "d", "action": "pause", "message": "Back soon" }));
    explain(&shop, "cy", "SHOE", "Their message: Back soon");
    steer(&shop, "d", "call_off");
    explain(&shop, "cy", "SHOE", "The drop d was called off at");
    wait_for_story(&shop, "ann", "was called off. It was ordered in the slot at 2097-01-02 10:00");
}

#[test]
fn a_renewal_a_capacity_and_a_bundle_from_outside_are_explained() {
    let shop = TestShop::start();
    // No day begins while the test runs.
    // The first form is that of macOS.
    let renewal = shop.run("date -u -v+12H '+%F %R' || date -u -d '+12 hours' '+%F %R'");
    let renewal = renewal.trim();
    let (_, hour) = renewal.split_once(' ').unwrap();
    let form = json!({
        "drop": "d", "opens": PAST, "capacities": { "HALL": "1" },
        "key_limits": { "user": { "limit": "1", "renews": "day", "renews_at": hour } },
        "products": { "SEAT": { "stock": "9", "contains": { "HALL": "1" } } },
    });
    create(&shop, form);
    shop.run(
        "sluice product put VIP --unlimited; sluice product draw VIP HALL
        buy A1 SEAT --user ann",
    );
    assert_eq!(explain(&shop, "ann", "SEAT", &format!("renews at {renewal}")), json!(["A1#1"]));
    explain(&shop, "bob", "SEAT", "The capacity HALL, which SEAT needs, is sold out.");
    explain(&shop, "bob", "HALL", "HALL is a capacity");
    explain(&shop, "bob", "VIP", "not on sale while the drop d sells its part HALL");
}
