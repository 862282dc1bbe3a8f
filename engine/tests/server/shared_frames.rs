//! The net threads serve the frequent Redis commands and HTTP requests themselves, and pass the
//! others to the adapter threads. A client must not notice where one way ends.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

use sluice_client::{Client, ProductPut};
use sluice_server::http_client;
use sluice_testkit::resp_client::{RespClient, RespValue, resp_command};
use sluice_testkit::{TIMEOUT, TestServer};

use crate::redis_port::{put_product, run_script};

const RARE: &str = "GET /openapi.json HTTP/1.1\r\nHost: localhost\r\n\r\n";

pub fn start(io: &str) -> TestServer {
    TestServer::start_with_config(|it| {
        it.with("adapters.deadline", "60s").with("adapters.threads", 1).with("node.io", io)
    })
}

pub fn connect_http(server: &TestServer) -> BufReader<TcpStream> {
    let socket = TcpStream::connect(server.http_address()).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket.set_nodelay(true).unwrap();
    BufReader::new(socket)
}

/// `start` is the method and the path. hyper serves a chunked request.
pub fn request(start: &str, headers: &str, body: &str, is_chunked: bool) -> String {
    let len = body.len();
    let rest = match is_chunked {
        true => format!("Transfer-Encoding: chunked\r\n\r\n{len:x}\r\n{body}\r\n0\r\n\r\n"),
        false => format!("Content-Length: {len}\r\n\r\n{body}"),
    };
    format!(
        "{start} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n{headers}{rest}"
    )
}

/// The request that holds one unit of product 7.
pub fn hold(cart: &str, headers: &str, is_chunked: bool) -> String {
    let body = r#"{"user":"ada","items":[{"product":7,"quantity":1}]}"#;
    request(&format!("PUT /v1/carts/{cart}"), headers, body, is_chunked)
}

/// The value of a metric without labels.
pub fn metric(server: &TestServer, name: &str) -> u64 {
    let ops = server.ops_address().to_string();
    let (_, metrics) = http_client::get(&ops, "/metrics", TIMEOUT).unwrap();
    let value = metrics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.unwrap_or_else(|| panic!("there is no metric {name}")).parse().unwrap()
}

/// Sends the bytes, and returns the next response without the value of its date.
pub fn exchange(socket: &mut BufReader<TcpStream>, request: &str) -> String {
    socket.get_mut().write_all(request.as_bytes()).unwrap();
    let (mut response, mut len) = (String::new(), 0);
    for line in socket.lines().map(Result::unwrap).take_while(|line| !line.is_empty()) {
        len = line.strip_prefix("content-length: ").map_or(len, |len| len.parse().unwrap());
        response += if line.starts_with("date: ") { "date" } else { &line };
    }
    socket.take(len).read_to_string(&mut response).unwrap();
    response
}

/// An adapter thread opens a connection to its own node for its first command.
#[test]
fn frequent_requests_need_no_adapter_thread_even_after_a_rare_one() {
    let server = start("auto");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let _client = runtime.block_on(async {
        let client = Client::connect(&server.url()).await.unwrap().with_deadline(TIMEOUT);
        for put in [ProductPut::new(7, 9), ProductPut::new("shoe", 9)] {
            let _outcome = client.put_product_with(put).await.unwrap();
        }
        client
    });
    let open_connections = || metric(&server, "sluice_connections_open");
    let (before, mut http) = (open_connections(), connect_http(&server));
    // The start of the next request returns from hyper with the connection.
    let request = hold("a", "", false);
    let (first, rest) = request.split_at(20);
    assert!(exchange(&mut http, &format!("{RARE}{first}")).contains("openapi"));
    // One thread runs hyper and accepts connections, so hyper has ended after this reply.
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    redis.call("PING").unwrap();
    assert!(exchange(&mut http, rest).contains(r#""status":"reserved""#));
    run_script(
        &mut redis,
        "SLUICE.CART b HOLD 1 ITEM 7 1 -> reserved
        SLUICE.CART c HOLD ann ITEM shoe 1 HOLD_MS 600000 NOTE gift -> reserved
        SLUICE.PAYMENT $reference NOTICE -> reserved
        SLUICE.PAYMENT $reference SETTLE pi -> sold
        SLUICE.CART b HOLD 1 -> cancelled",
    );
    assert_eq!(open_connections(), before + 2);
    run_script(&mut redis, "SLUICE.CART c SHOW -> paid");
    assert!(open_connections() > before + 2);
}

#[test]
fn both_ways_of_the_http_port_give_the_same_responses_in_the_order_of_the_requests() {
    for io in ["auto", sluice_testkit::basic_driver(), "poll"] {
        let server = start(io);
        put_product(&mut RespClient::connect(server.redis_address()).unwrap(), 1);
        let mut http = connect_http(&server);
        let [_, held, refused] =
            ["a", "a", "b"].map(|id| exchange(&mut http, &hold(id, "", false)));
        assert!(held.starts_with("HTTP/1.1 200") && refused.starts_with("HTTP/1.1 409"));
        let pipeline = [("a", true), ("b", false), ("b", true), ("a", false)];
        let [first, rest @ ..] = pipeline.map(|(id, is_chunked)| hold(id, "", is_chunked));
        let rest = rest.concat();
        for cut in (0..rest.len()).step_by(13) {
            let parts =
                [&format!("{first}{}", &rest[..cut])[..], &rest[cut..], "", ""].map(String::from);
            let responses = parts.map(|part| exchange(&mut http, &part));
            assert_eq!(responses.each_ref(), [&held, &refused, &refused, &held], "{io} {cut}");
        }
    }
}

#[test]
fn each_command_of_a_shared_frame_gets_its_own_reply() {
    for io in ["auto", sluice_testkit::basic_driver(), "poll"] {
        let server = start(io);
        let mut clients = [(); 4].map(|()| RespClient::connect(server.redis_address()).unwrap());
        put_product(&mut clients[0], 10_000);
        let bundle = "SLUICE.PRODUCT 8 PUT 9999 -> done
            SLUICE.PRODUCT 9 PUT 0 -> done
            SLUICE.PRODUCT 8 SETDRAWS ITEM 9 1 -> done";
        run_script(&mut clients[0], bundle);
        // Some carts have the bundle. An adapter thread reads the name of the part that it lacks.
        let has_bundle = |client: usize, nth: usize| nth.is_multiple_of(client + 2);
        let note = "n".repeat(256);
        let holds = send_to_each(&mut clients, |client, nth| {
            let product = if has_bundle(client, nth) { 8 } else { 7 };
            format!("SLUICE.CART {client}-{nth} HOLD 1 ITEM {product} 1 NOTE {note}")
        });
        // The first cart of each client is refused, and the second one is held.
        let paid = |client, nth| if has_bundle(client, nth) { 1 } else { nth };
        let sales = send_to_each(&mut clients, |client, nth| {
            let reference = holds[client][paid(client, nth)].field("reference").text();
            format!("SLUICE.PAYMENT {reference} SETTLE pi")
        });
        let carts =
            send_to_each(&mut clients, |client, nth| format!("SLUICE.CART {client}-{nth} SHOW"));
        for (client, nth) in (0..4).flat_map(|client| (0..300).map(move |nth| (client, nth))) {
            let expected = match has_bundle(client, nth) {
                true => ["insufficient", "not_held"],
                false => ["reserved", "paid"],
            };
            assert_eq!([&holds, &carts].map(|it| it[client][nth].status()), expected);
            let order = format!("{client}-{}#1", paid(client, nth));
            assert_eq!(sales[client][nth].field("order").text(), order);
        }
    }
}

/// Sends 300 commands on each connection, and then reads the replies.
fn send_to_each(
    clients: &mut [RespClient],
    line: impl Fn(usize, usize) -> String,
) -> Vec<Vec<RespValue>> {
    for (index, client) in clients.iter_mut().enumerate() {
        let commands = (0..300).flat_map(|nth| resp_command(&line(index, nth)));
        client.send(&commands.collect::<Vec<_>>()).unwrap();
    }
    let replies = |client: &mut RespClient| (0..300).map(|_| client.receive().unwrap()).collect();
    clients.iter_mut().map(replies).collect()
}
