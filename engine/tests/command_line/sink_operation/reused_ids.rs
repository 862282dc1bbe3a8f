//! A shop with the older calls has used the id of a folded order for another purchase.

use super::sink_shop::SinkShop;
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    both_purchases_stay_with_their_returns two_of_mariadb,
}

/// An id without a text, and without a time.
const UUID: &str = "00000000000040008000000000000001";

/// The order, the buyer, the product, the units and the returned units of each sold item.
#[track_caller]
fn assert_items(site: &SinkShop<'_>) {
    let items = site.rows(&format!(
        "SELECT concat_ws(' ', order_text, user_text, product_text, quantity, returned) FROM {} \
         WHERE complete AND state = 'sold' AND product_text <> 'WARM-UP'",
        site.table("_items")
    ));
    let unnamed = format!("{UUID} cy CAP 1 1");
    let expected = [
        &unnamed,
        "A-1 ada CAP 1 1",
        "A-1 ada CAP 3 3",
        "A-1 ada PIN 1 0",
        "B-1 CAP 2 0",
        "B-1 PIN 5 0",
        "cy PIN 1 0",
    ];
    assert_eq!(items, expected);
    assert_eq!(site.store.sum("SELECT count(*) FROM sluice_skipped"), 0);
}

fn both_purchases_stay_with_their_returns(store: &OrderStore) {
    let mut lost = SinkShop::start(store, &["--outcome-retention", "1s"]);
    let mut sink = lost.start_sink();
    lost.use_all_tables();
    lost.ok("product put CAP --stock 99; product put PIN --stock 99");
    lost.back_up("");
    lost.older(|log| log.buy("A-1", "ada", "CAP=3 PIN"));
    lost.ok("return A-1 CAP --id R-1");
    lost.older(|log| {
        log.basket("B-1", "bob", "CAP");
        log.change("B-1", 2, "bob", "CAP=2");
        log.confirm("B-1");
        log.buy(UUID, "cy", "CAP");
    });
    lost.wait_for_folding(UUID);
    lost.older(|log| log.buy("A-1", "ada", "CAP"));
    lost.ok("return A-1 CAP=2 --id R-2; return A-1 --id R-3");
    lost.older(|log| log.buy("B-1", "bob", "PIN=5"));
    lost.ok("forget bob");
    lost.older(|log| log.buy(UUID, "cy", "PIN"));
    lost.ok(&format!("return {UUID} CAP --id R-4"));
    lost.assert_equal();
    assert_items(&lost);
    sink.stop();

    let site = lost.restored();
    let (exit, output) = site.reconcile("--catch-up");
    assert_eq!(exit, 0, "{output}");
    for show in ["product show CAP", "product show PIN"] {
        assert_eq!(site.ok(show)["sold"], lost.ok(show)["sold"], "{output}");
    }
    let _sink = site.start_sink();
    site.assert_equal();
    let [orders, returns] = ["", "_returns"].map(|suffix| site.table(suffix));
    for rows in ["basket_uuid IS NULL", "basket_uuid IS NOT NULL", "TRUE"] {
        site.damage_and_repair(&format!(
            "DELETE FROM {orders} WHERE {rows}; DELETE FROM {returns}"
        ));
        assert_items(&site);
    }
}
