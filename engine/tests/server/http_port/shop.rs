//! The routes with which an operator manages products and drops, and the problems of malformed
//! requests.

use serde_json::json;
use sluice_testkit::ports::repeat_until;

use super::{hold, start, with_new_key};
use crate::scenarios::shop::apply_drop;

#[test]
fn products_are_changed_and_listed() {
    let (_server, http) = start();
    http.expect(r#"PATCH /v1/products/1 {"hold_ms":5}"#, 404, "unknown_product");
    http.done(r#"PUT /v1/products/1 {"stock":"10","per_user_limit":3}"#);
    http.expect(r#"PUT /v1/products/1 {"stock":"11"}"#, 409, "stock_differs");
    http.done(r#"PATCH /v1/products/1 {"hold_ms":5000,"opens_ms":"99999999999999"}"#);
    let conflict = http.expect(r#"PATCH /v1/products/1 {"closes_ms":"5"}"#, 409, "invalid");
    assert_eq!(conflict["field"], "closes_ms");
    http.expect(&hold("C", "1", "1"), 409, "not_open");
    let [restock, write_off, late] = [(); 3].map(|()| with_new_key(&http));
    for _ in 0..2 {
        restock.done(r#"POST /v1/products/1/restock {"quantity":5}"#);
        write_off.done(r#"POST /v1/products/1/write-off {"quantity":2}"#);
    }
    http.done("POST /v1/products/1/seal");
    late.expect(r#"POST /v1/products/1/restock {"quantity":5}"#, 409, "sealed");
    http.done(r#"PUT /v1/products/2 {"stock":"unlimited"}"#);
    http.done(r#"PUT /v1/products/3 {"stock":"0"}"#);
    http.done("POST /v1/products/3/retire");

    let page = http.done("GET /v1/products?limit=2");
    let first = &page["products"][0];
    assert_eq!(
        json!([first["stock"], first["per_user_limit"], first["hold_ms"]]),
        json!(["13", 3, 5000])
    );
    assert_eq!(json!([page["products"][1]["unlimited"], page["next"]]), json!([true, "3"]));
    let page = http.done("GET /v1/products?from=3&limit=1");
    assert_eq!(json!([page["products"][0]["retired"], page["next"]]), json!([true, null]));
}

#[test]
fn a_drop_needs_a_key_to_issue_tickets_and_lists_its_keys() {
    let (_server, http) = start();
    let add_key = |id: u32, digit: &str| {
        format!(r#"PUT /v1/sales/drop/keys/{id} {{"secret":"{}"}}"#, digit.repeat(64))
    };
    let issue = r#"POST /v1/sales/drop/tickets {"user":"5","single_use":true}"#;
    http.expect(issue, 404, "unknown_sale");
    apply_drop(&http, "drop", "needs_ticket = true\nproducts.7.stock = 5");
    http.expect(issue, 409, "no_key");
    http.done(&add_key(1, "a"));
    http.done(&add_key(2, "b"));
    http.expect(&add_key(2, "c"), 409, "key_conflict");
    http.done("DELETE /v1/sales/drop/keys/1");
    let sale = http.done("GET /v1/sales/drop");
    assert_eq!(json!([sale["keys"][0]["key"], sale["product_count"]]), json!([2, 1]));
}

#[test]
fn a_drop_is_shown_and_is_removed_only_after_its_end() {
    let (_server, http) = start();
    let keys = "opens = '2020-01-01T00:00Z'\nuser_rate = '1/h, burst 1'\nproducts.7.stock = 5";
    apply_drop(&http, "drop", keys);
    let rate = json!({ "requests": 1, "period_ms": 3_600_000, "burst": 1 });
    assert_eq!(http.done("GET /v1/sales/drop")["user_rate"], rate);
    http.expect(&hold("C", "7", "ada"), 200, "reserved");
    http.expect("DELETE /v1/sales/drop", 409, "sale_in_use");
    http.done("POST /v1/drops/drop/call-off");
    repeat_until(|| http.send("DELETE /v1/sales/drop"), |answer| answer.status == 200);
    http.expect("GET /v1/sales/drop", 404, "unknown_sale");
}

#[test]
fn a_malformed_request_names_its_field() {
    let (_server, http) = start();
    for (request, field) in [
        (r#"POST /v1/products/1/restock {"quantity":1}"#, Some("Idempotency-Key")),
        (r#"PUT /v1/products/1 {"stock":5.5}"#, Some("stock")),
        (r#"PUT /v1/products/1 {"stock":"1099511627777"}"#, Some("stock")),
        (r#"PUT /v1/products/1 {"stock":"5","hold":1}"#, Some("hold")),
        (r#"PUT /v1/products/1 {"stock":"5","hold_ms":1.5}"#, Some("hold_ms")),
        (r#"PUT /v1/products/1 {"stock":null}"#, Some("stock")),
        (r#"PUT /v1/products/1 {"stock":"5""#, None),
        ("PUT /v1/products/1 []", None),
        ("GET /v1/products/0", Some("product")),
        ("GET /v1/products?from=18446744073709551616", Some("from")),
        ("GET /v1/products?limit=1&limit=2", Some("limit")),
        ("GET /v1/products?size=1", Some("size")),
        ("GET /v1/sales/drop%00", Some("sale")),
        (r#"PUT /v1/carts/C {"user":1,"items":[{"product":1}]}"#, Some("quantity")),
        (r#"PUT /v1/groups/orders {"kinds":["sold"]}"#, Some("kinds")),
    ] {
        assert_eq!(http.expect(request, 400, "invalid")["field"].as_str(), field, "{request}");
    }
    http.expect("GET /v2/products", 404, "invalid");
    let answer = http.send("DELETE /v1/products/1");
    assert!(
        answer.status == 405 && answer.head.contains("allow: get, head, put, patch\r\n"),
        "{answer:?}"
    );
    assert_eq!(http.done("GET /v1/products")["products"], json!([]));
}
