//! The sink, a comparison, a repair and a catch-up agree on who is forgotten.

use sluice_testkit::wait_for;

use super::sink_shop::SinkShop;
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    the_rows_are_the_same_after_a_repair two_of_mariadb,
    a_kept_count_survives_a_catch_up,
}

with_each_store! {
    thorough:
    the_rows_of_folded_orders_are_the_same_after_a_repair,
    a_dead_letter_brings_no_name_back,
}

const VISA: &str = "card:0000000a-000000000000000b";
const AMEX: &str = "card:0000000a-000000000000000c";

/// The order, the name, the length of the note, the keys and the reason of some rows.
fn persons(site: &SinkShop<'_>, condition: &str) -> Vec<String> {
    site.rows(&format!(
        "SELECT concat_ws(' ', coalesce(basket_text, reservation_text), user_text, \
         length(note_bytes), buyer_keys, reason) FROM {} WHERE {condition}",
        site.table("")
    ))
}

/// The users 0 and 1 are in different databases, so one cart moves between them.
fn sell_and_forget(site: &SinkShop<'_>) {
    site.for_groups("group accept-exchanges GROUP");
    site.ok("product put CAP --stock 99; product put PIN --stock 99");
    for guest in [0, 1] {
        site.ok(&format!(
            "cart hold G-{guest} CAP --user {guest} --note door --key {VISA};
            buy G-{guest} CAP --user ada --note door"
        ));
    }
    site.ok(&format!(
        "buy B-1 CAP PIN --user bob --note gate --key {AMEX};
        transfer G-0#1 --to-user cy --id T-1; exchange G-1#1 --for PIN --id X-1;
        cart hold A-1 CAP --user ada --note door; cart hold A-2 PIN --user ada --note door;
        forget ada; pay A-1 --key {VISA}; forget ada; pay A-2 --key {VISA};
        buy A-3 CAP --user ada --note new"
    ));
    // With these, each database has a table of returns and the column for keys.
    for user in [0, 1] {
        site.ok(&format!("cart hold C-{user} PIN --user {user} --key {AMEX}"));
    }
}

#[track_caller]
fn assert_sales(site: &SinkShop<'_>) {
    let paid_later = format!("A-2#1 {VISA}");
    let of_bob = format!("B-1#1 bob 4 {AMEX}");
    let expected = [
        "A-1#1",
        &paid_later,
        "A-3#1 ada 3",
        &of_bob,
        &of_bob,
        "G-0#1",
        "G-1#1",
        "T-1 cy 4000000005",
        "X-1 4000000004",
    ];
    assert_eq!(persons(site, "state = 'sold'"), expected);
    let named = format!("SELECT count(user_text) FROM {}", site.table("_returns"));
    assert_eq!(site.store.sum(&named), 0);
}

fn check_repairs(site: &SinkShop<'_>) {
    let [orders, returns, changes] = ["", "_returns", "_changes"].map(|it| site.table(it));
    site.assert_equal();
    assert_sales(site);
    let [first, second] = [0, 1].map(|user| format!("C-{user}#1 {AMEX}"));
    assert_eq!(
        persons(site, "state <> 'sold'"),
        [&first, &second, "G-0#1 4000000002", "G-1#1 4000000002"]
    );
    for damage in [
        format!("UPDATE {orders} SET buyer_keys = NULL, reason = NULL WHERE state = 'sold'"),
        format!(
            "UPDATE {orders} SET user_text = 'ada' WHERE reservation_text = 'A-1#1'; \
             UPDATE {orders} SET buyer_keys = '{VISA}' WHERE reservation_text = 'X-1'; \
             UPDATE {returns} SET user_text = 'ada'"
        ),
        format!("DELETE FROM {orders}; DELETE FROM {returns}; DELETE FROM {changes}"),
    ] {
        site.damage_and_repair(&damage);
        assert_sales(site);
    }
}

fn check_repair_without_events(lost: &SinkShop<'_>) {
    lost.back_up("");
    let site = lost.restored();
    assert_eq!(site.reconcile("--catch-up").0, 0);
    let _sink = site.start_sink();
    site.damage_and_repair(&format!("DELETE FROM {}", site.table("")));
    assert_sales(&site);
}

/// The sink gets all events at once.
fn the_rows_are_the_same_after_a_repair(store: &OrderStore) {
    let site = SinkShop::start(store, &[]);
    site.start_sink().stop();
    sell_and_forget(&site);
    let mut sink = site.start_sink();
    site.assert_equal();
    // The comparison applies the events after its statement, and the node those before it.
    let last = site.ok("show A-2#1")["sequence"].as_u64().unwrap();
    for sequence in [last / 2, last] {
        let (exit, summary) = site.reconcile(&format!("--at {sequence}"));
        assert_eq!(exit, 0, "{summary}");
    }
    check_repairs(&site);
    sink.stop();
    check_repair_without_events(&site);
}

fn the_rows_of_folded_orders_are_the_same_after_a_repair(store: &OrderStore) {
    let site = SinkShop::start(store, &["--outcome-retention", "1s"]);
    let mut sink = site.start_sink();
    sell_and_forget(&site);
    site.wait_for_folding("A-3#1");
    check_repairs(&site);
    sink.stop();
    check_repair_without_events(&site);
}

fn a_dead_letter_brings_no_name_back(store: &OrderStore) {
    let site = SinkShop::start(store, &["--outcome-retention", "1s"]);
    site.for_groups("group create GROUP --max-attempts 1");
    site.start_sink().stop();
    let orders = site.table("");
    store.sql(&format!("ALTER TABLE {orders} ADD CONSTRAINT few CHECK (quantity < 2)"));
    site.ok("product put CAP --stock 9; cart hold A-1 CAP=2 --user ada --note door");
    site.ok("cancel A-1#1; ban add ada; forget ada");
    // Without a record, the ledger cannot know that the dead letters have a forgotten user.
    wait_for(|| site.node.run_command("show A-1#1").0 != 0);
    let _sink = site.start_sink();
    site.assert_equal();
    store.sql(&format!("ALTER TABLE {orders} DROP CONSTRAINT few"));
    site.for_groups("dead redrive GROUP --all");
    wait_for(|| store.sum("SELECT count(*) FROM sluice_skipped") == 0);
    assert_eq!(store.sum(&format!("SELECT count(*) FROM {orders}")), 1);
    assert_eq!(store.sum(&format!("SELECT count(user_text) + count(note_bytes) FROM {orders}")), 0);
    let changes = site.table("_changes");
    assert_eq!(
        store.sum(&format!("SELECT count(*) FROM {changes} WHERE definition LIKE '%ada'")),
        0
    );
}

fn a_kept_count_survives_a_catch_up(store: &OrderStore) {
    let lost = SinkShop::start(store, &[]);
    let mut sink = lost.start_sink();
    let card = "key_limits.card = { limit = 7, keep_count = true }";
    lost.open_drop("drop", &format!("products.CAP.stock = 99\n{card}"));
    let buy = |user, units| format!("buy of-{user} CAP={units} --user {user} --key {VISA}");
    lost.ok(&format!("{}; forget ada; {}", buy("ada", 1), buy("bob", 2)));
    lost.assert_equal();
    lost.back_up("");
    lost.ok(&format!("{}; forget bob; forget cy", buy("cy", 4)));
    lost.assert_equal();
    sink.stop();

    let site = lost.restored();
    for _ in 0..2 {
        let (exit, output) = site.reconcile("--catch-up");
        assert_eq!(exit, 0, "{output}");
    }
    drop(lost);
    site.ok("resume --accept-risk --accept-catalogue");
    let (_, refusal) = site.node.run_command(&buy("dee", 1));
    assert_eq!(refusal["user_units"], 7, "{refusal}");
    let _sink = site.start_sink();
    site.assert_equal();
}
