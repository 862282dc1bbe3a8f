//! `sluice reconcile` with a sink that has started after the first sale.

use serde_json::Value;
use sluice_client::Client;
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::order_store::{OrderStore, with_each_store};
use crate::shop::TestShop;

with_each_store! {
    thorough:
    a_late_sink_is_compared_before_and_after_the_return_period,
}

fn sell(shop: &TestShop, product: &str, ids: &[&str]) {
    for id in ids {
        shop.run(&format!("buy {id} {product} --user {id}"));
    }
}

fn a_late_sink_is_compared_before_and_after_the_return_period(store: &OrderStore) {
    let shop = TestShop::start_forgetful();
    let databases = store.flags().join("' '");
    let compare = |flags: &str| shop.shell(&format!("sluice reconcile '{databases}' {flags}"));
    let expect = |flags: &str, exit: i32, part: &str| {
        let output = compare(flags);
        let text = String::from_utf8_lossy(&output.stdout).replace("\n  ", " ");
        assert!(output.status.code() == Some(exit) && text.contains(part), "{part}: {output:?}");
    };
    let wait_until_folded = || {
        run(until("all orders to be folded", async || {
            let text = String::from_utf8(compare("--json").stdout).unwrap();
            serde_json::from_str::<Value>(text.lines().last().unwrap()).unwrap()["equal"] == 0
        }));
    };
    shop.run("sluice product put CAP --stock 9; sluice product put CAKE --stock 9");
    shop.run("sluice product returns CAKE --period 1s");
    sell(&shop, "CAP", &["a", "b"]);
    sell(&shop, "CAKE", &["c"]);
    run(async {
        store.start_groups_at_end(&Client::connect(&shop.node.url).await.unwrap()).await;
    });
    let _sink = store.start_sink(&shop.node.url);
    sell(&shop, "CAP", &["d", "e"]);
    wait_until_folded();
    expect("", 0, "NOT COMPARED: 3 orders");
    store.sql("DELETE FROM sluice_orders WHERE reservation_text = 'd#1'");
    expect("", 1, "missing d#1  1 of product CAP for user d, sold");
    expect("--repair --accept-lost", 1, "accepted nothing");
    expect("", 0, "sums and hashes: 2");

    sell(&shop, "CAKE", &["f"]);
    wait_until_folded();
    run(until("the first cake to be forgotten", async || !compare("").status.success()));
    expect("", 1, "--accept-lost");
    expect("--repair --accept-lost", 1, "accepted: 1 difference");
    sell(&shop, "CAKE", &["g"]);
    wait_until_folded();
    expect("", 0, "ACCEPTED");
    store.sql("DELETE FROM sluice_orders WHERE reservation_text = 'g#1'");
    expect("", 1, "folded orders of product CAKE");
}
