//! The exit codes of all commands. `sluice --help` prints them.

use std::process::ExitCode;

/// How a command ended. Some commands, such as `sluice status`, give the codes 0, 1 and 3 a meaning
/// of their own, which their help explains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// The command succeeded, or the answer is yes.
    Done = 0,
    /// A final refusal, such as sold out, limit reached or not open. A retry gets the same answer
    /// until the state changes.
    Refused = 1,
    /// The command line or the configuration is wrong.
    Usage = 2,
    /// No final answer. Either nothing was done or the outcome is unknown. The message says which,
    /// and how to determine the outcome.
    Unavailable = 3,
    /// The data directory cannot be used. The message says why and what to do.
    DataRefused = 4,
    /// An internal error: a bug, a hardware fault or a full disk.
    Internal = 70,
}

/// The end of `sluice --help`.
pub(crate) const EXIT_HELP: &str = "\
Exit codes:
   0  success, or the answer is yes
   1  refused: a final no, such as sold out, limit reached or not open
   2  the command line or the configuration is wrong
   3  no final answer: the message says whether anything was done
   4  the data directory cannot be used: the message says what to do
  70  internal error, or an error of the disk";

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}
