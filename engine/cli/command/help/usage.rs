//! Prints the errors of the command line, and the help texts that the user asked for.
//!
//! Deliberately not here: the texts that explain an error. They come from clap and from the parsers
//! in [`crate::command::input::arguments`].

use std::error::Error as _;

use clap::Error;
use clap::error::ErrorKind;

use crate::command::output::{CommandError, Exit, printable, printer};

/// Prints a help text, the version, or an error. With `--json`, an error is one JSON object on
/// standard output, like all other errors.
pub(crate) fn print_clap_error(error: &Error) -> Exit {
    if matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) {
        // clap uses colours if the terminal has them.
        return match error.print() {
            Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => Exit::Internal,
            // A reader such as `head` may close the pipe early.
            _ => Exit::Done,
        };
    }
    if std::env::args_os().any(|word| word == "--json") {
        let error = CommandError::new(Exit::Usage, "usage", summary(&error.to_string()));
        return printer::print_result(Err(error), true);
    }
    printer::report(&text(error));
    Exit::Usage
}

/// Formats an error. The explanation of an invalid value has its own line.
fn text(error: &Error) -> String {
    let text = error.to_string();
    let text = match error.source() {
        Some(rule) => text.replacen(&format!(": {rule}"), &format!(":\n  {rule}"), 1),
        None => text,
    };
    // The error repeats the argument.
    text.trim_end().split('\n').map(printable).collect::<Vec<_>>().join("\n")
}

/// Returns the first paragraph of an error, without "error:".
fn summary(text: &str) -> String {
    let first = text.split("\n\n").next().unwrap_or(text);
    let words: Vec<&str> = first.trim_start_matches("error:").split_whitespace().collect();
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::command::SluiceCli;

    #[test]
    fn an_error_is_one_sentence_in_json() {
        let error = SluiceCli::try_parse_from(["sluice", "cancel", "A-1", "--reason", "x"]);
        let error = error.unwrap_err();
        let lines = "error: invalid value 'x' for '--reason <REASON>':\n  a reason is a number that your \
            shop defines, for example 3\n";
        assert!(text(&error).starts_with(lines), "{}", text(&error));
        let text = summary(&error.to_string());
        let expected = "invalid value 'x' for '--reason <REASON>': a reason is a number that your shop \
            defines, for example 3";
        assert_eq!(text, expected);
        let error =
            SluiceCli::try_parse_from(["sluice", "product", "show"]).unwrap_err().to_string();
        assert!(summary(&error).ends_with("<PRODUCT>"), "{error}");
    }
}
