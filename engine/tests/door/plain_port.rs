//! The port of `--http-listen`. The checks of production use it with a real certbot.

use std::io::{BufReader, Write};
use std::net::TcpListener;
use std::thread;

use sluice_testkit::door::DoorProcess;
use sluice_testkit::door::shop::{header_in, read_head};

use crate::curl::Curl;
use crate::guarded_shop::GuardedShop;

const CHALLENGE: &str = "/.well-known/acme-challenge/To-k_3n";

fn plain_door(site: &GuardedShop, acme_clients: &str) -> (Curl, DoorProcess) {
    let shop = format!("http://{}", site.shop.address);
    let flags =
        ["--upstream", &shop, "--http-listen", "127.0.0.1:0", "--acme-client", acme_clients];
    let (_, door) = Curl::with_secure_door(site, &flags);
    (Curl::http1(door.http_address.unwrap()), door)
}

#[test]
fn plain_requests_are_redirected_and_show_no_page_of_another_server() {
    let site = GuardedShop::selling(1);
    let (curl, door) = plain_door(&site, &format!("http://{}", site.shop.address));
    let own_port = format!("[::1]:{}", door.address.port());
    for (host, target, secure_host) in [
        ("shop.example", "/checkout?size=4%203", "shop.example"),
        ("Shop.Example:80", "//other.example/", "shop.example"),
        ("[::1]:8080", "/", &own_port),
        ("shop.example", "/.well-known/acme-challenge/../../checkout", "shop.example"),
        ("shop.example", "/.well-known/acme-challenge/", "shop.example"),
    ] {
        let reply = curl.send(target, &["--header", &format!("Host: {host}")]);
        let expected = format!("https://{secure_host}{target}");
        assert_eq!((reply.status, header_in(&reply.head, "location")), (308, Some(&*expected)));
    }
    let reply = curl.send("/", &["--header", "Host: shop.example", "--request-target", "/ö?ß"]);
    assert_eq!(header_in(&reply.head, "location"), Some("https://shop.example/%C3%B6?%C3%9F"));
    assert_eq!(curl.send(CHALLENGE, &["--data", "a=1"]).status, 308);
    for flags in [["--header", "Host:"], ["--header", "Host: a/b"], ["--request-target", "*"]] {
        assert_eq!(curl.send("/", &flags).status, 400, "{flags:?}");
    }
    assert!(site.shop.heads().is_empty());

    assert_eq!(curl.send(CHALLENGE, &[]).status, 404);
    assert_eq!(site.shop.heads().len(), 1);
}

#[test]
fn a_challenge_finds_its_client_beside_a_silent_and_a_wrong_one() {
    let site = GuardedShop::selling(1);
    let [silent, asking] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let clients = [silent.local_addr().unwrap(), site.shop.address, asking.local_addr().unwrap()];
    let (curl, _door) = plain_door(&site, &clients.map(|it| format!("http://{it}")).join(","));
    let client = thread::spawn(move || {
        let (mut socket, _) = asking.accept().unwrap();
        let head = read_head(&mut BufReader::new(&socket)).unwrap();
        socket.write_all(b"HTTP/1.0 200 OK\r\n\r\nTo-k_3n.thumbprint").unwrap();
        head
    });
    let reply = curl.send(CHALLENGE, &[]);
    assert_eq!((reply.status, &*reply.text()), (200, "To-k_3n.thumbprint"));
    assert!(client.join().unwrap().starts_with(&format!("GET {CHALLENGE} ")));
}
