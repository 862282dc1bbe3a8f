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
    let buy = |id| basket(id, "ada", &[("SEAT", 1)]).with("confirm", true);
    shop.succeeds(&buy("A-1"), "confirmed");
    shop.fails(&reserve("A-2", "SEAT", "ada", 1), "limit_reached");
    shop.fails(&take_back("R-0", "A-1").with_items(&[("SEAT", 2)]), "not_sold returnable=1");
    shop.succeeds(&take_back("R-1", "A-1"), "done returned=1 repeated=0");
    shop.succeeds(&take_back("R-1", "A-1"), "done repeated=1");
    shop.succeeds(&show_product("SEAT"), "done stock=2 free=2 sold=0 returned=1");
    let items = json!([
        { "product": "SEAT", "quantity": 1, "returned": "1", "drawn": false },
        { "product": "POOL", "quantity": 3, "returned": "3", "drawn": true },
    ]);
    assert_eq!(shop.succeeds(&show_order("A-1"), "confirmed").list("items"), items);

    shop.succeeds(&buy("A-3"), "confirmed repeated=0");
    let broken = take_back("R-2", "A-3").with("user", "ada").with("write_off", true);
    shop.set_up(&broken.with("keep_limit", true));
    shop.succeeds(&show_product("SEAT"), "done stock=1 free=1");
    shop.fails(&reserve("A-4", "SEAT", "ada", 1), "limit_reached");
}

fn each_answer_about_an_order_says_what_has_come_back(shop: &mut Shop) {
    shop.set_up(&put_product("7", 2));
    shop.succeeds(&reserve("A-1", "7", "ada", 2), "reserved");
    shop.succeeds(&confirm("A-1"), "confirmed");
    shop.set_up(&take_back("R-1", "A-1").with_items(&[("7", 1)]));
    shop.succeeds(&show("R-1"), "done order=A-1");
    shop.succeeds(&confirm("A-1"), "confirmed repeated=1 returned=1 returnable=1");
    shop.succeeds(&reserve("A-1", "7", "ada", 2), "confirmed returned=1");
    shop.succeeds(&resolve("A-1"), "confirmed returned=1");
    shop.fails(&take_back("R-2", "NEVER"), "unknown_reservation");
    shop.succeeds(&show("R-2"), "refused refusal=unknown_reservation");
    let terms = set_return_terms("7").with("period_ms", 3_888_000_000_u64);
    shop.set_up(&terms.with("allow_unverified", false));
    let expected = "done period_ms=3888000000 allow_unverified=0 verifiable=1";
    shop.succeeds(&show_return_terms("7"), expected);
}

fn a_forgotten_order_comes_back_unverified_with_its_user_and_its_items(shop: &mut Shop) {
    shop.set_up(&put_product("A", 2).with("per_user_limit", 1));
    shop.set_up(&set_return_terms("A").with("period_ms", 0).with("allow_unverified", false));
    let buy = |id| basket(id, "ada", &[("A", 1)]).with("confirm", true);
    shop.succeeds(&buy("A-1"), "confirmed");
    let show_later = || {
        // Only a log entry moves ledger time.
        shop.set_up(&put_product("B", 1));
        shop.send(&show("A-1"))
    };
    repeat_until(show_later, |reply| reply.has("maybe_forgotten"));
    shop.fails(&buy("A-2"), "limit_reached");

    let of_user = |id, user| take_back(id, "A-1").with_items(&[("A", 1)]).with("user", user);
    shop.fails(&of_user("R-1", "eve"), "not_sold");
    shop.fails(&take_back("R-2", "A-1"), "folded");
    shop.fails(&of_user("R-2", "ada"), "unverifiable");
    shop.succeeds(&show_return_terms("A"), "done unverifiable=1");
    shop.set_up(&set_return_terms("A").with("allow_unverified", true));
    shop.succeeds(&of_user("R-2", "ada"), "done folded=1 unverified=1");
    shop.succeeds(&of_user("R-2", "ada"), "done repeated=1 unverified=1");
    shop.fails(&of_user("R-3", "ada"), "not_sold");
    shop.succeeds(&show_product("A"), "done stock=2 free=2 sold=0");
    shop.succeeds(&buy("A-3"), "confirmed");
}
