//! The deadline of a hold: its own hold time, extensions, the expiry and late payments.

use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::{HOUR_MS, Shop, new_id};

on_each_port! {
    a_hold_is_extended_up_to_its_maximum_age,
    a_cart_names_its_hold_time_within_the_maximum_age,
    an_expiry_is_not_final_until_a_cancel,
    a_product_forbids_late_payments_of_its_new_holds,
}

fn a_hold_is_extended_up_to_its_maximum_age(shop: &mut Shop) {
    let id = "C#1";
    shop.set_up(&put_product("7", 5).with("hold_ms", HOUR_MS));
    shop.succeeds(&show_product("7"), "done hold_age_ms_max=7200000");
    let first = shop.succeeds(&cart("C"), "reserved");
    let first_ms = first.number("deadline_ms");
    let held = format!("reserved deadline_ms={}", first_ms + 9);
    shop.succeeds(&extend(id, first_ms + 9), &format!("{held} repeated=0"));
    shop.succeeds(&extend(id, first_ms + 9), &format!("{held} repeated=1"));
    shop.succeeds(&extend(id, first_ms + 5), &format!("{held} repeated=1"));
    let refusal = shop.fails(&extend(id, first_ms + 2 * HOUR_MS), "too_long");
    assert_eq!(refusal.number("deadline_ms"), first_ms + 9);
    assert_eq!(refusal.number("latest_ms"), first_ms + HOUR_MS);
    // Neither a time in seconds nor a duration may look like a success.
    for mistake in [first_ms / 1000, 600_000] {
        shop.fails(&extend(id, mistake).malformed(), "invalid");
    }

    shop.set_up(&change_terms("7").with("hold_age_ms_max", 3 * HOUR_MS));
    shop.succeeds(&extend(id, first_ms + 2 * HOUR_MS), "reserved");
    shop.succeeds(&settle(&first["reference"], "pi"), "sold");
    shop.fails(&extend(id, first_ms + 2 * HOUR_MS), "confirmed");
    let long = cart("D").with("hold_ms", 3 * HOUR_MS);
    assert!(shop.succeeds(&long, "reserved").number("deadline_ms") >= first_ms + 2 * HOUR_MS);
}

fn a_cart_names_its_hold_time_within_the_maximum_age(shop: &mut Shop) {
    let id = "C#1";
    shop.set_up(&put_product("7", 5).with("hold_ms", 60_000).with("hold_age_ms_max", 2 * HOUR_MS));
    shop.succeeds(&show_product("7"), "done hold_age_ms_max=7200000");
    shop.fails(&cart("C").with("hold_ms", 2 * HOUR_MS + 1), "invalid");
    let held = shop.succeeds(&cart("C").with("hold_ms", HOUR_MS), "reserved");
    let latest_ms = held.number("deadline_ms") + HOUR_MS;
    shop.fails(&extend(id, latest_ms + 1), &format!("too_long latest_ms={latest_ms}"));
    shop.succeeds(&extend(id, latest_ms), "reserved repeated=0");
    shop.succeeds(&show_order(id), &format!("reserved deadline_ms={latest_ms}"));
    shop.fails(&extend(&new_id(), latest_ms), "unknown_reservation");
    shop.succeeds(&cancel(id), "cancelled");
    shop.fails(&extend(id, latest_ms), "cancelled final=1");
}

fn an_expiry_is_not_final_until_a_cancel(shop: &mut Shop) {
    shop.set_up(&put_product("7", 5).with("hold_ms", 1));
    let reference = expired_hold(shop, "A");
    for expected in ["expired final=0", "expired final=1"] {
        shop.succeeds(&show_order("A#1"), expected);
        shop.succeeds(&cancel("A#1"), "expired final=1");
    }
    shop.fails(&settle(&reference, "pi"), "refund cause=cancelled");

    let paid_late = expired_hold(shop, "B");
    let sold = shop.succeeds(&settle(&paid_late, "pi"), "sold");
    shop.succeeds(&show_order(&sold["order"]), "confirmed final=1");
}

fn a_product_forbids_late_payments_of_its_new_holds(shop: &mut Shop) {
    shop.set_up(&put_product("7", 9).with("hold_ms", 1).with("late_confirms", false));
    let forbidden = expired_hold(shop, "A");
    shop.set_up(&change_terms("7").with("per_user_limit", 5));
    shop.succeeds(&show_product("7"), "done late_confirms=0");
    shop.set_up(&change_terms("7").with("late_confirms", true));
    shop.succeeds(&show_product("7"), "done late_confirms=1");
    assert_eq!(shop.operator.done("GET /v1/products")["products"][0]["late_confirms"], true);
    shop.succeeds(&show_order("A#1"), "expired final=1");
    shop.fails(&settle(&forbidden, "pi"), "refund cause=too_late");
    let allowed = expired_hold(shop, "B");
    shop.succeeds(&settle(&allowed, "pi"), "sold");

    shop.set_up(&change_terms("7").with("late_confirms", false));
    shop.succeeds(&show_product("7"), "done late_confirms=0");
}

fn cart(name: &str) -> Call {
    hold_cart(name, "1", &[("7", 1)])
}

/// Holds a cart, and waits until the ledger has freed its unit. Returns the reference.
fn expired_hold(shop: &mut Shop, name: &str) -> String {
    let reference = shop.reference_of(&cart(name));
    shop.wait_for(&show_product("7"), "done held=0");
    reference
}
