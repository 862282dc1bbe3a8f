//! Limits for each card or address, limits that renew, and customers who are forgotten.

use serde_json::json;
use sluice_client::BuyerKey;
use sluice_testkit::ports::call::*;
use sluice_testkit::ports::{Port, repeat_until};

use super::shop::{SALE, Shop, new_id, put_quick_line};

on_each_port! {
    a_second_account_does_not_beat_the_limit_of_a_card,
    an_address_counts_through_changes_and_returns,
    a_required_key_a_banned_one_and_another_secret_are_refused,
    a_limit_renews_with_each_period,
    units_that_an_exchange_adds_need_the_keys_of_their_sale,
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

fn open_sale(shop: &mut Shop, limit: &Call) {
    shop.put_sale_of(100);
    shop.set_up(limit);
    shop.open_sale();
}

fn a_second_account_does_not_beat_the_limit_of_a_card(shop: &mut Shop) {
    open_sale(shop, &set_key_limit(SALE, "card", 2));
    let pay = |id, card| with_key(&confirm(id), "card", card);
    shop.succeeds(&reserve("A-1", "7", "ada", 2), "reserved");
    shop.succeeds(&reserve("B-1", "7", "bob", 1), "reserved");
    shop.succeeds(&pay("A-1", "visa"), "confirmed");
    shop.fails(&pay("B-1", "visa"), "limit_reached key_kind=card limit=2");
    shop.succeeds(&show("B-1"), "reserved");

    // The shop has voided the authorisation, so a late copy of the confirm must sell nothing.
    shop.set_up(&take_back("R-1", "A-1"));
    shop.fails(&pay("B-1", "visa"), "limit_reached key_kind=card");
    shop.succeeds(&pay("B-1", "amex"), "confirmed");
    shop.succeeds(&reserve("C-1", "7", "cy", 1), "reserved");
    shop.succeeds(&pay("C-1", "amex"), "confirmed");
    let shared = shop.operator.done(&format!("GET /v1/users/{}/reservations", key("card", "amex")));
    assert_eq!(shared["reservations"].as_array().unwrap().len(), 2, "{shared}");
}

fn an_address_counts_through_changes_and_returns(shop: &mut Shop) {
    open_sale(shop, &set_key_limit(SALE, "address", 3));
    let at_home = |call: Call| with_key(&call, "address", "1 main st");
    shop.succeeds(&at_home(basket("A-1", "ada", &[("7", 2)])), "reserved");
    let refused = "limit_reached key_kind=address limit=3 user_units=2";
    shop.fails(&at_home(reserve("B-1", "7", "bob", 2)), refused);
    shop.fails(&at_home(reserve("B-2", "7", "bob", 2).unmarked()), refused);
    shop.fails(&change("A-1", "ada", 2, &[("7", 4)]), "limit_reached key_kind=address");
    shop.succeeds(&change("A-1", "ada", 3, &[("7", 1)]), "reserved");
    shop.succeeds(&at_home(reserve("B-3", "7", "bob", 2)), "reserved");
    shop.succeeds(&cancel("B-3"), "cancelled");
    shop.succeeds(&confirm("A-1"), "confirmed");
    shop.set_up(&take_back("R-1", "A-1").with("keep_limit", true));
    shop.fails(&at_home(reserve("C-1", "7", "cy", 3)), "limit_reached user_units=1");
    shop.succeeds(&with_key(&reserve("C-2", "7", "cy", 3), "address", "2 main st"), "reserved");
}

fn a_required_key_a_banned_one_and_another_secret_are_refused(shop: &mut Shop) {
    open_sale(shop, &set_key_limit(SALE, "card", 9).with("required", true));
    shop.operator.done(&format!("PUT /v1/bans/{} {{}}", key("card", "stolen")));
    let at_once = basket("B-1", "bob", &[("7", 1)]).with("confirm", true);
    shop.fails(&at_once, "key_missing key_kind=card");
    shop.succeeds(&with_key(&at_once, "card", "visa"), "confirmed");

    shop.succeeds(&reserve("A-1", "7", "ada", 1), "reserved");
    shop.fails(&confirm("A-1"), "key_missing key_kind=card");
    shop.fails(&with_key(&confirm("A-1"), "card", "stolen"), "banned key_kind=card");
    let stolen = with_key(&reserve("E-1", "7", "eve", 1).unmarked(), "card", "stolen");
    shop.fails(&stolen, "banned key_kind=card");

    let other = BuyerKey::new(b"the secret of the staging shop", "card", "visa").unwrap();
    let pay = confirm("A-1").with("keys", json!([other.to_string()]));
    let ban = shop.operator.send(&format!("PUT /v1/bans/{other} {{}}"));
    assert!(format!("{ban:?}").contains("secret_changed"), "{ban:?}");
    let secret_id = format!("{:08x}", other.secret_id());
    shop.fails(&pay, &format!("secret_changed secret_id={secret_id} known_secret_id"));
    shop.set_up(&set_key_limit(SALE, "card", 9).with("secret_id", secret_id));
    shop.succeeds(&pay, "confirmed");
}

fn a_limit_renews_with_each_period(shop: &mut Shop) {
    open_sale(shop, &set_key_limit(SALE, "user", 2).with("renews", "1s"));
    shop.fails(&reserve("A-0", "7", "ada", 3), "limit_reached key_kind=user limit=2");
    let mut purchases = Vec::new();
    while purchases.len() < 2 {
        let reply = shop.send(&reserve(&new_id(), "7", "ada", 2));
        match reply.is_success {
            true => purchases.push(reply.number("deadline_ms") / 1000),
            false => reply.assert_has("limit_reached key_kind=user user_units=2"),
        }
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
    assert_ne!(purchases[0], purchases[1]);
}

fn units_that_an_exchange_adds_need_the_keys_of_their_sale(shop: &mut Shop) {
    shop.put_sale_of(100);
    shop.open_sale();
    shop.set_up(&put_product("SOCKS", 9));
    for (id, product) in [("A-1", "SOCKS"), ("B-1", "SOCKS"), ("C-1", "7")] {
        shop.succeeds(&basket(id, id, &[(product, 1)]).with("confirm", true), "confirmed");
    }
    shop.set_up(&set_key_limit(SALE, "card", 1).with("required", true));

    let for_pair = |id, order| exchange(id, order, &[("7", 1)]);
    shop.fails(&for_pair("X-1", "A-1"), "key_missing key_kind=card");
    shop.set_up(&with_key(&for_pair("X-1", "A-1"), "card", "visa"));
    shop.fails(&with_key(&for_pair("X-2", "B-1"), "card", "visa"), "limit_reached key_kind=card");
    shop.fails(&exchange("X-3", "X-1", &[("7", 2)]), "limit_reached key_kind=card");
    let other = BuyerKey::new(b"the secret of the staging shop", "card", "visa").unwrap();
    shop.fails(&for_pair("X-4", "B-1").with("keys", json!([other.to_string()])), "secret_changed");

    shop.set_up(&for_pair("X-5", "C-1"));
    shop.set_up(&transfer("T-1", "X-5", "dan"));
    shop.fails(&exchange("X-6", "T-1", &[("7", 2)]), "key_missing");
}

fn units_that_an_exchange_adds_count_in_the_present_period(shop: &mut Shop) {
    open_sale(shop, &set_key_limit(SALE, "user", 2).with("renews", "1s"));
    // The second of a purchase is its period.
    let buy_one = |shop: &mut Shop| {
        let id = new_id();
        let reply = shop.send(&reserve(&id, "7", "ada", 1));
        reply.is_success.then(|| (id, reply.number("deadline_ms") / 1000))
    };
    let mut last = None;
    let full_period = loop {
        let next = buy_one(shop);
        if let (Some((id, second)), Some((_, next_second))) = (last, &next)
            && second == *next_second
        {
            break id;
        }
        last = next;
    };
    shop.succeeds(&confirm(&full_period), "confirmed");
    let grow = || shop.send(&exchange(&new_id(), &full_period, &[("7", 2)]));
    repeat_until(grow, |reply| reply.has("done"));
}

fn a_forgotten_customer_has_no_name_but_keeps_the_units(shop: &mut Shop) {
    open_sale(shop, &set_key_limit(SALE, "card", 2));
    shop.set_up(&set_sale_limit(SALE, 2));
    let order = basket("A-1", "ada@example.org", &[("7", 2)]).with("note", "3rd floor");
    let order = with_key(&order.with("confirm", true), "card", "visa");
    shop.succeeds(&order, "confirmed");
    shop.succeeds(&show("A-1"), "confirmed user=ada@example.org note keys");

    let nobody = shop.succeeds(&forget("Ada@example.org"), "done erased=0");
    assert!(nobody["detail"].starts_with("Nobody matched"), "{nobody:?}");
    shop.succeeds(&forget("ada@example.org"), "done erased=1");
    let shown = shop.succeeds(&show("A-1"), "confirmed quantity=2 !note !keys");
    assert!(shown["user"].parse::<u64>().is_ok(), "{shown:?}");
    shop.succeeds(&forget("ada@example.org"), "done erased=0");
    shop.succeeds(&order, "confirmed repeated=1");
    shop.succeeds(&show_product("7"), "done free=98 sold=2");
    shop.fails(&reserve("A-2", "7", "ada@example.org", 1).unmarked(), "limit_reached");
    shop.set_up(&take_back("R-1", "A-1").with("user", "ada@example.org"));
    shop.succeeds(&show_product("7"), "done free=100 sold=0");
}

fn a_limit_can_keep_the_count_of_a_forgotten_customer(shop: &mut Shop) {
    open_sale(
        shop,
        &set_key_limit(SALE, "card", 2).with("keep_count", true).with("required", true),
    );
    let visa = |call: Call| with_key(&call, "card", "visa");
    shop.succeeds(&visa(basket("A-1", "ada", &[("7", 1)]).with("confirm", true)), "confirmed");
    shop.succeeds(&visa(reserve("A-2", "7", "ada", 1)), "reserved");
    shop.succeeds(&forget("ada"), "done erased=2");
    let linked = shop.operator.done(&format!("GET /v1/users/{}/reservations", key("card", "visa")));
    assert_eq!(linked["reservations"], json!([]));
    shop.fails(&visa(reserve("B-1", "7", "bob", 2)), "limit_reached key_kind=card user_units=1");

    shop.fails(&confirm("A-2"), "key_missing");
    shop.succeeds(&visa(confirm("A-2")), "confirmed");
    shop.succeeds(&forget("ada"), "done erased=1");
    shop.set_up(&take_back("R-1", "A-1"));
    shop.fails(&visa(reserve("B-2", "7", "bob", 1)), "limit_reached key_kind=card user_units=2");
}

fn a_place_moves_to_one_account(shop: &mut Shop) {
    shop.put_sale_of(1);
    shop.open_sale();
    shop.set_up(&put_quick_line());
    shop.operator.done("PUT /v1/bans/eve {}");
    let guest = shop.succeeds(&join(SALE, "guest"), "joined");
    let to = |account| move_place(SALE, "guest", &guest["place"], account);
    let wish = |user, place| claim(SALE, user, place).with_items(&[("7", 1)]);
    shop.fails(&to("eve"), "banned");
    let of_guest = shop.wait_for(&wish("guest", &guest["place"]), "admitted");

    let moved = shop.succeeds(&to("ada"), "joined");
    assert_eq!(shop.succeeds(&to("ada"), "joined")["place"], moved["place"]);
    shop.fails(&to("bob"), "bad_place");
    let later = shop.succeeds(&join(SALE, "guest"), "joined");
    shop.succeeds(&move_place(SALE, "guest", &later["place"], "cy"), "joined");
    shop.fails(&to("cy"), "bad_place");
    shop.fails(&wish("guest", &guest["place"]), "bad_place");
    shop.fails(&wish("guest", &moved["place"]), "bad_place");
    let late = reserve("G-1", "7", "guest", 1).with("ticket", &of_guest["ticket"]);
    shop.fails(&late, "bad_ticket fault=not_admitted");
    let admitted = shop.succeeds(&wish("ada", &moved["place"]), "admitted");
    shop.succeeds(&reserve("A-1", "7", "ada", 1).with("ticket", &admitted["ticket"]), "reserved");
}
