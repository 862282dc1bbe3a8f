//! The `sluice` binary: parses the arguments, runs the command, and returns its exit code.

use std::process::ExitCode;

use sluice_storage::wal::guard;

use sluice_engine::command::SluiceCli;

fn main() -> ExitCode {
    guard::install_abort_hook();
    sluice_rehearsal::work_if_asked();
    SluiceCli::main().into()
}
