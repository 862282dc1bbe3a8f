//! `sluice backup --follow`: takes backups at an interval, and stores each change in between.

use std::cell::RefCell;
use std::fs::{File, TryLockError};
use std::path::Path;
use std::time::{Duration, Instant};

use sluice_client::{Client, Error};

use super::BackupArgs;
use super::follow_events::EventFollower;
use super::follow_log::LogFollower;
use super::health::BackupHealth;
use super::log_feed;
use super::schedule::BackupSchedule;
use crate::command::cluster::health_reports::report_during;
use crate::command::input::file::usage_error;
use crate::command::input::signals::stop_signal;
use crate::command::output::{CommandError, Exit, printer};
use crate::command::server_client::ServerArgs;

/// How often a backup that stores events asks whether the nodes send their log now.
const LOG_INQUIRY_INTERVAL: Duration = Duration::from_secs(5);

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
    let restore = client.restore_status().await?;
    let cluster = client.cluster_id().ok_or(Error::Unanswered)?;
    let schedule = || BackupSchedule::new(args, cluster, health);
    let follow_events = async || match EventFollower::start(schedule(), client, restore).await {
        Ok(mut follower) => follower.follow().await,
        Err(error) => error,
    };
    if !args.log {
        return Err(follow_events().await);
    }
    // During an upgrade, events are better than nothing.
    if let Some(why) = log_feed::refusal(args, cluster).await {
        printer::report(&format!("sluice: storing events until a node sends its log: {why}"));
        health.borrow_mut().set_lacks_log(true);
        let offered = async {
            while log_feed::refusal(args, cluster).await.is_some() {
                tokio::time::sleep(LOG_INQUIRY_INTERVAL).await;
            }
        };
        tokio::select! {
            error = follow_events() => return Err(error),
            () = offered => health.borrow_mut().set_lacks_log(false),
        }
    }
    Err(LogFollower::start(schedule())?.follow().await)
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
