//! Tests `sluice reconcile` and `sluice tail` with baskets and returns.

use serde_json::{Value, json};
use sluice_client::{Client, RetireOutcome};
use sluice_testkit::command::sluice_command;
use sluice_testkit::harness::run;
use sluice_testkit::{TestServer, sample_checkout, until};

use crate::order_store::{OrderStore, with_each_store};
use crate::reconcile::{DROP_TEXT_COLUMNS, lines, reconcile};

with_each_store! {
    thorough:
    missing_changed_and_invented_returns_are_found_and_repaired two_of_mariadb,
    a_late_sink_stores_the_return_of_an_order_that_it_has_never_seen,
    returns_of_folded_orders_are_compared_and_those_of_retired_products_by_their_sum,
}

const CONTENTS: &str =
    "SELECT i::text FROM sluice_items i UNION SELECT r::text FROM sluice_returns r ORDER BY 1";

/// Checks the exit code, and that the output has all these parts.
fn assert_prints((exit, printed): (Option<i32>, Vec<String>), expected: i32, parts: &[&str]) {
    let printed = printed.join("\n");
    let has_parts = parts.iter().all(|part| printed.contains(part));
    assert!(exit == Some(expected) && has_parts, "{exit:?}, {parts:?} in\n{printed}");
}

fn missing_changed_and_invented_returns_are_found_and_repaired(store: &OrderStore) {
    let server = TestServer::start();
    let compare = |flags: &[&str]| lines(&reconcile(&server, store, flags));
    let mut sink = store.start_sink(&server.url());
    run(async {
        sample_checkout::sell_and_return(&Client::connect(&server.url()).await.unwrap()).await;
    });
    // With the earlier statement, the baskets and the returns come from the events.
    for flags in [&[][..], &["--at", "1"]] {
        assert_prints(compare(flags), 0, &[": 7 equal", "returned items: 5 equal"]);
    }
    sink.stop();
    let contents = store.dialect(CONTENTS, "CHECKSUM TABLE sluice_orders, sluice_returns");
    let before = store.sql(contents);
    let released = format!("DROP TABLE sluice_returns CASCADE; {DROP_TEXT_COLUMNS}");
    let emptied = "DELETE FROM sluice_returns; \
                   UPDATE sluice_orders SET basket_uuid = NULL, product_text = 'x'";
    let damages: [(&str, &[&str]); 5] = [
        (
            "DELETE FROM sluice_returns WHERE id_text = 'R-1'",
            &["missing return R-1", "order A-1#1: 1 of product SHOE-43 from user ann"],
        ),
        (
            "UPDATE sluice_returns SET quantity = 2, written_off = true, order_text = 'B-1#1'",
            &[
                "quantity: 1 / 2; written_off: false / true; order_text: A-1#1 / B-1#1",
                "5 different",
            ],
        ),
        (
            "UPDATE sluice_orders SET basket_item_count = 3 WHERE basket_drawn",
            &["item 4 of 4 drawn / ", "item 4 of 3 drawn, in order A-1#1"],
        ),
        (
            "UPDATE sluice_orders SET basket_text = CASE basket_item WHEN 1 THEN 'x' END",
            &["basket_text", "1 equal, 0 missing, 0 extra, 6 different"],
        ),
        (
            store.dialect(released.as_str(), emptied),
            &["7 different", "returned items: 0 equal, 5 missing"],
        ),
    ];
    for (damage, parts) in damages {
        store.sql(damage);
        assert_prints(compare(&["--repair"]), 1, parts);
        assert_eq!(store.sql(contents), before, "{damage}");
    }
    assert_prints(compare(&[]), 0, &[]);

    // The units are the same, but the server knows no such event.
    store.sql("UPDATE sluice_returns SET sequence = 2 WHERE id_text = 'R-1'");
    assert_prints(compare(&["--repair", "--limit", "1"]), 1, &["and 1 more", "1 written"]);
    let (exit, printed) = compare(&["--json"]);
    let [finding, summary] = [0, 1].map(|nth| printed[nth].parse::<Value>().unwrap());
    let fields = ["return_finding", "id", "order", "product", "user"].map(|name| &finding[name]);
    assert_eq!(fields, ["extra", "R-1", "A-1#1", "SHOE-43", "ann"]);
    assert_eq!(json!([exit, summary["ok"], summary["returns"]["extra"]]), json!([1, false, 1]));
}

fn returns_of_folded_orders_are_compared_and_those_of_retired_products_by_their_sum(
    store: &OrderStore,
) {
    let server = TestServer::start_with_config(|args| args.with("cluster.outcome_retention", "4s"));
    let compare = |flags: &[&str]| lines(&reconcile(&server, store, flags));
    let mut sink = store.start_sink(&server.url());
    run(async {
        let client = Client::connect(&server.url()).await.unwrap();
        sample_checkout::sell(&client).await;
        sample_checkout::write_one_off(&client).await;
        let is_folded = async || client.order("A-1#1").await.unwrap().unwrap().is_folded;
        until("the order to be folded", is_folded).await;
        sample_checkout::return_the_rest(&client).await;
        assert_prints(compare(&[]), 0, &["sums and hashes: 4", "returned items: 5 equal"]);
        store.sql("DELETE FROM sluice_returns");
        assert_prints(compare(&["--repair"]), 1, &["5 missing", "5 written"]);
        assert_eq!(store.sum("SELECT count(*) FROM sluice_items WHERE returned = quantity"), 4);

        let retired = client.retire("SHOE-43").await.unwrap();
        assert!(matches!(retired, RetireOutcome::Retired { .. }), "{retired:?}");
        until("its returns to be forgotten", async || {
            let (exit, printed) = compare(&[]);
            assert_eq!(exit, Some(0), "{printed:?}");
            printed.concat().contains("returned items: 3 equal")
        })
        .await;
        store.sql("DELETE FROM sluice_returns WHERE id_text = 'R-1'");
        assert_prints(compare(&["--repair"]), 1, &["of product SHOE-43: 2 / 1", "1 written"]);
        assert_prints(compare(&[]), 0, &[]);
        sink.stop();

        // A sink that starts after the retirement cannot have these returns.
        for table in ["orders", "returns", "groups", "cursors"] {
            store.sql(&format!("DELETE FROM sluice_{table}"));
        }
        store.start_groups_at_end(&client).await;
        assert!(client.restock("SET", 1).await.unwrap().is_done());
        let mut sink = store.start_sink(&server.url());
        assert_prints(compare(&[]), 0, &["NOT COMPARED: 3 returned items"]);
        sink.stop();
    });
}

fn a_late_sink_stores_the_return_of_an_order_that_it_has_never_seen(store: &OrderStore) {
    let server = TestServer::start();
    run(async {
        let client = Client::connect(&server.url()).await.unwrap();
        sample_checkout::sell(&client).await;
        sample_checkout::write_one_off(&client).await;
        store.start_groups_at_end(&client).await;
        sample_checkout::return_the_rest(&client).await;
    });
    let mut sink = store.start_sink(&server.url());
    let parts = ["returned items: 4 equal", "NOT COMPARED: 1 returned item "];
    assert_prints(lines(&reconcile(&server, store, &[])), 0, &parts);
    sink.stop();
}

#[test]
fn tail_names_the_order_of_each_item() {
    let server = TestServer::start();
    run(async {
        sample_checkout::sell_and_return(&Client::connect(&server.url()).await.unwrap()).await;
    });
    let mut tail = sluice_command();
    tail.args("tail --from beginning --no-follow --kind cancelled,returned --server".split(' '));
    let parts = [
        "id A-1#1  reason changed",
        "id R-1  written off  keeps the limit",
        "order A-1#1  version 2  item 4 of 4  drawn",
    ];
    assert_prints(lines(&tail.arg(server.url()).output().unwrap()), 0, &parts);
}
