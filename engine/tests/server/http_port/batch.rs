//! Many calls in one request. A net thread serves a usual batch. hyper serves a chunked one, and
//! those of `HttpClient`, which closes its connection.

use serde_json::{Value, json};
use sluice_testkit::TestServer;
use sluice_testkit::http_client::HttpClient;

use super::access::{start_with_accounts, token_of, with_role};
use super::{pay, start};
use crate::shared_frames::{connect_http, exchange, metric, request};

pub(super) const TRACE: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

fn hold(cart: &str, product: &str, user: &str) -> Value {
    let items = json!([{ "product": product, "quantity": 1 }]);
    json!({ "call": "holdCart", "cart": cart, "user": user, "items": items })
}

pub(super) fn answers_to(
    server: &TestServer,
    headers: &str,
    calls: &[String],
    is_chunked: bool,
) -> Vec<Value> {
    let body = format!(r#"{{"calls":[{}]}}"#, calls.join(","));
    let request = request("POST /v1/batch", headers, &body, is_chunked);
    let response = exchange(&mut connect_http(server), &request);
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    let document: Value = serde_json::from_str(&response[response.find('{').unwrap()..]).unwrap();
    document["answers"].as_array().unwrap().clone()
}

fn send(http: &HttpClient, calls: &[Value]) -> Vec<Value> {
    let answer = http.send_unchecked(&format!("POST /v1/batch {}", json!({ "calls": calls })));
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.json["answers"].as_array().unwrap().clone()
}

/// The status of each answer, and the field of an invalid call.
pub(super) fn statuses(answers: &[Value]) -> String {
    let words = answers.iter().map(|answer| {
        let status = answer.get("code").unwrap_or(&answer["status"]).as_str().unwrap();
        answer["field"].as_str().map_or(status.to_owned(), |field| format!("{status}:{field}"))
    });
    words.collect::<Vec<_>>().join(" ")
}

#[test]
fn a_resolve_never_looks_like_the_refusal_of_the_lost_request() {
    let (server, http) = start();
    let alone = http.send_unchecked("POST /v1/reservations/R-1/resolve");
    assert_eq!((alone.status, &alone.json["code"]), (503, &json!("outcome_unknown")));
    let calls = [json!({ "call": "resolve", "id": "R-1" }).to_string()];
    for is_chunked in [false, true] {
        assert_eq!(statuses(&answers_to(&server, "", &calls, is_chunked)), "outcome_unknown");
    }
}

#[test]
fn each_call_gets_the_document_of_its_own_route() {
    let (_server, http) = start();
    http.done(r#"PUT /v1/products/SNK {"stock":"3","per_user_limit":1}"#);
    let calls = [
        hold("a", "SNK", "ada"),
        hold("b", "SNK", "bob"),
        hold("c", "other", "eve"),
        hold("d", "SNK", "ada"),
    ];
    let first: Vec<_> = calls.chunks(1).flat_map(|call| send(&http, call)).collect();
    assert_eq!(statuses(&first), "reserved reserved unknown_product limit_reached");
    assert_eq!(first[0]["repeated"], false);
    for (call, answer) in calls.iter().zip(send(&http, &calls)) {
        let mut body = call.as_object().unwrap().clone();
        body.remove("call");
        let cart = body.remove("cart").unwrap();
        let request = format!("PUT /v1/carts/{} {}", cart.as_str().unwrap(), json!(body));
        assert_eq!(answer, http.send(&request).json);
    }
}

#[test]
fn a_bad_call_fails_alone_and_the_calls_for_one_id_keep_their_order() {
    let (server, http) = start();
    for (product, is_chunked) in [("usual", false), ("chunked", true)] {
        http.done(&format!(r#"PUT /v1/products/{product} {{"stock":"10"}}"#));
        let [a, b, r] = ["a", "b", "r"].map(|id| format!("{product}-{id}"));
        send(&http, &[hold(&a, product, "ada")]);
        pay(&http, &a);
        let [sold, held] = [&a, &b].map(|cart| format!("{cart}#1"));
        let calls = [
            ("7".to_owned(), "invalid"),
            (hold(&b, product, "ä \"quoted\"").to_string(), "reserved"),
            (hold("", product, "ada").to_string(), "invalid:cart"),
            (json!({ "call": "cancel", "id": held }).to_string(), "cancelled"),
            (json!({ "call": "showCart", "cart": b }).to_string(), "not_held"),
            (json!({ "call": "returnUnits", "id": r, "order": sold }).to_string(), "done"),
            (json!({ "call": "showReservation", "id": r }).to_string(), "done"),
            (json!({ "call": "cancel", "id": a, "product": 1 }).to_string(), "invalid:product"),
            (json!({ "call": "poll", "group": "g", "member": "1" }).to_string(), "invalid:call"),
            (json!({ "call": "retire", "product": product }).to_string(), "invalid:call"),
            (r#"{"call":"cancel","id":"x","id":"y"}"#.to_owned(), "invalid"),
            (r#"{"call":"cancel","id":"\ud800"}"#.to_owned(), "invalid"),
            (r#"{"call":"cancel","id":"x","reason":1e999}"#.to_owned(), "invalid"),
        ];
        let (calls, expected): (Vec<_>, Vec<_>) = calls.into_iter().unzip();
        assert_eq!(statuses(&answers_to(&server, "", &calls, is_chunked)), expected.join(" "));
        let stock = http.done(&format!("GET /v1/products/{product}"));
        assert_eq!([&stock["free"], &stock["returned"]], ["10", "1"]);
        assert_eq!(statuses(&answers_to(&server, "", &calls[..1], is_chunked)), "invalid");
        assert_eq!(statuses(&answers_to(&server, "", &[], is_chunked)), "");
    }
}

#[test]
fn a_usual_batch_needs_no_adapter_thread_and_each_event_has_the_trace_of_its_call() {
    let (server, http) = start();
    http.done(r#"PUT /v1/groups/orders {"kinds":["reserved"]}"#);
    http.done(r#"PUT /v1/products/SNK {"stock":"150"}"#);
    let mut calls: Vec<_> = (0..200).map(|n| hold(&format!("o-{n}"), "SNK", "ada")).collect();
    calls[1]["traceparent"] = TRACE.into();
    calls[2]["traceparent"] = 7.into();
    let direct = || metric(&server, "sluice_port_requests_direct_total");
    let before = direct();
    let expected = [["reserved"].repeat(150), ["insufficient"].repeat(50)].concat();
    let calls: Vec<_> = calls.iter().map(Value::to_string).collect();
    assert_eq!(statuses(&answers_to(&server, "", &calls, false)), expected.join(" "));
    assert_eq!(direct() - before, 200);
    let batch = http.done("POST /v1/groups/orders/members/1/poll?limit=3");
    let events = batch["events"].as_array().unwrap();
    let traces: Vec<_> = events.iter().map(|event| event["traceparent"].as_str()).collect();
    assert_eq!(traces, [None, Some(TRACE), None]);
}

#[test]
fn a_malformed_batch_does_nothing() {
    let (_server, http) = start();
    http.done(r#"PUT /v1/products/SNK {"stock":"1000"}"#);
    let call = hold("a", "SNK", "ada");
    for body in [
        json!({ "calls": vec![&call; 257] }),
        json!({ "calls": [call], "atomic": true }),
        json!({ "calls": call }),
        json!([[call]]),
        json!({}),
    ] {
        http.expect(&format!("POST /v1/batch {body}"), 400, "invalid");
    }
    let body = json!({ "calls": [call] });
    http.expect(&format!("POST /v1/batch?atomic=1 {body}"), 400, "invalid");
    http.expect(&format!("PUT /v1/batch {body}"), 405, "invalid");
    http.with("Content-Type", "text/plain").expect(
        &format!("POST /v1/batch {body}"),
        415,
        "invalid",
    );
    let from_page = http.with("Origin", "https://example.com");
    from_page.expect(&format!("POST /v1/batch {body}"), 403, "forbidden");
    assert_eq!(http.done("GET /v1/products/SNK")["held"], "0");
    let saved = http.send_unchecked(&format!("POST /v1/batch \u{feff}{body:#}\r\n"));
    assert_eq!(saved.json["answers"][0]["status"], "reserved");
}

#[test]
fn a_batch_needs_a_token_and_each_call_its_role() {
    let directory = tempfile::tempdir().unwrap();
    let (server, http) = start_with_accounts(&directory.path().join("accounts.toml"));
    with_role(&http, "operate").done(r#"PUT /v1/products/SNK {"stock":"10"}"#);
    let calls = [
        hold("a", "SNK", "ada"),
        json!({ "call": "issueTicket", "sale": "drop", "user": "ada" }),
        json!({ "call": "returnUnits", "id": "r", "order": "a" }),
    ];
    http.expect(&format!("POST /v1/batch {}", json!({ "calls": calls })), 401, "unauthenticated");
    let calls = calls.map(|call| call.to_string());
    let short = [json!(["hold", "c", "ada", ["SNK", 1]]).to_string()];
    for is_chunked in [false, true] {
        let statuses_for = |role, calls| {
            let header = format!("Authorization: Bearer {}\r\n", token_of(role).reveal());
            statuses(&answers_to(&server, &header, calls, is_chunked))
        };
        assert_eq!(statuses_for("issue", &calls[..1]), "forbidden");
        assert_eq!(statuses_for("issue", &short), "forbidden");
        assert_eq!(statuses_for("issue", &calls), "forbidden unknown_sale forbidden");
        assert_eq!(statuses_for("buy", &calls), "reserved forbidden forbidden");
    }
}
