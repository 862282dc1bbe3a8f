//! Events, statements and tables name the round of each order and return.

use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};
use sluice_client::drop_calls::DropCalls;
use sluice_client::statement::encoding::read_statement;
use sluice_client::{Client, SaleName};
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropTerms, NEVER, OfferTerms, SlotSeries, SteerAction,
};
use sluice_protocol::key_limit::Renewal;
use sluice_testkit::command::run_sluice_text;
use sluice_testkit::harness::run;

use super::sink_shop::SinkShop;
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    older_tables_get_the_rounds two_of_mariadb,
}

with_each_store! {
    thorough:
    folded_orders_keep_their_rounds,
    the_rounds_survive_a_catch_up,
}

const DAY_MS: u64 = 24 * 3600 * 1000;
const DROP_COLUMNS: &str = "ALTER TABLE @ DROP round_drop, DROP round_slot, DROP round_trial";

/// Repeats a statement for the orders and for the returns, whose table replaces `@`.
fn for_both(site: &SinkShop<'_>, statement: &str) -> String {
    ["", "_returns"].map(|suffix| statement.replace('@', &site.table(suffix))).join(";")
}

/// `once` sells CAP, a slot of `weekly` sells PIN, and a trial of `later` sells HAT. Returns the
/// start of the slot.
fn start_drops(site: &SinkShop<'_>) -> u64 {
    for sku in ["CAP", "PIN", "HAT", "BAG"] {
        site.ok(&format!("product put {sku} --stock 99"));
    }
    run(async {
        let client = Client::connect(&site.node.url).await.unwrap();
        let now_ms = client.stream_bounds().await.unwrap().at.time_ms;
        let weekly = |ms| Renewal::new("", Duration::from_millis(7 * DAY_MS), [ms]).unwrap();
        let slots = vec![SlotSeries { starts: weekly(now_ms), ends: weekly(now_ms - DAY_MS) }];
        let calls = |name| DropCalls { client: &client, name: SaleName::new(name).unwrap() };
        for (name, sku, calendar) in [
            ("once", "CAP", DropCalendar::once(now_ms, NEVER)),
            ("weekly", "PIN", DropCalendar { slots, ..DropCalendar::once(now_ms, NEVER) }),
            ("later", "HAT", DropCalendar::once(now_ms + DAY_MS, NEVER)),
        ] {
            let mut change = DropChange::from(DropTerms::new(calendar));
            change.offers.push((sku.into(), Some(OfferTerms::new(20))));
            calls(name).change(0, &change).await.unwrap().unwrap();
        }
        let trial = SteerAction::BeginTrial { testers: vec![], wait_ms: 0, length_ms: 3_600_000 };
        calls("later").steer(&trial).await.unwrap();
        now_ms
    })
}

fn sell(site: &SinkShop<'_>) {
    site.ok("buy A CAP PIN BAG --user 0; cart hold B PIN --user 1;
        buy T HAT --user ada; return A#1 PIN --user 0; forget ada");
}

#[track_caller]
fn assert_rounds(site: &SinkShop<'_>) {
    let rows = |suffix| {
        site.rows(&format!(
            "SELECT concat_ws(' ', product_text, round_drop, CASE WHEN round_trial THEN 'trial' \
             WHEN round_slot IS NOT NULL THEN 'slot' END) FROM {} WHERE product_text <> 'WARM-UP'",
            site.table(suffix)
        ))
    };
    let in_slot = "PIN weekly slot";
    assert_eq!(rows(""), ["BAG", "CAP once", "HAT later trial", in_slot, in_slot]);
    assert_eq!(rows("_returns"), [in_slot]);
}

/// The first damage leaves the tables as an earlier release writes them.
fn check_repairs(site: &SinkShop<'_>) {
    for damage in [
        DROP_COLUMNS,
        "UPDATE @ SET round_drop = 'weekly', round_slot = NULL, round_trial = FALSE",
        "DELETE FROM @",
    ] {
        site.damage_and_repair(&for_both(site, damage));
        assert_rounds(site);
    }
}

fn check_statements(site: &SinkShop<'_>) {
    let url = format!("{}/statement", site.node.ops);
    let body = Command::new("curl").args(["-sf", "--noproxy", "*", &url]).output().unwrap().stdout;
    let mut all = Vec::new();
    let (.., details) = read_statement(&body[..], |_, texts| all.push(texts)).unwrap();
    all.extend(details.returns.into_iter().map(|item| item.texts));
    all.extend(details.purchases.into_iter().map(|item| item.texts));
    assert_eq!(all.iter().filter(|texts| texts.round().is_some()).count(), 5);
}

fn check_events(site: &SinkShop<'_>, slot_ms: u64) {
    let tail = |flags: &str| {
        let line = format!("tail --from beginning --no-follow --server {} {flags}", site.node.url);
        run_sluice_text(&Vec::from_iter(line.split(' '))).1
    };
    for (sku, expected) in [
        ("BAG", json!([null, null, null])),
        ("CAP", json!(["once", null, false])),
        ("PIN", json!(["weekly", slot_ms, false])),
    ] {
        let event: Value =
            tail(&format!("--json --kind confirmed --product {sku}")).parse().unwrap();
        assert_eq!(json!([event["drop"], event["slot_ms"], event["trial"]]), expected);
    }
    assert!(tail("--product HAT").contains("drop later  trial 2"));
}

fn older_tables_get_the_rounds(store: &OrderStore) {
    let site = SinkShop::start(store, &[]);
    let mut sink = site.start_sink();
    site.use_all_tables();
    site.assert_equal();
    sink.stop();
    store.sql(&for_both(&site, DROP_COLUMNS));

    let mut sink = site.start_sink();
    let slot_ms = start_drops(&site);
    site.assert_equal();
    // The columns are there before the first order.
    store.sql_in(0, &for_both(&site, "SELECT round_drop FROM @"));
    sell(&site);
    site.assert_equal();
    assert_rounds(&site);
    check_events(&site, slot_ms);
    check_statements(&site);
    sink.stop();
    check_repairs(&site);
}

fn folded_orders_keep_their_rounds(store: &OrderStore) {
    let site = SinkShop::start(store, &["--outcome-retention", "1s"]);
    let mut sink = site.start_sink();
    site.use_all_tables();
    start_drops(&site);
    sell(&site);
    site.wait_for_folding("T#1");
    site.assert_equal();
    check_statements(&site);
    sink.stop();
    check_repairs(&site);
}

/// The restored cluster has no events, so a repair shows what its ledger has got.
fn the_rounds_survive_a_catch_up(store: &OrderStore) {
    let lost = SinkShop::start(store, &[]);
    let mut sink = lost.start_sink();
    lost.use_all_tables();
    start_drops(&lost);
    lost.assert_equal();
    lost.back_up("");
    sell(&lost);
    lost.assert_equal();
    sink.stop();

    let site = lost.restored();
    let (exit, output) = site.reconcile("--catch-up");
    assert_eq!(exit, 0, "{output}");
    let mut sink = site.start_sink();
    site.assert_equal();
    sink.stop();
    check_repairs(&site);
}
