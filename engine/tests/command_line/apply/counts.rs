//! A stock file has the unsold units, and no repeat or copy brings sold ones back.

use sluice_client::Utc;

use super::{apply, assert_says, buy, free, with_drop};
use crate::shop::TestShop;

const COUNTED: &str = "drop = 'drop'\nopens = '2020-01-01T00:00Z'\ncloses = '2090-01-01T00:00Z'
    stock_file.path = 'stock.csv'\n";

fn count(shop: &TestShop, rows: &str) {
    shop.write("stock.csv", format!("SKU,Available\n{rows}\n"));
}

#[test]
fn a_count_has_the_free_units_and_applies_once() {
    let shop = TestShop::start();
    count(&shop, "A,100\nB,10");
    apply(&shop, COUNTED, "", "applied");
    buy(&shop, "A=30 B=4", "ada", "sold");
    apply(&shop, COUNTED, "--change-stock", "unchanged");
    count(&shop, "A,70\nB,10");
    apply(&shop, COUNTED, "--change-stock", "applied");
    assert_eq!([free(&shop, "A"), free(&shop, "B")], [70, 6]);
    buy(&shop, "A=5", "bob", "sold");
    apply(&shop, COUNTED, "--change-stock --overwrite", "unchanged");
    count(&shop, "A,60\nA,20\nB,many");
    assert_says(&apply(&shop, COUNTED, "", "usage"), "message", "add_rows = true");
    let file = format!("{COUNTED}stock_file.add_rows = true\nstock_file.skip_unclear = true");
    assert_says(&apply(&shop, &file, "", "doubtful"), "doubts", "`taken_at`");
    assert_eq!(free(&shop, "A"), 65);
    apply(&shop, &file, "--change-stock", "applied");
    assert_eq!([free(&shop, "A"), free(&shop, "B")], [80, 6]);
}

#[test]
fn another_drop_with_the_same_stock_file_restocks_nothing() {
    let shop = TestShop::start();
    let copy = |year: u32| {
        let times =
            COUNTED.replace("2090", &(year + 1).to_string()).replace("2020", &year.to_string());
        times.replace("'drop'", &format!("'y{year}'"))
    };
    count(&shop, "A,100");
    apply(&shop, COUNTED, "", "applied");
    apply(&shop, &copy(2091), "", "applied");
    buy(&shop, "A=30", "ada", "sold");
    assert_says(&apply(&shop, &copy(2093), "", "doubtful"), "doubts", "taken_at");
    count(&shop, "A,70");
    apply(&shop, COUNTED, "--change-stock", "applied");
    buy(&shop, "A=20", "bob", "sold");
    for year in [2091, 2093] {
        apply(&shop, &copy(year), "--overwrite", "doubtful");
    }
    assert_eq!(free(&shop, "A"), 50);
}

#[test]
fn a_count_with_its_moment_loses_the_sales_since_then() {
    let shop = TestShop::start();
    count(&shop, "A,100");
    apply(&shop, COUNTED, "", "applied");
    let now_ms = with_drop(&shop, "drop", async |it| it.status().await.unwrap().unwrap().1.time_ms);
    buy(&shop, "A=30", "ada", "sold");
    count(&shop, "A,90");
    let at = |ms| format!("{COUNTED}stock_file.taken_at = '{}'", Utc(ms));
    apply(&shop, &at(now_ms + 86_400_000), "", "not_possible");
    apply(&shop, &at(now_ms), "", "applied");
    assert_says(&apply(&shop, &at(now_ms - 1000), "", "not_possible"), "obstacles", "older");
    apply(&shop, COUNTED, "--dry-run", "unchanged");
    assert_eq!(free(&shop, "A"), 60);
}
