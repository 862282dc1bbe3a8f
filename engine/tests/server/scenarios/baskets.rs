//! Baskets, their changes, and products that draw on others.

use serde_json::json;
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::Shop;

on_each_port! {
    a_refusal_names_each_item_that_fails,
    a_cart_changes_until_its_paid_version_is_confirmed,
    a_refusal_names_the_draw_that_lacks_units,
    a_failure_with_the_status_of_a_success_says_that_it_is_none,
    a_basket_has_up_to_100_items_with_the_longest_texts,
}

fn a_refusal_names_each_item_that_fails(shop: &mut Shop) {
    shop.set_up(&put_product("A", 3));
    shop.set_up(&put_product("B", 5).with("per_user_limit", 1));
    shop.set_up(&put_product("7", 1));
    let items = [("7", 1), ("B", 2), ("A", 2), ("C", 1), ("A", 2)];
    let expected = json!([
        { "item": 2, "product": "B", "status": "limit_reached", "free": "5", "limit": "1" },
        { "item": 3, "product": "A", "status": "insufficient", "free": "3" },
        { "item": 4, "product": "C", "status": "unknown_product" },
        { "item": 5, "product": "A", "status": "insufficient", "free": "3" },
    ]);
    let refusal = shop.fails(&basket("A-1", "ada", &items), "limit_reached");
    assert_eq!(refusal.list("failed_items"), expected);
    let refusal = shop.fails(&basket("A-2", "ada", &[("B", 1), ("7", 3)]), "insufficient");
    let expected = json!([{ "item": 2, "product": "7", "status": "insufficient", "free": "1" }]);
    assert_eq!(refusal.list("failed_items"), expected);
    shop.succeeds(&show_product("7"), "done free=1");
}

fn a_cart_changes_until_its_paid_version_is_confirmed(shop: &mut Shop) {
    for product in ["A", "B", "POOL"] {
        shop.set_up(&put_product(product, 4));
    }
    shop.set_up(&set_draws("B", &[("POOL", 2)]));
    let cart = basket("A-1", "ada", &[("A", 1), ("B", 1)]).with("note", "gift");
    let held = shop.succeeds(&cart.with("hold_ms", 1_200_000), "reserved version=1");
    shop.succeeds(&show("A-1"), "reserved order=A-1 item=1 item_count=3 note=gift");
    let draws = shop.succeeds(&list_draws("B"), "done").list("draws");
    assert_eq!(draws, json!([{ "product": "POOL", "quantity": 2, "free": "2" }]));

    let refusal = shop.fails(&change("A-1", "ada", 2, &[("B", 3)]), "insufficient");
    assert_eq!(refusal.list("failed_items")[0]["free"], "2");
    shop.succeeds(&show_order("A-1"), "reserved version=1");
    let last = change("A-1", "ada", 4, &[("B", 2)]);
    assert_eq!(shop.succeeds(&last, "reserved version=4")["deadline_ms"], held["deadline_ms"]);
    shop.fails(&change("A-1", "ada", 3, &[("A", 1)]), "changed version=4");
    shop.fails(&last.with("confirm", true), "reserved");

    shop.fails(&confirm("A-1").with("version", 1), "changed version=4");
    shop.succeeds(&confirm("A-1").with("version", 4), "confirmed");
    shop.fails(&change("A-1", "ada", 5, &[("B", 1)]), "confirmed");
    shop.succeeds(&show_order("A-1"), "confirmed version=4");
}

fn a_refusal_names_the_draw_that_lacks_units(shop: &mut Shop) {
    for (product, stock) in [("7", 2), ("8", 2), ("ADULT", 9)] {
        shop.set_up(&put_product(product, stock));
    }
    shop.set_up(&set_draws("ADULT", &[("7", 1)]));
    shop.fails(&set_draws("7", &[("8", 1)]), "nested");
    shop.succeeds(&show_product("ADULT"), "done draw_count=1");
    shop.fails(&reserve("A-1", "ADULT", "ada", 3), "insufficient drawn_product=7");
    shop.fails(&basket("A-2", "ada", &[("ADULT", 3)]), "insufficient drawn_product=7");
}

fn a_failure_with_the_status_of_a_success_says_that_it_is_none(shop: &mut Shop) {
    shop.set_up(&put_product("7", 9));
    shop.set_up(&put_product("B", 9));
    let cart = |id| basket(id, "ann", &[("7", 1)]);
    let other_items = |id| change(id, "ann", 2, &[("B", 1)]);
    shop.succeeds(&cart("paid").with("confirm", true), "confirmed repeated=0");
    let until_ms = shop.succeeds(&cart("held"), "reserved").number("deadline_ms");
    shop.succeeds(&cart("gone"), "reserved");
    shop.succeeds(&cancel("gone"), "cancelled");
    shop.succeeds(&cancel("never"), "tombstone");

    shop.fails(&other_items("paid").with("confirm", true), "confirmed");
    shop.fails(&other_items("paid"), "confirmed");
    shop.succeeds(&cart("paid").with("confirm", true), "confirmed");
    shop.fails(&cart("held").with("confirm", true), "reserved");
    shop.fails(&other_items("gone"), "cancelled");
    shop.fails(&extend("paid", until_ms), "confirmed");
    shop.succeeds(&extend("held", until_ms), "reserved");
    shop.fails(&cancel("paid"), "confirmed");
    shop.succeeds(&cancel("gone"), "cancelled");
    shop.fails(&confirm("gone"), "cancelled");
    shop.fails(&confirm("never"), "tombstone");
    shop.fails(&reserve("gone", "7", "ann", 1), "cancelled");
    shop.fails(&restock("never", "7", 1), "tombstone");
}

fn a_basket_has_up_to_100_items_with_the_longest_texts(shop: &mut Shop) {
    let name = "n".repeat(128);
    shop.set_up(&put_product(&name, 100_000));
    let cart = |items| basket(&name, &name, &vec![(&name[..], 1000); items]);
    shop.fails(&cart(0).malformed(), "invalid");
    shop.fails(&cart(101).malformed(), "invalid");
    shop.succeeds(&cart(100).with("note", name.repeat(2)).with("confirm", true), "confirmed");
}
