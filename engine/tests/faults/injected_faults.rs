//! Makes system calls of a server fail with strace, and reads the trace.

use std::path::{Path, PathBuf};
use std::process::Command;

use sluice_testkit::command::sluice_binary;

/// Returns a command that runs the server under strace, which records the system calls `calls` on
/// `files` in the file `trace`. `fault` says which call fails, in the syntax of strace. For
/// example, `fsync:error=EIO:when=3` makes the third `fsync` fail.
pub(crate) fn strace_with_fault(
    trace: &Path,
    files: &[PathBuf],
    calls: &str,
    fault: &str,
) -> Command {
    assert!(
        Command::new("strace").arg("-V").output().is_ok(),
        "strace is needed: apt-get install strace"
    );
    let mut command = Command::new("strace");
    // `-P` limits strace to the calls on this path. The file does not have to exist yet.
    for file in files {
        command.arg("-P").arg(file);
    }
    command.args([
        "-f",
        "-qq",
        "-y",
        "-e",
        &format!("trace={calls}"),
        "-e",
        &format!("inject={fault}"),
        "-o",
    ]);
    command.arg(trace).arg(sluice_binary());
    command
}

/// Returns the line with the arguments of the first failed call. If a signal or another thread
/// interrupts a line, strace prints the result in a later line, without the arguments.
pub(crate) fn failed_call(trace: &str) -> String {
    let (before, _) = trace.split_once("(INJECTED)").expect("a call has failed");
    let thread = before.lines().last().unwrap().split(' ').next();
    let is_start = |line: &&str| line.split(' ').next() == thread && !line.contains(" resumed>");
    before.lines().rfind(is_start).unwrap().to_owned()
}

/// Returns the calls after the first failed one.
pub(crate) fn calls_after_fault(trace: &Path) -> Vec<String> {
    let trace = std::fs::read_to_string(trace).unwrap();
    let mut lines = trace.lines().skip_while(|line| !line.contains("(INJECTED)"));
    assert!(lines.next().is_some(), "no call has failed");
    lines.map(str::to_owned).collect()
}

#[test]
fn a_failed_call_is_found_if_a_signal_interrupts_its_line() {
    let trace = "8 fsync(5</a> <unfinished ...>\n7 --- SIGTERM ---\n\
                 8 <... fsync resumed>) = -1 EIO (INJECTED)\n8 fsync(5</b>) = 0\n";
    assert_eq!(failed_call(trace), "8 fsync(5</a> <unfinished ...>");
}
