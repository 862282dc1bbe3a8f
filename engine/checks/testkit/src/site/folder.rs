//! The folder of a site, and the commands that an operator runs in it.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};

use serde_json::Value;
use tempfile::TempDir;

use super::purchases::SHELL_STEPS;
use crate::command::{json_of, shell_command, sluice_command, succeed};

/// A temporary folder. It is the working directory of its commands.
pub struct SiteFolder {
    /// Dropping it removes the files.
    pub dir: TempDir,
    /// The environment of the commands. A later value replaces an earlier one.
    pub variables: Vec<(&'static str, String)>,
}

impl SiteFolder {
    /// Uses this folder. Its commands name no node yet.
    pub fn new(dir: TempDir) -> Self {
        Self { dir, variables: Vec::new() }
    }

    /// Sends the next commands to the node with this URL and this ops port.
    pub fn direct_to(&mut self, url: &str, ops: &str) {
        self.variables.extend([("SLUICE_SERVER", url.to_owned()), ("SLUICE_OPS", ops.to_owned())]);
    }

    /// The path of a file in the folder.
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Writes a file, and returns its path.
    pub fn write(&self, name: &str, contents: impl AsRef<[u8]>) -> PathBuf {
        fs::write(self.path(name), contents).unwrap();
        self.path(name)
    }

    /// The text of a file.
    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    /// The command `sluice` with the words of this line.
    pub fn sluice(&self, line: &str) -> Command {
        let mut command = sluice_command();
        command.args(line.split_whitespace()).current_dir(&self.dir).envs(self.variables.clone());
        command
    }

    /// A shell for a script that stops at its first failure. It has the steps `buy` and `pay`.
    pub fn script(&self, script: &str) -> Command {
        let mut shell = shell_command();
        shell.arg("-ec").arg(format!("{SHELL_STEPS}{script}"));
        shell.current_dir(&self.dir).envs(self.variables.clone());
        shell
    }

    /// Runs a script that stops at its first failure.
    pub fn shell(&self, script: &str) -> Output {
        self.script(script).output().unwrap()
    }

    /// Runs a script that must succeed. Returns its standard output.
    #[track_caller]
    pub fn run(&self, script: &str) -> String {
        succeed(&mut self.script(script))
    }

    /// Runs a script with `--json` at its end, and checks its exit code and its outcome or error
    /// code.
    #[track_caller]
    pub fn expect(&self, script: &str, exit: i32, word: &str) -> Value {
        let result = json_of(&mut self.script(&format!("{script} --json")));
        assert_eq!(result.code_and_outcome(), (exit, word), "{script}: {}", result.json);
        result.json
    }
}
