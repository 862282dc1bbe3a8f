//! Asks a person before a change that cannot be undone. Scripts are never asked.

use std::io::{self, IsTerminal, Write};

use clap::Args;
use rustix::process::getpid;
use rustix::termios::tcgetpgrp;

use crate::command::output::{CommandError, Exit, printer};

/// The flag of commands that ask in a terminal.
#[derive(Debug, Default, Args)]
pub(crate) struct QuestionArgs {
    /// Do not ask. It answers no doubt. Only a command that is typed in a terminal asks
    #[arg(long)]
    yes: bool,
}

impl QuestionArgs {
    /// Whether a person has typed this command, and has not answered in advance.
    pub(crate) fn must_ask(&self) -> bool {
        // A script that runs in a terminal inherits it. But a shell gives each typed command its
        // own process group in the foreground. The commands of a script share that of the script.
        let is_typed = tcgetpgrp(io::stdin()) == Ok(getpid());
        !self.yes && io::stderr().is_terminal() && is_typed
    }

    /// States the effect of a change and asks, if [`Self::must_ask`]. Fails unless the answer is
    /// yes.
    pub(crate) fn ask(&self, effect: &str) -> Result<(), CommandError> {
        self.ask_with(effect, "Continue?")
    }

    pub(super) fn ask_with(&self, effect: &str, question: &str) -> Result<(), CommandError> {
        if !self.must_ask() {
            return Ok(());
        }
        printer::report(effect);
        let _ = write!(io::stderr(), "This cannot be undone. {question} [y/N] ");
        let mut answer = String::new();
        let is_read = io::stdin().read_line(&mut answer).is_ok();
        if is_read && matches!(answer.trim().to_lowercase().as_str(), "y" | "yes") {
            Ok(())
        } else {
            Err(CommandError::new(Exit::Refused, "confirmation_required", "nothing was changed"))
        }
    }
}
