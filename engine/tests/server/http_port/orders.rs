//! Orders on the HTTP port: their invalid fields, and their forms in lookups.

use serde_json::{Value, json};
use sluice_testkit::http_request;

use super::names::with_id;
use super::{hold, pay, start};

/// A request of the user `ada` with these items.
fn request(route: &str, items: &[(&str, u32)], mut body: Value) -> String {
    let item =
        |(product, quantity): &(&str, u32)| json!({ "product": product, "quantity": quantity });
    (body["user"], body["items"]) = ("ada".into(), items.iter().map(item).collect());
    format!("{route} {body}")
}

fn cart(items: &[(&str, u32)]) -> String {
    request("PUT /v1/carts/A", items, json!({}))
}

#[test]
fn a_cart_beyond_a_limit_names_the_lookup_of_its_user() {
    let (_server, http) = start();
    http.done(r#"PUT /v1/products/B {"stock":5,"per_user_limit":1}"#);
    let refusal = http.expect(&cart(&[("B", 2)]), 409, "limit_reached");
    assert_eq!(refusal["lookup"], "/v1/users/ada/reservations");
}

#[test]
fn lookups_name_an_order_that_was_changed_and_returned() {
    let (server, http) = start();
    for product in ["A", "B", "POOL"] {
        http.done(&format!(r#"PUT /v1/products/{product} {{"stock":4}}"#));
    }
    http.done(r#"PUT /v1/products/B/draws {"draws":[{"product":"POOL","quantity":2}]}"#);
    http.expect(&cart(&[("A", 1), ("B", 1)]), 200, "reserved");
    http.expect(&cart(&[("B", 2)]), 200, "reserved");
    pay(&http, "A");
    with_id(&http, "R-1").done(&request(
        "POST /v1/returns",
        &[("B", 1)],
        json!({ "order": "A#1" }),
    ));

    let items = json!([
        { "product": "B", "quantity": 2, "returned": "1", "drawn": false },
        { "product": "POOL", "quantity": 4, "returned": "2", "drawn": true },
    ]);
    assert_eq!(http.expect("GET /v1/reservations/A%231/items", 200, "confirmed")["items"], items);
    let replaced = http.done("GET /v1/products/A/reservations")["reservations"][0].take();
    assert_eq!([&replaced["order"], &replaced["cause"]], ["A#1", "changed"]);
    let get = "GET /v1/products/POOL/reservations?state=confirmed&format=csv";
    let csv = http_request::send(&server.http_address().to_string(), None, get, []).text();
    assert!(csv.contains(",order,version,drawn,returned,") && csv.contains(",A#1,2,1,2,"), "{csv}");
}

#[test]
fn bad_fields_are_refused_by_name_and_the_largest_cart_fits() {
    let ((_server, http), name) = (start(), "ü".repeat(64));
    http.done(&format!(r#"PUT /v1/products/{} {{"stock":101}}"#, "%C3%BC".repeat(64)));
    http.expect(&hold("A", &name, "ada"), 200, "reserved");
    for (request, field) in [
        (cart(&[("A", 1); 101]), "items"),
        (cart(&[("A", u32::MAX)]), "quantity"),
        (r#"POST /v1/reservations/A%231/extend {"deadline_ms":"600000"}"#.into(), "deadline_ms"),
        (
            r#"POST /v1/reservations/A%231/extend {"deadline_ms":"1800000000"}"#.into(),
            "deadline_ms",
        ),
        // An empty list must not mean all units.
        (request("POST /v1/returns", &[], json!({ "order": "A#1" })), "items"),
    ] {
        assert_eq!(with_id(&http, "B").expect(&request, 400, "invalid")["field"], field);
    }
    http.expect(&cart(&[(&name[..], 1); 100]).replace('ü', r"\u00fc"), 200, "reserved");
}
