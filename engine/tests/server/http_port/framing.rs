//! Requests that the HTTP port and the ops port cannot read, and clients that close their sending
//! side.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr};

use sluice_testkit::http_client::connect;

use super::start;

const HOST: &str = "Host: localhost\r\n";
const JSON: &str = "Content-Type: application/json\r\n";

/// Sends the whole text, closes the sending side, and returns all responses.
fn exchange(address: SocketAddr, request: &str) -> String {
    let (mut socket, mut response) = (connect(address), String::new());
    socket.write_all(request.as_bytes()).unwrap();
    socket.shutdown(Shutdown::Write).unwrap();
    socket.read_to_string(&mut response).unwrap();
    response
}

fn post(path: &str, headers: &str, body: &str) -> String {
    let len = body.len();
    format!("POST {path} HTTP/1.1\r\n{HOST}{JSON}{headers}Content-Length: {len}\r\n\r\n{body}")
}

#[track_caller]
fn expect(address: SocketAddr, request: &str, status: u16, text: &str) {
    let (response, start) = (exchange(address, request), &request[..request.len().min(200)]);
    let is_right = response.starts_with(&format!("HTTP/1.1 {status} ")) && response.contains(text);
    assert!(is_right, "{start}\n{response}");
    let body = response.split_once("\r\n\r\n").unwrap().1;
    assert!(status < 400 || serde_json::from_str::<serde_json::Value>(body).is_ok(), "{response}");
}

#[test]
fn both_ports_say_why_they_cannot_read_a_request() {
    let (server, http) = start();
    http.done(r#"PUT /v1/products/1 {"stock":"1"}"#);
    let long = "a".repeat(17_000);
    for (address, path) in
        [(server.http_address(), "/v1/payments/settle"), (server.ops_address(), "/reports/funnel")]
    {
        for (headers, status, text) in [
            (HOST, 400, "Host must occur only once"),
            ("Authorization: Bearer a\r\nAuthorization: Bearer b\r\n", 400, "two values"),
            ("Origin: http://localhost\r\nOrigin: http://b.example\r\n", 400, "two values"),
            ("Content-Length: 3\r\n", 400, "Content-Length must be one number"),
            ("Transfer-Encoding: gzip\r\n", 400, "the only Transfer-Encoding"),
            ("Transfer-Encoding: gzip, chunked\r\n", 400, "the only Transfer-Encoding"),
            ("Two Words: a\r\n", 400, "Name: value"),
            (&format!("Cookie: {long}\r\n"), 431, "cookies"),
            (&"A: b\r\n".repeat(101), 431, "100 headers"),
        ] {
            expect(address, &post(path, headers, "{}"), status, text);
        }
        expect(address, &post(&format!("{path}?{long}"), "", "{}"), 414, "the URL");
        expect(address, &post("/a b", "", "{}"), 400, "the first line");
        // The sockets cannot buffer this, so the client is still sending when it is refused.
        expect(address, &post(path, "", &" ".repeat(8 << 20)), 413, "the body must have at most");
        let whole = post(path, "", "{}");
        expect(address, &whole[..whole.len() - 1], 400, "the body is incomplete");
        expect(address, &whole[..whole.len() - 4], 400, "must end with an empty line");
    }
    let (port, ops) = (server.http_address(), server.ops_address());
    expect(ops, &post("/dashboard/figures", "", &long), 413, "16384 bytes");
    expect(ops, &post("/reports/funnel", "", "7"), 400, "integer `7`\"");
    expect(ops, "GET /healthz HTTP/1.1\r\n\r\n", 200, "ok");
    expect(port, "GET /v1/products/1 HTTP/1.1\r\n\r\n", 400, "needs the header Host");
    expect(port, "GET /v1/products/1 HTTP/1.1\r\nHost: a b\r\n\r\n", 400, "one name or address");
}

#[test]
fn a_body_with_two_lengths_cannot_hide_a_second_request() {
    let (server, http) = start();
    http.done(r#"PUT /v1/products/1 {"stock":"1"}"#);
    let body = format!("0\r\n\r\n{}", post("/v1/products/1/seal", "", ""));
    let request = post("/v1/payments/settle", "Transfer-Encoding: chunked\r\n", &body);
    assert_eq!(exchange(server.http_address(), &request).matches("HTTP/1.1 ").count(), 1);
    assert_eq!(http.done("GET /v1/products/1")["sealed"], false);
}

#[test]
fn a_client_that_closes_its_sending_side_gets_its_responses() {
    let (server, http) = start();
    let (port, ops) = (server.http_address(), server.ops_address());
    let get = |path: &str| format!("GET {path} HTTP/1.1\r\n{HOST}\r\n");
    http.done(r#"PUT /v1/products/1 {"stock":"9"}"#);
    expect(port, &get("/v1/products/1"), 200, r#""stock":"9""#);
    let cart = r#"{"user":1,"items":[{"product":1,"quantity":1}]}"#;
    let hot = post("/v1/carts/a", "", cart).replacen("POST", "PUT", 1);
    let restock = post("/v1/products/1/restock", "Idempotency-Key: b\r\n", r#"{"quantity":1}"#);
    let pipeline = [&*hot, &get("/openapi.json"), &restock, &hot, &get("/v1/products/1")].concat();
    assert_eq!(exchange(port, &pipeline).matches("HTTP/1.1 200 OK").count(), 5);
    for path in ["/healthz", "/dashboard/figures", "/digest", "/statement?version=x"] {
        expect(ops, &get(path), if path.contains('=') { 400 } else { 200 }, "}");
    }
    // Such a client may be gone, so it must not keep the only place for a statement.
    expect(ops, &get("/digest?at=999&wait_ms=600000"), 400, "both sides");

    http.done("PUT /v1/groups/g");
    http.done("PUT /v1/pools/p");
    expect(port, &post("/v1/groups/g/members/1/poll", "", ""), 200, "reserved");
    let take = post("/v1/pools/p/workers/w/take?wait_ms=30000&claim_after_ms=600000", "", "");
    expect(port, &take, 200, "reserved");
    expect(port, &take, 200, r#""events":[]"#);
}
