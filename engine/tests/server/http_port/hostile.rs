//! Clients that send too much, too slowly or half of a request, and clients that do not read.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use sluice_testkit::http_client::{READ_TIMEOUT, connect};

use super::{start, start_with};

const HEAD: &str =
    "PUT /v1/products/1 HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n";

/// Returns all that the server sends until it closes the connection.
fn read_until_closed(mut socket: TcpStream) -> String {
    let mut bytes = Vec::new();
    if let Err(error) = socket.read_to_end(&mut bytes) {
        assert_eq!(error.kind(), ErrorKind::ConnectionReset, "the connection stays open");
    }
    String::from_utf8(bytes).unwrap()
}

/// Writes the bytes again and again until the server closes the connection.
fn write_until_closed(mut socket: TcpStream, bytes: &[u8], pause: Duration) {
    let deadline = Instant::now() + READ_TIMEOUT;
    let error = loop {
        match socket.write_all(bytes) {
            Ok(()) => thread::sleep(pause),
            Err(error) => break error,
        }
        assert!(Instant::now() < deadline, "the connection stays open");
    };
    assert!(matches!(error.kind(), ErrorKind::ConnectionReset | ErrorKind::BrokenPipe), "{error}");
}

#[test]
fn slow_clients_are_disconnected_and_disturb_no_other() {
    let (server, http) = start_with(|config| config.with("limits.frame_timeout", "2s"));
    let sending = |text: &str| {
        let mut socket = connect(server.http_address());
        socket.write_all(text.as_bytes()).unwrap();
        socket
    };
    let half_body = format!("{HEAD}Content-Length: 14\r\n\r\n{{\"stock\":\"5\"}}");
    let after_another = format!("GET /none HTTP/1.1\r\nHost: localhost\r\n\r\n{half_body}");
    let silent = ["", HEAD, &half_body, &after_another].map(sending);
    let get = "GET /v1/products HTTP/1.1\r\nHost: localhost\r\n\r\n";
    let mut idle = sending(get);
    thread::scope(|scope| {
        let dripping = sending(&format!("{HEAD}X-Slow: "));
        scope.spawn(|| write_until_closed(dripping, b"a", Duration::from_millis(50)));
        let unread = "GET /openapi.json HTTP/1.1\r\nHost: localhost\r\n\r\n".repeat(100);
        let deaf = sending("");
        scope.spawn(move || write_until_closed(deaf, unread.as_bytes(), Duration::ZERO));
        http.done(r#"PUT /v1/products/2 {"stock":"1"}"#);
    });
    for socket in silent {
        assert!(!read_until_closed(socket).contains("200 OK"));
    }
    http.expect("GET /v1/products/1", 404, "unknown_product");
    // The timeout does not apply between two requests.
    idle.write_all(get.replace("\r\n\r\n", "\r\nConnection: close\r\n\r\n").as_bytes()).unwrap();
    assert_eq!(read_until_closed(idle).matches("200 OK").count(), 2);
}

#[test]
fn oversized_and_malformed_requests_end_their_connection() {
    let (server, http) = start();
    let chunk = format!("8001\r\n{}\r\n", " ".repeat(0x8001));
    for (request, status) in [
        (format!("{HEAD}Content-Length: 99999999999\r\n\r\n"), "413"),
        (format!("{HEAD}Transfer-Encoding: chunked\r\n\r\n{chunk}{chunk}"), "413"),
        (format!("{HEAD}Transfer-Encoding: chunked\r\n\r\nzz\r\n"), "400"),
        (format!("{HEAD}X-Long: {}", "a".repeat(17_000)), "431"),
        ("*1\r\n$4\r\nPING\r\n".to_owned(), "400"),
    ] {
        let mut socket = connect(server.http_address());
        socket.write_all(request.as_bytes()).unwrap();
        let response = read_until_closed(socket);
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{status}: {response}");
        assert!(response.contains("application/problem+json"), "{response}");
    }
    http.done(r#"PUT /v1/products/1 {"stock":"1"}"#);
}
