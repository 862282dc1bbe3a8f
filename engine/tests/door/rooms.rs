//! One door serves several drops, and several doors serve one browser.

use serde_json::json;
use sluice_door::LoginClaims;
use sluice_testkit::door::visitor::PAGE;
use sluice_testkit::wait_until;

use crate::guarded_shop::GuardedShop;
use crate::ruled_doors::{OTHERWISE_OPEN, own_paths};

#[test]
fn a_badge_opens_only_its_room_and_a_shared_checkout_gets_each_ticket() {
    let site = GuardedShop::with_running_drops(&["air", "dunk"]);
    let rules = "rule = [
        { path = '/air', room = 'air' },
        { query = 'add=8', room = 'dunk' },
        { path = '/cart', room = ['air', 'dunk'] },
        ]\nrooms.dunk.units = 2\n";
    let door = site.door_with_rules(&format!("{rules}{OTHERWISE_OPEN}"), &[]);
    let mut ada = door.visitor("192.0.2.1");
    assert_eq!(ada.get("/checkout").seen_by_shop("sluice-room"), None);
    let refusal = ada.get("/?add=8").json();
    assert_eq!(refusal["api"], "/_sluice/rooms/dunk/");
    assert_eq!(refusal["page"], "/_sluice/rooms/dunk/wait#/?add=8");
    assert_eq!(ada.get("/_sluice/rooms/dunk/wait").status, 200);
    assert_eq!(ada.get("/_sluice/rooms/jordan/state").json()["error"], "unknown_room");

    ada.get_badge_of("air");
    ada.assert_sent_to("shop", "/air /cart");
    ada.assert_sent_to("dunk", "/?add=8 /air?add=8 /cart?add=8");
    let question = format!("{PAGE}X-Forwarded-Uri: /air?add=8\r\nX-Forwarded-Method: GET\r\n");
    for path in ["/_sluice-auth", "/_sluice-auth/refusal"] {
        let answer = ada.send(&format!("GET {path}"), &question, "");
        assert!(answer.header("location").starts_with("/_sluice/rooms/dunk/wait"), "{answer:?}");
    }
    let mut copy = ada.clone();
    for name in ["sluice_badge_dunk", "sluice_pass_dunk"] {
        copy.cookies.insert(name.to_owned(), ada.cookies["sluice_badge_air"].clone());
    }
    copy.assert_sent_to("dunk", "/?add=8");

    ada.get_badge_of("dunk");
    for (target, room) in [("/air", "air"), ("/?add=8", "dunk")] {
        assert_eq!(ada.get(target).seen_by_shop("sluice-room"), Some(room));
    }
    let checkout = ada.get("/checkout");
    assert_eq!(checkout.seen_by_shop("sluice-room"), Some("dunk"));
    let [air, dunk] = ["air", "dunk"].map(|room| checkout.ticket(room).unwrap());
    let tickets = format!("air={air}&dunk={dunk}");
    assert_eq!(checkout.seen_by_shop("sluice-tickets"), Some(&*tickets));
    site.ok(&format!("cart hold A air dunk=2 --user ada --ticket {tickets}"));
    assert_eq!(ada.get("/_sluice/wait?again").header("location"), "/_sluice/rooms/dunk/wait?again");
    wait_until("the leaving", || ada.call("leave", &json!({})).status == 200);
    assert_eq!(ada.get("/checkout").seen_by_shop("sluice-room"), Some("air"));
}

#[test]
fn weekly_drops_take_turns_on_one_path_which_is_open_between_them() {
    let site = GuardedShop::with_running_drops(&["first"]);
    let first = "[[rule]]\npath = '/shoe'\nroom = 'first'\n";
    let door = site.door_with_rules(&format!("{first}{OTHERWISE_OPEN}"), &[]);
    let mut ada = door.visitor("192.0.2.1");
    let mut bo = door.visitor("192.0.2.2");
    ada.get_badge_of("first");

    let both = format!("{first}[[rule]]\npath = '/shoe'\nroom = 'second'\n");
    site.write("rules.toml", format!("{both}{OTHERWISE_OPEN}"));
    site.wait_for_log("the drop second does not exist");
    ada.assert_sent_to("shop", "/shoe");
    site.plan_drop("second", "boot");
    door.wait_for_metric("sluice_door_room_guarding{room=\"second\"} 0");
    assert!(ada.get("/shoe").seen_by_shop("sluice-tickets").is_some());
    bo.assert_sent_to("first", "/shoe");

    site.ok("drop call-off first --yes");
    bo.wait_until_sent_to("shop", "/shoe");
    assert_eq!(ada.get("/shoe").seen_by_shop("sluice-tickets"), None);

    site.ok("drop postpone second --until +25m --yes");
    ada.wait_until_sent_to("second", "/shoe");
    site.write("rules.toml", format!("{both}[rooms.second]\nlead = '1m'\n{OTHERWISE_OPEN}"));
    ada.wait_until_sent_to("shop", "/shoe");
    site.ok("drop start second --yes");
    ada.wait_until_sent_to("second", "/shoe");
    ada.get_badge_of("second");
    assert_eq!(ada.get("/shoe").seen_by_shop("sluice-room"), Some("second"));
}

#[test]
fn two_doors_on_one_host_keep_each_others_cookies_and_a_file_of_rules_takes_them_over() {
    let site = GuardedShop::with_running_drops(&["air", "dunk"]);
    let [air, dunk] =
        ["air", "dunk"].map(|sale| site.ready_door(&["--drop", sale, "--protect", "/"]));
    let mut ada = air.admitted("192.0.2.1").at(dunk.address);
    assert_eq!(ada.get("/").status, 403);
    ada.join();
    ada.wait_for("admitted");
    assert_eq!([ada.get("/").status, ada.at(air.address).get("/").status], [200, 200]);

    let both = site.door_with_rules(&own_paths(&["air", "dunk"]), &[]);
    let mut ada = ada.at(both.address);
    ada.assert_sent_to("shop", "/air /dunk");
    ada.choose_room("dunk");
    wait_until("the leaving", || ada.call("leave", &json!({})).status == 200);
    ada.assert_sent_to("dunk", "/dunk");
    ada.assert_sent_to("shop", "/air");
}

#[test]
fn the_cookies_of_past_drops_make_way_and_those_of_running_ones_stay() {
    let site = GuardedShop::with_running_drops(&["air", "dunk"]);
    let door = site.door_with_rules(&own_paths(&["air", "dunk"]), &[]);
    let mut ada = door.visitor("192.0.2.1");
    ada.get_badge_of("air");
    for week in 0..9 {
        for kind in ["badge", "place"] {
            ada.cookies.insert(format!("sluice_{kind}_week-{week}"), "stale".to_owned());
        }
    }
    ada.get_badge_of("dunk");
    ada.assert_sent_to("shop", "/air /dunk");
    for kind in ["sluice_badge", "sluice_place"] {
        assert_eq!(ada.cookies.keys().filter(|name| name.starts_with(kind)).count(), 6);
    }
}

#[test]
fn a_pass_lets_staff_into_one_room_on_all_hosts_and_brings_no_ticket() {
    let site = GuardedShop::with_running_drops(&["air", "dunk"]);
    let door =
        site.door_with_rules(&own_paths(&["air", "dunk"]), &["--cookie-domain", ".Shop.example"]);
    let path = site.ok("door pass air")["path"].as_str().unwrap().to_owned();
    let mut sam = door.visitor("192.0.2.1");
    for (host, is_shared) in [("www.shop.example:8443", true), ("othershop.example", false)] {
        sam.host = host;
        assert_eq!(sam.get(&path).head.contains("; Domain=shop.example"), is_shared);
    }
    let page = sam.get("/air");
    assert_eq!(["sluice-tickets", "sluice-turn"].map(|it| page.seen_by_shop(it)), [None, None]);
    door.wait_for_metric("sluice_door_requests_total{result=\"staff\"} 1");
    assert_eq!(sam.get(&path.replace("/air/", "/dunk/")).status, 404);
    assert_eq!(sam.get(&path[..path.len() - 2]).status, 404);
    sam.assert_sent_to("dunk", "/dunk");

    let short = site.ok("door pass air --length 1s");
    let (name, value) = short["cookie"].as_str().unwrap().split_once('=').unwrap();
    assert!(sam.cookies.insert(name.to_owned(), value.to_owned()).is_some());
    sam.wait_until_sent_to("air", "/air");
    assert_eq!(site.node.run_command("door pass air --length 2d").0, 2);
}

#[test]
fn a_login_serves_the_rooms_that_it_names_or_all() {
    let site = GuardedShop::with_running_drops(&["air", "dunk"]);
    let secret = "s".repeat(32);
    site.write("secret", &secret);
    let flags = ["--login-secret-file=secret", "--login-page=/login", "--login-audience=shop"];
    let door = site.door_with_rules(&own_paths(&["air", "dunk"]), &flags);
    let claims = LoginClaims { account: "ada".to_owned(), tier: 0, expires_seconds: 1 << 33 };
    for (audience, room, state) in
        [("air", "air", "new"), ("air", "dunk", "login"), ("shop", "dunk", "new")]
    {
        let mut ada = door.visitor("192.0.2.1");
        ada.cookies.insert("sluice_login".to_owned(), claims.sign(audience, &secret));
        ada.choose_room(room);
        assert_eq!(ada.me()["state"], state, "{audience} in {room}");
    }
}

#[test]
fn doors_that_share_two_rooms_count_each_other_and_each_request_once() {
    let site = GuardedShop::with_running_drops(&["air", "dunk"]);
    let flags = ["--address-rate", "1/h, burst 4"];
    let [first, second] =
        [(); 2].map(|()| site.door_with_rules(&own_paths(&["air", "dunk"]), &flags));
    second.wait_for_metric("sluice_door_doors 2");
    let mut ada = first.visitor("192.0.2.1");
    assert_eq!(["/air", "/dunk"].map(|path| ada.get(path).status), [403, 403]);
    // The news of this ban follows that of her requests.
    let mut flooder = first.visitor("198.51.100.1");
    let statuses = ["/air", "/dunk"].repeat(8).into_iter().map(|path| flooder.get(path).status);
    assert_eq!(statuses.filter(|status| *status == 403).count(), 4);
    second.wait_for_metric("sluice_door_banned_addresses 1");
    ada.at(second.address).assert_sent_to("shop", "/ /");
}

#[test]
fn after_a_restore_a_door_names_the_step_and_is_not_ready() {
    let address = sluice_testkit::fixed_address().to_string();
    let mut site = GuardedShop::with_node_flags(&["--listen", &address]);
    site.plan_drop("air", "air");
    site.ok("drop start air --yes");
    let flags = ["--drop", "air", "--protect", "/air"];
    let door = site.ready_door(&flags);
    let mut ada = door.admitted("192.0.2.1");
    let [backup, data] = ["backup", "restored"].map(|name| site.path(name));
    site.ok(&format!("backup {}", backup.display()));
    site.ok(&format!("restore {} --data {} --disk-free-min 0", backup.display(), data.display()));
    site.serve("restored", &["--listen", &address]);

    site.wait_for_log("restart this door");
    let health = ada.get("/_sluice/health");
    assert!(health.status == 503 && health.body.contains("restart this door"), "{health:?}");
    ada.assert_sent_to("shop", "/air /about");
    site.ready_door(&flags).visitor("192.0.2.2").assert_sent_to("air", "/air");
}
