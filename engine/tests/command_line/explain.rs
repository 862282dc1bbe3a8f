//! `sluice explain`, its route and its Redis command say what a hold then gets.

use serde_json::Value;
use sluice_launcher::free_address;
use sluice_testkit::http_request;
use sluice_testkit::resp_client::RespClient;

use crate::shop::TestShop;

const DROP: &str = "
drop = 'drop'
opens = '2026-01-01T00:00Z'
limit = 2
[products]
SHOE = { stock = 9, limit = 1 }
CAP = { stock = 9 }
LAST = { stock = 1 }
LATER = { stock = 1, opens_after = '25933d' }
SET = { contains = { LAST = 1 } }
";

fn open_drop(flags: &[&str]) -> TestShop {
    let shop = TestShop::start_with(flags);
    shop.write("drop.toml", DROP);
    shop.run("sluice apply drop.toml; buy A SHOE --user ann");
    shop
}

fn json_of(shop: &TestShop, command: &str) -> Value {
    serde_json::from_slice(&shop.shell(&format!("sluice {command} --json")).stdout).unwrap()
}

fn redis_client(shop: &TestShop) -> RespClient {
    RespClient::connect(shop.node.redis.trim_start_matches("redis://")).unwrap()
}

fn log_index(shop: &TestShop) -> u64 {
    let stats =
        http_request::send(shop.node.ops.trim_start_matches("http://"), None, "GET /stats", []);
    stats.text().parse::<Value>().unwrap()["ledger"]["index"].as_u64().unwrap()
}

#[test]
fn each_obstacle_is_named_and_is_the_answer_of_a_hold() {
    let shop = open_drop(&[]);
    shop.run("sluice cart hold B CAP=2 --user bob; sluice cart hold C LAST --user cy");
    shop.run("sluice ban add eve --reason 7");
    for (purchase, answer, sentence) in [
        (
            "SHOE --user ann",
            "limit_reached",
            "ann has 1 of 1 allowed of SHOE in the drop drop, by order A#1.",
        ),
        ("SHOE --user bob", "limit_reached", "has 2 of 2 allowed in the drop drop, by order B#1."),
        ("CAP --user ann --quantity 2", "limit_reached", "2 × CAP would exceed this."),
        ("LAST --user dan", "insufficient", "Carts or other tiers have 1 more."),
        ("SET --user dan", "insufficient", "LAST, a part of SET,"),
        ("LATER --user dan", "not_open", "sells LATER from 2097-01-01 00:00 UTC"),
        ("CAP --user eve", "banned", "a stolen card"),
    ] {
        let command = format!("sluice explain {purchase} --ban-reasons '7=a stolen card'");
        let explained = shop.expect(&command, 1, "cannot_buy");
        assert!(explained["obstacles"][0].as_str().unwrap().contains(sentence), "{explained}");
        assert_eq!(explained["answer"], answer, "{explained}");
        let cart = purchase.replace("CAP --user ann --quantity 2", "CAP=2 --user ann");
        assert_eq!(json_of(&shop, &format!("cart hold new {cart}"))["outcome"], answer);
    }
    shop.expect("sluice explain NOTHING --user dan", 1, "unknown_product");
    shop.apply(&format!("needs_ticket = true{DROP}"));
    assert_eq!(
        shop.expect("sluice explain CAP --user dan", 1, "cannot_buy")["answer"],
        "bad_ticket"
    );
    shop.apply(&format!("{DROP}[waiting_room]"));
    let in_line = shop.expect("sluice explain CAP --user dan", 1, "cannot_buy");
    assert!(in_line["obstacles"][0].as_str().unwrap().contains("no turn"), "{in_line}");
}

#[test]
fn refusals_are_told_and_neither_they_nor_explanations_enter_the_log() {
    let shop = open_drop(&[]);
    shop.run("buy C LAST --user cy");
    shop.expect("sluice explain CAP --user dan", 0, "can_buy");
    assert_eq!(json_of(&shop, "cart hold D LAST --user dan")["outcome"], "insufficient");
    assert_eq!(json_of(&shop, "cart hold E CAP=1 LATER=1 --user eve")["outcome"], "not_open");
    for (user, product) in [("dan", "LAST"), ("eve", "LATER")] {
        let refusals = &json_of(&shop, &format!("explain CAP --user {user}"))["refusals"];
        let told = refusals[0].as_str().unwrap_or_default();
        assert!(told.starts_with(&format!("Was refused {product} at")), "{refusals}");
    }
    // The clock of the ledger needs about one entry a second.
    let before = log_index(&shop);
    let mut redis = redis_client(&shop);
    for user in 1..=200 {
        let refusal = redis.call(&format!("SLUICE.CART R-{user} HOLD {user} ITEM LAST 1")).unwrap();
        assert_eq!(refusal.status(), "insufficient");
        redis.call(&format!("SLUICE.USER {user} EXPLAIN CAP")).unwrap();
    }
    assert!(log_index(&shop) < before + 200);
    assert_eq!(json_of(&shop, "product show CAP")["free"], 9);
}

#[test]
fn the_other_ports_give_the_same_sentence() {
    let http = free_address().unwrap().to_string();
    let shop = open_drop(&["--http-listen", &http, "--console-refusals-kept", "0"]);
    shop.expect("sluice cart hold B SHOE --user ann", 1, "limit_reached");
    let sentence = "ann has 1 of 1 allowed of SHOE in the drop drop, by order A#1.";
    let response =
        http_request::send(&http, None, "GET /v1/users/ann/explanation?product=SHOE", []);
    let explained: Value = response.text().parse().unwrap();
    assert_eq!(explained["obstacles"][0], sentence, "{explained}");
    assert_eq!(explained["refusals"], Value::Array(Vec::new()));

    let reply = format!("{:?}", redis_client(&shop).call("SLUICE.USER ann EXPLAIN SHOE").unwrap());
    assert!(reply.contains(sentence), "{reply}");
}

#[test]
fn a_customer_with_a_turn_can_buy_more_than_her_ticket() {
    let shop = TestShop::start_with(&[]);
    let file = "drop = 'air'\nopens = '2026-01-01T00:00Z'\nproducts.SHOE.stock = 9\n\
        [waiting_room]\nwave = '500ms'\nturn = '10m'";
    shop.write("air.toml", file);
    shop.run("sluice apply air.toml --yes");
    let hold = |tickets: &str| {
        json_of(&shop, &format!("cart hold C SHOE=2 --user ann --ticket '{tickets}'"))
    };
    let can_buy = || json_of(&shop, "explain SHOE --user ann --quantity 2")["can_buy"] == true;
    assert_eq!(hold("")["wait_path"], "/_sluice/rooms/air/wait");
    assert!(!can_buy());

    let claim = "room claim air --user ann --place $(sluice room join air --user ann) --wait";
    let admitted = json_of(&shop, claim);
    assert!(can_buy());
    let held =
        hold(&format!("old={}&air={}", "A".repeat(150), admitted["ticket"].as_str().unwrap()));
    let turn = json_of(&shop, "room turn air --user ann");
    assert_eq!((&turn["stage"], &turn["time_ms"]), (&"shopping".into(), &held["turn_ends_ms"]));
    assert!(can_buy());
    let story = || json_of(&shop, "explain SHOE --user ann").to_string();
    assert!(story().contains("The turn goes on"), "{}", story());
    shop.run(&format!("sluice payment settle {} pi", held["reference"].as_str().unwrap()));
    assert!(story().contains("this turn was paid") && !can_buy(), "{}", story());
}

#[test]
fn a_usual_order_and_the_deal_are_both_explained() {
    let shop = TestShop::start_with(&[]);
    let file = "drop = 'hot'\nopens = '2026-01-01T00:00Z'\nusual_orders = true\nquota = 2\n\
        limit = 2\n[products.POT]";
    shop.write("hot.toml", file);
    shop.run("sluice product put POT --stock 5; sluice apply hot.toml --yes");
    let check = |question: &str, can_buy: bool, words: &str| {
        let told = json_of(&shop, &format!("explain POT {question}"));
        assert!(told["can_buy"] == can_buy && told.to_string().contains(words), "{told}");
    };
    check("--user ann", true, "gets it");
    check("--user ann --quantity 4", false, "A drop keeps the rest of POT");
    shop.run("sluice cart hold C POT=2 --user ann --deal POT");
    check("--user ann", true, "2 of 2 allowed in the drop hot, by order C#1");
    check("--user bob", true, "in the shared quota of");
    check("--user bob --deal-only", false, "in the shared quota of");
    shop.run("sluice product close POT");
    check("--user bob", false, "`sluice product open`");
}
