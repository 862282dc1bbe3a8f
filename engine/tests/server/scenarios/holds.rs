//! The deadline of a hold: its own hold time, extensions, the expiry and late confirms.

use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::{HOUR_MS, Shop, new_id};

on_each_port! {
    a_hold_is_extended_up_to_its_maximum_age,
    a_reserve_names_its_hold_time_within_the_maximum_age,
    an_expiry_is_not_final_until_a_cancel,
    a_product_forbids_late_confirms_of_its_new_holds,
}

fn a_hold_is_extended_up_to_its_maximum_age(shop: &mut Shop) {
    let id = new_id();
    shop.set_up(&put_product("7", 5).with("hold_ms", HOUR_MS));
    shop.succeeds(&show_product("7"), "done hold_age_ms_max=7200000");
    let first_ms = shop.succeeds(&reserve(&id, "7", "1", 1), "reserved").number("deadline_ms");
    let held = format!("reserved deadline_ms={}", first_ms + 9);
    shop.succeeds(&extend(&id, first_ms + 9), &format!("{held} repeated=0"));
    shop.succeeds(&extend(&id, first_ms + 9), &format!("{held} repeated=1"));
    shop.succeeds(&extend(&id, first_ms + 5), &format!("{held} repeated=1"));
    let refusal = shop.fails(&extend(&id, first_ms + 2 * HOUR_MS), "too_long");
    assert_eq!(refusal.number("deadline_ms"), first_ms + 9);
    assert_eq!(refusal.number("latest_ms"), first_ms + HOUR_MS);
    // Neither a time in seconds nor a duration may look like a success.
    for mistake in [first_ms / 1000, 600_000] {
        shop.fails(&extend(&id, mistake).malformed(), "invalid");
    }

    shop.set_up(&change_terms("7").with("hold_age_ms_max", 3 * HOUR_MS));
    shop.succeeds(&extend(&id, first_ms + 2 * HOUR_MS), "reserved");
    shop.succeeds(&confirm(&id), "confirmed");
    shop.fails(&extend(&id, first_ms + 2 * HOUR_MS), "confirmed");
    let long = reserve(&new_id(), "7", "2", 1).with("hold_ms", 3 * HOUR_MS);
    assert!(shop.succeeds(&long, "reserved").number("deadline_ms") >= first_ms + 2 * HOUR_MS);
}

fn a_reserve_names_its_hold_time_within_the_maximum_age(shop: &mut Shop) {
    let id = new_id();
    shop.set_up(&put_product("7", 5).with("hold_ms", 60_000).with("hold_age_ms_max", 2 * HOUR_MS));
    shop.succeeds(&show_product("7"), "done hold_age_ms_max=7200000");
    shop.fails(&reserve(&new_id(), "7", "1", 1).with("hold_ms", 2 * HOUR_MS + 1), "invalid");
    let held = shop.succeeds(&reserve(&id, "7", "1", 1).with("hold_ms", HOUR_MS), "reserved");
    let latest_ms = held.number("deadline_ms") + HOUR_MS;
    shop.fails(&extend(&id, latest_ms + 1), &format!("too_long latest_ms={latest_ms}"));
    shop.succeeds(&extend(&id, latest_ms), "reserved repeated=0");
    shop.succeeds(&show(&id), &format!("reserved deadline_ms={latest_ms}"));
    shop.fails(&extend(&new_id(), latest_ms), "unknown_reservation");
    shop.succeeds(&cancel(&id), "cancelled");
    shop.fails(&extend(&id, latest_ms), "cancelled final=1");
}

fn an_expiry_is_not_final_until_a_cancel(shop: &mut Shop) {
    shop.set_up(&put_product("7", 5).with("hold_ms", 1));
    let id = expired_hold(shop);
    for expected in ["expired final=0", "expired final=1"] {
        shop.succeeds(&show(&id), expected);
        shop.succeeds(&resolve(&id), expected);
        shop.fails(&reserve(&id, "7", "1", 1), expected);
        shop.succeeds(&cancel(&id), "expired final=1");
    }
    shop.fails(&confirm(&id), "expired final=1");

    let paid_late = expired_hold(shop);
    shop.succeeds(&resolve(&paid_late), "expired final=0");
    shop.succeeds(&confirm(&paid_late), "confirmed");
    shop.succeeds(&resolve(&paid_late), "confirmed final=1");
}

fn a_product_forbids_late_confirms_of_its_new_holds(shop: &mut Shop) {
    shop.set_up(&put_product("7", 9).with("hold_ms", 1).with("late_confirms", false));
    let forbidden = expired_hold(shop);
    shop.set_up(&change_terms("7").with("per_user_limit", 5));
    shop.succeeds(&show_product("7"), "done late_confirms=0");
    shop.set_up(&change_terms("7").with("late_confirms", true));
    shop.succeeds(&show_product("7"), "done late_confirms=1");
    assert_eq!(shop.operator.done("GET /v1/products")["products"][0]["late_confirms"], true);
    shop.fails(&reserve(&forbidden, "7", "1", 1), "expired final=1");
    shop.fails(&confirm(&forbidden), "expired");
    let allowed = expired_hold(shop);
    shop.succeeds(&confirm(&allowed), "confirmed");

    shop.set_up(&change_terms("7").with("late_confirms", false));
    shop.succeeds(&show_product("7"), "done late_confirms=0");
}

/// Reserves a unit of product 7 for user 1, and waits until the ledger has freed it.
fn expired_hold(shop: &mut Shop) -> String {
    let id = new_id();
    shop.succeeds(&reserve(&id, "7", "1", 1), "reserved");
    shop.wait_for(&show_product("7"), "done held=0");
    id
}
