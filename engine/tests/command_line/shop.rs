//! A server, and a directory in which an operator runs shell commands against it.

use std::fs;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use rustix::process::Signal;
use serde_json::Value;
use sluice_testkit::process::{FREE_PORTS, ServingProcess};
use tempfile::TempDir;

/// Creates the open sale `drop`, which requires tickets. It has key 1 in the file `1.key`, and 10
/// units of product 42.
pub const OPEN_SALE: &str = "\
    sluice sale put drop --tickets required
    sluice sale key add drop 1 --key-file 1.key --generate
    sluice product put 42 --stock 10
    sluice sale product add drop 42
    sluice sale open drop";

/// A running server. Its data and its log are in `dir`, which is also the working directory of the
/// commands.
pub struct TestShop {
    pub server: ServingProcess,
    pub dir: TempDir,
}

impl TestShop {
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Only the first start has these flags.
    pub fn start_with(flags: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self { server: start_server(dir.path(), flags), dir }
    }

    /// Starts a server that folds an order after a second.
    pub fn start_forgetful() -> Self {
        Self::start_with(&["--outcome-retention", "1s"])
    }

    /// Stops the server, so that it writes a snapshot, and starts it again.
    pub fn restart(self) -> Self {
        self.restart_with(&[])
    }

    pub fn restart_with(self, flags: &[&str]) -> Self {
        assert_eq!(self.server.stop(Signal::TERM), 0);
        Self { server: start_server(self.dir.path(), flags), dir: self.dir }
    }

    /// Kills the server and starts it again, so that it must replay its log.
    pub fn kill_and_restart(self) -> Self {
        drop(self.server);
        Self { server: start_server(self.dir.path(), &[]), dir: self.dir }
    }

    /// Runs a script that stops at its first failure.
    pub fn shell(&self, script: &str) -> Output {
        let binaries = Path::new(env!("CARGO_BIN_EXE_sluice")).parent().unwrap();
        Command::new("sh")
            .args(["-ec", script])
            .current_dir(&self.dir)
            .env("PATH", format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap()))
            .env("SLUICE_SERVER", &self.server.url)
            .env("SLUICE_OPS", &self.server.ops)
            .stdin(Stdio::null())
            .output()
            .unwrap()
    }

    /// Runs a script that must succeed. Returns its standard output.
    pub fn run(&self, script: &str) -> String {
        let Output { status, stdout, stderr } = self.shell(script);
        let [out, err] = [stdout, stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        assert!(status.success(), "{script}\n{out}\n{err}");
        out
    }

    /// Runs a command with `--json`, and checks its exit code and its outcome or error code.
    pub fn expect(&self, command: &str, exit: i32, word: &str) -> Value {
        let output = self.shell(&format!("{command} --json"));
        let json: Value = serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|_| panic!("{command}: {output:?}"));
        let got = json["outcome"].as_str().or(json["error"].as_str());
        assert_eq!((output.status.code(), got), (Some(exit), Some(word)), "{command}: {json}");
        json
    }

    pub fn write(&self, name: &str, contents: impl AsRef<[u8]>) {
        fs::write(self.dir.path().join(name), contents).unwrap();
    }

    /// The text of a file in the directory.
    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.dir.path().join(name)).unwrap()
    }

    /// Returns the command that reserves product 42 with a new ticket of the sale `drop`.
    pub fn reserve_command(&self, user: u64, key: u32, ticket_flags: &str) -> String {
        let ticket = self.run(&format!(
            "sluice sale ticket drop --user {user} --key {key} --key-file {key}.key --valid-for 1h \
            {ticket_flags}"
        ));
        format!("sluice reserve 42 --user {user} --ticket {}", ticket.trim())
    }
}

fn start_server(dir: &Path, flags: &[&str]) -> ServingProcess {
    let log = fs::File::options().create(true).append(true).open(dir.join("server.log")).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_sluice"));
    command.args(["serve", "--data", "data", "--disk-free-min", "0"]).args(FREE_PORTS);
    // A test searches the log for secrets, so it contains all messages.
    command.args(["--log-filter", "trace"]).args(flags);
    command.current_dir(dir).stdout(Stdio::piped()).stderr(log);
    ServingProcess::wait_until_ready(command.spawn().unwrap())
}
