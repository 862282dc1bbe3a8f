//! Reads a backup for a restore: its ledger, its secrets, its events, and the log after it.

use std::io::Read;

use sluice_client::Utc;
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::{ImageError, Ledger};
use sluice_storage::recovery::on_two_threads;
use sluice_storage::rescue::backup_file::{BackupHeader, BackupReader, BackupRecord};
use sluice_storage::rescue::survivor::SurvivorLog;

use super::log_replay::{LogFault, LogReplay, LogSummary, ReplayStop, StoredLog};
use super::restore::{
    Rescue, RescueError, RescueReport, RescuedSecrets, StoredEvents, mark_restored, random,
};
use crate::backup_key::BackupKey;

const MISMATCH: ImageError = ImageError::Damaged("it does not match the header of the backup");

impl Rescue<'_> {
    /// Reads a backup, and applies its log. Without `wants_secrets`, it needs no key, and only
    /// checks that log.
    pub fn restore(
        &mut self,
        input: &mut dyn Read,
        log: &StoredLog,
        wants_secrets: bool,
    ) -> Result<RescueReport, RescueError> {
        let mut dir = self.create_dir()?;
        let (mut reader, header) = BackupReader::start(input)?;
        let has_log = !log.files.is_empty();
        let is_sealed = has_log || !header.sealed_secrets.is_empty() && header.secrets > 0;
        let key_file = self.config.backup.key_file.as_ref().filter(|_| wants_secrets && is_sealed);
        let key =
            key_file.map(|file| BackupKey::read(file)).transpose().map_err(RescueError::Key)?;
        let lacks_key = key.is_none() && wants_secrets && is_sealed;
        if lacks_key && !has_log && !self.is_verification {
            return Err(RescueError::Key("the secrets in the backup are encrypted".into()));
        }
        let secrets = self.open_secrets(&header, key.as_ref())?;
        let mut sections = Vec::new();
        let mut record = reader.read()?;
        while let Some(BackupRecord::Section(section)) = record {
            (self.progress)("reading the ledger", section.len() as u64);
            sections.push(section);
            record = reader.read()?;
        }
        let mut ledger = self.load(sections, &header, secrets.as_deref())?;
        let backup = SurvivorLog::of(ledger.index(), &ledger);
        let mut events = StoredEvents::after(header.events_after, dir.as_mut())?;
        while let Some(BackupRecord::Events(block)) = record {
            (self.progress)("reading events", block.byte_len() as u64);
            events.append(&block)?;
            record = reader.read()?;
        }
        // With other secrets than it had, the ledger would make other draws.
        let log_key = key.as_ref().filter(|_| secrets.is_some());
        let summary = self.replay(&header, log, log_key, &mut ledger, &mut events)?;
        if lacks_key && !self.is_verification {
            return Err(without_key(backup, &summary));
        }
        let members: Vec<_> = header.members.into_iter().chain(summary.members.clone()).collect();
        let replayed = SurvivorLog::of(backup.snapshot_index, &ledger);
        let mut report =
            self.describe(&ledger, (header.cluster, header.node), &members, replayed)?;
        events.count(&ledger, &mut report);
        report.stored_log = has_log.then_some(summary);
        report.secrets = match secrets {
            Some(_) => RescuedSecrets::Complete,
            None if lacks_key && !header.sealed_secrets.is_empty() => RescuedSecrets::NotChecked,
            None => RescuedSecrets::LeftOut,
        };
        let Some(dir) = dir else { return Ok(report) };
        let mut image = mark_restored(&mut ledger, &report);
        if secrets.is_none() {
            image.remove_keys_and_lines();
        }
        self.complete(dir, image, report)
    }

    /// `None` if the ledger must do without its secrets.
    fn open_secrets(
        &self,
        header: &BackupHeader,
        key: Option<&BackupKey>,
    ) -> Result<Option<Vec<u8>>, RescueError> {
        match key.zip(self.config.backup.key_file.as_ref()) {
            _ if header.secrets == 0 => Ok(Some(Vec::new())),
            Some((key, file)) if !header.sealed_secrets.is_empty() => {
                let wrong = || format!("{} is not the key of this backup", file.display());
                let secrets = key.open(&header.sealed_secrets, &[]).ok_or_else(wrong);
                secrets.map(Some).map_err(RescueError::Key)
            }
            _ => Ok(None),
        }
    }

    /// Only an image can take the secrets, so a ledger that has any is loaded twice.
    fn load(
        &mut self,
        sections: Vec<Vec<u8>>,
        header: &BackupHeader,
        secrets: Option<&[u8]>,
    ) -> Result<Ledger, ImageError> {
        let mut ledger = self.load_sections("checking the ledger", sections)?;
        if ledger.sequence() != header.sequence {
            return Err(MISMATCH);
        }
        let Some(secrets) = secrets.filter(|secrets| !secrets.is_empty()) else {
            return Ok(ledger);
        };
        let mut image = ledger.freeze();
        drop(ledger);
        if !image.put_secrets(secrets) {
            return Err(MISMATCH);
        }
        self.load_sections("adding its secrets", image.sections().collect())
    }

    #[expect(clippy::needless_pass_by_value, reason = "it frees the image before the next is made")]
    fn load_sections(
        &mut self,
        step: &'static str,
        sections: Vec<Vec<u8>>,
    ) -> Result<Ledger, ImageError> {
        let parts = sections.iter().map(Vec::as_slice);
        let parts = parts.inspect(|section| (self.progress)(step, section.len() as u64));
        Ledger::from_sections_with(parts, 0, HashKey::new(random()), on_two_threads)
    }

    fn replay(
        &mut self,
        header: &BackupHeader,
        log: &StoredLog,
        key: Option<&BackupKey>,
        ledger: &mut Ledger,
        events: &mut StoredEvents<'_>,
    ) -> Result<LogSummary, RescueError> {
        if log.before.is_some_and(|index| index <= ledger.index()) {
            return Err(RescueError::EntryApplied(ledger.index()));
        }
        let first = ledger.index() + 1;
        let step = if key.is_some() { "applying the log" } else { "checking the log" };
        let on_entry = &mut |len, block: Option<_>| {
            (self.progress)(step, len);
            block.map_or(Ok(()), |block| events.append(&block))
        };
        let replay = LogReplay { cluster: header.cluster, ledger, key, on_entry };
        replay.run(log).map_err(|stop| match stop {
            ReplayStop::Storage(error) => error.into(),
            ReplayStop::Log(error) => match error.fault {
                LogFault::OtherKey(index) if index == first && header.secrets == 0 => {
                    RescueError::Key(format!("{} needs another key", error.file.display()))
                }
                _ => error.into(),
            },
        })
    }
}

fn without_key(backup: SurvivorLog, log: &LogSummary) -> RescueError {
    RescueError::Key(format!(
        "the secrets and the log are encrypted. With the key, all comes back up to {}. Without it, \
         only the backup from {} does, and none of its tickets and waiting rooms",
        Utc(log.end.time_ms),
        Utc(backup.commit_ms)
    ))
}
