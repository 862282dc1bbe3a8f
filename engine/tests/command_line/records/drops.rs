//! Drops come back from a backup and a record.

use serde_json::{Value, json};
use sluice_server::http_client;
use sluice_testkit::TIMEOUT;

use super::shop::LostShop;

const FRIDAY: &str = r#"
drop = "friday"
opens = "2099-01-01T10:00:00Z"
limit = 1
[products.SHOE]
stock = 10
quota = 3
"#;

const RAFFLE: &str = r#"
drop = "raffle"
opens = "2099-01-01T10:00:00Z"
[waiting_room]
[products.WATCH]
stock = 5
"#;

fn new_shop() -> LostShop {
    let shop = LostShop::start();
    shop.write("friday.toml", FRIDAY);
    shop.write("raffle.toml", RAFFLE);
    shop.record_catalogue();
    shop.ok("product put SOCKS --stock 9");
    shop
}

fn start_and_sell_two(shop: &LostShop) {
    shop.ok("drop start friday --yes");
    shop.ok("buy A SOCKS SHOE --user ann; buy B SHOE --user bob");
}

#[track_caller]
fn assert_one_is_left(shop: &LostShop) {
    let outcomes = ["ann", "cem", "dan"].map(|user| {
        shop.run(&format!("cart hold of-{user} SHOE --user {user}")).1["outcome"].clone()
    });
    assert_eq!(outcomes, ["limit_reached", "reserved", "insufficient"]);
}

fn findings(report: &Value) -> Value {
    report["findings"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| json!([it["finding"], it["of"]]))
        .collect()
}

#[test]
fn a_drop_that_is_newer_than_the_backup_comes_back_with_its_quota_its_pause_and_its_memo() {
    let mut shop = new_shop();
    shop.ok("apply raffle.toml --yes; backup shop.backup; apply friday.toml --yes");
    start_and_sell_two(&shop);
    shop.ok("drop pause friday --message Soon");
    shop.write("events.jsonl", shop.tail());
    let drill = shop.ok("drill shop.backup --messages events.jsonl");
    assert_eq!(drill["drops_with_new_secrets"], json!(["raffle"]));

    shop.lose_and_restore("shop.backup", &[]);
    let report = shop.ok("reconcile --catch-up --messages events.jsonl");
    assert_eq!(findings(&report), json!([]));
    assert_eq!(
        (&report["catalogue"], &report["guessed_rounds"]),
        (&json!("restored"), &Value::Null)
    );
    shop.ok("room show raffle; apply friday.toml --yes");
    let again = shop.ok("reconcile --catch-up --messages events.jsonl");
    assert_eq!((findings(&again), &again["catalogue_changes"]), (json!([]), &json!(0)));
    shop.sell_again("");
    assert_eq!(shop.run("cart hold c1 SHOE --user cem").1["message"], "Soon");
    shop.ok("drop resume friday");
    assert_one_is_left(&shop);
    assert_eq!(shop.units("SHOE"), json!([7, 1, 2]));
}

#[test]
fn a_drop_of_which_a_piece_is_lost_is_named_and_its_file_finds_its_orders() {
    let mut shop = new_shop();
    shop.ok("backup shop.backup; apply friday.toml --yes");
    let last_piece = shop.tail().lines().last().unwrap().to_owned();
    start_and_sell_two(&shop);
    shop.write("events.jsonl", shop.tail().replace(&last_piece, ""));
    shop.lose_and_restore("shop.backup", &[]);
    let report = shop.findings("--messages events.jsonl");
    assert_eq!(findings(&report), json!([["drop_outdated", "friday"]]));
    assert_eq!(report["catalogue"], "unknown");
    shop.ok("apply friday.toml --yes --change-stock; drop start friday --yes");
    shop.sell_again("--accept-catalogue");
    assert_one_is_left(&shop);
}

#[test]
fn a_listed_sale_counts_in_the_round_and_a_backup_has_rounds_and_references() {
    let mut shop = new_shop();
    shop.ok("apply friday.toml --yes; drop start friday --yes");
    shop.older(|log| log.buy("B", "bob", "SHOE"));
    shop.ok("product put LACES --stock 1; cart hold C LACES --user eve");
    let address = shop.node.ops.trim_start_matches("http://");
    let (status, refusal) = http_client::get(address, "/backup?format=4", TIMEOUT).unwrap();
    assert!(status == 400 && refusal.contains("upgrade"), "{status}: {refusal}");
    shop.ok("backup shop.backup --all-events");
    let ann = shop.hold("A SHOE --user ann").reference;
    shop.lose_and_restore("shop.backup", &[]);
    let (_, events) = shop.shell("sluice tail --from beginning --no-follow --json");
    for text in ["bob", r#""drop":"friday""#, r#""reference":""#] {
        assert!(events.contains(text), "{events}");
    }
    assert_eq!(shop.resume("--accept-risk")["drops_at_risk"], json!(["friday"]));
    shop.write_paid("payments.csv", &ann, "A", "ann", "SHOE");
    assert_eq!(shop.ok("reconcile --catch-up --payments payments.csv")["payments_sold"], 1);
    shop.sell_again("--accept-catalogue");
    assert_one_is_left(&shop);
}
