//! One request makes the hold of a cart equal to its items.

use serde_json::json;
use sluice_testkit::ports::Port;
use sluice_testkit::ports::call::*;

use super::shop::{DROP, HOUR_MS, QUICK_ROOM, Shop};

on_each_port! {
    a_cart_is_held_changed_emptied_and_filled_again,
    a_refusal_never_spoils_the_next_attempt,
    an_expired_cart_gets_a_new_hold_and_the_old_one_ends_for_good,
    a_refused_login_leaves_the_hold_of_the_guest_untouched,
    a_late_copy_or_a_second_tab_cannot_undo_a_newer_cart,
    a_refusal_does_not_spend_the_ticket_of_a_visitor,
    bad_names_and_numbers_are_refused,
}

fn stock_up(shop: &mut Shop) {
    shop.set_up(&put_product("SHOE", 4).with("per_user_limit", 2));
    shop.set_up(&put_product("LACES", 9));
}

fn cart(items: &[(&str, u32)]) -> Call {
    hold_cart("C", "ada", items)
}

fn a_cart_is_held_changed_emptied_and_filled_again(shop: &mut Shop) {
    stock_up(shop);
    let first = cart(&[("SHOE", 1), ("NONE", 0)]).with("note", "gift");
    let held = shop.succeeds(&first, "reserved order=C#1 version=1 revision=1 repeated=0");
    shop.succeeds(&first, "reserved order=C#1 version=1 revision=1 repeated=1");
    let changed = shop.succeeds(&cart(&[("LACES", 2)]), "reserved order=C#1 version=2 revision=2");
    assert_eq!(changed["deadline_ms"], held["deadline_ms"]);
    shop.succeeds(&show_order("C#1"), "reserved !note");
    shop.succeeds(&show_product("SHOE"), "done held=0");

    shop.succeeds(&cart(&[("LACES", 0)]), "cancelled revision=3 repeated=0 !version");
    shop.succeeds(&cart(&[]), "cancelled order=C#2 revision=3 repeated=1");
    shop.succeeds(&show_product("LACES"), "done held=0");
    shop.succeeds(&first, "reserved order=C#2 version=1 revision=4 repeated=0");
}

fn a_refusal_never_spoils_the_next_attempt(shop: &mut Shop) {
    stock_up(shop);
    shop.set_up(&put_product("SET", 9));
    shop.set_up(&set_draws("SET", &[("LACES", 10)]));
    let both = cart(&[("SHOE", 1), ("SET", 1)]).with("revision", 1);
    let refused = shop.fails(&both, "insufficient drawn_product=LACES !order");
    assert_eq!(refused.list("failed_items")[0]["product"], "SET");
    shop.succeeds(&show_product("SHOE"), "done held=0");
    shop.set_up(&restock("D-1", "LACES", 1));
    shop.succeeds(&both, "reserved order=C#1 version=1 repeated=0");

    shop.fails(&cart(&[("SHOE", 3)]).with("revision", 2), "limit_reached limit=2");
    shop.fails(&cart(&[("NONE", 1)]).with("revision", 2), "unknown_product");
    shop.succeeds(&both, "reserved version=1 revision=1 repeated=1");
    shop.succeeds(&cart(&[("SHOE", 2)]).with("revision", 2), "reserved version=2 revision=2");
}

fn an_expired_cart_gets_a_new_hold_and_the_old_one_ends_for_good(shop: &mut Shop) {
    stock_up(shop);
    let shoe = cart(&[("SHOE", 2)]).with("revision", 1);
    shop.succeeds(&shoe.with("hold_ms", 1), "reserved order=C#1");
    shop.wait_for(&show_order("C#1"), "expired final=0");
    shop.succeeds(&shoe, "reserved order=C#2 repeated=0");
    shop.succeeds(&show_order("C#1"), "expired final=1");
    shop.succeeds(&show_product("SHOE"), "done held=2");
}

fn a_refused_login_leaves_the_hold_of_the_guest_untouched(shop: &mut Shop) {
    stock_up(shop);
    shop.hold("A", "ada", &[("SHOE", 2)]);
    shop.succeeds(&hold_cart("C", "guest", &[("SHOE", 2)]), "reserved");
    shop.fails(&cart(&[("SHOE", 1)]), "limit_reached limit=2 user_units=2");
    shop.succeeds(&show_order("C#1"), "reserved user=guest version=1");

    shop.hold("A", "ada", &[("SHOE", 1)]);
    shop.succeeds(&cart(&[("SHOE", 1)]), "reserved order=C#1 version=2 revision=2");
    shop.succeeds(&show_order("C#1"), "reserved user=ada");
    shop.succeeds(&show_product("SHOE"), "done held=2");
}

fn a_late_copy_or_a_second_tab_cannot_undo_a_newer_cart(shop: &mut Shop) {
    stock_up(shop);
    let edit = |revision: u64, units| cart(&[("LACES", units)]).with("revision", revision);
    shop.succeeds(&edit(1, 1), "reserved");
    shop.succeeds(&edit(2, 2), "reserved");
    shop.fails(&edit(1, 1), "changed revision=2");
    shop.fails(&edit(2, 3), "changed revision=2");
    shop.succeeds(&show_product("LACES"), "done held=2");

    // The other tab has the same items.
    shop.succeeds(&edit(3, 2), "reserved version=2 repeated=1");
    shop.succeeds(&edit(4, 0), "cancelled");
    shop.fails(&edit(3, 2), "changed revision=4");
    shop.succeeds(&show_product("LACES"), "done held=0");
}

fn a_refusal_does_not_spend_the_ticket_of_a_visitor(shop: &mut Shop) {
    shop.set_up(&put_product("LACES", 0).with("hold_ms", HOUR_MS));
    shop.put_drop_of(2, QUICK_ROOM);
    shop.start_drop();
    shop.operator.done("PUT /v1/bans/eve {}");
    let joined = shop.succeeds(&join(DROP, "guest"), "joined");
    let wish = claim(DROP, "guest", &joined["place"]).with_items(&[("7", 1)]);
    let admitted = shop.wait_for(&wish, "admitted");
    let of = |user| hold_cart(user, user, &[("7", 1)]).with("ticket", &admitted["ticket"]);

    shop.fails(&cart(&[("7", 1)]), "bad_ticket fault=missing");
    shop.fails(&of("eve"), "banned");
    shop.fails(&of("bob").with_items(&[("7", 1), ("LACES", 1)]), "insufficient");
    shop.succeeds(&of("ada"), "reserved repeated=0");
    shop.succeeds(&of("ada"), "reserved repeated=1");
    shop.fails(&of("bob"), "bad_ticket fault=not_admitted");
}

fn bad_names_and_numbers_are_refused(shop: &mut Shop) {
    stock_up(shop);
    let laces = cart(&[("LACES", 1)]);
    for (field, value) in [
        ("cart", json!("")),
        ("cart", json!("ü".repeat(62))),
        ("cart", json!("a\0b")),
        ("revision", json!(0)),
        ("hold_ms", json!(0)),
    ] {
        shop.fails(&laces.with(field, value).malformed(), "invalid");
    }
    shop.fails(&cart(&[("LACES", 1); 101]).malformed(), "invalid");
    for name in ["7", "a/b#1", "JSON", &"ü".repeat(61)] {
        shop.succeeds(&laces.with("cart", name), &format!("reserved order={name}#1"));
    }
}
