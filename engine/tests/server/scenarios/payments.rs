//! A cart is one purchase, and one request settles each of its payments.

use serde_json::json;
use sluice_testkit::buying;
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::{DROP, Shop};

on_each_port! {
    a_cart_sells_once_and_comes_back_once,
    a_payment_buys_its_own_goods_or_gets_a_cause,
    a_refusal_has_a_sentence_and_a_refused_card_can_be_replaced,
    a_bad_request_decides_nothing,
    a_payment_follows_an_exchange_and_can_fail_after_its_sale,
}

fn purchase(cart: &str, items: &[(&str, u32)]) -> Call {
    hold_cart(cart, "ada", items)
}

fn a_cart_sells_once_and_comes_back_once(shop: &mut Shop) {
    shop.set_up(&put_product("SHOE", 4));
    shop.operator.done("PUT /v1/groups/orders");
    shop.succeeds(&show_cart("C"), "not_held items=[] !order");
    let hold = purchase("C", &[("SHOE", 2)]).with("note", "gift");
    let held = shop.succeeds(&hold, "reserved order=C#1 repeated=0 !message");
    let reference = &held["reference"];
    shop.succeeds(&hold, &format!("reserved repeated=1 reference={reference}"));
    let kept_ms = shop.succeeds(&announce_payment(reference), "reserved").number("deadline_ms");
    assert!(kept_ms > held.number("deadline_ms"));
    let shown = format!("reference={reference} order=C#1 user=ada note=gift");
    shop.succeeds(&show_cart("C"), &format!("reserved {shown} deadline_ms={kept_ms} !payment"));

    shop.succeeds(&settle(reference, "pi_1"), "sold order=C#1 repeated=0 message");
    shop.succeeds(&settle(reference, "pi_1"), "sold order=C#1 repeated=1 !returned");
    shop.fails(&settle(reference, "pi_2"), "refund cause=paid_twice repeated=0 message !order");
    shop.fails(&settle(reference, "pi_2"), "refund cause=paid_twice repeated=1");
    shop.succeeds(&show_order("C#1"), &format!("confirmed reference={reference} payment=pi_1"));

    let one = return_purchase("R-1", reference).with_items(&[("SHOE", 1)]);
    shop.succeeds(&one, "done repeated=0");
    shop.succeeds(&one, "done repeated=1");
    shop.succeeds(&settle(reference, "pi_1"), "sold order=C#1 returned=1 returnable=1");
    let paid = shop.succeeds(&show_cart("C"), &format!("paid {shown} payment=pi_1"));
    assert_eq!(paid.list("items")[0]["returned"], "1");
    shop.succeeds(&return_purchase("R-2", reference).with("write_off", true), "done");
    shop.fails(&one.with("id", "R-3"), "not_sold message");
    for closed in [hold, purchase("C", &[]), announce_payment(reference)] {
        shop.fails(&closed, "paid message !reference");
    }
    shop.succeeds(&show_product("SHOE"), "done free=3 held=0 sold=0");

    let batch = shop.operator.done("POST /v1/groups/orders/members/1/poll");
    let events = batch["events"].as_array().unwrap().iter();
    let own = events.filter(|it| it["reference"] == reference && it["kind"] != "restocked");
    let own: Vec<_> = own.map(|it| json!([it["kind"], it["payment"], it["refund"]])).collect();
    let expected = json!([
        ["reserved", null, null],
        ["extended", null, null],
        ["confirmed", "pi_1", null],
        ["terms_changed", "pi_2", "paid_twice"],
        ["returned", "pi_1", null],
        ["returned", "pi_1", null],
    ]);
    assert_eq!(json!(own), expected);
}

fn a_payment_buys_its_own_goods_or_gets_a_cause(shop: &mut Shop) {
    shop.set_up(&put_product("SHOE", 1));
    shop.set_up(&put_product("LACES", 9));
    let laces = shop.hold("A", "ada", &[("LACES", 1)]);
    shop.hold("A", "ada", &[("SHOE", 1)]);
    shop.succeeds(&settle(&laces, "1"), "sold");
    assert_eq!(shop.succeeds(&show_cart("A"), "paid").list("items")[0]["product"], "LACES");

    let released = shop.hold("B", "ada", &[("SHOE", 1)]);
    shop.succeeds(&purchase("B", &[]), "cancelled !reference");
    shop.succeeds(&show_order("B#1"), "cancelled cause=released");
    shop.succeeds(&show_cart("B"), "not_held !reference");
    shop.fails(&announce_payment(&released).with("slow", true), "not_held message");
    let cancelled = shop.hold("C", "ada", &[("SHOE", 1)]);
    shop.fails(&settle(&released, "2"), "refund cause=sold_out");
    shop.succeeds(&cancel("C#1"), "cancelled");
    shop.fails(&settle(&cancelled, "3").with("anew", true), "refund cause=cancelled");

    let confirmed = shop.hold("D", "ada", &[("SHOE", 1)]);
    let by_staff = buying::call(&shop.server.url(), async |it| it.confirm_order("D#1").await);
    assert!(by_staff.unwrap().is_confirmed());
    shop.fails(&settle(&confirmed, "4"), "unknown cause=sold_without_id message");
}

fn a_refusal_has_a_sentence_and_a_refused_card_can_be_replaced(shop: &mut Shop) {
    shop.put_drop_of(3, "key_limits.card = { limit = 1, required = true }");
    let hold = purchase("A", &[("7", 1)]);
    shop.fails(&hold, "not_open message !opens_ms !opens_in_ms");
    shop.start_drop();
    shop.fails(&purchase("A", &[("7", 4)]), "insufficient free=3 message !reference");
    let [first, second] = ["A", "B"].map(|cart| shop.hold(cart, "ada", &[("7", 1)]));
    let card = |number: u8| json!([format!("card:0000000a-{number:016x}")]);
    shop.fails(&settle(&first, "1"), "key_missing key_kind=card");
    shop.succeeds(&settle(&first, "1").with("keys", card(1)), "sold");
    shop.fails(&settle(&second, "2").with("keys", card(1)), "refund cause=limit_reached");
    let third = shop.hold("B", "ada", &[("7", 1)]);
    assert_ne!(third, second);

    shop.operator.done(&format!("POST /v1/drops/{DROP}/pause"));
    let paused = shop.fails(&hold.with("cart", "C"), "not_open paused=1 !opens_ms");
    assert!(paused["message"].contains("paused"), "{paused:?}");
    shop.succeeds(&settle(&third, "3").with("keys", card(2)), "sold");
}

fn a_bad_request_decides_nothing(shop: &mut Shop) {
    shop.set_up(&put_product("SHOE", 1));
    let name = r#"a"b\ü"#;
    let reference = shop.hold(name, "ada", &[("SHOE", 1)]);
    for damaged in [&reference[1..], &reference.to_lowercase(), ""] {
        for call in [settle(damaged, "1"), announce_payment(damaged), return_purchase("R", damaged)]
        {
            shop.fails(&call.malformed(), "invalid");
        }
    }
    for payment in ["", "a\0b", &"ü".repeat(101)] {
        shop.fails(&settle(&reference, payment).malformed(), "invalid");
    }
    shop.fails(&show_cart(&"c".repeat(123)).malformed(), "invalid");
    shop.fails(&return_purchase("R", &reference), "unknown_reservation message");
    shop.succeeds(&show_cart(name), &format!("reserved reference={reference}"));
    let longest = settle(&reference, &"ü".repeat(100));
    shop.succeeds(&longest, &format!("sold order={name}#1 repeated=0"));
}

fn a_payment_follows_an_exchange_and_can_fail_after_its_sale(shop: &mut Shop) {
    shop.set_up(&put_product("SHOE-42", 1));
    shop.set_up(&put_product("SHOE-43", 1));
    let reference = &shop.hold("C", "ada", &[("SHOE-42", 1)]);
    shop.succeeds(&settle(reference, "pi_1"), "sold");
    shop.succeeds(&exchange("X", "C#1", &[("SHOE-43", 1)]), "done");
    shop.succeeds(&settle(reference, "pi_1"), "sold order=C#1 !returned");
    let paid = shop.succeeds(&show_cart("C"), &format!("paid reference={reference} payment=pi_1"));
    assert_eq!(paid.list("items")[1]["product"], "SHOE-43");

    let failure = |payment| return_purchase("R", reference).with("failed_payment", payment);
    shop.fails(&failure("pi_2"), "unknown_reservation");
    shop.succeeds(&failure("pi_1"), "done repeated=0");
    shop.succeeds(&failure("pi_1"), "done repeated=1");
    let repeat = shop.fails(&settle(reference, "pi_1"), "failed returned=1 cause=payment_failed");
    assert!(repeat["message"].contains("has failed"));
    shop.succeeds(&show_cart("C"), "not_held");
    shop.succeeds(&show_product("SHOE-43"), "done free=1 sold=0");
    let again = &shop.hold("C", "ada", &[("SHOE-42", 1)]);
    shop.fails(&settle(again, "pi_1"), "failed returned=1 cause=payment_failed");
    shop.succeeds(&settle(again, "pi_2"), "sold order=C#2 repeated=0");
}
