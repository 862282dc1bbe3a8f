//! A command warns of an effect that a shop rarely wants, and only then.

use super::{LIVE, apply, assert_says, buy, terms};
use crate::shop::TestShop;

/// Each command with a part of its warning, or `""` if it must not warn.
fn assert_warnings(shop: &TestShop, rows: &[(&str, &str)]) {
    for (command, expected) in rows {
        let output = shop.shell(&format!("XDG_STATE_HOME=$PWD sluice {command} --deadline 60s"));
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && text.contains(expected), "{command}: {output:?}");
        assert_eq!(text.contains("warning:"), !expected.is_empty(), "{command}: {text}");
    }
}

#[test]
fn a_first_file_gets_steps_with_its_own_keys() {
    let shop = TestShop::start();
    shop.write("first.toml", "drop = 'first'\nproducts.A.stock = 9");
    let text = shop.run("sluice apply first.toml --deadline 60s");
    assert!(!text.contains("error") && !text.contains("--"), "{text}");
    assert!(text.contains("`opens`") && text.contains("`[groups.orders]`"), "{text}");
}

#[test]
fn a_command_warns_if_it_opens_a_product_to_everybody() {
    let shop = TestShop::start();
    shop.write("open.csv", "sku,stock\nA,5\nC,5\nD,5");
    let rows = [
        ("product put A --stock 5", "anybody can buy A."),
        ("product put A --keep-stock --hold 1m", ""),
        ("product put B --stock 5 --opens +9d", ""),
        ("product import open.csv", "anybody can buy C and 1 more."),
        ("product close A", ""),
    ];
    assert_warnings(&shop, &rows);
    buy(&shop, "A", "ada", "not_open");
    buy(&shop, "C", "ada", "sold");
}

#[test]
fn a_product_that_leaves_a_drop_stays_shut_or_is_a_doubt() {
    let shop = TestShop::start();
    shop.run("sluice product put OPEN --stock 5");
    let file = format!("{LIVE}closes = '2090-01-01T00:00Z'\n");
    let larger = format!("{file}products.OPEN.quota = 2\nproducts.OWN.stock = 1");
    assert_says(&apply(&shop, &larger, "", "applied"), "problems", "`sluice product close`");
    shop.write("drop.toml", &file);
    assert_says(
        &shop.expect("sluice apply drop.toml --prune", 2, "doubtful"),
        "doubts",
        "When OPEN leaves",
    );
    shop.run("sluice product close OPEN");
    buy(&shop, "OPEN", "ada", "sold");
    shop.expect("sluice apply drop.toml --prune", 0, "applied");
    buy(&shop, "OPEN", "ada", "not_open");
    buy(&shop, "OWN", "ada", "not_open");
}

#[test]
fn a_drop_gets_its_end_back() {
    let shop = TestShop::start();
    let file = format!("{LIVE}closes = '2090-01-01T00:00Z'");
    apply(&shop, &file, "", "applied");
    let planned = terms(&shop).calendar;
    shop.run("sluice drop end drop");
    apply(&shop, &file, "", "unchanged");
    buy(&shop, "A", "ada", "closed");
    apply(&shop, &file, "--reopen", "applied");
    assert_eq!(terms(&shop).calendar, planned);
    buy(&shop, "A", "ada", "sold");
}

#[test]
fn a_plan_warns_before_lost_units_come_back() {
    let shop = TestShop::start();
    apply(&shop, LIVE, "", "applied");
    shop.run("sluice product write-off A 3");
    assert_says(&apply(&shop, LIVE, "--change-stock", "applied"), "warnings", "write-off");
}
