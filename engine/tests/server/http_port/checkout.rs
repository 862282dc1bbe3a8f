//! Baskets, changes, returns, draws and the limit of a sale on the HTTP port and in the dashboard.

use serde_json::{Value, json};
use sluice_testkit::{http_request, until};

use super::names::{order, with_id};
use super::{dashboard, start, start_with, with_new_key};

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
fn a_refusal_names_each_item_that_fails() {
    let (_server, http) = start();
    http.done(r#"PUT /v1/products/A {"stock":3}"#);
    http.done(r#"PUT /v1/products/B {"stock":5,"per_user_limit":1}"#);
    http.done(r#"PUT /v1/products/7 {"stock":1}"#);
    let items = [("7", 1), ("B", 2), ("A", 2), ("C", 1), ("A", 2)];
    let refusal = with_new_key(&http).0.expect(&basket(&items), 409, "limit_reached");
    let expected = json!([
        { "item": 2, "product": "B", "status": "limit_reached", "free": "5", "limit": "1" },
        { "item": 3, "product": "A", "status": "insufficient", "free": "3" },
        { "item": 4, "product": "C", "status": "unknown_product" },
        { "item": 5, "product": "A", "status": "insufficient", "free": "3" },
    ]);
    assert_eq!(refusal["failed_items"], expected);
    assert_eq!(refusal["lookup"], "/v1/users/ada/reservations");
    assert_eq!(http.done("GET /v1/products/7")["free"], "1");
}

#[test]
fn an_order_goes_from_the_cart_to_the_return_and_lookups_name_it() {
    let (server, http, ops) = dashboard::start(|config| config);
    for product in ["A", "B", "POOL"] {
        http.done(&format!(r#"PUT /v1/products/{product} {{"stock":4}}"#));
    }
    http.done(r#"PUT /v1/products/B/draws {"draws":[{"product":"POOL","quantity":2}]}"#);
    let held = with_id(&http, "A-1").expect(&basket(&[("A", 1), ("B", 1)]), 200, "reserved");
    assert_eq!(http.done("GET /v1/products/B/draws")["draws"][0]["free"], "2");
    assert_eq!(
        http.expect(&change(2, &[("B", 3)]), 409, "insufficient")["failed_items"][0]["free"],
        "2"
    );
    assert_eq!(http.expect("GET /v1/reservations/A-1/items", 200, "reserved")["version"], 1);
    let changed = http.expect(&change(3, &[("B", 2)]), 200, "reserved");
    assert_eq!(changed["deadline_ms"], held["deadline_ms"]);
    let terms = json!({ "version": 3, "confirm": true });
    http.expect(&request("PUT /v1/reservations/A-1/items", &[("B", 2)], terms), 409, "reserved");
    http.expect(r#"POST /v1/reservations/A-1/confirm {"version":1}"#, 409, "changed");
    http.expect(r#"POST /v1/reservations/A-1/confirm {"version":3}"#, 200, "confirmed");
    http.expect(&change(4, &[("B", 1)]), 409, "confirmed");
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
    assert_eq!(http.done("GET /v1/reservations/R-1")["order"], "A-1");
    let story = dashboard::succeed(&ops, "GET /dashboard/search?text=A-1")["order"].take();
    assert!(story["items"] == items && story["ended_ms"].is_string(), "{story}");
    let replaced = http.done("GET /v1/products/A/reservations")["reservations"][0].take();
    assert_eq!([&replaced["order"], &replaced["cause"]], ["A-1", "changed"]);
    let get = "GET /v1/products/POOL/reservations?state=confirmed&format=csv";
    let csv = http_request::send(&server.http_address().to_string(), None, get, []).text();
    assert!(
        csv.contains(",order,version,drawn,returned,") && csv.ends_with(",A-1,3,1,2,,\n"),
        "{csv}"
    );
}

#[test]
fn a_ticket_buys_one_of_five_sizes_and_a_return_allows_another() {
    let (_server, http) = start();
    http.done(r#"PUT /v1/sales/drop {"requires_ticket":true}"#);
    http.done(&format!(r#"PUT /v1/sales/drop/keys/1 {{"secret":"{}"}}"#, "a".repeat(64)));
    http.done(r#"PUT /v1/sales/drop/limit {"per_user_limit":1}"#);
    let sizes = ["S-40", "S-41", "S-42", "S-43", "S-44"];
    for size in sizes {
        http.done(&format!(r#"PUT /v1/products/{size} {{"stock":2,"per_user_limit":1}}"#));
        http.done(&format!("PUT /v1/sales/drop/products/{size}"));
    }
    http.done("POST /v1/sales/drop/open");
    assert_eq!(http.done("GET /v1/sales/drop")["per_user_limit"], 1);
    let issued = http.done(r#"POST /v1/sales/drop/tickets {"user":"ada","valid_ms":"1h"}"#);
    let terms = json!({ "ticket": issued["ticket"], "confirm": true });
    let buy = |size| request("POST /v1/baskets", &[(size, 1)], terms.clone());
    with_new_key(&http).0.expect(&basket(&[("S-40", 1)]), 409, "bad_ticket");
    with_id(&http, "A-1").expect(&buy("S-40"), 200, "confirmed");
    for size in sizes {
        with_new_key(&http).0.expect(&buy(size), 409, "limit_reached");
    }
    with_id(&http, "R-1").done(r#"POST /v1/returns {"order":"A-1"}"#);
    let product = http.done("GET /v1/products/S-40");
    assert_eq!([&product["stock"], &product["free"], &product["sold"]], ["2", "2", "0"]);
    with_new_key(&http).0.expect(&buy("S-40"), 200, "confirmed");
}

#[tokio::test]
async fn a_forgotten_order_comes_back_unverified_with_its_user_and_its_items() {
    let (_server, http) = start_with(|config| config.with("cluster.outcome_retention", "1s"));
    http.done(r#"PUT /v1/products/A {"stock":2,"per_user_limit":1}"#);
    http.done(r#"PATCH /v1/products/A/return-terms {"period_ms":0,"allow_unverified":false}"#);
    let buy = request("POST /v1/baskets", &[("A", 1)], json!({ "confirm": true }));
    with_id(&http, "A-1").expect(&buy, 200, "confirmed");
    until("the folding", async || {
        // Only a log entry moves ledger time.
        http.done(r#"PUT /v1/products/B {"stock":1}"#);
        http.send("GET /v1/reservations/A-1").json["code"] == "maybe_forgotten"
    })
    .await;
    with_id(&http, "A-2").expect(&buy, 409, "limit_reached");

    let take_back = request("POST /v1/returns", &[("A", 1)], json!({ "order": "A-1" }));
    with_id(&http, "R-1").expect(&take_back.replace("ada", "eve"), 409, "not_sold");
    with_id(&http, "R-2").expect(r#"POST /v1/returns {"order":"A-1"}"#, 409, "folded");
    with_id(&http, "R-2").expect(&take_back, 409, "unverifiable");
    assert_eq!(http.done("GET /v1/products/A/return-terms")["unverifiable"], "1");
    http.done(r#"PATCH /v1/products/A/return-terms {"allow_unverified":true}"#);
    let [first, repeat] = [(); 2].map(|()| with_id(&http, "R-2").done(&take_back));
    assert_eq!([&first["folded"], &first["unverified"]], [true, true]);
    assert_eq!([&repeat["repeated"], &repeat["unverified"]], [true, true]);
    with_id(&http, "R-3").expect(&take_back, 409, "not_sold");
    let product = http.done("GET /v1/products/A");
    assert_eq!([&product["stock"], &product["free"], &product["sold"]], ["2", "2", "0"]);
    with_id(&http, "A-3").expect(&buy, 200, "confirmed");
}

#[test]
fn a_pool_in_a_limited_sale_lets_a_user_buy_up_to_the_limit() {
    let (_server, http) = start();
    http.done(r#"PUT /v1/sales/gig {"requires_ticket":false}"#);
    http.done(r#"PUT /v1/sales/gig/limit {"per_user_limit":2}"#);
    for product in ["ADULT", "CHILD", "HALL"] {
        http.done(&format!(r#"PUT /v1/products/{product} {{"stock":9}}"#));
        http.done(&format!("PUT /v1/sales/gig/products/{product}"));
    }
    let draws = json!({ "draws": [{ "product": "HALL", "quantity": 1 }] });
    http.done(&format!("PUT /v1/products/ADULT/draws {draws}"));
    http.done(&format!("PUT /v1/products/CHILD/draws {draws}"));
    http.done("POST /v1/sales/gig/open");
    with_new_key(&http).0.expect(&basket(&[("ADULT", 2), ("CHILD", 1)]), 409, "limit_reached");
    with_new_key(&http).0.expect(&basket(&[("ADULT", 1), ("CHILD", 1)]), 200, "reserved");
    with_new_key(&http).0.expect(&basket(&[("CHILD", 1)]), 409, "limit_reached");
}

#[test]
fn bad_items_are_refused_by_name_and_the_largest_basket_fits() {
    let ((_server, http), name) = (start(), "ü".repeat(64));
    http.done(&format!(r#"PUT /v1/products/{} {{"stock":101}}"#, "%C3%BC".repeat(64)));
    with_id(&http, "A-1").expect(&order(&name, "ada"), 200, "reserved");
    for (request, field) in [
        (basket(&[]), "items"),
        (basket(&[("A", 1); 101]), "items"),
        (basket(&[("A", 0)]), "quantity"),
        (change(1, &[("A", 1)]), "version"),
        // An empty list must not mean all units.
        (request("POST /v1/returns", &[], json!({ "order": "A-1" })), "items"),
    ] {
        assert_eq!(with_id(&http, "B").expect(&request, 400, "invalid")["field"], field);
    }
    http.expect(&change(2, &[(&name[..], 1); 100]).replace('ü', r"\u00fc"), 200, "reserved");
}
