//! The commands that a build without the feature `full` lacks. They keep their place in the help,
//! and say how to get them.

use std::ffi::OsString;

use clap::Args;

use super::output::{CommandError, Exit, printer};

pub(super) use {
    MissingCommand as DrillArgs, MissingCommand as ReconcileArgs, MissingCommand as ResumeArgs,
    MissingCommand as DeadLetterCommand, MissingCommand as DoorArgs,
    MissingCommand as MysqlSinkArgs, MissingCommand as PostgresSinkArgs,
    MissingCommand as RelayArgs, MissingCommand as CompletionsArgs, MissingCommand as ManualArgs,
    MissingCommand as PrepareArgs,
};

const ADVICE: &str = "this small build is for a first look, and lacks this command. In the source \
    folder, `cargo build` adds it, and `cargo install --locked --path engine` installs the whole \
    optimised program";

/// Accepts any arguments, so that the advice comes before an error about them.
#[derive(Debug, Args)]
#[command(disable_help_flag = true, after_help = ADVICE)]
pub struct MissingCommand {
    #[arg(hide = true, trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

impl MissingCommand {
    pub(super) fn run(&self) -> Exit {
        let is_json = self.arguments.iter().any(|argument| argument == "--json");
        printer::print_result(Err(CommandError::new(Exit::Usage, "not_built", ADVICE)), is_json)
    }
}
