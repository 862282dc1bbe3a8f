//! Stores each event after a backup, for a catch-up with `--messages`.
//!
//! The file of a backup starts with the first event after it. The file before it continues at least
//! to that event, so an older backup and the later files have no hole either.

use std::io;
use std::time::Duration;

use sluice_client::{
    Client, ClusterId, Error, RestoreStatus, ServerAttempt, ServerFailure, Start, Tail,
};

use super::StoredBackup;
use super::event_file::{EventFile, start_of};
use super::file_names::{EVENTS_EXTENSION, files_in, short_id};
use super::heartbeat::BackupHeartbeat;
use super::schedule::{BackupPhase, BackupSchedule, STEP_WAIT};
use crate::command::output::{CommandError, Exit, printer};

/// The least time from one backup to an extra one for new secrets. It doubles with each of these,
/// so that a script with many drops cannot displace all backups of `--keep`.
const SECRETS_PAUSE_MIN: Duration = Duration::from_secs(1);

/// The file that is being written, and the position in the events.
struct EventCopy {
    file: EventFile,
    tail: Tail,
}

pub(super) struct EventFollower<'a> {
    schedule: BackupSchedule<'a>,
    client: Client,
    /// The name of the cluster in messages, which a restore does not change.
    source: ClusterId,
    copy: Option<EventCopy>,
    heartbeat: BackupHeartbeat,
    /// The last backup, until its file has reached this sequence of the old one. Only then may the
    /// old one be deleted.
    switched: Option<(StoredBackup, u64)>,
    /// Whether events are missing since the last backup, so that no heartbeat may claim them.
    has_gap: bool,
    /// Whether the files lack something that only a new backup can add.
    needs_backup: bool,
    secrets_pause: Duration,
    /// A catch-up causes no events, so the end of the pause needs a backup.
    is_paused: bool,
    is_cut_off: bool,
}

impl<'a> EventFollower<'a> {
    pub(super) async fn start(
        schedule: BackupSchedule<'a>,
        client: &Client,
        status: Option<RestoreStatus>,
    ) -> Result<Self, CommandError> {
        let BackupSchedule { args, cluster, .. } = schedule;
        let mut follower = Self {
            schedule,
            client: client.clone(),
            switched: None,
            source: status.map_or(cluster, |status| status.origin()),
            copy: None,
            heartbeat: BackupHeartbeat::start(args, cluster),
            has_gap: false,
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
        let mut files = files_in(&self.schedule.args.target, EVENTS_EXTENSION)
            .map_err(|it| self.write_error(&it))?;
        let own = files.remove(&short_id(self.schedule.cluster)).unwrap_or_default();
        let Some(path) = own.into_iter().next_back() else { return Ok(()) };
        let (file, last) = EventFile::reopen(path).map_err(|error| self.write_error(&error))?;
        if let Some(last) = last.or_else(|| start_of(&file.path)) {
            self.copy = Some(EventCopy { file, tail: self.client.tail(Start::After(last)).await? });
        }
        Ok(())
    }

    /// Ends only with an error that an operator must correct.
    pub(super) async fn follow(&mut self) -> CommandError {
        let mut phase = BackupPhase::Waiting;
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
        if let Some((backup, _)) =
            self.switched.take_if(|(_, end)| copied.is_none_or(|it| it >= *end))
        {
            self.schedule.finish(backup, "events_file", EVENTS_EXTENSION);
        }
        match phase {
            BackupPhase::Waiting if self.switched.is_some() => Ok(phase),
            BackupPhase::Waiting if self.needs_backup || self.schedule.is_due() => {
                // From now on, events describe the catalogue. If this fails, a catch-up says what
                // it lacks.
                let _ = self.client.record_catalogue().await;
                self.secrets_pause = SECRETS_PAUSE_MIN;
                Ok(self.start_backup())
            }
            BackupPhase::Waiting
                if self.schedule.has_paused_for(self.secrets_pause)
                    && self.heartbeat.take_request_for_backup() =>
            {
                printer::report(
                    "sluice: a waiting room or a ticket key has changed, so a backup follows",
                );
                // A node without a key would leave them out each time.
                self.secrets_pause = match self.heartbeat.secrets {
                    Some(_) => self.secrets_pause * 2,
                    None => Duration::MAX,
                };
                Ok(self.start_backup())
            }
            BackupPhase::Taking(result) => self.schedule.poll(result),
            BackupPhase::Stored(backup) if copied.is_none_or(|it| it >= backup.header.sequence) => {
                let file = EventFile::create(&backup.path).map_err(|it| self.write_error(&it))?;
                let tail = self.client.tail(Start::After(backup.header.sequence)).await?;
                self.copy = Some(EventCopy { file, tail });
                self.has_gap = self.needs_backup;
                if self.heartbeat.secrets.is_none() && backup.secrets.is_some() {
                    self.secrets_pause = SECRETS_PAUSE_MIN;
                }
                self.heartbeat.secrets = backup.secrets;
                self.switched = Some((*backup, copied.unwrap_or(0)));
                Ok(BackupPhase::Waiting)
            }
            unchanged => Ok(unchanged),
        }
    }

    fn start_backup(&mut self) -> BackupPhase {
        self.needs_backup = false;
        self.schedule.start(false)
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
        let batch = match copy.tail.next(STEP_WAIT).await {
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
            self.heartbeat.report(sequence, None);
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
        self.schedule.write_error("the events", error)
    }
}
