//! Products and users with numbers, changes of stock with UUIDs, and their repeats.

use sluice_client::ReservationId;
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::{PortKind, Shop, new_id};

on_each_port! {
    a_product_is_sold_from_its_first_hold_to_its_retirement,
    a_repeated_request_has_its_effect_once,
    an_id_with_a_time_that_no_clock_has_written_restocks_once,
}

#[test]
fn resp3_has_the_replies_of_resp2() {
    a_product_is_sold_from_its_first_hold_to_its_retirement(&mut Shop::open(PortKind::Resp3, &[]));
}

fn a_product_is_sold_from_its_first_hold_to_its_retirement(shop: &mut Shop) {
    let [unused, delivery] = [(); 2].map(|()| new_id());
    shop.set_up(&put_product("7", 3));
    shop.set_up(&change_terms("7").with("per_user_limit", 2).with("hold_ms", 900_000));
    let paid = hold_cart("paid", "42", &[("7", 2)]);
    shop.succeeds(&paid, "reserved repeated=0");
    let payment = settle(&shop.succeeds(&paid, "reserved repeated=1")["reference"], "pi");
    shop.fails(&hold_cart("C", "42", &[("7", 1)]), "limit_reached limit=2 user_units=2");
    shop.fails(&hold_cart("C", "43", &[("7", 2)]), "insufficient free=1 held=2");
    shop.fails(&hold_cart("C", "43", &[("8", 1)]), "unknown_product");
    shop.succeeds(&show_order("paid#1"), "reserved user=42");
    shop.succeeds(&payment, "sold repeated=0");
    shop.succeeds(&payment, "sold repeated=1");
    shop.fails(&cancel("paid#1"), "confirmed");
    shop.fails(&paid, "paid");

    let dropped = shop.hold("dropped", "44", &[("7", 1)]);
    shop.succeeds(&cancel("dropped#1").with("reason", 9), "cancelled");
    shop.fails(&settle(&dropped, "pi"), "refund cause=cancelled");
    shop.succeeds(&show_order("dropped#1"), "cancelled reason=9");
    shop.fails(&show_order(&unused), "unknown_reservation");
    shop.succeeds(&cancel(&unused), "tombstone");
    shop.fails(&restock(&unused, "7", 1), "tombstone");

    shop.succeeds(&restock(&delivery, "7", 5), "done repeated=0");
    shop.succeeds(&restock(&delivery, "7", 5), "done repeated=1");
    shop.set_up(&write_off(&new_id(), "7", 6));
    shop.fails(&put_product("7", 4), "stock_differs stock_at_creation=3");
    shop.set_up(&seal("7"));
    shop.fails(&hold_cart("C", "46", &[("7", 1)]), "sold_out");
    shop.succeeds(&show_product("7"), "done stock=2 free=0 sold=2 sealed=1 hold_ms=900000");
    shop.set_up(&retire("7"));
}

fn a_repeated_request_has_its_effect_once(shop: &mut Shop) {
    let id = new_id();
    let user = u64::MAX.to_string();
    shop.set_up(&put_product("7", 2).with("per_user_limit", 1));
    let hold = hold_cart("A", &user, &[("7", 1)]);
    let held = shop.succeeds(&hold, "reserved");
    assert_eq!(shop.succeeds(&hold, "reserved repeated=1")["sequence"], held["sequence"]);
    shop.fails(&hold.with("cart", "B"), "limit_reached");
    shop.succeeds(&settle(&held["reference"], "pi"), "sold");
    shop.succeeds(&show_order("A#1"), &format!("confirmed user={user}"));

    let first = shop.succeeds(&restock(&id, "7", 1), "done");
    let other_form = [&id[..8], &id[8..12], &id[12..16], &id[16..20], &id[20..]].join("-");
    let repeat = restock(&other_form.to_uppercase(), "7", 1);
    assert_eq!(shop.succeeds(&repeat, "done repeated=1")["sequence"], first["sequence"]);
    shop.fails(&restock(&id, "7", 2), "id_conflict");
    shop.succeeds(&show_product("7"), "done free=2 held=0 sold=1");
}

/// Ids of 128 random bits can look like UUIDs of version 7.
fn an_id_with_a_time_that_no_clock_has_written_restocks_once(shop: &mut Shop) {
    shop.set_up(&put_product("7", 100));
    for year in [1971_u64, 1999, 2021, 2300, 10_880] {
        let id = ReservationId::with_time((year - 1970) * 31_557_600_000, 1).to_string();
        shop.succeeds(&restock(&id, "7", 1), "done repeated=0");
        shop.succeeds(&restock(&id, "7", 1), "done repeated=1");
    }
    shop.succeeds(&show_product("7"), "done stock=105");
}
