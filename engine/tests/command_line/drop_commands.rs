//! `sluice drop`, and what the commands for products say about drops and pauses.

use crate::shop::TestShop;

/// Its first slot is from 10:00 to 12:00 on 15 January 2097.
const SLOTS: &str = r#"
drop = "daily"
time_zone = "UTC"
opens = "2097-01-15T00:00Z"
slots = ["10:00-12:00", "14:00-16:00"]
products.TEE = { stock = 20, quota = 5, limit = 2 }
"#;

fn shop_with_drop(shop: TestShop) -> TestShop {
    shop.write("daily.toml", SLOTS);
    shop.run("sluice apply daily.toml --yes");
    shop
}

#[test]
fn a_drop_is_postponed_started_paused_and_called_off() {
    let shop = shop_with_drop(TestShop::start());
    let shown = shop.expect("sluice drop show daily", 0, "drop");
    assert_eq!([&shown["state"], &shown["opens"]], ["scheduled", "2097-01-15T10:00:00.000Z"]);
    let moved = shop.expect("sluice drop postpone daily --delay 30m", 0, "postponed");
    assert_eq!(moved["changes"]["closes"]["to"], "2097-01-15T12:30:00.000Z");
    shop.expect("sluice drop postpone daily --until 2020-01-01T00:00Z", 2, "usage");
    assert_eq!(shop.expect("sluice drop start daily", 0, "started")["state"], "open");
    shop.expect("sluice drop start daily", 0, "unchanged");
    shop.buy("A TEE=2 --user ada");
    let unpaid = shop.hold("B TEE --user bob").reference;
    let product = shop.expect("sluice product show TEE", 0, "product");
    assert_eq!([&product["free"], &product["available"], &product["for_public"]], [17, 2, 2]);
    assert!(shop.run("sluice product show TEE").contains("daily apply: open, 2 units available"));

    shop.expect("sluice drop pause daily --message 'Back soon'", 0, "paused");
    let refused = shop.expect("sluice cart hold C TEE --user cy", 1, "not_open");
    assert_eq!(refused["message"], "Back soon");
    assert!(shop.run("! sluice drop remove daily --yes").contains("`sluice drop call-off`"));
    let put = shop.expect("sluice product put TEE --keep-stock --per-user-limit 1", 0, "done");
    assert_eq!(put["drop"], "daily");
    let row = &shop.expect("sluice drop list", 0, "done")["drops"][0];
    assert_eq!([&row["kind"], &row["state"]], ["drop", "paused"]);
    assert_eq!(shop.expect("sluice drop resume daily", 0, "resumed")["state"], "open");
    let results = shop.expect("sluice drop results daily --slot 2097-01-15T10:00Z", 0, "results");
    assert_eq!([&results["held"], &results["by_product"][0]["sold"]], [1, 2]);
    shop.expect("sluice drop results daily --slot 2097-01-15T11:00Z", 1, "unknown_slot");

    shop.expect("sluice drop call-off daily", 0, "called_off");
    assert_eq!(
        shop.expect(&format!("sluice payment settle {unpaid} pi"), 1, "refund")["cause"],
        "cancelled"
    );
    assert_eq!(shop.expect("sluice show B#1", 0, "reservation")["cause"], "called_off");
    shop.expect("sluice drop start daily", 1, "refused");
    shop.expect("sluice drop show nightly", 1, "unknown_sale");
}

#[test]
fn two_drops_of_a_product_keep_their_orders_and_exchanges_apart() {
    let shop = TestShop::start();
    shop.write("first.toml", "drop = 'first'\nproducts.S42.stock = 9\nproducts.S43.stock = 9");
    shop.write("second.toml", "drop = 'second'\nproducts.S43.quota = 7");
    shop.run(
        "sluice apply first.toml --yes; sluice drop start first
        buy A S42=2 --user ada; buy B S43 --user bob",
    );
    assert!(!shop.run("sluice drop results first").contains("exchanges"));
    shop.run(
        "sluice drop end first; sluice exchange A#1 S42 --for S43 --id X --after-closing
        sluice apply second.toml --yes; sluice drop start second
        sluice transfer B#1 --to-user cy --id T; buy D S43 --user di",
    );
    assert!(shop.run("sluice drop results first").contains("exchanges and transfers"));
    let refused = shop.run("! sluice exchange A#1 S42 --for S43 --id Y --after-closing");
    assert!(refused.contains("--staff-reason") && !refused.contains("restock"), "{refused}");
    assert!(shop.run("! sluice group accept-exchanges nobody").contains("`sluice group list`"));

    let list = "sluice orders --product S43 --drop";
    let rows = |drop| shop.run(&format!("{list} {drop} --csv 2>summary | cut -d, -f14,19"));
    assert_eq!(rows("first").trim(), "order,came_by\nB#1,purchase\nX,exchange\nT,transfer");
    assert_eq!(rows("second").trim(), "order,came_by\nD#1,purchase");
    assert!(shop.run(&format!("{list} first")).contains("paid (by exchange)"));
    assert!(shop.run(&format!("{list} first --json")).contains(r#""came_by":"transfer""#));
    shop.expect(&format!("{list} third"), 1, "unknown_sale");
}

#[test]
fn a_trial_names_its_buyers_and_gives_its_units_back() {
    let shop = shop_with_drop(TestShop::start());
    assert_eq!(shop.shell("sluice drop try daily").status.code(), Some(2));
    shop.expect("sluice drop try daily --tester ada --tester bob --length 9h", 0, "trial_begun");
    shop.expect("sluice drop try daily --everybody", 1, "trial_runs");
    shop.run("buy A-1 TEE=2 --user ada");
    shop.expect("sluice cart hold C TEE --user cy", 1, "not_open");
    assert_eq!(shop.expect("sluice show A-1#1", 0, "reservation")["trial"], true);
    let kept = shop.expect("sluice drop try daily --end --keep-orders", 0, "trial_ended");
    assert_eq!([&kept["returned"], &kept["sold"]], [0, 2]);
    assert_eq!(shop.expect("sluice drop try daily --end", 0, "trial_ended")["returned"], 2);
    shop.expect("sluice drop try daily --end", 0, "unchanged");
    assert_eq!(shop.expect("sluice product show TEE", 0, "product")["free"], 20);

    shop.run("sluice drop start daily; sluice cart hold A-2 TEE=2 --user ada");
    let refused = shop.expect("sluice cart hold A-3 TEE --user ada", 1, "limit_reached");
    assert_eq!(refused["user_units"], 2);
    shop.expect("sluice drop try daily --everybody", 1, "refused");
}

#[test]
fn a_drop_tells_what_the_public_can_buy_and_when_a_limit_renews() {
    let shop = TestShop::start();
    let daily = "key_limits.user = { limit = 1, renews = 'day', renews_at = '06:00' }";
    let product = "products.TEE = { stock = 5, tiers.1.set_aside = 5 }";
    shop.open_drop("plain", &format!("time_zone = 'UTC'\n{daily}\n{product}"));
    let product = shop.expect("sluice product show TEE", 0, "product");
    assert_eq!([&product["available"], &product["for_public"]], [5, 0]);

    shop.run("sluice product restock TEE 5 --id in-13");
    let refused = shop.expect("sluice cart hold A TEE=2 --user ada", 1, "limit_reached");
    assert_eq!(refused["renews_ms"].as_u64().unwrap() % 86_400_000, 6 * 3_600_000);
}

#[test]
fn the_audit_log_has_a_change_without_its_parts_and_a_message_as_text() {
    let accounts = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&accounts, "[anonymous]\nroles = ['operate']\n").unwrap();
    let shop = TestShop::start_with(&["--accounts", accounts.path().to_str().unwrap()]);
    let shop = shop_with_drop(shop);
    shop.run("sluice drop pause daily --message 'Back\nsoon'");
    let log = shop.restart().read("server.log");
    let changes: Vec<_> = log.lines().filter(|line| line.contains("sent a change")).collect();
    let count = |text: &str| changes.iter().filter(|line| line.contains(text)).count();
    let counts = ["StageDrop", "CommitDrop", r#"Pause { message: "Back\nsoon" }"#].map(count);
    assert!(matches!(counts, [0, (1..), (1..)]) && count("IS_PREVIEW") == 0, "{changes:#?}");
}
