//! `sluice backup --follow`: takes backups at an interval, and stores the log in between.

use std::cell::RefCell;
use std::fs::{File, TryLockError};
use std::path::Path;
use std::time::Instant;

use sluice_client::{Client, Error};

use super::BackupArgs;
use super::follow_log::LogFollower;
use super::health::BackupHealth;
use super::schedule::BackupSchedule;
use crate::command::cluster::health_reports::report_during;
use crate::command::input::file::usage_error;
use crate::command::input::signals::stop_signal;
use crate::command::output::{CommandError, Exit, printer};
use crate::command::server_client::ServerArgs;

/// Runs until a signal arrives.
pub(super) fn run(args: &BackupArgs) -> Exit {
    let _lock = match lock_folder(&args.target) {
        Ok(lock) => lock,
        Err(error) => return printer::print_result(Err(error), args.json),
    };
    let remote = ServerArgs::new(&args.server, args.deadline, &args.credentials, args.json);
    remote.run_lines(async |client| {
        let stop = stop_signal().map_err(|error| {
            CommandError::new(Exit::Internal, "internal", format!("cannot start: {error}"))
        })?;
        let health = RefCell::new(BackupHealth::new(args.interval()));
        let following = Box::pin(async {
            tokio::select! {
                error = follow(args, &client, &health) => error,
                () = stop => Ok(Exit::Done),
            }
        });
        report_during(&client, &|| vec![health.borrow().report(Instant::now())], following).await
    })
}

/// Ends only with an error that an operator must correct.
async fn follow(
    args: &BackupArgs,
    client: &Client,
    health: &RefCell<BackupHealth>,
) -> Result<Exit, CommandError> {
    let cluster = client.cluster_id().ok_or(Error::Unanswered)?;
    Err(LogFollower::start(BackupSchedule::new(args, cluster, health))?.follow().await)
}

/// Two commands would append to the same file.
fn lock_folder(folder: &Path) -> Result<File, CommandError> {
    let name = folder.display();
    let Some(lock) = File::open(folder).ok().filter(|_| folder.is_dir()) else {
        return Err(usage_error(format!("with --follow, {name} must be an existing folder")));
    };
    if matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
        return Err(usage_error(format!(
            "another `sluice backup --follow` writes to {name}: stop it, or name another folder"
        )));
    }
    Ok(lock)
}
