//! The command line program `sluice-sim`.
//!
//! `run` executes many runs. `replay` repeats one and prints its events. `shrink` searches for the
//! shortest run that still fails. `bugs` enables each known bug and measures how soon it is found.
//! Progress is printed to standard error, and results to standard output. The exit code is 1 if a
//! run failed, and 2 if the command line is invalid.

mod command;

use std::process::ExitCode;

use clap::Parser;

fn main() -> ExitCode {
    command::SimCli::parse().run()
}
