//! The disk is slow while a server is running. Requests must end in time, and the server must not
//! read more of them than its limits allow.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;
use sluice_protocol::Status;
use sluice_server::http_client;
use sluice_testkit::command::sluice_binary;
use sluice_testkit::process::ServingProcess;
use sluice_testkit::raw_client::{RawClient, RawHold, hold_frame, hold_item};

const PRODUCT: u64 = 7;

/// Starts a server on which every sync takes two seconds.
fn start_with_slow_disk(directory: &Path, flags: &[&str]) -> (ServingProcess, RawClient) {
    start_with_disk_delays(directory, flags, "when=1+")
}

/// Starts a server on which some syncs take two seconds. `when` selects them for strace.
fn start_with_disk_delays(
    directory: &Path,
    flags: &[&str],
    when: &str,
) -> (ServingProcess, RawClient) {
    let data = directory.join("data");
    assert_eq!(ServingProcess::start(&data).stop(Signal::TERM), 0);
    let mut command = Command::new("strace");
    command
        .args([
            "-f",
            "-qq",
            "-e",
            "trace=fdatasync",
            "-e",
            &format!("inject=fdatasync:delay_enter=2000000:{when}"),
            "-o",
        ])
        .arg(directory.join("trace"));
    // A killed strace would leave the server running.
    command.args(["setpriv", "--pdeathsig", "KILL"]).arg(sluice_binary());
    let server = ServingProcess::start_through(command, &data, flags);
    let raw =
        RawClient::with_handshake(server.url.strip_prefix("sluice://").unwrap().parse().unwrap());
    (server, raw)
}

/// Creates holds with attempt 1. The log decides each retry, so its answer must wait for the
/// disk.
fn retries(carts: std::ops::Range<u128>) -> Vec<RawHold> {
    carts.map(|cart| hold_item(cart, PRODUCT, 1, 1).into_retry()).collect()
}

#[test]
#[ignore = "needs strace"]
fn a_request_that_a_slow_disk_delays_gets_outcome_unknown_in_time() {
    let directory = tempfile::tempdir().unwrap();
    let (_served, mut raw) =
        start_with_slow_disk(directory.path(), &["--request-budget-default", "200ms"]);
    // This is the first request. Until it arrives, the idle net thread sleeps without a timer.
    assert_eq!(raw.hold(retries(1..2).remove(0)), Status::OutcomeUnknown);
}

#[test]
#[ignore = "needs strace"]
fn a_disk_that_hangs_causes_outcome_unknown_if_only_the_log_thread_writes() {
    let directory = tempfile::tempdir().unwrap();
    // By default, a net thread writes the log itself while the disk is fast. If the disk then
    // hangs, this thread cannot answer in time. Here the disk is fast until its 40th sync.
    let flags = ["--request-budget-default", "500ms", "--write-on-net-thread=false"];
    let (_served, mut raw) = start_with_disk_delays(directory.path(), &flags, "when=40+");
    let mut statuses = retries(1..100).into_iter().map(|retry| raw.hold(retry));
    assert!(statuses.any(|status| status == Status::OutcomeUnknown));
}

#[test]
#[ignore = "needs strace"]
fn a_pipelining_client_stays_within_its_limit_while_the_disk_is_slow() {
    let directory = tempfile::tempdir().unwrap();
    let flags = ["--connection-items-max", "1024", "--request-budget-default", "10s"];
    let (server, mut raw) = start_with_slow_disk(directory.path(), &flags);
    // With such short names, a frame has room for 700 carts.
    for name in 0..4_u64 {
        let first = u128::from(name) * 700 + 1;
        raw.send(&hold_frame(name, &retries(first..first + 700)));
    }
    assert_eq!(raw.receive_answers().0, 0);
    // Two such frames exceed the limit of a connection. The server may read the second one only
    // after the first was answered.
    let ops = server.ops.strip_prefix("http://").unwrap();
    let (_, metrics) = http_client::get(ops, "/metrics", Duration::from_secs(20)).unwrap();
    let frames_read =
        metrics.lines().find_map(|line| line.strip_prefix("sluice_frames_total ")).unwrap();
    assert!(matches!(frames_read, "1" | "2"), "the server has read {frames_read} frames");
    assert_eq!((1..4).map(|_| raw.receive_answers().0).collect::<Vec<_>>(), [1, 2, 3]);
}
