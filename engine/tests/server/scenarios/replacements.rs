//! Orders that get another owner or other items.

use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::{DROP, Shop};

on_each_port! {
    a_cart_moves_to_an_account_that_may_have_it,
    an_exchange_does_both_or_nothing,
    the_last_tickets_change_hands_without_becoming_free,
    a_part_of_a_bundle_comes_back_or_is_exchanged_alone,
    a_part_of_a_bundle_comes_back_with_another_item,
    each_consumer_group_must_accept_exchanges_first,
}

fn a_cart_moves_to_an_account_that_may_have_it(shop: &mut Shop) {
    shop.set_up(&put_product("SHOE", 4).with("per_user_limit", 2));
    let cart = |user, units| hold_cart("A", user, &[("SHOE", units)]);
    let deadline_ms = shop.succeeds(&cart("guest-7", 2), "reserved").number("deadline_ms");
    shop.hold("B", "bob", &[("SHOE", 1)]);

    shop.fails(&cart("bob", 2), "limit_reached limit=2 user_units=1");
    shop.operator.done("PUT /v1/bans/eve {}");
    shop.fails(&cart("eve", 2), "banned");
    shop.succeeds(&show_cart("A"), "reserved user=guest-7");

    let moved = format!("reserved version=2 deadline_ms={deadline_ms}");
    shop.succeeds(&cart("ada", 2), &format!("{moved} repeated=0"));
    shop.succeeds(&cart("ada", 2), &format!("{moved} repeated=1"));
    shop.succeeds(&show_product("SHOE"), "done free=1 held=3");
    let reference = shop.reference_of(&cart("ada", 1));
    shop.fails(&hold_cart("C", "ada", &[("SHOE", 2)]), "limit_reached");
    shop.hold("G", "guest-7", &[("SHOE", 1)]);

    shop.succeeds(&settle(&reference, "pi"), "sold");
    shop.fails(&cart("bob", 1), "paid");
    shop.set_up(&take_back("R-1", "A#1").with("user", "ada"));
}

fn an_exchange_does_both_or_nothing(shop: &mut Shop) {
    shop.put_drop("limit = 1\neach_product.stock = 1\nproducts = { 42 = {}, 43 = {}, 44 = {} }");
    shop.start_drop();
    shop.buy("A", "ada", &[("42", 1)]);
    shop.hold("B", "bob", &[("43", 1)]);

    shop.fails(&exchange("X-1", "A#1", &[("43", 1)]), "insufficient free=0");
    shop.succeeds(&show_product("42"), "done free=0 sold=1");
    shop.succeeds(&cancel("B#1"), "cancelled");
    shop.fails(&exchange("X-1", "A#1", &[("43", 1)]), "insufficient repeated=1");
    shop.fails(&exchange("X-2", "A#1", &[("43", 1), ("44", 1)]), "limit_reached");
    shop.succeeds(&exchange("X-3", "A#1", &[("43", 1)]), "done returned=1 repeated=0");
    shop.succeeds(&exchange("X-3", "A#1", &[("43", 1)]), "done repeated=1");
    shop.fails(&exchange("X-3", "A#1", &[("44", 1)]), "id_conflict");
    shop.succeeds(&show_order("X-3"), "confirmed user=ada");
    shop.operator.done("GET /v1/reservations/exchange:X-3");
    shop.succeeds(&show_product("42"), "done free=1 sold=0");
    shop.fails(&exchange("X-4", "A#1", &[("44", 1)]), "not_sold");

    shop.end_drop(DROP);
    shop.fails(&exchange("X-5", "X-3", &[("44", 1)]), "closed");
    let late = exchange("X-6", "X-3", &[("44", 1)]).with("after_closing", true);
    shop.set_up(&late.with("write_off", true));
    shop.succeeds(&show_product("43"), "done stock=0 free=0 sold=0");
}

fn the_last_tickets_change_hands_without_becoming_free(shop: &mut Shop) {
    shop.set_up(&put_product("SEAT", 4).with("per_user_limit", 2));
    shop.buy("A", "ada", &[("SEAT", 2)]);
    shop.buy("B", "bob", &[("SEAT", 2)]);
    shop.set_up(&seal("SEAT"));
    let one = |id, to| transfer(id, "A#1", to).with_items(&[("SEAT", 1)]);

    shop.fails(&one("T-1", "bob"), "limit_reached limit=2 user_units=2");
    shop.fails(&one("T-2", "cy").with("user", "bob"), "unknown_reservation");
    shop.set_up(&one("T-3", "cy").with("user", "ada"));
    let moved = shop.succeeds(&show_order("T-3"), "confirmed user=cy");
    assert_eq!(moved.list("items")[0]["quantity"], 1);
    shop.succeeds(&show_product("SEAT"), "done stock=4 free=0 sold=4");
    shop.fails(&hold_cart("D", "dan", &[("SEAT", 1)]), "sold_out");
    shop.fails(&transfer("T-4", "T-3", "ada"), "limit_reached");
    shop.succeeds(&transfer("T-5", "A#1", "dan").with("keep_limit", false), "done returned=1");
    shop.set_up(&transfer("T-6", "T-3", "ada"));
}

fn a_part_of_a_bundle_comes_back_or_is_exchanged_alone(shop: &mut Shop) {
    for product in ["SET", "SHIRT-M", "SHIRT-L", "CAP"] {
        shop.set_up(&put_product(product, 2));
    }
    shop.set_up(&set_draws("SET", &[("SHIRT-M", 1), ("CAP", 1)]));
    shop.buy("A", "ada", &[("SET", 1)]);
    shop.set_up(&exchange("X-1", "A#1", &[("SHIRT-L", 1)]).with_items(&[("SHIRT-M", 1)]));
    shop.succeeds(&show_product("SHIRT-M"), "done free=2");
    shop.succeeds(&show_product("SET"), "done free=1");
    shop.fails(&transfer("T-1", "A#1", "bob"), "not_sold");

    let cap = take_back("R-1", "A#1").with_items(&[("CAP", 1)]);
    shop.succeeds(&cap, "done returned=1 repeated=0");
    shop.succeeds(&cap, "done repeated=1");
    shop.fails(&cap.with("id", "R-2"), "not_sold returnable=0");
    shop.set_up(&take_back("R-3", "A#1"));
    for product in ["SET", "SHIRT-M", "CAP"] {
        shop.succeeds(&show_product(product), "done stock=2 free=2 sold=0");
    }
}

fn a_part_of_a_bundle_comes_back_with_another_item(shop: &mut Shop) {
    let products = ["SET", "SHIRT", "CAP", "SOCKS"];
    for product in products {
        shop.set_up(&put_product(product, 9));
    }
    shop.set_up(&set_draws("SET", &[("SHIRT", 1), ("CAP", 1)]));
    shop.buy("A", "ada", &[("SET", 4), ("SOCKS", 2)]);

    let mixed = [("SOCKS", 1), ("CAP", 1)];
    for call in [
        take_back("R-1", "A#1").with_items(&mixed),
        exchange("X-1", "A#1", &[("SHIRT", 1)]).with_items(&mixed),
        take_back("R-2", "A#1").with_items(&[("SET", 1), ("CAP", 1)]),
    ] {
        shop.succeeds(&call, "done returned=2 repeated=0");
        shop.succeeds(&call, "done repeated=1");
        for alone in products {
            shop.fails(&call.with_items(&[(alone, 1)]), "id_conflict");
        }
    }
    shop.fails(&take_back("R-3", "A#1").with_items(&[("SET", 1), ("CAP", 1)]), "not_sold");
    for (product, sold) in products.into_iter().zip([3, 4, 0, 0]) {
        shop.succeeds(&show_product(product), &format!("done stock=9 sold={sold}"));
    }
}

fn each_consumer_group_must_accept_exchanges_first(shop: &mut Shop) {
    shop.set_up(&put_product("SEAT", 1));
    shop.buy("A", "ada", &[("SEAT", 1)]);
    shop.operator.done(r#"PUT /v1/groups/stock {"kinds":["sealed"]}"#);
    shop.operator.done("PUT /v1/groups/shipping {}");
    shop.fails(&transfer("T-1", "A#1", "bob"), "not_accepted group=shipping");
    shop.operator.done("POST /v1/groups/shipping/accept-exchanges {}");
    shop.set_up(&transfer("T-1", "A#1", "bob"));
    shop.operator.done(r#"POST /v1/groups/shipping/accept-exchanges {"accepts":false}"#);
    shop.succeeds(&transfer("T-1", "A#1", "bob"), "done repeated=1");
    shop.fails(&transfer("T-2", "T-1", "cy"), "not_accepted");
}
