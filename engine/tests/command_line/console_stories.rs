//! Support reads what has really happened: exchanges, transfers, refused cards and waiting rooms.

use serde_json::{Value, json};
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::aged_shop::wait_for_folding;
use crate::console::{call, found};
use crate::shop::TestShop;

const DROP: &str = "
drop = 'd'
opens = '2026-01-01T00:00Z'
products = { S42.stock = 20, S43.stock = 20, CAP.stock = 20, SET.contains = { S42 = 1, CAP = 1 } }
";

const CARD: &str = "card:0000000a-000000000000000b";
const HOME: &str = "address:0000000a-000000000000000c";

fn with_drop(shop: TestShop, file: &str) -> TestShop {
    shop.write("drop.toml", file);
    shop.run("sluice apply drop.toml");
    shop
}

fn story(shop: &TestShop, customer: &str) -> Value {
    call(shop, "customer", &json!({ "customer": customer }))
}

/// The text must have these parts in this order, however its lines are broken.
#[track_caller]
fn assert_tells(text: &impl ToString, parts: &[&str]) {
    let text = text.to_string().split_whitespace().collect::<Vec<_>>().join(" ");
    let mut rest = text.as_str();
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("{part:?} is not in {text}")).1;
    }
}

#[track_caller]
fn assert_order(shop: &TestShop, id: &str, labels: &[&str], links: &[&str], parts: &[&str]) {
    let owner = call(shop, "order", &json!({ "order": id }));
    let story = story(shop, owner["customer"].as_str().unwrap());
    let order = story["orders"].as_array().unwrap().iter().find(|it| it["order"] == id).unwrap();
    assert_eq!(order["labels"], json!(labels), "{order}");
    let linked = order["links"].as_array().unwrap().iter().map(|it| it["order"].as_str().unwrap());
    assert_eq!(linked.collect::<Vec<_>>(), links, "{order}");
    assert_tells(&order["sentences"], parts);
}

#[test]
fn exchanges_and_transfers_are_named_and_linked_when_folded_and_after_a_restart() {
    let shop = with_drop(TestShop::start_forgetful(), DROP);
    // The id of its return has no space for such a name.
    let long = "L".repeat(125);
    shop.run(&format!(
        "buy A S42=3 CAP --user ann
        sluice return 'A#1' S42; sluice exchange 'A#1' S42 CAP --for S43=2 --id X
        sluice transfer X --to-user bob --id T
        buy C SET --user cy; sluice exchange C#1 S42 --for S43 --id {long}"
    ));
    let check = |shop: &TestShop| {
        let exchanged = "Exchanged 1 × S42 and 1 × CAP for 2 × S43";
        let told = ["Paid for", "Returned 1 × S42 at", exchanged, "order X.", "do not refund"];
        assert_order(shop, "A#1", &["Paid", "Partly exchanged", "Partly returned"], &["X"], &told);
        let told = ["Got 2 × S43 in an exchange", "Transferred 2 × S43 to bob", "do not refund"];
        assert_order(shop, "X", &["Got by exchange", "Transferred"], &["A#1", "T"], &told);
        assert_tells(&shop.run("sluice show X"), &told);
        let told = ["by a transfer from ann", "ann paid in the order A#1"];
        assert_order(shop, "T", &["Got by transfer"], &["X", "A#1"], &told);
        let told = ["Exchanged 1 × S42 (part of a bundle) for 1 × S43"];
        assert_order(shop, "C#1", &["Paid", "Partly exchanged"], &[&long], &told);
        assert_order(shop, &long, &["Got by exchange"], &["C#1"], &[]);
        let told = ["(1 exchanged, 1 returned) S42", "(by exchange, 2 transferred) S43"];
        assert_tells(&shop.run("sluice orders --user ann"), &told);
    };
    check(&shop);
    wait_for_folding(&shop, &long);
    let mut shop = shop.restart();
    check(&shop);

    shop.run("sluice forget ann");
    shop.older(|log| log.buy("X", "dee", "CAP"));
    assert!(!story(&shop, "bob").to_string().contains("ann "));
    assert_order(&shop, "X", &["Paid"], &[], &["Paid for 1 × CAP"]);
}

#[test]
fn units_whose_exchange_is_forgotten_are_not_called_returned() {
    let shop = TestShop::start_forgetful();
    shop.run(
        "sluice product put OLD --stock 1; sluice product put NEW --stock 1
        buy A OLD --user ann; sluice exchange A#1 --for NEW --id X",
    );
    wait_for_folding(&shop, "X");
    shop.run("sluice product retire OLD --yes");
    let labels = || story(&shop, "ann")["orders"][1]["labels"].take();
    run(until("the return is forgotten", async || labels() != json!(["Exchanged"])));
    assert_order(&shop, "A#1", &["Taken back"], &[], &["cannot tell", "before you refund"]);
}

#[test]
fn the_refusal_of_a_key_is_named_and_the_answer_is_no_plain_yes() {
    let limits = "key_limits = { card.limit = 1, address = { limit = 1, required = false } }";
    let shop = with_drop(TestShop::start(), &format!("{DROP}{limits}"));
    let stolen = "card:0000000a-00000000000000ff";
    shop.run(&format!(
        "buy c1 S42 --user ann --key {CARD} --key {HOME}; sluice ban add {stolen}
        for user in dee eve fay; do sluice cart hold $user S42 --user $user; done"
    ));
    for (user, command, told) in [
        ("bob", format!("buy B S42 --user bob --key {CARD}"), ["Was refused S42", "each card"]),
        ("cy", format!("buy C S42 --user cy --key {HOME}"), ["Was refused", "each address"]),
        ("dee", format!("pay dee --key {CARD}"), ["payment", "each card"]),
        ("eve", format!("pay eve --key {stolen}"), ["payment", "the card was banned"]),
        ("fay", "pay fay".to_owned(), ["payment", "sent no card"]),
    ] {
        assert_eq!(shop.shell(&command).status.code(), Some(1), "{command}");
        let text = shop.run(&format!("sluice explain S42 --user {user}"));
        assert_tells(&text, &["It depends on the", "each card may buy 1 unit", told[0], told[1]]);
        assert_eq!(story(&shop, user)["refusals"].as_array().unwrap().len(), 1, "{text}");
    }
    let explained = shop.expect("sluice explain S42 --user bob", 0, "can_buy");
    assert_eq!(explained["unchecked_keys"], json!(["card", "address"]));
}

#[test]
fn a_moved_cart_a_ban_a_late_payment_and_a_pause_are_told() {
    let shop = with_drop(TestShop::start(), &format!("{DROP}unpaid_holds = 1"));
    shop.run(
        "sluice cart hold A S42 --user guest; sluice cart hold A S42 --user ann
        sluice ban add ann",
    );
    shop.hold("B S42 --user bob --hold 1ms");
    assert_tells(&story(&shop, "guest")["moved_carts"], &["ann has it", "A#1"]);
    for (user, state) in [("ann", "cancelled"), ("bob", "expired")] {
        run(until(state, async || story(&shop, user)["orders"][0]["state"] == state));
    }
    assert_order(&shop, "A#1", &["Cancelled"], &[], &["The ban cancelled it."]);
    for (script, told) in [
        ("sluice cancel B#1 || true; sluice confirm B#1", "came after the time to pay"),
        ("sluice cart hold C S42 --user bob", "too many carts unpaid"),
        ("sluice drop pause d; sluice cart hold C S42 --user bob", "staff had paused"),
    ] {
        shop.shell(script);
        assert_tells(&story(&shop, "bob")["refusals"], &[told]);
    }
}

#[test]
fn the_limit_of_a_hold_is_the_latest_deadline_that_it_can_get() {
    let shop = with_drop(TestShop::start(), &format!("{DROP}each_product.hold = '20m'"));
    shop.run("sluice cart hold A S42 --user ann --hold 33m");
    let limit = call(&shop, "hold-limit", &json!({ "order": "A#1" }));
    let latest_ms = limit["latest_ms"].as_u64().unwrap();
    assert_eq!(story(&shop, "ann")["orders"][0]["deadline_ms"], latest_ms - 7 * 60_000);
    call(&shop, "help", &json!({ "action": "extend", "order": "A#1", "deadline_ms": latest_ms }));
    let limit = call(&shop, "hold-limit", &json!({ "order": "A#1" }));
    assert_eq!(limit, json!({ "deadline_ms": latest_ms, "latest_ms": latest_ms }));
}

#[test]
fn each_step_in_a_waiting_room_is_told_and_survives_a_crash() {
    let file = |absence: &str| {
        format!(
            "drop = 'd'\nopens = '2097-01-01T00:00Z'\nproducts.S42.stock = 1
            waiting_room = {{ wave = '1s', ticket_time = '30m', absence = '{absence}' }}"
        )
    };
    let shop = with_drop(TestShop::start(), &file("1h"));
    let waiting = |shop: &TestShop, user| story(shop, user)["waiting"].to_string();
    shop.run("sluice room join d --user ann");
    let told = ["in time for the draw", "Waits for the draw at 2097-01-01"];
    assert_tells(&waiting(&shop, "ann"), &told);
    assert_tells(&shop.run("! sluice explain S42 --user ann"), &told);
    assert_tells(&shop.run("! sluice explain S42 --user bob"), &["Nothing is known of bob"]);

    let shop = shop.restart();
    run(until("the join", async || waiting(&shop, "ann").contains(told[1])));
    shop.run("sluice drop start d");
    run(until("the call", async || waiting(&shop, "ann").contains("Is being called")));
    shop.run(
        "place=$(sluice room join d --user guest)
        place=$(sluice room move d --place $place --user guest --to-user bob)
        sluice room claim d --user bob --place $place --wait >ticket",
    );
    assert_tells(&waiting(&shop, "ann"), &["Has missed the turn, and still gets one"]);
    assert_tells(&waiting(&shop, "guest"), &["as number 1", "Passed the place on"]);
    assert_tells(&waiting(&shop, "bob"), &["Took over", "Got a turn", "Has the turn now"]);
    shop.run(
        "sluice cart hold B S42 --user bob --ticket $(cat ticket); sluice room join d --user cy
        sluice ban add eve; ! sluice room join d --user eve",
    );
    let shop = with_drop(shop.kill_and_restart(), &file("0s"));
    assert_eq!(found(&shop, "CY", "customers"), json!(["cy"]));
    run(until("the join", async || waiting(&shop, "ann").contains("must join again")));
    assert_tells(&waiting(&shop, "bob"), &["Got a turn", "Used the turn for an order"]);
    assert_tells(&waiting(&shop, "cy"), &["as number 2", "Is waiting"]);
    assert_tells(&waiting(&shop, "eve"), &["turned the customer away", "banned"]);
    shop.run("sluice drop call-off d --yes");
    run(until("the end", async || waiting(&shop, "cy").contains("has closed, and no turn")));
}

#[test]
fn a_purchase_shows_its_payment_and_a_release_is_no_cancel() {
    let shop = with_drop(TestShop::start(), DROP);
    let held = shop.expect("sluice cart hold A CAP --user ann", 0, "reserved");
    shop.run("sluice cart hold A --user ann");
    assert_order(&shop, "A#1", &["Released by the buyer"], &[], &["released it at"]);
    let reference = held["reference"].as_str().unwrap();
    shop.run(&format!("sluice payment settle {reference} pi_7"));
    let story = story(&shop, "ann");
    let paid = story["orders"].as_array().unwrap().iter().find(|it| it["state"] == "confirmed");
    assert_eq!(["payment", "reference"].map(|key| &paid.unwrap()[key]), ["pi_7", reference]);
}
