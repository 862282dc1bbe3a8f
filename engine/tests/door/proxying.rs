//! The door as a reverse proxy: headers, streams, WebSockets and TLS.

use std::io::{BufReader, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::Path;

use rustix::process::Signal;
use rustls::{ClientConnection, StreamOwned};
use sluice_access::test_certificates::TestCertificates;
use sluice_client::ClientTls;
use sluice_testkit::door::shop::{header_in, read_head};
use sluice_testkit::door::visitor::Visitor;
use sluice_testkit::{TIMEOUT, fixed_address, wait_until};

use crate::curl::Curl;
use crate::guarded_shop::GuardedShop;

pub const FORGED: &str = "Sluice-Visitor: forged\r\nsluice_tickets: forged\r\nSLUICE-TURN: forged\r\n\
    Sluice.Visitor: forged\r\nX-Original-URL: /forged\r\n";

pub fn connect(address: SocketAddr) -> BufReader<TcpStream> {
    let socket = TcpStream::connect(address).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    BufReader::new(socket)
}

/// Sends some bytes, and expects them back before anything else is sent.
fn assert_echo(stream: &mut BufReader<TcpStream>, bytes: &[u8]) {
    stream.get_mut().write_all(bytes).unwrap();
    let mut echo = vec![0; bytes.len()];
    stream.read_exact(&mut echo).unwrap();
    assert_eq!(echo, bytes);
}

/// Sends more of a body than the door reads first, and reads its echo. `rest` bytes are still due.
fn begin_upload(door: SocketAddr, rest: usize) -> BufReader<TcpStream> {
    let start = vec![7; (1 << 20) + 1];
    let length = start.len() + rest;
    let mut stream = connect(door);
    let head = format!("POST /upload HTTP/1.1\r\nHost: a\r\nContent-Length: {length}\r\n\r\n");
    stream.get_mut().write_all(&[head.as_bytes(), &start].concat()).unwrap();
    assert!(read_head(&mut stream).unwrap().starts_with("HTTP/1.1 200"));
    assert!(read_head(&mut stream).unwrap().starts_with("POST /upload"));
    let mut echo = vec![0; start.len()];
    stream.read_exact(&mut echo).unwrap();
    assert!(echo == start);
    stream
}

pub fn assert_large_messages(buyer: &mut Visitor) {
    assert_eq!(buyer.send("POST /count", "", &"a".repeat(2_000_000)).body, "2000000");
    assert_eq!(buyer.get("/checkout/cookies").head.matches("seen=").count(), 120);
}

pub fn assert_websocket(visitor: &Visitor) {
    let mut stream = connect(visitor.door);
    let request = format!(
        "GET /checkout/live HTTP/1.1\r\nHost: a\r\nConnection: keep-alive, Upgrade\r\n\
         Upgrade: websocket\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\
         Sec-WebSocket-Version: 13\r\nCookie: {}\r\n\r\n",
        visitor.cookie_list()
    );
    stream.get_mut().write_all(request.as_bytes()).unwrap();
    let head = read_head(&mut stream).unwrap();
    assert!(head.starts_with("HTTP/1.1 101"), "{head}");
    assert_echo(&mut stream, b"\x89\x00");
}

fn get_over_tls(door: SocketAddr, ca: &Path, path: &str) -> std::io::Result<String> {
    let config = ClientTls::from_ca_file(ca).unwrap().config();
    let connection = ClientConnection::new(config, "127.0.0.1".try_into().unwrap()).unwrap();
    let mut stream = StreamOwned::new(connection, TcpStream::connect(door)?);
    write!(stream, "GET {path} HTTP/1.0\r\nHost: a\r\n\r\n")?;
    std::io::read_to_string(stream)
}

#[test]
fn the_headers_of_a_connection_pass_in_neither_direction() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    for (headers, body) in [("", ""), ("", "upload"), ("Keep-Alive: timeout=5\r\n", "")] {
        let reply = door.visitor("192.0.2.1").send("POST /a%20b?c=//d", headers, body);
        assert!(reply.body.starts_with("POST /a%20b?c=//d HTTP/1.1"), "{reply:?}");
        assert_eq!((reply.header("x-hop"), reply.seen_by_shop("keep-alive")), ("", None));
        assert_eq!(reply.seen_by_shop("host"), Some("shop.example"));
    }
}

#[test]
fn the_shop_gets_via_and_no_header_that_connection_names() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    let headers = "Connection: X-Own, host\r\nConnection: content-length,via\r\nX-Own: 1\r\n";
    let reply = door.visitor("").send("POST /", headers, "size=42");
    let seen = ["x-own", "host", "content-length", "via"].map(|name| reply.seen_by_shop(name));
    assert_eq!(seen, [None, Some("shop.example"), Some("7"), Some("1.0 sluice")]);
    for (curl, version) in [(Curl::http1(door.address), "1.1"), (Curl::http2(door.address), "2")] {
        let seen = curl.send("/", &["-HVia: 1.1 cdn"]).text();
        assert!(seen.contains(&format!("via: 1.1 cdn\r\nvia: {version} sluice\r\n")), "{seen}");
    }
}

#[test]
fn only_the_oldest_http_needs_no_host() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    for (line, status) in
        [("/ HTTP/1.1", "400"), ("http://a/ HTTP/1.1", "400"), ("/ HTTP/1.0", "200")]
    {
        let mut stream = connect(door.address);
        write!(stream.get_mut(), "GET {line}\r\n\r\n").unwrap();
        assert_eq!(&read_head(&mut stream).unwrap()[9..12], status, "{line}");
    }
}

#[test]
fn the_chunks_of_a_response_overrule_its_length() {
    let site = GuardedShop::selling(1);
    let shop = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", shop.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut socket in shop.incoming().flatten() {
            _ = read_head(&mut BufReader::new(&socket));
            _ = socket.write_all(
                b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\
                  Connection: close\r\n\r\n9\r\nall of it\r\n0\r\n\r\n",
            );
        }
    });
    let door = site.bare_door(&["--upstream", &url]);
    for curl in [Curl::http1(door.address), Curl::http2(door.address)] {
        assert_eq!(curl.send("/", &[]).text(), "all of it");
    }
    let upgrade = ["-HConnection: upgrade", "-HUpgrade: h2c"];
    assert_eq!(Curl::http1(door.address).send("/", &upgrade).text(), "all of it");
}

#[test]
fn the_shop_gets_no_header_that_a_visitor_has_invented() {
    let site = GuardedShop::selling(1);
    let upstream = format!("http://{}", site.shop.address);
    let door = site.bare_door(&["--upstream", &upstream, "--bypass", "/callback"]);
    let mut ada = door.admitted("192.0.2.1");
    let headers = format!("{FORGED}X-Forwarded-Host: forged\r\nConnection: sluice-tickets\r\n");
    for (mut visitor, path) in
        [(ada.clone(), "/checkout"), (ada.clone(), "/callback"), (door.visitor(""), "/")]
    {
        let reply = visitor.send(&format!("GET {path}"), &headers, "");
        assert!(!reply.body.contains("forged"), "{reply:?}");
        assert_eq!(reply.seen_by_shop("sluice-tickets").is_some(), path == "/checkout");
        assert_eq!(reply.seen_by_shop("x-forwarded-for"), Some("127.0.0.1"));
        assert_eq!(reply.seen_by_shop("host"), Some("shop.example"));
    }
    let question =
        ada.send("GET /_sluice-auth", "X-Forwarded-Uri: /\r\nX-Forwarded-Method: GET\r\n", "");
    assert_eq!(question.json()["error"], "untrusted_gateway");
    assert_eq!(ada.send("OPTIONS *", "", "").status, 400);
    assert_eq!(ada.send("CONNECT a:80", "", "").status, 400);
    assert_eq!(ada.get(&format!("/{}", "a".repeat(50_000))).status, 200);
}

#[test]
fn bodies_and_websockets_stream_in_both_directions() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    let mut stream = begin_upload(door.address, 9_999_999_999);
    for byte in 0..3 {
        assert_echo(&mut stream, &[byte; 10_000]);
    }
    let mut ada = door.admitted("192.0.2.1");
    assert_websocket(&ada);
    assert_large_messages(&mut ada);
}

#[test]
fn a_body_that_stalls_does_not_occupy_the_shop() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    let begin = |path: &str, framing: &str, status: &str| {
        let mut stream = connect(door.address);
        let head = format!("POST {path} HTTP/1.1\r\nHost: a\r\n{framing}\r\n");
        write!(stream.get_mut(), "{head}Expect: 100-continue\r\n\r\n").unwrap();
        assert_eq!(&read_head(&mut stream).unwrap()[9..12], status);
        stream
    };
    begin("/checkout", "Content-Length: 7", "403");
    let mut large = begin("/a", "Content-Length: 9999999", "100");
    large.get_mut().shutdown(Shutdown::Write).unwrap();
    _ = large.read_to_end(&mut Vec::new());
    for (framing, start, rest) in [
        ("Content-Length: 7", "size", "=42"),
        ("Transfer-Encoding: chunked", "4\r\nsize\r\n", "3\r\n=42\r\n0\r\nSluice-Turn: a\r\n\r\n"),
    ] {
        let mut stream = begin("/a", framing, "100");
        stream.get_mut().write_all(start.as_bytes()).unwrap();
        door.visitor("").get("/b");
        stream.get_mut().write_all(rest.as_bytes()).unwrap();
        assert!(read_head(&mut stream).unwrap().starts_with("HTTP/1.1 200"));
        let seen = read_head(&mut stream).unwrap();
        let names = ["content-length", "transfer-encoding", "expect"];
        assert_eq!(names.map(|name| header_in(&seen, name)), [Some("7"), None, None]);
        assert_eq!(std::io::read_to_string(stream.take(7)).unwrap(), "size=42");
    }
    let heads = site.shop.heads();
    let paths: Vec<_> = heads.iter().map(|head| head.split(' ').nth(1).unwrap()).collect();
    assert_eq!(paths, ["/b", "/a", "/b", "/a"]);
}

#[test]
fn a_stopping_door_closes_idle_connections_and_lets_a_response_end() {
    let site = GuardedShop::selling(1);
    let mut door = site.door(&["--stop-timeout", "1h"]);
    let unused = connect(door.address);
    let mut used = connect(door.address);
    used.get_mut().write_all(b"HEAD /_sluice/state HTTP/1.1\r\nHost: a\r\n\r\n").unwrap();
    read_head(&mut used).unwrap();
    let mut busy = begin_upload(door.address, 7);
    door.child.signal(Signal::TERM);
    for mut idle in [unused, used] {
        assert_eq!(idle.read(&mut [0]).unwrap(), 0);
    }
    assert_echo(&mut busy, b"the end");
    assert_eq!(door.child.wait().unwrap().code(), Some(0));
}

#[test]
fn a_shop_that_is_down_gets_a_page() {
    let site = GuardedShop::selling(1);
    let door = site.bare_door(&["--upstream", &format!("http://{}", fixed_address())]);
    let page = door.visitor("").open("/");
    assert!(page.status == 502 && page.body.contains("The shop does not answer"), "{page:?}");
}

#[test]
fn the_door_speaks_tls_on_both_sides_and_notices_a_new_certificate() {
    let site = GuardedShop::selling(1);
    let create =
        |name| TestCertificates::create(&site.path(name), &["127.0.0.1".to_owned()]).unwrap();
    let (old, new) = (create("old"), create("new"));
    let [certificate, key, ca] =
        [&old.certificate, &old.key, &old.ca].map(|it| it.to_str().unwrap());
    let door = site.door(&["--tls-certificate", certificate, "--tls-key", key]);
    let response = get_over_tls(door.address, &old.ca, "/about").unwrap();
    assert!(response.contains("x-forwarded-proto: https"), "{response}");
    assert!(get_over_tls(door.address, &old.ca, "/_sluice/probe").unwrap().contains("; Secure"));

    let upstream = format!("https://{}", door.address);
    let outer = site.bare_door(&["--upstream", &upstream, "--upstream-trust", ca]);
    assert_eq!(outer.visitor("").get("/about").status, 200);
    assert_eq!(site.bare_door(&["--upstream", &upstream]).visitor("").get("/about").status, 502);

    std::fs::copy(&new.key, key).unwrap();
    std::fs::copy(&new.certificate, certificate).unwrap();
    wait_until("the new certificate", || get_over_tls(door.address, &new.ca, "/").is_ok());
}

/// A gateway sends the head and the body of a call apart, and then uses the connection again.
#[test]
fn a_call_whose_body_comes_late_keeps_its_connection() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    for name in ["me", "leave", "join", "nothing"] {
        let mut stream = connect(door.address);
        let head = format!(
            "POST /_sluice/{name} HTTP/1.1\r\nHost: shop.example\r\n\
             Content-Type: application/json\r\nContent-Length: 2\r\n\r\n"
        );
        stream.get_mut().write_all(head.as_bytes()).unwrap();
        std::thread::sleep(std::time::Duration::from_millis(100));
        let rest = "{}GET /_sluice/probe HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
        stream.get_mut().write_all(rest.as_bytes()).unwrap();
        let mut answers = String::new();
        stream.read_to_string(&mut answers).unwrap();
        assert!(answers.contains("serial"), "{name}: {answers}");
    }
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "waits until the door closes an idle connection"]
    fn an_idle_connection_of_a_proxy_outlasts_that_of_a_visitor() {
        let site = GuardedShop::selling(1);
        let doors = ["127.0.0.1", "192.0.2.1"].map(|it| site.bare_door(&["--trusted-proxy", it]));
        let [mut proxy, mut visitor] = doors.each_ref().map(|door| connect(door.address));
        let ask = |stream: &mut BufReader<TcpStream>| {
            write!(stream.get_mut(), "HEAD /_sluice/state HTTP/1.1\r\nHost: a\r\n\r\n").unwrap();
            assert!(read_head(stream).unwrap().starts_with("HTTP/1.1 200"));
        };
        ask(&mut proxy);
        // With equal limits, the proxy's connection would clearly end first.
        std::thread::sleep(std::time::Duration::from_secs(1));
        ask(&mut visitor);
        visitor.read_to_end(&mut Vec::new()).unwrap();
        ask(&mut proxy);
    }
}
