//! What commands print. A command returns a [`CommandOutput`] or a [`CommandError`].
//!
//! - `command_output`: one JSON object, and which of its fields a person sees
//! - `outcome`: the output, the exit code and the advice that follow from a report
//! - `text`: the object as text, with the dictionary in `units` and the line breaks of `layout`
//! - `printer`: writes to standard output and standard error
//! - `exit`: the exit codes
//! - `shell_command`: commands that messages suggest to the operator

mod command_output;
mod exit;
pub(super) mod layout;
mod outcome;
pub(super) mod printer;
mod shell_command;
mod text;
mod units;

pub(super) use command_output::{CommandOutput, merged, product_json, stored_user_json, user_json};
pub(super) use exit::EXIT_HELP;
pub use exit::Exit;
pub(super) use printer::CommandError;
pub(super) use shell_command::{ShellCommand, shell_word};
pub(super) use units::{count_of, grouped, printable, state_word};

/// The next step of somebody who has no drop yet.
pub(super) const FIRST_DROP_ADVICE: &str =
    "To create a drop with its products, see `sluice apply --help`.";
