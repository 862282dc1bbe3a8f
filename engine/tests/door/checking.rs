//! What `sluice door check` finds in shops, caches and rules, and what it advises.

use std::io::{BufReader, Write, read_to_string};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread;

use serde_json::Value;
use sluice_testkit::door::DoorProcess;
use sluice_testkit::door::shop::{header_in, read_head};
use sluice_testkit::wait_until;

use crate::guarded_shop::GuardedShop;
use crate::ruled_doors::OTHERWISE_OPEN;

/// Answers the head of each request with a whole response. Its thread ends with the test program.
fn start_server(mut answer: impl FnMut(&str) -> String + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for mut socket in listener.incoming().flatten() {
            if let Ok(head) = read_head(&mut BufReader::new(&socket)) {
                _ = socket.write_all(answer(&head).as_bytes());
            }
        }
    });
    address
}

fn pass_on(head: &str, upstream: SocketAddr) -> String {
    let mut socket = TcpStream::connect(upstream).unwrap();
    socket.write_all(head.replace("HTTP/1.1", "HTTP/1.0").as_bytes()).unwrap();
    read_to_string(socket).unwrap()
}

fn door_before(site: &GuardedShop, shop: SocketAddr, flags: &[&str]) -> DoorProcess {
    let door = site.bare_door(&[&["--upstream", &format!("http://{shop}")], flags].concat());
    wait_until("a ready door", || door.visitor("").get("/_sluice/health").status == 200);
    door
}

fn check(site: &GuardedShop, address: SocketAddr, arguments: &str) -> Value {
    let (exit, output) =
        site.node.run_command(&format!("door check --site http://{address} {arguments}"));
    assert_eq!(exit, i32::from(output.to_string().contains(r#""result":"problem""#)), "{output}");
    output
}

#[track_caller]
fn assert_found(output: &Value, result: &str, words: &str) {
    let is_it = |it: &Value| it["result"] == result && it["message"].to_string().contains(words);
    assert!(output["findings"].as_array().unwrap().iter().any(is_it), "{output:#}");
}

fn problems_in(output: &Value) -> Vec<&str> {
    let findings = output["findings"].as_array().unwrap().iter();
    findings.filter(|it| it["result"] == "problem").map(|it| it["code"].as_str().unwrap()).collect()
}

fn advice_in(output: &Value) -> Vec<&str> {
    output["advice"].as_array().unwrap().iter().map(|it| it["code"].as_str().unwrap()).collect()
}

#[test]
fn the_check_recognises_a_protected_page_among_the_answers_of_a_shop() {
    let site = GuardedShop::selling(1);
    let mut nonce = 0;
    let shop = start_server(move |head| {
        nonce += 1;
        let target = head.split(' ').nth(1).unwrap();
        let page = match target {
            "/checkout" => return "HTTP/1.0 301 Moved\r\nLocation: /checkout/\r\n\r\n".to_owned(),
            "/?pagename=cart" => return "HTTP/1.0 301 Moved\r\nLocation: /cart\r\n\r\n".to_owned(),
            "/checkout/" | "/?pagename=checkout" => "Enter your card",
            "/cart" => "Your basket is empty",
            _ => "Welcome",
        };
        format!("HTTP/1.0 200 OK\r\n\r\nThe shop {nonce}: {page}, at {target}")
    });
    let door = door_before(&site, shop, &["--protect", "/cart", "--protect", "/app"]);
    let output =
        check(&site, door.address, "drop --protect /checkout --protect /cart --protect /app");
    assert_found(&output, "problem", "/checkout without a badge: /?pagename=checkout. ");
    assert_found(&output, "ok", "/cart needs a badge. 20 other spellings did not give its page.");
    assert_found(&output, "ok", "could not be compared with it: /en/app/ ");
    assert_eq!(advice_in(&output), ["aliases", "payers", "other_customers", "logins"]);
}

#[test]
fn the_check_names_a_cache_that_keeps_the_state_and_hides_its_age() {
    let site = GuardedShop::selling(1);
    let door = door_before(&site, site.shop.address, &[]);
    let upstream = door.address;
    let mut state = None;
    let cache = start_server(move |head| {
        let response = pass_on(head, upstream);
        if head.contains("/state ") { state.get_or_insert(response).clone() } else { response }
    });
    let output = check(&site, cache, "drop --protect /checkout");
    assert_found(&output, "problem", "A cache keeps /_sluice/state");
}

#[test]
fn advice_is_no_failure_and_ends_when_it_is_followed() {
    let site = GuardedShop::without_drop();
    site.ok("door capacity drop --visitors 10 --rate 10/s");
    let secret = site.write("secret", "s".repeat(32));
    let strict =
        format!("--protect / --login-page /login --login-secret-file {}", secret.display());
    let all = ["protect_all", "logins", "shop_health"];
    for (flags, advice) in [("--shop-health off", &all[..]), (strict.as_str(), &[])] {
        let door = door_before(&site, site.shop.address, &flags.split(' ').collect::<Vec<_>>());
        let output = check(&site, door.address, "drop --protect /checkout");
        assert_eq!(output["outcome"], "checked", "{output:#}");
        assert_eq!(advice_in(&output), advice);
    }
}

#[test]
fn the_check_follows_the_rules_of_its_room() {
    let site = GuardedShop::with_running_drops(&["air", "dunk"]);
    site.plan_drop("later", "later");
    let rules = format!(
        "[[rule]]\npath = '/air'\nroom = 'air'
         [[rule]]\nquery = 'buy=7'\nroom = 'dunk'
         [[rule]]\npath = '/cart'\nmethod = 'POST'\nroom = 'dunk'
         [[rule]]\npath = '/later'\nroom = 'later'\n{OTHERWISE_OPEN}"
    );
    let door = site.door_with_rules(&rules, &[]);
    let paths = "--protect /?buy=7 --protect /air --protect /cart --protect /air?buy=7";
    let output = check(&site, door.address, &format!("dunk {paths}"));
    assert_found(&output, "ok", "A badge opens /?buy=7.");
    assert_found(&output, "problem", "No rule sends /air to the room dunk.");
    assert_found(&output, "ok", "A rule names /cart for POST, and has stopped");
    assert_found(&output, "not_checked", "also needs a turn at /_sluice/rooms/air/");
    assert_found(&check(&site, door.address, "later --protect /later"), "ok", "A badge opens");
}

#[test]
fn long_before_a_drop_the_check_finds_a_gateway_that_goes_around_the_door() {
    let site = GuardedShop::without_drop();
    site.plan_drop("air", "SHOE");
    let rules = format!(
        "[[rule]]\nquery = 'drop=air'\nturn = 'air'
         [[rule]]\npath = '/api'\nmethod = 'POST'\nturn = 'air'\n{OTHERWISE_OPEN}"
    );
    let door = site.door_with_rules(&rules, &[]);
    door.visitor("192.0.2.1").assert_sent_to("shop", "/cart?drop=air");
    let arguments = "air --protect /cart?drop=air --protect /api --open /cart";
    let output = check(&site, door.address, arguments);
    assert_found(&output, "ok", "A badge opens /cart?drop=air.");
    assert_found(&output, "ok", "No rule of a drop stops /cart.");
    assert_eq!(problems_in(&output), ["address"], "this door trusts the test as its proxy");
    assert_eq!(advice_in(&output), ["logins", "no_turn"]);

    let upstream = door.address;
    let gateway = start_server(move |head| match head.contains(" /_sluice/") {
        true => pass_on(head, upstream),
        false => "HTTP/1.0 200 OK\r\n\r\nThe shop".to_owned(),
    });
    let output = check(&site, gateway, arguments);
    assert_found(&output, "problem", "/cart?drop=air without a badge gives the status 200");
    assert_found(&output, "problem", "/api for POST, but a request");
}

#[test]
fn the_check_names_the_rules_that_stop_payers_and_the_buyers_of_other_goods() {
    let site = GuardedShop::with_running_drops(&["air", "old"]);
    site.ok("drop end old --yes");
    site.plan_drop("dunk", "dunk");
    let rules = format!(
        "[[rule]]\npath = '/cart'\nturn = ['air', 'dunk']
         [[rule]]\npath = '/checkout'\nroom = 'air'
         [[rule]]\npath = '/checkout'\nroom = 'dunk'
         [[rule]]\npath = '/checkout'\nroom = 'old'\n{OTHERWISE_OPEN}"
    );
    let door = site.door_with_rules(&rules, &[]);
    let output = check(&site, door.address, "air --protect /cart --open /cart?add=SOCKS");
    assert_found(&output, "problem", "The buyers of air are stopped by rule 3 (/checkout)");
    assert_found(&output, "problem", "The buyers of dunk are stopped by rule 2 (/checkout)");
    assert_found(&output, "problem", "/cart?add=SOCKS is closed by rule 1 (/cart).");
    assert_eq!(problems_in(&output), ["address", "open", "other_rooms", "other_rooms"]);
    assert!(output["advice"].to_string().contains("cannot pay under rule 2 (/checkout)."));
    let public = door.visitor("192.0.2.1").get("/_sluice/probe").json();
    assert!(!public.to_string().contains("dunk"), "{public}");
}

#[test]
fn the_check_names_a_login_page_and_a_health_probe_that_do_not_work() {
    let site = GuardedShop::selling(1);
    let shop = start_server(|head| match head.split(' ').nth(1).unwrap() {
        "/login" => "HTTP/1.0 302 Found\r\nLocation: /checkout/login\r\n\r\n".to_owned(),
        _ => "HTTP/1.0 400 Bad Request\r\n\r\n".to_owned(),
    });
    let secret = format!("--login-secret-file={}", site.write("secret", "s".repeat(32)).display());
    for (page, words) in [("/login", "/checkout/login leads back"), ("/in", "page /in gives")] {
        let door = door_before(&site, shop, &[&secret, "--login-page", page]);
        let probe = || door.visitor("").get("/_sluice/probe").json();
        wait_until("a probe of the shop", || probe()["useless_health_status"] == 400);
        let output = check(&site, door.address, "drop --protect /checkout");
        assert_found(&output, "problem", words);
        assert!(advice_in(&output).contains(&"shop_health"), "{output:#}");
    }
}

#[test]
fn both_checks_name_what_the_file_needs_and_a_door_lacks() {
    let site = GuardedShop::without_drop();
    let file = "drop = 'drop'\nopens = '2037-01-15T10:00Z'\nproducts.A.stock = 9
        waiting_room = { login = true, captcha = true, lots_per_address = 3 }";
    site.ok(&format!("apply {}", site.write("drop.toml", file).display()));
    let secret = format!("--login-secret-file={}", site.write("secret", "s".repeat(32)).display());
    for flags in [&[secret.as_str(), "--login-page=/login", "--login-if-needed"][..], &[]] {
        let door = door_before(&site, site.shop.address, flags);
        let output = check(&site, door.address, "drop --protect /checkout");
        assert_found(&output, "problem", "has no --captcha");
        let (exit, drop) = site.node.run_command("drop check drop");
        let both = format!("{output}{drop}");
        assert!(exit == 1 && both.contains("door_without_captcha"), "{both}");
        for words in ["no --login-page", "no way to join", "door_without_login", "no_way_past"] {
            assert_eq!(both.contains(words), flags.is_empty(), "{words}: {both}");
        }
    }
}

#[test]
fn the_check_says_what_a_storefront_lacks() {
    let site = GuardedShop::selling(1);
    let shop = start_server(|head| {
        let origin = header_in(head, "origin").filter(|it| it.ends_with(":1")).unwrap_or("*");
        format!(
            "HTTP/1.0 200 OK\r\nAccess-Control-Allow-Origin: {origin}\r\n\
             Access-Control-Allow-Credentials: true\r\n\
             Access-Control-Allow-Headers: Content-Type\r\n\r\n"
        )
    });
    let named = ["--storefront=http://127.0.0.1:1", "--storefront=http://127.0.0.1:2"];
    let door = door_before(&site, shop, &named);
    let others = "--storefront http://127.0.0.1:3 --storefront http://shop.example";
    let output = check(
        &site,
        door.address,
        &format!("drop --protect /checkout {} {others}", named.join(" ")),
    );
    assert_found(&output, "ok", "http://127.0.0.1:1 may call /checkout");
    assert_found(&output, "problem", "The shop does not let http://127.0.0.1:2 send JSON");
    assert_found(&output, "problem", "Start it with --storefront http://127.0.0.1:3");
    assert_found(&output, "problem", "are different sites");
}

mod thorough {
    use super::*;
    use crate::wordpress::server::WordPress;

    #[test]
    #[ignore = "needs WordPress"]
    fn the_check_recognises_a_page_of_wordpress_under_the_prefix_of_a_language() {
        let wordpress = WordPress::start();
        let upstream = wordpress.address;
        let shop = start_server(move |head| {
            let head = head.replace(header_in(head, "host").unwrap(), "shop.example");
            pass_on(&head.replace("GET /en/", "GET /"), upstream)
        });
        let site = GuardedShop::selling(1);
        let door = door_before(&site, shop, &["--shop-health", "off"]);
        let output = check(&site, door.address, "drop --protect /checkout");
        assert_found(&output, "problem", "/checkout without a badge: /en/checkout/");
        assert!(output.to_string().contains("/?pagename=checkout"), "{output:#}");
        assert!(!output.to_string().contains("route="), "{output:#}");
    }
}
