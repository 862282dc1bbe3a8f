//! What the console lists about a drop: its history, titles, slots, orders, refusals and rehearsal.

use serde_json::{Value, json};
use sluice_client::Cart;
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::accounts::new_token;
use crate::carts::{connect, hold_all};
use crate::console::{call, call_with, planned};
use crate::console_drops::{FUTURE, PAST, begin_trial, create, edited, start_later_slot, steer};
use crate::shop::TestShop;

fn column(rows: &Value, key: &str) -> Value {
    rows.as_array().unwrap().iter().map(|row| row[key].clone()).collect()
}

/// The rows of all pages.
fn read_all(shop: &TestShop, name: &str, mut query: Value, key: &str) -> Vec<Value> {
    let mut rows = Vec::new();
    loop {
        let mut page = call(shop, name, &query);
        let own = page[key].as_array_mut().unwrap();
        assert!(own.len() <= 50);
        rows.append(own);
        query["from"] = page["next"].take();
        if query["from"].is_null() {
            return rows;
        }
    }
}

#[test]
fn the_history_says_who_has_changed_what_and_outlasts_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("accounts.toml");
    let mia = format!("Bearer {}", new_token(&file, "add mia --role merchandise"));
    let otto = new_token(&file, "add otto --role operate,buy,observe");
    let flags = ["--accounts", file.to_str().unwrap()];
    let shop = TestShop::start_with(&flags);
    let as_mia = |shop: &TestShop, name: &str, body: Value| {
        let (status, reply) = call_with(&shop.node.ops, &[("Authorization", &mia)], name, &body);
        assert_eq!(status, 200, "{reply}");
        reply
    };
    shop.write("d.toml", "drop = 'd'\nlimit = 1\nproducts.SHOE.stock = 5");
    shop.run(&format!(
        "export SLUICE_TOKEN={otto}; sluice apply d.toml; sluice apply d.toml
        sluice drop pause d; sluice drop pause d"
    ));
    let (as_otto, rate) = (format!("Bearer {otto}"), json!({ "sale": "d", "user_rate": "3/s" }));
    let changed = call_with(&shop.node.ops, &[("Authorization", &as_otto)], "change-rates", &rate);
    assert_eq!(changed.0, 200, "{changed:?}");
    for action in ["resume", "start", "end"] {
        as_mia(&shop, "steer", json!({ "sale": "d", "action": action }));
    }
    let history = as_mia(&shop, "edits", json!({ "sale": "d" }));
    let edits = &history["edits"];
    assert_eq!(column(edits, "author"), json!(["mia", "mia", "mia", null, "otto", "otto"]));
    let texts = ["ended", "opens: never → 20", "resumed", "→ 3/s", "paused", "customer: 1"];
    for (nth, text) in texts.iter().enumerate() {
        assert!(edits[nth]["changes"].to_string().contains(text), "{text}: {edits}");
    }
    assert_eq!(as_mia(&shop.restart_with(&flags), "edits", json!({ "sale": "d" })), history);
}

#[test]
fn a_title_belongs_to_its_product_and_the_newer_one_wins() {
    let shop = TestShop::start();
    let apply = |title: &str| {
        let products = format!("products.SHOE = {{ stock = 5, title = '{title}' }}");
        shop.write("d.toml", format!("drop = 'd'\nstock_file.path = 's.csv'\n{products}"));
        shop.shell("sluice apply d.toml")
    };
    let titles = |shop: &TestShop| {
        call(shop, "titles", &json!({ "products": ["SHOE", "CAP", "X", ""] }))["titles"].take()
    };
    shop.write("s.csv", "sku,name,stock\nCAP,Mütze in Rot,7\n");
    assert!(String::from_utf8_lossy(&apply(&"ü".repeat(101)).stderr).contains("200 bytes"));
    apply("Runner");
    assert_eq!(titles(&shop), json!(["Runner", "Mütze in Rot", null, null]));
    let found = call(&shop, "results", &json!({ "sale": "d", "filter": "rot MÜTZ" }));
    assert_eq!(column(&found["rows"], "product"), json!(["CAP"]));

    let typed = edited("d", &json!({ "products": { "SHOE": { "title": "Typed" } } }));
    call(&shop, "save", &planned(&shop, &[], typed));
    assert!(apply("Runner").status.success());
    assert_eq!(titles(&shop)[0], "Typed");
    apply("Racer");
    let cleared = edited("d", &json!({ "products": { "CAP": { "title": null } } }));
    call(&shop, "save", &planned(&shop, &[], cleared));
    shop.run("sluice drop remove d --yes");
    create(&shop, json!({ "drop": "next", "products": { "SHOE": {} } }));
    assert_eq!(titles(&shop.restart()), json!(["Racer", null, null, null]));
}

#[test]
fn each_slot_lists_its_own_orders_and_counts_its_refused_buyers() {
    let shop = TestShop::start();
    let products = json!({ "SHOE": { "stock": "300", "quota": "60" }, "CAP": { "stock": "9" } });
    let mut form = json!({ "drop": "d", "opens": FUTURE, "limit": "1", "products": products });
    form["slots"] = json!(["10:00-12:00"]);
    form["closes"] = "2097-02-01 00:00".into();
    create(&shop, form);
    let slots = |is_coming: bool| {
        read_all(&shop, "slots", json!({ "sale": "d", "is_coming": is_coming }), "rounds")
    };
    let eras = || {
        ["running", "coming", "past"]
            .map(|era| read_all(&shop, "drops", json!({ "era": era }), "drops").len())
    };
    begin_trial(&shop, "d", "tess");
    shop.run("sluice cart hold t CAP --user tess; ! sluice cart hold t CAP=2 --user tess");
    assert_eq!((eras(), slots(true).len()), ([0, 1, 0], 31));
    steer(&shop, "d", "start");
    assert_eq!((eras(), slots(true).len()), ([1, 0, 0], 30));
    run(async {
        let client = connect(&shop.node.url).await;
        let cart = |user: u64| Cart::new(format!("of-{user}"), user).item("SHOE", 1);
        for (users, held) in [(1..=60, 60), (61..=65, 0), (61..=65, 0)] {
            assert_eq!(hold_all(&client, users.map(cart)).await, held);
        }
    });
    start_later_slot(&shop, "d");
    shop.run("sluice cart hold a SHOE --user ann; sluice cart hold a CAP --user ann");
    shop.run("! sluice cart hold b SHOE CAP --user ann");

    let [second, first, trial] = &slots(false)[..] else { panic!("{:?}", slots(false)) };
    for (round, state, orders, refused) in [
        (first, "held", 60, 5),
        (second, "held", 1, 1),
        (trial, "cancelled", 1, 1),
        (&Value::Null, "held", 61, 6),
        (&Value::Null, "cancelled", 0, 6),
    ] {
        let query = json!({ "sale": "d", "round": round, "state": state });
        assert_eq!(call(&shop, "results", &query)["refused"]["all"], refused, "{query}");
        assert_eq!(read_all(&shop, "orders", query.clone(), "rows").len(), orders, "{query}");
    }
    let caps = call(&shop, "orders", &json!({ "product": "CAP", "state": "held" }));
    assert_eq!(column(&caps["rows"], "customer"), json!(["ann"]));
    steer(&shop, "d", "end");
    assert_eq!((eras(), slots(true).len()), ([0, 0, 1], 0));

    let refused =
        |shop: &TestShop| call(shop, "results", &json!({ "sale": "d" }))["refused"].take();
    let counted = refused(&shop);
    assert!(counted["since_ms"].is_null() && counted["by_status"]["sold_out"] == 5, "{counted}");
    assert!(refused(&shop.restart())["since_ms"].is_u64());
}

#[test]
fn a_rehearsal_sells_what_earlier_drops_have_left_and_touches_nothing() {
    let shop = TestShop::start();
    create(&shop, json!({ "drop": "a", "opens": PAST, "products": { "SHOE": { "stock": "9" } } }));
    shop.run("buy c1 SHOE=5 --user ann");
    steer(&shop, "a", "end");
    create(&shop, json!({ "drop": "b", "products": { "SHOE": {} } }));
    let crowd =
        |customers: u32| json!({ "sale": "b", "customers": customers, "paying_percent": 100 });
    assert_eq!(call_with(&shop.node.ops, &[], "rehearse", &crowd(30_001)).0, 400);
    call(&shop, "rehearse", &crowd(20));
    let progress = || call(&shop, "rehearsal", &json!({ "sale": "b" }))["run"]["progress"].take();
    run(until("the rehearsal", async || progress()["state"] != "running"));
    assert_eq!(progress()["products"][0]["sold"], 4, "{}", progress());
    assert_eq!(shop.expect("sluice product show SHOE", 0, "product")["free"], 4);
    assert!(call(&shop, "rehearsal", &json!({ "sale": "a" }))["run"].is_null());
    let is_outdated = || call(&shop, "rehearsal", &json!({ "sale": "b" }))["is_outdated"].take();
    assert_eq!(is_outdated(), false);
    shop.run("sluice product restock SHOE 500 --id in-9");
    assert_eq!(is_outdated(), true);

    let shop = shop.restart_with(&["--memory-max", "380MiB"]);
    let (_, refusal) = call_with(&shop.node.ops, &[], "rehearse", &crowd(20));
    assert!(refusal.to_string().contains("too little memory"), "{refusal}");
}
