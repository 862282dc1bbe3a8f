//! Runs `sluice-bench` and reads its report.

use std::fs::File;
use std::process::Command;

use serde_json::Value;

/// Lets one measurement have the machine to itself: it locks this file exclusively, and all others
/// share the lock. Tests can run in separate processes, so a lock in memory would not be enough.
const MACHINE_LOCK: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/measurements.lock");

/// Runs a measurement, possibly next to others.
pub(crate) fn report(arguments: &[&str]) -> Value {
    let machine = File::create(MACHINE_LOCK).unwrap();
    machine.lock_shared().unwrap();
    run(arguments)
}

/// Runs a measurement while no other one runs.
pub(crate) fn report_alone(arguments: &[&str]) -> Value {
    let machine = File::create(MACHINE_LOCK).unwrap();
    machine.lock().unwrap();
    run(arguments)
}

fn run(arguments: &[&str]) -> Value {
    let mut command = Command::new(env!("CARGO_BIN_EXE_sluice-bench"));
    let mut parts = arguments.split(|argument| *argument == "--");
    command.args(parts.next().unwrap()).args(["--json", "--", "--disk-free-min", "0"]);
    let output = command.args(parts.flatten()).output().unwrap();
    let (out, err) =
        (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "sluice-bench {arguments:?}\n{out}\n{err}");
    serde_json::from_str(&out).unwrap_or_else(|error| panic!("{error}: {out:?}"))
}
