//! What the HTTP port and the Redis port add to a line: estimates, their cache, and pipelines.

use std::time::Instant;

use serde_json::{Value, json};
use sluice_client::{GroupSettings, Place, Start};
use sluice_server::http_client;
use sluice_testkit::ports::call::{claim, hold_cart, join, show_line};
use sluice_testkit::ports::{Port, RedisPort, repeat_until};
use sluice_testkit::resp_client::{RespClient, resp_command};
use sluice_testkit::{TIMEOUT, TestServer};

use crate::scenarios::shop::{DROP, HOUR_MS, PortKind, QUICK_ROOM, Shop, now_ms, opens_at};

const USUAL_ROOM: &str = "waiting_room = {}";
const ISSUE: &str = r#"POST /v1/sales/drop/tickets {"user":"1","valid_ms":3600000}"#;

/// The drop starts in an hour.
fn open_with_room(stock: u64, room: &str, settings: &[(&'static str, &str)]) -> Shop {
    let shop = Shop::open(PortKind::Http, settings);
    shop.put_drop_of(stock, &format!("{}\n{room}", opens_at(now_ms() + HOUR_MS)));
    shop
}

fn connect_redis(shop: &Shop) -> RespClient {
    RespClient::connect(shop.server.redis_address()).unwrap()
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
fn a_claim_tells_the_wait_and_a_hold_that_must_wait_tells_no_place() {
    let mut shop = open_with_room(5, QUICK_ROOM, &[]);
    let mut redis = RedisPort::new(connect_redis(&shop));
    let claim = claim(DROP, "1", &shop.succeeds(&join(DROP, "1"), "joined")["place"]);
    shop.succeeds(&claim, "queueing retry_after_ms=125");
    redis.succeeds(&claim, "queueing retry_after_ms=125");
    shop.start_drop();
    shop.wait_for(&show_line(DROP), "done phase=admitting");
    let applicant = shop.send(&claim);
    let [low, likely, high] =
        ["wait_ms_min", "wait_ms_likely", "wait_ms_max"].map(|name| applicant.number(name));
    assert!(low <= likely && likely < high, "{applicant:?}");
    let admitted = shop.wait_for_ticket(&claim);

    let settings = GroupSettings { admission_lag_max: 1, ..GroupSettings::default() };
    let group =
        shop.with_client(async |it| it.create_group("orders", Start::After(0), &settings).await);
    assert!(group.unwrap().is_done());
    shop.wait_for(&show_line(DROP), "done phase=paused");
    let hold = hold_cart("C", "1", &[("7", 1)]).with("ticket", &admitted["ticket"]);
    for port in [&mut shop as &mut dyn Port, &mut redis] {
        port.fails(&hold, "queueing !stage !ahead !ahead_max");
    }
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
    let mut shop = open_with_room(1, USUAL_ROOM, &[("adapters.threads", "4")]);
    let joined = shop.succeeds(&join(DROP, "1"), "joined");
    let state = format!("done line_id={} early_joins=1", &joined["line_id"]);

    // Applying the file of the drop reads the line without the cache.
    let earlier_reads = engine_answers(&shop.server, "query_line");
    let started = Instant::now();
    for _ in 0..50 {
        let mut redis = RedisPort::new(connect_redis(&shop));
        for port in [&mut shop as &mut dyn Port, &mut redis] {
            port.succeeds(&show_line(DROP), &state);
            port.succeeds(&claim(DROP, "1", &joined["place"]), "queueing ahead_max=1");
        }
    }
    // Of all 101 claims, only that with a copied place reaches the engine.
    shop.fails(&claim(DROP, "2", &joined["place"]), "bad_place fault=wrong_user");
    let answers = |kind| repeat_until(|| engine_answers(&shop.server, kind), |count| *count != 0);
    assert_eq!(answers("claim_ticket"), 1);
    // A slower machine only raises this bound.
    let reads = answers("query_line") - earlier_reads;
    assert_ne!(reads, 0);
    assert!(u128::from(reads) <= 1 + started.elapsed().as_millis() / 250, "{reads} reads");

    let http = &shop.operator;
    let state = http.send("GET /v1/sales/drop/line");
    assert!(state.head.contains("cache-control: public, max-age=1\r\n"), "{state:?}");
    assert!(state.json.to_string().len() < 1000, "{state:?}");
    let missing = http.send("GET /v1/sales/other/line");
    assert!(missing.status == 404 && missing.head.contains("cache-control: no-store\r\n"));
}

#[test]
fn a_drop_with_a_room_issues_no_other_tickets_and_says_why() {
    let shop = open_with_room(1, USUAL_ROOM, &[]);
    let http = &shop.operator;
    http.done(&format!(r#"PUT /v1/sales/drop/keys/1 {{"secret":"{}"}}"#, "a".repeat(64)));
    let refusal = http.expect(ISSUE, 409, "has_line");
    assert!(refusal["detail"].as_str().unwrap().contains("Join it, and claim"), "{refusal}");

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
    let shop = open_with_room(1, USUAL_ROOM, &[]);
    let http = &shop.operator;
    http.done(r#"PUT /v1/groups/orders {"kinds":["joined"],"session_timeout_ms":600000}"#);
    let mut redis = connect_redis(&shop);
    let mut lines = Vec::from_iter((1..=40).map(|user| format!("SLUICE.JOIN drop {user} TIER 3")));
    lines.push("SLUICE.LINE drop SHOW".to_owned());
    redis.send(&lines.iter().flat_map(|line| resp_command(line)).collect::<Vec<_>>()).unwrap();

    for user in 1..=40 {
        let joined = redis.receive().unwrap();
        let claims = joined.field("place").text().parse::<Place>().unwrap().claims();
        assert_eq!((claims.user.0, claims.tier, joined.field("late").text()), (user, 3, "0"));
    }
    let state = redis.receive().unwrap();
    assert_eq!(state.field("early_joins").text(), "40");
    let tiers: Value = serde_json::from_str(state.field("tiers").text()).unwrap();
    assert_has(&tiers[0], &json!({ "tier": 3, "called_below": 0 }));

    let batch = repeat_until(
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
