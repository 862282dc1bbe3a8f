//! Who may buy, and when: windows, limits, rates, tickets and bans.

use serde_json::{Value, json};
use sluice_client::{ReservationId, Ticket, TicketIssuer, new_key_secret};
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::{HOUR_MS, SALE, Shop, new_id, now_ms};

on_each_port! {
    nobody_buys_before_the_opening_or_after_the_closing,
    a_sale_limits_the_rate_of_each_user,
    a_ticket_buys_one_of_five_sizes_and_a_return_allows_another,
    a_pool_in_a_limited_sale_lets_a_user_buy_up_to_the_limit,
    a_sale_admits_only_the_tickets_that_it_has_issued,
    a_forged_ticket_does_not_use_up_the_id_of_the_real_one,
    a_single_use_ticket_outlasts_each_refusal_of_a_cart_and_buys_once,
    tickets_and_bans_belong_to_named_users,
}

fn nobody_buys_before_the_opening_or_after_the_closing(shop: &mut Shop) {
    shop.set_up(&put_product("8", 5).with("opens_ms", 9_999_999_999_999_u64));
    refuses_both(shop, "8", "not_open scheduled=1");
    shop.put_sale_of(5);
    refuses_both(shop, "7", "not_open scheduled=0");
    shop.put_sale(&json!({ "opens_ms": "9999999999999" }), &[]);
    refuses_both(shop, "7", "not_open scheduled=1");
    shop.open_sale();
    shop.succeeds(&reserve(&new_id(), "7", "1", 1), "reserved");
    shop.operator.done("POST /v1/sales/drop/close");
    refuses_both(shop, "7", "closed");
}

fn a_sale_limits_the_rate_of_each_user(shop: &mut Shop) {
    shop.set_up(&put_product("7", 5));
    let rate = json!({ "requests": 1, "period_ms": HOUR_MS, "burst": 1 });
    shop.put_sale(&json!({ "opens_ms": "1", "user_rate": rate }), &["7"]);
    shop.succeeds(&reserve(&new_id(), "7", "1", 1), "reserved");
    refuses_both(shop, "7", "limited scope=user retry_after_ms");
    shop.succeeds(&reserve(&new_id(), "7", "2", 1), "reserved");
}

fn a_ticket_buys_one_of_five_sizes_and_a_return_allows_another(shop: &mut Shop) {
    let sizes = ["S-40", "S-41", "S-42", "S-43", "S-44"];
    for size in sizes {
        shop.set_up(&put_product(size, 2).with("per_user_limit", 1));
    }
    shop.fails(&set_sale_limit(SALE, 1), "unknown_sale");
    shop.put_sale(&json!({ "requires_ticket": true }), &sizes);
    shop.set_up(&set_sale_limit(SALE, 1));
    assert_eq!(shop.operator.done("GET /v1/sales/drop")["per_user_limit"], 1);
    shop.add_key(1, "a");
    shop.open_sale();
    let ticket = shop.issue_ticket(&json!({ "user": "ada", "valid_ms": "1h" }))["ticket"].take();
    let cart = |id: &str, size| basket(id, "ada", &[(size, 1)]);
    let buy = |id: &str, size| cart(id, size).with("ticket", ticket.clone()).with("confirm", true);
    shop.fails(&cart(&new_id(), "S-40"), "bad_ticket");
    shop.succeeds(&buy("A-1", "S-40"), "confirmed");
    for size in sizes {
        shop.fails(&buy(&new_id(), size), "limit_reached");
    }
    shop.set_up(&take_back("R-1", "A-1"));
    shop.succeeds(&show_product("S-40"), "done stock=2 free=2 sold=0");
    shop.succeeds(&buy(&new_id(), "S-40"), "confirmed");
}

fn a_pool_in_a_limited_sale_lets_a_user_buy_up_to_the_limit(shop: &mut Shop) {
    let products = ["ADULT", "CHILD", "HALL"];
    for product in products {
        shop.set_up(&put_product(product, 9));
    }
    shop.put_sale(&json!({ "requires_ticket": false }), &products);
    shop.set_up(&set_sale_limit(SALE, 2));
    shop.set_up(&set_draws("ADULT", &[("HALL", 1)]));
    shop.set_up(&set_draws("CHILD", &[("HALL", 1)]));
    shop.open_sale();
    shop.fails(&basket("A-1", "ada", &[("ADULT", 2), ("CHILD", 1)]), "limit_reached");
    shop.succeeds(&basket("A-2", "ada", &[("ADULT", 1), ("CHILD", 1)]), "reserved");
    shop.fails(&basket("A-3", "ada", &[("CHILD", 1)]), "limit_reached");
}

fn a_sale_admits_only_the_tickets_that_it_has_issued(shop: &mut Shop) {
    put_sale_with_tickets(shop, "7");
    shop.add_key(2, "b");
    let buy = |id: &str, issued: &Value| {
        reserve(id, "7", "5", 1).with("ticket", issued["ticket"].clone())
    };
    let once = shop.issue_ticket(&json!({ "user": "5", "single_use": true }));
    assert_eq!(once["key"], 2);
    shop.fails(&reserve(&new_id(), "7", "5", 1), "bad_ticket fault=missing");
    shop.fails(&buy(&new_id(), &once), "bad_ticket fault=wrong_reservation");
    shop.succeeds(&buy(once["id"].as_str().unwrap(), &once), "reserved");
    let reusable = shop.issue_ticket(&json!({ "user": "5", "key": 1 }));
    shop.succeeds(&buy(&new_id(), &reusable), "reserved");
    shop.operator.done("DELETE /v1/sales/drop/keys/1");
    shop.fails(&buy(&new_id(), &reusable), "bad_ticket fault=unknown_key");
    assert_eq!(shop.operator.done("GET /v1/sales/drop/products")["products"][0]["held"], "2");
}

fn a_forged_ticket_does_not_use_up_the_id_of_the_real_one(shop: &mut Shop) {
    put_sale_with_tickets(shop, "7");
    let issue = |secret| -> Ticket {
        let issuer = TicketIssuer::new(SALE, 1, &secret).unwrap();
        issuer.issue_single_use(5, 0, now_ms() - 60_000..=now_ms() + HOUR_MS)
    };
    let ticket = issue("a".repeat(64).parse().unwrap());
    let forged = issue(new_key_secret());
    let id: ReservationId = ticket.claims().reservation.unwrap();
    let buy = reserve(&id.to_string(), "7", "5", 1).unmarked();
    shop.fails(&buy, "bad_ticket fault=missing");
    shop.fails(&buy.with("ticket", forged.to_string()), "bad_ticket");
    shop.succeeds(&buy.with("ticket", ticket.to_string()), "reserved");
}

fn a_single_use_ticket_outlasts_each_refusal_of_a_cart_and_buys_once(shop: &mut Shop) {
    put_sale_with_tickets(shop, "SNK");
    shop.set_up(&put_product("LACES", 9).with("per_user_limit", 1));
    shop.set_up(&put_product("SOON", 9).with("opens_ms", 9_999_999_999_999_u64));
    shop.set_up(&put_product("OVER", 9).with("closes_ms", 1));
    let terms = json!({ "user": "ada", "single_use": true, "valid_ms": "1h" });
    let [first, second] = [(); 2].map(|()| shop.issue_ticket(&terms));
    let with = |issued: &Value, call: Call| call.with("ticket", issued["ticket"].clone());
    let cart = |name, items: &[(&str, u32)]| with(&first, hold_cart(name, "ada", items));
    let older = |it: &Value| with(it, reserve(it["id"].as_str().unwrap(), "SNK", "ada", 1));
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
    shop.fails(&older(&first), "tombstone");
    shop.succeeds(&cart("A", &[]), "cancelled");
    shop.fails(&cart("A", &[one]), "bad_ticket");
    shop.succeeds(&older(&second), "reserved");
    shop.fails(&with(&second, hold_cart("A", "ada", &[one])), "bad_ticket");
    shop.succeeds(&show_product("SNK"), "done held=1");
}

fn tickets_and_bans_belong_to_named_users(shop: &mut Shop) {
    put_sale_with_tickets(shop, "SNK");
    let ticket = shop.issue_ticket(&json!({ "user": "ada" }))["ticket"].take();
    let buy = |id, user| reserve(id, "SNK", user, 1).with("ticket", ticket.clone());
    shop.fails(&buy("1", "bob"), "bad_ticket");
    shop.succeeds(&buy("2", "ada"), "reserved");

    shop.operator.done(r#"PUT /v1/bans/ada {"reason":4}"#);
    shop.fails(&buy("3", "ada"), "banned reason=4");
    let cart = basket("4", "ada", &[("SNK", 1)]).with("ticket", ticket.clone());
    shop.fails(&cart, "banned reason=4");
    shop.operator.done("DELETE /v1/bans/ada");
    shop.succeeds(&buy("5", "ada"), "reserved");
}

/// Checks that user 1 gets this refusal for a reserve and for a basket.
#[track_caller]
fn refuses_both(shop: &mut Shop, product: &str, expected: &str) {
    shop.fails(&reserve(&new_id(), product, "1", 1), expected);
    shop.fails(&basket(&new_id(), "1", &[(product, 1)]), expected);
}

/// Creates an open sale of this product, with key 1.
fn put_sale_with_tickets(shop: &mut Shop, product: &str) {
    shop.set_up(&put_product(product, 5));
    shop.put_sale(&json!({ "requires_ticket": true, "opens_ms": "1" }), &[product]);
    shop.add_key(1, "a");
}
