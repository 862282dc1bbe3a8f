//! Texts as products, users and ids on the HTTP port: in bodies, paths, queries and the header.

use serde_json::{Value, json};
use sluice_testkit::http_client::HttpClient;

use super::{hold, pay, start};
use crate::scenarios::names::{cart_name, hostile_texts};
use crate::scenarios::shop::apply_drop;

/// Encodes every byte of a text for a URL.
pub fn encoded(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02x}")).collect()
}

/// A client that sends this text as the id.
pub fn with_id(http: &HttpClient, id: &str) -> HttpClient {
    http.with("Idempotency-Key", &format!("%\"{}\"", encoded(id)))
}

#[test]
fn the_lookup_in_a_refusal_finds_the_hold_with_any_texts() {
    let (_server, http) = start();
    for text in hostile_texts() {
        let path = encoded(&text);
        http.done(&format!(r#"PUT /v1/products/{path} {{"stock":"2","per_user_limit":1}}"#));
        let cart = cart_name(&text);
        let items = json!([{ "product": text, "quantity": 1 }]);
        let body = json!({ "user": text, "items": items, "note": text });
        http.expect(&format!("PUT /v1/carts/{} {body}", encoded(cart)), 200, "reserved");

        let refusal = http.expect(&hold("second", &text, &text), 409, "limit_reached");
        let page = http.done(&format!("GET {}", refusal["lookup"].as_str().unwrap()));
        let [hold] = &page["reservations"].as_array().unwrap()[..] else { panic!("{page}") };
        assert_eq!([&hold["product"], &hold["user"], &hold["note"]], [&text[..]; 3]);
        assert_eq!(hold["id"], format!("{cart}#1"));
        let product = http.done(&format!("GET /v1/products/{path}"));
        assert!(hold["product_number"].is_string(), "{hold}");
        assert_eq!(hold["product_number"], product["product_number"]);
    }
}

#[test]
fn all_forms_of_one_text_mean_this_text() {
    let (_server, http) = start();
    http.done(r#"PUT /v1/products/,.. {"stock":"9"}"#);
    assert_eq!(http.done("GET /v1/products/%2E%2E")["product"], "..");
    http.expect("GET /v1/products/%2C..", 404, "unknown_product");
    let restock = r#"POST /v1/products/,../restock {"quantity":1}"#;
    for (form, is_repeat) in
        [(r#"a"b\ c"#, false), (r#""a\"b\\ c""#, true), (r#"%"a%22b\ c""#, true)]
    {
        let reply = http.with("Idempotency-Key", form).done(restock);
        assert_eq!(reply["repeated"], is_repeat, "{form}");
    }
    let id = sluice_client::new_reservation_id().to_string();
    for (form, is_repeat) in [(&id, false), (&format!("\"{id}\""), true)] {
        let reply = http.with("Idempotency-Key", form).done(restock);
        assert_eq!(reply["repeated"], is_repeat, "{form}");
    }
    // A JSON number and its digits are one user. With a leading zero, the digits are another.
    let by_number = r#"PUT /v1/carts/,. {"user":7,"items":[{"product":"..","quantity":1}]}"#;
    http.expect(by_number, 200, "reserved");
    assert_eq!(http.expect(&hold("%2E", "..", "7"), 200, "reserved")["repeated"], true);
    assert_eq!(http.expect(&hold("%2E", "..", "07"), 200, "reserved")["version"], 2);

    http.done("PUT /v1/bans/a+b%20c");
    assert_eq!(http.done("GET /v1/bans?user=a%2Bb+c")["bans"][0]["user"], "a+b c");
    assert_eq!(http.done("GET /v1/bans?user=a+b+c")["bans"], json!([]));
}

#[test]
fn a_text_that_cannot_be_a_name_or_a_note_is_refused_with_the_cause() {
    let (_server, http) = start();
    let with = |field: &str, value: Value| {
        let mut body = json!({ "user": "b", "items": [{ "product": "A", "quantity": 1 }] });
        body[field] = value;
        format!("PUT /v1/carts/C {body}")
    };
    let restock = || r#"POST /v1/products/A/restock {"quantity":1}"#.to_owned();
    for (id, request, field, cause) in [
        ("1", "GET /v1/products/%FF".to_owned(), "product", "UTF-8"),
        ("1", "GET /v1/users/1/reservations?product=%C3".to_owned(), "product", "UTF-8"),
        ("1", "GET /v1/reservations/a%00".to_owned(), "id", "NUL"),
        ("%\"%ff\"", restock(), "Idempotency-Key", "UTF-8"),
        ("\"\"", restock(), "Idempotency-Key", "it is empty"),
        ("1", hold("C", "", "b"), "product", "it is empty"),
        ("1", hold("C", "A", &"ü".repeat(65)), "user", "130 bytes"),
        ("1", with("user", json!(-1)), "user", "a whole number from 0, or a text"),
        ("1", with("note", json!("x".repeat(257))), "note", "257 bytes"),
        ("1", with("note_base64", json!("A".repeat(344))), "note_base64", "256 bytes"),
    ] {
        let problem = http.with("Idempotency-Key", id).expect(&request, 400, "invalid");
        let has_cause = problem["detail"].as_str().unwrap().contains(cause);
        assert!(problem["field"] == field && has_cause, "{request}: {problem}");
    }
    http.done(r#"PUT /v1/products/A {"stock":"1"}"#);
    let request = with("note_base64", json!("/wA="));
    http.expect(&request.replacen('{', r#"{"note":"x","#, 1), 409, "invalid");
    http.expect(&request, 200, "reserved");
    assert_eq!(http.expect("GET /v1/carts/C", 200, "reserved")["note_base64"], "/wA=");
}

#[test]
fn bans_list_names() {
    let (_server, http) = start();
    http.done(r#"PUT /v1/bans/ada {"reason":4}"#);
    http.done("PUT /v1/bans/7");
    let first = http.done("GET /v1/bans?limit=1");
    let second = http.done(&format!("GET /v1/bans?from={}", first["next"].as_str().unwrap()));
    let (number, name) = (&first["bans"][0], &second["bans"][0]);
    let found = json!([number["user"], name["user"], name["reason"], second["next"]]);
    assert_eq!(found, json!(["7", "ada", 4, null]));
}

#[test]
fn the_refusal_of_a_retired_name_has_the_route_that_takes_it_over() {
    let (_server, http) = start();
    http.done(r#"PUT /v1/products/SNK {"stock":"1"}"#);
    http.done("POST /v1/products/SNK/retire");
    let refusal = http.expect(r#"PUT /v1/products/SNK {"stock":"1"}"#, 409, "retired");
    assert!(refusal["detail"].as_str().unwrap().contains("/reuse-name"), "{refusal}");
    http.expect(r#"POST /v1/products/7/reuse-name {"stock":"5"}"#, 409, "invalid");
}

#[test]
fn a_count_can_be_previewed_and_leaves_out_unshipped_units() {
    let (_server, http) = start();
    http.done(r#"PUT /v1/products/SNK {"stock":"10"}"#);
    http.expect(&hold("C", "SNK", "ada"), 200, "reserved");
    pay(&http, "C");
    let figures = |it: Value| json!([it["free_before"], it["free"], it["may_be_sold"]]);
    let preview = http.done(r#"POST /v1/products/SNK/count-preview {"units":10}"#);
    assert_eq!(figures(preview), json!(["9", "10", "1"]));
    let count = |body: &str| format!("POST /v1/products/SNK/count {body}");
    with_id(&http, "wms/1").expect(&count(r#"{"units":1,"unshipped":2}"#), 409, "invalid");
    let counted = with_id(&http, "wms/1").done(&count(r#"{"units":10,"unshipped":1}"#));
    assert_eq!(figures(counted), json!(["9", "9", "0"]));
    let older = count(r#"{"units":9,"taken_ms":"2020-01-01T00:00Z"}"#);
    with_id(&http, "wms/0").expect(&older, 409, "bad_moment");

    apply_drop(&http, "drop", "opens = '2020-01-01T00:00Z'\nlimit = 1000000\nproducts.SNK = {}");
    assert_eq!(http.done("GET /v1/products/SNK")["offer"]["sale_limit"], 1_000_000);
}
