//! Tests which driver a server uses for its client sockets, also on a system that forbids io_uring.

use std::path::Path;

use sluice_server::http_client;
use sluice_testkit::process::{FREE_PORTS, ServingProcess, TestProcess, spawn_server_with};
use sluice_testkit::raw_client::TIMEOUT;

use crate::injected_faults::strace_with_fault;
use crate::thorough::failing_disk::stop_traced;

/// Starts a server for which io_uring fails as it does under the default profile of Docker.
fn spawn_without_io_uring(directory: &Path, flags: &[&str]) -> TestProcess {
    let (trace, fault) = (directory.join("trace"), "io_uring_setup:error=EPERM");
    let command = strace_with_fault(&trace, &[], "io_uring_setup", fault);
    spawn_server_with(command, &directory.join("data"), &[FREE_PORTS, flags].concat())
}

/// Checks that the server sells, and that its metrics name this driver and no other.
fn check_driver(server: &ServingProcess, driver: &str) {
    assert_eq!(server.run_command("product put 42 --stock 1").0, 0);
    let address = server.ops.strip_prefix("http://").unwrap();
    let (_, text) = http_client::get(address, "/metrics", TIMEOUT).unwrap();
    let lines: Vec<_> = text.lines().filter(|line| line.starts_with("sluice_io_driver")).collect();
    assert_eq!(lines, [format!("sluice_io_driver{{driver=\"{driver}\"}} 1")]);
}

#[test]
#[ignore = "needs io_uring"]
fn io_uring_is_the_default() {
    let directory = tempfile::tempdir().unwrap();
    check_driver(&ServingProcess::start(&directory.path().join("data")), "io_uring");
}

#[test]
#[ignore = "needs strace"]
fn without_io_uring_the_server_says_so_and_uses_epoll() {
    let directory = tempfile::tempdir().unwrap();
    let server = ServingProcess::wait_until_ready(spawn_without_io_uring(directory.path(), &[]));
    check_driver(&server, "epoll");
    let log = stop_traced(server);
    assert_eq!(log.matches("io_uring is not available").count(), 1, "{log}");
}

#[test]
#[ignore = "needs strace"]
fn a_server_that_must_use_io_uring_does_not_start_without_it() {
    let directory = tempfile::tempdir().unwrap();
    let (code, log) =
        spawn_without_io_uring(directory.path(), &["--io", "io_uring"]).wait_for_exit();
    assert!(code == 2 && log.contains("set node.io to auto or epoll"), "{code}: {log}");
    assert!(!directory.path().join("data").exists());
}

/// If an io_uring instance still refers to the listening socket of a killed process, the kernel
/// closes the socket with a delay. This must not make the next start fail.
#[test]
#[ignore = "needs io_uring"]
fn a_killed_server_can_start_again_at_once_on_its_port() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    // The port is free between two starts. No other test uses 127.0.0.77, and clients connect from
    // 127.0.0.1, so nothing else can take the port in that time.
    let mut address = "127.0.0.77:0".to_owned();
    for _ in 0..10 {
        let flags = ["--listen", &address, "--io", "io_uring"];
        let server = ServingProcess::start_with(&data, &flags);
        check_driver(&server, "io_uring");
        address = server.url.strip_prefix("sluice://").unwrap().to_owned();
    }
}
