//! Tests how a real server handles misbehaving clients. They use raw sockets instead of the client
//! crate.
//!
//! Many of the tests also check that the server still answers a well-behaved client. Deliberately
//! not here: thousands of such connections, which are in `faults`, and malformed frames, which are
//! in `random_bytes`.

use std::io::{Read, Write};
use std::net::Shutdown;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use sluice_protocol::handshake::ProtocolFault;
use sluice_protocol::header::HEADER_LEN;
use sluice_protocol::limits::{ITEMS_MAX, REQUEST_BODY_MAX};
use sluice_protocol::operation::Operation;
use sluice_protocol::request::{ProductIdItem, ProductTerms};
use sluice_protocol::response::parse_items;
use sluice_protocol::{FaultCode, FrameType, ProductId, Status};
use sluice_server::http_client;
use sluice_testkit::raw_client::{
    HOLDS_MAX, RawClient, TERMS, TIMEOUT, frame, hold_frame, hold_item,
};
use sluice_testkit::{TestServer, test_both_drivers};
use zerocopy::IntoBytes;

/// Starts a server with this driver and these settings, and waits until it serves.
pub(crate) fn start_server(io: &str, settings: &[(&str, &str)]) -> TestServer {
    let server = TestServer::start_with_config(|config| {
        settings
            .iter()
            .fold(config.with("node.io", io), |config, (key, value)| config.with(key, value))
    });
    assert!(server.node().health().wait_until_up());
    server
}

/// Returns a second handle to the same connection, for use in another thread.
fn second_handle(client: &RawClient) -> RawClient {
    RawClient { stream: client.stream.try_clone().unwrap() }
}

fn a_connection_at_its_frame_limit_is_read_again_after_an_answer(io: &str) {
    let server = start_server(io, &[("limits.frames_in_flight_max", "4")]);
    let mut raw = RawClient::with_handshake(server.address());
    raw.put_product(1, 1_000, TERMS);
    for round in 0..20_u64 {
        let all: Vec<u8> = (0..4)
            .flat_map(|at| {
                let number = round * 4 + at + 1;
                hold_frame(number, &[hold_item(u128::from(number), 1, number, 1)])
            })
            .collect();
        raw.send(&all);
        for _ in 0..4 {
            assert_eq!(
                raw.receive_answers().1[0].status(),
                Some(Status::Reserved),
                "round {round}"
            );
        }
    }
}

fn a_client_that_has_closed_its_sending_side_gets_all_answers(io: &str) {
    let server = start_server(io, &[("limits.frames_in_flight_max", "2")]);
    let mut raw = RawClient::with_handshake(server.address());
    raw.put_product(1, 1_000, TERMS);
    let all: Vec<u8> = (1..=5)
        .flat_map(|number| hold_frame(number, &[hold_item(u128::from(number), 1, number, 1)]))
        .collect();
    raw.send(&all);
    raw.stream.shutdown(Shutdown::Write).unwrap();
    let mut correlations: Vec<u64> = (0..5).map(|_| raw.receive_answers().0).collect();
    correlations.sort_unstable();
    assert_eq!(correlations, [1, 2, 3, 4, 5]);
    assert_eq!(raw.stream.read(&mut [0; 1]).unwrap(), 0, "the server then closes the connection");
}

fn a_frame_that_arrives_too_slowly_ends_the_connection(io: &str) {
    let server = start_server(
        io,
        &[("limits.frame_timeout", "200ms"), ("limits.handshake_timeout", "100ms")],
    );
    let mut raw = RawClient::with_handshake(server.address());
    let frame = hold_frame(1, &[hold_item(1, 1, 1, 1)]);
    let mut bytes = frame.iter().cycle();
    raw.stream.set_read_timeout(Some(Duration::from_millis(50))).unwrap();
    // The client sends one byte every 50 ms, so the connection is never idle. Only the frame
    // timeout can end it.
    let ended = (0..frame.len() - 1).any(|_| {
        let byte = bytes.next().unwrap();
        let written = raw.stream.write_all(&[*byte]);
        let mut fault = [0; HEADER_LEN];
        written.is_err() || raw.stream.read(&mut fault).is_ok()
    });
    assert!(ended, "the server waited for the frame without a time limit");
}

fn a_frame_with_users_at_and_below_their_limit_is_answered(io: &str) {
    let server = start_server(io, &[]);
    let mut raw = RawClient::with_handshake(server.address());
    raw.put_product(1, 100, ProductTerms { per_user_limit: 2, ..TERMS });
    assert_eq!(raw.hold(hold_item(1, 1, 7, 2)), Status::Reserved);
    assert_eq!(raw.hold(hold_item(2, 1, 8, 1)), Status::Reserved);
    raw.send(&hold_frame(3, &[hold_item(3, 1, 7, 1), hold_item(4, 1, 8, 1)]));
    let statuses: Vec<_> =
        raw.receive_answers().1.iter().map(|answer| answer.status().unwrap()).collect();
    assert_eq!(statuses, [Status::LimitReached, Status::Reserved]);
    assert_eq!(raw.hold(hold_item(5, 1, 9, 1)), Status::Reserved);
}

fn the_smallest_allowed_log_queue_is_sufficient(io: &str) {
    const FRAMES: u64 = 400;
    // A frame that waits for longer than its budget gets `Busy`.
    let settings = [
        ("limits.log_queue_max", "2"),
        ("limits.request_budget_default", "60s"),
        ("limits.request_budget_max", "60s"),
    ];
    let server = start_server(io, &settings);
    let mut raw = RawClient::with_handshake(server.address());
    raw.put_product(1, 1 << 30, TERMS);
    let mut writer = second_handle(&raw);
    let writing = std::thread::spawn(move || {
        for number in 1..=FRAMES {
            let ids = (0..HOLDS_MAX as u128).map(|nth| u128::from(number) << 32 | nth);
            let items: Vec<_> = ids.map(|id| hold_item(id, 1, 7, 1)).collect();
            writer.send(&hold_frame(number, &items));
        }
    });
    for _ in 0..FRAMES {
        for answer in raw.receive_answers().1 {
            assert_eq!(answer.status(), Some(Status::Reserved));
        }
    }
    writing.join().unwrap();
}

fn clients_that_do_not_read_their_replies_do_not_affect_others(io: &str) {
    let server = start_server(io, &[]);
    let mut well_behaved = RawClient::with_handshake(server.address());
    well_behaved.put_product(1, 10, TERMS);
    let reads: Vec<ProductIdItem> =
        (0..ITEMS_MAX).map(|_| ProductIdItem::new(ProductId(1))).collect();
    let query =
        frame(FrameType::Request(Operation::QueryProduct), reads.len(), 9, reads.as_bytes());
    let mut non_reading: Vec<RawClient> =
        (0..20).map(|_| RawClient::with_handshake(server.address())).collect();
    for raw in &mut non_reading {
        raw.stream.set_nonblocking(true).unwrap();
        // Sends until the buffers of both sides are full.
        for _ in 0..2_000 {
            if raw.stream.write_all(&query).is_err() {
                break;
            }
        }
    }
    assert_eq!(well_behaved.hold(hold_item(1, 1, 1, 1)), Status::Reserved);
    drop(non_reading);
    assert_eq!(well_behaved.hold(hold_item(2, 1, 1, 1)), Status::Reserved);
}

/// Sends full frames without waiting for the answers, until `stop` is set. Another thread reads the
/// answers. Each must be `Reserved`, so `Busy` fails the test.
fn send_full_frames(mut raw: RawClient, number: u64, stop: &AtomicBool) {
    let mut writer = second_handle(&raw);
    std::thread::scope(|scope| {
        let sent = std::sync::mpsc::channel();
        scope.spawn(move || {
            for round in 0.. {
                let ids =
                    (0..HOLDS_MAX as u128).map(|nth| u128::from(number) << 64 | round << 16 | nth);
                let items: Vec<_> = ids.map(|id| hold_item(id, 2, number, 1)).collect();
                writer.send(&hold_frame(1, &items));
                sent.0.send(()).unwrap();
                if stop.load(Ordering::Relaxed) {
                    break;
                }
            }
        });
        while sent.1.recv().is_ok() {
            for answer in raw.receive_answers().1 {
                assert_eq!(answer.status(), Some(Status::Reserved), "hog {number}");
            }
        }
    });
}

fn clients_that_send_full_frames_endlessly_cause_no_busy_answers(io: &str) {
    // A net thread may have 4,096 requests at the replica, which are eight full frames. Eight
    // clients try to send more.
    let server = start_server(
        io,
        &[("limits.replica_items_max", "4096"), ("limits.request_budget_default", "10s")],
    );
    let mut well_behaved = RawClient::with_handshake(server.address());
    well_behaved.put_product(1, 1_000, TERMS);
    well_behaved.put_product(2, 1 << 40, TERMS);
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        for number in 1..=8 {
            let (raw, stop) = (RawClient::with_handshake(server.address()), &stop);
            scope.spawn(move || send_full_frames(raw, number, stop));
        }
        for number in 1..=300 {
            let status = well_behaved.hold(hold_item(number, 1, 1, 1));
            // The flag is set before the assertion, so that the other threads end even if it fails.
            stop.fetch_or(number == 300 || status != Status::Reserved, Ordering::Relaxed);
            assert_eq!(status, Status::Reserved, "request {number}");
        }
    });
}

fn a_client_that_reads_its_replies_too_slowly_is_disconnected(io: &str) {
    const ROUNDS_MAX: u128 = 500_000;
    let server = start_server(io, &[("limits.frame_timeout", "300ms")]);
    let mut well_behaved = RawClient::with_handshake(server.address());
    well_behaved.put_product(1, 10, TERMS);
    // With a small receive window, the server soon notices that the client does not read.
    let mut slow = RawClient::connect_with_small_buffer(server.address());
    let reads: Vec<ProductIdItem> =
        (0..ITEMS_MAX).map(|_| ProductIdItem::new(ProductId(1))).collect();
    let query =
        frame(FrameType::Request(Operation::QueryProduct), reads.len(), 9, reads.as_bytes());
    let mut writer = second_handle(&slow);
    // The loop ends when the server closes the connection.
    let writing = std::thread::spawn(move || while writer.stream.write_all(&query).is_ok() {});
    slow.stream.set_read_timeout(Some(Duration::from_millis(1))).unwrap();
    for round in 1.. {
        assert!(round < ROUNDS_MAX, "the server kept a connection that hardly reads its replies");
        if writing.is_finished() {
            break;
        }
        // The client reads one byte for each request of the well-behaved client. This is always too
        // slow, even on a fast machine.
        well_behaved.hold(hold_item(round, 1, 1, 1));
        let _: std::io::Result<usize> = slow.stream.read(&mut [0; 1]);
    }
    writing.join().unwrap();
}

fn a_retry_after_a_lost_connection_does_not_hold_twice(io: &str) {
    let server = start_server(io, &[]);
    let mut well_behaved = RawClient::with_handshake(server.address());
    well_behaved.put_product(1, 10_000, TERMS);
    for number in 1..=200_u64 {
        let mut raw = RawClient::with_handshake(server.address());
        raw.send(&hold_frame(1, &[hold_item(u128::from(number), 1, number, 1)]));
        let next = hold_frame(2, &[hold_item(u128::from(number) << 32, 1, number, 1)]);
        raw.send(&next[..next.len() / 2]);
        if number % 2 == 0 {
            raw.stream.shutdown(Shutdown::Both).unwrap();
        }
    }
    // The server has made each hold once or not at all. A retry of the same cart must create only
    // the missing ones.
    for number in 1..=200_u64 {
        let status = well_behaved.hold(hold_item(u128::from(number), 1, number, 1));
        assert!(matches!(status, Status::Already | Status::Reserved), "{status:?}");
    }
    let mut query = frame(
        FrameType::Request(Operation::QueryProduct),
        1,
        5,
        ProductIdItem::new(ProductId(1)).as_bytes(),
    );
    well_behaved.send(&std::mem::take(&mut query));
    let (_, body) = well_behaved.receive();
    let record = parse_items::<sluice_protocol::response::ProductReply>(&body).unwrap()[0].record;
    let view = sluice_protocol::response::ProductView::from(record);
    assert_eq!((view.free, view.held), (9_800, 200));
}

fn two_thousand_connections_are_served(io: &str) {
    let server = start_server(io, &[]);
    let mut well_behaved = RawClient::with_handshake(server.address());
    well_behaved.put_product(1, 3_000, TERMS);
    let mut clients: Vec<RawClient> =
        (0..2_000).map(|_| RawClient::with_handshake(server.address())).collect();
    for (user, raw) in (1_u64..).zip(&mut clients) {
        raw.send(&hold_frame(user, &[hold_item(u128::from(user), 1, user, 1)]));
    }
    for (user, raw) in (1_u64..).zip(&mut clients) {
        let (correlation, answers) = raw.receive_answers();
        assert_eq!((correlation, answers[0].status()), (user, Some(Status::Reserved)));
    }
    drop(clients);
    assert_eq!(well_behaved.hold(hold_item(5_000, 1, 1, 1)), Status::Reserved);
}

fn a_header_that_announces_a_too_long_body_is_refused_at_once(io: &str) {
    let server = start_server(io, &[]);
    let mut raw = RawClient::with_handshake(server.address());
    let mut huge = hold_frame(1, &[hold_item(1, 1, 1, 1)]);
    huge[4..8].copy_from_slice(&(REQUEST_BODY_MAX as u32 + 1).to_le_bytes());
    raw.send(&huge[..HEADER_LEN]);
    let (header, body) = raw.receive();
    assert_eq!(header.kind, FrameType::Fault);
    assert_eq!(ProtocolFault::decode(&body).unwrap().code, FaultCode::BodyTooLong as u16);
    assert_eq!(raw.stream.read(&mut [0; 1]).unwrap(), 0);
}

/// Sends queries whose replies are much larger than the buffers of the sockets. Returns when the
/// server has created all replies. The client has read none of them, so most are still in the
/// server's memory.
fn fill_socket_with_replies(server: &TestServer, frames: usize) -> RawClient {
    let mut raw = RawClient::connect_with_small_buffer(server.address());
    raw.put_product(1, 10, TERMS);
    let reads = vec![ProductIdItem::new(ProductId(1)); ITEMS_MAX];
    raw.send(
        &frame(FrameType::Request(Operation::QueryProduct), reads.len(), 9, reads.as_bytes())
            .repeat(frames),
    );
    let line = format!("sluice_request_duration_seconds_count {}\n", 1 + frames * ITEMS_MAX);
    let ops = server.ops_address().to_string();
    let deadline = Instant::now() + TIMEOUT;
    while !http_client::get(&ops, "/metrics", TIMEOUT).unwrap().1.contains(&line) {
        assert!(Instant::now() < deadline, "the server has not answered all queries");
    }
    raw
}

fn a_half_closed_client_gets_replies_that_did_not_fit_into_its_socket(io: &str) {
    let server = start_server(io, &[("limits.reply_bytes_max", "4MiB")]);
    let mut raw = fill_socket_with_replies(&server, 8);
    raw.stream.shutdown(Shutdown::Write).unwrap();
    (0..8).for_each(|_| assert_eq!(raw.receive().0.correlation, 9));
    assert_eq!(raw.stream.read(&mut [0; 1]).unwrap(), 0, "the server then closes the connection");
}

test_both_drivers!(
    a_half_closed_client_gets_replies_that_did_not_fit_into_its_socket,
    a_connection_at_its_frame_limit_is_read_again_after_an_answer,
    a_client_that_has_closed_its_sending_side_gets_all_answers,
    a_frame_that_arrives_too_slowly_ends_the_connection,
    a_frame_with_users_at_and_below_their_limit_is_answered,
    the_smallest_allowed_log_queue_is_sufficient,
    clients_that_do_not_read_their_replies_do_not_affect_others,
    clients_that_send_full_frames_endlessly_cause_no_busy_answers,
    a_client_that_reads_its_replies_too_slowly_is_disconnected,
    a_retry_after_a_lost_connection_does_not_hold_twice,
    two_thousand_connections_are_served,
    a_header_that_announces_a_too_long_body_is_refused_at_once,
);
