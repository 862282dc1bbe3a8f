//! Carts with several items, their changes, and products that draw on others.

use serde_json::json;
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::Shop;

on_each_port! {
    a_refusal_names_each_item_that_fails,
    a_cart_changes_until_it_is_paid,
    a_refusal_names_the_draw_that_lacks_units,
    a_failure_with_the_status_of_a_success_says_that_it_is_none,
    a_cart_has_up_to_100_items_with_the_longest_texts,
}

fn a_refusal_names_each_item_that_fails(shop: &mut Shop) {
    shop.set_up(&put_product("A", 3));
    shop.set_up(&put_product("B", 5).with("per_user_limit", 1));
    shop.set_up(&put_product("7", 1));
    let items = [("7", 1), ("B", 2), ("A", 2), ("C", 1), ("A", 2)];
    let expected = json!([
        { "item": 2, "product": "B", "status": "limit_reached", "free": "5", "limit": "1" },
        { "item": 3, "product": "A", "status": "insufficient", "free": "3", "binds": "stock" },
        { "item": 4, "product": "C", "status": "unknown_product" },
        { "item": 5, "product": "A", "status": "insufficient", "free": "3", "binds": "stock" },
    ]);
    let refusal = shop.fails(&hold_cart("C", "ada", &items), "limit_reached");
    assert_eq!(refusal.list("failed_items"), expected);
    let refusal = shop.fails(&hold_cart("C", "ada", &[("B", 1), ("7", 3)]), "insufficient");
    let expected = json!([
        { "item": 2, "product": "7", "status": "insufficient", "free": "1", "binds": "stock" },
    ]);
    assert_eq!(refusal.list("failed_items"), expected);
    shop.succeeds(&show_product("7"), "done free=1");
}

fn a_cart_changes_until_it_is_paid(shop: &mut Shop) {
    for product in ["A", "B", "POOL"] {
        shop.set_up(&put_product(product, 4));
    }
    shop.set_up(&set_draws("B", &[("POOL", 2)]));
    let cart = |items: &[(&str, u32)]| hold_cart("C", "ada", items).with("note", "gift");
    let first = cart(&[("A", 1), ("B", 1)]).with("hold_ms", 1_200_000);
    let held = shop.succeeds(&first, "reserved version=1");
    let items = shop.succeeds(&show_order("C#1"), "reserved order=C#1 note=gift").list("items");
    assert_eq!([&items[2]["product"], &items[2]["drawn"]], [&json!("POOL"), &json!(true)]);
    let draws = shop.succeeds(&list_draws("B"), "done").list("draws");
    assert_eq!(draws, json!([{ "product": "POOL", "quantity": 2, "free": "2" }]));

    let refusal = shop.fails(&cart(&[("B", 3)]), "insufficient");
    assert_eq!(refusal.list("failed_items")[0]["free"], "2");
    shop.succeeds(&show_order("C#1"), "reserved version=1");
    let changed = shop.succeeds(&cart(&[("B", 2)]), "reserved version=2");
    assert_eq!(changed["deadline_ms"], held["deadline_ms"]);

    shop.succeeds(&settle(&changed["reference"], "pi"), "sold order=C#1");
    shop.fails(&cart(&[("B", 1)]), "paid");
    shop.succeeds(&show_order("C#1"), "confirmed version=2");
}

fn a_refusal_names_the_draw_that_lacks_units(shop: &mut Shop) {
    for (product, stock) in [("7", 2), ("8", 2), ("ADULT", 9)] {
        shop.set_up(&put_product(product, stock));
    }
    shop.set_up(&set_draws("ADULT", &[("7", 1)]));
    shop.fails(&set_draws("7", &[("8", 1)]), "nested");
    shop.succeeds(&show_product("ADULT"), "done draw_count=1");
    shop.fails(&hold_cart("C", "ada", &[("ADULT", 3)]), "insufficient drawn_product=7");
}

fn a_failure_with_the_status_of_a_success_says_that_it_is_none(shop: &mut Shop) {
    shop.set_up(&put_product("7", 9));
    shop.buy("paid", "ann", &[("7", 1)]);
    let held = shop.succeeds(&hold_cart("held", "ann", &[("7", 1)]), "reserved");
    let until_ms = held.number("deadline_ms");
    let gone = shop.hold("gone", "ann", &[("7", 1)]);
    shop.succeeds(&cancel("gone#1"), "cancelled");
    shop.succeeds(&cancel("never"), "tombstone");

    shop.fails(&hold_cart("paid", "ann", &[("7", 1)]), "paid");
    shop.fails(&extend("paid#1", until_ms), "confirmed");
    shop.succeeds(&extend("held#1", until_ms), "reserved");
    shop.fails(&extend("gone#1", until_ms), "cancelled");
    shop.fails(&cancel("paid#1"), "confirmed");
    shop.succeeds(&cancel("gone#1"), "cancelled");
    shop.fails(&announce_payment(&gone), "not_held");
    shop.fails(&restock("never", "7", 1), "tombstone");
}

fn a_cart_has_up_to_100_items_with_the_longest_texts(shop: &mut Shop) {
    let name = "n".repeat(128);
    shop.set_up(&put_product(&name, 100_000));
    let cart = |items| hold_cart(&name[..122], &name, &vec![(&name[..], 1000); items]);
    shop.fails(&cart(101).malformed(), "invalid");
    let reference = shop.reference_of(&cart(100).with("note", name.repeat(2)));
    shop.succeeds(&settle(&reference, &"p".repeat(200)), "sold");
}
