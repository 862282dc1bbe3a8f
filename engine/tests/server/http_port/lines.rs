//! The line of a sale, through the HTTP port and through the Redis port.
//!
//! A wave passes all called users who do not claim in time, and a busy machine can delay any claim.
//! So only one user claims in each wave, and the next user joins after that wave.

use std::time::Instant;

use serde_json::{Value, json};
use sluice_client::{
    Bytes32, Client, Draw, GroupSettings, Place, Start, UserId, new_reservation_id,
};
use sluice_protocol::line::order::{EARLY_END, commitment};
use sluice_server::http_client;
use sluice_testkit::resp_client::{RespClient, resp_command};
use sluice_testkit::{TIMEOUT, TestServer};

use super::client::HttpClient;
use super::line_port::{LinePort, create_sale, wait_for};
use super::{start, start_with};

const HOUR_MS: u32 = 3_600_000;
const ISSUE: &str = r#"POST /v1/sales/drop/tickets {"user":"1","valid_ms":3600000}"#;

fn redis_port(server: &TestServer) -> LinePort {
    LinePort::redis("drop", RespClient::connect(server.redis_address()).unwrap())
}

fn now_ms() -> u64 {
    new_reservation_id().created_ms().unwrap()
}

/// Checks the named members of a reply. `null` stands for an absent member.
#[track_caller]
fn assert_has(reply: &Value, expected: &Value) {
    for (name, value) in expected.as_object().unwrap() {
        assert_eq!(
            reply.get(name),
            Some(value).filter(|value| !value.is_null()),
            "{name} in {reply}"
        );
    }
}

#[test]
fn users_wait_and_buy_through_the_http_port() {
    let (_server, http) = start();
    wait_and_buy(&http, &mut LinePort::http("drop", &http));
}

#[test]
fn users_wait_and_buy_through_the_redis_port() {
    let (server, http) = start();
    wait_and_buy(&http, &mut redis_port(&server));
}

#[test]
fn users_name_products_and_give_tickets_back_through_both_ports() {
    for is_redis in [false, true] {
        let (server, http) = start();
        let mut port = if is_redis { redis_port(&server) } else { LinePort::http("drop", &http) };
        create_sale(&http, "drop", 7, 5);
        http.done(r#"PUT /v1/products/HALL {"stock":1}"#);
        http.done(r#"PUT /v1/products/CHILD {"stock":9}"#);
        http.done(r#"PUT /v1/products/CHILD/draws {"draws":[{"product":"HALL","quantity":1}]}"#);
        http.done("PUT /v1/sales/drop/products/CHILD");
        port.put(500, HOUR_MS);
        let (first, both) = (port.join(1), ["7", "CHILD"]);
        for (products, field, expected) in [
            (&both[..], "stage", "before_draw"),
            (&["CHILD"; 2], "stage", "no_stock"),
            (&["HALL"], "stage", "not_in_sale"),
            (&["CHLID"], "status", "unknown_product"),
            (&["7"; 9], "status", "invalid"),
            (&[], "status", "invalid"),
        ] {
            assert_eq!(port.claim_all(1, &first, products)[field], expected, "{products:?}");
        }
        assert_has(&port.leave(1, &first), &json!({ "status": "done", "changed": false }));
        http.done("POST /v1/sales/drop/open");
        let ticket = wait_for(|| port.claim_all(1, &first, &both), |it| it["units"] == 2);
        let second = port.join(2);
        wait_for(|| port.claim_all(2, &second, &both), |reply| reply["stage"] == "all_taken");
        assert_eq!(port.leave(2, &first)["status"], "bad_place");
        assert_has(&port.leave(1, &first), &json!({ "status": "done", "changed": true }));
        assert_eq!(fault(&mut port, 1, 1, &ticket), "not_admitted");
        let ticket = wait_for(|| port.claim_all(2, &second, &both), |it| it["units"] == 2);
        let items = both.map(|product| json!({ "product": product, "quantity": 1 }));
        let basket = json!({ "user": 2, "items": items, "ticket": ticket["ticket"] });
        http.with("Idempotency-Key", "A-1").expect(
            &format!("POST /v1/baskets {basket}"),
            200,
            "reserved",
        );
    }
}

fn wait_and_buy(http: &HttpClient, port: &mut LinePort) {
    assert_eq!(port.put(500, HOUR_MS)["status"], "unknown_sale");
    create_sale(http, "drop", 7, 1);
    http.done(&format!(r#"PUT /v1/sales/drop/keys/1 {{"secret":"{}"}}"#, "a".repeat(64)));
    let gateway_ticket = http.done(ISSUE);
    assert_eq!(port.join(1)["status"], "unknown_line");
    assert_has(&port.put(500, HOUR_MS), &json!({ "status": "done", "changed": true }));
    assert_has(&port.put(500, HOUR_MS), &json!({ "status": "done", "changed": false }));

    let [absent, _] = [2, 4].map(|user| port.join(user));
    assert_has(&absent, &json!({ "status": "joined", "late": false, "position": null }));
    let expected = json!({
        "status": "queueing", "stage": "before_draw", "phase": "gathering", "retry_after_ms": 125,
        "ahead": null, "ahead_min": 0, "ahead_max": 2, "wait_ms_min": 500, "wait_ms_max": null,
    });
    assert_has(&port.claim(2, &absent), &expected);
    let seed = draw(http, port);

    // A browser compares its own position with the threshold.
    let winner = port.join(1);
    let called_below = |state: &Value| state["tiers"][0]["called_below"].as_u64();
    let state = port.wait_for_state(|state| called_below(state) > winner["position"].as_u64());
    assert!(Some(seed.position(UserId(2))) < called_below(&state));
    refuse_bad_places(port, &winner);
    let applicant = port.claim(1, &winner);
    assert_has(&applicant, &json!({ "status": "queueing", "stage": "applicant" }));
    assert!(applicant["ahead_max"].is_u64() && applicant["wait_ms_min"].is_u64(), "{applicant}");
    let ticket = port.wait_for_ticket(1, &winner);
    assert_eq!(ticket["units"], 1, "the user has asked for two units, and one exists");
    assert_eq!(port.claim(2, &absent)["status"], "place_passed");

    let second_try = port.join(2);
    port.wait_for_state(|state| state["phase"] == "all_taken" && state["late_joins"] == 3);
    let expected = json!({
        "status": "queueing", "stage": "not_called", "phase": "all_taken",
        "ahead": 0, "ahead_min": 0, "ahead_max": 0, "wait_ms_likely": null, "wait_ms_max": null,
    });
    assert_has(&port.claim(2, &second_try), &expected);

    let id = new_reservation_id();
    assert_eq!(fault(port, 1, 1, &gateway_ticket), "unknown_key");
    assert_eq!(fault(port, 2, 1, &ticket), "wrong_user");
    assert_eq!(port.reserve(id, 7, 1, 1, &ticket)["status"], "reserved");
    http.expect(&format!("POST /v1/reservations/{id}/cancel"), 200, "cancelled");
    assert_eq!(fault(port, 1, 1, &ticket), "not_admitted");
    assert_eq!(port.claim(1, &winner)["status"], "place_passed");

    // The cancelled unit goes to the next user. A second unit is not promised to this user.
    let ticket = port.wait_for_ticket(2, &second_try);
    let restock = http.with("Idempotency-Key", &new_reservation_id().to_string());
    restock.done(r#"POST /v1/products/7/restock {"quantity":1}"#);
    assert_eq!(fault(port, 2, 2, &ticket), "too_many_units");
    assert_eq!(port.reserve(new_reservation_id(), 7, 2, 1, &ticket)["status"], "reserved");
    assert_has(
        &port.wait_for_state(|state| state["used"] == 2),
        &json!({ "issued": 2, "tickets": 0 }),
    );

    assert_has(&port.remove(), &json!({ "status": "done", "changed": true }));
    assert_eq!(port.claim(1, &winner)["status"], "unknown_line");
    port.wait_for_state(|state| state["status"] == "unknown_line");
    http.done(ISSUE);
}

/// Closes the early list of two users, adds a late user, passes the value of the beacon, and opens
/// the sale. Returns the order that follows from the published values.
fn draw(http: &HttpClient, port: &mut LinePort) -> Draw {
    let value = "c".repeat(64);
    let no_beacon = port.put_beacon_value(&value);
    assert!(no_beacon["detail"].as_str().unwrap().contains("announced no beacon"), "{no_beacon}");
    let later_ms = now_ms() + u64::from(HOUR_MS);
    assert_eq!(port.announce(later_ms, later_ms)["status"], "invalid");
    assert_eq!(port.announce(later_ms, later_ms + 1000)["status"], "done");
    assert_has(
        &port.put_beacon_value(&value),
        &json!({ "status": "wrong_phase", "phase": "gathering" }),
    );
    let announced = port.wait_for_state(|state| state["beacon_source"] == "dice");
    assert_has(&announced, &json!({ "beacon_round": "9", "root": null, "rate_per_minute": 1200 }));

    // The engine refuses a time that has passed while the request was on its way.
    wait_for(|| port.announce(now_ms() + 200, later_ms), |reply| reply["status"] == "done");
    let listed = port.wait_for_state(|state| state["phase"] == "awaiting_draw");
    assert_has(&listed, &json!({ "early_joins": 2, "ordering_key": null, "seed": null }));
    assert_has(&port.join(3), &json!({ "late": true, "position": EARLY_END }));
    assert_eq!(port.put_beacon_value(&value)["status"], "done");
    http.done("POST /v1/sales/drop/open");

    let drawn = port.wait_for_state(|state| state["seed"].is_string());
    let bytes = |text: &Value| text.as_str().unwrap().parse::<Bytes32>().unwrap();
    let key = bytes(&drawn["ordering_key"]);
    let draw = Draw::new(&key, &bytes(&listed["root"]), Some(&value.parse().unwrap()));
    assert_eq!(commitment(&key.0), bytes(&announced["commitment"]));
    assert_has(&drawn, &json!({ "seed": draw.seed().to_string(), "beacon_value": value }));
    assert_eq!(port.put_beacon_value(&"d".repeat(64))["status"], "wrong_phase");
    draw
}

/// `joined` has the place of user 1, and the line has called it.
fn refuse_bad_places(port: &mut LinePort, joined: &Value) {
    assert_has(&port.claim(9, joined), &json!({ "status": "bad_place", "fault": "wrong_user" }));
    let mut forged = joined["place"].as_str().unwrap().to_owned();
    let other = if &forged[140..141] == "A" { "B" } else { "A" };
    forged.replace_range(140..141, other);
    let reply = port.claim(1, &json!({ "place": forged }));
    assert_has(&reply, &json!({ "status": "bad_place", "fault": "bad_signature" }));
}

/// The fault of a ticket that must be refused.
#[track_caller]
fn fault(port: &mut LinePort, user: u64, quantity: u32, admitted: &Value) -> Value {
    let reply = port.reserve(new_reservation_id(), 7, user, quantity, admitted);
    assert_eq!(reply["status"], "bad_ticket", "{reply}");
    reply["fault"].clone()
}

#[tokio::test]
async fn a_claim_tells_the_wait_and_a_reserve_that_must_wait_tells_no_place() {
    let (server, http) = start();
    create_sale(&http, "drop", 7, 5);
    let mut port = LinePort::http("drop", &http);
    assert_eq!(port.put(500, HOUR_MS)["status"], "done");
    let joined = port.join(1);
    http.done("POST /v1/sales/drop/open");
    port.wait_for_state(|state| state["phase"] == "admitting");
    let applicant = port.claim(1, &joined);
    let [low, likely, high] = ["wait_ms_min", "wait_ms_likely", "wait_ms_max"]
        .map(|name| applicant[name].as_u64().unwrap_or_else(|| panic!("{applicant} lacks {name}")));
    assert!(low <= likely && likely < high, "{applicant}");
    let ticket = port.wait_for_ticket(1, &joined);

    let client = Client::connect(&server.url()).await.unwrap().with_deadline(TIMEOUT);
    let settings = GroupSettings { admission_lag_max: 1, ..GroupSettings::default() };
    let _ = client.create_group("orders", Start::After(0), &settings).await.unwrap();
    port.wait_for_state(|state| state["phase"] == "paused");
    let id = new_reservation_id();
    assert_eq!(redis_port(&server).reserve(id, 7, 1, 1, &ticket), json!({ "status": "queueing" }));
    let body = json!({ "product": "7", "user": "1", "quantity": 1, "ticket": ticket["ticket"] });
    let buyer = http.with("Idempotency-Key", &id.to_string());
    let problem = buyer.expect(&format!("POST /v1/reservations {body}"), 429, "queueing");
    assert_has(&problem, &json!({ "stage": null, "ahead": null, "ahead_max": null }));
}

/// The number of answers that the engine has given to requests of this kind.
fn engine_answers(server: &TestServer, kind: &str) -> u64 {
    let (_, metrics) =
        http_client::get(&server.ops_address().to_string(), "/metrics", TIMEOUT).unwrap();
    let prefix = format!("sluice_answers_total{{kind=\"{kind}\"");
    let lines = metrics.lines().filter(|line| line.starts_with(&prefix));
    lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

#[test]
fn all_threads_answer_polls_and_early_claims_from_one_cache() {
    let (server, http) = start_with(|config| config.with("adapters.threads", 4));
    create_sale(&http, "drop", 7, 1);
    http.done("PUT /v1/sales/drop/line");
    let mut port = LinePort::http("drop", &http);
    let joined = port.join(1);

    let started = Instant::now();
    for _ in 0..50 {
        for port in [&mut port, &mut redis_port(&server)] {
            assert_has(&port.show(), &json!({ "line_id": joined["line_id"], "early_joins": 1 }));
            assert_has(&port.claim(1, &joined), &json!({ "status": "queueing", "ahead_max": 1 }));
        }
    }
    // Of all 101 claims, only that with a copied place reaches the engine.
    assert_eq!(port.claim(2, &joined)["fault"], "wrong_user");
    let answers = |kind| wait_for(|| engine_answers(&server, kind).into(), |count| *count != 0);
    assert_eq!(answers("claim_ticket"), 1);
    // A slower machine only raises this bound.
    let reads = answers("query_line").as_u64().unwrap();
    assert!(u128::from(reads) <= 1 + started.elapsed().as_millis() / 250, "{reads} reads");

    let state = http.send("GET /v1/sales/drop/line");
    assert!(state.head.contains("cache-control: public, max-age=1\r\n"), "{state:?}");
    assert!(state.json.to_string().len() < 1000, "{state:?}");
    let missing = http.send("GET /v1/sales/other/line");
    assert!(missing.status == 404 && missing.head.contains("cache-control: no-store\r\n"));
}

#[test]
fn a_sale_with_a_line_issues_no_other_tickets_and_says_why() {
    let (_server, http) = start();
    create_sale(&http, "drop", 7, 1);
    http.done(&format!(r#"PUT /v1/sales/drop/keys/1 {{"secret":"{}"}}"#, "a".repeat(64)));
    http.done("PUT /v1/sales/drop/line");
    let refusal = http.expect(ISSUE, 409, "has_line");
    assert!(refusal["detail"].as_str().unwrap().contains("Join the line"), "{refusal}");
    let refusal = http.expect(r#"PUT /v1/sales/drop {"requires_ticket":false}"#, 409, "invalid");
    assert_eq!(refusal["field"], "requires_ticket");
    assert!(refusal["detail"].as_str().unwrap().contains("Remove the line"), "{refusal}");

    let join = |tier: u8| format!(r#"POST /v1/sales/drop/line/join {{"user":"1","tier":{tier}}}"#);
    for tier in (0..=17).chain([255]) {
        assert_eq!(http.expect(&join(tier), 200, "joined")["tier"], tier);
    }
    let claim = json!({ "user": "1", "place": "A".repeat(150) });
    let malformed = http.expect(&format!("POST /v1/sales/drop/line/claim {claim}"), 400, "invalid");
    assert_eq!(malformed["field"], "place");
}

#[test]
fn a_pipeline_of_joins_gets_its_places_and_a_consumer_gets_their_events() {
    let (server, http) = start();
    create_sale(&http, "drop", 7, 1);
    http.done(r#"PUT /v1/groups/orders {"kinds":["joined"],"session_timeout_ms":600000}"#);
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    let mut lines = vec!["SLUICE.LINE drop PUT".to_owned()];
    lines.extend((1..=40).map(|user| format!("SLUICE.JOIN drop {user} TIER 3")));
    lines.push("SLUICE.LINE drop SHOW".to_owned());
    redis.send(&lines.iter().flat_map(|line| resp_command(line)).collect::<Vec<_>>()).unwrap();

    assert_eq!(redis.receive().unwrap().status(), "done");
    for user in 1..=40 {
        let joined = redis.receive().unwrap();
        let claims = joined.field("place").text().parse::<Place>().unwrap().claims();
        assert_eq!((claims.user.0, claims.tier, joined.field("late").text()), (user, 3, "0"));
    }
    let state = redis.receive().unwrap();
    assert_eq!(state.field("early_joins").text(), "40");
    let tiers: Value = serde_json::from_str(state.field("tiers").text()).unwrap();
    assert_has(&tiers[0], &json!({ "tier": 3, "called_below": 0 }));

    let batch = wait_for(
        || http.done("POST /v1/groups/orders/members/1/poll"),
        |batch| batch["events"].as_array().unwrap().len() == 40,
    );
    let line_id = state.field("line_id").text();
    let expected = json!({ "kind": "joined", "line_id": line_id, "id": null, "quantity": null });
    let mut users = Vec::new();
    for event in batch["events"].as_array().unwrap() {
        assert_has(event, &expected);
        users.push(event["user"].as_str().unwrap().parse::<u64>().unwrap());
    }
    users.sort_unstable();
    assert_eq!(users, Vec::from_iter(1..=40));
}
