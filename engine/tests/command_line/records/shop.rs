//! A node in a folder, which is lost and restored.

use std::fs;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use sluice_client::Client;
use sluice_testkit::TIMEOUT;
use sluice_testkit::command::run_sluice_text;
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::process::{FREE_PORTS, ServingProcess, spawn_server};
use tempfile::TempDir;

use crate::run;

pub struct LostShop {
    pub node: ServingProcess,
    folder: TempDir,
}

impl LostShop {
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    pub fn start_with(flags: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let server = spawn_server(&folder.path().join("data"), &[FREE_PORTS, flags].concat());
        Self { node: ServingProcess::wait_until_ready(server), folder }
    }

    pub fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    pub fn write(&self, name: &str, contents: impl AsRef<[u8]>) {
        fs::write(self.path(name), contents).unwrap();
    }

    /// Runs a line in a shell in the folder. Returns its exit code and all that it has printed.
    pub fn shell(&self, line: &str) -> (i32, String) {
        let script = format!("sluice() {{ '{}' \"$@\"; }}; {line}", env!("CARGO_BIN_EXE_sluice"));
        let mut shell = Command::new("sh");
        shell.args(["-c", &script]).current_dir(&self.folder);
        shell.envs([("SLUICE_SERVER", &self.node.url), ("SLUICE_OPS", &self.node.ops)]);
        let output = shell.output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.code().unwrap(), text)
    }

    /// Runs a command of `sluice`, and returns its exit code and its JSON.
    #[track_caller]
    pub fn run(&self, line: &str) -> (i32, Value) {
        let (exit, text) = self.shell(&format!("sluice {line} --json"));
        let object = serde_json::from_str(text.lines().next().unwrap_or_default());
        (exit, object.unwrap_or_else(|_| panic!("{line}: {text}")))
    }

    /// Runs commands, which `;` separates. Returns the output of the last.
    #[track_caller]
    pub fn ok(&self, lines: &str) -> Value {
        let mut last = Value::Null;
        for line in lines.split(';') {
            let (exit, output) = self.run(line);
            assert_eq!(exit, 0, "{line}: {output}");
            last = output;
        }
        last
    }

    /// Expects this error, and that the cluster has not caught up. Returns the message.
    #[track_caller]
    pub fn refuses(&self, flags: &str, error: &str) -> String {
        let (exit, output) = self.run(&format!("reconcile --catch-up {flags}"));
        assert_eq!((exit, &output["error"]), (2, &json!(error)), "{flags}: {output}");
        assert_eq!(self.resume("--accept-risk")["outcome"], "not_caught_up");
        output["message"].as_str().unwrap().to_owned()
    }

    /// Starts a command that runs until it is stopped.
    pub fn spawn(&self, line: &str) -> CommandProcess {
        let line = format!("{line} --server {}", self.node.url);
        let words: Vec<_> = line.split(' ').collect();
        CommandProcess::start(&words, self.path(&format!("{}.log", words[0])).as_ref())
    }

    /// Lets the events describe the catalogue, as a relay does when it starts.
    pub fn record_catalogue(&self) {
        run(async { Client::connect(&self.node.url).await.unwrap().record_catalogue().await })
            .unwrap();
    }

    /// The lines of `sluice tail --json`.
    pub fn tail(&self) -> String {
        let (exit, text) = self.shell("sluice tail --from beginning --no-follow --json");
        assert_eq!(exit, 0, "{text}");
        text
    }

    /// Destroys the node, and restores this file or folder. Returns the output of the restore.
    pub fn lose_and_restore(&mut self, backup: &str) -> Value {
        self.node.child.kill().unwrap();
        self.node.child.wait().unwrap();
        let (data, backup) = (self.path("data"), self.path(backup));
        fs::remove_dir_all(&data).unwrap();
        let (exit, text) = run_sluice_text(&["restore", &backup, "--data", &data, "--json"]);
        assert_eq!(exit, 0, "{text}");
        self.node = ServingProcess::start(data.as_ref());
        serde_json::from_str(text.lines().next().unwrap()).unwrap()
    }

    /// Pastes the command that declares the old node gone, if the cluster asks for it.
    pub fn resume(&self, flags: &str) -> Value {
        let (_, output) = self.run(&format!("resume {flags}"));
        let Some(next) = output["next_command"].as_str() else { return output };
        serde_json::from_str(&self.shell(next).1).unwrap()
    }

    #[track_caller]
    pub fn sell_again(&self, flags: &str) {
        let output = self.resume(&format!("--accept-risk {flags}"));
        assert_eq!(output["outcome"], "selling", "{output}");
    }

    /// The free, held and sold units.
    pub fn units(&self, product: &str) -> Value {
        let shown = self.ok(&format!("product show {product}"));
        json!([shown["free"], shown["held"], shown["sold"]])
    }
}

#[track_caller]
pub fn wait_for(mut is_true: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_true() {
        assert!(start.elapsed() < TIMEOUT);
        sleep(Duration::from_millis(20));
    }
}
