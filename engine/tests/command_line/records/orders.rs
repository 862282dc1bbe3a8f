//! `sluice reconcile --catch-up --orders`.

use serde_json::json;
use sluice_client::{Client, Utc};
use sluice_testkit::harness::run;
use sluice_testkit::saved_forms::saved_forms;
use sluice_testkit::wait_for;

use super::shop::LostShop;
use crate::order_store::OrderStore;

const HEADER: &str = "order,user,product,quantity";

#[test]
fn an_order_of_the_file_gets_its_old_answer_and_counts_towards_the_limit() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 3 --per-user-limit 1; backup backup");
    let reference = shop.hold("B PHONE --user bob").reference;
    shop.pay("B");
    shop.lose_and_restore("backup", &[]);

    let list = format!("{HEADER},reference,payment\nB#1,bob,PHONE,1,{reference},pay-B\n");
    for (nth, form) in saved_forms(&list).into_iter().enumerate() {
        shop.write("orders.csv", form);
        let report = shop.ok("reconcile --catch-up --orders orders.csv");
        assert_eq!(report["taken_over"], u8::from(nth == 0), "{report}");
    }
    assert_eq!(shop.resume("--accept-catalogue")["outcome"], "not_counted");
    shop.ok("product count PHONE 2");
    assert_eq!(shop.resume("--accept-catalogue")["outcome"], "selling");
    let events = shop.tail();
    assert_eq!(shop.run("cart hold B PHONE --user bob").1["outcome"], "paid");
    assert_eq!(shop.ok(&format!("payment settle {reference} pay-B"))["repeated"], true);
    assert_eq!(shop.run("cart hold B-2 PHONE --user bob").1["outcome"], "limit_reached");
    assert_eq!((shop.tail(), shop.units("PHONE")), (events, json!([2, 0, 1])));
}

#[test]
fn holds_baskets_draws_and_changes_get_the_state_in_the_file() {
    let mut shop = LostShop::start();
    shop.ok("product put PAD --stock 20; product put KIT --unlimited; product draw KIT PAD=2");
    shop.ok("product put CASE --stock 9");
    shop.older(|log| {
        log.buy("sold", "1", "CASE");
        log.buy("refunded", "1", "CASE");
        log.basket("paid", "2", "KIT CASE");
        log.reserve("dropped", "3", "CASE");
        log.reserve("changed", "4", "CASE");
    });
    shop.ok("backup backup");
    shop.lose_and_restore("backup", &[]);

    let rows = "Orders of the shop\n\nOrder No;Customer;SKU;Qty;Status\n\
        sold;1;CASE;1;paid\nrefunded;1;CASE;1;refunded\npaid;2;CASE;1;Paid\npaid;;KIT;1;\n\
        dropped;3;CASE;1;cancelled\nchanged;4;CASE;2;wc-completed\n\
        new;5;KIT;2;paid\nopen;6;CASE;1;pending\nnew;5;CASE;1;paid\nTotal;;;11;\n";
    shop.write("orders.csv", rows);
    let report = shop.ok("reconcile --catch-up --orders orders.csv");
    assert_eq!([&report["taken_over"], &report["known"]], [5, 1], "{report}");
    assert_eq!(report["findings"][0]["of"], "refunded");
    assert_eq!(["PAD", "CASE"].map(|it| shop.units(it)), [json!([14, 0, 6]), json!([2, 1, 6])]);
    shop.sell_again("--accept-catalogue");
    assert_eq!(shop.ok("confirm new")["repeated"], true);
    assert_eq!(shop.ok("confirm changed")["repeated"], true);
    assert_eq!(shop.run("confirm dropped").1["outcome"], "cancelled");
    shop.ok("confirm open; return new --id R-1");
    assert_eq!(["PAD", "CASE"].map(|it| shop.units(it)), [json!([18, 0, 2]), json!([3, 0, 6])]);
}

#[test]
fn an_order_that_the_backup_has_folded_or_forgotten_never_counts_twice() {
    let mut shop = LostShop::start_with(&["--outcome-retention", "1s"]);
    shop.ok(
        "product put KEPT --stock 9; product put GONE --stock 9; product returns GONE --period 0",
    );
    shop.ok("buy folded KEPT --user 1");
    let old_ms = shop.ok("buy forgotten GONE --user 1")["ledger_time_ms"].take();
    wait_for(|| shop.run("show forgotten#1").0 != 0);
    shop.ok("backup backup");
    let new_ms = shop.ok("buy lost GONE --user 2")["ledger_time_ms"].take();
    shop.lose_and_restore("backup", &[]);

    let rows = "folded#1,1,KEPT,1,\nforgotten#1,1,GONE,1,OLD\nlost#1,2,GONE,1,NEW\n";
    let write = |old: &str, new: &str| {
        shop.write(
            "orders.csv",
            format!("{HEADER},time\n") + &rows.replace("OLD", old).replace("NEW", new),
        );
    };
    let [old, new] = [old_ms, new_ms].map(|ms| Utc(ms.as_u64().unwrap()).to_string());
    for (old, new) in [("", ""), (old.trim_end_matches('Z'), &new[..10])] {
        write(old, new);
        let message = shop.refuses("--orders orders.csv", "doubtful_orders");
        assert!(!message.contains("row 2") && message.contains("row 3"), "{message}");
    }
    write("2001-02-03T04:05Z", &new);
    shop.write("never.csv", format!("{HEADER},time\nearly,1,KEPT,1,3.2.2001\n"));
    assert!(shop.refuses("--orders never.csv", "doubtful_orders").contains("never had it"));
    write(&old, &new);
    let report = shop.ok("reconcile --catch-up --orders orders.csv");
    assert_eq!(["known", "older_orders", "taken_over"].map(|it| &report[it]), [1, 1, 1]);
    assert_eq!(["KEPT", "GONE"].map(|it| shop.units(it)), [json!([8, 0, 1]), json!([7, 0, 2])]);

    write("", "");
    let report = shop.ok("reconcile --catch-up --orders orders.csv --doubtful-orders skip");
    assert_eq!(["known", "skipped_orders", "taken_over"].map(|it| &report[it]), [2, 1, 0]);
    let report = shop.ok("reconcile --catch-up --orders never.csv --doubtful-orders take");
    assert_eq!((&report["taken_over"], shop.units("KEPT")), (&json!(1), json!([7, 0, 2])));
}

#[test]
fn a_hold_that_has_moved_after_the_backup_is_sold_to_its_new_owner() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 9; cart hold A-1 PHONE --user guest; backup backup");
    shop.lose_and_restore("backup", &[]);
    shop.write("orders.csv", format!("{HEADER},state\nA-1#1,ann,PHONE,1,paid\n"));
    assert_eq!(shop.ok("reconcile --catch-up --orders orders.csv")["taken_over"], 1);
    assert_eq!(shop.units("PHONE"), json!([8, 0, 1]));
    assert_eq!(shop.ok("show A-1#1")["user"], "ann");
}

#[test]
fn a_file_with_one_unclear_row_names_it_and_changes_nothing() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 9; cart hold A-1 PHONE --user ann; pay A-1");
    shop.ok("cart hold C-1 PHONE --user cy; cancel C-1#1; backup backup");
    shop.lose_and_restore("backup", &[]);

    for (row, error, cause) in [
        ("B-2,bob,PHONE,0,paid", "bad_rows", "no quantity"),
        ("B-2,bob,PHONE,1.5,paid", "bad_rows", "no quantity"),
        ("B-2,,PHONE,1,paid", "bad_rows", "user is missing"),
        ("B-2,bob,PHONE,1,maybe", "bad_rows", "no state"),
        ("B-2,Doe, Bob,PHONE,1,paid", "bad_rows", "more cells"),
        ("1.23457E+17,bob,PHONE,1,paid", "bad_rows", "rounded"),
        ("B-1,bob,PHONE,1,paid", "bad_rows", "repeats row 2"),
        ("B-1,eve,PHONE,2,paid", "bad_rows", "another user"),
        ("A-1#1,ann@shop.example,PHONE,1,paid", "bad_rows", "another user"),
        ("C-1#1,cy,PHONE,1,paid", "doubtful_orders", "cancelled it"),
        ("B-1,bob,PHOEN,1,paid", "unknown_products", "PHOEN"),
    ] {
        shop.write("orders.csv", format!("{HEADER},state\nB-1,bob,PHONE,1,paid\n{row}\n"));
        let message = shop.refuses("--orders orders.csv", error);
        assert!(message.contains("row 3: ") && message.contains(cause), "{row}: {message}");
    }
    for (text, cause) in [
        ("B-1,bob,PHONE,1\n", "no header"),
        ("order,user,product\nB-1,bob,PHONE\n", "`quantity`"),
        ("order,customer,email,sku,qty\nB-1,7,b@shop.example,PHONE,1\n", "unclear which"),
        ("order,user,sku,qty,cancelled at\nB-1,bob,PHONE,1,today\n", "`state`"),
        ("order,user,sku,qty\n", "no orders"),
    ] {
        shop.write("other.csv", text);
        assert!(shop.refuses("--orders other.csv", "usage").contains(cause), "{text}");
    }
    assert_eq!(shop.units("PHONE"), json!([8, 0, 1]));
    let report = shop.ok("reconcile --catch-up --orders - --skip-unknown-products < orders.csv");
    assert_eq!((&report["skipped_rows"], shop.units("PHONE")), (&json!(1), json!([7, 0, 2])));
}

#[test]
fn a_file_adds_what_the_messages_lack_in_either_order() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 9; product put CASE --stock 9; backup backup");
    shop.ok("cart hold changed PHONE --user 1; buy changed CASE PHONE --user 1");
    shop.ok("buy half PHONE CASE --user 2");
    let tail = shop.tail();
    let is_of_half = |line: &&str| line.contains(r#""order":"half#1""#) && line.contains("CASE");
    shop.write(
        "messages",
        tail.lines().filter(|it| !is_of_half(it)).collect::<Vec<_>>().join("\n"),
    );
    let rows = "changed#1,1,PHONE,1\nchanged#1,1,CASE,1\nhalf#1,2,PHONE,1\nhalf#1,2,CASE,1\n\
        late#1,3,CASE,1";
    shop.write("orders.csv", format!("{HEADER}\n{rows}"));

    let [messages, orders] = ["--messages messages", "--orders orders.csv"];
    for runs in [vec![format!("{orders} {messages}")], [orders, messages].map(String::from).into()]
    {
        shop.lose_and_restore("backup", &[]);
        for flags in runs {
            shop.ok(&format!("reconcile --catch-up {flags}"));
        }
        assert_eq!(
            ["PHONE", "CASE"].map(|it| shop.units(it)),
            [json!([7, 0, 2]), json!([6, 0, 3])]
        );
    }
}

#[test]
#[ignore = "needs a database: .ci/run only connector_servers"]
fn a_file_adds_the_orders_that_the_sink_had_not_written_and_a_repair_stores_them() {
    let (mut shop, store) = (LostShop::start(), OrderStore::postgres(1));
    let database = format!("'{}'", store.flags().join("' '"));
    let reconcile = format!("sluice reconcile --wait 60s {database}");
    shop.ok("product put PHONE --stock 9");
    let mut sink = store.start_sink(&shop.node.url);
    shop.ok("backup backup; buy A-1 PHONE --user ann");
    wait_for(|| shop.shell(&reconcile).0 == 0);
    sink.stop();
    shop.ok("buy B-1 PHONE --user bob; buy C-1 PHONE --user cy");
    shop.lose_and_restore("backup", &[]);

    let rows = "A-1#1,ann,PHONE,1\nB-1#1,bob,PHONE,1\nC-1#1,cy,PHONE,1";
    shop.write("orders.csv", format!("{HEADER}\n{rows}"));
    shop.ok(&format!("reconcile --catch-up --orders orders.csv {database}"));
    assert_eq!(shop.units("PHONE"), json!([6, 0, 3]));
    let _sink = store.start_sink(&shop.node.url);
    wait_for(|| shop.shell(&format!("{reconcile} --repair")).0 == 0);
    assert_eq!(store.sum("SELECT sum(quantity) FROM sluice_orders WHERE state = 'sold'"), 3);
}

/// All orders of a list have the same sequences.
#[test]
#[ignore = "needs a database: .ci/run only connector_servers"]
fn a_repair_keeps_the_folded_orders_of_a_list_apart() {
    let mut shop = LostShop::start_with(&["--outcome-retention", "1s"]);
    let store = OrderStore::postgres(1);
    let database = format!("'{}'", store.flags().join("' '"));
    shop.ok("product put PHONE --stock 9; product put CASE --stock 9; backup backup");
    shop.lose_and_restore("backup", &[]);
    let rows = "A,ann,PHONE,1\nA,ann,CASE,1\nB,bob,PHONE,2\nB,bob,CASE,2\nC,cy,PHONE,3";
    shop.write("orders.csv", format!("{HEADER}\n{rows}"));
    shop.ok(&format!("reconcile --catch-up --new-table --orders orders.csv {database}"));
    let _sink = store.start_sink(&shop.node.url);
    shop.sell_again("--accept-catalogue --grace 0s");
    let is_folded = async |id: &str| {
        let client = Client::connect(&shop.node.url).await.unwrap();
        client.order(id).await.unwrap().unwrap().is_folded
    };
    wait_for(|| ["A", "B", "C"].into_iter().all(|id| run(is_folded(id))));

    let reconcile = format!("sluice reconcile --wait 60s {database}");
    let (exit, text) = shop.shell(&format!("{reconcile} --repair; {reconcile}"));
    assert_eq!(exit, 0, "{text}");
    let select = "SELECT concat_ws(',', order_text, user_text, product_text, quantity) \
        FROM sluice_items ORDER BY order_text, item";
    assert_eq!(store.sql(select).trim(), rows);
}
