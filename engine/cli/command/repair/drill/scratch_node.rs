//! The folder and the node of a drill. The restore and the node are child processes, so that they
//! can be ended at any moment before the folder is removed.
//!
//! The node has no peer port, and no request of the drill lets it look for the old nodes. It gets
//! none of the settings in the environment, which are meant for a live node.

use std::ffi::OsString;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use serde_json::Value as Json;
use sluice_access::token::AccessToken;
use sluice_launcher::{LaunchError, ServerLaunch, ServerProcess};
use sluice_server::config::setting_variables;
use tempfile::TempDir;

use crate::command::output::{CommandError, Exit};

const POLL_INTERVAL: Duration = Duration::from_millis(10);

const LOG_LINES_SHOWN: usize = 5;

/// Even the largest ledger loads in a few minutes.
const START_TIMEOUT: Duration = Duration::from_hours(1);

/// Call `restore`, and then `start`. Dropping it ends the processes, and removes the folder.
pub(super) struct ScratchNode {
    restoring: Option<Child>,
    server: Option<ServerProcess>,
    binary: PathBuf,
    folder: TempDir,
}

/// How to reach the node.
pub(super) struct ScratchAccess {
    pub(super) address: String,
    pub(super) ops: String,
    /// Other users of the machine must not read the buyers.
    pub(super) token: String,
}

impl ScratchNode {
    pub(super) fn create() -> Result<Self, CommandError> {
        let mut builder = tempfile::Builder::new();
        let folder = builder.prefix("sluice-drill-").permissions(Permissions::from_mode(0o700));
        let folder = folder.tempdir().map_err(|error| {
            CommandError::new(
                Exit::Usage,
                "usage",
                format!("cannot create a folder in TMPDIR: {error}"),
            )
        })?;
        let binary = std::env::current_exe().map_err(internal)?;
        Ok(Self { restoring: None, server: None, binary, folder })
    }

    /// Runs `sluice restore` with these arguments, and returns its output.
    pub(super) async fn restore(&mut self, arguments: &[OsString]) -> Result<Json, CommandError> {
        let mut command = Command::new(&self.binary);
        let output = self.path("restored.json");
        command.args(["restore", "--json", "--data"]).arg(self.path("data")).args(arguments);
        for name in setting_variables() {
            command.env_remove(name);
        }
        command.stdout(File::create(&output).map_err(internal)?);
        let child = self.restoring.insert(command.spawn().map_err(internal)?);
        let status = loop {
            match child.try_wait().map_err(internal)? {
                Some(status) => break status,
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        };
        let output = serde_json::from_slice(&fs::read(output).map_err(internal)?);
        let output: Json =
            output.map_err(|_| internal(format!("the restore has ended with {status}")))?;
        if status.success() { Ok(output) } else { Err(restore_error(status.code(), &output)) }
    }

    /// Starts the restored node, and waits until it serves.
    pub(super) async fn start(&mut self) -> Result<ScratchAccess, CommandError> {
        let token = AccessToken::generate();
        let accounts = self.path("accounts.toml");
        let account = format!("[drill]\nroles = ['operate']\ntokens = ['{}']\n", token.hash());
        fs::write(&accounts, account).map_err(internal)?;
        let flags = "--redis-listen off --http-listen off --disk-free-min 0 --accounts".split(' ');
        let launch = ServerLaunch {
            binary: self.binary.clone(),
            data: self.path("data"),
            log: self.path("node.log"),
            listen: ([127, 0, 0, 1], 0).into(),
            flags: flags.map(str::to_owned).chain([accounts.display().to_string()]).collect(),
            variables: Vec::new(),
        };
        let server = self.server.insert(ServerProcess::start(&launch).map_err(internal)?);
        server.wait_until_ready(START_TIMEOUT).await.map_err(|error| start_error(&error))?;
        let address = server.port_address("url").to_owned();
        let ops = server.port_address("ops").to_owned();
        Ok(ScratchAccess { address, ops, token: token.reveal().to_owned() })
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }
}

impl Drop for ScratchNode {
    /// The fields are dropped afterwards: first the server, and then the folder.
    fn drop(&mut self) {
        if let Some(child) = &mut self.restoring {
            // The process may have ended.
            let _ = (child.kill(), child.wait());
        }
    }
}

fn restore_error(code: Option<i32>, output: &Json) -> CommandError {
    let is_it = |exit: &Exit| code == Some(*exit as i32);
    let exit = [Exit::Usage, Exit::DataRefused].into_iter().find(is_it).unwrap_or(Exit::Internal);
    let message = output["message"].as_str().unwrap_or("the restore has failed");
    CommandError::new(exit, "not_restored", message).field("cause", output["error"].clone())
}

/// Quotes the log, because it is removed with the folder.
fn start_error(error: &LaunchError) -> CommandError {
    let (LaunchError::Exited { log, .. } | LaunchError::StartTimeout { log, .. }) = error else {
        return internal(error);
    };
    let log = fs::read_to_string(log).unwrap_or_else(|error| error.to_string());
    let lines: Vec<_> = log.lines().map(str::to_owned).collect();
    let message = "the restored node does not start. Its log ends with:";
    CommandError::new(Exit::DataRefused, "not_started", message)
        .with_lines(&lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..])
}

pub(super) fn internal(error: impl std::fmt::Display) -> CommandError {
    CommandError::new(Exit::Internal, "internal", format!("the drill has failed: {error}"))
}
