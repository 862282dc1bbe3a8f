//! When `sluice backup --follow` takes its backups. Another thread takes each, so that the changes
//! are stored meanwhile.

use std::cell::RefCell;
use std::io;
use std::path::Path;
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::time::{Duration, Instant};

use sluice_client::ClusterId;

use super::health::BackupHealth;
use super::target::{BackupTarget, delete_old};
use super::{BackupArgs, StoredBackup};
use crate::command::output::{CommandError, Exit, printer};

/// The longest wait for changes, and the pause after an error. A backup starts at most this late.
pub(super) const STEP_WAIT: Duration = Duration::from_millis(200);

/// The time after which a failed backup is tried again, unless the interval is shorter.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// For each backup, call `start`, then `poll` until it has ended, and `finish` if it was stored.
pub(super) struct BackupSchedule<'a> {
    pub(super) args: &'a BackupArgs,
    pub(super) cluster: ClusterId,
    pub(super) health: &'a RefCell<BackupHealth>,
    /// When the next backup is due.
    due: Instant,
    /// When the last backup was started. `None` before the first has succeeded.
    last_start: Option<Instant>,
}

/// The steps from one backup to the next.
pub(super) enum BackupPhase {
    Waiting,
    /// Another thread takes it.
    Taking(Receiver<Result<StoredBackup, CommandError>>),
    /// The old file of the log must reach the backup.
    Stored(Box<StoredBackup>),
}

impl<'a> BackupSchedule<'a> {
    /// The first backup is due at once.
    pub(super) fn new(
        args: &'a BackupArgs,
        cluster: ClusterId,
        health: &'a RefCell<BackupHealth>,
    ) -> Self {
        Self { args, cluster, health, due: Instant::now(), last_start: None }
    }

    pub(super) fn is_due(&self) -> bool {
        self.due <= Instant::now()
    }

    /// Whether a backup has succeeded, and none has started within this time.
    pub(super) fn has_paused_for(&self, pause: Duration) -> bool {
        self.last_start.is_some_and(|start| start.elapsed() >= pause)
    }

    /// The backup must have the key of the log that will follow it.
    pub(super) fn start(&mut self, key_id: Option<[u8; 8]>) -> BackupPhase {
        self.last_start = self.last_start.map(|_| Instant::now());
        let args = self.args.clone();
        let (sender, result) = mpsc::channel();
        std::thread::spawn(move || {
            let target = BackupTarget::new(&args.target, None);
            // The receiver is gone if the command is ending.
            let _ = sender.send(target.and_then(|target| args.back_up(&target, key_id)));
        });
        BackupPhase::Taking(result)
    }

    pub(super) fn poll(
        &mut self,
        result: Receiver<Result<StoredBackup, CommandError>>,
    ) -> Result<BackupPhase, CommandError> {
        match result.try_recv() {
            Ok(Ok(backup)) => self.check_cluster(backup),
            Ok(Err(error)) => self.plan_retry(error),
            Err(TryRecvError::Empty) => Ok(BackupPhase::Taking(result)),
            Err(TryRecvError::Disconnected) => panic!("the thread of the backup has failed"),
        }
    }

    /// Deletes old backups, and prints the result.
    pub(super) fn finish(&mut self, backup: StoredBackup, log_file: Option<&Path>) {
        self.health.borrow_mut().record_success();
        let deleted = match self.args.keep {
            Some(keep) => delete_old(&backup.path, keep),
            None => Ok(0),
        };
        let deleted = deleted.unwrap_or_else(|error| {
            printer::report(&format!("sluice: {}", error.line()));
            0
        });
        let log_file = log_file.map(|path| path.display().to_string());
        let output = backup.output.field("deleted_backups", deleted);
        printer::print_result(Ok(output.field("log_file", log_file)), self.args.json);
        self.due = *self.last_start.get_or_insert_with(Instant::now) + self.args.interval();
    }

    /// If the first backup fails, the flags are probably wrong.
    fn plan_retry(&mut self, error: CommandError) -> Result<BackupPhase, CommandError> {
        if self.last_start.is_none() {
            return Err(error);
        }
        self.health.borrow_mut().record_failure();
        printer::report(&format!(
            "sluice: the backup has failed, and is retried: {}",
            error.line()
        ));
        self.due = Instant::now() + RETRY_INTERVAL.min(self.args.interval());
        Ok(BackupPhase::Waiting)
    }

    pub(super) fn write_error(&self, error: &io::Error) -> CommandError {
        let message = format!("cannot store the log in {}: {error}", self.args.target.display());
        CommandError::new(Exit::Internal, "output", message)
    }

    fn check_cluster(&self, backup: StoredBackup) -> Result<BackupPhase, CommandError> {
        if backup.header.cluster == self.cluster {
            return Ok(BackupPhase::Stored(Box::new(backup)));
        }
        let message = format!(
            "--ops belongs to cluster {}, but --server to cluster {}: name the same cluster. \
             After a restore, start this command again",
            backup.header.cluster, self.cluster
        );
        Err(CommandError::new(Exit::Usage, "clusters", message))
    }
}
