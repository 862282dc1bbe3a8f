//! Slow, oversized and half-written commands on the Redis port. None of them may disturb another
//! client.

use std::net::Shutdown;

use sluice_client::new_reservation_id;
use sluice_testkit::TestServer;
use sluice_testkit::resp_client::{RespClient, resp_command};

use crate::redis_port::{answered, put_product, start_with_stock};

fn hold_line() -> String {
    format!("SLUICE.CART {} HOLD 1 ITEM 7 1", new_reservation_id())
}

fn connect(server: &TestServer) -> RespClient {
    RespClient::connect(server.redis_address()).unwrap()
}

#[test]
fn an_oversized_command_gets_an_error_and_keeps_the_connection() {
    let (server, mut other) = start_with_stock(100);
    let mut client = connect(&server);
    let many_words = format!("SLUICE.CART{}", " 1".repeat(100_000));
    for line in [format!("SET key {} EX 5", "x".repeat(20 << 20)), many_words] {
        let command = resp_command(&line);
        let (first, second) = command.split_at(command.len() / 2);
        client.send(first).unwrap();
        assert_eq!(answered(&mut other, &hold_line()).status(), "reserved");
        client.send(second).unwrap();
        assert_eq!(client.receive().unwrap().status(), "ERR");
        assert_eq!(client.call("PING").unwrap().status(), "PONG");
    }
}

#[test]
fn a_command_may_arrive_byte_by_byte_and_the_client_may_then_stop_sending() {
    let server = TestServer::start_with_config(|config| {
        config.with("limits.frame_timeout", "10m").with("adapters.deadline", "60s")
    });
    let (mut slow, mut other) = (connect(&server), connect(&server));
    put_product(&mut other, 1);
    for byte in resp_command(&hold_line()) {
        assert_eq!(other.call("PING").unwrap().status(), "PONG");
        slow.send(&[byte]).unwrap();
    }
    slow.socket().shutdown(Shutdown::Write).unwrap();
    assert_eq!(slow.receive().unwrap().status(), "reserved");
}

#[test]
fn a_half_written_command_ends_its_connection_and_an_idle_one_stays() {
    let server =
        TestServer::start_with_config(|config| config.with("limits.frame_timeout", "100ms"));
    let (mut idle, mut half) = (connect(&server), connect(&server));
    put_product(&mut idle, 1);
    let command = resp_command(&hold_line());
    half.send(&command[..command.len() - 1]).unwrap();
    let error = half.receive().unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::UnexpectedEof);
    assert_eq!(answered(&mut idle, &hold_line()).status(), "reserved");
}

#[test]
fn garbage_gets_a_protocol_error_and_ends_its_connection() {
    let (server, mut other) = start_with_stock(1);
    for garbage in
        ["*x\r\n", "*1\r\n:1\r\n", "*1\r\n$1\r\nab\r\n", "*-1\r\n", "*99999999999\r\n", "\x16\x03"]
    {
        let mut client = connect(&server);
        client.send(garbage.as_bytes()).unwrap();
        assert_eq!(client.receive().unwrap().status(), "ERR", "{garbage:?}");
        assert!(client.receive().is_err(), "{garbage:?}");
    }
    assert_eq!(answered(&mut other, &hold_line()).status(), "reserved");
}

/// Many libraries do this. The replies are far more than the buffers of the kernel hold.
#[test]
fn a_client_may_write_a_long_pipeline_before_it_reads() {
    let server = TestServer::start_with_config(|config| config.with("limits.frame_timeout", "10m"));
    let (mut client, message) = (connect(&server), "x".repeat(2000));
    client.send(&resp_command(&format!("ECHO {message}")).repeat(15_000)).unwrap();
    assert!((0..15_000).all(|_| client.receive().unwrap().status() == message));
}

#[test]
fn a_client_that_never_reads_is_stopped_and_then_closed() {
    let server = TestServer::start_with_config(|config| {
        config.with("limits.buffer_bytes_max", "4MiB").with("limits.frame_timeout", "1s")
    });
    let (mut deaf, mut other) = (connect(&server), connect(&server));
    put_product(&mut other, 1_000_000);
    let flood = std::thread::spawn(move || {
        let megabyte = resp_command(&format!("ECHO {}", "x".repeat(1000))).repeat(1000);
        (0..200).find_map(|_| deaf.send(&megabyte).err())
    });
    while !flood.is_finished() {
        assert_eq!(answered(&mut other, &hold_line()).status(), "reserved");
    }
    let error = flood.join().unwrap().expect("the server must not buffer 200 MB");
    assert_ne!(
        error.kind(),
        std::io::ErrorKind::WouldBlock,
        "the server must close the connection"
    );
}

#[test]
fn a_connection_beyond_the_maximum_gets_the_error_of_redis() {
    let server = TestServer::start_with_config(|config| config.with("limits.connections_max", "2"));
    let mut open = [connect(&server), connect(&server)];
    // The adapter's own connection to the node is opened in spite of the maximum.
    assert_eq!(open[1].call("PING").unwrap().status(), "PONG");
    put_product(&mut open[0], 1);
    let reply = connect(&server).receive().unwrap();
    assert_eq!(format!("{reply:?}"), "Error(\"ERR max number of clients reached\")");
}

#[test]
fn a_client_without_a_login_is_closed_even_if_it_never_stops_sending() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("accounts.toml");
    std::fs::write(&path, "[shop]\nroles = [\"buy\"]\n").unwrap();
    let server = TestServer::start_with_config(|config| {
        config.with("access.accounts", path.display()).with("limits.handshake_timeout", "100ms")
    });
    let (mut client, empty_lines) = (connect(&server), vec![b'\n'; 1 << 20]);
    let error = (0..200).find_map(|_| client.send(&empty_lines).err()).expect("it is closed");
    assert_ne!(error.kind(), std::io::ErrorKind::WouldBlock);
}
