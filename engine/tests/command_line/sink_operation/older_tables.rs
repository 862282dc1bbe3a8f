//! The cluster is restored from a backup, and the database from an older dump, or not at all.

use serde_json::json;
use sluice_client::Client;
use sluice_testkit::harness::run;
use sluice_testkit::{sample_checkout, wait_for};

use super::sink_shop::SinkShop;
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    thorough:
    an_old_dump_and_a_new_database_get_all_orders_and_returns_from_the_ledger two_of_mariadb,
    folded_orders_come_from_their_purchase_records_and_the_rest_is_counted,
}

/// The columns that a purchase record has too.
const OF_PURCHASES: &str = "reservation, product, product_text, user_id, user_text, quantity, \
    state, reason, sequence, basket_uuid, basket_version, basket_item, basket_item_count, basket_drawn";

/// All but the times of holds, which only their events have.
fn contents(site: &SinkShop<'_>) -> [Vec<String>; 3] {
    let (orders, returns) = (site.table(""), site.table("_returns"));
    let hex = |columns: &str| {
        let ids = ["reservation", "basket_uuid"].iter().filter(|_| site.store.dialect(false, true));
        ids.fold(columns.to_owned(), |all, id| all.replacen(id, &format!("hex({id})"), 1))
    };
    [
        format!(
            "SELECT {}, reservation_text, basket_text, note_bytes FROM {orders}",
            hex(OF_PURCHASES)
        ),
        format!("SELECT sequence, updated_at FROM {orders} WHERE state = 'sold'"),
        format!("SELECT sequence, id_text, order_text, user_text, returned_at FROM {returns}"),
    ]
    .map(|select| site.rows(&select))
}

fn sell_and_return(site: &SinkShop<'_>) {
    run(async {
        sample_checkout::sell_and_return(&Client::connect(&site.node.url).await.unwrap()).await;
    });
}

fn an_old_dump_and_a_new_database_get_all_orders_and_returns_from_the_ledger(store: &OrderStore) {
    let lost = SinkShop::start(store, &[]);
    let mut sink = lost.start_sink();
    lost.use_all_tables();
    lost.ok("product put CAP --stock 9; cart hold paid CAP --user 1; cart hold no CAP --user 2");
    lost.assert_equal();
    lost.dump();
    lost.ok("pay paid; cancel no#1; cart hold open CAP --user eve --note wrap");
    sell_and_return(&lost);
    lost.assert_equal();
    sink.stop();
    let complete = contents(&lost);
    let recover = |site: &SinkShop<'_>, flags: &str| {
        let (exit, output) = site.reconcile(&format!("--catch-up {flags}"));
        assert_eq!(exit, 0, "{output}");
        let _sink = site.start_sink();
        let repaired = site.reconcile("--repair").1;
        site.assert_equal();
        assert_eq!(contents(site), complete);
        repaired
    };

    lost.back_up("");
    lost.load_dump();
    assert_eq!(recover(&lost.restored(), ""), json!({ "repaired": { "written": 15, "left": 0 } }));

    lost.load_dump();
    lost.drop_last_tables();
    let site = lost.restored();
    let (exit, refusal) = site.reconcile("--catch-up");
    assert!(exit != 0 && refusal["message"].as_str().unwrap().contains("--new-table"), "{refusal}");
    assert_eq!(recover(&site, "--new-table")["repaired"]["left"], 0);

    // The group has acknowledged these events, and the sink gets them again.
    lost.back_up("--all-events");
    lost.load_dump();
    assert_eq!(recover(&lost.restored(), "")["ok"], true);
}

fn folded_orders_come_from_their_purchase_records_and_the_rest_is_counted(store: &OrderStore) {
    let lost = SinkShop::start(store, &["--outcome-retention", "4s"]);
    let mut sink = lost.start_sink();
    lost.use_all_tables();
    lost.ok("product put CAP --stock 9; product put PIN --stock 9; product put CAKE --stock 9");
    lost.ok("product returns CAKE --period 1s; cart hold paid CAP --user 1 --note wrap");
    lost.ok("cart hold no CAP --user 2; cart hold cart CAP --user 3");
    lost.assert_equal();
    lost.dump();
    lost.ok("pay paid; cancel no#1; cart hold cart CAP=2 PIN --user 3");
    sell_and_return(&lost);
    lost.ok("pay cart; buy cake CAKE=3 --user 4");
    wait_for(|| lost.node.run_command("show cake#1").0 != 0);
    lost.assert_equal();
    sink.stop();
    let sales = |site: &SinkShop<'_>| {
        let columns = "sequence, product_text, user_text, quantity, basket_version, basket_item";
        let sold = "state = 'sold' AND product_text <> 'CAKE'";
        site.rows(&format!("SELECT {columns}, updated_at FROM {} WHERE {sold}", site.table("")))
    };
    let before = sales(&lost);
    lost.back_up("");
    lost.load_dump();

    let site = lost.restored();
    assert_eq!(site.reconcile("--catch-up").0, 0);
    let _sink = site.start_sink();
    let repaired = &site.reconcile("--repair").1["repaired"];
    let cake = &repaired["lost"][0];
    assert_eq!(json!([cake["product"], cake["orders"], cake["units"]]), json!(["CAKE", 1, 3]));
    assert_eq!(json!([repaired["left"], repaired["lost"][1]]), json!([0, null]));
    assert_eq!(sales(&site), before);
    let summary = site.reconcile("").1;
    let differs = summary["folded"].as_array().unwrap().iter().filter(|it| it["ok"] == false);
    assert_eq!(json!([summary["missing"], summary["extra"], differs.count()]), json!([0, 0, 1]));
    let states = format!(
        "SELECT coalesce(basket_text, reservation_text), state FROM {} WHERE user_id IN (1, 2, 3) \
         AND product_text <> 'WARM-UP'",
        site.table("")
    );
    let expected =
        ["cart#1|cancelled", "cart#1|sold", "cart#1|sold", "no#1|expired", "paid#1|sold"];
    assert_eq!(site.rows(&states), expected);
    assert_eq!(site.reconcile("--repair --accept-lost").1["accepted_differences"], 1);
    let (exit, summary) = site.reconcile("");
    assert_eq!(json!([exit, summary["accepted_products"][0]["product"]]), json!([0, "CAKE"]));
}
