//! A kettle sells all year, and a drop offers some of its units as a deal.

use serde_json::{Value, json};
use sluice_testkit::ports::call::*;
use sluice_testkit::ports::{Port, Reply, repeat_until};

use super::shop::{HOUR_MS, Shop, apply_drop, now_ms, opens_at};

on_each_port! {
    each_item_says_whether_it_has_the_deal,
    the_file_decides_whether_a_taken_quota_stops_usual_orders,
    a_quota_is_kept_back_until_its_drop_ends,
    the_room_and_the_pause_concern_only_items_that_ask,
}

/// Gives the drop `deal` this start and these further keys.
pub fn apply(shop: &Shop, opens_ms: u64, keys: &str) {
    apply_drop(&shop.operator, "deal", &format!("{}\n{keys}", opens_at(opens_ms)));
}

pub fn last_hour_ms() -> u64 {
    (now_ms() / HOUR_MS - 1) * HOUR_MS
}

/// The cart has the name of its user.
fn kettles(user: &str, units: u32) -> Call {
    hold_cart(user, user, &[("KETTLE", units)])
}

#[track_caller]
fn assert_usual(shop: &mut Shop, user: &str, units: u32) {
    let held = shop.succeeds(&kettles(user, units), "reserved !room !wait_path !turn_ends_ms");
    assert_eq!(held.list("items"), json!([{ "product": "KETTLE", "quantity": units }]));
}

#[track_caller]
fn assert_binds(shop: &mut Shop, call: &Call, binds: &str) -> Reply {
    let refused = shop.fails(call, "insufficient message !items !room !wait_path");
    assert_eq!(refused.list("failed_items")[0]["binds"], binds, "{refused:?}");
    refused
}

/// The read may be older than the last answer.
#[track_caller]
fn wait_for_deal(shop: &mut Shop, field: &str, value: impl Into<Value>) -> Value {
    let value = value.into();
    let read = || shop.send(&show_available("KETTLE"));
    repeat_until(read, |it| it.has("done deal") && it.list("deal")[field] == value).list("deal")
}

fn each_item_says_whether_it_has_the_deal(shop: &mut Shop) {
    shop.set_up(&put_product("KETTLE", 100));
    shop.set_up(&put_product("7", 5));
    assert_usual(shop, "early", 40);
    shop.fails(&kettles("ada", 1).with_deal(0), "closed");
    let slot_ms = last_hour_ms();
    apply(shop, slot_ms, "slots = ['every 9h for 4h']\nproducts.KETTLE = { quota = 2, limit = 1 }");
    assert_usual(shop, "early", 40);
    shop.fails(&kettles("early", 40).with_deal(0), "limit_reached limit=1");

    let cart =
        kettles("ada", 1).with_items(&[("NONE", 0), ("7", 2), ("KETTLE", 1)]).with("revision", 5);
    let [slot, closes, next] = [0, 4, 9].map(|hours| (slot_ms + hours * HOUR_MS).to_string());
    let items = json!([
        { "product": "7", "quantity": 2 },
        { "product": "KETTLE", "quantity": 1, "drop": "deal", "slot_ms": slot, "trial": false },
    ]);
    assert_eq!(shop.succeeds(&cart.with_deal(2), "reserved").list("items"), items);
    shop.fails(&kettles("ada", 3).with("revision", 4), "changed !items");
    let deal = json!({
        "drop": "deal", "slot_ms": slot, "left": "1", "held": "1", "quota": "2", "limit": 1,
        "opens_ms": slot, "closes_ms": closes, "next_slot_ms": next,
        "open": true, "paused": false, "usual_orders": false, "needs_ticket": false,
    });
    assert_eq!(wait_for_deal(shop, "left", "1"), deal);

    shop.end_drop("deal");
    assert_usual(shop, "late", 9);
    let refused = shop.fails(&kettles("bob", 1).with_deal(0), "closed");
    assert_eq!(&refused["message"], "This deal is no longer offered.");
    let held = shop.succeeds(&cart.with_deal(2), "reserved repeated=1");
    assert_eq!(held.list("items"), items);
    shop.succeeds(&settle(&held["reference"], "pay-1"), "sold");
    let shown = shop.succeeds(&show_cart("ada"), "paid").list("items");
    assert!(
        shown[0]["drop"].is_null() && shown[1]["drop"] == "deal" && shown[1]["slot_ms"] == slot
    );
    shop.wait_for(&show_available("KETTLE"), "done available=50 !deal");
}

fn the_file_decides_whether_a_taken_quota_stops_usual_orders(shop: &mut Shop) {
    shop.set_up(&put_product("KETTLE", 100));
    let opens_ms = last_hour_ms();
    apply(shop, opens_ms, "products.KETTLE.quota = 2");
    let held = shop.succeeds(&kettles("ada", 2), "reserved");
    assert_eq!(held.list("items")[0]["drop"], "deal");
    shop.succeeds(&settle(&held["reference"], "pay-1"), "sold");
    assert!(assert_binds(shop, &kettles("bob", 1), "quota")["detail"].contains("higher quota"));

    apply(shop, opens_ms, "usual_orders = true\nproducts.KETTLE.quota = 2");
    let asking = kettles("cy", 1).with_deal(0);
    assert!(assert_binds(shop, &asking, "quota")["message"].contains("the deal on KETTLE"));
    shop.wait_for(&show_available("KETTLE"), "done available=98 !drop");
    wait_for_deal(shop, "left", "0");
    assert_usual(shop, "bob", 90);

    apply(shop, opens_ms, "usual_orders = true\nquota = 3\nproducts.KETTLE.quota = 9");
    shop.succeeds(&asking, "reserved");
    assert_binds(shop, &kettles("di", 1).with_deal(0), "shared_quota");
    assert_binds(shop, &kettles("di", 8), "stock");
}

fn a_quota_is_kept_back_until_its_drop_ends(shop: &mut Shop) {
    shop.set_up(&put_product("KETTLE", 30));
    let opens_ms = last_hour_ms() + 24 * HOUR_MS;
    apply(shop, opens_ms, "usual_orders = true\nkeep_back = true\nproducts.KETTLE.quota = 10");
    assert_binds(shop, &kettles("ada", 28), "kept").assert_has("insufficient free=20");
    assert_usual(shop, "ada", 20);
    assert!(assert_binds(shop, &kettles("bob", 1), "kept")["message"].contains("kept for a deal"));
    let asking = kettles("cy", 4).with_deal(0);
    let early = shop.fails(&asking, &format!("not_open opens_ms={opens_ms}"));
    assert_eq!(&early["message"], "The deal has not started yet.");
    shop.wait_for(&show_available("KETTLE"), "done available=0 state=open");
    assert_eq!(wait_for_deal(shop, "open", false)["left"], "10");

    apply(
        shop,
        last_hour_ms(),
        "usual_orders = true\nkeep_back = true\nproducts.KETTLE.quota = 10",
    );
    shop.succeeds(&kettles("cy", 10).with_deal(0), "reserved");
    shop.succeeds(&asking, "reserved");
    assert_binds(shop, &kettles("bob", 1), "kept");
    shop.end_drop("deal");
    assert_usual(shop, "bob", 6);
}

fn the_room_and_the_pause_concern_only_items_that_ask(shop: &mut Shop) {
    shop.set_up(&put_product("KETTLE", 9));
    let room = "waiting_room = { wave = '500ms', ticket_time = '1h', turn = '10m' }";
    apply(shop, last_hour_ms(), &format!("usual_orders = true\nproducts.KETTLE.quota = 3\n{room}"));
    assert_eq!(wait_for_deal(shop, "room", "deal")["turn_ms"], 600_000);
    shop.succeeds(&show_available("KETTLE"), "done available=6 !room !turn_ms");
    assert_usual(shop, "ada", 1);
    assert_binds(shop, &kettles("ada", 7), "kept");
    let asking = kettles("bob", 1).with_deal(0);
    shop.fails(&asking, "bad_ticket room=deal wait_path=/_sluice/rooms/deal/wait");
    let joined = shop.succeeds(&join("deal", "bob"), "joined");
    let ticket = &shop.wait_for_ticket(&claim("deal", "bob", &joined["place"]))["ticket"];
    shop.succeeds(&kettles("bob", 2).with("ticket", ticket), "reserved !turn_ends_ms");
    let held = shop.succeeds(&asking.with("ticket", ticket), "reserved turn_ends_ms");
    assert_eq!(held.list("items")[0]["drop"], "deal");

    shop.operator.done(r#"POST /v1/drops/deal/pause {"message":"Soon"}"#);
    shop.fails(&kettles("bob", 2).with_deal(0), "not_open paused=1 message=Soon");
    assert_usual(shop, "ada", 2);
    assert_eq!(wait_for_deal(shop, "paused", true)["open"], false);
}
