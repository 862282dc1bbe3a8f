//! The way through the door to a purchase, and what the others are told.

use serde_json::json;
use sluice_server::http_client;
use sluice_testkit::door::visitor::PAGE;
use sluice_testkit::{TIMEOUT, wait_until};

use crate::guarded_shop::GuardedShop;

/// How many joins and claims the node has answered. Only these cause log entries for a door.
fn writes(site: &GuardedShop) -> u64 {
    let ops = site.node.ops.trim_start_matches("http://");
    let (_, metrics) = http_client::get(ops, "/metrics", TIMEOUT).unwrap();
    let is_write = |line: &&str| line.contains("kind=\"join_") || line.contains("kind=\"claim");
    let count = |line: &str| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap();
    let writes = metrics.lines().filter(is_write).map(count).sum();
    assert!(writes > 0, "{metrics}");
    writes
}

#[test]
fn a_visitor_waits_and_then_reaches_the_shop_with_a_ticket() {
    let site = GuardedShop::undated(5);
    let door = site.door(&[]);
    let mut ada = door.visitor("192.0.2.1");
    assert_eq!(ada.open("/checkout?size=42").header("location"), "/_sluice/wait#/checkout?size=42");
    assert_eq!(ada.get("/checkout").json()["page"], "/_sluice/wait#/checkout");
    assert_eq!(ada.get("/about").seen_by_shop("sluice-visitor"), None);
    assert_eq!(ada.join()["position"], json!(null), "the order is drawn at the start");
    door.wait_for_phase("countdown");
    assert_eq!(ada.get("/checkout").status, 403, "a place is no badge");
    assert_eq!(site.shop.heads().len(), 1);

    site.ok("drop start drop --yes");
    ada.wait_for("admitted");
    let seen = ada.get("/checkout");
    let visitor = seen.seen_by_shop("sluice-visitor").unwrap();
    let ticket = seen.ticket("drop").unwrap();
    let hold = format!("cart hold A SHOE --user {visitor}");
    assert_eq!(site.node.outcome(&hold).1, "bad_ticket");
    site.ok(&format!("{hold} --ticket {ticket}"));
    assert_eq!(ada.get("/about").seen_by_shop("sluice-turn"), seen.seen_by_shop("sluice-turn"));
    assert_eq!(ada.call("me?again", &json!({})).json()["state"], "over");
}

#[test]
fn all_copies_of_a_badge_buy_once_and_new_cookies_do_not_beat_the_account() {
    let site = GuardedShop::selling(5);
    let door = site.door(&[]);
    let mut ada = door.admitted("192.0.2.1");
    let mut copy = ada.clone();
    assert_eq!(site.check_out(&mut ada, "ada", "A-1"), "reserved");
    assert_eq!(site.check_out(&mut copy, "bo", "B-1"), "bad_ticket");
    // A double click has no ticket any more, and still gets its order.
    assert_eq!(site.ok("cart hold A-1 SHOE --user ada")["repeated"], true);

    let mut again = door.admitted("192.0.2.2");
    site.ok("ban add mallory");
    assert_eq!(site.check_out(&mut again, "mallory", "M-1"), "banned");
    assert_eq!(site.check_out(&mut again, "ada", "A-2"), "limit_reached");
    let ticket = again.get("/checkout").ticket("drop").unwrap().to_owned();
    site.ok(&format!("room bind --ticket {ticket} --user ada"));
    assert_eq!(site.check_out(&mut again, "bo", "B-2"), "bad_ticket", "the ticket is Ada's");
}

#[test]
fn a_waiting_visitor_keeps_the_place_while_the_units_are_in_carts() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    let mut ada = door.admitted("192.0.2.1");
    assert_eq!(site.check_out(&mut ada, "ada", "A-1"), "reserved");
    let mut bo = door.visitor("192.0.2.2");
    bo.join();
    door.wait_for_phase("in_carts");
    assert_eq!(bo.me()["state"], "waiting");
    site.ok("cancel A-1#1");
    bo.wait_for("admitted");
    assert_eq!(site.check_out(&mut bo, "bo", "B-1"), "reserved");
    site.ok("pay B-1");
    door.wait_for_phase("sold_out");
    site.ok("drop end drop --yes");
    door.wait_for_phase("closed");
    assert_eq!(bo.get("/checkout/thanks").status, 200, "a buyer is never sent back");
}

#[test]
fn a_visitor_who_is_away_for_too_long_is_told_so_and_can_join_again() {
    let site = GuardedShop::selling(5);
    site.change_room(|room| room.absence_ms = 0);
    let door = site.door(&[]);
    let mut sleeper = door.visitor("192.0.2.1");
    sleeper.join();
    door.admitted("192.0.2.2");
    sleeper.wait_for("missed");
    wait_until("an answer without a write", || {
        let before = writes(&site);
        sleeper.me()["state"] == "missed" && writes(&site) == before
    });
    sleeper.join();
    sleeper.wait_for("admitted");
}

#[test]
fn a_visitor_can_wait_for_one_product() {
    let site = GuardedShop::undated_with(0, "products.'鞋/2'.stock = 1");
    site.ok("drop start drop --yes");
    let door = site.door(&["--offer-products"]);
    let mut ada = door.visitor("192.0.2.1");
    let products =
        json!([{ "name": "SHOE", "stock": "sold_out" }, { "name": "鞋/2", "stock": "available" }]);
    let mut offered = ada.get("/_sluice/state").json()["products"].as_array().unwrap().clone();
    offered.sort_by_key(|product| product["name"].to_string());
    assert_eq!(json!(offered), products);
    ada.cookies.insert("sluice_item".to_owned(), "SHOE".to_owned());
    ada.join();
    wait_until("the obstacle", || ada.me()["obstacle"] == "no_stock");
    ada.cookies.insert("sluice_item".to_owned(), "%E9%9E%8B%2F2".to_owned());
    ada.wait_for("admitted");
}

#[test]
fn no_refusal_reaches_the_shop_or_the_log() {
    let site = GuardedShop::undated(1);
    let door = site.door(&["--bypass", "/checkout/callback"]);
    let mut script = door.visitor("192.0.2.1");
    script.join();
    let before = writes(&site);
    for path in
        ["/checkout", "//checkout", "/%63heckout", "/a/../CHECKOUT", "/checkout/callback/.."]
    {
        assert_eq!(script.send(&format!("GET {path}"), "Sluice-Tickets: mine\r\n", "").status, 403);
        assert_eq!(script.me()["state"], "waiting");
        assert_eq!(script.call("join", &json!({ "puzzle": "A", "answer": 1 })).status, 403);
    }
    assert_eq!(script.get("http://shop.example/checkout").status, 403);
    script.host = "shop.example/checkout?";
    assert_eq!(script.get("/").status, 400);
    script.host = "[::1]:80";
    assert_eq!((writes(&site), site.shop.heads().len()), (before, 0));
    assert_eq!(script.send("POST /checkout/callback", "", "paid").status, 200);
}

#[test]
fn only_what_all_visitors_share_may_be_cached() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    let mut ada = door.admitted("192.0.2.1");
    let mut stranger = door.visitor("192.0.2.2");
    for name in ["wait", "room.js", "room.css", "state"] {
        let [own, other] = [&mut ada, &mut stranger].map(|it| it.get(&format!("/_sluice/{name}")));
        assert!(
            own.header("cache-control").starts_with("public")
                && own.header("set-cookie").is_empty()
        );
        assert!(own.body == other.body || name == "state");
    }
    for reply in [stranger.open("/checkout"), stranger.get("/checkout"), ada.call("me", &json!({}))]
    {
        assert_eq!(reply.header("cache-control"), "private, no-store");
    }
}

#[test]
fn a_form_without_a_badge_gets_a_page_that_leads_back_to_it() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    let headers =
        format!("{PAGE}Accept-Language: zh-CN\r\nReferer: https://shop.example/cart?a=\"b\r\n");
    let reply = door.visitor("192.0.2.1").send("POST /checkout", &headers, "size=42");
    assert_eq!(reply.status, 403);
    assert!(reply.body.contains("请先排队") && reply.body.contains("/_sluice/wait#/cart?a=%22b\""));
}

#[test]
fn the_front_of_a_line_asks_within_each_wave_whatever_a_cache_says() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    door.admitted("192.0.2.1");
    site.change_room(|room| room.wave_ms = 3000);
    let mut bo = door.visitor("192.0.2.2");
    bo.join();
    wait_until("a third of the wave", || {
        let me = bo.me();
        me["called"] == false && me["retry_after_ms"] == 1000
    });
}
