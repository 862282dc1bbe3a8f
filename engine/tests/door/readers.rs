//! Crawlers and link previews, which keep no cookies, at a room that counts visitors.

use std::io::{BufReader, Write, read_to_string};
use std::net::TcpStream;

use sluice_testkit::door::DoorProcess;
use sluice_testkit::door::shop::read_head;
use sluice_testkit::door::visitor::DoorReply;
use sluice_testkit::wait_until;

use crate::guarded_shop::GuardedShop;

const CRAWLER: &str = "Accept: text/html\r\nUser-Agent: Googlebot/2.1\r\n";
const PREVIEW: &str = "Accept: */*\r\nUser-Agent: facebookexternalhit/1.1\r\n";
const MARKED: &str = "/checkout?sluice_cookies=no";

/// Follows up to three redirects, but not to the waiting page.
fn fetch(door: &DoorProcess, method: &str, target: &str, headers: &str) -> DoorReply {
    let mut target = target.to_owned();
    for _ in 0..4 {
        let mut socket = TcpStream::connect(door.address).unwrap();
        write!(socket, "{method} {target} HTTP/1.0\r\nHost: shop\r\n{headers}\r\n").unwrap();
        let mut reader = BufReader::new(socket);
        let head = read_head(&mut reader).unwrap();
        let status = head[9..12].parse().unwrap();
        let reply = DoorReply { status, head, body: read_to_string(reader).unwrap() };
        reply.header("location").clone_into(&mut target);
        if target.is_empty() || target.contains("/wait") {
            return reply;
        }
    }
    panic!("the redirects go on to {target}");
}

#[test]
fn a_reader_gets_the_page_of_a_nearly_empty_shop_and_otherwise_503() {
    let site = GuardedShop::without_drop();
    site.ok("door capacity drop --visitors 3 --rate 100/s --idle 1h");
    let door = site.door(&["--protect", "/"]);
    door.wait_for_phase("admitting");
    let requests = [("/shoe?a=1", CRAWLER), ("/shoe", PREVIEW), ("/robots.txt", "")];
    for (target, headers) in requests {
        let start = format!("GET {target} ");
        wait_until(target, || fetch(&door, "GET", target, headers).body.starts_with(&start));
    }
    assert_eq!(site.ok("product show drop.seats")["held"], 0);

    for address in ["192.0.2.1", "192.0.2.2"] {
        door.admitted(address);
    }
    wait_until("the refusal", || fetch(&door, "GET", MARKED, "").status == 503);
    door.admitted("192.0.2.3");
    door.wait_for_phase("full");
    for (target, headers) in requests {
        let reply = fetch(&door, "GET", target, headers);
        assert_eq!((reply.status, reply.header("retry-after")), (503, "120"), "{target}");
    }
}

#[test]
fn dropping_cookies_is_no_way_around_the_door() {
    let site = GuardedShop::without_drop();
    site.ok("door capacity drop --visitors 3 --rate 100/s");
    let door = site.door(&["--visitor-rate", "1/h, burst 2"]);
    door.wait_for_phase("admitting");
    let writers =
        [("POST", ""), ("GET", "Cookie: cart=7\r\n"), ("GET", "X-HTTP-Method-Override: PUT\r\n")];
    for (method, headers) in writers {
        assert_eq!(fetch(&door, method, MARKED, headers).status, 403, "{method} {headers}");
    }
    let status_for = |nth: u8| {
        fetch(&door, "GET", MARKED, &format!("X-Forwarded-For: 192.0.2.{nth}\r\n")).status
    };
    for nth in [1, 2] {
        wait_until("a page", || status_for(nth) == 200);
    }
    assert_eq!(status_for(3), 503, "all readers share one limit");

    let with_stock = GuardedShop::selling(9);
    let door = with_stock.door(&[]);
    door.wait_for_phase("admitting");
    assert_eq!(fetch(&door, "GET", MARKED, PREVIEW).status, 403);
}
