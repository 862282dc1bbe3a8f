//! Tests `sluice reconcile` with a real server, real databases and a sink between them. If the
//! table of orders matches the server, the command must say so. Otherwise it must list each
//! manipulated order. Only `--repair` may change the table.

use std::collections::BTreeSet;
use std::process::Output;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use sluice_client::{Cart, Client, Count, ProductTerms, ReservationId, ReservationKey, UserKey};
use sluice_testkit::TestServer;
use sluice_testkit::command::sluice_command;
use sluice_testkit::harness::run;

use crate::carts::{hold, new_cart_name, settle};
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    thorough:
    each_manipulated_order_is_listed_and_only_a_repair_changes_the_table two_of_mariadb,
    the_flag_report_sends_each_kind_of_result_to_the_node,
    orders_from_before_the_sink_was_created_are_reported_as_not_compared,
    a_lagging_sink_is_reported_and_earlier_sequences_can_be_compared,
    folded_orders_are_compared_by_their_sums_and_their_hash,
    the_report_has_texts_counts_and_shortfalls_and_a_repair_writes_the_texts two_of_mariadb,
    deleted_orders_are_listed_after_the_sink_has_restarted_or_reconnected,
    a_comparison_is_correct_during_a_sale two_of_mariadb,
}

const TERMS: ProductTerms = ProductTerms {
    opens_ms: 0,
    closes_ms: 0,
    per_user_limit: 0,
    hold_ms: 600_000,
    unlimited: false,
};

/// A query for a hash of all rows. It includes `xmin`, the transaction that wrote a row. So the
/// hash changes even if a row is written again with the same values.
const ROWS_HASH: &str = "SELECT coalesce(md5(string_agg(o::text || o.xmin::text, ',' ORDER BY reservation)), '') \
                    FROM sluice_orders o";

pub const DROP_TEXT_COLUMNS: &str = "ALTER TABLE sluice_orders DROP product_text, DROP user_text, \
    DROP reservation_text, DROP note_bytes, DROP basket_uuid, DROP basket_text, \
    DROP basket_version, DROP basket_item, DROP basket_item_count, DROP basket_drawn";

pub fn reconcile(server: &TestServer, store: &OrderStore, flags: &[&str]) -> Output {
    sluice_command()
        .args(["reconcile", "--server", &server.url()])
        .args(store.flags())
        .args(["--ops", &server.ops_address().to_string()])
        .args(flags)
        .output()
        .unwrap()
}

/// Returns the exit code and the printed lines.
pub fn lines(output: &Output) -> (Option<i32>, Vec<String>) {
    let text = String::from_utf8(output.stdout.clone()).unwrap();
    // A long line continues on the next one, which is indented.
    let text =
        text.replace("\n  ", " ").replace(" (shard 0 of 2)", "").replace(" (shard 1 of 2)", "");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(stderr.is_empty() || output.status.code() == Some(3), "{stderr}");
    (output.status.code(), text.lines().map(str::to_owned).collect())
}

/// Holds 64 carts of 2 units: users 0 to 7 for each of the products 1 to 8. Users 0 and 4
/// pay, users 1 and 5 cancel, and the others keep their holds. Returns the ids in this order.
pub async fn sell(client: &Client) -> Vec<ReservationKey> {
    let mut ids = Vec::new();
    for product in 1..=8_u64 {
        assert!(client.put_product(product, 1_000_000, TERMS).await.unwrap().is_done());
        for user in 0..8_u64 {
            let cart = Cart::new(new_cart_name(), user).item(product, 2);
            let (id, reference) = hold(client, cart).await;
            match user % 4 {
                0 => settle(client, reference).await,
                1 => assert!(client.cancel_order(id.clone(), 5).await.unwrap().is_released()),
                _ => {}
            }
            ids.push(id);
        }
    }
    ids
}

/// Manipulates orders of product 1 in every possible way. Of its users 0 to 3, one order is sold,
/// one is cancelled and two are held. The same is true for users 4 to 7. Returns the id of an added
/// order that the server does not have.
fn tamper(store: &OrderStore, ids: &[ReservationKey]) -> ReservationId {
    store.change("DELETE FROM sluice_orders", ids[0].id());
    store.change("DELETE FROM sluice_orders", ids[1].id());
    store.change("UPDATE sluice_orders SET quantity = 3", ids[2].id());
    store.change("UPDATE sluice_orders SET state = 'sold'", ids[3].id());
    store.change("UPDATE sluice_orders SET user_id = 18446744073709551615", ids[4].id());
    store.change("UPDATE sluice_orders SET product = 2, reason = 6", ids[5].id());
    store.change("UPDATE sluice_orders SET deadline = deadline + interval '1' second", ids[6].id());
    let extra = ReservationId(0xab);
    let (id, rest) =
        (store.id(extra), "product, user_id, quantity, state, deadline, sequence, updated_at");
    let copy = format!(
        "INSERT INTO sluice_orders (reservation, {rest}) SELECT {id}, {rest} FROM sluice_orders"
    );
    store.change(&copy, ids[7].id());
    extra
}

fn each_manipulated_order_is_listed_and_only_a_repair_changes_the_table(store: &OrderStore) {
    let server = TestServer::start();
    let mut sink = store.start_sink(&server.url());
    run(async {
        let client = Client::connect(&server.url()).await.unwrap();
        let ids = sell(&client).await;
        let (exit, printed) = lines(&reconcile(&server, store, &[]));
        assert_eq!(exit, Some(0), "{printed:?}");
        assert!(printed[0].contains(": 64 equal, 0 missing, 0 extra, 0 different"), "{printed:?}");

        let extra = tamper(store, &ids);
        let rows = || store.sql(store.dialect(ROWS_HASH, "CHECKSUM TABLE sluice_orders"));
        let before = rows();
        let (exit, printed) = lines(&reconcile(&server, store, &[]));
        assert_eq!(
            (exit, rows()),
            (Some(1), before.clone()),
            "a comparison does not change the table"
        );
        let deadline = client.reservation(ids[6].id()).await.unwrap().unwrap().deadline_ms;
        let expected = BTreeSet::from([
            format!("missing {}  2 of product 1 for user 0, sold", ids[0]),
            format!("missing {}  2 of product 1 for user 1, cancelled", ids[1]),
            format!("differs {}  quantity: 2 / 3", ids[2]),
            format!("differs {}  state: held / sold", ids[3]),
            format!("differs {}  user: 4 / 18446744073709551615", ids[4]),
            format!("differs {}  product: 1 / 2; reason: 5 / 6", ids[5]),
            format!("differs {}  deadline: {deadline} / {}", ids[6], deadline + 1000),
            format!("extra   {extra}  2 of product 1 for user 7, held"),
        ]);
        assert_eq!(printed[..8].iter().cloned().collect::<BTreeSet<_>>(), expected);
        // Held: the server has 8 units. The table has 8 + 1 (changed quantity) - 2 (row changed to
        // sold) + 2 (extra row) = 9.
        // Sold: the server has 4 units. The table has 4 - 2 (deleted row) + 2 (row changed to sold)
        // = 4.
        assert_eq!(printed[8], "product 1  held: 8 / 9; sold: 4 / 4");
        assert!(printed[9].contains(": 57 equal, 2 missing, 1 extra, 5 different"), "{printed:?}");
        assert_eq!(printed.len(), 10);

        let (exit, printed) = lines(&reconcile(&server, store, &["--limit", "3", "--json"]));
        let last: serde_json::Value = serde_json::from_str(printed.last().unwrap()).unwrap();
        assert_eq!(
            (exit, printed.len(), &last["different"], &last["ok"]),
            (Some(1), 4, &5.into(), &false.into())
        );

        let (exit, printed) = lines(&reconcile(&server, store, &["--repair", "--limit", "0"]));
        assert_eq!(exit, Some(1));
        assert_eq!(printed.last().unwrap(), "repaired: 7 written, 0 left; compare again to verify");
        let (exit, printed) = lines(&reconcile(&server, store, &[]));
        assert_eq!(exit, Some(1), "extra rows are kept");
        assert_eq!(printed[0], format!("extra   {extra}  2 of product 1 for user 7, held"));
        assert!(printed[2].contains(": 64 equal, 0 missing, 1 extra, 0 different"), "{printed:?}");
        store.change("DELETE FROM sluice_orders", extra);
        assert_eq!(lines(&reconcile(&server, store, &[])).0, Some(0));
    });
    sink.stop();
}

fn the_flag_report_sends_each_kind_of_result_to_the_node(store: &OrderStore) {
    let server = TestServer::start();
    let reported = |flags: &[&str]| {
        let exit = reconcile(&server, store, flags).status.code().unwrap();
        let (address, timeout) = (server.ops_address().to_string(), Duration::from_secs(30));
        let (_, body) = sluice_server::http_client::get(&address, "/reports", timeout).unwrap();
        let reports: serde_json::Value = serde_json::from_str(&body).unwrap();
        let last = &reports["reconciliation"][0];
        format!("{exit} {} {}", last["result"], last["differences"])
    };
    // The group of the sink does not exist yet.
    assert_eq!(reported(&[]), "1 null null");
    assert_eq!(reported(&["--report"]), "1 \"failed\" 0");
    let mut sink = store.start_sink(&server.url());
    run(async {
        let ids = sell(&Client::connect(&server.url()).await.unwrap()).await;
        assert_eq!(reported(&["--report"]), "0 \"equal\" 0");
        tamper(store, &ids);
        assert_eq!(reported(&["--report"]), "1 \"different\" 8");
    });
    sink.stop();
}

/// Deletes all rows. `reconcile` must list each of them as missing, and exit with 1. Then restores
/// the rows with `--repair`.
fn check_all_missing(server: &TestServer, store: &OrderStore, ids: &[ReservationKey]) {
    let (exit, printed) = lines(&reconcile(server, store, &[]));
    assert_eq!(exit, Some(0), "{printed:?}");
    store.sql("DELETE FROM sluice_orders");
    let (exit, printed) = lines(&reconcile(server, store, &[]));
    let named = |id: &&ReservationKey| {
        printed.iter().any(|line| line.starts_with(&format!("missing {id}")))
    };
    assert_eq!((exit, ids.iter().filter(named).count()), (Some(1), ids.len()), "{printed:?}");
    assert_eq!(lines(&reconcile(server, store, &["--repair"])).0, Some(1));
}

fn deleted_orders_are_listed_after_the_sink_has_restarted_or_reconnected(store: &mut OrderStore) {
    let server = TestServer::start();
    let mut sink = store.start_sink(&server.url());
    run(async {
        let client = Client::connect(&server.url()).await.unwrap();
        let mut ids = sell(&client).await;
        check_all_missing(&server, store, &ids);
        sink.stop();
        let mut sink = store.start_sink(&server.url());
        check_all_missing(&server, store, &ids);
        store.crash_and_restart();
        // These orders are written after the sink has reconnected.
        ids.extend(sell(&client).await);
        check_all_missing(&server, store, &ids);
        sink.stop();
    });
}

fn orders_from_before_the_sink_was_created_are_reported_as_not_compared(store: &OrderStore) {
    let server = TestServer::start();
    run(async {
        let client = Client::connect(&server.url()).await.unwrap();
        let before = sell(&client).await.len();
        let start_sequence = client.stream_bounds().await.unwrap().last;
        store.start_groups_at_end(&client).await;
        let mut sink = store.start_sink(&server.url());
        let ids = sell(&client).await;
        let (exit, printed) = lines(&reconcile(&server, store, &[]));
        let compared =
            format!("only orders with an event after {start_sequence}: {} equal", ids.len());
        assert!(exit == Some(0) && printed[0].contains(&compared), "{printed:?}");
        let other = format!(
            "NOT COMPARED: {before} orders whose last event was at or before {start_sequence}"
        );
        assert!(printed[1].starts_with(&other), "{printed:?}");
        sink.stop();
    });
}

fn a_lagging_sink_is_reported_and_earlier_sequences_can_be_compared(store: &OrderStore) {
    let server = TestServer::start();
    let mut sink = store.start_sink(&server.url());
    run(async {
        let client = Client::connect(&server.url()).await.unwrap();
        sell(&client).await;
        assert_eq!(lines(&reconcile(&server, store, &[])).0, Some(0));
        sink.stop();
        let sink_sequence = client.stream_bounds().await.unwrap().last;
        hold(&client, Cart::new("late", 99_u64).item(1_u64, 1)).await;
        let output = reconcile(&server, store, &["--wait", "50ms"]);
        let printed = String::from_utf8(output.stderr.clone()).unwrap();
        assert_eq!(output.status.code(), Some(3), "{printed}");
        assert!(printed.contains(&format!("the sink is at sequence {sink_sequence}")), "{printed}");
        let at = sink_sequence.to_string();
        assert_eq!(lines(&reconcile(&server, store, &["--at", &at])).0, Some(0));
        let earlier = (sink_sequence / 2).to_string();
        assert_eq!(lines(&reconcile(&server, store, &["--at", &earlier])).0, Some(0));
        let none = reconcile(&server, store, &["--group", "nobody"]);
        assert_eq!(none.status.code(), Some(1), "the group does not exist");
    });
}

fn a_comparison_is_correct_during_a_sale(store: &OrderStore) {
    let server = TestServer::start();
    let mut sink = store.start_sink(&server.url());
    let is_over = Arc::new(AtomicBool::new(false));
    let sale = thread::spawn({
        let (url, is_over) = (server.url(), Arc::clone(&is_over));
        move || {
            run(async {
                let client = Client::connect(&url).await.unwrap();
                let mut sold = 0;
                while !is_over.load(Ordering::Relaxed) {
                    sold += sell(&client).await.len();
                }
                sold
            })
        }
    });
    for _ in 0..10 {
        let (exit, printed) = lines(&reconcile(&server, store, &[]));
        assert_eq!(exit, Some(0), "{printed:?}");
    }
    is_over.store(true, Ordering::Relaxed);
    let sold = sale.join().unwrap();
    let (exit, printed) = lines(&reconcile(&server, store, &[]));
    assert_eq!(exit, Some(0));
    assert!(printed[0].contains(&format!(": {sold} equal")), "{printed:?} of {sold}");
    sink.stop();
}

fn folded_orders_are_compared_by_their_sums_and_their_hash(store: &OrderStore) {
    let server = TestServer::start_with_config(|args| args.with("cluster.outcome_retention", "4s"));
    let mut sink = store.start_sink(&server.url());
    run(async {
        let client = Client::connect(&server.url()).await.unwrap();
        let ids = sell(&client).await;
        // `ids[60]` is the last order that `sell` has paid.
        let is_folded = async || client.order(ids[60].clone()).await.unwrap().unwrap().is_folded;
        sluice_testkit::until("the last sale to be folded", is_folded).await;
        let (exit, printed) = lines(&reconcile(&server, store, &[]));
        assert!(exit == Some(0) && printed.concat().contains("sums and hashes: 16"), "{printed:?}");
        store.change("UPDATE sluice_orders SET user_id = 98", ids[0].id());
        store.change("DELETE FROM sluice_orders", ids[8].id());
        for flags in [&[][..], &["--repair"]] {
            let (exit, printed) = lines(&reconcile(&server, store, flags));
            assert_eq!(exit, Some(1), "{printed:?}");
            assert!(printed.contains(&format!("differs {}  user: 0 / 98", ids[0])), "{printed:?}");
            assert!(printed.concat().contains(&format!("missing {}", ids[8])), "{printed:?}");
            for sums in ["2 / 2; units: 4 / 4; hash: different", "2 / 1; units: 4 / 2"] {
                assert!(printed.concat().contains(sums), "{printed:?}");
            }
        }
        assert_eq!(lines(&reconcile(&server, store, &[])).0, Some(0), "the events had both");
    });
    sink.stop();
}

/// Holds four units of a product with a name, and then counts 9 and 3 units.
async fn hold_and_count(client: &Client) {
    assert!(client.put_product("SNK", 10, TERMS).await.unwrap().is_done());
    for id in ["a", "b", "c", "d"] {
        hold(client, Cart::new(id, "ann\x1b").item("SNK", 1).with_note("gift")).await;
    }
    for (id, units) in [("monday", 9), ("tuesday", 3)] {
        assert!(client.set_count(Count::new("SNK", units).with_id(id)).await.unwrap().is_done());
    }
}

fn the_report_has_texts_counts_and_shortfalls_and_a_repair_writes_the_texts(store: &OrderStore) {
    let server = TestServer::start();
    let mut sink = store.start_sink(&server.url());
    run(async {
        let client = Client::connect(&server.url()).await.unwrap();
        hold_and_count(&client).await;
        let (exit, printed) = lines(&reconcile(&server, store, &[]));
        assert!(exit == Some(0) && printed[2].contains(": 4 equal"), "{printed:?}");
        assert!(printed[0].starts_with("count   monday  9 of product SNK at 20"), "{printed:?}");
        assert!(printed[1].ends_with("Z, shortfall 1"), "{printed:?}");
        assert_eq!(
            printed[3],
            "SHORTFALL: the last count of product SNK has not found 1 held unit"
        );
        sink.stop();

        let select = "SELECT product_text, user_text, reservation_text, note_bytes \
                      FROM sluice_orders ORDER BY sequence";
        let shard = UserKey::from("ann\x1b").id().0 as usize % store.urls.len();
        let texts = || store.sql_in(shard, select);
        let (before, id) = (texts(), |text: &str| ReservationKey::from(text).id());
        store.change(
            &format!(
                "UPDATE sluice_orders SET reservation = {}, reservation_text = 'x'",
                store.id(id("x"))
            ),
            id("a#1"),
        );
        store.change(
            "UPDATE sluice_orders SET user_text = 'Ann', reservation_text = 'B'",
            id("b#1"),
        );
        store.change("UPDATE sluice_orders SET product_text = 'snk', quantity = 2", id("c#1"));
        let (_, printed) = lines(&reconcile(&server, store, &[]));
        for line in [
            r"missing a#1  1 of product SNK for user ann\u{1b}, held",
            r"extra   x  1 of product SNK for user ann\u{1b}, held",
            r"differs b#1  user_text: ann\u{1b} / Ann; reservation_text: b#1 / B",
            "differs c#1  quantity: 1 / 2; product_text: SNK / snk",
            "product SNK  held: 4 / 5; sold: 0 / 0",
        ] {
            assert!(printed.iter().any(|printed| printed == line), "{line} in {printed:?}");
        }
        let (_, printed) = lines(&reconcile(&server, store, &["--limit", "1", "--json"]));
        let last: serde_json::Value = serde_json::from_str(&printed[1]).unwrap();
        assert_eq!(
            [&last["counts"][0]["id"], &last["shortfalls"][0]["product"]],
            ["tuesday", "SNK"]
        );
        assert_eq!(
            (&last["counts_total"], &last["products"][0]["product"]),
            (&2.into(), &"SNK".into())
        );

        // The second is the table that the sink of an earlier release writes.
        let released = format!("DROP VIEW IF EXISTS sluice_items; {DROP_TEXT_COLUMNS}");
        for damage in [
            "DELETE FROM sluice_orders WHERE reservation_text = 'x'",
            store.dialect(released.as_str(), "DELETE FROM sluice_orders"),
        ] {
            store.sql(damage);
            assert_eq!(lines(&reconcile(&server, store, &["--repair"])).0, Some(1));
            assert_eq!(
                (lines(&reconcile(&server, store, &[])).0, texts()),
                (Some(0), before.clone())
            );
        }
    });
}
