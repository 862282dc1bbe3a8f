//! The tables have the reference and the payment of each order and return, and each refund.

use std::process::Command;

use serde_json::json;
use sluice_client::statement::encoding::read_statement;
use sluice_testkit::wait_for;

use super::sink_shop::{SinkShop, message_with};
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    older_tables_get_the_payments_and_a_catch_up_reads_them two_of_mariadb,
    returns_that_end_with_their_orders_stay_equal,
}

with_each_store! {
    thorough:
    a_group_without_refunds_is_reported_and_repaired,
    the_columns_of_a_shop_are_not_overwritten,
    a_repair_gives_a_late_sink_only_the_returns_that_have_ended,
}

/// Leaves the tables as an earlier release has them.
fn older_tables_sql(site: &SinkShop<'_>) -> String {
    let alter = |suffix| format!("ALTER TABLE {} DROP reference, DROP payment", site.table(suffix));
    format!("{}; {}; DROP TABLE {}", alter(""), alter("_returns"), site.table("_refunds"))
}

fn hold(site: &SinkShop<'_>, cart_and_items: &str, user: u64) -> String {
    site.hold(&format!("{cart_and_items} --user {user}")).reference
}

fn settle(site: &SinkShop<'_>, reference: &str, payment: &str) -> String {
    site.node.outcome(&format!("payment settle {reference} {payment}")).1
}

/// A buyer pays in an old tab, and then twice more. Returns the reference that has sold.
fn sell(site: &SinkShop<'_>) -> String {
    site.ok("product put CAP --stock 9; product put PIN --stock 9");
    let [paid, ..] = ["A CAP PIN", "A CAP", "A CAP PIN"].map(|cart| hold(site, cart, 1));
    let answers = ["pay", "Pay", "PAY", "PAY"].map(|payment| settle(site, &paid, payment));
    assert_eq!(answers, ["sold", "refund", "refund", "refund"]);
    site.ok(&format!("payment return {paid} PIN=1 --id parcel"));
    paid
}

#[track_caller]
fn assert_rows(site: &SinkShop<'_>, paid: &str) {
    let rows = |column: &str, suffix| {
        let table = site.table(suffix);
        site.rows(&format!(
            "SELECT {column}, payment FROM {table} WHERE reference = '{paid}' AND payment <> 'Pay'"
        ))
    };
    assert_eq!(rows("state", ""), ["sold|pay", "sold|pay"]);
    assert_eq!(rows("id_text", "_returns"), ["parcel|pay"]);
    assert_eq!(rows("cause", "_refunds"), ["paid_twice|PAY"]);
}

/// The number of references and of refunds in a statement.
fn in_statement(site: &SinkShop<'_>, query: &str) -> (usize, usize) {
    let url = format!("{}/statement?{query}", site.node.ops);
    let body = Command::new("curl").args(["-sf", "--noproxy", "*", &url]).output().unwrap().stdout;
    let mut all = Vec::new();
    let (.., details) = read_statement(&body[..], |_, texts| all.push(texts)).unwrap();
    all.extend(details.returns.into_iter().map(|item| item.texts));
    (all.iter().filter(|texts| texts.reference().is_some()).count(), details.refunds.len())
}

fn older_tables_get_the_payments_and_a_catch_up_reads_them(store: &OrderStore) {
    let mut lost = SinkShop::start(store, &[]);
    let mut sink = lost.start_sink();
    lost.use_all_tables_for_older_orders();
    lost.assert_equal();
    lost.back_up("");
    sink.stop();
    store.sql(&older_tables_sql(&lost));

    let mut sink = lost.start_sink();
    let paid = sell(&lost);
    let open = hold(&lost, "B CAP", 0);
    lost.ok(&format!("payment notice {open}; product put LAST --stock 1"));
    let (exit, summary) = lost.reconcile("");
    assert_eq!((exit, &summary["refunds"]["equal"]), (0, &json!(2)), "{summary}");
    assert_rows(&lost, &paid);
    sink.stop();
    let replayed = format!("version=4&at={}", summary["sequence"].as_u64().unwrap() - 1);
    let found = ["version=4", &replayed].map(|query| in_statement(&lost, query));
    assert_eq!(found, [(7, 2), (7, 2)]);

    // Each of the two tables then has one of the refunds.
    let [changes, refunds] = ["_changes", "_refunds"].map(|suffix| lost.table(suffix));
    store.sql(&format!(
        "DELETE FROM {refunds} WHERE payment = 'PAY'; \
         DELETE FROM {changes} WHERE sequence IN (SELECT sequence FROM {refunds})"
    ));
    let site = lost.restored();
    drop(lost);
    let (exit, report) = site.reconcile("--catch-up");
    assert_eq!((exit, &report["refunds"]), (0, &json!(2)), "{report}");
    let mut sink = site.start_sink();
    let (exit, summary) = site.reconcile("");
    assert_eq!((exit, &summary["refunds"]["missing"]), (1, &json!(1)), "{summary}");
    sink.stop();
    // The restored cluster has no events, so a repair shows what its ledger has got.
    let upper = |suffix| format!("UPDATE {} SET payment = upper(payment)", site.table(suffix));
    for damage in [older_tables_sql(&site), ["", "_returns"].map(upper).join(";")] {
        site.damage_and_repair(&damage);
        assert_rows(&site, &paid);
    }
}

fn returns_that_end_with_their_orders_stay_equal(store: &OrderStore) {
    let mut site = SinkShop::start(store, &["--outcome-retention", "1s"]);
    // No order is folded until the sink has got it.
    site.for_groups("group create GROUP");
    site.use_all_tables_for_older_orders();
    site.ok(
        "product put CAP --stock 9; product put PIN --stock 9; product returns CAP --period 0s",
    );
    site.older(|log| log.buy("lasting", "1", "CAP"));
    site.ok("return lasting");
    assert_eq!(settle(&site, &hold(&site, "B PIN", 1), "pay-1"), "sold");
    let paid = hold(&site, "A CAP", 1);
    site.ok(&format!("payment settle {paid} pay-2; payment return {paid}"));
    let _sink = site.start_sink();
    wait_for(|| in_statement(&site, "version=4").0 == 0);
    site.assert_equal();

    let [orders, returns] = ["", "_returns"].map(|suffix| site.table(suffix));
    site.damage_and_repair(&format!("DELETE FROM {returns}; UPDATE {orders} SET payment = NULL"));
    let payments = |table| site.rows(&format!("SELECT payment FROM {table} WHERE payment <> ''"));
    assert_eq!([orders, returns].map(payments), [["pay-1"], ["pay-2"]]);
}

fn a_repair_gives_a_late_sink_only_the_returns_that_have_ended(store: &OrderStore) {
    let mut site = SinkShop::start(store, &["--outcome-retention", "1s"]);
    site.ok("product put CAP --stock 9; product returns CAP --period 0s");
    for cart in ["a", "b"] {
        // The order and its return stay as long as this group.
        site.ok(&format!("group create {cart} --from end"));
        let paid = hold(&site, &format!("{cart} CAP"), 1);
        site.ok(&format!("payment settle {paid} pay; payment return {paid}"));
    }
    site.for_groups("group create GROUP --from end");
    let _sink = site.start_sink();
    site.use_all_tables_for_older_orders();
    site.ok("group remove a --yes");
    wait_for(|| in_statement(&site, "version=4").0 == 2);
    assert_eq!(site.reconcile("--repair").1["repaired"]["written"], 1);
    site.assert_equal();
}

fn a_group_without_refunds_is_reported_and_repaired(store: &OrderStore) {
    let site = SinkShop::start(store, &[]);
    site.for_groups("group create GROUP --kind reserved,confirmed,cancelled,returned");
    let sink = site.start_sink();
    site.use_all_tables();
    let paid = sell(&site);
    hold(&site, "B CAP", 0);
    let message = message_with(&sink, "gets no refunds");
    assert_eq!(site.reconcile("--repair").1["repaired"]["written"], 2);
    assert_rows(&site, &paid);
    assert_eq!(site.paste(&message, "").0, 0);
    assert_eq!(settle(&site, &paid, "later"), "refund");
    site.assert_equal();
}

fn the_columns_of_a_shop_are_not_overwritten(store: &OrderStore) {
    let mut site = SinkShop::start(store, &[]);
    let mut sink = site.start_sink();
    site.use_all_tables_for_older_orders();
    site.assert_equal();
    sink.stop();
    let own = format!("ALTER TABLE {} ADD reference text, ADD payment text", site.table(""));
    store.sql(&format!("{}; {own}", older_tables_sql(&site)));

    let sink = site.start_sink();
    site.older(|log| log.reserve("plain", "0", "WARM-UP"));
    site.assert_equal();
    hold(&site, "A WARM-UP", 0);
    message_with(&sink, store.dialect("column reference is text", "Duplicate column"));
    assert_eq!(store.sum(&format!("SELECT count(reference) FROM {}", site.table(""))), 0);
}
