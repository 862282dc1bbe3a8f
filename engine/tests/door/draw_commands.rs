//! The draws of a drop without a door: `sluice room`, and the HTTP port.

use serde_json::{Value, json};
use sluice_protocol::drops::SteerAction;
use sluice_testkit::{http_request, wait_until};

use crate::drop_times::{PRESALE, SLOTS};
use crate::guarded_shop::GuardedShop;

/// Returns the place, and the id of its line.
fn join(site: &GuardedShop, user: &str) -> (String, Value) {
    let mut joined = site.ok(&format!("room join drop --user {user}"));
    (joined["place"].as_str().unwrap().to_owned(), joined["line_id"].take())
}

fn site_with_http() -> (GuardedShop, String) {
    let site = GuardedShop::with_node_flags(&["--http-listen", "127.0.0.1:0"]);
    let http = site.node.http.replace("http://", "");
    (site, http)
}

fn send(address: &str, request: &str) -> Value {
    let headers = [("Content-Type", "application/json")];
    http_request::send(address, None, request, headers).text().parse().unwrap()
}

#[test]
fn buyers_can_save_the_state_of_a_raffle() {
    let (site, http) = site_with_http();
    let site = site.with_drop("waiting_list = { answer_time = '1h', raffle_opens = '1d' }");
    let draws = site.ok("room list drop")["lines"].take();
    let id = &draws.as_array().unwrap().iter().find(|it| it["raffle"] == true).unwrap()["line_id"];
    let shown = site.ok(&format!("room show drop --draw {id}"));
    let saved = send(&http, &format!("GET /v1/sales/drop/lines/{id}"));
    assert_eq!(saved["commitment"], shown["commitment"].as_str().unwrap());
}

#[test]
fn a_place_for_a_later_draw_has_its_own_state_and_estimate_and_can_move() {
    let (site, http) = site_with_http();
    let site = site.with_drop(PRESALE);
    let opens_ms = site.open_in(2);
    let (place, id) = join(&site, "guest");
    let shown = site.ok(&format!("room show drop --draw {id}"));
    assert_eq!((&shown["phase"], &shown["start_ms"]), (&json!("gathering"), &json!(opens_ms)));
    let saved = send(&http, &format!("GET /v1/sales/drop/lines/{id}"));
    assert_eq!(saved["commitment"], shown["commitment"]);
    assert_ne!(send(&http, "GET /v1/sales/drop/line")["commitment"], shown["commitment"]);
    assert_eq!(send(&http, "GET /v1/sales/drop/lines/99")["status"], 404);
    assert_eq!(site.node.outcome("room show drop --draw 99"), (1, "unknown_line".to_owned()));

    let own = format!("drop --user guest --place {place}");
    let body = json!({ "user": "guest", "place": place });
    let over_http = send(&http, &format!("POST /v1/sales/drop/line/claim {body}"));
    for claim in [over_http, site.node.run_command(&format!("room claim {own} --item SHOE")).1] {
        assert_eq!(claim["stage"], "before_draw", "{claim}");
        assert!(claim["wait_ms_min"].as_u64() > Some(3_600_000), "{claim}");
    }
    assert_eq!(site.ok(&format!("room leave {own}"))["changed"], false);
    let moved = site.ok(&format!("room move {own} --to-user ada"))["place"].take();
    site.open_in(0);
    assert_eq!(site.node.outcome(&format!("room claim {own} --wait")).1, "bad_place");
    site.ok(&format!("room claim drop --user ada --wait --place {}", moved.as_str().unwrap()));
}

#[test]
fn a_member_who_waits_gets_the_early_place_in_the_public_draw() {
    let site = GuardedShop::before_the_drop(PRESALE);
    let (place, _) = join(&site, "ada --tier 1");
    let claim = format!("room claim drop --user ada --place {place}");
    site.open_in(1);
    let presale = site.ok(&format!("{claim} --wait"))["ticket"].take();
    site.open_in(0);
    assert_eq!(site.node.outcome(&claim).1, "bad_place");
    let public = site.ok(&format!("{claim} --wait"))["ticket"].take();
    let hold = |ticket: Value| {
        site.node
            .outcome(&format!("cart hold A SHOE --user ada --ticket {}", ticket.as_str().unwrap()))
            .1
    };
    assert_eq!([presale, public].map(hold), ["bad_ticket", "reserved"]);
    assert_eq!(site.ok("room show drop")["late_joins"], 0);
}

#[test]
fn each_past_draw_can_be_exported_and_checked() {
    let site = GuardedShop::before_the_drop(SLOTS);
    site.begin_trial(&[]);
    let mut places = vec![join(&site, "ada")];
    site.steer(&SteerAction::EndTrial);
    for _ in 0..2 {
        places.push(join(&site, "ada"));
        site.open_in(0);
        site.end_round();
    }
    let lines = site.ok("room list drop")["lines"].take();
    let file = site.path("list").display().to_string();
    for (nth, (place, id)) in places.iter().enumerate() {
        assert_eq!((&lines[nth]["line_id"], &lines[nth]["trial"]), (id, &json!(nth == 0)));
        let claim = format!("room claim drop --user ada --place {place} --wait");
        assert_eq!(site.node.outcome(&claim).1, "bad_place");
        site.ok(&format!("room export drop --draw {id} --file {file} --for-auditor"));
        for source in ["drop".to_owned(), format!("--file {file}")] {
            let (_, audit) =
                site.node.run_command(&format!("room verify {source} --place {place}"));
            assert_eq!(
                (&audit["reasons"], &audit["exact_place"]),
                (&json!(["no_beacon"]), &json!(1))
            );
        }
    }
}

#[test]
fn the_value_of_one_draw_does_not_replace_that_of_another() {
    let site = GuardedShop::before_the_drop(&format!(
        "{PRESALE}\nwaiting_room.list_closes = '2d'
        waiting_room.beacon = 'drand-quicknet'\nwaiting_room.wait_for_beacon = true"
    ));
    let [presale, public] = ["ada --tier 1", "bo"].map(|user| join(&site, user).1);
    let [first, second] = ["1", "2"].map(|digit| digit.repeat(64));
    let show = |id: &Value| site.ok(&format!("room show drop --draw {id}"));
    site.open_in(1);
    assert_eq!(show(&presale)["phase"], "awaiting_draw");
    assert_eq!(site.node.run_command(&format!("room value drop {first}")).0, 2);
    let for_public = format!("room value drop --draw {public} {second}");
    assert_eq!(site.node.run_command(&for_public).0, 1);
    site.ok(&format!("room value drop --draw {presale} {first}"));
    wait_until("the draw", || show(&presale)["ordering_key"].is_string());
    assert_eq!(site.ok(&for_public)["line_id"], public);
    site.open_in(0);
    assert_eq!([presale, public].map(|id| show(&id)["beacon_value"].take()), [first, second]);
}
