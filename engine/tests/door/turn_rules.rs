//! Rules that ask for a turn, and what the waiting page learns about one.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use serde_json::json;
use sluice_protocol::drops::SteerAction;
use sluice_testkit::wait_until;

use crate::drop_times::PRESALE;
use crate::guarded_shop::GuardedShop;
use crate::proofs::{SECRET, log_in};
use crate::turn_calls::{BRIEF_TICKETS, LONG_TICKETS, ada_in, turn_rules};

#[test]
fn past_running_and_coming_drops_share_a_path() {
    let running = ["drop", "air", "air-max"];
    let site = running
        .iter()
        .fold(GuardedShop::without_drop(), |it, name| it.with_room(name, LONG_TICKETS));
    site.put_room("next", LONG_TICKETS);
    site.ok("drop postpone next --until +20m --yes");
    let shared = "[[rule]]\npath = '/buy'\nturn = ['drop', 'next', 'air']\n".to_owned();
    let door = site.door_for_accounts(&(shared + &turn_rules(&["drop", "air", "air-max", "next"])));
    let mut ada = ada_in(&door, "drop");
    ada.assert_sent_to("shop", "/buy");
    site.end_round();
    ada.wait_until_sent_to("air", "/buy");
    assert_eq!(ada.me()["state"], "closed");
    ada.assert_sent_to("shop", "/cart /cart?drop= /cart?drop=drop /cart?drop=%E8%A2%9C /pay");
    for room in ["air", "air-max", "next"] {
        ada.assert_sent_to(room, &format!("/cart?drop={room}"));
    }

    ada.get_badge_of("air-max");
    assert!(site.holds("air-max", 2, &ada.tickets("POST /cart?drop=air-max")));
    ada.assert_sent_to("air", "/cart?drop=air-max&drop=air /buy");
    ada.get_badge_of("air");
    ada.assert_sent_to("shop", "/cart?drop=air-max&drop=air /buy /pay");
    site.pay("air-max", 2);
}

#[test]
fn who_holds_while_the_room_is_off_can_pay_after_it_is_on() {
    let site = GuardedShop::without_drop().with_room("air", LONG_TICKETS);
    site.ok("door off air --yes");
    let door = site.door_with_rules(&turn_rules(&["air"]), &[]);
    let mut ada = door.visitor("192.0.2.1");
    ada.assert_sent_to("shop", "/cart?drop=air");
    assert!(site.holds("air", 1, ""));
    site.ok("door on air");
    ada.wait_until_sent_to("air", "/cart?drop=air");
    ada.assert_sent_to("shop", "/pay");
    assert!(!site.holds("air", 2, ""));
    site.pay("air", 1);
}

#[test]
fn the_page_and_the_rule_follow_a_turn_to_its_payment() {
    let site = GuardedShop::without_drop().with_room("air", BRIEF_TICKETS);
    let door = site.door_for_accounts(&turn_rules(&["air"]));
    let mut ada = ada_in(&door, "air");
    site.await_expiry("air");
    site.put_room("air", "turn = '1s', ticket_time = '1h'");
    // She keeps the stale badge, so the rule asks the cluster.
    let mut tab = ada.clone();
    assert_eq!(tab.await_stage("ticket")["is_new"], true);
    assert!(site.holds("air", 2, &tab.tickets("POST /cart?drop=air")));
    assert_eq!(ada.await_stage("holding")["state"], "over");
    ada.assert_sent_to("shop", "/cart?drop=air");
    site.pay("air", 2);
    assert_eq!(ada.await_stage("paid")["state"], "over");
    ada.wait_until_sent_to("air", "/cart?drop=air");
    ada.get_badge_of("air");
    ada.assert_sent_to("shop", "/cart?drop=air");
}

#[test]
fn without_turns_the_page_learns_why_a_return_is_in_vain() {
    let site = GuardedShop::without_drop().with_room("drop", "ticket_time = '1h'");
    let door = site.door(&["--units", "1"]);
    let mut ada = door.admitted("192.0.2.1");
    let tickets = ada.tickets("GET /checkout");
    assert!(tickets.starts_with("drop=") && !site.holds("drop", 2, &tickets));
    let me = ada.call("me?again", &json!({})).json();
    assert_eq!((&me["is_new"], &me["turn"]["units"]), (&json!(null), &json!(1)), "{me}");
    assert!(site.holds("drop", 1, &tickets));
    let me = ada.call("me?again", &json!({})).json();
    assert_eq!((&me["state"], &me["has_badge"]), (&json!("over"), &json!(true)));
}

#[test]
fn the_winner_of_a_presale_keeps_her_turn_through_a_pause_past_the_public_start() {
    let site = GuardedShop::before_the_drop(&format!("{PRESALE}\nwaiting_room.turn = '1h'"));
    let door = site.door_for_accounts(&turn_rules(&["drop"]));
    let [mut ada, mut guest] = [(); 2].map(|()| door.visitor("192.0.2.1"));
    log_in(&mut ada, "ada", 1, SECRET);
    ada.join();
    guest.join();
    site.open_in(1);
    ada.wait_for("admitted");
    site.steer(&SteerAction::Pause { message: String::new() });
    site.open_in(0);
    wait_until("the public draw", || guest.me()["position"].is_u64());
    assert_eq!(ada.await_stage("ticket")["paused"], true);
    site.steer(&SteerAction::Resume);
    assert!(site.holds("SHOE", 1, &ada.tickets("POST /cart?drop=drop")));
    assert_eq!(ada.await_stage("shopping")["state"], "admitted");
    site.pay("SHOE", 1);
}

#[test]
fn the_shop_learns_the_chosen_product() {
    let site = GuardedShop::without_drop().with_room("air", LONG_TICKETS);
    let door = site.door_with_rules(&turn_rules(&["air"]), &["--offer-products"]);
    let mut ada = door.visitor("192.0.2.1");
    ada.cookies.insert("sluice_item".to_owned(), "air".to_owned());
    ada.get_badge_of("air");
    assert_eq!(ada.await_stage("ticket")["is_new"], json!(null));
    // A browser sends this cookie only to the room.
    ada.cookies.remove("sluice_item");
    assert_eq!(ada.get("/shoes").seen_by_shop("sluice-product"), Some("air"));
    ada.cookies.insert("sluice_item_air".to_owned(), "socks".to_owned());
    let reply = ada.send("GET /shoes", "Sluice-Product: socks\r\n", "");
    assert_eq!(reply.seen_by_shop("sluice-product"), None);
}

#[test]
fn a_badge_outlasts_the_turn_the_hold_and_the_payment() {
    // The ticket and the hold have an hour each.
    for (key, hours) in [("", 12), ("waiting_room.turn = '2h'", 14)] {
        let site = GuardedShop::before_the_drop(&format!("payment_hold = '10h'\n{key}"));
        let start_ms = site.open_in(0);
        let ada = site.door(&["--stay", "1ms"]).admitted("192.0.2.1");
        let sealed = BASE64_URL_SAFE_NO_PAD.decode(&ada.cookies["sluice_badge_drop"]).unwrap();
        // Its end follows the purpose and the period of the key.
        let expires_ms = u64::from_le_bytes(sealed[5..13].try_into().unwrap());
        assert!(expires_ms >= start_ms + hours * 3_600_000, "{key}");
    }
}
