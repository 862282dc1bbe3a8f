//! Sold units that come back.

use serde_json::json;
use sluice_testkit::ports::call::*;
use sluice_testkit::ports::{Port, repeat_until};

use super::shop::Shop;

on_each_port! {
    a_return_frees_the_units_their_draws_and_the_limit,
    each_answer_about_an_order_says_what_has_come_back,
    a_forgotten_order_comes_back_unverified_with_its_user_and_its_items
        with ("cluster.outcome_retention", "1s"),
}

fn a_return_frees_the_units_their_draws_and_the_limit(shop: &mut Shop) {
    shop.set_up(&put_product("SEAT", 2).with("per_user_limit", 1));
    shop.set_up(&put_product("POOL", 9));
    shop.set_up(&set_draws("SEAT", &[("POOL", 3)]));
    shop.buy("A", "ada", &[("SEAT", 1)]);
    shop.fails(&hold_cart("B", "ada", &[("SEAT", 1)]), "limit_reached");
    shop.fails(&take_back("R-0", "A#1").with_items(&[("SEAT", 2)]), "not_sold returnable=1");
    shop.succeeds(&take_back("R-1", "A#1"), "done returned=1 repeated=0");
    shop.succeeds(&take_back("R-1", "A#1"), "done repeated=1");
    shop.succeeds(&show_product("SEAT"), "done stock=2 free=2 sold=0 returned=1");
    let items = json!([
        { "product": "SEAT", "quantity": 1, "returned": "1", "drawn": false },
        { "product": "POOL", "quantity": 3, "returned": "3", "drawn": true },
    ]);
    assert_eq!(shop.succeeds(&show_order("A#1"), "confirmed").list("items"), items);

    shop.buy("B", "ada", &[("SEAT", 1)]);
    let broken = take_back("R-2", "B#1").with("user", "ada").with("write_off", true);
    shop.set_up(&broken.with("keep_limit", true));
    shop.succeeds(&show_product("SEAT"), "done stock=1 free=1");
    shop.fails(&hold_cart("C", "ada", &[("SEAT", 1)]), "limit_reached");
}

fn each_answer_about_an_order_says_what_has_come_back(shop: &mut Shop) {
    shop.set_up(&put_product("7", 2));
    let reference = shop.buy("A", "ada", &[("7", 2)]);
    shop.set_up(&take_back("R-1", "A#1").with_items(&[("7", 1)]));
    assert_eq!(shop.operator.done("GET /v1/reservations/R-1")["order"], "A#1");
    shop.succeeds(&settle(&reference, "pi"), "sold repeated=1 returned=1 returnable=1");
    assert_eq!(shop.succeeds(&show_cart("A"), "paid").list("items")[0]["returned"], "1");
    shop.fails(&take_back("R-2", "NEVER"), "unknown_reservation");
    let refused = shop.operator.expect("GET /v1/reservations/R-2", 200, "refused");
    assert_eq!(refused["refusal"], "unknown_reservation");
    let terms = set_return_terms("7").with("period_ms", 3_888_000_000_u64);
    shop.set_up(&terms.with("allow_unverified", false));
    let expected = "done period_ms=3888000000 allow_unverified=0 verifiable=1";
    shop.succeeds(&show_return_terms("7"), expected);
}

fn a_forgotten_order_comes_back_unverified_with_its_user_and_its_items(shop: &mut Shop) {
    shop.set_up(&put_product("A", 2).with("per_user_limit", 1));
    shop.set_up(&set_return_terms("A").with("period_ms", 0).with("allow_unverified", false));
    shop.buy("A", "ada", &[("A", 1)]);
    let show_later = || {
        // Only a log entry moves ledger time.
        shop.set_up(&put_product("B", 1));
        shop.send(&show_order("A#1"))
    };
    repeat_until(show_later, |reply| reply.has("maybe_forgotten"));
    shop.fails(&hold_cart("B", "ada", &[("A", 1)]), "limit_reached");

    let of_user = |id, user| take_back(id, "A#1").with_items(&[("A", 1)]).with("user", user);
    shop.fails(&of_user("R-1", "eve"), "not_sold");
    shop.fails(&take_back("R-2", "A#1"), "folded");
    shop.fails(&of_user("R-2", "ada"), "unverifiable");
    shop.succeeds(&show_return_terms("A"), "done unverifiable=1");
    shop.set_up(&set_return_terms("A").with("allow_unverified", true));
    shop.succeeds(&of_user("R-2", "ada"), "done folded=1 unverified=1");
    shop.succeeds(&of_user("R-2", "ada"), "done repeated=1 unverified=1");
    shop.fails(&of_user("R-3", "ada"), "not_sold");
    shop.succeeds(&show_product("A"), "done stock=2 free=2 sold=0");
    shop.buy("B", "ada", &[("A", 1)]);
}
