//! Reads a backup for a restore: its ledger, its secrets, its events, and the log after it.

use std::io::Read;

use sluice_client::Utc;
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::{ImageError, Ledger};
use sluice_protocol::ticket::{KeySecret, SECRET_LEN};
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
    /// checks a sealed log.
    pub fn restore(
        &mut self,
        input: &mut dyn Read,
        log: &StoredLog,
        wants_secrets: bool,
    ) -> Result<RescueReport, RescueError> {
        let mut dir = self.create_dir()?;
        let (mut reader, header) = BackupReader::start(input)?;
        let has_log = !log.files.is_empty();
        let is_sealed = !header.sealed_secrets.is_empty() && header.secrets > 0;
        let key_file = self.config.backup.key_file.as_ref();
        let key_file = key_file.filter(|_| wants_secrets && (is_sealed || has_log));
        let key =
            key_file.map(|file| BackupKey::read(file)).transpose().map_err(RescueError::Key)?;
        let has_no_key = key.is_none() && wants_secrets;
        if has_no_key && is_sealed && !has_log && !self.is_verification {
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
        let lacks_key = has_no_key && (is_sealed || !summary.is_applied);
        if lacks_key && !self.is_verification {
            return Err(without_key(backup, &summary));
        }
        let members: Vec<_> = header.members.into_iter().chain(summary.members.clone()).collect();
        let replayed = SurvivorLog::of(backup.snapshot_index, &ledger);
        let mut report =
            self.describe(&ledger, (header.cluster, header.node), &members, replayed)?;
        events.count(&ledger, &mut report);
        let mut image = ledger.freeze();
        report.secrets = match secrets {
            None if lacks_key && is_sealed => RescuedSecrets::NotChecked,
            None if image.has_placeholders() => RescuedSecrets::LeftOut,
            Some(_) if !summary.is_plain || image.take_secrets().is_empty() => {
                RescuedSecrets::Complete
            }
            _ => RescuedSecrets::Renewed,
        };
        drop(image);
        report.stored_log = has_log.then_some(summary);
        let Some(dir) = dir else { return Ok(report) };
        let mut image = mark_restored(&mut ledger, &report);
        match report.secrets {
            RescuedSecrets::Renewed => image.renew_secrets(new_secret),
            RescuedSecrets::LeftOut => image.remove_keys_and_lines(),
            RescuedSecrets::Complete | RescuedSecrets::NotChecked => {}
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
        let on_entry = &mut |len, block: Option<_>| {
            (self.progress)("reading the log", len);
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

fn new_secret() -> KeySecret {
    let mut secret = KeySecret([0; SECRET_LEN]);
    getrandom::fill(&mut secret.0).expect("the operating system has random numbers");
    secret
}

fn without_key(backup: SurvivorLog, log: &LogSummary) -> RescueError {
    RescueError::Key(format!(
        "the secrets and the log are encrypted. With the key, all comes back up to {}. Without it, \
         only the backup from {} does, and its tickets and places are void",
        Utc(log.end.time_ms),
        Utc(backup.commit_ms)
    ))
}
