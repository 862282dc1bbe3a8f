//! A folder in which an operator backs up, restores and starts nodes.

use std::fs;
use std::ops::{Deref, DerefMut};
use std::process::Command;

use serde_json::Value;
use sluice_launcher::{ServerLaunch, ServerProcess};
use tempfile::TempDir;

use super::SiteFolder;
use crate::TIMEOUT;
use crate::command::run_step;
use crate::command::{expect_exit, json_lines, json_of};
use crate::launch::server_launch;
use crate::older::{self, OlderLog};

/// A folder with the keys `backup.key`, `other.key` and `drop.key`. The test owns its nodes, and
/// selects the one to which the commands go.
pub struct OperatorSite(SiteFolder);

impl OperatorSite {
    /// Creates a temporary folder.
    #[expect(clippy::new_without_default, reason = "it creates files")]
    pub fn new() -> Self {
        Self::within(tempfile::tempdir().unwrap())
    }

    /// Adds the keys to a folder.
    pub fn within(dir: TempDir) -> Self {
        for (name, digits) in [("backup.key", "b1"), ("other.key", "c2"), ("drop.key", "5a")] {
            fs::write(dir.path().join(name), digits.repeat(32) + "\n").unwrap();
        }
        Self(SiteFolder::new(dir))
    }

    /// How to start a node on this data directory. `./` in a flag is the folder.
    pub fn launch(&self, data: &str, flags: &str) -> ServerLaunch {
        let flags = format!("--disk-free-min 0 --records-expected 1000 {flags}");
        let folder = self.path("").display().to_string();
        let flags = flags.split_whitespace().map(|flag| flag.replace("./", &folder)).collect();
        ServerLaunch { flags, ..server_launch(self.dir.path(), data, &[]) }
    }

    /// Starts a node, and sends the next commands to it.
    pub async fn serve(&mut self, data: &str, flags: &str) -> ServerProcess {
        let launch = self.launch(data, flags);
        let node = ServerProcess::start_on_free_port(&launch, TIMEOUT).await;
        let node =
            node.unwrap_or_else(|error| panic!("{error}\n{:?}", fs::read_to_string(&launch.log)));
        self.select(&node);
        node
    }

    /// Kills a node, lets `write` append older data to its log, and starts it again. The next
    /// commands go to it.
    pub async fn older(
        &mut self,
        node: ServerProcess,
        write: impl FnOnce(&mut OlderLog),
    ) -> ServerProcess {
        let launch = node.launch().clone();
        node.kill().unwrap();
        older::append(&launch.data, write);
        let mut node = ServerProcess::start(&launch).unwrap();
        node.wait_until_ready(TIMEOUT).await.unwrap();
        self.select(&node);
        node
    }

    /// Sends the next commands to this node.
    pub fn select(&mut self, node: &ServerProcess) {
        self.direct_to(&node.url(), node.ops_address());
    }

    /// A command that prints JSON, and waits for a busy node.
    pub fn command(&self, line: &str) -> Command {
        let mut command = self.sluice(&format!("{line} --json"));
        if !["restore", "recover", "drop ticket"].iter().any(|offline| line.starts_with(offline)) {
            command.args(["--deadline", "60s"]);
        }
        command
    }

    /// Checks the exit code of a command, and returns its lines.
    #[track_caller]
    pub fn lines(&self, code: i32, line: &str) -> Vec<Value> {
        json_lines(&expect_exit(&mut self.command(line), code))
    }

    /// Runs commands and [steps](run_step) that `; ` separates, and returns the output of the last.
    #[track_caller]
    pub fn ok(&self, lines: &str) -> Value {
        let mut last = Value::Null;
        for line in lines.split("; ") {
            let run = |line: &str| (0, self.lines(0, line).pop().unwrap_or_default());
            let (exit, output) = run_step(line, run);
            assert_eq!(exit, 0, "{line}: {output}");
            last = output;
        }
        last
    }

    /// Runs a command that must exit with this code, and name the cause in its first line.
    #[track_caller]
    pub fn fails(&self, line: &str, code: i32, cause: &str) {
        let output = self.lines(code, line)[0].to_string();
        assert!(output.contains(cause), "{line}: {output}");
    }

    /// Pastes the command that declares the old nodes gone, if the cluster asks for it.
    #[track_caller]
    pub fn resume(&self) {
        let first = json_of(&mut self.command("resume --skip-catch-up --accept-risk"));
        match first.json["next_command"].as_str() {
            Some(next) => drop(self.run(next)),
            None => assert_eq!(first.code, 0, "{first:?}"),
        }
    }

    /// All events of the node.
    pub fn events(&self) -> Vec<Value> {
        self.lines(0, "tail --from beginning --no-follow")
    }

    /// A command that holds product 2 with a ticket of the drop `drop`, signed with this key.
    pub fn hold_with_ticket(&self, key_file: &str) -> String {
        let issued = self.ok(&format!("drop ticket drop --key 1 --key-file {key_file} --user 9"));
        format!("cart hold ticketed 2 --user 9 --ticket {}", issued["ticket"].as_str().unwrap())
    }
}

impl Deref for OperatorSite {
    type Target = SiteFolder;

    fn deref(&self) -> &SiteFolder {
        &self.0
    }
}

impl DerefMut for OperatorSite {
    fn deref_mut(&mut self) -> &mut SiteFolder {
        &mut self.0
    }
}
