//! Runs a `sluice` command that works until it is stopped, in a separate process that tests can
//! kill and restart.
//!
//! Dropping the handle kills the process. Linux also kills it when the thread that started it
//! ends. Deliberately not here: commands that end by themselves ([`super::command`]).

use std::fs::{self};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use rustix::process::Signal;

use crate::command::sluice_command;
use crate::process::TestProcess;

/// A running `sluice` command. [`kill`](Self::kill) or [`stop`](Self::stop) ends it, and
/// [`restart`](Self::restart) runs it again with the same arguments.
pub struct CommandProcess {
    arguments: Vec<String>,
    log: PathBuf,
    process: Option<TestProcess>,
}

impl CommandProcess {
    /// Starts `sluice …`. Its output is appended to `log`.
    pub fn start(arguments: &[&str], log: &Path) -> Self {
        let arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
        let mut process = Self { arguments, log: log.to_owned(), process: None };
        process.restart();
        process
    }

    /// Starts the command again, after it was killed or stopped.
    pub fn restart(&mut self) {
        let mut command = sluice_command();
        sluice_os::system().kill_with_parent(&mut command);
        command.args(&self.arguments).stdin(Stdio::null());
        self.process = Some(TestProcess::spawn_with_log(&mut command, &self.log));
    }

    /// Kills the process. Panics if it has already ended.
    pub fn kill(&mut self) {
        let mut process = self.process.take().unwrap();
        let ended = process.try_wait().unwrap();
        assert_eq!(ended, None, "{:?} ended unexpectedly:\n{}", self.arguments, self.log_output());
        process.end();
    }

    /// Sends SIGTERM and waits until the process has ended.
    pub fn stop(&mut self) {
        let mut process = self.process.take().unwrap();
        process.signal(Signal::TERM);
        let status = process.wait().unwrap();
        assert!(
            status.success(),
            "{:?} ended with {status}:\n{}",
            self.arguments,
            self.log_output()
        );
    }

    /// Everything that the command has printed.
    pub fn log_output(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }
}
