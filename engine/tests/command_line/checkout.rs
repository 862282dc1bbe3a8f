//! Tests what the commands of a checkout print.

use crate::shop::TestShop;

#[test]
fn an_order_shows_its_items_and_what_has_come_back() {
    let shop = TestShop::start();
    shop.run(
        "sluice product put size=42 --stock 5; sluice product put POOL --stock 9
        sluice product draw size=42 POOL=2
        buy A-1 size=42=3 --user ada
        sluice return A-1#1 size=42=1 --write-off",
    );
    for (command, expected) in [
        ("show A-1#1", "product quantity returned drawn size=42 3 1 no POOL 6 2 yes"),
        ("orders --user ada", "A-1#1 paid (drawn, 2 returned) POOL ada 6"),
        ("orders --product POOL --csv", ",A-1#1,1,1,2"),
        ("product show size=42", "These products allow 1 unit."),
        ("product show size=42", "Each unit also takes 2 units of POOL (free: 3)."),
    ] {
        let text = shop.run(&format!("sluice {command}"));
        assert!(text.split_whitespace().collect::<Vec<_>>().join(" ").contains(expected), "{text}");
    }
    let refused = shop.expect("sluice return A-1#1 size=42=3", 1, "not_sold");
    assert_eq!(refused["failed_items"][0]["returnable"], 2);
    shop.expect("sluice product draw size=42 --none", 1, "in_use");
    for command in
        ["cart hold B size=XL --user ada", "cart hold B $(seq 101) --user ada", "product draw POOL"]
    {
        shop.expect(&format!("sluice {command}"), 2, "usage");
    }
}

#[test]
fn a_refusal_names_the_product_that_has_caused_it() {
    let shop = TestShop::start();
    shop.run(
        "sluice product put HALL --stock 2; sluice product put PAD --stock 9 --per-user-limit 1
        sluice product put ADULT --stock 9; sluice product put CHILD --stock 9
        sluice product put HOT --stock 9 --hold 2m
        sluice product draw ADULT HALL; sluice product draw CHILD PAD HALL",
    );
    let refused = shop.expect("sluice cart hold A ADULT=2 CHILD --user ada", 1, "insufficient");
    for item in refused["failed_items"].as_array().unwrap() {
        assert_eq!(item["drawn_product"], "HALL", "{refused}");
    }
    for (command, outcome, drawn) in [
        ("cart hold A ADULT=3", "insufficient", "HALL"),
        ("cart hold A CHILD=2", "limit_reached", "PAD"),
    ] {
        let refused = shop.expect(&format!("sluice {command} --user ada"), 1, outcome);
        assert_eq!(refused["drawn_product"], drawn, "{refused}");
    }
    let twice = shop.expect("sluice cart hold A HALL=2 ADULT --user ada", 1, "insufficient");
    assert!(twice["detail"].as_str().unwrap().contains("together"), "{twice}");
    let too_long = shop.expect("sluice cart hold A ADULT HOT --user ada --hold 10m", 1, "invalid");
    assert_eq!(too_long["failed_items"][0]["product"], "HOT");
}

#[test]
fn a_cart_takes_an_item_with_a_shorter_hold() {
    let shop = TestShop::start();
    shop.run(
        "sluice product put TEE --stock 9 --hold 15m; sluice product put HOT --stock 9 --hold 2m",
    );
    shop.hold("A TEE --user ada");
    let changed = shop.expect("sluice cart hold A TEE HOT --user ada", 0, "reserved");
    let left_ms =
        changed["deadline_ms"].as_u64().unwrap() - changed["ledger_time_ms"].as_u64().unwrap();
    assert_eq!(left_ms, 120_000);
}

#[test]
fn a_refused_id_shows_its_cause() {
    let shop = TestShop::start();
    shop.run("sluice product put TEE --stock 9");
    let too_many = "sluice staff-order TEE=10 --user ada --id A-1 --staff-reason gift";
    shop.expect(too_many, 1, "insufficient");
    shop.expect("sluice return B-1 --id R-1", 1, "unknown_reservation");
    for (id, cause) in [("A-1", "insufficient"), ("R-1", "unknown_reservation")] {
        assert_eq!(shop.expect(&format!("sluice show {id}"), 0, "reservation")["refusal"], cause);
        let text = shop.run(&format!("sluice show {id}"));
        assert!(text.contains(cause) && !text.contains("reason"), "{text}");
    }
}

#[test]
fn a_return_period_is_printed_as_a_duration() {
    let script = "sluice product put TEE --stock 9; sluice product returns TEE --period 120d";
    let text = TestShop::start().run(script);
    assert!(text.contains("120d") && !text.contains("1970"), "{text}");
}

#[test]
fn a_refused_draw_names_the_product_at_fault() {
    let shop = TestShop::start();
    shop.run(
        "for p in KIT CAP OLD; do sluice product put $p --stock 5; done; sluice product retire OLD",
    );
    for (items, outcome, detail) in [
        ("KIT CAP NOPE", "unknown_product", "KIT cannot draw on NOPE, which does not exist."),
        ("KIT CAP OLD", "retired", "KIT cannot draw on OLD, which is retired."),
        ("NOPE CAP", "unknown_product", "The product NOPE does not exist."),
    ] {
        let refused = shop.expect(&format!("sluice product draw {items}"), 1, outcome);
        assert_eq!(refused["detail"], detail);
    }
}

#[test]
fn a_cart_is_held_and_sold_and_its_stock_is_set() {
    let shop = TestShop::start();
    shop.run("sluice product put TEE --stock 1; sluice product put CAP --stock 1");
    for (command, code, outcome) in [
        ("cart hold C TEE=2 --user ada", 1, "insufficient"),
        ("product set-stock TEE 3", 0, "done"),
        ("product set-stock TEE 3", 0, "unchanged"),
        ("cart hold C TEE --user guest --revision 2", 0, "reserved"),
        ("cart hold C CAP --user guest --revision 1", 1, "changed"),
        ("cart hold C --user guest", 0, "cancelled"),
        ("cart hold C TEE=2 CAP=0 --user ada", 0, "reserved"),
        ("cart hold '' TEE --user ada", 2, "usage"),
    ] {
        shop.expect(&format!("sluice {command}"), code, outcome);
    }
    assert_eq!(shop.pay("C")["order"], "C#2");
    shop.expect("sluice product set-stock TEE 1", 1, "insufficient");
}

#[test]
fn a_purchase_is_held_settled_once_and_returned() {
    let shop = TestShop::start();
    shop.run("sluice product put TEE --stock 3");
    shop.expect("sluice cart show C", 0, "not_held");
    let held = shop.expect("sluice cart hold C TEE=2 --user ada", 0, "reserved");
    let reference = held["reference"].as_str().unwrap();
    for (command, code, outcome, text) in [
        ("cart show C", 0, "reserved", reference),
        ("cart hold D TEE=2 --user bo", 1, "insufficient", "Only 1 is available"),
        ("payment notice REF", 0, "reserved", "deadline_ms"),
        ("payment return REF", 1, "unknown_reservation", "has bought no order"),
        ("payment settle REFx pay-1", 2, "usage", "expected a reference"),
        ("payment settle REF ''", 2, "usage", "1 to 200 bytes"),
        ("payment settle REF pay-1", 0, "sold", "C#1"),
        ("payment settle REF pay-2 --anew", 1, "refund", "paid_twice"),
        ("payment notice REF --slow", 1, "paid", "paid already"),
        ("cart hold C TEE=2 --user ada", 1, "paid", "paid already"),
        ("payment return REF TEE", 2, "usage", "--id"),
        ("payment return REF TEE --id R-1", 0, "done", "R-1"),
        ("payment return REF", 0, "done", "return:"),
        ("payment settle REF pay-1", 1, "returned", "all its units have been returned"),
        ("cart show C", 0, "paid", "pay-1"),
    ] {
        let command = format!("sluice {}", command.replace("REF", reference));
        let output = shop.expect(&command, code, outcome).to_string();
        assert!(output.contains(text), "{command}: {output}");
    }
    shop.open_drop("d", "products.TEE = {}");
    shop.run("sluice drop pause d");
    let paused = shop.expect("sluice cart hold D TEE --user bo", 1, "not_open");
    assert!(paused["opens_ms"].is_null() && paused["message"].is_string(), "{paused}");
}

#[test]
fn an_item_asks_for_the_deal_and_names_its_drop() {
    let shop = TestShop::start();
    shop.run(
        r#"sluice product put TEE --stock 9; sluice product put CAP --stock 9
        printf 'drop = "half"\nusual_orders = true\nproducts.TEE.quota = 2' > half.toml
        sluice apply half.toml --yes; sluice drop start half"#,
    );
    let hold = |rest| format!("sluice cart hold {rest} --user ada");
    for command in [&hold("C CAP TEE=2 --deal TEE"), "sluice cart show C"] {
        let items = &shop.expect(command, 0, "reserved")["items"];
        assert!(items[0]["drop"].is_null() && items[1]["drop"] == "half", "{items}");
        let text = shop.run(command);
        assert!(text.trim_end().ends_with("  half") && !text.contains('{'), "{text}");
    }
    let refused = shop.expect(&hold("D TEE --deal TEE"), 1, "insufficient");
    assert_eq!(refused["failed_items"][0]["binds"], "quota");
    shop.expect(&hold("D TEE --deal TEA"), 2, "usage");
    assert!(!shop.run(&hold("D TEE")).contains("drop"));
    let shown = shop.expect("sluice product show TEE", 0, "product");
    assert!(shown["available"] == 6 && shown["offer"]["deal"]["held"] == 2, "{shown}");
    assert!(shown.get("deal").is_none(), "{shown}");
}

#[test]
fn the_limit_of_a_drop_counts_the_order_of_another_size() {
    let shop = TestShop::start();
    shop.run("sluice product put 99 --stock 9");
    shop.open_drop("drop", "limit = 1\nproducts = { 42.stock = 9, 43.stock = 9 }");
    shop.hold("usual 99 --user ada");
    shop.hold("A 42 --user ada");
    assert_eq!(
        shop.expect("sluice cart hold B 43 --user ada", 1, "limit_reached")["user_units"],
        1
    );
    let told =
        shop.expect("sluice explain 43 --user ada", 1, "cannot_buy")["obstacles"].to_string();
    assert!(told.contains("A#1") && !told.contains("usual#1"), "{told}");
}
