//! What staff can do with the sales and the holds that an earlier release has stored.

use sluice_client::{LineChange, SaleChange};

use crate::shop::TestShop;

fn shop_with_sale() -> TestShop {
    let mut shop = TestShop::start();
    shop.run("sluice product put TEE --stock 5");
    shop.older(|log| log.open_sale("old", &["TEE"]));
    shop
}

#[test]
fn a_stored_sale_sells_and_is_paused_ended_and_removed() {
    let shop = shop_with_sale();
    shop.buy("A TEE=2 --user ada");
    shop.hold("B TEE --user bob");
    let row = &shop.expect("sluice drop list", 0, "done")["drops"][0];
    assert_eq!([&row["sale"], &row["kind"], &row["state"]], ["old", "sale", "open"]);
    shop.expect("sluice drop pause old --message soon", 0, "paused");
    assert_eq!(shop.expect("sluice drop show old", 0, "drop")["state"], "paused");
    assert_eq!(shop.expect("buy C TEE --user cy", 1, "not_open")["message"], "soon");
    assert_eq!(shop.expect("sluice drop resume old", 0, "resumed")["state"], "open");

    shop.expect("sluice drop remove old --yes", 1, "in_use");
    shop.buy("C TEE --user cy");
    shop.expect("sluice drop end old", 0, "closed");
    shop.expect("buy D TEE --user di", 1, "closed");
    shop.expect("sluice drop remove old", 1, "confirmation_required");
    shop.expect("sluice drop remove old --yes", 0, "removed");
    shop.expect("sluice drop show old", 1, "unknown_sale");
    shop.expect("buy D TEE --user di", 1, "not_open");
    shop.pay("B");
    shop.open_drop("new", "products.TEE = {}");
    shop.buy("D TEE --user di");
    assert_eq!(shop.expect("sluice product show TEE", 0, "product")["sold"], 5);
}

#[test]
fn the_commands_for_drops_say_that_it_is_a_sale() {
    let shop = shop_with_sale();
    for command in ["start", "call-off", "results", "export", "postpone --delay 1h"] {
        shop.expect(&format!("sluice drop {command} old"), 1, "not_a_drop");
    }
    let checked = shop.expect("sluice drop check old", 1, "not_ready");
    assert_eq!(checked["problems"][0]["code"], "not_a_drop");
}

#[test]
fn a_drop_replaces_only_a_sale_without_buyers() {
    let mut shop = shop_with_sale();
    shop.buy("A TEE --user ada");
    shop.write("old.toml", "drop = 'old'\nproducts.TEE = {}");
    let refused = shop.expect("sluice apply old.toml", 2, "not_possible");
    assert!(refused["obstacles"].to_string().contains("sale with buyers"), "{refused}");

    shop.older(|log| log.put_sale("new", SaleChange::default()));
    let applied = shop.open_drop("new", "products.CAP.stock = 1");
    assert!(applied["warnings"].to_string().contains("replaces the stored sale"), "{applied}");
    shop.buy("B CAP --user ada");
}

#[test]
fn the_waiting_room_of_a_stored_sale_is_removed_and_comes_back() {
    let shop = shop_with_sale();
    let put = shop.call(async |client| client.put_line("old", LineChange::default()).await);
    assert!(put.unwrap().is_done());
    shop.expect("sluice room remove old --yes", 0, "removed");
    shop.expect("sluice room show old", 1, "unknown_line");
    shop.run("sluice door on old");
    shop.expect("sluice room show old", 0, "line");
}

#[test]
fn the_file_of_a_sale_is_refused_with_the_upgrade_step() {
    let shop = TestShop::start();
    shop.write("old.toml", "sale = 'old'\nproducts.A = { stock = 1, opens = 'never' }");
    for command in ["apply", "rehearse"] {
        let error = shop.expect(&format!("sluice {command} old.toml"), 2, "usage");
        let message = error["message"].as_str().unwrap();
        assert!(message.contains("`sluice drop convert` of Sluice 0.1.3"), "{message}");
    }
}

#[test]
fn staff_sell_a_stored_hold_in_its_last_version() {
    let mut shop = shop_with_sale();
    shop.older(|log| {
        log.basket("A-1", "ada", "TEE");
        log.change("A-1", 2, "ada", "TEE=2");
    });
    assert!(shop.run("sluice confirm A-1").starts_with("sold\n"));
    assert_eq!(shop.expect("sluice product show TEE", 0, "product")["sold"], 2);
}
