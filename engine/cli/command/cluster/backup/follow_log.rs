//! Stores the log after each backup, so that a restore can repeat it.
//!
//! The log goes on while a backup is taken. Then its entries after that backup are copied into a
//! new file. So the old file reaches at least to the new one, and an older backup has no hole
//! either. After a hole, the entries wait in a file without a name for a new backup. So they do
//! after a change of the key, because a restore has only one.

use std::io;
use std::time::{Duration, Instant};

use sluice_server::metrics::services::ServiceSymptom;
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
    /// The id of the key of the entries that arrive. `None` until a node has said it.
    key_id: Option<[u8; 8]>,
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
        let last = files.map_err(|error| schedule.write_error(&error))?.pop();
        let file = last.and_then(|path| {
            let name = path.display().to_string();
            let report = |error: &_| printer::report(&format!("sluice: leaving {name}: {error}"));
            LogFile::reopen(path).inspect_err(report).ok()
        });
        Ok(Self {
            schedule,
            feed: log_feed::start(args, cluster, file.as_ref().map(|it| it.position().index)),
            file,
            key_id: None,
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
        if self.key_id.is_none() && !self.is_cut_off {
            return Ok(phase);
        }
        let is_needed = self.needs_backup && self.schedule.has_paused_for(EXTRA_BACKUP_PAUSE);
        match phase {
            BackupPhase::Waiting if is_needed || self.schedule.is_due() => {
                self.needs_backup = false;
                self.file.iter_mut().for_each(LogFile::expect_backup);
                Ok(self.schedule.start(self.key_id))
            }
            BackupPhase::Taking(result) => self.schedule.poll(result),
            BackupPhase::Stored(backup) => self.switch_to(backup),
            BackupPhase::Waiting => Ok(phase),
        }
    }

    fn switch_to(&mut self, backup: Box<StoredBackup>) -> Result<BackupPhase, CommandError> {
        let Some(file) = self.file.as_mut().filter(|_| backup.key_id.is_some()) else {
            // No node has sent a log yet. A backup is better than nothing.
            self.schedule.finish(*backup, None);
            return Ok(BackupPhase::Waiting);
        };
        if backup.key_id != self.key_id || !file.can_continue(backup.header.index) {
            // The log has begun again meanwhile. The next backup is still due, or was asked for.
            return Ok(BackupPhase::Waiting);
        }
        if backup.header.index > file.position().index {
            return Ok(BackupPhase::Stored(backup));
        }
        let next = file.continue_beside(&backup.path, &backup.header);
        *file = next.map_err(|error| self.schedule.write_error(&error))?;
        let path = backup.path.with_extension(LOG_EXTENSION);
        self.schedule.finish(*backup, Some(&path));
        Ok(BackupPhase::Waiting)
    }

    /// Waits briefly for entries, and stores them.
    async fn copy_entries(&mut self) -> Result<(), CommandError> {
        let mut items = Vec::new();
        let received = self.feed.recv_many(&mut items, QUEUED_ITEMS_MAX);
        let count = tokio::time::timeout(STEP_WAIT, received).await;
        assert!(count != Ok(0), "the thread of the feed has failed");
        let result = items.into_iter().try_for_each(|item| self.take(item));
        self.sync().map_err(|error| self.schedule.write_error(&error))?;
        let mut health = self.schedule.health.borrow_mut();
        health.set(ServiceSymptom::LogStalls, self.last_record.elapsed() >= STALL_MAX);
        health.set(ServiceSymptom::NoLog, !self.file.as_ref().is_some_and(LogFile::has_name));
        health.set(ServiceSymptom::KeysDiffer, self.heartbeat.has_found_other_key());
        result
    }

    fn take(&mut self, item: FeedItem) -> Result<(), CommandError> {
        match item {
            FeedItem::Start(after) => {
                let first = self.file.as_ref().map(|old| old.position().index + 1);
                self.begin_after(after).map_err(|it| self.schedule.write_error(&it))?;
                if let Some(first) = first {
                    let cause = format!("the nodes no longer have the entries from {first} on");
                    self.ask_for_backup(&cause);
                }
                self.needs_backup = true;
            }
            FeedItem::Record(record) => {
                self.store(&record).map_err(|it| self.schedule.write_error(&it))?;
            }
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
        self.file.replace(next).map_or(Ok(()), |mut old| old.sync())
    }

    fn store(&mut self, record: &LogRecord) -> io::Result<()> {
        if let LogRecord::Source(source) = record {
            self.key_id = Some(source.key_id);
            let file = self.file.as_ref().expect("a feed begins with its start");
            if file.key_id().is_some_and(|id| id != source.key_id) {
                self.begin_after(file.position().index)?;
                self.ask_for_backup("the log has another key now");
            }
        }
        self.file.as_mut().expect("a feed begins with its start").push(record);
        self.last_record = Instant::now();
        if std::mem::take(&mut self.is_cut_off) {
            printer::report("sluice: the log arrives again");
        }
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        let Some(file) = &mut self.file else { return Ok(()) };
        file.sync()?;
        if file.has_name() {
            self.heartbeat.report(file.position(), file.key_id());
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
