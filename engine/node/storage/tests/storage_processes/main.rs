//! Tests of the log in processes of their own. A process is killed while it appends, is refused
//! while another one uses the directory, or runs out of disk space.
//!
//! Each child process runs this program again with one of the tests whose names start with
//! `child_`. These tests do nothing in a normal run.

#![allow(clippy::unwrap_used, reason = "a failing helper fails the test")]

mod crashes;
mod step_size;

use std::env;
use std::path::PathBuf;

/// In a child process, this variable contains the data directory.
const DIR_VARIABLE: &str = "SLUICE_TEST_DATA_DIR";

/// The data directory, if this process is a child.
fn child_dir() -> Option<PathBuf> {
    env::var_os(DIR_VARIABLE).map(PathBuf::from)
}

/// The program and the arguments that run one test of this program. The name includes the module.
fn child_command(test: &str) -> Vec<String> {
    let binary = env::current_exe().unwrap().to_str().unwrap().to_owned();
    vec![binary, "--exact".to_owned(), test.to_owned(), "--nocapture".to_owned()]
}
