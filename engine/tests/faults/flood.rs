//! A real server process under thousands of misbehaving connections, while well-behaved clients
//! buy.
//!
//! The misbehaving connections must not affect a well-behaved client. Each of its requests gets the
//! correct outcome within the server's request budget, none is answered with `Busy` or
//! `OutcomeUnknown`, and no connection is lost. The test reads from the ops port what happened to
//! the other connections. Deliberately not here: latencies.

mod misbehaving;
mod observer;
mod well_behaved;

use std::process::Command;

use sluice_protocol::FaultCode;
use sluice_testkit::command::sluice_binary;
use sluice_testkit::process::{FREE_PORTS, ServingProcess, spawn_server_with};
use sluice_testkit::raw_client::{RawClient, TERMS};
use sluice_testkit::test_both_drivers;

use self::misbehaving::{
    connect_half_closed, connect_many, connect_non_reading, connect_silent, malformed_frames,
    open_and_abandon, received_fault, send_all_but_last_byte, send_malformed_frames,
    send_next_byte, send_queries,
};
use self::observer::{ServerObserver, raise_descriptor_limit};
use self::well_behaved::GoodClients;

/// The product that the well-behaved clients buy.
const PRODUCT: u64 = 1;

/// Limit for the server's connection buffers, in bytes.
const BUFFERS: u64 = 32 << 20;

/// Limit for the memory of an idle connection, in bytes.
const IDLE_BYTES_MAX: u64 = 6 * 1024;

/// Limit for the memory of a hold, including snapshots that are being written, in bytes.
const RECORD_BYTES_MAX: u64 = 300;

/// Limit for everything else that grows under load, such as requests in flight and free memory of
/// the allocator, in bytes.
const SLACK_BYTES: u64 = 64 << 20;

/// Each phase of the test lasts until the well-behaved clients have received this many more
/// answers.
const PHASE_ANSWERS: u64 = 200;

/// Each round sends one byte of a frame to each slow connection. The server must close all of them
/// long before this many rounds.
const ROUNDS_MAX: usize = 30_000;

/// These flags leave the request budget at its default. A request that takes longer is answered
/// with `Busy` or `OutcomeUnknown`, which fails the test.
const FLAGS: &[&str] = &["--log-filter", "error"];

/// Short timeouts, so that the server soon closes inactive connections.
const SHORT_TIMEOUTS: &[&str] = &["--handshake-timeout", "3s", "--frame-timeout", "2s"];

fn start(io: &str, flags: &[&str]) -> (ServingProcess, tempfile::TempDir) {
    let data = tempfile::tempdir().unwrap();
    let server = ServingProcess::start_with(
        &data.path().join("data"),
        &[FLAGS, &["--io", io], flags].concat(),
    );
    (server, data)
}

/// Opens `count` idle connections that stay open, and half as many that misbehave in different
/// ways.
fn run_with_misbehaving_connections(io: &str, count: usize) {
    raise_descriptor_limit(2 * count);
    let (server, _data) = start(
        io,
        &[SHORT_TIMEOUTS, &["--connections-max", "16000", "--buffer-bytes-max", "32MiB"]].concat(),
    );
    let observer = ServerObserver::at(&server);
    RawClient::with_handshake(observer.address).put_product(PRODUCT, 1 << 40, TERMS);
    observer.wait_until_all_closed();
    let (files, before) = (observer.open_files(), observer.memory_kib("VmRSS"));
    let idle = connect_many(observer.address, count);
    let idle_bytes = (observer.memory_kib("VmRSS") - before) * 1024 / idle.len() as u64;
    eprintln!("an idle connection takes {idle_bytes} bytes of {} open ones", idle.len());
    assert!(idle_bytes <= IDLE_BYTES_MAX, "an idle connection takes {idle_bytes} bytes");

    let good = GoodClients::start(observer.address);
    good.wait_for_answers(PHASE_ANSWERS);
    let mut expected = Faults::default();
    let silent = connect_silent(observer.address, count / 20);
    expected.add(FaultCode::HandshakeTimeout, silent.len());
    let half_closed = connect_half_closed(observer.address, count / 20);
    good.wait_for_answers(PHASE_ANSWERS);
    open_and_abandon(observer.address, count / 10);
    for code in send_malformed_frames(observer.address, (count / 20).max(malformed_frames().len()))
    {
        expected.add(code, 1);
    }
    good.wait_for_answers(PHASE_ANSWERS);

    let mut incomplete = connect_many(observer.address, count / 10);
    send_all_but_last_byte(&mut incomplete);
    good.wait_for_answers(PHASE_ANSWERS);
    let mut non_reading = connect_non_reading(observer.address, count / 10);
    send_queries(&mut non_reading, 100);
    good.wait_for_answers(PHASE_ANSWERS);
    let mut slow_senders = connect_many(observer.address, count / 10);
    let slow = (incomplete.len() + non_reading.len() + slow_senders.len()) as u64;
    for byte in 0.. {
        assert!(byte < ROUNDS_MAX, "slow connections were not closed: {:?}", observer.metrics());
        send_next_byte(&mut slow_senders, byte);
        send_queries(&mut non_reading, 1);
        good.wait_for_answers(PHASE_ANSWERS / 10);
        if observer.faults(FaultCode::IdleTimeout) + observer.faults(FaultCode::SlowClient) >= slow
        {
            break;
        }
    }
    observer.wait_until("each connection received its fault", |metrics| {
        expected.0.iter().all(|(code, times)| metrics.faults(*code) == *times)
    });
    let open = observer.metrics().get("sluice_connections_open");
    assert!(open > count as u64, "only {open} connections are open: the server closed idle ones");
    good.wait_for_answers(PHASE_ANSWERS);
    let answered = good.answered();
    let bought = good.finish();

    eprintln!("{open} connections open, {answered} good answers");
    check_memory_and_faults(&observer, count, before, slow);
    drop((idle, half_closed, silent, incomplete, non_reading, slow_senders));
    observer.wait_until_all_closed();
    observer
        .wait_until("buffer memory is released", |metrics| metrics.get("sluice_buffer_bytes") == 0);
    observer.wait_until_files_closed(files);
    observer.audit(bought);
}

/// Checks that each slow connection was closed once, and that memory stayed below its limit.
/// `before` is the server's memory before the flood, in KiB.
fn check_memory_and_faults(observer: &ServerObserver, count: usize, before: u64, slow: u64) {
    let metrics = observer.metrics();
    assert_eq!(
        metrics.faults(FaultCode::IdleTimeout) + metrics.faults(FaultCode::SlowClient),
        slow,
        "{metrics:?}"
    );
    let (peak, records) = (observer.memory_kib("VmHWM"), metrics.get("sluice_ledger_records"));
    let limit = before * 1024
        + BUFFERS
        + 3 * count as u64 / 2 * IDLE_BYTES_MAX
        + records * RECORD_BYTES_MAX
        + SLACK_BYTES;
    eprintln!(
        "peak {} MiB of {} MiB allowed, {} closed as slow, {} as idle",
        peak >> 10,
        limit >> 20,
        metrics.faults(FaultCode::SlowClient),
        metrics.faults(FaultCode::IdleTimeout),
    );
    assert!(peak * 1024 <= limit, "{peak} KiB at the peak, {} KiB allowed", limit >> 10);
}

/// Number of expected faults for each code.
#[derive(Default)]
struct Faults(Vec<(FaultCode, u64)>);

impl Faults {
    fn add(&mut self, code: FaultCode, times: usize) {
        match self.0.iter_mut().find(|(known, _)| *known == code) {
            Some((_, sum)) => *sum += times as u64,
            None => self.0.push((code, times as u64)),
        }
    }
}

fn a_thousand_misbehaving_connections_do_not_affect_other_clients(io: &str) {
    run_with_misbehaving_connections(io, 1_000);
}

fn slow_clients_are_disconnected_with_a_reason_when_buffer_memory_is_short(io: &str) {
    raise_descriptor_limit(1_000);
    // The timeouts are long, so only a lack of memory can close a connection.
    let (server, _data) =
        start(io, &["--buffer-bytes-max", "4MiB", "--net-threads", "1", "--frame-timeout", "10m"]);
    let observer = ServerObserver::at(&server);
    RawClient::with_handshake(observer.address).put_product(PRODUCT, 1 << 40, TERMS);
    let good = GoodClients::start(observer.address);
    let mut incomplete = connect_many(observer.address, 200);
    send_all_but_last_byte(&mut incomplete);
    while observer.faults(FaultCode::SlowClient) == 0 {
        good.wait_for_answers(PHASE_ANSWERS);
    }
    let mut non_reading = connect_non_reading(observer.address, 100);
    let fault_count = observer.faults(FaultCode::SlowClient);
    while observer.faults(FaultCode::SlowClient) <= fault_count {
        send_queries(&mut non_reading, 100);
        good.wait_for_answers(PHASE_ANSWERS);
    }
    // Memory for replies is limited too. The server counts the memory for a reply as soon as its
    // request has arrived.
    let reply_bytes = observer.metrics().get("sluice_buffer_bytes");
    assert!(reply_bytes <= 8 << 20, "replies use {reply_bytes} bytes");
    let bought = good.finish();
    assert!(
        incomplete.iter_mut().any(|raw| received_fault(raw, FaultCode::SlowClient)),
        "no client received the reason"
    );
    drop((incomplete, non_reading));
    observer.wait_until_all_closed();
    observer.audit(bought);
}

fn snapshots_and_the_ops_port_work_with_few_descriptors(io: &str) {
    raise_descriptor_limit(1_000);
    let data = tempfile::tempdir().unwrap();
    let mut command = Command::new("sh");
    command.args(["-c", "ulimit -n 240 && exec \"$0\" \"$@\""]).arg(sluice_binary());
    let flags = ["--io", io, "--net-threads", "1", "--snapshot-every-bytes", "1MiB"];
    let flags = [FLAGS, &flags].concat();
    let server = ServingProcess::start_through(command, &data.path().join("data"), &flags);
    let observer = ServerObserver::at(&server);
    let connections_max = observer.metrics().get("sluice_connections_max");
    assert!(
        (16..240).contains(&connections_max),
        "connections_max is {connections_max} with 240 file descriptors"
    );
    RawClient::with_handshake(observer.address).put_product(PRODUCT, 1 << 40, TERMS);
    observer.wait_until_all_closed();
    let good = GoodClients::start(observer.address);
    // Twice as many connections as allowed arrive at once and stay open.
    let silent = connect_silent(observer.address, 2 * connections_max as usize);
    observer.wait_until("the rest is rejected", |metrics| {
        metrics.get("sluice_connections_refused_total") >= connections_max
    });
    // Everything else that needs a file descriptor still works: the ops port, and snapshots under
    // load.
    let snapshots = observer.metrics().get("sluice_snapshots_written_total");
    while observer.metrics().get("sluice_snapshots_written_total") < snapshots + 2 {
        drop(connect_silent(observer.address, 50));
        good.wait_for_answers(PHASE_ANSWERS);
    }
    drop(silent);
    let bought = good.finish();
    observer.wait_until_all_closed();
    observer.audit(bought);
}

#[test]
fn a_too_low_descriptor_limit_is_reported() {
    let data = tempfile::tempdir().unwrap();
    let mut command = Command::new("sh");
    command.args(["-c", "ulimit -n 100 && exec \"$0\" \"$@\""]).arg(sluice_binary());
    let (code, stderr) =
        spawn_server_with(command, &data.path().join("data"), FREE_PORTS).wait_for_exit();
    assert_eq!(code, 2, "{stderr}");
    assert!(stderr.contains("may open 100 files") && stderr.contains("ulimit -n"), "{stderr}");
}

test_both_drivers!(
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
    a_thousand_misbehaving_connections_do_not_affect_other_clients,
    slow_clients_are_disconnected_with_a_reason_when_buffer_memory_is_short,
    snapshots_and_the_ops_port_work_with_few_descriptors,
);

mod thorough {
    use super::*;

    #[test]
    #[ignore = "opens 10,000 connections"]
    fn ten_thousand_misbehaving_connections_do_not_affect_other_clients() {
        run_with_misbehaving_connections("epoll", 10_000);
        run_with_misbehaving_connections("io_uring", 10_000);
    }
}
