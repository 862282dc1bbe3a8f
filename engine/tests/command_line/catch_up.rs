//! Loses a whole cluster that has sold on after its backup, restores it, and catches up from the
//! order table. Nodes, sinks, commands and databases are processes.

use std::time::Instant;

use serde_json::json;
use sluice_client::Client;
use sluice_testkit::MysqlFlavour::Mariadb;
use sluice_testkit::command::run_sluice_text;
use sluice_testkit::harness::run;
use sluice_testkit::process::ServingProcess;
use sluice_testkit::site::Site;
use sluice_testkit::{sample_checkout, wait_for};

use crate::disaster::DisasterDrill;
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    a_count_covers_the_sales_of_a_sink_that_stopped_after_the_backup,
    baskets_returns_counts_and_products_from_after_the_backup_come_back two_of_mariadb,
    the_limit_of_a_card_and_a_forgotten_customer_come_back two_of_mariadb,
    a_cart_keeps_its_turn_and_its_deal,
}

with_each_store! {
    thorough:
    after_two_restores_of_one_backup_the_order_table_has_exactly_the_stock,
    a_count_covers_the_sales_of_a_sink_that_stopped_before_the_backup,
    half_written_orders_are_reported_and_a_foreign_table_is_refused,
}

const SOLD: &str =
    "SELECT sum(quantity) FROM sluice_orders WHERE state = 'sold' AND product_text = 'PHONE'";

#[test]
fn a_shop_without_an_order_table_sells_only_after_a_count() {
    let mut site = Site::start(&[]);
    assert_eq!(site.node.run_command("resume").1["error"], "not_restored");
    site.ok("product put 1 --stock 1");
    let settle = format!("payment settle {} pay-A --anew", site.hold("A 1 --user 1").reference);
    site.ok(&format!("backup {}", site.path("backup").display()));
    site.lose_and_restore("backup", &[]);
    for line in ["cart hold B 1 --user 2", &settle, "cancel B#1", "show A#1"] {
        // The client gives up at once, because the server asks for a longer wait than this.
        wait_for(|| {
            let (exit, output) = site.node.run_command(&format!("{line} --deadline 500ms"));
            assert_eq!(exit, 3, "{output}");
            output["message"].as_str().unwrap().contains("sluice resume")
        });
    }
    let status = |node: &ServingProcess| run_sluice_text(&["status", "--ops", &node.ops]);
    wait_for(|| matches!(status(&site.node), (3, text) if text.contains("--catch-up")));
    assert_eq!(site.node.outcome("resume --accept-risk"), (1, "not_caught_up".into()));
    assert_eq!(site.node.run_command("resume --skip-catch-up").1["products"][0]["product"], 1);
    for line in ["product count 1 2", "resume --skip-catch-up", &settle, "cart hold B 1 --user 2"] {
        assert_eq!(site.node.run_command(line).0, 0, "{line}");
    }
    wait_for(|| status(&site.node).0 == 0);
}

fn after_two_restores_of_one_backup_the_order_table_has_exactly_the_stock(store: &OrderStore) {
    let mut drill = DisasterDrill::start(store, 100);
    drill.ok("cart hold paid PHONE --user ada; cart hold unpaid PHONE --user bob");
    assert_eq!(drill.buy_phones(0..20), 20);
    drill.back_up();
    drill.ok("pay paid; cancel unpaid#1; cart hold open PHONE --user eve");
    assert_eq!(drill.buy_phones(20..50), 30);
    drill.drain_and_stop_sink();
    drill.destroy_and_restore();

    for (exit, text) in [drill.with_database(store.sink_name()), drill.reconcile("")] {
        assert!(exit != 0 && text.contains("--catch-up"), "{text}");
    }
    let report = drill.catch_up();
    assert!(report["taken_over"] == 33 && report["catalogue"] == "restored", "{report}");
    drill.restart_after(|_| ());
    assert_eq!(drill.catch_up()["taken_over"], 0);
    assert_eq!(drill.node.outcome("resume"), (1, "not_counted".into()));
    drill.start_sink();
    drill.assert_equal();
    let resumed = drill.ok("resume --accept-risk; pay open")["sequence"].clone();
    assert_eq!(drill.buy_phones(0..60), 10, "the others have reached their limit");
    drill.assert_equal();
    assert!(store.sum("SELECT count(*) FROM sluice_gaps") > 0);
    wait_for(|| drill.reconcile(&format!("--at {resumed}")).0 == 0);

    drill.destroy_and_restore();
    assert_eq!(drill.catch_up()["catalogue"], "unknown", "the first restore has left a gap");
    drill.start_sink();
    drill.ok("resume --accept-risk --accept-catalogue");
    assert_eq!(drill.buy_phones(0..200), 38);
    drill.assert_equal();
    assert_eq!((drill.store.sum(SOLD), drill.units("PHONE")), (100, json!([0, 0, 100])));
    assert_eq!(store.sum("SELECT count(*) - count(DISTINCT sequence) FROM sluice_orders"), 0);
}

fn a_count_covers_the_sales_of_a_sink_that_stopped_before_the_backup(store: &OrderStore) {
    lose_sales(store, true);
}

fn a_count_covers_the_sales_of_a_sink_that_stopped_after_the_backup(store: &OrderStore) {
    lose_sales(store, false);
}

fn lose_sales(store: &OrderStore, stops_early: bool) {
    let mut drill = DisasterDrill::start(store, 100);
    assert_eq!(drill.buy_phones(0..20), 20);
    if stops_early {
        drill.drain_and_stop_sink();
    } else {
        drill.back_up();
    }
    assert_eq!(drill.buy_phones(20..49), 29);
    let kept = drill.ok("buy c1 PHONE --user ada")["ledger_time_ms"].as_u64();
    if stops_early {
        drill.back_up();
    } else {
        drill.drain_and_stop_sink();
    }
    let lost = drill.ok("buy c2 PHONE --user bob")["ledger_time_ms"].as_u64();
    assert_eq!(drill.buy_phones(50..59), 9);
    drill.destroy_and_restore();

    let report = drill.catch_up();
    assert!((kept..=lost).contains(&report["missing_from_ms"].as_u64()), "{kept:?} {report}");
    assert_eq!(drill.units("PHONE"), json!([50, 0, 50]));
    drill.start_sink();
    assert_eq!(report["catalogue"], if stops_early { "unknown" } else { "restored" });
    drill.ok("product count PHONE 40 --taken-at now; resume --accept-catalogue");
    assert_eq!(drill.buy_phones(100..200), 40);
    drill.assert_equal();
    assert_eq!(drill.store.sum(SOLD), 90);
    // The shop finds the lost orders among its payments, and enters them again.
    drill.ok("product restock PHONE 10 --id in-5; buy c3 PHONE --user bob");
    assert_eq!(drill.buy_phones(50..59), 9);
    drill.assert_equal();
    assert_eq!((drill.store.sum(SOLD), drill.units("PHONE")), (100, json!([0, 0, 100])));
}

fn baskets_returns_counts_and_products_from_after_the_backup_come_back(store: &OrderStore) {
    let mut drill = DisasterDrill::start(store, 2);
    drill.back_up();
    run(async {
        sample_checkout::sell_and_return(&Client::connect(&drill.node.url).await.unwrap()).await;
    });
    drill.ok("product count SHOE-42 4 --taken-at now; product restock PHONE 5 --id in-6");
    assert_eq!(drill.buy_phones(0..5), 5);
    let products = ["SHOE-42", "SHOE-43", "SET", "9", "33", "PHONE"];
    let before = products.map(|product| drill.units(product));
    drill.assert_equal();
    drill.destroy_and_restore();
    // An older sink has no such table.
    drill.store.sql("DROP TABLE sluice_changes");

    let (exit, text) = drill.reconcile("--catch-up");
    assert!(exit == 1 && text.contains("SHOE-43") && !text.contains("PHONE"), "{text}");
    // The names get other numbers than before.
    for product in ["SET", "SHOE-42", "SHOE-43", "9"] {
        drill.ok(&format!("product put {product} --stock 10"));
    }
    drill.ok("product put 33 --unlimited; product draw SET 9=2");
    let raised = json!([{ "finding": "stock_raised", "of": "PHONE", "detail": "+3" }]);
    assert_eq!(drill.catch_up()["findings"], raised);
    drill.ok("product restock PHONE 5 --id in-7; resume --accept-risk --accept-catalogue");
    assert_eq!(products.map(|product| drill.units(product)), before);
    let (_, paid) = drill.node.run_command("pay A-1");
    assert!(paid["outcome"] == "returned" && paid["repeated"] == true, "{paid}");
    // The table was incomplete, so the lost cluster may have answered this payment.
    assert_eq!(drill.node.outcome("pay B-1"), (1, "unknown".into()));
    assert_eq!(drill.ok("pay B-1 --anew")["order"], "B-1#1");
    drill.start_sink();
    drill.assert_equal();
}

fn the_limit_of_a_card_and_a_forgotten_customer_come_back(store: &OrderStore) {
    const CARD: &str = "--key card:0000000a-000000000000000b";
    let mut drill = DisasterDrill::start(store, 9);
    let terms = "products.PHONE.limit = 2";
    drill.open_drop("drop", terms);
    drill.ok("cart hold E-1 PHONE --user eve --note secret; pay E-1");
    drill.back_up();
    drill.open_drop("drop", &format!("{terms}\nkey_limits.card.limit = 2"));
    drill.ok("cart hold A-1 PHONE=2 --user ada");
    drill.ok(&format!("pay A-1 {CARD}; ban add eve; forget eve"));
    drill.assert_equal();
    let named =
        "SELECT count(*) FROM sluice_orders WHERE user_text = 'eve' OR note_bytes = 'secret'";
    assert_eq!(drill.store.sum(named), 0);
    let bans = "SELECT count(*) FROM sluice_changes WHERE position('eve' IN definition) > 0";
    assert_eq!(drill.store.sum(bans), 0);
    drill.drain_and_stop_sink();
    drill.destroy_and_restore();

    drill.catch_up();
    drill.ok("resume --accept-risk");
    let shown = drill.ok("show E-1#1").to_string();
    assert!(!shown.contains("eve\"") && !shown.contains("secret"), "{shown}");
    let line = format!("cart hold c4 PHONE --user bob {CARD} --json --server {}", drill.node.url);
    let (exit, text) = run_sluice_text(&line.split(' ').collect::<Vec<_>>());
    assert!(exit == 1 && text.contains(r#""key_kind":"card""#), "{text}");
    drill.start_sink();
    drill.assert_equal();
}

fn a_cart_keeps_its_turn_and_its_deal(store: &OrderStore) {
    // A backup without a key has no waiting room.
    let key = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&key, "0123456789abcdef".repeat(4)).unwrap();
    let with_key = ["--backup-key-file", key.path().to_str().unwrap()];
    let mut drill = DisasterDrill::start_with(store, 9, &with_key);
    let file = "drop = 'air'\nopens = '2026-01-01T00:00Z'\nusual_orders = true\n\
        products.PHONE = { quota = 4, limit = 3 }\n\
        waiting_room = { wave = '500ms', ticket_time = '1h', turn = '1h' }";
    std::fs::write(drill.path("air.toml"), file).unwrap();
    drill.ok(&format!("apply {} --yes", drill.path("air.toml").display()));
    drill.back_up();
    let text = |line: &str, field: &str| drill.ok(line)[field].as_str().unwrap().to_owned();
    let place = text("room join air --user ann", "place");
    let ticket = text(&format!("room claim air --user ann --place {place} --wait"), "ticket");
    let hold = |cart: &str| format!("cart hold {cart} --user ann --deal PHONE");
    drill.ok(&hold(&format!("A PHONE --ticket {ticket}")));
    drill.ok("cart hold B PHONE --user bob");
    drill.drain_and_stop_sink();
    drill.lose_and_restore("backup", &with_key);

    let report = drill.catch_up();
    assert!(report["taken_over"] == 2 && report["catalogue"] == "restored", "{report}");
    drill.ok("resume --accept-risk");
    assert_eq!(drill.ok("room turn air --user ann")["stage"], "shopping");
    assert_eq!(drill.ok(&hold("A PHONE=2"))["items"][0]["drop"], "air");
    let second_cart = hold(&format!("C PHONE --ticket {ticket}"));
    assert_eq!(drill.node.outcome(&second_cart), (1, "bad_ticket".into()));
    assert!(drill.ok("cart show B")["items"][0]["drop"].is_null());
    assert_eq!(drill.ok("product show PHONE")["offer"]["deal"]["left"], 2);
    drill.start_sink();
    drill.assert_equal();
}

fn half_written_orders_are_reported_and_a_foreign_table_is_refused(store: &OrderStore) {
    let mut drill = DisasterDrill::start(store, 9);
    drill.ok("product put CASE --stock 9; cart hold old PHONE CASE --user 1");
    drill.back_up();
    drill.ok("pay old; buy sold PHONE CASE --user 2");
    drill.ok("cart hold held PHONE CASE --user 3");
    drill.drain_and_stop_sink();
    drill.destroy_and_restore();
    drill.store.sql(
        "DELETE FROM sluice_orders WHERE basket_item = 2 AND basket_text <> 'old#1'; \
         UPDATE sluice_orders SET state = 'held', sequence = sequence - 2 WHERE basket_item = 2",
    );
    let (last, foreign) = (store.urls.len() - 1, store.id(7_u128.into()));
    store.sql("CREATE TABLE kept AS SELECT * FROM sluice_groups");
    let update = format!("UPDATE sluice_groups SET cluster = {foreign}");
    store.sql_in(last, &format!("{update} WHERE group_name LIKE '%sink%'"));
    assert_eq!((drill.reconcile("--catch-up").0, drill.units("PHONE")), (2, json!([8, 1, 0])));
    store.sql("DELETE FROM sluice_groups; INSERT INTO sluice_groups SELECT * FROM kept");

    let split = ["sold#1", "held#1"]
        .map(|id| json!({ "finding": "split", "of": id, "detail": "incomplete" }));
    assert_eq!(drill.catch_up()["findings"], json!(split));
    println!("{}", drill.reconcile("--catch-up").1);
    assert_eq!(["PHONE", "CASE"].map(|it| drill.units(it)), [json!([7, 0, 2]), json!([8, 0, 1])]);
    drill.store.sql("DELETE FROM sluice_orders WHERE reservation_text = 'old#1'");
    drill.start_sink();
    wait_for(|| drill.reconcile("--repair").1.contains("3 written, 0 left"));
    drill.assert_equal();
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs MariaDB: .ci/run only connector_servers"]
    fn a_catch_up_needs_both_databases_and_the_one_that_lags_decides_what_is_missing() {
        let store = &OrderStore::mysql(Mariadb, 2);
        let mut drill = DisasterDrill::start(store, 100);
        drill.back_up();
        assert_eq!(drill.buy_phones(0..20), 20);
        drill.assert_equal();
        // The second database stores nothing more, as if it waited for a lock.
        let fail = "FOR EACH ROW SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213";
        store.sql_in(1, &format!("CREATE TRIGGER stuck BEFORE UPDATE ON sluice_cursors {fail}"));
        let lost = drill.ok("buy c5 PHONE --user 21")["ledger_time_ms"].as_u64();
        drill.ok("product show PHONE; buy c6 PHONE --user 22");
        wait_for(|| store.sum(SOLD) == 21);
        drill.destroy_and_restore();
        store.sql_in(1, "DROP TRIGGER stuck");

        let [first, second] = [0, 1].map(|nth| format!("--mysql {}", store.urls[nth]));
        let refuses = |flags: &str, error: &str| {
            let (exit, output) = drill.node.run_command(&format!("reconcile --catch-up {flags}"));
            assert!(exit != 0 && output["error"] == error, "{flags}: {output}");
            assert_eq!(drill.node.outcome("resume --accept-risk"), (1, "not_caught_up".into()));
        };
        refuses(&first, "other_shard");
        refuses(&format!("{first} --group mysql-sink-0-of-2"), "other_shard");
        refuses(&format!("{second} {first}"), "other_shard");
        refuses(&format!("{first} {}", second.replace("/shop1", "/shop")), "database_unavailable");
        assert_eq!(drill.units("PHONE"), json!([100, 0, 0]));
        // The second database fails after the first was given to the cluster.
        store.sql_in(1, &format!("CREATE TRIGGER stuck BEFORE UPDATE ON sluice_groups {fail}"));
        refuses(&format!("{first} {second}"), "database_unavailable");
        store.sql_in(1, "DROP TRIGGER stuck");

        let report = drill.catch_up();
        assert!(
            (Some(1)..=lost).contains(&report["missing_from_ms"].as_u64()),
            "{lost:?} {report}"
        );
        assert_eq!(drill.units("PHONE"), json!([79, 0, 21]));
        drill.start_sink();
        drill.ok("product count PHONE 78 --taken-at now; resume --accept-catalogue");
        assert_eq!(drill.buy_phones(100..200), 78);
        drill.assert_equal();
        assert_eq!(store.sum(SOLD), 99);
    }

    #[test]
    #[ignore = "needs PostgreSQL and MariaDB, and is slow"]
    fn a_catch_up_continues_after_it_and_its_node_were_killed() {
        kill_a_catch_up(&OrderStore::postgres(1));
        kill_a_catch_up(&OrderStore::mysql(Mariadb, 2));
    }

    fn kill_a_catch_up(store: &OrderStore) {
        let mut drill = DisasterDrill::start(store, 100_010);
        drill.back_up();
        assert_eq!(drill.buy_phones(0..100_000), 100_000);
        drill.drain_and_stop_sink();
        drill.destroy_and_restore();
        for progress in ["sent 1", "sent 3"] {
            let mut catch_up = drill.spawn("reconcile --catch-up");
            wait_for(|| catch_up.log_output().contains(progress));
            catch_up.kill();
            drill.restart_after(|_| ());
            assert_eq!(drill.node.outcome("resume --accept-risk"), (1, "not_caught_up".into()));
        }
        let start = Instant::now();
        println!("{} in {:?}", drill.catch_up(), start.elapsed());
        drill.start_sink();
        drill.ok("resume --accept-risk");
        assert_eq!(drill.buy_phones(99_000..101_000), 10);
        drill.assert_equal();
        assert_eq!(drill.store.sum(SOLD), 100_010);
    }
}
