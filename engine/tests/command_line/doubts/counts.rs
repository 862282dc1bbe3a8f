//! Counts and deliveries, through commands, files and the HTTP port.

use serde_json::json;
use sluice_client::Utc;
use sluice_testkit::http_client::HttpClient;

use super::{IMPORT, assert_doubt, free, moment};
use crate::shop::TestShop;

fn import(shop: &TestShop, sheet: &str, flags: &str) -> String {
    shop.write("stock.csv", sheet);
    format!("{IMPORT} stock.csv {flags}")
}

fn apply(shop: &TestShop, sheet: &str, keys: &str) -> &'static str {
    shop.write("stock.csv", sheet);
    let file = format!(
        "drop = 'drop'\nopens = '2020-01-01T00:00Z'\n[stock_file]\npath = 'stock.csv'\n{keys}"
    );
    shop.write("drop.toml", file);
    "sluice apply drop.toml"
}

#[test]
fn a_count_that_can_free_sold_units_needs_its_moment() {
    let shop = TestShop::start();
    shop.run(&import(&shop, "sku,stock\nA,10", ""));
    let morning = moment(&shop);
    shop.buy("six A=6 --user ada");
    for command in [&import(&shop, "sku,stock\nA,10", ""), "sluice product count A 10"] {
        assert!(assert_doubt(&shop, command, "undated").contains("--taken-at"));
    }
    assert!(
        assert_doubt(&shop, apply(&shop, "sku,stock\nA,10", ""), "undated").contains("taken_at")
    );

    let port = HttpClient::new(shop.node.http.trim_start_matches("http://").parse().unwrap());
    let count = |body, status, word| {
        port.with("Idempotency-Key", "c-1").expect(
            &format!("POST /v1/products/A/count {body}"),
            status,
            word,
        )
    };
    assert_eq!(count(json!({ "units": 10 }), 409, "invalid")["field"], "taken_ms");
    count(json!({ "units": 10, "taken_ms": morning }), 200, "done");
    assert_eq!(free(&shop, "A"), 4);

    // A repeat gets its first answer, although its doubt has come meanwhile.
    shop.run(
        "sluice product put B --stock 5; sluice product count B 4 --id b-1; buy b B --user ada",
    );
    assert_eq!(shop.expect("sluice product count B 4 --id b-1", 0, "done")["repeated"], true);
    assert_eq!(free(&shop, "B"), 3);
}

#[test]
fn a_newer_export_with_the_old_moment_is_refused_but_a_mistake_can_be_corrected() {
    for is_drop in [false, true] {
        let shop = TestShop::start();
        let taken_ms = moment(&shop);
        let job = |sheet| match is_drop {
            true => apply(&shop, sheet, &format!("taken_at = '{}'", Utc(taken_ms))).to_owned(),
            false => import(&shop, sheet, &format!("--taken-at {taken_ms}")),
        };
        shop.run(&job("sku,stock\nA,10"));
        shop.run("sluice product restock A 5 --delivery DN-1");
        assert_doubt(&shop, &job("sku,stock\nA,15"), "correction");
        shop.run(&format!("{} --accept correction", job("sku,stock\nA,11")));
        assert_eq!(free(&shop, "A"), 16);
    }
}

#[test]
fn an_export_of_zeros_must_name_its_loss() {
    let shop = TestShop::start();
    shop.run(&import(&shop, "sku,stock\nA,6\nB,7", ""));
    let zeros = import(&shop, "sku,stock\nA,0\nB,0", "--taken-at now");
    assert!(assert_doubt(&shop, &zeros, "loss").contains("--accept-loss 13"));
    assert_doubt(&shop, &format!("{zeros} --accept-loss 12 --accept sum,sold,correction"), "loss");
    shop.run(&format!("{zeros} --accept-loss 13"));
    assert_eq!(free(&shop, "B"), 0);
    shop.run("sluice product set-stock A 500; sluice product write-off A 300; sluice product set-stock A 1");
    assert_eq!(free(&shop, "A"), 1);
}

#[test]
fn a_column_whose_meaning_is_a_guess_must_be_named() {
    let shop = TestShop::start();
    shop.run(&import(&shop, "SKU,Quantity\nA,30", ""));
    let text = assert_doubt(&shop, &import(&shop, "SKU,Quantity\nA,18", ""), "column");
    assert!(text.contains("--count-column") && text.contains("--delivery-column"), "{text}");
    for (sheet, answer) in [
        ("SKU,Stock,Counted\nA,30,29", "--count-column Counted"),
        ("SKU,Stock,Delivered\nA,29,5", "--ignore-column Delivered"),
        ("SKU,Stock,Limit\nA,29,2", "--ignore-column Limit"),
    ] {
        assert_doubt(&shop, &import(&shop, sheet, ""), "column");
        shop.run(&import(&shop, sheet, answer));
        assert_eq!(free(&shop, "A"), 29);
    }
    shop.run(&import(&shop, "SKU,Stock,Lieferant,Delivery,Counted by\nA,28,1007,express,ann", ""));
    assert_doubt(&shop, &import(&shop, "SKU,Stock\nB-1,2\nC-1,3\nSchuhe,5", ""), "sum");
    assert_doubt(&shop, &import(&shop, "SKU,Stock\na,28", ""), "new_sku");
    shop.run(&import(&shop, "SKU,Stock\na,2\nA,28", ""));
}

#[test]
fn a_restock_of_a_script_needs_an_id() {
    let shop = TestShop::start();
    shop.run("sluice product put A --stock 1");
    let refusal = shop.expect("sluice product restock A 5", 2, "doubtful");
    assert!(refusal["message"].as_str().unwrap().contains("--delivery"), "{refusal}");
    shop.run("for run in 1 2; do sluice product restock A 5 --delivery DN-1; done");
    assert_eq!(free(&shop, "A"), 6);
}
