//! Stores the log after each backup, so that a restore can repeat it.
//!
//! The log goes on while a backup is taken. Then its entries after that backup are copied into a
//! new file. So the old file reaches at least to the new one, and an older backup has no hole
//! either. After a hole, the entries wait in a file without a name for a new backup.

use std::io;
use std::time::{Duration, Instant};

use sluice_storage::rescue::log_file::LogRecord;
use tokio::sync::mpsc;

use super::StoredBackup;
use super::file_names::LOG_EXTENSION;
use super::heartbeat::BackupHeartbeat;
use super::log_feed::{self, FeedItem, QUEUED_ITEMS_MAX};
use super::log_file::{LogFile, files_of};
use super::schedule::{BackupPhase, BackupSchedule, STEP_WAIT};
use crate::command::output::{CommandError, printer};

/// Without any record for this long, the backup reports a problem. It outlasts an election.
const STALL_MAX: Duration = Duration::from_secs(10);

/// The least time from one backup to an extra one, so that these cannot soon displace all others.
const EXTRA_BACKUP_PAUSE: Duration = Duration::from_secs(2);

pub(super) struct LogFollower<'a> {
    schedule: BackupSchedule<'a>,
    feed: mpsc::Receiver<FeedItem>,
    /// `None` until a node has answered.
    file: Option<LogFile>,
    heartbeat: BackupHeartbeat,
    /// Whether the log cannot be applied to the last backup.
    needs_backup: bool,
    last_record: Instant,
    is_cut_off: bool,
}

impl<'a> LogFollower<'a> {
    /// Continues the file of an earlier run, if there is one.
    pub(super) fn start(schedule: BackupSchedule<'a>) -> Result<Self, CommandError> {
        let BackupSchedule { args, cluster, .. } = schedule;
        let files = files_of(&args.target, cluster);
        let last = files.map_err(|error| schedule.write_error("the log", &error))?.pop();
        let file = last.and_then(|path| {
            let name = path.display().to_string();
            let report = |error: &_| printer::report(&format!("sluice: leaving {name}: {error}"));
            LogFile::reopen(path).inspect_err(report).ok()
        });
        Ok(Self {
            schedule,
            feed: log_feed::start(args, cluster, file.as_ref().map(|it| it.position().index)),
            file,
            heartbeat: BackupHeartbeat::start(args, cluster),
            needs_backup: false,
            last_record: Instant::now(),
            is_cut_off: false,
        })
    }

    /// Ends only with an error that an operator must correct.
    pub(super) async fn follow(&mut self) -> CommandError {
        let mut phase = BackupPhase::Waiting;
        loop {
            phase = match self.copy_entries().await.and_then(|()| self.advance(phase)) {
                Ok(next) => next,
                Err(error) => return error,
            };
        }
    }

    fn advance(&mut self, phase: BackupPhase) -> Result<BackupPhase, CommandError> {
        let Some(file) = &mut self.file else { return Ok(phase) };
        let is_needed = self.needs_backup && self.schedule.has_paused_for(EXTRA_BACKUP_PAUSE);
        match phase {
            BackupPhase::Waiting if is_needed || self.schedule.is_due() => {
                self.needs_backup = false;
                file.expect_backup();
                Ok(self.schedule.start(true))
            }
            BackupPhase::Taking(result) => self.schedule.poll(result),
            BackupPhase::Stored(backup) if backup.header.index <= file.position().index => {
                self.switch_to(*backup)
            }
            unchanged => Ok(unchanged),
        }
    }

    fn switch_to(&mut self, backup: StoredBackup) -> Result<BackupPhase, CommandError> {
        let file = self.file.as_mut().expect("the log has reached the backup");
        if !file.can_continue(backup.header.index) {
            // The log has begun again meanwhile. The next backup is still due, or was asked for.
            return Ok(BackupPhase::Waiting);
        }
        let next = file.continue_beside(&backup.path, &backup.header);
        *file = next.map_err(|error| self.schedule.write_error("the log", &error))?;
        self.schedule.finish(backup, "log_file", LOG_EXTENSION);
        Ok(BackupPhase::Waiting)
    }

    /// Waits briefly for entries, and stores them.
    async fn copy_entries(&mut self) -> Result<(), CommandError> {
        let mut items = Vec::new();
        let received = self.feed.recv_many(&mut items, QUEUED_ITEMS_MAX);
        let count = tokio::time::timeout(STEP_WAIT, received).await;
        assert!(count != Ok(0), "the thread of the feed has failed");
        let result = items.into_iter().try_for_each(|item| self.take(item));
        self.sync().map_err(|error| self.schedule.write_error("the log", &error))?;
        let stalls = self.last_record.elapsed() >= STALL_MAX;
        self.schedule.health.borrow_mut().set_log_stalls(stalls);
        result
    }

    fn take(&mut self, item: FeedItem) -> Result<(), CommandError> {
        match item {
            FeedItem::Start(after) => {
                self.begin_after(after).map_err(|it| self.schedule.write_error("the log", &it))?;
            }
            FeedItem::Record(record) => self.store(&record),
            FeedItem::Trouble(error) => {
                if !std::mem::replace(&mut self.is_cut_off, true) {
                    printer::report(&format!("sluice: no log arrives; retrying: {}", error.line()));
                }
            }
            FeedItem::End(error) => return Err(error),
        }
        Ok(())
    }

    fn begin_after(&mut self, index: u64) -> io::Result<()> {
        let BackupSchedule { args, cluster, .. } = self.schedule;
        let next = LogFile::unnamed(&args.target, cluster, index)?;
        if let Some(mut old) = self.file.replace(next) {
            old.sync()?;
            let first = old.position().index + 1;
            self.ask_for_backup(&format!("the nodes no longer have the entries from {first} on"));
        }
        Ok(())
    }

    fn store(&mut self, record: &LogRecord) {
        let file = self.file.as_mut().expect("a feed begins with its start");
        let key_id = file.key_id();
        file.push(record);
        if key_id.is_some() && key_id != file.key_id() {
            self.ask_for_backup("the log is sealed with another key now");
        }
        self.last_record = Instant::now();
        if std::mem::take(&mut self.is_cut_off) {
            printer::report("sluice: the log arrives again");
        }
    }

    fn sync(&mut self) -> io::Result<()> {
        let Some(file) = &mut self.file else { return Ok(()) };
        file.sync()?;
        if file.has_name() {
            self.heartbeat.report(file.position().sequence, Some(file.position().index));
        } else if file.forget_name() {
            self.ask_for_backup("the file of the log was deleted or moved");
        }
        Ok(())
    }

    fn ask_for_backup(&mut self, cause: &str) {
        printer::report(&format!("sluice: {cause}, so a new backup follows"));
        self.needs_backup = true;
    }
}
