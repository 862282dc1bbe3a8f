//! HTTP/2 between the visitor and the door.

use std::io::{BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};

use rustix::process::Signal;
use sluice_testkit::door::shop::header_in;

use crate::curl::Curl;
use crate::guarded_shop::GuardedShop;
use crate::proxying::connect;

/// Kinds and flags of frames (RFC 9113, section 6).
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RESET: u8 = 3;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const GO_AWAY: u8 = 7;
const END_STREAM: u8 = 1;
const ACKNOWLEDGED: u8 = 1;
const END_HEADERS: u8 = 4;

/// A client that sends single frames, also such that curl would not.
struct FrameClient(BufReader<TcpStream>);

impl FrameClient {
    fn connect(door: SocketAddr) -> Self {
        let mut client = Self(connect(door));
        client.0.get_mut().write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").unwrap();
        client.send(SETTINGS, 0, 0, b"");
        client.receive(SETTINGS);
        client.send(SETTINGS, ACKNOWLEDGED, 0, b"");
        client
    }

    fn send(&mut self, kind: u8, flags: u8, stream: u32, payload: &[u8]) {
        let length = (payload.len() as u32).to_be_bytes();
        let frame = [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat();
        self.0.get_mut().write_all(&frame).unwrap();
    }

    /// Sends the head of a POST, without compression.
    fn post(&mut self, stream: u32, flags: u8, host: &str, more: &[(&str, &str)]) {
        let own = [(":method", "POST"), (":scheme", "http"), (":path", "/a"), (":authority", host)];
        let mut block = Vec::new();
        for (name, value) in own.iter().chain(more) {
            block.push(0);
            for text in [name, value] {
                block.push(text.len() as u8);
                block.extend(text.bytes());
            }
        }
        self.send(HEADERS, END_HEADERS | flags, stream, &block);
    }

    /// The stream and the payload of the next frame of this kind.
    fn receive(&mut self, kind: u8) -> (u32, Vec<u8>) {
        loop {
            let mut head = [0; 9];
            self.0.read_exact(&mut head).unwrap();
            let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
            self.0.read_exact(&mut payload).unwrap();
            if head[3] == kind {
                return (u32::from_be_bytes(head[5..].try_into().unwrap()), payload);
            }
        }
    }

    fn read_until(&mut self, end: &str) -> String {
        let mut text = String::new();
        while !text.contains(end) {
            text += &String::from_utf8(self.receive(DATA).1).unwrap();
        }
        text
    }
}

#[test]
#[ignore = "needs curl"]
fn a_buyer_uses_http_2_with_and_without_tls() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    let upstream = format!("http://{}", site.shop.address);
    let (secure, _door) = Curl::with_secure_door(&site, &["--upstream", &upstream]);
    assert!(secure.send("/", &["--http1.1"]).head.starts_with("HTTP/1.1 200"));
    let cookies = door.admitted("192.0.2.1").cookie_list();
    let split: Vec<_> = cookies.split("; ").map(|pair| format!("-HCookie: {pair}")).collect();
    let mut order: Vec<_> = split.iter().map(String::as_str).collect();
    order.push("-dsize=42");
    for curl in [Curl::http2(door.address), secure] {
        assert_eq!(curl.send("/checkout", &[]).status, 403);
        let reply = curl.send("/checkout?a=%20", &order);
        assert!(reply.head.starts_with("HTTP/2 200"), "{}", reply.head);
        let seen = reply.text();
        assert!(seen.starts_with("POST /checkout?a=%20 HTTP/1.1") && seen.ends_with("size=42"));
        assert_eq!(header_in(&seen, "host"), Some("shop.example"));
        assert_eq!(header_in(&seen, "cookie"), Some(&*cookies));
        assert!(header_in(&seen, "sluice-tickets").is_some());

        let length = curl.send("/_sluice/wait", &[]).body.len().to_string();
        let head = curl.send("/_sluice/wait", &["--head"]).head;
        assert_eq!(header_in(&head, "content-length"), Some(&*length));
    }
}

#[test]
fn the_shop_gets_one_host_and_one_length() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    let mut client = FrameClient::connect(door.address);
    client.post(1, END_STREAM, "a", &[("content-length", "0"), ("content-length", "9")]);
    assert_eq!(client.receive(RESET).0, 1);
    client.post(3, END_STREAM, "a@b", &[]);
    client.read_until("one host");
    client.post(5, 0, "a", &[]);
    client.send(DATA, END_STREAM, 5, b"size=42");
    assert_eq!(header_in(&client.read_until("size=42"), "content-length"), Some("7"));
    assert_eq!(site.shop.heads().len(), 1);
    let whole_url = door.visitor("").get("http://other.example/a");
    assert_eq!(whole_url.seen_by_shop("host"), Some("other.example"));
}

#[test]
fn a_connection_has_at_most_a_hundred_streams() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    let mut client = FrameClient::connect(door.address);
    for nth in 0..=100 {
        client.post(2 * nth + 1, 0, "a", &[]);
    }
    assert_eq!(client.receive(RESET).0, 201);
    assert_eq!(site.shop.heads(), [""; 0]);
}

#[test]
fn a_stopping_door_announces_it_and_finishes_its_streams() {
    let site = GuardedShop::selling(1);
    let mut door = site.door(&["--stop-timeout", "1h"]);
    let mut client = FrameClient::connect(door.address);
    client.post(1, 0, "a", &[]);
    door.child.signal(Signal::TERM);
    client.receive(GO_AWAY);
    let (_, ping) = client.receive(PING);
    client.send(PING, ACKNOWLEDGED, 0, &ping);
    client.send(DATA, END_STREAM, 1, b"size=42");
    client.read_until("size=42");
    assert_eq!(door.child.wait().unwrap().code(), Some(0));
}
