//! Child processes that end with their test, and `sluice serve` as such a process.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::command::{CommandResult, json_of, run_step, sluice_command};

/// Flags for free ports. The server prints its addresses as JSON.
pub const FREE_PORTS: &[&str] =
    &["--listen", "127.0.0.1:0", "--ops-listen", "127.0.0.1:0", "--json"];

/// A child process. Dropping it kills the process. Each method panics if it fails.
#[derive(Debug)]
pub struct TestProcess(Child);

impl TestProcess {
    /// Starts the command.
    #[track_caller]
    pub fn spawn(command: &mut Command) -> Self {
        Self(command.spawn().unwrap_or_else(|error| panic!("cannot start {command:?}: {error}")))
    }

    /// Starts the command, and appends all its output to `log`.
    pub fn spawn_with_log(command: &mut Command, log: &Path) -> Self {
        Self::spawn(command.stdout(append_to(log)).stderr(append_to(log)))
    }

    /// Waits for the first line of the standard output, which must be piped, and closes the pipe.
    /// The line is empty if the process ends without one.
    pub fn ready_line(&mut self) -> String {
        let mut line = String::new();
        BufReader::new(self.stdout.take().unwrap()).read_line(&mut line).unwrap();
        line
    }

    /// Sends a signal.
    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(self), signal).expect("the process exists");
    }

    /// Waits until the process exits, and returns its exit code.
    pub fn wait_for_code(&mut self) -> i32 {
        self.wait().unwrap().code().expect("no signal has ended the process")
    }

    /// Kills the process, unless it has ended, and waits for its end.
    pub fn end(&mut self) {
        // Both calls fail only if the process has already ended.
        let _ = self.kill();
        let _ = self.wait();
    }

    /// Kills the process. Returns its standard error, or nothing if this is not piped.
    pub fn kill_and_read_stderr(&mut self) -> String {
        let _ = self.kill();
        self.stderr.take().map(|pipe| io::read_to_string(pipe).unwrap()).unwrap_or_default()
    }

    /// Waits until the process exits. Returns its exit code and its standard error.
    pub fn wait_for_exit(mut self) -> (i32, String) {
        (self.wait_for_code(), self.kill_and_read_stderr())
    }
}

impl Deref for TestProcess {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.0
    }
}

impl DerefMut for TestProcess {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.0
    }
}

impl Drop for TestProcess {
    fn drop(&mut self) {
        self.end();
    }
}

/// A running `sluice serve`. Dropping it kills the process.
pub struct ServingProcess {
    /// The process.
    pub child: TestProcess,
    /// The URL for clients.
    pub url: String,
    /// The URL of the ops port.
    pub ops: String,
    /// The URL of the Redis port, or nothing if it is off.
    pub redis: String,
    /// The URL of the HTTP port, or nothing if it is off.
    pub http: String,
}

impl ServingProcess {
    /// Starts a server on free ports, and waits until it is ready.
    pub fn start(data: &Path) -> Self {
        Self::start_with(data, &[])
    }

    /// Like [`start`](Self::start), with more flags. They may name the ports.
    pub fn start_with(data: &Path, flags: &[&str]) -> Self {
        Self::start_through(sluice_command(), data, flags)
    }

    /// Like [`start_with`](Self::start_with). `command` is as for [`spawn_server_with`].
    pub fn start_through(command: Command, data: &Path, flags: &[&str]) -> Self {
        Self::wait_until_ready(spawn_server_with(command, data, &with_free_ports(flags)))
    }

    /// Waits until a server that was started with `--json` is ready.
    pub fn wait_until_ready(mut child: TestProcess) -> Self {
        Self::from_ready_line(&child.ready_line(), child)
    }

    /// Creates the handle from the line that the server printed when it was ready.
    pub fn from_ready_line(line: &str, mut child: TestProcess) -> Self {
        let fields: Value = serde_json::from_str(line)
            .unwrap_or_else(|_| panic!("{line:?}: {}", child.kill_and_read_stderr()));
        assert!(fields["url"].is_string(), "{line}: {}", child.kill_and_read_stderr());
        let text = |key: &str| fields[key].as_str().unwrap_or_default().to_owned();
        Self { url: text("url"), ops: text("ops"), redis: text("redis"), http: text("http"), child }
    }

    /// Runs a command or a [step](run_step) against the server. Returns the exit code and the JSON
    /// object. A resume declares the old nodes gone, because each server has other ports.
    pub fn run_command(&self, line: &str) -> (i32, Value) {
        let (exit, output) = run_step(line, |line| self.run_once(line));
        if output["outcome"] != "old_nodes_not_reached" {
            return (exit, output);
        }
        let (_, addresses) = output["next_command"].as_str().unwrap().rsplit_once(' ').unwrap();
        self.run_once(&format!("{line} --gone {addresses}"))
    }

    /// Like [`run_command`](Self::run_command), but returns only the exit code and the outcome.
    pub fn outcome(&self, line: &str) -> (i32, String) {
        let (exit, object) = self.run_command(line);
        (exit, object["outcome"].as_str().unwrap_or_else(|| panic!("{line}: {object}")).to_owned())
    }

    /// Sends a signal that the server handles, and returns its exit code.
    pub fn stop(mut self, signal: Signal) -> i32 {
        self.child.signal(signal);
        self.child.wait_for_code()
    }

    fn run_once(&self, line: &str) -> (i32, Value) {
        let mut command = sluice_command();
        command.env("SLUICE_SERVER", &self.url).env("SLUICE_OPS", &self.ops);
        let CommandResult { code, json } =
            json_of(command.args(line.split_whitespace()).arg("--json"));
        (code, json)
    }
}

/// Starts a server with only these flags, and does not wait for it. Its output is piped.
pub fn spawn_server(data: &Path, flags: &[&str]) -> TestProcess {
    spawn_server_with(sluice_command(), data, flags)
}

/// Appends the server's arguments to `command` and starts it. `command` is the `sluice` binary, or
/// a wrapper such as `strace` that runs the binary.
pub fn spawn_server_with(mut command: Command, data: &Path, flags: &[&str]) -> TestProcess {
    TestProcess::spawn(add_serve(&mut command, data, flags).stderr(Stdio::piped()))
}

/// Opens a log, which is created if necessary.
pub fn append_to(log: &Path) -> File {
    File::options().create(true).append(true).open(log).expect("the log opens")
}

pub(crate) fn add_serve<'a>(
    command: &'a mut Command,
    data: &Path,
    flags: &[&str],
) -> &'a mut Command {
    command.args(["serve", "--disk-free-min", "0", "--data"]).arg(data);
    command.args(flags).stdout(Stdio::piped())
}

/// Adds each of [`FREE_PORTS`] that is missing.
pub(crate) fn with_free_ports<'a>(flags: &[&'a str]) -> Vec<&'a str> {
    let missing = FREE_PORTS.chunks(2).filter(|default| !flags.contains(&default[0]));
    missing.flatten().chain(flags).copied().collect()
}
