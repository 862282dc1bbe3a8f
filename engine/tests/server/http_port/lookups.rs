//! The reservations of a user and of a product on the HTTP port, as JSON and as CSV.

use serde_json::Value;
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::http_request;

use super::{hold, pay, start};

/// Follows the cursors, and returns the sorted carts of all pages.
fn ids(http: &HttpClient, target: &str) -> String {
    let (mut ids, mut cursor) = (Vec::new(), Value::from(0));
    while !cursor.is_null() {
        let mut page = http.done(&format!("GET {target}&limit=2&cursor={cursor}"));
        let found = page["reservations"].as_array().unwrap();
        assert!(found.len() <= 2 && page["remembers_from_ms"] == "0", "{page}");
        ids.extend(found.iter().map(|it| it["id"].as_str().unwrap().replace("#1", "")));
        cursor = page["next"].take();
    }
    ids.sort();
    ids.join(" ")
}

#[test]
fn a_lookup_lists_what_it_selects_in_pages() {
    let (_server, http) = start();
    http.done(r#"PUT /v1/products/SNK {"stock":"9"}"#);
    http.done(r#"PUT /v1/products/7 {"stock":"9"}"#);
    let orders = [("SNK", "ada"), ("SNK", "ada"), ("7", "ada"), ("SNK", "8"), ("SNK", "ada")];
    for (id, (product, user)) in (1..).zip(orders) {
        http.expect(&hold(&format!("{id}"), product, user), 200, "reserved");
    }
    http.expect("POST /v1/reservations/1%231/cancel", 200, "cancelled");
    pay(&http, "2");
    pay(&http, "4");
    for (target, expected) in [
        ("/v1/users/ada/reservations?", "1 2 3 5"),
        ("/v1/users/ada/reservations?product=SNK", "1 2 5"),
        ("/v1/users/ada/reservations?state=reserved", "3 5"),
        ("/v1/users/ada/reservations?product=7&state=held", "3"),
        ("/v1/users/8/reservations?format=json", "4"),
        ("/v1/users/Ada/reservations?", ""),
        ("/v1/products/SNK/reservations?", "1 2 4 5"),
        ("/v1/products/SNK/reservations?state=confirmed", "2 4"),
        ("/v1/products/SNK/reservations?state=cancelled", "1"),
        ("/v1/products/SNK/reservations?state=expired", ""),
    ] {
        assert_eq!(ids(&http, target), expected, "{target}");
    }
    http.expect("GET /v1/users/ada/reservations?product=snk", 404, "unknown_product");
    http.expect("GET /v1/products/8/reservations?format=csv", 404, "unknown_product");
    http.expect("GET /v1/products/7/reservations?state=sold", 400, "invalid");
}

#[test]
fn a_page_of_csv_has_no_formula_of_a_user_and_says_whether_it_is_complete() {
    let (server, http) = start();
    http.done(r#"PUT /v1/products/01234 {"stock":"9"}"#);
    let held = http.expect(&hold("a%2Cb", "01234", "=1+1"), 200, "reserved");
    let other = http.expect(&hold("c", "01234", "7"), 200, "reserved");
    let [first, second] = [&held, &other].map(|it| it["reference"].as_str().unwrap());
    let get = |query: &str| {
        let request = format!("GET /v1/products/01234/reservations?format=csv&{query}");
        let response = http_request::send(&server.http_address().to_string(), None, &request, []);
        let head = response.head.clone();
        assert!(head.contains("content-type: text/csv; charset=utf-8\r\n"), "{head}");
        assert!(head.contains("sluice-remembers-from-ms: 0\r\n"), "{head}");
        let next = head.lines().find_map(|line| line.strip_prefix("sluice-next: "));
        let text = response.text();
        let (columns, rows) = text.split_once('\n').unwrap();
        assert!(columns.starts_with("\u{feff}id,status,product,user,quantity,"), "{text}");
        assert!(
            columns.ends_with(",remembers_from,next,reference,payment,payment_state"),
            "{text}"
        );
        assert_eq!(rows.lines().count(), 1, "{text}");
        (columns.matches(',').count(), rows.to_owned(), next.map(str::to_owned))
    };
    let (_, row, next) = get("limit=1");
    let next = next.unwrap();
    assert!(row.starts_with(r#""a,b#1",reserved,"=""01234""",'=1+1,1,"#), "{row}");
    assert!(row.ends_with(&format!(",,{next},{first},,\n")), "{row}");
    let (commas, row, next) = get(&format!("cursor={next}"));
    assert!(row.starts_with("c#1,reserved,") && next.is_none(), "{row}");
    assert!(row.ends_with(&format!(",,,{second},,\n")), "{row}");
    assert_eq!(row.matches(',').count(), commas);
}
