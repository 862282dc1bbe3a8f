//! Limits for each card or address, limits that renew, and customers who are forgotten.

use serde_json::json;
use sluice_client::{BuyerKey, KeyLimit};
use sluice_testkit::ports::call::*;
use sluice_testkit::ports::{Port, repeat_until};

use super::shop::{DROP, QUICK_ROOM, Shop, new_id};

on_each_port! {
    a_second_account_does_not_beat_the_limit_of_a_card,
    an_address_counts_through_changes_and_returns,
    a_required_key_a_banned_one_and_another_secret_are_refused,
    a_limit_renews_with_each_period,
    units_that_an_exchange_adds_need_the_keys_of_their_drop,
    units_that_an_exchange_adds_count_in_the_present_period,
    a_forgotten_customer_has_no_name_but_keeps_the_units,
    a_limit_can_keep_the_count_of_a_forgotten_customer,
    a_place_moves_to_one_account,
}

fn key(kind: &str, value: &str) -> String {
    BuyerKey::new(b"the secret of the shop", kind, value).unwrap().to_string()
}

fn with_key(call: &Call, kind: &str, value: &str) -> Call {
    call.with("keys", json!([key(kind, value)]))
}

fn open_drop(shop: &Shop, keys: &str) {
    shop.put_drop_of(100, keys);
    shop.start_drop();
}

/// Units of product 7, in a cart that has the name of its user.
fn cart(user: &str, units: u32) -> Call {
    hold_cart(user, user, &[("7", units)])
}

fn pay(reference: &str, card: &str) -> Call {
    with_key(&settle(reference, card), "card", card)
}

fn a_second_account_does_not_beat_the_limit_of_a_card(shop: &mut Shop) {
    open_drop(shop, "key_limits.card.limit = 2");
    let adas = shop.reference_of(&cart("ada", 2));
    let bobs = shop.reference_of(&cart("bob", 1));
    shop.succeeds(&pay(&adas, "visa"), "sold");
    shop.fails(&pay(&bobs, "visa"), "refund cause=limit_reached");
    let renewed = shop.succeeds(&show_cart("bob"), "reserved");

    // The shop has voided the authorisation, so a late copy of the settle must sell nothing.
    shop.set_up(&return_purchase("R-1", &adas));
    shop.fails(&pay(&bobs, "visa"), "refund cause=limit_reached repeated=1");
    shop.succeeds(&pay(&renewed["reference"], "amex"), "sold");
    let cys = shop.reference_of(&cart("cy", 1));
    shop.succeeds(&pay(&cys, "amex"), "sold");
    let lookup = format!("GET /v1/users/{}/reservations?state=confirmed", key("card", "amex"));
    let shared = shop.operator.done(&lookup);
    assert_eq!(shared["reservations"].as_array().unwrap().len(), 2, "{shared}");
}

fn an_address_counts_through_changes_and_returns(shop: &mut Shop) {
    open_drop(shop, "key_limits.address.limit = 3");
    let at_home = |call: Call| with_key(&call, "address", "1 main st");
    shop.succeeds(&at_home(cart("ada", 2)), "reserved");
    shop.fails(&at_home(cart("bob", 2)), "limit_reached key_kind=address limit=3 user_units=2");
    shop.fails(&cart("ada", 4), "limit_reached key_kind=address");
    let reference = shop.reference_of(&cart("ada", 1));
    shop.succeeds(&at_home(cart("bob", 2)), "reserved");
    shop.succeeds(&cart("bob", 0), "cancelled");
    shop.succeeds(&settle(&reference, "pi"), "sold");
    shop.set_up(&return_purchase("R-1", &reference).with("keep_limit", true));
    shop.fails(&at_home(cart("cy", 3)), "limit_reached user_units=1");
    shop.succeeds(&with_key(&cart("cy", 3), "address", "2 main st"), "reserved");
}

fn a_required_key_a_banned_one_and_another_secret_are_refused(shop: &mut Shop) {
    open_drop(shop, "key_limits.card = { limit = 9, required = true }");
    shop.operator.done(&format!("PUT /v1/bans/{} {{}}", key("card", "stolen")));
    let bobs = shop.reference_of(&cart("bob", 1));
    shop.fails(&settle(&bobs, "visa"), "key_missing key_kind=card");
    shop.succeeds(&pay(&bobs, "visa"), "sold");

    let adas = shop.reference_of(&cart("ada", 1));
    shop.fails(&pay(&adas, "stolen"), "refund cause=banned");
    shop.fails(&with_key(&cart("eve", 1), "card", "stolen"), "banned key_kind=card");

    let other = BuyerKey::new(b"the secret of the staging shop", "card", "visa").unwrap();
    let renewed = shop.reference_of(&cart("ada", 1));
    let payment = settle(&renewed, "pi").with("keys", json!([other.to_string()]));
    let ban = shop.operator.send(&format!("PUT /v1/bans/{other} {{}}"));
    assert!(format!("{ban:?}").contains("secret_changed"), "{ban:?}");
    let secret_id = other.secret_id();
    shop.fails(&payment, &format!("secret_changed secret_id={secret_id:08x} known_secret_id"));
    let limit = KeyLimit::new(other.kind, 9);
    let changed = shop.with_client(async |it| it.set_key_limit(DROP, limit, Some(secret_id)).await);
    assert!(changed.unwrap().is_done());
    shop.succeeds(&payment, "sold");
}

fn a_limit_renews_with_each_period(shop: &mut Shop) {
    open_drop(shop, "key_limits.user = { limit = 2, renews = '1s' }");
    shop.fails(&cart("ada", 3), "limit_reached key_kind=user limit=2");
    let mut purchases = Vec::new();
    while purchases.len() < 2 {
        let reply = shop.send(&hold_cart(&new_id(), "ada", &[("7", 2)]));
        match reply.is_success {
            true => purchases.push(reply.number("deadline_ms") / 1000),
            false => reply.assert_has("limit_reached key_kind=user user_units=2"),
        }
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
    assert_ne!(purchases[0], purchases[1]);
}

fn units_that_an_exchange_adds_need_the_keys_of_their_drop(shop: &mut Shop) {
    open_drop(shop, "");
    shop.set_up(&put_product("SOCKS", 9));
    for (cart, product) in [("A", "SOCKS"), ("B", "SOCKS"), ("C", "7")] {
        shop.buy(cart, cart, &[(product, 1)]);
    }
    shop.put_drop_of(100, "key_limits.card = { limit = 1, required = true }");

    let for_pair = |id, order| exchange(id, order, &[("7", 1)]);
    shop.fails(&for_pair("X-1", "A#1"), "key_missing key_kind=card");
    shop.set_up(&with_key(&for_pair("X-1", "A#1"), "card", "visa"));
    shop.fails(&with_key(&for_pair("X-2", "B#1"), "card", "visa"), "limit_reached key_kind=card");
    shop.fails(&exchange("X-3", "X-1", &[("7", 2)]), "limit_reached key_kind=card");
    let other = BuyerKey::new(b"the secret of the staging shop", "card", "visa").unwrap();
    shop.fails(&for_pair("X-4", "B#1").with("keys", json!([other.to_string()])), "secret_changed");

    shop.set_up(&for_pair("X-5", "C#1"));
    shop.set_up(&transfer("T-1", "X-5", "dan"));
    shop.fails(&exchange("X-6", "T-1", &[("7", 2)]), "key_missing");
}

fn units_that_an_exchange_adds_count_in_the_present_period(shop: &mut Shop) {
    open_drop(shop, "key_limits.user = { limit = 2, renews = '1s' }");
    // The second of a purchase is its period.
    let buy_one = |shop: &mut Shop| {
        let reply = shop.send(&hold_cart(&new_id(), "ada", &[("7", 1)]));
        let second = reply.is_success.then(|| reply.number("deadline_ms") / 1000)?;
        Some((reply, second))
    };
    let mut last = None;
    let full_period = loop {
        let next = buy_one(shop);
        if let (Some((held, second)), Some((_, next_second))) = (last, &next)
            && second == *next_second
        {
            break held;
        }
        last = next;
    };
    shop.succeeds(&settle(&full_period["reference"], "pi"), "sold");
    let grow = || shop.send(&exchange(&new_id(), &full_period["order"], &[("7", 2)]));
    repeat_until(grow, |reply| reply.has("done"));
}

fn a_forgotten_customer_has_no_name_but_keeps_the_units(shop: &mut Shop) {
    open_drop(shop, "limit = 2\nkey_limits.card.limit = 2");
    let hold = hold_cart("A", "ada@example.org", &[("7", 2)]).with("note", "3rd floor");
    let payment = pay(&shop.reference_of(&hold), "visa");
    shop.succeeds(&payment, "sold");
    shop.succeeds(&show_order("A#1"), "confirmed user=ada@example.org note keys");

    let nobody = shop.succeeds(&forget("Ada@example.org"), "done erased=0");
    assert!(nobody["detail"].starts_with("Nobody matched"), "{nobody:?}");
    shop.succeeds(&forget("ada@example.org"), "done erased=1");
    let shown = shop.succeeds(&show_order("A#1"), "confirmed !note !keys");
    assert!(shown["user"].parse::<u64>().is_ok(), "{shown:?}");
    shop.succeeds(&forget("ada@example.org"), "done erased=0");
    shop.succeeds(&payment, "sold repeated=1");
    shop.succeeds(&show_product("7"), "done free=98 sold=2");
    shop.fails(&cart("ada@example.org", 1), "limit_reached");
    shop.set_up(&take_back("R-1", "A#1").with("user", "ada@example.org"));
    shop.succeeds(&show_product("7"), "done free=100 sold=0");
}

fn a_limit_can_keep_the_count_of_a_forgotten_customer(shop: &mut Shop) {
    open_drop(shop, "key_limits.card = { limit = 2, keep_count = true, required = true }");
    let visa = |call: Call| with_key(&call, "card", "visa");
    let paid = shop.reference_of(&hold_cart("A", "ada", &[("7", 1)]));
    shop.succeeds(&pay(&paid, "visa"), "sold");
    let held = shop.reference_of(&visa(cart("ada", 1)));
    shop.succeeds(&forget("ada"), "done erased=2");
    let linked = shop.operator.done(&format!("GET /v1/users/{}/reservations", key("card", "visa")));
    assert_eq!(linked["reservations"], json!([]));
    shop.fails(&visa(cart("bob", 2)), "limit_reached key_kind=card user_units=1");

    shop.fails(&settle(&held, "visa"), "key_missing");
    shop.succeeds(&pay(&held, "visa"), "sold");
    shop.succeeds(&forget("ada"), "done erased=1");
    shop.set_up(&take_back("R-1", "A#1"));
    shop.fails(&visa(cart("bob", 1)), "limit_reached key_kind=card user_units=2");
}

fn a_place_moves_to_one_account(shop: &mut Shop) {
    shop.put_drop_of(1, QUICK_ROOM);
    shop.start_drop();
    shop.operator.done("PUT /v1/bans/eve {}");
    let guest = shop.succeeds(&join(DROP, "guest"), "joined");
    let to = |account| move_place(DROP, "guest", &guest["place"], account);
    let wish = |user, place| claim(DROP, user, place).with_items(&[("7", 1)]);
    shop.fails(&to("eve"), "banned");
    let of_guest = shop.wait_for(&wish("guest", &guest["place"]), "admitted");

    let moved = shop.succeeds(&to("ada"), "joined");
    assert_eq!(shop.succeeds(&to("ada"), "joined")["place"], moved["place"]);
    shop.fails(&to("bob"), "bad_place");
    let later = shop.succeeds(&join(DROP, "guest"), "joined");
    shop.succeeds(&move_place(DROP, "guest", &later["place"], "cy"), "joined");
    shop.fails(&to("cy"), "bad_place");
    shop.fails(&wish("guest", &guest["place"]), "bad_place");
    shop.fails(&wish("guest", &moved["place"]), "bad_place");
    let late = cart("guest", 1).with("ticket", &of_guest["ticket"]);
    shop.fails(&late, "bad_ticket fault=not_admitted");
    let admitted = shop.succeeds(&wish("ada", &moved["place"]), "admitted");
    shop.succeeds(&cart("ada", 1).with("ticket", &admitted["ticket"]), "reserved");
}
