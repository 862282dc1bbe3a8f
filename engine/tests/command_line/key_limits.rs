//! The terms of limits for buyer keys, and what they keep of a forgotten customer.

use crate::aged_shop::{aged_shop, wait_for_folding};
use crate::shop::TestShop;

const VISA: &str = "card:0000000a-000000000000000b";
const NEW_VISA: &str = "card:0000000f-000000000000000b";
const HOME: &str = "address:0000000a-000000000000000c";
const PRODUCT: &str = "products.TEE.stock = 99";

#[test]
fn another_spelling_and_another_secret_are_noticed() {
    let shop = TestShop::start();
    shop.open_drop("drop", PRODUCT);
    shop.hold(&format!("A TEE --user ada --key {VISA}"));
    assert!(shop.run("sluice forget Ada").contains("Nobody matched"));
    assert!(!shop.run("sluice forget ada").contains("Nobody matched"));
    shop.expect(&format!("sluice ban add {NEW_VISA}"), 1, "secret_changed");
    shop.expect(&format!("sluice ban add {VISA}"), 0, "banned");
}

#[test]
fn the_secret_changes_for_all_drops_and_their_limits_stay() {
    for limits in ["", "key_limits.card = { limit = 1, required = true, renews = '6h' }"] {
        let shop = TestShop::start();
        shop.open_drop("other", "products.CAP.stock = 9");
        shop.open_drop("drop", &format!("{PRODUCT}\n{limits}"));
        shop.hold(&format!("A TEE --user ada --key {VISA}"));
        shop.expect(&format!("buy B TEE --user bob --key {NEW_VISA}"), 1, "secret_changed");
        shop.expect("sluice drop change-secret typo --secret-id 0000000f", 1, "unknown_sale");
        shop.expect("sluice drop change-secret drop --secret-id 0000000f", 0, "done");
        let shop = shop.kill_and_restart();
        shop.buy(&format!("B TEE --user bob --key {NEW_VISA}"));
        shop.expect(&format!("buy C CAP --user cy --key {VISA}"), 1, "secret_changed");
        shop.expect("sluice apply drop.toml --dry-run", 0, "unchanged");
    }
}

#[test]
fn a_folded_order_and_a_hold_keep_their_counts_through_a_restart() {
    let shop = aged_shop(&[]);
    let limits = "key_limits = { card = { limit = 3, keep_count = true, required = false }, \
        address = { limit = 3, required = false } }";
    shop.open_drop("drop", &format!("{PRODUCT}\n{limits}"));
    shop.buy(&format!("A TEE=2 --user ada --key {VISA} --key {HOME}"));
    shop.hold(&format!("B TEE --user ada --key {VISA} --key {HOME}"));
    wait_for_folding(&shop, "A#1");
    shop.run("sluice forget ada; sluice forget ada; pay B; sluice return A#1");
    let shop = shop.restart();
    let again = format!("sluice cart hold C TEE --user bob --key {VISA}");
    assert_eq!(shop.expect(&again, 1, "limit_reached")["user_units"], 3);
    shop.hold(&format!("C TEE=3 --user bob --key {HOME}"));
}
