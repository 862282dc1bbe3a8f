//! The answers of commands are true, and their advice works.

use std::net::SocketAddr;

use serde_json::{Value, json};
use sluice_testkit::harness::run;
use sluice_testkit::proxy::{Proxy, ProxyAction, ProxyHooks};
use sluice_testkit::{http_request, until};

use crate::shop::TestShop;

/// JavaScript reads this id as 8202450611648206000.
const LARGE_ID: &str = "8202450611648205453";

/// Holds a unit of product 7, and waits until the hold has expired. Returns its reference.
fn expired_hold(shop: &TestShop, cart: &str) -> String {
    let hold = shop.hold(&format!("{cart} 7 --user 1 --deadline 60s"));
    let show = format!("sluice show {}", hold.order);
    run(until("the expiry", async || shop.expect(&show, 0, "reservation")["state"] == "expired"));
    hold.reference
}

#[test]
fn an_expiry_is_final_after_a_cancel_or_without_late_confirms() {
    let shop = TestShop::start();
    shop.run("sluice product put 7 --stock 5 --hold 1ms --deadline 60s");
    expired_hold(&shop, "A");
    let text = shop.run("! sluice extend A#1 --until +1ms");
    assert!(text.contains("cancelled this order"), "{text}");
    for is_final in [false, true] {
        assert_eq!(shop.expect("sluice show A#1", 0, "reservation")["final"], is_final);
        assert_eq!(shop.expect("sluice cancel A#1", 0, "expired")["final"], true);
    }

    shop.expect("sluice product put 7 --keep-stock --late-confirms no", 0, "done");
    let shop = shop.restart();
    assert_eq!(
        shop.expect("sluice product show 7 --deadline 60s", 0, "product")["late_confirms"],
        false
    );
    let reference = expired_hold(&shop, "B");
    assert_eq!(shop.expect("sluice show B#1", 0, "reservation")["final"], true);
    shop.expect(&format!("sluice payment settle {reference} pi"), 1, "refund");
}

#[test]
fn a_hold_is_extended_up_to_the_maximum_age_and_survives_a_restart() {
    let shop = TestShop::start();
    let put = "sluice product put 7 --stock 5 --hold 1h --max-hold-age 5h --deadline 60s";
    assert_eq!(shop.expect(put, 0, "done")["hold_age_ms_max"], 5 * 3_600_000);
    shop.expect("sluice cart hold A 7 --user 1 --hold 6h", 1, "invalid");
    shop.hold("A 7 --user 1 --hold 2h");
    let extend = |until: &str| format!("sluice extend A#1 --until {until}");
    assert_eq!(shop.expect(&extend("+1h"), 0, "reserved")["repeated"], true);
    let deadline_ms = shop.expect(&extend("+4h"), 0, "reserved")["deadline_ms"].clone();
    for (command, advice) in [
        (extend("never"), "every hold ends"),
        (extend("20m"), "+20m"),
        ("sluice product put 7 --keep-stock --max-hold-age 15d".to_owned(), "14d"),
    ] {
        let output = shop.shell(&command);
        let text = String::from_utf8(output.stderr).unwrap().replace('\n', " ");
        assert!(output.status.code() == Some(2) && text.contains(advice), "{command}: {text}");
    }
    let events = shop.run("sluice tail --from beginning --no-follow --kind extended --json");
    assert_eq!(serde_json::from_str::<Value>(&events).unwrap()["deadline_ms"], deadline_ms);

    let shop = shop.restart();
    let refusal = shop.expect(&extend("+6h --deadline 60s"), 1, "too_long");
    assert_eq!(refusal["deadline_ms"], deadline_ms);
    shop.expect(&extend(&refusal["latest_ms"].to_string()), 0, "reserved");
    shop.expect("sluice product put 7 --keep-stock --max-hold-age 0", 0, "done");
    assert_eq!(shop.expect("sluice product show 7", 0, "product")["hold_age_ms_max"], 7_200_000);
}

#[test]
fn a_put_shows_the_stock_that_it_has_not_set() {
    let shop = TestShop::start();
    shop.run(
        "sluice product put 7 --stock 0 --deadline 60s; sluice product restock 7 20 --id in-23",
    );
    let again = shop.expect("sluice product put 7 --stock 0", 0, "unchanged");
    assert_eq!(json!([again["stock"], again["stock_set"]]), json!([20, false]));

    shop.run("sluice product put 8 --unlimited");
    assert_eq!(shop.expect("sluice product show 8", 0, "product")["free"], 1_u64 << 40);
    assert!(!shop.run("sluice product show 8").contains("1,099"));
    for command in ["put 8 --stock 5", "restock 8 5 --id in-8"] {
        let text =
            String::from_utf8(shop.shell(&format!("sluice product {command}")).stdout).unwrap();
        let text = text.replace('\n', " ");
        assert!(text.contains("a new product id") && !text.contains("restock"), "{text}");
    }
}

#[test]
fn ids_are_strings_too_and_a_large_one_causes_one_warning() {
    let shop = TestShop::start();
    let small = shop.shell("sluice product put 7 --stock 1 --opens now --deadline 60s --json");
    assert_eq!((small.status.code(), &small.stderr[..]), (Some(0), &b""[..]));
    shop.run(&format!("sluice product put {LARGE_ID} --stock 5; sluice ban add {LARGE_ID}"));
    shop.open_drop("drop", &format!("products.{LARGE_ID} = {{}}"));
    for (command, pointer) in [
        (&format!("cart hold A 7 --user {LARGE_ID}")[..], "/user_str"),
        ("ban list", "/user_str"),
        ("tail --from beginning --no-follow", "/product_str"),
        ("product list", "/products/1/product_str"),
        ("digest", "/products/1/product_str"),
        ("drop check drop", "/problems/ANY/products_str/0"),
    ] {
        let output = shop.shell(&format!("sluice {command} --json"));
        let last = String::from_utf8(output.stdout).unwrap().lines().last().unwrap().to_owned();
        let json: Value = serde_json::from_str(&last).unwrap();
        let problems = json["problems"].as_array().map_or(1, Vec::len);
        let has_id = |at: usize| {
            json.pointer(&pointer.replace("ANY", &at.to_string())) == Some(&json!(LARGE_ID))
        };
        assert!((0..problems).any(has_id), "{command}: {json}");
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert_eq!(stderr.matches("JavaScript").count(), 1, "{command}: {stderr}");
    }
    let ops = shop.node.ops.trim_start_matches("http://");
    let digest = http_request::send(ops, None, "GET /digest", []).text();
    assert!(digest.contains(&format!(r#""product_str":"{LARGE_ID}""#)), "{digest}");
}

/// Drops the first request that has 16 times the byte 0x4b, and all later ones of its connection.
#[derive(Default)]
struct RequestDropper {
    is_dropping: bool,
}

impl ProxyHooks for RequestDropper {
    fn on_request(&mut self, request: &[u8]) -> ProxyAction {
        self.is_dropping |= request.windows(16).any(|window| window == [0x4b; 16]);
        if self.is_dropping { ProxyAction::Drop } else { ProxyAction::Pass }
    }
}

#[test]
fn an_unanswered_cancel_must_be_repeated() {
    let shop = TestShop::start();
    shop.run("sluice product put 7 --stock 1 --deadline 60s");
    let server: SocketAddr = shop.node.url.trim_start_matches("sluice://").parse().unwrap();
    let proxy = Proxy::with_hooks(server, RequestDropper::default);
    let dropper = proxy.address();
    let id = "4b".repeat(16);
    let cancel = format!("sluice cancel {id} --server {dropper} --deadline 500ms --json");
    let mut error = Value::Null;
    // On a slow machine, the deadline can pass before the request is sent.
    run(until("an unknown outcome", async || {
        error = serde_json::from_slice(&shop.shell(&cancel).stdout).unwrap();
        error["error"] == "unresolved"
    }));
    assert!(error["message"].as_str().unwrap().contains("Repeat the command until"), "{error}");
}
