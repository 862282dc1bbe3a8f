//! Runs a `sluice` command that works until it is stopped, in a separate process that tests can
//! kill and restart.
//!
//! Dropping the handle kills the process. Linux also kills it when the thread that started it
//! ends. Deliberately not here: commands that end by themselves ([`super::command`]).

use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::command::sluice_binary;

/// A running `sluice` command. [`kill`](Self::kill) or [`stop`](Self::stop) ends it, and
/// [`restart`](Self::restart) runs it again with the same arguments.
pub struct CommandProcess {
    arguments: Vec<String>,
    log: PathBuf,
    process: Option<Child>,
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
        let log_file = || OpenOptions::new().create(true).append(true).open(&self.log).unwrap();
        let mut command = Command::new(sluice_binary());
        sluice_os::system().kill_with_parent(&mut command);
        command.args(&self.arguments).stdin(Stdio::null()).stdout(log_file()).stderr(log_file());
        self.process = Some(command.spawn().unwrap());
    }

    /// Kills the process. Panics if it has already ended.
    pub fn kill(&mut self) {
        let mut process = self.process.take().unwrap();
        let ended = process.try_wait().unwrap();
        assert_eq!(ended, None, "{:?} ended unexpectedly:\n{}", self.arguments, self.log_output());
        process.kill().unwrap();
        process.wait().unwrap();
    }

    /// Sends SIGTERM and waits until the process has ended.
    pub fn stop(&mut self) {
        let mut process = self.process.take().unwrap();
        kill_process(Pid::from_child(&process), Signal::TERM).unwrap();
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

impl Drop for CommandProcess {
    fn drop(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}
