//! `sluice backup --follow`: takes backups at an interval, and stores each event in between.
//!
//! The file of a backup starts with the first event after it. The file before it continues at least
//! to that event, so an older backup and the later files have no hole either. Events are stored
//! also while a backup is taken.

use std::cell::RefCell;
use std::fs::{File, TryLockError};
use std::io;
use std::path::Path;
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::time::{Duration, Instant};

use sluice_client::{Client, ClusterId, Error, ServerAttempt, ServerFailure, Start, Tail};

use super::event_file::{EXTENSION, EventFile, start_of};
use super::file_names::{files_in, short_id};
use super::health::BackupHealth;
use super::heartbeat::BackupHeartbeat;
use super::target::{BackupTarget, delete_old};
use super::{BackupArgs, StoredBackup};
use crate::command::cluster::health_reports::report_during;
use crate::command::input::file::usage_error;
use crate::command::input::signals::stop_signal;
use crate::command::output::{CommandError, Exit, printer};
use crate::command::server_client::ServerArgs;

/// The longest wait for events, and the pause after an error. A backup starts at most this late.
const STEP_WAIT: Duration = Duration::from_millis(200);

/// The time after which a failed backup is tried again, unless the interval is shorter.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// The least time from one backup to an extra one for new secrets. It doubles with each of these,
/// so that a script with many drops cannot displace all backups of `--keep`.
const SECRETS_PAUSE_MIN: Duration = Duration::from_secs(1);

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
            let mut follower = BackupFollower::start(args, client.clone(), &health).await?;
            tokio::select! {
                error = follower.follow() => Err(error),
                () = stop => Ok(Exit::Done),
            }
        });
        report_during(&client, &|| vec![health.borrow().report(Instant::now())], following).await
    })
}

/// The file that is being written, and the position in the events.
struct EventCopy {
    file: EventFile,
    tail: Tail,
}

/// The steps from one backup to the next.
enum BackupPhase {
    /// The next backup is due at this time.
    Waiting(Instant),
    /// Another thread takes it.
    Taking(Receiver<Result<StoredBackup, CommandError>>),
    /// The old file must reach the backup.
    Stored(StoredBackup),
    /// The new file must reach this sequence of the old one, before that may be deleted.
    Switched(StoredBackup, u64),
}

struct BackupFollower<'a> {
    args: &'a BackupArgs,
    client: Client,
    cluster: ClusterId,
    /// The name of the cluster in messages, which a restore does not change.
    source: ClusterId,
    copy: Option<EventCopy>,
    heartbeat: BackupHeartbeat,
    health: &'a RefCell<BackupHealth>,
    /// Whether events are missing since the last backup, so that no heartbeat may claim them.
    has_gap: bool,
    /// When the last backup was started. `None` before the first has succeeded.
    last_start: Option<Instant>,
    /// Whether the files lack something that only a new backup can add.
    needs_backup: bool,
    secrets_pause: Duration,
    /// A catch-up causes no events, so the end of the pause needs a backup.
    is_paused: bool,
    is_cut_off: bool,
}

impl<'a> BackupFollower<'a> {
    async fn start(
        args: &'a BackupArgs,
        client: Client,
        health: &'a RefCell<BackupHealth>,
    ) -> Result<Self, CommandError> {
        let status = client.restore_status().await?;
        let cluster = client.cluster_id().ok_or(Error::Unanswered)?;
        let mut follower = Self {
            args,
            client,
            cluster,
            source: status.map_or(cluster, |status| status.origin()),
            copy: None,
            heartbeat: BackupHeartbeat::start(args, cluster),
            health,
            has_gap: false,
            last_start: None,
            needs_backup: false,
            secrets_pause: SECRETS_PAUSE_MIN,
            is_paused: status.is_some_and(|status| !status.is_selling()),
            is_cut_off: false,
        };
        follower.continue_last_file().await?;
        Ok(follower)
    }

    /// Fills the file of an earlier run with the events that it has missed.
    async fn continue_last_file(&mut self) -> Result<(), CommandError> {
        let mut files =
            files_in(&self.args.target, EXTENSION).map_err(|it| self.write_error(&it))?;
        let own = files.remove(&short_id(self.cluster)).unwrap_or_default();
        let Some(path) = own.into_iter().next_back() else { return Ok(()) };
        let (file, last) = EventFile::reopen(path).map_err(|error| self.write_error(&error))?;
        if let Some(last) = last.or_else(|| start_of(&file.path)) {
            self.copy = Some(EventCopy { file, tail: self.client.tail(Start::After(last)).await? });
        }
        Ok(())
    }

    /// Ends only with an error that an operator must correct.
    async fn follow(&mut self) -> CommandError {
        let mut phase = BackupPhase::Waiting(Instant::now());
        loop {
            phase = match self.advance(phase).await {
                Ok(next) => next,
                Err(error) => return error,
            };
            if let Err(error) = self.copy_events().await {
                return error;
            }
        }
    }

    async fn advance(&mut self, phase: BackupPhase) -> Result<BackupPhase, CommandError> {
        let copied = self.copy.as_ref().map(|copy| copy.tail.last_sequence());
        match phase {
            BackupPhase::Waiting(due) if self.needs_backup || due <= Instant::now() => {
                // From now on, events describe the catalogue. While a node runs an older release,
                // this fails, and a catch-up says what it lacks.
                let _ = self.client.record_catalogue().await;
                self.secrets_pause = SECRETS_PAUSE_MIN;
                Ok(self.start_backup())
            }
            BackupPhase::Waiting(_)
                if self.has_paused_for_secrets() && self.heartbeat.take_request_for_backup() =>
            {
                printer::report(
                    "sluice: a waiting room or a ticket key has changed, so a backup follows",
                );
                // A node without a key, or of an older release, would leave them out each time.
                self.secrets_pause = match self.heartbeat.secrets {
                    Some(_) => self.secrets_pause * 2,
                    None => Duration::MAX,
                };
                Ok(self.start_backup())
            }
            BackupPhase::Taking(result) => match result.try_recv() {
                Ok(Ok(backup)) => self.check_cluster(backup),
                Ok(Err(error)) => self.plan_retry(error),
                Err(TryRecvError::Empty) => Ok(BackupPhase::Taking(result)),
                Err(TryRecvError::Disconnected) => panic!("the thread of the backup has failed"),
            },
            BackupPhase::Stored(backup) if copied.is_none_or(|it| it >= backup.header.sequence) => {
                let file = EventFile::create(&backup.path).map_err(|it| self.write_error(&it))?;
                let tail = self.client.tail(Start::After(backup.header.sequence)).await?;
                self.copy = Some(EventCopy { file, tail });
                self.has_gap = self.needs_backup;
                if self.heartbeat.secrets.is_none() && backup.secrets.is_some() {
                    self.secrets_pause = SECRETS_PAUSE_MIN;
                }
                self.heartbeat.secrets = backup.secrets;
                Ok(BackupPhase::Switched(backup, copied.unwrap_or(0)))
            }
            BackupPhase::Switched(backup, old_end) if copied.is_none_or(|it| it >= old_end) => {
                self.finish_backup(backup)
            }
            unchanged => Ok(unchanged),
        }
    }

    fn has_paused_for_secrets(&self) -> bool {
        self.last_start.is_some_and(|start| start.elapsed() >= self.secrets_pause)
    }

    fn start_backup(&mut self) -> BackupPhase {
        self.needs_backup = false;
        self.last_start = self.last_start.map(|_| Instant::now());
        let args = self.args.clone();
        let (sender, result) = mpsc::channel();
        std::thread::spawn(move || {
            let target = BackupTarget::new(&args.target, None);
            // The receiver is gone if the command is ending.
            let _ = sender.send(target.and_then(|target| args.back_up(&target)));
        });
        BackupPhase::Taking(result)
    }

    fn check_cluster(&self, backup: StoredBackup) -> Result<BackupPhase, CommandError> {
        if backup.header.cluster == self.cluster {
            return Ok(BackupPhase::Stored(backup));
        }
        let message = format!(
            "--ops belongs to cluster {}, but --server to cluster {}: name the same cluster. \
             After a restore, start this command again",
            backup.header.cluster, self.cluster
        );
        Err(CommandError::new(Exit::Usage, "clusters", message))
    }

    /// If the first backup fails, the flags are probably wrong.
    fn plan_retry(&self, error: CommandError) -> Result<BackupPhase, CommandError> {
        if self.last_start.is_none() {
            return Err(error);
        }
        self.health.borrow_mut().record_failure();
        printer::report(&format!(
            "sluice: the backup has failed, and is retried: {}",
            error.line()
        ));
        Ok(BackupPhase::Waiting(Instant::now() + RETRY_INTERVAL.min(self.args.interval())))
    }

    fn finish_backup(&mut self, backup: StoredBackup) -> Result<BackupPhase, CommandError> {
        self.health.borrow_mut().record_success();
        let deleted = match self.args.keep {
            Some(keep) => delete_old(&backup.path, keep),
            None => Ok(0),
        };
        let deleted = deleted.unwrap_or_else(|error| {
            printer::report(&format!("sluice: {}", error.line()));
            0
        });
        let events_file = backup.path.with_extension(EXTENSION).display().to_string();
        let output = backup.output.field("deleted_backups", deleted);
        printer::print_result(Ok(output.field("events_file", events_file)), self.args.json);
        let start = *self.last_start.get_or_insert_with(Instant::now);
        Ok(BackupPhase::Waiting(start + self.args.interval()))
    }

    /// Waits briefly for events, and stores them.
    async fn copy_events(&mut self) -> Result<(), CommandError> {
        if self.copy.take_if(|copy| !copy.file.exists()).is_some() {
            self.ask_for_backup("the file of the events was deleted or moved");
        }
        if self.is_paused
            && let Ok(Some(status)) = self.client.restore_status().await
            && status.is_selling()
        {
            self.is_paused = false;
            self.ask_for_backup("the restored cluster sells again");
        }
        let Some(copy) = &mut self.copy else {
            tokio::time::sleep(STEP_WAIT).await;
            return Ok(());
        };
        let batch = match copy.tail.next_true_events(STEP_WAIT).await {
            Ok(batch) => batch,
            Err(error) => return self.wait_after(error).await,
        };
        let sequence = copy.tail.last_sequence();
        copy.file.append(&batch, self.source).map_err(|error| self.write_error(&error))?;
        if std::mem::take(&mut self.is_cut_off) {
            printer::report("sluice: the events arrive again");
        }
        if let Some((from, to)) = batch.gap {
            self.ask_for_backup(&format!("the servers no longer have the events {from} to {to}"));
        }
        if !self.has_gap {
            self.heartbeat.report(sequence);
        }
        Ok(())
    }

    fn ask_for_backup(&mut self, cause: &str) {
        printer::report(&format!("sluice: {cause}, so a new backup follows"));
        self.needs_backup = true;
        self.has_gap = true;
    }

    async fn wait_after(&mut self, error: Error) -> Result<(), CommandError> {
        let attempts = self.client.server_failures();
        let is_other =
            |it: &ServerAttempt| matches!(it.failure, ServerFailure::WrongCluster { .. });
        if let Some(attempt) = attempts.first()
            && attempts.iter().all(is_other)
        {
            let message = format!("{attempt}. After a restore, start this command again");
            return Err(CommandError::new(Exit::Usage, "clusters", message));
        }
        let error = CommandError::from(error);
        if error.exit() != Exit::Unavailable {
            return Err(error);
        }
        if !std::mem::replace(&mut self.is_cut_off, true) {
            printer::report(&format!("sluice: no events arrive; retrying: {}", error.line()));
        }
        tokio::time::sleep(STEP_WAIT).await;
        Ok(())
    }

    fn write_error(&self, error: &io::Error) -> CommandError {
        let folder = self.args.target.display();
        let message = format!("cannot store the events in {folder}: {error}");
        CommandError::new(Exit::Internal, "output", message)
    }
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
