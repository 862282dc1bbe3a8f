//! Runs `sluice-bench` and reads its report.

use std::fs::File;
use std::process::Command;

use serde_json::Value;
use sluice_testkit::command::succeed;

/// Lets one measurement have the machine to itself: it locks this file exclusively, and all others
/// share the lock. Tests can run in separate processes, so a lock in memory would not be enough.
const MACHINE_LOCK: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/measurements.lock");

/// Waits until no measurement needs the machine to itself. None starts while the file is open.
pub(crate) fn share_machine() -> File {
    let machine = File::create(MACHINE_LOCK).unwrap();
    machine.lock_shared().unwrap();
    machine
}

/// Runs a measurement, possibly next to others.
pub(crate) fn report(arguments: &[&str]) -> Value {
    let _machine = share_machine();
    run(arguments)
}

/// Runs a measurement while no other one runs.
pub(crate) fn report_alone(arguments: &[&str]) -> Value {
    let machine = File::create(MACHINE_LOCK).unwrap();
    machine.lock().unwrap();
    run(arguments)
}

/// Runs a measurement that takes no flags for its server, while no other one runs.
pub(crate) fn report_without_server_flags(arguments: &[&str]) -> Value {
    let machine = File::create(MACHINE_LOCK).unwrap();
    machine.lock().unwrap();
    read_report(&[arguments, &["--json"]].concat())
}

fn run(arguments: &[&str]) -> Value {
    let mut parts = arguments.split(|argument| *argument == "--");
    let mut all = [parts.next().unwrap(), &["--json", "--", "--disk-free-min", "0"]].concat();
    all.extend(parts.flatten());
    read_report(&all)
}

pub(crate) fn read_report(arguments: &[&str]) -> Value {
    let out = succeed(Command::new(env!("CARGO_BIN_EXE_sluice-bench")).args(arguments));
    serde_json::from_str(&out).unwrap_or_else(|error| panic!("{error}: {out:?}"))
}
