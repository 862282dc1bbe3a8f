//! Runs the command line of `sluice`, as an operator or a script does.

use std::env;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use serde_json::Value;

/// The exit code of a command, and the JSON object that it printed.
#[derive(Debug)]
pub struct CommandResult {
    pub code: i32,
    pub json: Value,
}

impl CommandResult {
    /// The exit code, and the outcome or the error code.
    pub fn code_and_outcome(&self) -> (i32, &str) {
        let outcome = self.json["outcome"].as_str().or_else(|| self.json["error"].as_str());
        (self.code, outcome.unwrap_or_else(|| panic!("neither an outcome nor an error: {self:?}")))
    }

    /// The message of an error.
    pub fn message(&self) -> &str {
        self.json["message"].as_str().unwrap_or_else(|| panic!("no message: {self:?}"))
    }
}

/// The binary `sluice` that was built for the running test.
///
/// # Panics
/// Unless cargo or nextest has started the test, as a test of the package `sluice-engine`.
pub fn sluice_binary() -> PathBuf {
    let path = ["CARGO_BIN_EXE_sluice", "NEXTEST_BIN_EXE_sluice"].into_iter().find_map(env::var_os);
    path.expect("run this test with cargo, or set CARGO_BIN_EXE_sluice to the binary `sluice`")
        .into()
}

/// Runs `sluice … --json`.
pub fn run_sluice(args: &[&str]) -> CommandResult {
    let mut command = Command::new(sluice_binary());
    let output = command.args(args).arg("--json").stdin(Stdio::null()).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let json = serde_json::from_str(&text);
    let output_text = || format!("{args:?}: {text:?} {}", String::from_utf8_lossy(&output.stderr));
    CommandResult {
        code: output.status.code().unwrap(),
        json: json.unwrap_or_else(|_| panic!("{}", output_text())),
    }
}

/// Runs `sluice …`. Returns its exit code and everything that it printed.
pub fn run_sluice_text(args: &[&str]) -> (i32, String) {
    let mut command = Command::new(sluice_binary());
    let output = command.args(args).stdin(Stdio::null()).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (output.status.code().unwrap(), String::from_utf8(text).unwrap())
}
