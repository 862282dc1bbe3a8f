//! Finds and runs the programs of other projects, so that no process outlives its test.

use std::ffi::OsStr;
use std::fs::{self};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, thread};

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, waitid};

use crate::process::TestProcess;
use crate::until::TIMEOUT;

/// Interval between two checks whether the server answers, or whether its processes have ended.
pub(crate) const POLL: Duration = Duration::from_millis(20);

/// The password of the user `shop` on each test server that has logins.
pub const PASSWORD: &str = "s3cret-of-the-shop";

/// A running program. Dropping it kills the process. The kernel also kills it when the thread that
/// started it ends. Each method panics if it fails.
#[derive(Debug)]
pub struct ForeignProcess {
    child: TestProcess,
    log: PathBuf,
}

impl ForeignProcess {
    /// Builds the command for [`Self::spawn`]. It needs `setpriv`, of the package util-linux.
    pub fn command(program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]).arg(program).stdin(Stdio::null());
        command
    }

    /// Starts the command, and appends its output to `log`.
    pub fn spawn(command: &mut Command, log: &Path) -> Self {
        Self { child: TestProcess::spawn_with_log(command, log), log: log.into() }
    }

    /// Waits until the condition is true. Panics with the log if the process ends before.
    pub fn wait_until(&mut self, what: &str, mut is_true: impl FnMut() -> bool) {
        // RabbitMQ needs minutes to start on an overloaded machine.
        let deadline = Instant::now() + 5 * TIMEOUT;
        while !is_true() {
            let may_wait = self.exit_code().is_none() && Instant::now() < deadline;
            assert!(may_wait, "waited in vain for {what}: {}", self.log_text());
            thread::sleep(POLL);
        }
    }

    /// `None` while the process runs, and -1 if a signal has ended it.
    pub fn exit_code(&mut self) -> Option<i32> {
        let status = self.child.try_wait().expect("the process is a child");
        status.map(|status| status.code().unwrap_or(-1))
    }

    /// Sends SIGSTOP, and waits until all threads have stopped.
    pub fn pause(&self) {
        self.child.signal(Signal::STOP);
        let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        waitid(WaitId::Pid(Pid::from_child(&self.child)), options).expect("the process is a child");
    }

    /// Continues a paused process.
    pub fn resume(&self) {
        self.child.signal(Signal::CONT);
    }

    /// Sends SIGTERM.
    pub fn terminate(&self) {
        self.child.signal(Signal::TERM);
    }

    /// Everything in the log.
    pub fn log_text(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap_or_default()).into_owned()
    }
}

/// Returns the path of a program that `.ci/run` installs in the folder `libraries` of cargo's
/// target directory. `SLUICE_TEST_LIBRARIES` names another folder. An absolute path stays as it is.
///
/// # Panics
/// If the program is missing.
pub fn installed_program(path: &str) -> PathBuf {
    let own = env::current_exe().expect("the running program has a path");
    let folders = match env::var_os("SLUICE_TEST_LIBRARIES") {
        Some(folder) => vec![PathBuf::from(folder)],
        None => own.ancestors().map(|folder| folder.join("libraries")).collect(),
    };
    let found = folders.iter().map(|folder| folder.join(path)).find(|program| program.exists());
    found.unwrap_or_else(|| panic!("{path} is missing. Run `.ci/run only machine valkey`"))
}

/// Runs a command to its end. Returns its standard output, or after a failure all its output.
pub(crate) fn output_of(command: &mut Command) -> Result<String, String> {
    let output = command.output().map_err(|error| format!("{command:?}: {error}"))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim_end_matches('\n').to_owned();
    match output.status.success() {
        true => Ok(text(&output.stdout)),
        false => Err(text(&[output.stdout, output.stderr].concat())),
    }
}

/// The processes that the main thread of this process has started.
pub fn children(pid: Pid) -> Vec<Pid> {
    let number = pid.as_raw_nonzero();
    let list =
        fs::read_to_string(format!("/proc/{number}/task/{number}/children")).unwrap_or_default();
    list.split_whitespace().filter_map(|child| Pid::from_raw(child.parse().ok()?)).collect()
}
