//! Who may buy, and when: windows, limits, rates, tickets and bans.

use serde_json::{Value, json};
use sluice_client::{Ticket, new_key_secret};
use sluice_protocol::ticket::TicketKey;
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::{HOUR_MS, Shop, new_id, now_ms, opens_at};

on_each_port! {
    nobody_buys_before_the_opening_or_after_the_closing,
    a_drop_limits_the_rate_of_each_user,
    a_ticket_buys_one_of_five_sizes_and_a_return_allows_another,
    a_pool_in_a_limited_drop_lets_a_user_buy_up_to_the_limit,
    a_drop_admits_only_the_tickets_that_it_has_issued,
    a_forged_ticket_does_not_use_up_the_real_one,
    a_single_use_ticket_outlasts_each_refusal_of_a_cart_and_buys_once,
    tickets_and_bans_belong_to_named_users,
}

fn nobody_buys_before_the_opening_or_after_the_closing(shop: &mut Shop) {
    shop.set_up(&put_product("8", 5).with("opens_ms", 9_999_999_999_999_u64));
    shop.fails(&one_unit("8", "1"), "not_open scheduled=1");
    shop.put_drop_of(5, "");
    shop.fails(&one_unit("7", "1"), "not_open scheduled=0");
    shop.put_drop_of(5, &opens_at(now_ms() + HOUR_MS));
    shop.fails(&one_unit("7", "1"), "not_open scheduled=1");
    shop.start_drop();
    shop.succeeds(&one_unit("7", "1"), "reserved");
    shop.end_drop("drop");
    shop.fails(&one_unit("7", "1"), "closed");
}

fn a_drop_limits_the_rate_of_each_user(shop: &mut Shop) {
    shop.put_drop_of(5, "user_rate = '1/h, burst 1'");
    shop.start_drop();
    shop.succeeds(&one_unit("7", "1"), "reserved");
    shop.fails(&one_unit("7", "1"), "limited scope=user retry_after_ms");
    shop.succeeds(&one_unit("7", "2"), "reserved");
}

fn a_ticket_buys_one_of_five_sizes_and_a_return_allows_another(shop: &mut Shop) {
    let sizes = ["S-40", "S-41", "S-42", "S-43", "S-44"];
    let products = sizes.map(|size| format!("products.{size} = {{ stock = 2, limit = 1 }}"));
    shop.put_drop(&format!("needs_ticket = true\nlimit = 1\n{}", products.join("\n")));
    assert_eq!(shop.operator.done("GET /v1/sales/drop")["per_user_limit"], 1);
    shop.add_key(1, "a");
    shop.start_drop();
    let ticket = shop.issue_ticket(&json!({ "user": "ada", "valid_ms": "1h" }))["ticket"].take();
    let hold = |size| one_unit(size, "ada").with("ticket", ticket.clone());
    shop.fails(&one_unit("S-40", "ada"), "bad_ticket");
    let reference = shop.reference_of(&hold("S-40"));
    shop.succeeds(&settle(&reference, "pi"), "sold");
    for size in sizes {
        shop.fails(&hold(size), "limit_reached");
    }
    shop.set_up(&return_purchase("R-1", &reference));
    shop.succeeds(&show_product("S-40"), "done stock=2 free=2 sold=0");
    shop.succeeds(&hold("S-40"), "reserved");
}

fn a_pool_in_a_limited_drop_lets_a_user_buy_up_to_the_limit(shop: &mut Shop) {
    shop.put_drop(
        "limit = 2
        products.ADULT = { stock = 9, contains = { HALL = 1 } }
        products.CHILD = { stock = 9, contains = { HALL = 1 } }
        products.HALL.stock = 9",
    );
    shop.start_drop();
    shop.fails(&hold_cart("A", "ada", &[("ADULT", 2), ("CHILD", 1)]), "limit_reached");
    shop.hold("A", "ada", &[("ADULT", 1), ("CHILD", 1)]);
    shop.fails(&one_unit("CHILD", "ada"), "limit_reached");
}

fn a_drop_admits_only_the_tickets_that_it_has_issued(shop: &mut Shop) {
    open_drop_with_tickets(shop, "7");
    shop.add_key(2, "b");
    let hold = |issued: &Value| one_unit("7", "5").with("ticket", issued["ticket"].clone());
    let once = shop.issue_ticket(&json!({ "user": "5", "single_use": true }));
    assert_eq!(once["key"], 2);
    shop.fails(&one_unit("7", "5"), "bad_ticket fault=missing");
    shop.succeeds(&hold(&once), "reserved");
    shop.fails(&hold(&once), "bad_ticket fault=wrong_reservation");
    let reusable = shop.issue_ticket(&json!({ "user": "5", "key": 1 }));
    shop.succeeds(&hold(&reusable), "reserved");
    shop.operator.done("DELETE /v1/sales/drop/keys/1");
    shop.fails(&hold(&reusable), "bad_ticket fault=unknown_key");
    shop.succeeds(&show_product("7"), "done held=2");
}

fn a_forged_ticket_does_not_use_up_the_real_one(shop: &mut Shop) {
    open_drop_with_tickets(shop, "7");
    let issued = shop.issue_ticket(&json!({ "user": "5", "single_use": true, "valid_ms": "1h" }));
    let ticket: Ticket = issued["ticket"].as_str().unwrap().parse().unwrap();
    let forged = TicketKey::new(1, &new_key_secret()).sign(&ticket.claims());
    shop.fails(&one_unit("7", "5").with("ticket", forged.to_string()), "bad_ticket");
    shop.succeeds(&one_unit("7", "5").with("ticket", ticket.to_string()), "reserved");
}

fn a_single_use_ticket_outlasts_each_refusal_of_a_cart_and_buys_once(shop: &mut Shop) {
    open_drop_with_tickets(shop, "SNK");
    shop.set_up(&put_product("LACES", 9).with("per_user_limit", 1));
    shop.set_up(&put_product("SOON", 9).with("opens_ms", 9_999_999_999_999_u64));
    shop.set_up(&put_product("OVER", 9).with("closes_ms", 1));
    let terms = json!({ "user": "ada", "single_use": true, "valid_ms": "1h" });
    let [first, second] = [(); 2].map(|()| shop.issue_ticket(&terms));
    let with = |issued: &Value, call: Call| call.with("ticket", issued["ticket"].clone());
    let cart = |name, items: &[(&str, u32)]| with(&first, hold_cart(name, "ada", items));
    let one = ("SNK", 1);

    shop.fails(&cart("A", &[("SNK", 6)]), "insufficient");
    shop.fails(&cart("A", &[one, ("LACES", 2)]), "limit_reached");
    shop.fails(&cart("A", &[one, ("SOON", 1)]), "not_open");
    shop.fails(&cart("A", &[one, ("OVER", 1)]), "closed");
    shop.fails(&cart("A", &[one, ("NONE", 1)]), "unknown_product");
    shop.fails(&with(&first, hold_cart("A", "bob", &[one])), "bad_ticket");
    shop.operator.done(r#"PUT /v1/bans/ada {"reason":4}"#);
    shop.fails(&cart("A", &[one]), "banned");
    shop.operator.done("DELETE /v1/bans/ada");

    shop.succeeds(&cart("A", &[one]), "reserved order=A#1 repeated=0");
    shop.succeeds(&cart("A", &[one]), "reserved order=A#1 repeated=1");
    shop.succeeds(&cart("A", &[("SNK", 2)]), "reserved order=A#1 version=2");

    shop.fails(&cart("B", &[one]), "bad_ticket");
    shop.succeeds(&hold_cart("B", "ada", &[("LACES", 1)]), "reserved");
    shop.fails(&cart("B", &[one]), "bad_ticket");
    shop.succeeds(&cart("A", &[]), "cancelled");
    shop.fails(&cart("A", &[one]), "bad_ticket");
    shop.succeeds(&with(&second, hold_cart("C", "ada", &[one])), "reserved");
    shop.fails(&with(&second, hold_cart("A", "ada", &[one])), "bad_ticket");
    shop.succeeds(&show_product("SNK"), "done held=1");
}

fn tickets_and_bans_belong_to_named_users(shop: &mut Shop) {
    open_drop_with_tickets(shop, "SNK");
    let ticket = shop.issue_ticket(&json!({ "user": "ada" }))["ticket"].take();
    let hold = |user| one_unit("SNK", user).with("ticket", ticket.clone());
    shop.fails(&hold("bob"), "bad_ticket");
    shop.succeeds(&hold("ada"), "reserved");

    shop.operator.done(r#"PUT /v1/bans/ada {"reason":4}"#);
    shop.fails(&hold("ada"), "banned reason=4");
    shop.operator.done("DELETE /v1/bans/ada");
    shop.succeeds(&hold("ada"), "reserved");
}

/// The hold of a new cart.
fn one_unit(product: &str, user: &str) -> Call {
    hold_cart(&new_id(), user, &[(product, 1)])
}

/// Sells five units of this product, with key 1.
fn open_drop_with_tickets(shop: &Shop, product: &str) {
    shop.put_drop(&format!("needs_ticket = true\nproducts.{product}.stock = 5"));
    shop.add_key(1, "a");
    shop.start_drop();
}
