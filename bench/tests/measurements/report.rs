//! Runs `sluice-bench` and reads its report.

use std::process::Command;
use std::sync::{PoisonError, RwLock};

use serde_json::Value;

/// Lets one measurement have the machine to itself: this measurement takes the write lock, and all
/// others take the read lock.
static MACHINE: RwLock<()> = RwLock::new(());

/// Runs a measurement, possibly next to others.
pub(crate) fn report(arguments: &[&str]) -> Value {
    let _shared = MACHINE.read().unwrap_or_else(PoisonError::into_inner);
    run(arguments)
}

/// Runs a measurement while no other one runs.
pub(crate) fn report_alone(arguments: &[&str]) -> Value {
    let _alone = MACHINE.write().unwrap_or_else(PoisonError::into_inner);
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
