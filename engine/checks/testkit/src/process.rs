//! Runs the `sluice` binary as a separate process, for tests that send requests to it, stop it, or
//! damage its files.

use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::command::sluice_binary;

/// Flags for free ports. The server prints its addresses as JSON.
pub const FREE_PORTS: &[&str] =
    &["--listen", "127.0.0.1:0", "--ops-listen", "127.0.0.1:0", "--json"];

/// A running server on free ports. Dropping it kills the process.
pub struct ServingProcess {
    pub child: Child,
    pub url: String,
    pub ops: String,
    pub redis: String,
}

impl ServingProcess {
    pub fn start(data: &Path) -> Self {
        Self::wait_until_ready(spawn_server(data, FREE_PORTS))
    }

    /// Waits until a server that was started with `--json` is ready.
    pub fn wait_until_ready(mut child: Child) -> Self {
        let mut line = String::new();
        // The server prints the line when it is ready, so no polling is needed.
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        Self::from_ready_line(&line, child)
    }

    /// Creates the handle from the line that the server printed when it was ready.
    pub fn from_ready_line(line: &str, mut child: Child) -> Self {
        let fields: Value = serde_json::from_str(line)
            .unwrap_or_else(|_| panic!("{line:?}: {}", kill_and_read_stderr(&mut child)));
        let text = |key: &str| fields[key].as_str().unwrap().to_owned();
        Self { url: text("url"), ops: text("ops"), redis: text("redis"), child }
    }

    /// Runs a command against the server. Returns the exit code and the JSON object that it
    /// printed. A resume declares the old nodes gone, because each server has other ports.
    pub fn run_command(&self, line: &str) -> (i32, Value) {
        let (exit, output) = self.run_once(line);
        if output["outcome"] != "old_nodes_not_reached" {
            return (exit, output);
        }
        let (_, addresses) = output["next_command"].as_str().unwrap().rsplit_once(' ').unwrap();
        self.run_once(&format!("{line} --gone {addresses}"))
    }

    fn run_once(&self, line: &str) -> (i32, Value) {
        let output = Command::new(sluice_binary())
            .args(line.split_whitespace())
            .arg("--json")
            .env("SLUICE_SERVER", &self.url)
            .env("SLUICE_OPS", &self.ops)
            .output()
            .unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        (
            output.status.code().unwrap(),
            serde_json::from_str(&text).unwrap_or_else(|_| panic!("{line}: {text:?}")),
        )
    }

    /// Like [`run_command`](Self::run_command), but returns only the exit code and the outcome.
    pub fn outcome(&self, line: &str) -> (i32, String) {
        let (exit, object) = self.run_command(line);
        (exit, object["outcome"].as_str().unwrap_or_else(|| panic!("{line}: {object}")).to_owned())
    }

    pub fn stop(mut self, signal: Signal) -> i32 {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
        self.child.wait().unwrap().code().expect("the server handles the signal and exits")
    }
}

impl Drop for ServingProcess {
    fn drop(&mut self) {
        // Both calls fail if the process has already been stopped.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Starts the server.
pub fn spawn_server(data: &Path, flags: &[&str]) -> Child {
    spawn_server_with(Command::new(sluice_binary()), data, flags)
}

/// Appends the server's arguments to `command` and starts it. `command` is the `sluice` binary, or
/// a wrapper such as `strace` that runs the binary.
pub fn spawn_server_with(mut command: Command, data: &Path, flags: &[&str]) -> Child {
    command
        .arg("serve")
        .args(["--data", data.to_str().unwrap(), "--disk-free-min", "0"])
        .args(flags)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap()
}

/// Kills a server and returns what it wrote to standard error.
pub fn kill_and_read_stderr(child: &mut Child) -> String {
    let _ = child.kill();
    let mut text = String::new();
    child.stderr.take().unwrap().read_to_string(&mut text).unwrap();
    text
}

/// Waits for a process to end. Returns the exit code and what it wrote to standard error.
pub fn wait_for_exit(mut child: Child) -> (i32, String) {
    let code = child.wait().unwrap().code().unwrap();
    (code, kill_and_read_stderr(&mut child))
}
