//! A server that has run longer than its retention time.

use sluice_client::Client;
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::shop::TestShop;

/// Starts a server that has forgotten a paid and an unpaid order, and folds each further one after
/// a second.
pub fn aged_shop(flags: &[&str]) -> TestShop {
    let shop = TestShop::start_with(&["--outcome-retention", "1s", "--outage-grace", "0s"]);
    shop.run(
        "sluice product put BYGONE --stock 9; sluice product returns BYGONE --period 0s
        sluice cart hold Old-1 BYGONE --user past; sluice cancel Old-1#1
        buy Old-2 BYGONE --user past",
    );
    wait_for_folding(&shop, "Old-2#1");
    if flags.is_empty() { shop } else { shop.restart_with(flags) }
}

/// Waits until this paid order and all earlier ones are folded or forgotten.
pub fn wait_for_folding(shop: &TestShop, order: &str) {
    run(async {
        let client = Client::connect(&shop.node.url).await.unwrap();
        let is_folded = async || match client.order(order).await {
            Ok(found) => found.unwrap().is_folded,
            Err(error) => matches!(error, sluice_client::Error::MaybeForgotten { .. }),
        };
        until("the order is folded", is_folded).await;
    });
}
