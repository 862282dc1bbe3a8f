//! The findings of a provider's list, and the commands with which staff answer them.

use std::time::UNIX_EPOCH;

use serde_json::json;
use sluice_testkit::{PostgresServer, wait_for};

use super::log::start_shop;
use super::payments::{hold, settle};
use super::provider_list::{HEADER, column, lose, row, unknown, write_list};
use super::shop::LostShop;

fn sell(shop: &LostShop, cart: &str) -> String {
    let reference = hold(shop, cart);
    assert_eq!(settle(shop, &reference, &format!("{cart}1")), "sold");
    reference
}

fn shop_with_one_phone() -> LostShop {
    let shop = start_shop(&[]);
    shop.ok("product write-off PHONE 8");
    shop
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_failed_capture_is_returned_in_the_pause_and_its_unit_goes_to_the_next_buyer() {
    let mut shop = shop_with_one_phone();
    let (ann, bob) = lose(
        &mut shop,
        |shop| sell(shop, "ann"),
        |shop| {
            let ann = shop.ok("cart show ann")["reference"].as_str().unwrap().to_owned();
            shop.ok(&format!("payment return {ann} --failed-payment ann1"));
            sell(shop, "bob")
        },
    );
    write_list(&shop, &[row("ann", "voided", &ann), row("bob", "paid", &bob)]);
    let (exit, drill) =
        shop.shell("sluice drill backups --backup-key-file key --payments payments.csv");
    assert!(exit == 1 && !drill.contains("no findings"), "{drill}");
    let plan = shop.findings("--payments payments.csv");
    assert_eq!(column(&plan, "payment_findings", "finding"), ["still_sold", "unknown"]);

    shop.ok(&format!("payment return {ann} --failed-payment ann1"));
    assert_eq!(shop.ok("reconcile --catch-up --payments payments.csv")["payments_sold"], 1);
    shop.sell_again("");
    assert_eq!(settle(&shop, &bob, "bob1"), "sold");
    assert_eq!(shop.run("cart hold cleo PHONE --user cleo").0, 1);
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn only_staff_refund_and_only_the_number_that_the_plan_has_shown() {
    for is_in_pause in [true, false] {
        let mut shop = shop_with_one_phone();
        let (ann, bob) = lose(
            &mut shop,
            |shop| hold(shop, "ann"),
            |shop| {
                shop.ok("cart hold ann --user ann");
                sell(shop, "bob")
            },
        );
        write_list(&shop, &[row("ann", "authorised", &ann), row("bob", "paid", &bob)]);
        let plan = shop.findings("--payments payments.csv");
        assert_eq!(column(&plan, "payment_findings", "finding"), ["to_refund", "unknown"]);
        if !is_in_pause {
            shop.sell_again("");
            assert_eq!((unknown(&shop).len(), shop.units("PHONE")), (2, json!([0, 1, 0])));
            assert_eq!(shop.run("cart hold bob --user bob").1["outcome"], "paid");
        }
        let before = shop.tail();
        for flags in ["", "--accept-refunds 2"] {
            let (exit, plan) = shop.run(&format!("payment decide payments.csv {flags}"));
            assert_eq!((exit, &plan["payments_to_refund"]), (1, &json!(1)), "{plan}");
        }
        assert_eq!(shop.tail(), before);
        assert_eq!(shop.ok("payment decide payments.csv --accept-refunds 1")["refunded"], 1);
        shop.sell_again("");
        assert_eq!(
            [settle(&shop, &ann, "ann1"), settle(&shop, &bob, "bob1")],
            ["refund sold_out", "sold"]
        );
        assert_eq!(unknown(&shop), [""; 0]);
    }
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn earlier_returns_are_no_findings_and_a_shifted_column_is_refused() {
    let mut shop = start_shop(&[]);
    let before = |shop: &LostShop| {
        let [ann, bob, cleo] = ["ann", "bob", "cleo"].map(|cart| sell(shop, cart));
        shop.ok(&format!("payment return {ann}; payment return {bob} --failed-payment bob1"));
        shop.ok("return cleo#1 --id back");
        [ann, bob, cleo]
    };
    let ([ann, bob, cleo], ()) = lose(&mut shop, before, |_| ());
    write_list(&shop, &[row("ann", "refunded", &ann).replace("ann1", "cleo1")]);
    assert!(shop.refuses("--payments payments.csv", "usage").contains("another reference"));
    let rows = [("ann", "refunded", ann), ("bob", "voided", bob), ("cleo", "refunded", cleo)];
    write_list(&shop, &rows.map(|(cart, state, reference)| row(cart, state, &reference)));
    let (exit, text) = shop.shell("sluice reconcile --catch-up --payments payments.csv");
    assert!(exit == 0 && text.contains("no findings"), "{text}");
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn names_come_back_as_they_were() {
    let users = ["'t Hooft", " bob", "null", "=x@example.com", "Total", "007 "];
    let mut shop = start_shop(&[]);
    let ((), references) = lose(
        &mut shop,
        |_| (),
        |shop| {
            users.map(|user| {
                let output = shop.ok(&format!(r#"cart hold "{user}" PHONE --user "{user}""#));
                output["reference"].as_str().unwrap().to_owned()
            })
        },
    );
    let now = UNIX_EPOCH.elapsed().unwrap().as_secs();
    let rows = users.iter().zip(&references).enumerate().map(|(nth, (user, reference))| {
        format!(r#"p{nth},succeeded,{now},{reference},{user},{user},"{{""PHONE"": 1}}""#)
    });
    shop.write("payments.csv", format!("{HEADER}\r\n{}", rows.collect::<Vec<_>>().join("\r\n")));
    shop.ok("reconcile --catch-up --payments payments.csv");
    shop.sell_again("");
    for user in users {
        assert_eq!(shop.ok(&format!(r#"cart show "{user}""#))["user"], user);
    }
}

#[test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
fn two_commands_sell_again_and_repair_the_table_in_any_order_of_the_sources() {
    let database = PostgresServer::start();
    let table = format!("--postgres '{}'", database.url());
    let mut shop = start_shop(&[]);
    let sink_line = format!("postgres-sink --postgres {}", database.url());
    let sink = std::cell::RefCell::new(shop.spawn(&sink_line));
    let has_all = |shop: &LostShop| shop.run("group show postgres-sink").1["lag"] == 0;
    let (ann, [bob, cleo]) = lose(
        &mut shop,
        |shop| hold(shop, "ann"),
        |shop| {
            let bob = sell(shop, "bob");
            wait_for(|| has_all(shop));
            sink.borrow_mut().stop();
            [bob, sell(shop, "cleo")]
        },
    );
    let rows = [("ann", "authorised", ann), ("bob", "paid", bob), ("cleo", "paid", cleo)];
    write_list(&shop, &rows.map(|(cart, state, reference)| row(cart, state, &reference)));
    shop.ok("reconcile --catch-up --payments payments.csv");
    let plan = shop.ok(&format!("reconcile --catch-up {table} --payments payments.csv"));
    assert_eq!([&plan["payments_sold"], &plan["sold"]], [2, 3], "{plan}");
    let _sink = shop.spawn(&sink_line);
    let resumed = shop.resume(&format!("--accept-risk {table}"));
    assert_eq!(resumed["rows_repaired"], 1, "{resumed}");
    assert_eq!(shop.shell(&format!("sluice reconcile {table}")).0, 0);
}
