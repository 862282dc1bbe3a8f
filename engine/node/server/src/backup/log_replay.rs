//! Applies the stored log to the ledger of a backup. Each entry has its own time, so all comes back
//! as it was, whichever feature it belongs to.
//!
//! The files overlap, because the log goes on while a backup is taken. Only the end of a file may
//! be incomplete. Any other fault stops the restore: the operator decides whether to give up the
//! rest.

use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use sluice_client::Utc;
use sluice_core::ledger::Ledger;
use sluice_core::stream::EventBlock;
use sluice_protocol::ClusterId;
use sluice_storage::recovery::StorageError;
use sluice_storage::rescue::backup_file::BackupMembers;
use sluice_storage::rescue::log_file::{
    LogFileError, LogHeader, LogPosition, LogReader, LogRecord, NO_KEY,
};
use sluice_storage::rescue::survivor::{self, SurvivorError};
use thiserror::Error;

use super::stored_entry;
use crate::backup_key::BackupKey;

const READ_BUFFER_BYTES: usize = 256 << 10;

/// The log beside a backup.
#[derive(Clone, Debug, Default)]
pub struct StoredLog {
    /// The files of its cluster, the oldest first.
    pub files: Vec<PathBuf>,
    /// The first entry that is left out.
    pub before: Option<u64>,
}

/// What a restore has found in the log after its backup.
#[derive(Clone, Debug, Default)]
pub struct LogSummary {
    /// The number of entries.
    pub entries: u64,
    /// The last of them, or else the position of the backup.
    pub end: LogPosition,
    /// Whether the ledger has them. If they are sealed, this needs the key.
    pub is_applied: bool,
    /// Whether it was stored without a key, so that the ledger has stand-ins for its secrets.
    pub(super) is_plain: bool,
    /// Whether the last write was interrupted.
    pub is_torn: bool,
    /// The nodes that the cluster has had meanwhile.
    pub(super) members: Vec<BackupMembers>,
}

/// Why the log cannot be applied to its end.
#[derive(Debug, Error)]
#[error("{}: {fault}. The log is intact up to entry {}, from {}. To restore only this much, add \
    --before-entry {}", .file.display(), .intact.index, Utc(.intact.time_ms), .intact.index + 1)]
pub struct LogReplayError {
    /// The file that has the fault.
    pub file: PathBuf,
    /// The last entry before it.
    pub intact: LogPosition,
    /// What is wrong.
    pub fault: LogFault,
}

/// What is wrong with a log.
#[derive(Debug, Error)]
pub enum LogFault {
    /// A file cannot be read.
    #[error(transparent)]
    File(#[from] LogFileError),
    /// It belongs to another cluster.
    #[error("it belongs to cluster {0}, and the backup does not")]
    OtherCluster(ClusterId),
    /// No file has the entries from the first of these to the second.
    #[error("the entries {0} to {1} are missing before it. A later backup does not need them")]
    Hole(u64, u64),
    /// The key does not open an entry.
    #[error("entry {0} was sealed with another key")]
    OtherKey(u64),
    /// This build cannot apply an entry.
    #[error("entry {0} cannot be applied: {1}")]
    Refused(u64, String),
    /// An entry makes this build panic.
    #[error("entry {0} is fatal: it has met a bug of Sluice ({1}). Please report it")]
    Fatal(u64, String),
    /// An entry has another effect than it had in its cluster.
    #[error("entry {0} causes other events than in its cluster. Please report this bug")]
    Diverged(u64),
}

/// Why a replay has stopped.
pub(super) enum ReplayStop {
    Log(LogReplayError),
    Storage(StorageError),
}

/// One pass through the log.
pub(super) struct LogReplay<'a> {
    pub(super) cluster: ClusterId,
    pub(super) ledger: &'a mut Ledger,
    /// Without it, sealed entries are only checked.
    pub(super) key: Option<&'a BackupKey>,
    /// Gets the size of each entry, and its events.
    pub(super) on_entry: &'a mut dyn FnMut(u64, Option<EventBlock>) -> Result<(), StorageError>,
}

type FileReader = LogReader<BufReader<File>>;

impl LogReplay<'_> {
    pub(super) fn run(mut self, log: &StoredLog) -> Result<LogSummary, ReplayStop> {
        let ledger = &self.ledger;
        let end = LogPosition {
            index: ledger.index(),
            sequence: ledger.sequence(),
            time_ms: ledger.now_ms(),
        };
        let mut summary = LogSummary { end, is_applied: true, ..LogSummary::default() };
        let before = log.before.unwrap_or(u64::MAX);
        let begins_early = |file: &PathBuf| open(file).is_ok_and(|(_, it)| it.after <= end.index);
        let first = log.files.iter().rposition(begins_early).unwrap_or(0);
        for file in &log.files[first..] {
            match self.read_file(file, before, &mut summary) {
                // What follows is read only for its members.
                Err(ReplayStop::Log(_)) if summary.end.index + 1 >= before => {}
                result => result?,
            }
        }
        Ok(summary)
    }

    fn read_file(
        &mut self,
        file: &Path,
        before: u64,
        summary: &mut LogSummary,
    ) -> Result<(), ReplayStop> {
        let stop = |fault: LogFault, intact| {
            ReplayStop::Log(LogReplayError { file: file.to_owned(), intact, fault })
        };
        let (mut reader, header) = open(file).map_err(|error| stop(error.into(), summary.end))?;
        if header.cluster != self.cluster {
            return Err(stop(LogFault::OtherCluster(header.cluster), summary.end));
        }
        if header.after > summary.end.index && summary.end.index + 1 < before {
            return Err(stop(LogFault::Hole(summary.end.index + 1, header.after), summary.end));
        }
        let mut is_plain = false;
        loop {
            let record = reader.read();
            summary.is_torn = matches!(record, Err(LogFileError::Torn(_)));
            match record {
                Ok(None) | Err(LogFileError::Torn(_)) => return Ok(()),
                Err(error) => return Err(stop(error.into(), summary.end)),
                Ok(Some(LogRecord::Source(source))) => {
                    is_plain = source.key_id == NO_KEY;
                    if !summary.members.contains(&source.members) {
                        summary.members.push(source.members);
                    }
                }
                Ok(Some(LogRecord::Entry(position, stored))) => {
                    if position.index == summary.end.index + 1 && position.index < before {
                        summary.is_applied &= is_plain || self.key.is_some() || summary.entries > 0;
                        summary.is_plain |= is_plain && summary.is_applied;
                        let events = match summary.is_applied {
                            true => self.apply(position, &stored, is_plain),
                            false => Ok(None),
                        };
                        let events = events.map_err(|fault| stop(fault, summary.end))?;
                        (self.on_entry)(stored.len() as u64, events)
                            .map_err(ReplayStop::Storage)?;
                        summary.entries += 1;
                        summary.end = position;
                    }
                }
            }
        }
    }

    fn apply(
        &mut self,
        position: LogPosition,
        stored: &[u8],
        is_plain: bool,
    ) -> Result<Option<EventBlock>, LogFault> {
        let index = position.index;
        let context = position.sealed_context(self.cluster);
        let (entry, disclosed) = if is_plain {
            let unreadable = || LogFault::Refused(index, "it is malformed".into());
            stored_entry::read_plain(index, stored).ok_or_else(unreadable)?
        } else {
            let entry = self.key.and_then(|key| stored_entry::open(index, stored, key, &context));
            (entry.ok_or(LogFault::OtherKey(index))?, Vec::new())
        };
        let events = survivor::apply_disclosed(self.ledger, &entry, disclosed).map_err(
            |error| match error {
                SurvivorError::Fatal(fatal) => {
                    LogFault::Fatal(index, format!("panicked at {}", fatal.cause))
                }
                SurvivorError::Log(why) => LogFault::Refused(index, why),
                error => LogFault::Refused(index, error.to_string()),
            },
        )?;
        if (self.ledger.sequence(), self.ledger.now_ms()) != (position.sequence, position.time_ms) {
            return Err(LogFault::Diverged(index));
        }
        Ok(events)
    }
}

fn open(file: &Path) -> Result<(FileReader, LogHeader), LogFileError> {
    LogReader::start(BufReader::with_capacity(READ_BUFFER_BYTES, File::open(file)?))
}
