//! Single reservations with numbers and UUIDs, and their repeats.

use sluice_client::ReservationId;
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::{PortKind, Shop, new_id};

on_each_port! {
    a_product_is_sold_from_its_first_hold_to_its_retirement,
    a_repeated_reservation_takes_its_units_once,
    a_late_copy_of_a_refused_or_resolved_request_takes_nothing,
    an_id_with_a_time_that_no_clock_has_written_buys_once,
}

#[test]
fn resp3_has_the_replies_of_resp2() {
    a_product_is_sold_from_its_first_hold_to_its_retirement(&mut Shop::open(PortKind::Resp3, &[]));
}

fn a_product_is_sold_from_its_first_hold_to_its_retirement(shop: &mut Shop) {
    let [paid, dropped, unused, delivery] = [(); 4].map(|()| new_id());
    shop.set_up(&put_product("7", 3));
    shop.set_up(&change_terms("7").with("per_user_limit", 2).with("hold_ms", 900_000));
    shop.succeeds(&reserve(&paid, "7", "42", 2), "reserved repeated=0");
    shop.succeeds(&reserve(&paid, "7", "42", 2), "reserved repeated=1");
    shop.fails(&reserve(&paid, "7", "42", 1), "id_conflict");
    shop.fails(&reserve(&new_id(), "7", "42", 1), "limit_reached limit=2 user_units=2");
    shop.fails(&reserve(&new_id(), "7", "43", 2), "insufficient free=1 held=2");
    shop.fails(&reserve(&new_id(), "8", "43", 1), "unknown_product");
    shop.succeeds(&show(&paid), "reserved user=42 quantity=2");
    shop.succeeds(&confirm(&paid), "confirmed repeated=0");
    shop.succeeds(&confirm(&paid), "confirmed repeated=1");
    shop.fails(&cancel(&paid), "confirmed");
    shop.succeeds(&reserve(&paid, "7", "42", 2), "confirmed");

    shop.succeeds(&reserve(&dropped, "7", "44", 1), "reserved");
    shop.succeeds(&cancel(&dropped).with("reason", 9), "cancelled");
    shop.fails(&confirm(&dropped), "cancelled");
    shop.succeeds(&show(&dropped), "cancelled reason=9");
    shop.fails(&show(&unused), "unknown_reservation");
    shop.succeeds(&resolve(&unused), "tombstone");
    shop.fails(&reserve(&unused, "7", "45", 1), "tombstone");

    shop.succeeds(&restock(&delivery, "7", 5), "done repeated=0");
    shop.succeeds(&restock(&delivery, "7", 5), "done repeated=1");
    shop.set_up(&write_off(&new_id(), "7", 6));
    shop.fails(&put_product("7", 4), "stock_differs stock_at_creation=3");
    shop.set_up(&seal("7"));
    shop.fails(&reserve(&new_id(), "7", "46", 1), "sold_out");
    shop.succeeds(&show_product("7"), "done stock=2 free=0 sold=2 sealed=1 hold_ms=900000");
    shop.set_up(&retire("7"));
}

fn a_repeated_reservation_takes_its_units_once(shop: &mut Shop) {
    let id = new_id();
    let user = u64::MAX.to_string();
    shop.set_up(&put_product("7", 2).with("per_user_limit", 1));
    let first = shop.succeeds(&reserve(&id, "7", &user, 1), "reserved");
    let other_form = [&id[..8], &id[8..12], &id[12..16], &id[16..20], &id[20..]].join("-");
    let repeat = reserve(&other_form.to_uppercase(), "7", &user, 1);
    assert_eq!(shop.succeeds(&repeat, "reserved repeated=1")["sequence"], first["sequence"]);
    shop.fails(&reserve(&id, "7", "2", 1), "id_conflict");
    shop.fails(&reserve(&new_id(), "7", &user, 1), "limit_reached");

    shop.succeeds(&confirm(&id), "confirmed");
    shop.succeeds(&show(&id), &format!("confirmed user={user}"));
    shop.succeeds(&show_product("7"), "done free=1 held=0 sold=1");
}

fn a_late_copy_of_a_refused_or_resolved_request_takes_nothing(shop: &mut Shop) {
    let [winner, loser, slow] = [(); 3].map(|()| new_id());
    shop.set_up(&put_product("7", 1));
    shop.succeeds(&reserve(&winner, "7", "1", 1), "reserved");
    let refused = reserve(&loser, "7", "2", 1).unmarked();
    shop.fails(&refused, "insufficient held=1");
    shop.fails(&show(&loser), "unknown_reservation");
    shop.succeeds(&resolve(&slow), "tombstone");
    shop.succeeds(&cancel(&winner), "cancelled");

    shop.fails(&refused, "insufficient repeated=1");
    shop.fails(&reserve(&slow, "7", "3", 1), "tombstone");
    shop.succeeds(&show_product("7"), "done free=1");
    shop.succeeds(&reserve(&new_id(), "7", "2", 1), "reserved");
}

/// Ids of 128 random bits can look like UUIDs of version 7.
fn an_id_with_a_time_that_no_clock_has_written_buys_once(shop: &mut Shop) {
    shop.set_up(&put_product("7", 100));
    for year in [1971_u64, 1999, 2021, 2300, 10_880] {
        let id = ReservationId::with_time((year - 1970) * 31_557_600_000, 1).to_string();
        shop.succeeds(&reserve(&id, "7", "1", 1), "reserved repeated=0");
        shop.succeeds(&reserve(&id, "7", "1", 1), "reserved repeated=1");
        shop.succeeds(&confirm(&id), "confirmed");
    }
    shop.succeeds(&show_product("7"), "done held=0 sold=5");
}
