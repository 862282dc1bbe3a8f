//! Orders on the HTTP port: their invalid fields, and their forms in lookups and in the dashboard.

use serde_json::{Value, json};
use sluice_testkit::http_request;

use super::names::{order, with_id};
use super::{dashboard, start, with_new_key};

/// A request of the user `ada` with these items.
fn request(route: &str, items: &[(&str, u32)], mut body: Value) -> String {
    let item =
        |(product, quantity): &(&str, u32)| json!({ "product": product, "quantity": quantity });
    (body["user"], body["items"]) = ("ada".into(), items.iter().map(item).collect());
    format!("{route} {body}")
}

fn basket(items: &[(&str, u32)]) -> String {
    request("POST /v1/baskets", items, json!({}))
}

fn change(version: u16, items: &[(&str, u32)]) -> String {
    request("PUT /v1/reservations/A-1/items", items, json!({ "version": version }))
}

#[test]
fn a_basket_beyond_a_limit_names_the_lookup_of_its_user() {
    let (_server, http) = start();
    http.done(r#"PUT /v1/products/B {"stock":5,"per_user_limit":1}"#);
    let refusal = with_new_key(&http).0.expect(&basket(&[("B", 2)]), 409, "limit_reached");
    assert_eq!(refusal["lookup"], "/v1/users/ada/reservations");
}

#[test]
fn lookups_and_the_dashboard_name_an_order_that_was_changed_and_returned() {
    let (server, http, ops) = dashboard::start(|config| config);
    for product in ["A", "B", "POOL"] {
        http.done(&format!(r#"PUT /v1/products/{product} {{"stock":4}}"#));
    }
    http.done(r#"PUT /v1/products/B/draws {"draws":[{"product":"POOL","quantity":2}]}"#);
    with_id(&http, "A-1").expect(&basket(&[("A", 1), ("B", 1)]), 200, "reserved");
    http.expect(&change(3, &[("B", 2)]), 200, "reserved");
    http.expect("POST /v1/reservations/A-1/confirm", 200, "confirmed");
    with_id(&http, "R-1").done(&request(
        "POST /v1/returns",
        &[("B", 1)],
        json!({ "order": "A-1" }),
    ));

    let items = json!([
        { "product": "B", "quantity": 2, "returned": "1", "drawn": false },
        { "product": "POOL", "quantity": 4, "returned": "2", "drawn": true },
    ]);
    assert_eq!(http.expect("GET /v1/reservations/A-1/items", 200, "confirmed")["items"], items);
    let story = dashboard::succeed(&ops, "GET /dashboard/search?text=A-1")["order"].take();
    assert!(story["items"] == items && story["ended_ms"].is_string(), "{story}");
    let replaced = http.done("GET /v1/products/A/reservations")["reservations"][0].take();
    assert_eq!([&replaced["order"], &replaced["cause"]], ["A-1", "changed"]);
    let get = "GET /v1/products/POOL/reservations?state=confirmed&format=csv";
    let csv = http_request::send(&server.http_address().to_string(), None, get, []).text();
    assert!(
        csv.contains(",order,version,drawn,returned,") && csv.ends_with(",A-1,3,1,2,,,,,\n"),
        "{csv}"
    );
}

#[test]
fn bad_fields_are_refused_by_name_and_the_largest_basket_fits() {
    let ((_server, http), name) = (start(), "ü".repeat(64));
    http.done(&format!(r#"PUT /v1/products/{} {{"stock":101}}"#, "%C3%BC".repeat(64)));
    with_id(&http, "A-1").expect(&order(&name, "ada"), 200, "reserved");
    for (request, field) in [
        (basket(&[]), "items"),
        (basket(&[("A", 1); 101]), "items"),
        (basket(&[("A", 0)]), "quantity"),
        (change(1, &[("A", 1)]), "version"),
        (r#"POST /v1/reservations/A-1/extend {"deadline_ms":"600000"}"#.into(), "deadline_ms"),
        (r#"POST /v1/reservations/A-1/extend {"deadline_ms":"1800000000"}"#.into(), "deadline_ms"),
        // An empty list must not mean all units.
        (request("POST /v1/returns", &[], json!({ "order": "A-1" })), "items"),
    ] {
        assert_eq!(with_id(&http, "B").expect(&request, 400, "invalid")["field"], field);
    }
    http.expect(&change(2, &[(&name[..], 1); 100]).replace('ü', r"\u00fc"), 200, "reserved");
}
