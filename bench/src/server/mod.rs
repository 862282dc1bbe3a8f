//! Starts servers for a measurement, each on a free port and with an empty data folder, and stops
//! them afterwards.
//!
//! Deliberately not here: the requests that are sent to them.

pub mod cluster;
pub(crate) mod prepared;
pub mod redis;
pub mod sluice;

use std::io::Read;
use std::process::Child;

use rustix::process::{Pid, Signal, kill_process};

/// A child process that is stopped when this value is dropped.
#[derive(Debug)]
pub(crate) struct OwnedChild(pub(crate) Child);

impl OwnedChild {
    /// Kills the process, and returns its output to standard error.
    fn kill_and_read_stderr(&mut self) -> String {
        // Killing fails only if the process has already ended.
        let _ = self.0.kill();
        let mut stderr_text = String::new();
        if let Some(stderr) = &mut self.0.stderr {
            // Output that cannot be read is treated as empty.
            let _ = stderr.read_to_string(&mut stderr_text);
        }
        stderr_text.trim().to_owned()
    }
}

impl Drop for OwnedChild {
    /// Sends SIGTERM, and waits for the process to end. A server that is still shutting down
    /// would disturb the next measurement.
    fn drop(&mut self) {
        // Both calls fail only if the process has already ended.
        let _ = kill_process(Pid::from_child(&self.0), Signal::TERM);
        let _ = self.0.wait();
    }
}
