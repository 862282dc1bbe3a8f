//! The line of a waiting room.
//!
//! A wave passes all called users who do not claim in time, and a busy machine can delay any claim.
//! So only one user claims in each wave, and the next user joins after that wave.

use serde_json::json;
use sluice_client::{Bytes32, Draw, UserId, Utc};
use sluice_protocol::line::order::{EARLY_END, commitment};
use sluice_testkit::ports::call::*;
use sluice_testkit::ports::{Port, Reply, repeat_until};

use super::shop::{DROP, HOUR_MS, QUICK_ROOM, Shop, new_id, now_ms, opens_at};

on_each_port! {
    users_wait_and_buy,
    users_name_products_and_give_tickets_back,
    a_ticket_moves_to_one_account_with_its_promised_units,
    a_place_belongs_to_the_exact_name,
}

/// A waiting room that forgives no absence. Further keys of the room can follow.
const ROOM: &str = "waiting_room.rate = '1200/min'
    waiting_room.wave = '500ms'
    waiting_room.ticket_time = '1h'
    waiting_room.absence = '0s'";

fn users_wait_and_buy(shop: &mut Shop) {
    shop.put_drop_of(1, "");
    shop.add_key(1, "a");
    let of_gateway = shop.issue_ticket(&json!({ "user": "1", "valid_ms": HOUR_MS }));
    shop.fails(&join(DROP, "1"), "unknown_line");
    shop.put_drop_of(1, ROOM);

    let [absent, _] =
        ["2", "4"].map(|user| shop.succeeds(&join(DROP, user), "joined late=0 !position"));
    let expected = "queueing stage=before_draw phase=gathering !ahead ahead_min=0 ahead_max=2 \
        wait_ms_min=500 !wait_ms_max";
    shop.succeeds(&claim_two("2", &absent), expected);
    let seed = draw(shop);

    // A browser compares its own position with the threshold.
    let winner = shop.succeeds(&join(DROP, "1"), "joined");
    let called_below = |state: &Reply| state.list("tiers")[0]["called_below"].as_u64();
    let is_called = |state: &Reply| called_below(state) > Some(winner.number("position"));
    let state = repeat_until(|| shop.send(&show_line(DROP)), is_called);
    assert!(Some(seed.position(UserId(2))) < called_below(&state));
    refuse_bad_places(shop, &winner);
    shop.succeeds(&claim_two("1", &winner), "queueing stage=applicant ahead_max wait_ms_min");
    let admitted = shop.wait_for_ticket(&claim_two("1", &winner));
    assert_eq!(admitted.number("units"), 1, "the user has asked for two units, and one exists");
    shop.fails(&claim_two("2", &absent), "place_passed");

    let second_try = shop.succeeds(&join(DROP, "2"), "joined");
    shop.wait_for(&show_line(DROP), "done phase=all_taken late_joins=3");
    let expected = "queueing stage=not_called phase=all_taken ahead=0 ahead_min=0 ahead_max=0 \
        !wait_ms_likely !wait_ms_max";
    shop.succeeds(&claim_two("2", &second_try), expected);

    let ticket = &admitted["ticket"];
    shop.fails(
        &buy("1", 1, of_gateway["ticket"].as_str().unwrap()),
        "bad_ticket fault=unknown_key",
    );
    shop.succeeds(&buy("1", 1, ticket).with("cart", "C"), "reserved");
    shop.succeeds(&cancel("C#1"), "cancelled");
    shop.fails(&buy("1", 1, ticket), "bad_ticket fault=not_admitted");
    shop.fails(&claim_two("1", &winner), "place_passed");

    // The cancelled unit goes to the next user. A second unit is not promised to this user.
    let admitted = shop.wait_for_ticket(&claim_two("2", &second_try));
    shop.set_up(&restock(&new_id(), "7", 1));
    shop.fails(&buy("2", 2, &admitted["ticket"]), "bad_ticket fault=too_many_units");
    shop.succeeds(&buy("2", 1, &admitted["ticket"]), "reserved");
    shop.wait_for(&show_line(DROP), "done used=2")
        .assert_has("done issued=2 tickets=0 absence_ms=0");

    assert!(shop.with_client(async |client| client.remove_line(DROP).await).unwrap().is_done());
    shop.fails(&claim_two("1", &winner), "unknown_line");
    shop.wait_for(&show_line(DROP), "unknown_line");
    shop.issue_ticket(&json!({ "user": "1" }));
}

fn users_name_products_and_give_tickets_back(shop: &mut Shop) {
    shop.set_up(&put_product("HALL", 1));
    let child = "products.CHILD = { stock = 9, contains = { HALL = 1 } }";
    shop.put_drop_of(5, &format!("{QUICK_ROOM}\n{child}"));
    let wish = |user, joined: &Reply, items: &[(&str, u32)]| {
        claim(DROP, user, &joined["place"]).with_items(items).with("all", true)
    };
    let both = [("7", 1), ("CHILD", 1)];
    let first = shop.succeeds(&join(DROP, "1"), "joined");
    shop.succeeds(&wish("1", &first, &both), "queueing stage=before_draw");
    shop.fails(&wish("1", &first, &[("CHLID", 1)]), "unknown_product");
    shop.fails(&wish("1", &first, &[("7", 1); 9]).malformed(), "invalid");
    shop.fails(&wish("1", &first, &[]).malformed(), "invalid");
    shop.succeeds(&leave(DROP, "1", &first["place"]), "done changed=0");

    shop.start_drop();
    shop.wait_for(&wish("1", &first, &[("CHILD", 1); 2]), "queueing stage=no_stock");
    shop.wait_for(&wish("1", &first, &[("HALL", 1)]), "queueing stage=not_in_sale");
    let admitted = shop.wait_for(&wish("1", &first, &both), "admitted units=2");
    let second = shop.succeeds(&join(DROP, "2"), "joined");
    shop.wait_for(&wish("2", &second, &both), "queueing stage=all_taken");
    shop.fails(&leave(DROP, "2", &first["place"]), "bad_place");
    shop.succeeds(&leave(DROP, "1", &first["place"]), "done changed=1");
    shop.fails(&buy("1", 1, &admitted["ticket"]), "bad_ticket fault=not_admitted");
    let admitted = shop.wait_for(&wish("2", &second, &both), "admitted units=2");
    shop.succeeds(&hold_cart("A", "2", &both).with("ticket", &admitted["ticket"]), "reserved");
}

fn a_ticket_moves_to_one_account_with_its_promised_units(shop: &mut Shop) {
    shop.put_drop_of(1, QUICK_ROOM);
    shop.start_drop();
    let wish = |user, joined: &Reply| claim(DROP, user, &joined["place"]).with_items(&[("7", 1)]);
    let guest = shop.succeeds(&join(DROP, "guest"), "joined");
    let of_guest = shop.wait_for(&wish("guest", &guest), "admitted units=1");

    let bound = shop.succeeds(&bind(&of_guest["ticket"], "ada"), "admitted units=1 latest_ms");
    let repeated = shop.succeeds(&bind(&of_guest["ticket"], "ada"), "admitted units=1");
    assert_eq!(repeated["ticket"], bound["ticket"]);
    shop.fails(&bind(&of_guest["ticket"], "bo"), "bad_ticket fault=not_admitted");
    shop.fails(&bind(&bound["ticket"], "bo"), "bad_ticket fault=not_admitted");
    shop.succeeds(&bind(&bound["ticket"], "ada"), "admitted units=1");
    shop.fails(&buy("guest", 1, &of_guest["ticket"]), "bad_ticket fault=not_admitted");
    shop.fails(&buy("bo", 1, &bound["ticket"]), "bad_ticket");

    let next = shop.succeeds(&join(DROP, "bo"), "joined");
    shop.wait_for(&wish("bo", &next), "queueing phase=all_taken");
    shop.succeeds(&buy("ada", 1, &bound["ticket"]).with("cart", "A"), "reserved");
    shop.fails(&bind(&of_guest["ticket"], "ada"), "bad_ticket fault=not_admitted");
    shop.succeeds(&cancel("A#1"), "cancelled");
    shop.wait_for(&wish("bo", &next), "admitted units=1");
}

fn a_place_belongs_to_the_exact_name(shop: &mut Shop) {
    shop.put_drop_of(5, "waiting_room = {}");
    shop.start_drop();
    let joined = shop.succeeds(&join(DROP, "eve"), "joined");
    assert!(shop.send(&claim(DROP, "eve", &joined["place"])).is_success);
    shop.fails(&claim(DROP, "Eve", &joined["place"]), "bad_place");
}

/// Closes the early list of two users, adds a late user, passes the value of the beacon, and starts
/// the drop. Returns the order that follows from the published values.
fn draw(shop: &mut Shop) -> Draw {
    let value = "c".repeat(64);
    let beacon_ms = now_ms() + HOUR_MS / 2;
    let no_beacon = shop.send(&put_beacon_value(DROP, &value));
    assert!(no_beacon["detail"].contains("announced no beacon"), "{no_beacon:?}");
    announce(shop, now_ms() + HOUR_MS / 4, beacon_ms);
    shop.fails(&put_beacon_value(DROP, &value), "wrong_phase phase=gathering");
    let announced = shop.wait_for(&show_line(DROP), "done beacon_source=dice");
    announced.assert_has("done beacon_round=9 !root rate_per_minute=1200");

    announce(shop, now_ms() + 1000, beacon_ms);
    let listed = shop.wait_for(&show_line(DROP), "done phase=awaiting_draw");
    listed.assert_has("done early_joins=2 !ordering_key !seed");
    shop.succeeds(&join(DROP, "3"), &format!("joined late=1 position={EARLY_END}"));
    shop.set_up(&put_beacon_value(DROP, &value));
    shop.start_drop();

    let drawn = shop.wait_for(&show_line(DROP), "done seed");
    let bytes = |text: &str| text.parse::<Bytes32>().unwrap();
    let key = bytes(&drawn["ordering_key"]);
    let draw = Draw::new(&key, &bytes(&listed["root"]), Some(&bytes(&value)));
    assert_eq!(commitment(&key.0), bytes(&announced["commitment"]));
    drawn.assert_has(&format!("done seed={} beacon_value={value}", draw.seed()));
    shop.fails(&put_beacon_value(DROP, &"d".repeat(64)), "wrong_phase");
    draw
}

/// `joined` has the place of user 1, and the line has called it.
fn refuse_bad_places(shop: &mut Shop, joined: &Reply) {
    shop.fails(&claim_two("9", joined), "bad_place fault=wrong_user");
    let mut forged = joined["place"].to_owned();
    let other = if &forged[140..141] == "A" { "B" } else { "A" };
    forged.replace_range(140..141, other);
    shop.fails(&claim_two("1", joined).with("place", forged), "bad_place fault=bad_signature");
}

/// Announces round 9 of the beacon `dice`, and closes the early list an hour before the start.
fn announce(shop: &Shop, until_ms: u64, beacon_ms: u64) {
    let keys = format!(
        "{}
        {ROOM}
        waiting_room.list_closes = '1h'
        waiting_room.beacon = 'dice'
        waiting_room.beacon_round = 9
        waiting_room.beacon_time = '{}'
        waiting_room.beacon_period = '30m'",
        opens_at(until_ms + HOUR_MS),
        Utc(beacon_ms)
    );
    shop.put_drop_of(1, &keys);
}

fn claim_two(user: &str, joined: &Reply) -> Call {
    claim(DROP, user, &joined["place"]).with("quantity", 2)
}

fn buy(user: &str, quantity: u32, ticket: &str) -> Call {
    hold_cart(&new_id(), user, &[("7", quantity)]).with("ticket", ticket)
}
