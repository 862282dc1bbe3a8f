//! The limits and bans of several doors. The rates are so low that no bucket refills in a test.

use serde_json::json;
use sluice_testkit::door::visitor::Visitor;
use sluice_testkit::wait_until;

use crate::guarded_shop::GuardedShop;

const FEW: [&str; 2] = ["--address-rate", "1/h, burst 4"];

fn errors(visitor: &mut Visitor, path: &str, count: usize) -> Vec<String> {
    let error = |_| match visitor.get(path) {
        reply if reply.status == 200 => "passed".to_owned(),
        reply => reply.json()["error"].as_str().unwrap().to_owned(),
    };
    (0..count).map(error).collect()
}

#[test]
fn a_flood_is_banned_at_all_doors_until_staff_lift_the_ban() {
    let site = GuardedShop::selling(5);
    let first = site.door(&FEW);
    let mut colleague = first.admitted("2001:db8::7");
    let mut flood = first.visitor("2001:db8::1");
    let expected =
        [["passed"; 4].as_slice(), &["too_many_requests"; 9], &["address_banned"]].concat();
    assert_eq!(errors(&mut flood, "/", 14), expected);

    // The ban survives its door.
    site.ok("door show drop");
    drop(first);
    let second = site.door(&FEW);
    second.wait_for_metric("sluice_door_banned_addresses 1");
    assert_eq!(errors(&mut flood.at(second.address), "/", 1), ["address_banned"]);
    let banned = &site.ok("door show drop")["banned_addresses"];
    assert_eq!(banned[0]["address"], "2001:db8::/64", "{banned}");

    colleague.door = second.address;
    assert_eq!(colleague.get("/checkout").status, 200);
    let mut newcomer = second.visitor("2001:db8::8");
    assert!(newcomer.open("/").body.contains("/_sluice/wait#/"));
    assert_eq!(newcomer.me()["work"], 20 * 64);
    newcomer.join();
    newcomer.wait_for("admitted");
    assert_eq!(newcomer.get("/checkout").status, 200, "a shared address can still buy");

    assert_eq!(site.ok("door unban drop 2001:db8::/64")["changed"], true);
    second.wait_for_metric("sluice_door_banned_addresses 0");
    assert_eq!(site.ok("door unban drop 2001:db8::1")["changed"], false);
}

#[test]
fn stale_and_forged_cookies_are_limited_and_never_banned() {
    let site = GuardedShop::selling(1);
    let door = site.door(&FEW);
    for (name, address) in [("sluice_badge_drop", "192.0.2.1"), ("sluice_place_drop", "192.0.2.2")]
    {
        let mut visitor = door.visitor(address);
        visitor.cookies.insert(name.to_owned(), "A".repeat(200));
        assert_eq!(errors(&mut visitor, "/", 40)[4..], ["too_many_requests"; 36]);
        assert_eq!(visitor.open("/checkout").header("location"), "/_sluice/wait#/checkout");
        assert_eq!(visitor.join()["state"], "waiting");
    }
}

#[test]
fn an_admitted_buyer_loads_pages_with_200_pictures() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    let mut ada = door.admitted("192.0.2.1");
    for path in ["/shoe.jpg", "/checkout/shoe.jpg"] {
        assert_eq!(errors(&mut ada, path, 200), ["passed"; 200]);
    }
}

#[test]
fn copies_of_a_badge_share_one_limit_at_all_doors() {
    let site = GuardedShop::selling(1);
    let doors = [(); 2].map(|()| site.door(&["--visitor-rate", "1/h, burst 1000"]));
    doors[1].wait_for_metric("sluice_door_doors 2");
    let mut ada = doors[0].admitted("192.0.2.1");
    let mut copy = ada.at(doors[1].address);
    copy.address = "198.51.100.1".to_owned();
    assert_eq!(errors(&mut ada, "/checkout", 1001)[999..], ["passed", "too_many_requests"]);
    let mut passed = 0;
    wait_until("the limit", || {
        passed += 1;
        copy.get("/checkout").status == 429
    });
    assert!(passed < 500, "{passed}");
}

#[test]
fn the_joins_of_an_address_have_a_limit_and_make_the_puzzle_harder() {
    let site = GuardedShop::undated(1);
    let door = site.door(&["--join-rate", "1/h, burst 200"]);
    let easy = json!(door.visitor("192.0.2.9").solve());
    let mut joins = 0;
    while door.visitor("192.0.2.1").me()["work"].as_u64() < Some(80) {
        door.visitor("192.0.2.1").join();
        joins += 1;
    }
    assert!(joins >= 64, "{joins}");
    let mut neighbour = door.visitor("192.0.2.2");
    wait_until("a refusal of the early puzzle", || {
        door.visitor("192.0.2.3").join();
        neighbour.call("join", &easy).body.contains("harder")
    });
    assert_eq!(door.visitor("198.51.100.1").me()["work"], 20);

    let strict = site.door(&["--join-rate", "1/h"]);
    strict.visitor("203.0.113.1").join();
    let mut second = strict.visitor("203.0.113.1");
    let solved = json!(second.solve());
    assert_eq!(second.call("join", &solved).status, 429);
}

#[test]
fn the_doors_share_the_rate_of_the_shop_and_callbacks_bypass_it() {
    let site = GuardedShop::selling(1);
    let flags = ["--shop-rate", "1/h", "--bypass", "/callback"];
    let doors = [site.door(&flags), site.door(&flags)];
    doors[0].wait_for_metric("sluice_door_doors 2");
    let mut visitor = doors[0].visitor("192.0.2.1");
    assert_eq!(visitor.get("/").status, 200);
    let busy = visitor.open("/");
    assert_eq!((busy.status, busy.header("refresh")), (503, "3"));
    assert_eq!(errors(&mut visitor, "/callback", 3), ["passed"; 3]);
    let [first, second] = doors;
    drop(second);
    first.wait_for_metric("sluice_door_doors 1");
}
