//! The disk fails while a server is running. No acknowledged request may be lost, and no request
//! may be acknowledged before it is on disk. The process must log the error and end, and a restart
//! must work.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use sluice_client::payments::SettleOutcome;
use sluice_client::{Client, ProductTerms, Reference, ReservationId};
use sluice_protocol::drops::{DropCalendar, DropChange, DropTerms, NEVER, OfferTerms};
use sluice_server::http_client;
use sluice_storage::wal::Backend;
use sluice_testkit::buying::{hold, new_cart};
use sluice_testkit::children;
use sluice_testkit::command::{sluice_binary, sluice_command};
use sluice_testkit::harness::run;
use sluice_testkit::process::{FREE_PORTS, ServingProcess, TestProcess, spawn_server_with};

use crate::injected_faults::{calls_after_fault, failed_call, strace_with_fault};

const PRODUCT: u64 = 7;
const STOCK: u64 = 100_000_000;
const TERMS: ProductTerms = ProductTerms {
    opens_ms: 0,
    closes_ms: 0,
    per_user_limit: 0,
    hold_ms: 3_600_000,
    unlimited: false,
};

const DROP: &str = "drop";

/// So many carts of one user are sent at once.
const CARTS: u32 = 500;

/// The time for a step that must succeed, also on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

/// Acknowledged holds, and those without an answer.
#[derive(Default)]
struct HoldCalls {
    held: Vec<Reference>,
    unanswered: Vec<ReservationId>,
}

/// Number of holds to pay after the disk has become too full for new ones.
const LATE_PAYMENTS: usize = 300;

/// Creates the product and its drop. Returns a client that soon gives up without an answer.
async fn prepare_sale(url: &str) -> Client {
    let builder = Client::builder().deadline(PATIENCE).connect_deadline(PATIENCE);
    let client = builder.connect(url).await.unwrap();
    assert!(client.put_product(PRODUCT, STOCK, TERMS).await.unwrap().is_done());
    let now_ms = client.product(PRODUCT).await.unwrap().unwrap().at.time_ms;
    let calendar = DropCalendar::once(now_ms, NEVER);
    let terms = DropTerms { limit: CARTS, ..DropTerms::new(calendar) };
    let offer = OfferTerms { hold_ms: TERMS.hold_ms, ..OfferTerms::new(STOCK / 2) };
    let change = DropChange { offers: vec![(PRODUCT.into(), Some(offer))], ..terms.into() };
    client.drop_calls(DROP).unwrap().change(0, &change).await.unwrap().unwrap();
    client.with_deadline(Duration::from_secs(2))
}

/// Lets a new user hold all that the limit allows. Returns whether each call was answered.
async fn hold_many(client: &Client, calls: &mut HoldCalls) -> bool {
    let unanswered = calls.unanswered.len();
    let user = (calls.held.len() + unanswered) as u64;
    let carts: Vec<_> = (0..CARTS).map(|_| new_cart(PRODUCT, user, 1)).collect();
    let results = join_all(carts.iter().map(|cart| client.hold_cart(cart))).await;
    for (cart, result) in carts.iter().zip(results) {
        match result {
            Ok(result) => calls.held.push(result.reference.expect("the drop has enough units")),
            Err(_) => calls.unanswered.push(cart.first_id()),
        }
    }
    calls.unanswered.len() == unanswered
}

/// Holds carts until a call gets no answer and `has_failed` returns true. On a busy machine, a
/// call can miss its deadline although the server still works.
async fn sell_until_it_fails(url: &str, mut has_failed: impl FnMut() -> bool) -> HoldCalls {
    let (client, started) = (prepare_sale(url).await, Instant::now());
    let mut calls = HoldCalls::default();
    loop {
        if !hold_many(&client, &mut calls).await && has_failed() {
            return calls;
        }
        assert!(started.elapsed() < 2 * PATIENCE, "the server does not fail");
    }
}

/// Restarts the server on a working disk, and compares its state with the answers.
async fn check(data: &Path, calls: &HoldCalls) {
    let server = ServingProcess::start(data);
    let client = Client::connect(&server.url).await.unwrap();
    compare(&client, calls).await;
}

/// Checks that all acknowledged holds exist. All other held units must belong to requests
/// without an answer.
async fn compare(client: &Client, calls: &HoldCalls) {
    let held: Vec<_> = calls.held.iter().map(|reference| reference.cart()).collect();
    let lost = held.len() - count_existing(client, &held).await;
    assert_eq!(lost, 0, "of {} acknowledged holds are lost", calls.held.len());
    let expected = (calls.held.len() + count_existing(client, &calls.unanswered).await) as u64;
    let product = client.product(PRODUCT).await.unwrap().unwrap();
    assert_eq!(product.held + product.sold, expected, "units are held without a request");
    assert_eq!(product.free + product.held + product.sold, product.stock);
    let results = client.drop_results(DROP, None).await.unwrap().unwrap().units;
    assert_eq!((results.held, results.sold), (product.held, product.sold));
}

/// Returns how many of these orders exist.
async fn count_existing(client: &Client, ids: &[ReservationId]) -> usize {
    let mut found = 0;
    for ids in ids.chunks(1000) {
        let mut reads = tokio::task::JoinSet::new();
        for id in ids.iter().copied() {
            let client = client.clone();
            reads.spawn(async move { client.reservation(id).await.unwrap().is_some() });
        }
        found += reads.join_all().await.into_iter().filter(|exists| *exists).count();
    }
    found
}

fn expect_failure(child: TestProcess, data: &Path, expected_log: &[&str]) {
    let mut server = ServingProcess::wait_until_ready(child);
    let has_ended = || server.child.try_wait().unwrap().is_some();
    let calls = run(sell_until_it_fails(&server.url, has_ended));
    assert!(!calls.held.is_empty(), "the disk failed too early");
    let code = server.child.wait().unwrap().code();
    let stderr = server.child.kill_and_read_stderr();
    assert_eq!(code, Some(70), "{stderr}");
    for text in expected_log {
        assert!(stderr.contains(text), "{text:?} is not in {stderr}");
    }
    run(check(data, &calls));
}

#[test]
fn a_log_that_cannot_grow_ends_the_process_without_a_loss() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    // The data directory is created first, so that the limit takes effect while the log is in use.
    assert_eq!(ServingProcess::start(&data).stop(Signal::TERM), 0);
    // Limits the size of files to 6 MiB, so only the first log segment fits. Writes beyond the
    // limit fail as on a full disk.
    let mut limited = Command::new("bash");
    limited.args(["-c", "trap '' XFSZ; ulimit -f 6144; exec \"$0\" \"$@\""]).arg(sluice_binary());
    expect_failure(spawn_server_with(limited, &data, FREE_PORTS), &data, &["stops serving"]);
}

/// For each log store, the file to which a short run writes.
const LOGS: [(Backend, &str); 2] =
    [(Backend::Sled, "wal/db"), (Backend::Segments, "segments/0000000000000001.segment")];

/// Checks that an error of the log or its sync mark ends the process, and that the failed call is
/// not repeated.
fn check_log_fault(backend: Backend, file: &str, fault: &str) {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let created = ServingProcess::start_with(&data, &["--log-backend", backend.name()]);
    assert_eq!(created.stop(Signal::TERM), 0);
    let trace = directory.path().join("trace");
    let calls = "pwrite64,fdatasync,fsync,sync_file_range";
    let command = strace_with_fault(&trace, &[data.join(file)], calls, fault);
    expect_failure(spawn_server_with(command, &data, FREE_PORTS), &data, &["stops serving"]);
    let after = calls_after_fault(&trace);
    // Only syncs are checked. If two writes run at the same time, the trace may show the second one
    // after the failure of the first.
    let retries: Vec<_> = after.iter().filter(|line| line.contains("sync(")).collect();
    assert!(retries.is_empty(), "{file}, {fault}: synced again after a failure: {retries:?}");
}

/// Returns the number of the write or sync of the sync mark that must fail. It is high enough that
/// some reservations succeed before the failure. The number is higher for sled, where each append
/// writes the mark.
fn late_mark_call(backend: Backend) -> u32 {
    match backend {
        Backend::Sled => 40,
        Backend::Segments => 3,
    }
}

#[test]
#[ignore = "needs strace"]
fn a_failed_sync_ends_the_process_and_is_not_repeated() {
    for (backend, log) in LOGS {
        check_log_fault(backend, log, "fdatasync:error=EIO:when=40");
        let sync = late_mark_call(backend);
        check_log_fault(backend, "wal.mark", &format!("fdatasync:error=EIO:when={sync}"));
    }
}

#[test]
#[ignore = "needs strace"]
fn a_failed_write_ends_the_process_without_another_sync() {
    for (backend, log) in LOGS {
        for error in ["EIO", "ENOSPC"] {
            check_log_fault(backend, log, &format!("pwrite64:error={error}:when=60"));
            let write = late_mark_call(backend);
            check_log_fault(backend, "wal.mark", &format!("pwrite64:error={error}:when={write}"));
        }
    }
}

/// The bug: the log thread already waited when the write failed, and sled did not wake it. This
/// happens with about half of sled's writes, so the test lets several of them fail.
#[test]
#[ignore = "needs strace"]
fn a_write_of_sled_that_fails_slowly_ends_the_process() {
    for write in 20..26 {
        let fault = format!("pwrite64:error=EIO:delay_exit=100000:when={write}");
        check_log_fault(Backend::Sled, "wal/db", &fault);
    }
}

async fn sell(client: &Client, users: usize, calls: &mut HoldCalls) {
    for _ in 0..users {
        assert!(hold_many(client, calls).await, "a call has got no answer");
    }
}

/// Stops a server that runs under strace, and returns its standard error. strace does not forward
/// signals. It ends together with the server.
pub(crate) fn stop_traced(mut server: ServingProcess) -> String {
    let [server_pid] = children(Pid::from_child(&server.child))[..] else {
        panic!("strace must have one child");
    };
    kill_process(server_pid, Signal::TERM).unwrap();
    assert_eq!(server.child.wait().unwrap().code(), Some(0));
    server.child.kill_and_read_stderr()
}

/// If a snapshot cannot be written, the only effect is that the log grows. The node continues to
/// serve, and the next snapshot uses another file.
#[test]
#[ignore = "needs strace"]
fn the_server_continues_if_a_snapshot_cannot_be_saved() {
    for fault in [
        "fsync:error=EIO:when=1",
        "pwrite64:error=EIO:when=1",
        "pwrite64:error=ENOSPC:when=1",
        "rename:error=EIO:when=1",
    ] {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data");
        assert_eq!(ServingProcess::start(&data).stop(Signal::TERM), 0);
        let trace = directory.path().join("trace");
        let file = |index: u64| data.join(format!("snapshots/snapshot-{index:016x}.sluice.tmp"));
        let files: Vec<_> = (3..3000).map(file).collect();
        let command =
            strace_with_fault(&trace, &files, "fsync,fdatasync,pwrite64,rename,openat", fault);
        let flags = ["--snapshot-every-bytes", "1MiB"];
        let server = ServingProcess::start_through(command, &data, &flags);
        let mut calls = HoldCalls::default();
        run(async {
            let client = prepare_sale(&server.url).await.with_deadline(PATIENCE);
            sell(&client, 60, &mut calls).await;
        });
        let stderr = stop_traced(server);
        assert!(stderr.contains("cannot save a snapshot"), "{fault}: {stderr}");
        let failed = failed_call(&std::fs::read_to_string(&trace).unwrap());
        let name = failed.split("snapshot-").nth(1).unwrap().split('.').next().unwrap().to_owned();
        let retries = calls_after_fault(&trace);
        let retries: Vec<_> = retries.iter().filter(|line| line.contains(&name)).collect();
        assert!(retries.is_empty(), "{fault}: the same file is used again: {retries:?}");
        run(check(&data, &calls));
    }
}

#[test]
fn a_nearly_full_disk_stops_only_new_reservations() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let server = ServingProcess::start(&data);
    assert_eq!(server.outcome("product put 7 --stock 3").0, 0);
    assert_eq!(server.outcome("cart hold A 7 --user 1").0, 0);
    assert_eq!(server.outcome("cart hold B 7 --user 1").0, 0);
    assert_eq!(server.outcome("group create orders").0, 0);
    assert_eq!(server.stop(Signal::TERM), 0);
    // This server never becomes ready and does not print its ports, so the test chooses them.
    let port = || sluice_launcher::free_address().unwrap().to_string();
    let (listen, ops) = (port(), port());
    let mut full_server = sluice_command();
    full_server
        .args([
            "serve",
            "--disk-free-min",
            "1TiB",
            "--listen",
            &listen,
            "--ops-listen",
            &ops,
            "--data",
        ])
        .arg(&data);
    let full_server = ServingProcess {
        child: TestProcess::spawn(&mut full_server),
        url: format!("sluice://{listen}"),
        ops: format!("http://{ops}"),
        redis: String::new(),
        http: String::new(),
    };
    let (_, product) = full_server.run_command("product show 7 --deadline 20s");
    assert_eq!(product["free"], 1, "{product}");
    let (_, status) = full_server.run_command("status");
    assert_eq!(status["node"]["condition"], "not_ready", "{status}");
    assert_eq!(full_server.run_command("show A#1").1["state"], "held");
    let (code, _) = full_server.run_command("cart hold C 7 --user 2 --deadline 300ms");
    assert_eq!(code, 3, "the hold is not admitted, and its outcome is not claimed");
    assert_eq!(full_server.run_command("pay A").0, 0);
    assert_eq!(full_server.run_command("cancel B#1").0, 0);
    assert_eq!(full_server.run_command("product show 7").1["free"], 2);
    // The commands that the documentation recommends for a full disk must work.
    for remedy in [
        "group create orders --update --max-backlog 10",
        "group seek orders --to end --yes",
        "group remove orders --yes",
    ] {
        assert_eq!(full_server.run_command(remedy).0, 0, "{remedy}");
    }
}

/// Runs a script in a namespace with a small file system at `directory`. `"$@"` is the command of
/// the server, which stores its data there. Deleting the file `ballast` frees disk space.
fn start_on_small_disk(directory: &Path, script: &str, flags: &[&str]) -> TestProcess {
    let probe = Command::new("unshare").args(["-rm", "true"]).status();
    assert!(
        probe.is_ok_and(|status| status.success()),
        "this test mounts a small file system: run it as root, or allow it with \
         `sysctl kernel.unprivileged_userns_clone=1`"
    );
    let mount =
        "mount -t tmpfs -o size=48m tmpfs \"$DIR\" && head -c 20M /dev/zero > \"$DIR/ballast\"";
    let mut command = Command::new("unshare");
    command
        .args(["-rm", "bash", "-c", &format!("{mount} && {script}"), "bash"])
        .env("DIR", directory);
    command
        .arg(sluice_binary())
        .arg("serve")
        .arg("--data")
        .arg(directory.join("data"))
        .args(FREE_PORTS);
    TestProcess::spawn(command.args(flags).stdout(Stdio::piped()).stderr(Stdio::piped()))
}

#[test]
#[ignore = "mounts a small file system"]
fn reservations_stop_before_the_disk_is_full_and_continue_when_space_is_free() {
    let directory = tempfile::tempdir().unwrap();
    let flags = ["--disk-free-min", "12MiB", "--snapshot-every-bytes", "64MiB"];
    let mut server = ServingProcess::wait_until_ready(start_on_small_disk(
        directory.path(),
        "exec \"$@\"",
        &flags,
    ));
    run(async {
        let ops = server.ops.strip_prefix("http://").unwrap();
        let is_not_ready =
            || !http_client::get(ops, "/readyz", PATIENCE).is_ok_and(|(code, _)| code == 200);
        let mut calls = sell_until_it_fails(&server.url, is_not_ready).await;
        assert!(!calls.held.is_empty(), "the disk was full too early");
        if let Some(status) = server.child.try_wait().unwrap() {
            panic!("the server has stopped with {status}: {}", server.child.kill_and_read_stderr());
        }
        // Holds are not admitted, but everything can be read.
        let client =
            Client::builder().deadline(Duration::from_secs(60)).connect(&server.url).await.unwrap();
        compare(&client, &calls).await;
        let cart = new_cart(PRODUCT, 1, 1);
        let refused = client.with_deadline(Duration::from_millis(300)).hold_cart(&cart).await;
        assert!(refused.is_err(), "the hold must not be admitted: {refused:?}");
        // The payments run one after the other, so that each uses another page of the log. The
        // remaining disk space must be enough for them.
        for reference in &calls.held[..LATE_PAYMENTS] {
            let paid = client.settle_payment(*reference, "paid", &[], false).await.unwrap();
            assert!(matches!(paid.outcome, SettleOutcome::Sold { .. }), "{paid:?}");
        }
        let ballast =
            format!("/proc/{}/root{}/ballast", server.child.id(), directory.path().display());
        std::fs::remove_file(ballast).unwrap();
        calls.held.push(hold(&client, &cart).await.reference);
        compare(&client, &calls).await;
    });
    assert_eq!(server.stop(Signal::TERM), 0);
}

#[test]
#[ignore = "mounts a small file system"]
fn a_full_disk_ends_the_process_without_a_loss() {
    let directory = tempfile::tempdir().unwrap();
    let script = "{ \"$@\"; echo \"ended with $?\"; rm \"$DIR/ballast\"; exec \"$@\"; }";
    // With `--disk-free-min 0`, the server accepts holds until the log has filled the disk.
    let mut child = start_on_small_disk(directory.path(), script, &["--disk-free-min", "0"]);
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
    let mut server = ServingProcess::from_ready_line(&lines.next().unwrap(), child);
    // After the failure, the script frees the disk space.
    let ballast = format!("/proc/{}/root{}/ballast", server.child.id(), directory.path().display());
    let has_ended = || !Path::new(&ballast).exists();
    let calls = run(sell_until_it_fails(&server.url, has_ended));
    assert!(!calls.held.is_empty(), "the disk was full too early");
    assert_eq!(lines.next().unwrap(), "ended with 70");
    // The script has started the server again with `exec`: same process id, but other ports.
    let ready_line: Value = serde_json::from_str(&lines.next().unwrap()).unwrap();
    ready_line["url"].as_str().unwrap().clone_into(&mut server.url);
    run(async { compare(&Client::connect(&server.url).await.unwrap(), &calls).await });
    assert_eq!(server.stop(Signal::TERM), 0);
}
