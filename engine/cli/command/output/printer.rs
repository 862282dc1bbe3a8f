//! Prints the result of a command.
//!
//! Results go to standard output, and errors go to standard error. With `--json`, both go to
//! standard output as one JSON object.

use std::io::{self, IsTerminal, Write};
use std::sync::Once;

use serde_json::{Value as Json, json};
use sluice_client::{Error, Operation, ReservationKey};
use sluice_input::is_unprintable;
use sluice_json::released;

use super::command_output::{CommandOutput, merged};
use super::exit::Exit;
use super::layout::wrap;
use super::shell_command::{ShellCommand, shell_word};

/// Why a command failed.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct CommandError {
    exit: Exit,
    code: &'static str,
    message: String,
    command: Option<ShellCommand>,
    /// Boxed, so that a `Result` stays small.
    fields: Box<Json>,
}

impl CommandError {
    /// Creates an error. `code` is a short name that scripts can compare, such as `"unavailable"`.
    /// `message` says what the operator should do.
    pub(crate) fn new(exit: Exit, code: &'static str, message: impl Into<String>) -> Self {
        Self { exit, code, message: message.into(), command: None, fields: Box::new(json!({})) }
    }

    /// Adds a field to the JSON output.
    #[must_use]
    pub(crate) fn field(mut self, name: &str, value: impl Into<Json>) -> Self {
        self.fields[name] = value.into();
        self
    }

    /// Adds the fields of an object to the JSON output.
    #[must_use]
    pub(crate) fn fields(self, object: Json) -> Self {
        Self { fields: Box::new(merged([*self.fields, object])), ..self }
    }

    /// Replaces the exit code.
    #[must_use]
    pub(crate) fn with_exit(self, exit: Exit) -> Self {
        Self { exit, ..self }
    }

    /// Returns the exit code.
    pub(crate) fn exit(&self) -> Exit {
        self.exit
    }

    /// Appends a sentence to the message.
    #[must_use]
    pub(crate) fn with_advice(self, advice: &str) -> Self {
        Self { message: format!("{}. {advice}", self.message), ..self }
    }

    /// Appends lines to the message.
    #[must_use]
    pub(crate) fn with_lines(mut self, lines: &[String]) -> Self {
        lines.iter().for_each(|line| self.message.extend(["\n", line]));
        self
    }

    /// Says first which of several things has failed.
    #[must_use]
    pub(crate) fn concerning(self, subject: impl std::fmt::Display) -> Self {
        Self { message: format!("{subject}: {}", self.message), ..self }
    }

    /// Converts the error of one item to that of a command with many items, which can be repeated.
    /// `progress` says how many items are done.
    #[must_use]
    pub(crate) fn after_progress(self, progress: &str) -> Self {
        let message = format!(
            "{progress}. You can safely repeat the command. One of the others failed with: {}",
            self.message
        );
        Self { message, ..self }
    }

    /// Replaces the message if the error has this code. A command that knows its request can give
    /// better advice than the client crate.
    #[must_use]
    pub(crate) fn reworded(self, code: &str, message: impl Into<String>) -> Self {
        if self.is(code) { Self { message: message.into(), ..self } } else { self }
    }

    /// Replaces the message by one that is made from it.
    #[must_use]
    pub(crate) fn map_message(self, change: impl FnOnce(&str) -> String) -> Self {
        Self { message: change(&self.message), ..self }
    }

    /// If a table of the ledger is full, names the limit that this kind of request has reached.
    #[must_use]
    pub(crate) fn naming_limit(self, request: Operation) -> Self {
        self.reworded("full", format!("nothing was done: {}", Error::full_explanation(request)))
    }

    /// If the id of the request is a text, shows it in place of its hash, quoted for a shell.
    #[must_use]
    pub(crate) fn naming_id(self, id: &ReservationKey) -> Self {
        let Some(text) = id.text() else { return self };
        let hash = id.id().to_string();
        let word = shell_word(text);
        let message = self.message.replace(&format!("--id {hash}"), &format!("--id={hash}"));
        Self { message: message.replace(&hash, &word), ..self }.field("id", text)
    }

    /// Returns whether the error has this code.
    pub(crate) fn is(&self, code: &str) -> bool {
        self.code == code
    }

    /// Adds the command that the operator should run. It is printed after the message and a
    /// colon. Example of a message: "to see the current leader, run".
    #[must_use]
    pub(crate) fn command(mut self, command: ShellCommand) -> Self {
        self.command = Some(command);
        self
    }

    /// Returns the message and the command on one line.
    pub(crate) fn line(&self) -> String {
        match &self.command {
            Some(command) => format!("{}: {command}", self.message),
            None => self.message.clone(),
        }
    }

    /// Returns the error as text. The command has its own lines, so that it can be copied.
    fn text(&self) -> String {
        match &self.command {
            Some(command) => format!("sluice: {}:\n{}", self.message, command.lines(2)),
            None => format!("sluice: {}", self.message),
        }
    }

    /// Returns the error as one line of JSON.
    pub(crate) fn json(&self) -> Json {
        let object = json!({
            "ok": false, "error": self.code, "message": self.line(), "exit": self.exit as u8,
        });
        merged([object, Json::clone(&self.fields)])
    }
}

/// Prints the result or the error of a command, and returns the exit code.
pub(crate) fn print_result(result: Result<CommandOutput, CommandError>, as_json: bool) -> Exit {
    match result {
        Ok(output) if as_json => {
            let exit = output.exit();
            print(&json_line(output.into_json()), exit)
        }
        Ok(output) => print(&output.text(), output.exit()),
        Err(error) if as_json => print(&json_line(error.json()), error.exit),
        Err(error) => {
            report(&error.text());
            error.exit
        }
    }
}

/// Formats an object as one line, with each id as a string too. Warns once on standard error if
/// JavaScript would round an id.
pub(crate) fn json_line(mut object: Json) -> String {
    static WARNING: Once = Once::new();
    if let Some(name) = released::add_id_strings(&mut object) {
        WARNING.call_once(|| {
            report(&format!(
                "sluice: warning: JavaScript and jq may round the number in `{name}` to another \
                id. Read `{name}_str` instead, and the fields with `_str` for all other ids"
            ));
        });
    }
    let line = object.to_string();
    if !line.contains(is_unprintable) {
        return line + "\n";
    }
    // JSON requires escapes only for the controls of ASCII, but a terminal obeys others too.
    let escape = |c: char| {
        if is_unprintable(c) { format!("\\u{:04x}", u32::from(c)) } else { c.to_string() }
    };
    line.chars().map(escape).collect::<String>() + "\n"
}

/// Writes to standard output while a command is running. Returns `false` if the reader has closed
/// the pipe.
pub(crate) fn try_print(text: &str) -> Result<bool, CommandError> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(false),
        Err(error) => {
            let message = format!("cannot write to standard output: {error}");
            Err(CommandError::new(Exit::Internal, "internal", message))
        }
    }
}

/// Writes to standard output. A closed pipe (`| head`) is not an error, but a full disk is.
pub(crate) fn print(text: &str, exit: Exit) -> Exit {
    try_print(text).map_or_else(|error| print_error(&error.message, error.exit), |_| exit)
}

/// Prints an error or a notice to standard error, and returns `exit` unchanged. For a notice,
/// callers pass [`Exit::Done`].
pub(crate) fn print_error(message: &str, exit: Exit) -> Exit {
    report(&format!("sluice: {message}"));
    exit
}

/// Warns on standard error of an effect that the operator may not expect.
pub(crate) fn warn(text: &str) {
    report(&format!("sluice: warning: {text}"));
}

/// Suggests a next step to a person. Scripts and logs do not get it.
pub(crate) fn suggest(text: &str) {
    if io::stdout().is_terminal() {
        report(text);
    }
}

/// Writes text to standard error. Long lines are broken only for a terminal, so that a message in a
/// log file stays on one line.
pub(crate) fn report(text: &str) {
    let is_terminal = io::stderr().is_terminal();
    let text = if is_terminal { wrap(text) } else { text.to_owned() };
    // Standard error may be closed. There is no other place to report this.
    let _ = writeln!(io::stderr(), "{text}");
}
