//! Runs `sluice` and other programs to their end, as an operator or a script does.

use std::env;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use serde_json::Value;

/// The exit code of a command, and the JSON object that it printed.
#[derive(Debug)]
pub struct CommandResult {
    /// The exit code.
    pub code: i32,
    /// The standard output.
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

/// The command `sluice`, without arguments.
pub fn sluice_command() -> Command {
    Command::new(sluice_binary())
}

/// The shell `sh`, which finds `sluice` in its search path, as on the host of an operator.
pub fn shell_command() -> Command {
    let binaries = sluice_binary().with_file_name("");
    let mut shell = Command::new("sh");
    shell.env("PATH", format!("{}:{}", binaries.display(), env::var("PATH").unwrap()));
    shell.stdin(Stdio::null());
    shell
}

/// Runs `sluice … --json`.
pub fn run_sluice(args: &[&str]) -> CommandResult {
    json_of(sluice_command().args(args).arg("--json"))
}

/// Runs `sluice …`. Returns its exit code and everything that it printed.
pub fn run_sluice_text(args: &[&str]) -> (i32, String) {
    text_of(sluice_command().args(args))
}

/// Runs a command that prints one JSON value.
#[track_caller]
pub fn json_of(command: &mut Command) -> CommandResult {
    let (code, out, err) = run_to_end(command);
    let Ok(json) = out.parse() else { panic!("{command:?} has printed no JSON\n{out}\n{err}") };
    CommandResult { code, json }
}

/// Runs a command. Returns its exit code, and its standard output followed by its standard error.
#[track_caller]
pub fn text_of(command: &mut Command) -> (i32, String) {
    let (code, out, err) = run_to_end(command);
    (code, out + &err)
}

/// Runs a command that must exit with this code. Returns its standard output.
#[track_caller]
pub fn expect_exit(command: &mut Command, code: i32) -> String {
    let (found, out, err) = run_to_end(command);
    assert_eq!(found, code, "{command:?}\n{out}\n{err}");
    out
}

/// Runs a command that must succeed. Returns its standard output.
#[track_caller]
pub fn succeed(command: &mut Command) -> String {
    expect_exit(command, 0)
}

/// Runs a command that must fail, and must print `reason`.
#[track_caller]
pub fn fail(command: &mut Command, reason: &str) {
    let (code, text) = text_of(command);
    assert!(code != 0 && text.contains(reason), "{command:?} has exited with {code}\n{text}");
}

/// Parses a text with one JSON value in each line.
pub fn json_lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| line.parse().unwrap_or_else(|_| panic!("no JSON: {line}"))).collect()
}

/// Returns the exit code, the standard output and the standard error. Both must be UTF-8.
#[track_caller]
fn run_to_end(command: &mut Command) -> (i32, String, String) {
    let output = match command.output() {
        Ok(output) => output,
        Err(error) => panic!("{command:?}: {error}. `.ci/run only tools` installs the programs"),
    };
    let Some(code) = output.status.code() else { panic!("{command:?} was killed: {output:?}") };
    let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    (code, out, err)
}

/// Runs `buy`, `pay` or a command. `run` runs one command, and returns its exit code and its JSON.
/// If a step gets no reference, its result is that of the hold or of the empty cart.
pub fn run_step(line: &str, run: impl Fn(&str) -> (i32, Value)) -> (i32, Value) {
    let words: Vec<_> = line.split_whitespace().collect();
    let ((exit, found), cart, flags) = match &words[..] {
        ["buy", cart, rest @ ..] => {
            (run(&format!("cart hold {cart} {}", rest.join(" "))), cart, &[][..])
        }
        ["pay", cart, flags @ ..] => (run(&format!("cart show {cart}")), cart, flags),
        _ => return run(line),
    };
    match (exit, found["reference"].as_str()) {
        (0, Some(reference)) => {
            run(&format!("payment settle {reference} pay-{cart} {}", flags.join(" ")))
        }
        _ => (exit.max(1), found),
    }
}
