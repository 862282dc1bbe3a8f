//! No late request, second payment or login costs a buyer her money or her order.

use serde_json::json;
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::Shop;

on_each_port! {
    the_refund_of_a_second_payment_leaves_the_order_alone,
    a_failed_payment_is_neither_a_sale_nor_a_return,
    a_payment_buys_for_the_user_of_its_reference,
    a_ban_ends_what_is_unpaid,
    a_late_copy_undoes_no_later_request,
    a_call_with_a_tag_counts_once_towards_the_rate_of_its_user,
    a_refusal_names_the_unpaid_cart_in_its_way,
}

fn hold_shoe(shop: &mut Shop, cart: &str, user: &str) -> String {
    shop.hold(cart, user, &[("SHOE", 1)])
}

/// Learns the tag of a cart that has one, and returns the request that was accepted.
fn send_with_tag(shop: &mut Shop, call: &Call, expected: &str) -> Call {
    let tag = shop.fails(&call.with("tag", 0), "changed tag").number("tag");
    let accepted = call.with("tag", tag);
    shop.succeeds(&accepted, expected);
    accepted
}

fn the_refund_of_a_second_payment_leaves_the_order_alone(shop: &mut Shop) {
    shop.set_up(&put_product("SHOE", 1));
    let reference = &hold_shoe(shop, "C", "ada");
    shop.succeeds(&settle(reference, "pi_1"), "sold");
    shop.fails(&settle(reference, "pi_2"), "refund cause=paid_twice");

    let refund_of = |payment| return_purchase("R", reference).with("payment", payment);
    shop.fails(&refund_of("pi_2"), "unknown_reservation");
    shop.succeeds(&show_order("C#1"), "confirmed payment_state=sold");
    shop.succeeds(&show_product("SHOE"), "done free=0 sold=1");

    shop.succeeds(&refund_of("pi_1"), "done repeated=0");
    shop.succeeds(&refund_of("pi_1"), "done repeated=1");
    shop.fails(&refund_of("pi_2"), "unknown_reservation");
    shop.fails(&settle(reference, "pi_1"), "returned order=C#1 returned=1 !cause");
    shop.succeeds(&show_order("C#1"), "confirmed payment_state=returned");
}

fn a_failed_payment_is_neither_a_sale_nor_a_return(shop: &mut Shop) {
    shop.set_up(&put_product("SHOE", 2));
    shop.operator.done("PUT /v1/groups/orders");
    let [failed, returned] = ["F", "R"].map(|cart| hold_shoe(shop, cart, cart));
    shop.succeeds(&settle(&failed, "pi_1"), "sold");
    shop.succeeds(&settle(&returned, "pi_2"), "sold");
    shop.fails(&return_purchase("payment-failed:mine", &returned), "invalid");
    shop.succeeds(&return_purchase("back", &returned), "done");
    shop.set_up(&seal("SHOE"));
    shop.succeeds(&return_purchase("x", &failed).with("failed_payment", "pi_1"), "done");

    shop.fails(&settle(&failed, "pi_1"), "failed cause=payment_failed");
    shop.succeeds(&show_order("F#1"), "confirmed payment=pi_1 payment_state=failed");
    let batch = shop.operator.done("POST /v1/groups/orders/members/1/poll");
    let returns = batch["events"].as_array().unwrap().iter().filter(|it| it["kind"] == "returned");
    let returns: Vec<_> = returns.map(|it| json!([it["payment"], it["cause"]])).collect();
    assert_eq!(json!(returns), json!([["pi_2", null], ["pi_1", "payment_failed"]]));
}

fn a_payment_buys_for_the_user_of_its_reference(shop: &mut Shop) {
    shop.set_up(&put_product("SHOE", 1));
    let hers = &hold_shoe(shop, "C", "ada");
    shop.succeeds(&announce_payment(hers), "reserved");
    let his = &hold_shoe(shop, "C", "bob");
    shop.succeeds(&settle(hers, "pi_ada"), "sold");
    shop.succeeds(&show_cart("C"), "paid user=ada payment=pi_ada");
    shop.fails(&settle(his, "pi_bob"), "refund cause=paid_twice");
    shop.succeeds(&show_product("SHOE"), "done held=0 sold=1");
}

fn a_ban_ends_what_is_unpaid(shop: &mut Shop) {
    shop.set_up(&put_product("SHOE", 9));
    let [held, ended] = ["A", "B"].map(|cart| hold_shoe(shop, cart, "eve"));
    shop.succeeds(&hold_cart("B", "eve", &[]), "cancelled");
    let of_guest = hold_shoe(shop, "C", "guest");
    hold_shoe(shop, "C", "eve");
    shop.operator.done("PUT /v1/bans/eve");
    shop.fails(&settle(&held, "1"), "refund cause=cancelled");
    shop.fails(&settle(&ended, "2"), "refund cause=banned");
    shop.fails(&settle(&of_guest, "3"), "refund");
    shop.succeeds(&show_product("SHOE"), "done held=0 sold=0");
}

fn a_late_copy_undoes_no_later_request(shop: &mut Shop) {
    shop.set_up(&put_product("S42", 1));
    shop.set_up(&put_product("S43", 1));
    let sized = |product| hold_cart("C", "ada", &[(product, 1)]);
    let first = sized("S42").with("tag", 0);
    shop.succeeds(&first, "reserved repeated=0");
    shop.succeeds(&first, "reserved repeated=1");
    let second = send_with_tag(shop, &sized("S43"), "reserved");
    shop.fails(&first, "changed tag");
    shop.succeeds(&show_product("S43"), "done held=1");

    let release = send_with_tag(shop, &hold_cart("C", "ada", &[]), "cancelled");
    for copy in [&first, &second] {
        shop.fails(copy, "changed tag");
    }
    send_with_tag(shop, &sized("S42"), "reserved");
    shop.fails(&release, "changed tag");
    shop.succeeds(&show_cart("C"), "reserved");

    // This release has overtaken the first hold of its cart.
    shop.succeeds(&hold_cart("D", "bob", &[]).with("tag", 0), "cancelled");
    shop.fails(&hold_cart("D", "bob", &[("S43", 1)]).with("tag", 0), "changed tag");
}

fn a_call_with_a_tag_counts_once_towards_the_rate_of_its_user(shop: &mut Shop) {
    shop.put_drop("user_rate = '1/h, burst 2'\nproducts.SHOE.stock = 9");
    shop.start_drop();
    let pairs = |units| hold_cart("C", "ada", &[("SHOE", units)]);
    shop.succeeds(&pairs(1).with("tag", 0), "reserved");
    send_with_tag(shop, &pairs(2), "reserved");
    shop.fails(&pairs(3).with("tag", 0), "limited scope=user");
}

fn a_refusal_names_the_unpaid_cart_in_its_way(shop: &mut Shop) {
    shop.set_up(&put_product("SHOE", 9).with("per_user_limit", 1));
    let reference = hold_shoe(shop, "laptop", "ada");
    let on_phone = hold_cart("phone", "ada", &[("SHOE", 1)]);
    let unpaid = shop.fails(&on_phone, "limit_reached unpaid_cart=laptop");
    assert!(unpaid["message"].contains("not paid"), "{unpaid:?}");
    shop.fails(&hold_cart("phone", "ada", &[("SHOE", 2)]), "limit_reached !unpaid_cart");

    shop.succeeds(&settle(&reference, "1"), "sold");
    let paid = shop.fails(&on_phone, "limit_reached !unpaid_cart");
    assert_ne!(paid["message"], unpaid["message"]);
}
