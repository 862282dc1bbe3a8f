//! Starts the real server on a disk image and compares its state with the expected one.
//!
//! Deliberately not here: how the images are made.

use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;
use std::{env, thread};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use sluice_client::Client;
use sluice_storage::wal::Backend;
use sluice_testkit::command::sluice_command;
use sluice_testkit::harness::run;

use super::oracle::Oracle;

/// Timeout for a server that hangs. It is far longer than any start or answer takes.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Exit code of a server that refuses its data directory.
const REFUSED: i32 = 4;

/// Flags of the recorded server and of the recovering ones, in addition to the log backend.
pub const FLAGS: &[&str] = &[
    "--disk-free-min",
    "0",
    // With io_uring, the bytes of requests and answers pass through no system call, so strace could
    // not show them.
    "--io",
    "epoll",
    "--net-threads",
    "1",
    "--records-expected",
    "1000",
    "--snapshot-every-bytes",
    "1MiB",
    "--log-filter",
    "error",
];

/// The log backend under test: SLUICE_TEST_BACKEND, or the server's default.
pub fn backend() -> Backend {
    env::var("SLUICE_TEST_BACKEND").map_or(Backend::DEFAULT, |name| name.parse().unwrap())
}

/// The file with the newest log entries. The tests that damage the log or ignore its syncs need
/// this name.
pub fn log_file() -> &'static str {
    match backend() {
        Backend::Sled => "wal/db",
        // A run is so short that it writes only one segment.
        Backend::Segments => "segments/0000000000000001.segment",
    }
}
pub const SYNC_MARK: &str = "wal.mark";

/// The data directory within a tree.
pub const DATA: &str = "data";

/// Result of starting a server on an image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecoveryResult {
    Recovered,
    /// The server refused to serve and gave a reason.
    Refused(String),
    /// Data was lost or wrong, or the server neither served nor gave a reason.
    Failed(String),
}

/// Adds the arguments of `sluice serve` to a command that starts the real binary.
pub fn serve(mut command: Command, tree: &Path) -> Command {
    command
        .args([
            "serve",
            "--json",
            "--listen",
            "127.0.0.1:0",
            "--ops-listen",
            "127.0.0.1:0",
            "--data",
        ])
        .arg(tree.join(DATA))
        .args(FLAGS)
        // A disk image can be minutes old, so the server sees an outage when it starts. With these
        // flags, it neither waits for its clock nor starts a grace period.
        .args(["--clock-sync-wait", "0s", "--outage-grace", "0s"])
        .args(["--log-backend", backend().name()])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command
}

/// Starts the server on the tree below `path` and compares its state with the oracle.
pub fn check_recovery(path: &Path, oracle: &Oracle, more_flags: &[&str]) -> RecoveryResult {
    let mut server = serve(sluice_command(), path).args(more_flags).spawn().unwrap();
    let timeout = ProcessTimeout::start(&server);
    let result = match wait_for_address(&mut server) {
        Some(address) => match compare(&address, oracle) {
            Ok(()) => RecoveryResult::Recovered,
            Err(error) => {
                let _ = server.kill();
                RecoveryResult::Failed(format!("{error}\n{}", stderr_text(&mut server)))
            }
        },
        None => {
            let code = server.wait().unwrap().code();
            let stderr = stderr_text(&mut server);
            match code {
                Some(REFUSED) if stderr.contains("sluice: ") => RecoveryResult::Refused(stderr),
                _ => RecoveryResult::Failed(format!(
                    "neither served nor refused: code {code:?}: {stderr:?}"
                )),
            }
        }
    };
    let _ = server.kill();
    let _ = server.wait();
    if timeout.ended_in_time() {
        result
    } else {
        RecoveryResult::Failed("the server hangs".to_owned())
    }
}

fn compare(address: &str, oracle: &Oracle) -> Result<(), String> {
    run(async {
        let client = Client::builder().connections(1).deadline(TIMEOUT).connect(address).await;
        oracle.check(&client.map_err(|error| error.to_string())?).await
    })
}

/// Waits until the server serves and returns its address, or `None` if it ends before.
pub fn wait_for_address(server: &mut Child) -> Option<String> {
    let mut line = String::new();
    BufReader::new(server.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
    let fields: Value = serde_json::from_str(&line).ok()?;
    Some(fields["url"].as_str().unwrap().trim_start_matches("sluice://").to_owned())
}

fn stderr_text(server: &mut Child) -> String {
    let mut bytes = Vec::new();
    server.stderr.take().unwrap().read_to_end(&mut bytes).unwrap();
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Kills a process that runs longer than [`TIMEOUT`].
struct ProcessTimeout(mpsc::Sender<()>, thread::JoinHandle<bool>);

impl ProcessTimeout {
    fn start(child: &Child) -> Self {
        let pid = Pid::from_child(child);
        let (sender, receiver) = mpsc::channel();
        let guard = thread::spawn(move || {
            let hangs = receiver.recv_timeout(TIMEOUT) == Err(mpsc::RecvTimeoutError::Timeout);
            if hangs {
                let _ = kill_process(pid, Signal::KILL);
            }
            !hangs
        });
        Self(sender, guard)
    }

    fn ended_in_time(self) -> bool {
        drop(self.0);
        self.1.join().unwrap()
    }
}
