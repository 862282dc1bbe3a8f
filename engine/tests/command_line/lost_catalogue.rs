//! Changes the catalogue after the backup, loses the cluster, and catches up from the order table.
//! Each change comes back, or nothing is sold until the operator has decided.

use serde_json::{Value, json};
use sluice_client::{LineChange, SaleChange};
use sluice_testkit::wait_for;

use crate::disaster::DisasterDrill;
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    the_whole_catalogue_comes_back two_of_mariadb,
    a_restarted_sink_that_dies_with_its_cluster_vouches_for_the_catalogue two_of_mariadb,
}

with_each_store! {
    thorough:
    a_table_without_changes_keeps_the_cluster_paused_and_shows_what_it_can,
    secrets_and_long_lists_are_named,
    a_sink_that_shares_the_partitions_with_its_killed_predecessor_leaves_no_doubt,
    the_time_after_a_stopped_sink_needs_a_decision_and_any_order_of_the_steps_is_exact,
    a_record_that_may_lack_a_change_does_not_vouch_for_the_catalogue two_of_mariadb,
}

/// A bundle of the three consoles sells once. CAP is retired, and its name sells again.
fn sell_new_products(drill: &DisasterDrill<'_>) {
    drill.ok("product put KIT --unlimited; product draw KIT CONSOLE");
    drill.ok("buy kit-1 KIT --user ann; buy old CAP --user ann");
    drill.assert_equal();
    wait_for(|| drill.node.run_command("product retire CAP --yes").0 == 0);
    drill.ok("product put CAP --stock 3 --reuse-name; buy new CAP --user bob");
}

fn start_with_backup(store: &OrderStore) -> DisasterDrill<'_> {
    let drill = DisasterDrill::start(store, 9);
    drill.ok("product put CONSOLE --stock 3; product put CAP --stock 5; ban add eve");
    drill.assert_equal();
    drill.back_up();
    drill
}

/// The number of units that new buyers get.
fn sell_out(drill: &DisasterDrill<'_>, product: &str) -> usize {
    let buys = |nth: &usize| {
        drill.node.run_command(&format!("buy {product}-{nth} {product} --user buyer-{nth}")).0 == 0
    };
    (0..9).take_while(buys).count()
}

fn findings(report: &Value) -> Vec<String> {
    let text = |row: &Value| {
        format!("{} {}", row["finding"].as_str().unwrap(), row["of"].as_str().unwrap())
    };
    report["findings"].as_array().unwrap().iter().map(text).collect()
}

fn the_whole_catalogue_comes_back(store: &OrderStore) {
    let mut drill = start_with_backup(store);
    sell_new_products(&drill);
    drill.ok("product put TEE --stock 9; product put MUG --stock 9");
    drill.older(|log| {
        for (sale, products, limit) in [("drop", &["TEE", "MUG"][..], 1), ("empty", &[], 3)] {
            log.open_sale(sale, products);
            log.set_sale_limit(sale, limit);
        }
    });
    drill.ok("buy tee TEE --user ann");
    drill.ok("ban add mallory@example.com; ban remove eve");
    drill.ok("product put PHONE --keep-stock --per-user-limit 2; product restock PHONE 4 --id in");
    drill.ok("product write-off PHONE 1 --id out; product seal PHONE");
    drill.drain_and_stop_sink();
    drill.destroy_and_restore();

    let report = drill.catch_up();
    assert_eq!((&report["catalogue"], findings(&report)), (&json!("restored"), vec![]), "{report}");
    assert_eq!(drill.catch_up()["catalogue_changes"], 0);
    drill.start_sink();
    drill.ok("resume --accept-risk");
    let outcome = |line: &str| drill.node.outcome(line).1;
    assert_eq!(outcome("cart hold c1 MUG --user ann"), "limit_reached");
    assert_eq!(outcome("cart hold c2 MUG --user mallory@example.com"), "banned");
    let empty = drill.call(async |client| client.sale("empty").await.unwrap().unwrap());
    assert_eq!(empty.per_user_limit, 3);
    assert_eq!(outcome("product restock PHONE 1 --id in-14"), "sealed");
    assert_eq!(drill.ok("product restock PHONE 4 --id in")["repeated"], true);
    drill.ok("buy c3 PHONE=2 --user eve");
    assert_eq!(drill.units("PHONE"), json!([10, 0, 2]));
    assert_eq!([sell_out(&drill, "KIT"), sell_out(&drill, "CONSOLE")], [2, 0]);
    assert_eq!(sell_out(&drill, "CAP"), 2);
    assert_eq!(drill.node.outcome("return old#1 --user ann").1, "retired");
    drill.assert_equal();
}

fn a_restarted_sink_that_dies_with_its_cluster_vouches_for_the_catalogue(store: &OrderStore) {
    let mut drill = start_with_backup(store);
    // Of two databases, the second gets the odd users, and the first the changes.
    drill.ok("ban add mallory; buy c4 CAP --user 1");
    drill.drain_and_stop_sink();
    drill.start_sink();
    let last = drill.ok("ban remove eve; buy c5 CONSOLE --user 3");
    wait_for(|| store.sum("SELECT count(*) FROM sluice_orders WHERE state = 'sold'") == 2);
    drill.wait_for_shards();
    drill.destroy_and_restore();

    let report = drill.catch_up();
    assert_eq!(report["catalogue"], "restored", "{}", drill.reconcile("--catch-up").1);
    assert_eq!(report["missing_from_ms"], last["ledger_time_ms"]);
}

fn a_table_without_changes_keeps_the_cluster_paused_and_shows_what_it_can(store: &OrderStore) {
    let mut drill = start_with_backup(store);
    sell_new_products(&drill);
    drill.assert_equal();
    drill.destroy_and_restore();
    store.sql("DROP TABLE sluice_changes");

    let catch_up = format!("reconcile --catch-up {}", store.flags().join(" "));
    assert_eq!(drill.node.run_command(&catch_up).1["products"][0]["product"], "KIT");
    // The operator forgets the draw.
    drill.ok("product put KIT --unlimited");
    let report = drill.catch_up();
    assert_eq!(findings(&report), ["stock_raised CAP", "name_reused CAP"], "{report}");
    assert_eq!(drill.node.outcome("resume --accept-risk"), (1, "catalogue_unknown".into()));
    drill.start_sink();
    drill.ok("product draw KIT CONSOLE CAP; product draw KIT CONSOLE");
    drill.ok("product count CAP 2 --taken-at now");
    drill.ok("resume --accept-risk --accept-catalogue");
    assert_eq!([sell_out(&drill, "KIT"), sell_out(&drill, "CONSOLE")], [2, 0]);
    assert_eq!((sell_out(&drill, "CAP"), drill.units("CAP")), (2, json!([0, 0, 3])));
    drill.assert_equal();
}

fn secrets_and_long_lists_are_named(store: &OrderStore) {
    let mut drill = start_with_backup(store);
    let [key, bans] = ["key", "bans"].map(|name| drill.path(name).display().to_string());
    let users: Vec<_> = (0..500).map(|nth| format!("bot-{nth}")).collect();
    std::fs::write(&bans, format!("user\n{}", users.join("\n"))).unwrap();
    let add_key = format!("drop key add drop 1 --key-file {key}");
    drill.older(|log| {
        log.open_sale("drop", &["CAP"]);
        log.open_sale("queue", &["CONSOLE"]);
    });
    drill.call(async |client| {
        let with_tickets = SaleChange { requires_ticket: Some(true), ..SaleChange::default() };
        assert!(client.put_sale("drop", with_tickets).await.unwrap().is_done());
        assert!(client.put_line("queue", LineChange::default()).await.unwrap().is_done());
    });
    drill.ok(&format!("{add_key} --generate; ban add --file {bans}"));
    drill.assert_equal();
    drill.destroy_and_restore();

    let report = drill.catch_up();
    assert_eq!(findings(&report), ["needs_key drop", "needs_line queue"]);
    assert!(drill.reconcile("--catch-up").1.contains("bans"));
    assert_eq!(drill.node.outcome("resume --accept-risk"), (1, "catalogue_unknown".into()));
    drill.ok(&format!("{add_key}; door on queue; ban add --file {bans}"));
    assert_eq!(findings(&drill.catch_up()), [""; 0]);
    drill.ok("resume --accept-risk --accept-catalogue");
    for product in ["CAP", "CONSOLE"] {
        assert_eq!(
            drill.node.outcome(&format!("cart hold c6 {product} --user ann")).1,
            "bad_ticket"
        );
    }
    assert_eq!(drill.node.outcome("cart hold c7 PHONE --user bot-499").1, "banned");
}

/// Until the session of a killed sink ends, its successor gets only half of the partitions.
fn a_sink_that_shares_the_partitions_with_its_killed_predecessor_leaves_no_doubt(
    store: &OrderStore,
) {
    let mut drill = start_with_backup(store);
    for round in 0..4 {
        drill.sink.take().unwrap().kill();
        for product in 0..8 {
            drill.ok(&format!("product put NEW-{round}-{product} --stock 1"));
        }
        drill.start_sink();
        drill.assert_equal();
    }
    drill.drain_and_stop_sink();
    drill.destroy_and_restore();
    assert_eq!(drill.catch_up()["catalogue"], "restored");
}

/// Each case changes the tables as the cause would, and restores the backup anew.
fn a_record_that_may_lack_a_change_does_not_vouch_for_the_catalogue(store: &OrderStore) {
    let mut drill = start_with_backup(store);
    drill.ok("ban add mallory; buy c8 CAP --user 1; buy c9 CAP --user 2");
    drill.drain_and_stop_sink();
    let tables = ["changes", "cursors"];
    for table in tables {
        store.sql(&format!("CREATE TABLE kept_{table} AS SELECT * FROM sluice_{table}"));
    }
    let first_partition = store.dialect("partition = 0", "`partition` = 0");
    let cases = [
        // An older sink has handled the last events, or the first ones.
        "UPDATE sluice_changes SET product = product - 2 WHERE sequence = 0".to_owned(),
        "UPDATE sluice_changes SET quantity = product WHERE sequence = 0".to_owned(),
        // A partition has lagged behind the orders.
        format!(
            "UPDATE sluice_cursors SET done_through = (SELECT product - 2 FROM sluice_changes \
             WHERE sequence = 0) WHERE {first_partition}; \
             UPDATE sluice_changes SET id_text = product - 1 WHERE sequence = 0"
        ),
    ];
    for change in cases {
        drill.destroy_and_restore();
        store.sql(&change);
        assert_eq!(drill.catch_up()["catalogue"], "unknown", "{change}");
        for table in tables {
            store.sql(&format!("DELETE FROM sluice_{table}"));
            store.sql(&format!("INSERT INTO sluice_{table} SELECT * FROM kept_{table}"));
        }
    }
    assert_eq!(drill.catch_up()["catalogue"], "restored");
}

fn the_time_after_a_stopped_sink_needs_a_decision_and_any_order_of_the_steps_is_exact(
    store: &OrderStore,
) {
    let mut drill = start_with_backup(store);
    let changes = "product count CAP 4 --id counted; product restock CAP 10 --id delivered";
    drill.ok(&format!("{changes}; buy A CAP=3 --user ann"));
    drill.ok("product write-off CAP 7 --id broken");
    drill.drain_and_stop_sink();
    drill.ok("ban add mallory; buy B CAP=2 --user bob");
    drill.destroy_and_restore();

    // The manual has these steps in the opposite order.
    drill.ok("product count CAP 2");
    assert_eq!(findings(&drill.catch_up()), [""; 0]);
    assert_eq!(drill.units("CAP"), json!([2, 0, 3]));
    drill.start_sink();
    wait_for(|| drill.reconcile("--repair").0 == 0);

    drill.ok("product count CAP 2; product count PHONE 9; product count CONSOLE 3");
    assert_eq!(drill.node.outcome("resume"), (1, "catalogue_not_accepted".into()));
    drill.ok("ban add mallory; resume --accept-catalogue");
    drill.ok(&format!("{changes}; product write-off CAP 7 --id broken"));
    assert_eq!(sell_out(&drill, "CAP"), 2);
    drill.assert_equal();
}
