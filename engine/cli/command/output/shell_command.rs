//! Formats the commands that messages suggest to the operator. They are complete and can be copied
//! to a shell.
//!
//! Deliberately not here: the choice of the suggested command.

use std::fmt;

use sluice_input::is_unprintable;

use super::layout::WIDTH;

/// Indentation of the second and all further lines of a long command.
const CONTINUATION: &str = "    ";

/// A command line of this program, with its words quoted for a shell.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ShellCommand(Vec<String>);

impl ShellCommand {
    /// Creates the command with these arguments. It starts with the name by which the program was
    /// called.
    pub(crate) fn new<S: AsRef<str>>(words: impl IntoIterator<Item = S>) -> Self {
        let program = std::env::args_os().next().map(|name| name.to_string_lossy().into_owned());
        let program = shell_word(&program.unwrap_or_else(|| "sluice".to_owned()));
        let words = words.into_iter().map(|word| shell_word(word.as_ref()));
        Self([program].into_iter().chain(words).collect())
    }

    /// Returns the command on as many lines as it needs. A shell reads them as one command.
    pub(crate) fn lines(&self, indent: usize) -> String {
        let indent = " ".repeat(indent);
        let mut text = indent.clone();
        let mut column = indent.len();
        for (index, word) in self.0.iter().enumerate() {
            let len = word.chars().count();
            // The word needs 1 column for the space before it, and 2 columns after it for the space
            // and the backslash with which a continued line ends.
            if index > 0 && column + 1 + len + 2 > WIDTH {
                text += &format!(" \\\n{indent}{CONTINUATION}");
                column = indent.len() + CONTINUATION.len();
            } else if index > 0 {
                text.push(' ');
                column += 1;
            }
            text += word;
            column += len;
        }
        text
    }
}

/// Writes the command on one line.
impl fmt::Display for ShellCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join(" "))
    }
}

/// Quotes a word for a POSIX shell. `printf` supplies the characters that would control a terminal.
/// It cannot supply a line feed, because the shell removes that from the output of a command.
pub(crate) fn shell_word(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-./:,=@%+".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    let in_quotes = |c: char| match c {
        '\'' => r"'\''".to_owned(),
        _ if c != '\n' && is_unprintable(c) => {
            let octal: String = c.to_string().bytes().map(|byte| format!("\\{byte:03o}")).collect();
            format!(r#"'"$(printf '{octal}')"'"#)
        }
        _ => c.to_string(),
    };
    format!("'{}'", word.chars().map(in_quotes).collect::<String>())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_shell_reads_each_quoted_word_unchanged() {
        let words = ["--data", "/a b/it's", "", "$HOME", "[::1]:7401", "x=1,y", "*", "a\nb"];
        let words = [&words[..], &["\u{1b}[2J\u{202e}"]].concat();
        let long = "/long/path".repeat(6);
        let words: Vec<&str> = words.into_iter().chain([long.as_str(), "--flag", &long]).collect();
        let command = ShellCommand(words.iter().map(|word| shell_word(word)).collect());
        for line in [command.to_string(), command.lines(4)] {
            let script = format!("printf '%s\\0' {line}");
            let output =
                Command::new("sh").args(["-c", &script]).output().expect("sh is installed");
            let read = String::from_utf8(output.stdout).expect("the output is UTF-8");
            assert_eq!(read.split_terminator('\0').collect::<Vec<_>>(), words);
        }
        assert!(command.lines(4).lines().all(|line| line.len() <= WIDTH), "{}", command.lines(4));
        assert!(!command.to_string().contains(['\u{1b}', '\u{202e}']));
        assert_eq!(shell_word("10.0.0.1:7401"), "10.0.0.1:7401");
    }
}
