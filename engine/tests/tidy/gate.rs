//! Checks that `.ci/run` reports no success that it has not seen.

use std::io::{BufRead, BufReader, read_to_string};
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use super::root;

#[test]
#[ignore = "needs bash"]
fn checks_that_a_signal_has_ended_have_not_passed() {
    // The check `cat` succeeds as soon as its input ends.
    let mut command = Command::new(root().join(".ci/run"));
    command.args(["only", "cat", "true"]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut run = command.spawn().expect("bash is installed");
    let mut output = BufReader::new(run.stdout.take().expect("the output is piped"));
    assert!((&mut output).lines().map_while(Result::ok).any(|line| line == "=== cat"));
    kill_process(Pid::from_child(&run), Signal::TERM).expect("it still runs");
    drop(run.stdin.take());
    let rest = read_to_string(output).expect("it prints UTF-8");
    assert!(!rest.contains("all checks have passed"), "{rest}");
    assert_eq!(run.wait().expect("it has started").code(), Some(143));
}
