//! `sluice reconcile --catch-up --messages`.

use std::fs;

use serde_json::{Value, json};
use sluice_client::Client;
use sluice_testkit::harness::run;
use sluice_testkit::sample_checkout;
use sluice_testkit::saved_forms::saved_forms;

use super::shop::LostShop;

const PRODUCTS: [&str; 6] = ["SHOE-42", "SHOE-43", "SET", "9", "33", "PHONE"];

fn objects(lines: &str) -> Vec<Value> {
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn shuffled_and_repeated_messages_give_back_the_products_and_the_orders() {
    let mut shop = LostShop::start();
    shop.record_catalogue();
    shop.ok("product put PHONE --stock 5 --per-user-limit 1; cart hold P-1 PHONE --user ann");
    shop.ok("backup backup; pay P-1; buy P-2 PHONE --user bob");
    run(async {
        sample_checkout::sell_and_return(&Client::connect(&shop.node.url).await.unwrap()).await;
    });
    let (before, tail) = (PRODUCTS.map(|it| shop.units(it)), shop.tail());
    let last_ms = objects(&tail).pop().unwrap()["time_ms"].take();
    shop.lose_and_restore("backup", &[]);

    let mut lines: Vec<&str> = tail.lines().chain(tail.lines().step_by(3)).collect();
    fastrand::Rng::with_seed(1).shuffle(&mut lines);
    let (first, second) = lines.split_at(lines.len() / 2);
    fs::create_dir_all(shop.path("saved/today")).unwrap();
    shop.write("saved/today/array.json", format!("[{}]", first.join(",")));
    shop.write("saved/gap.json", r#"{"gap":{"from":1,"to":2}}"#);
    shop.write("torn", format!("{}\n{}", second.join("\n"), &first[0][..40]));
    let report = shop.ok("reconcile --catch-up --messages saved - < torn");
    assert_eq!([&report["holes"], &report["torn_messages"]], [0, 1], "{report}");
    assert_eq!(report["missing_from_ms"], last_ms);
    for form in saved_forms(&tail) {
        shop.write("again", form);
        assert_eq!(shop.ok("reconcile --catch-up --messages again")["taken_over"], 0);
    }

    shop.sell_again("");
    assert_eq!(PRODUCTS.map(|it| shop.units(it)), before);
    let events = shop.tail();
    assert_eq!(shop.ok("pay P-1; pay P-2")["repeated"], true);
    assert_eq!(shop.run("cart hold c1 PHONE --user bob").1["outcome"], "limit_reached");
    assert_eq!(shop.tail(), events);
}

#[test]
fn the_first_hole_decides_what_is_missing_and_later_sales_still_count() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 5; backup backup");
    let times = ["A", "B", "C"]
        .map(|id| shop.ok(&format!("buy {id} PHONE --user {id}"))["ledger_time_ms"].take());
    let tail = shop.tail();
    let (lost, kept): (Vec<_>, Vec<_>) =
        objects(&tail).into_iter().partition(|it| it["id"] == "B#1");
    shop.write("kept", json!(kept).to_string());
    shop.lose_and_restore("backup", &[]);

    let report = shop.ok("reconcile --catch-up --messages kept");
    let hole = json!([lost[0]["sequence"], lost[1]["sequence"]]);
    assert_eq!((&report["holes"], &report["first_hole"]), (&json!(1), &hole));
    assert_eq!((&report["missing_from_ms"], shop.units("PHONE")), (&times[0], json!([3, 0, 2])));
    shop.write("all", tail);
    assert_eq!(shop.ok("reconcile --catch-up --messages all")["missing_from_ms"], times[2]);
    assert_eq!(shop.units("PHONE"), json!([2, 0, 3]));
}

#[test]
fn messages_of_another_cluster_and_other_files_change_nothing() {
    let sales = "buy c2 PHONE --user 1; buy c3 PHONE --user 2";
    let (earlier, running, later) = (LostShop::start(), LostShop::start(), LostShop::start());
    earlier.ok(&format!("product put PHONE --stock 5; {sales}"));
    running.ok("product put CASE --stock 5; product put PHONE --stock 5");
    let mut shop = LostShop::start();
    shop.ok(&format!("product put PHONE --stock 5; backup backup; {sales}"));
    running.ok(sales);
    later.ok(&format!("product put PHONE --stock 5; {sales}"));
    let own = shop.tail();
    shop.lose_and_restore("backup", &[]);

    let named = json!({ "source": "7".repeat(32), "data": objects(&own) }).to_string();
    let mixed = own.clone() + earlier.tail().lines().last().unwrap();
    for text in [earlier.tail(), running.tail(), later.tail(), named, mixed] {
        shop.write("other", text);
        assert!(shop.refuses("--messages other", "clusters").contains("another cluster"));
    }
    shop.write("orders.csv", "order,user,product,quantity\nB-1,bob,PHONE,1\n");
    assert!(shop.refuses("--messages orders.csv", "bad_messages").contains("--payments"));
    shop.write("damaged", format!("{own}{{\"sequence\":\"\n{own}"));
    let line = format!("damaged, line {}", own.lines().count() + 1);
    assert!(shop.refuses("--messages damaged", "bad_messages").contains(&line));
    assert!(shop.refuses("--messages absent", "usage").contains("absent"));
    assert!(shop.refuses("", "usage").contains("--messages"));
    assert_eq!(shop.units("PHONE"), json!([5, 0, 0]));
}
