//! The requests and the bytes that a page can spare a door.

use ring::hmac;
use serde_json::{Value, json};
use sluice_protocol::ticket::KeySecret;
use sluice_testkit::door::visitor::Visitor;

use crate::curl::Curl;
use crate::guarded_shop::GuardedShop;

fn ask(visitor: &mut Visitor) -> Value {
    visitor.call("me", &json!({ "follows_state": true })).json()
}

fn first_proof(visitor: &mut Visitor) -> Value {
    assert_eq!(ask(visitor)["may_join_first"], true);
    let mut proof = json!(visitor.solve());
    proof["is_first"] = true.into();
    proof["follows_state"] = true.into();
    proof
}

#[test]
fn two_tabs_that_join_without_asking_again_get_one_place() {
    let site = GuardedShop::undated(1);
    let door = site.door(&[]);
    let mut visitor = door.visitor("192.0.2.1");
    let proofs = [(); 2].map(|()| first_proof(&mut visitor));
    let places = proofs.map(|proof| visitor.call("join", &proof).json());
    assert_eq!([&places[0]["is_quiet"], &places[1]["lot"]], [&json!(true), &places[0]["lot"]]);
    assert_eq!(site.ok("room show drop")["early_joins"], 1);
    assert_eq!(visitor.me().get("is_quiet"), None, "this caller has not asked for it");
}

#[test]
fn a_browser_that_loses_its_cookies_must_ask_after_its_join() {
    let site = GuardedShop::undated(1);
    let door = site.door(&[]);
    let mut visitor = door.visitor("192.0.2.1");
    let proof = first_proof(&mut visitor);
    visitor.cookies.clear();
    let place = visitor.call("join", &proof).json();
    assert_eq!((&place["state"], place.get("is_quiet")), (&json!("waiting"), None));
}

#[test]
fn the_public_state_gives_each_quiet_place_its_position() {
    let site = GuardedShop::undated_with(0, "waiting_room.rate = '2/s'");
    let door = site.door(&[]);
    let join = |number: u32| {
        let mut visitor = door.visitor(&format!("10.{}.{}.1", number / 200, number % 200));
        let proof = first_proof(&mut visitor);
        let lot: [u8; 8] =
            serde_json::from_value(visitor.call("join", &proof).json()["lot"].take()).unwrap();
        (visitor, lot)
    };
    let mut crowd = Vec::from_iter((0..300).map(join));
    assert_eq!(crowd[0].0.get("/_sluice/state").json()["quiet"], Value::Null);
    site.ok("drop start drop --yes");
    door.wait_for_phase("sold_out");
    let quiet = crowd[0].0.get("/_sluice/state").json()["quiet"].take();
    let seed: KeySecret = quiet["seed"].as_str().unwrap().parse().unwrap();
    let mut quiet_places = 0;
    for (visitor, lot) in &mut crowd {
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &seed.0), lot);
        let position = u64::from_be_bytes(*tag.as_ref().first_chunk().unwrap()) >> 12;
        let place = ask(visitor);
        assert_eq!(place["position"], position);
        let is_quiet = place["is_quiet"] == true;
        assert_eq!(is_quiet, position >= quiet["tiers"]["0"]["from"].as_u64().unwrap(), "{place}");
        quiet_places += u32::from(is_quiet);
    }
    assert!((200..300).contains(&quiet_places), "{quiet_places}");
}

#[test]
fn the_files_of_the_page_are_compressed_for_those_who_accept_it() {
    let site = GuardedShop::undated(1);
    let door = site.door(&[]);
    let get = |flags: &[&str]| Curl::http1(door.address).send("/_sluice/room.js", flags);
    let plain = get(&["--header", "Accept-Encoding: br, gzip;q=0"]);
    let packed = get(&["--header", "Accept-Encoding: br, GZIP;q=0.5"]);
    assert!(
        plain.head.contains("vary: accept-encoding") && !plain.head.contains("content-encoding")
    );
    assert!(
        packed.head.contains("content-encoding: gzip") && 3 * packed.body.len() < plain.body.len()
    );
    assert_eq!(get(&["--compressed"]).body, plain.body);
}
