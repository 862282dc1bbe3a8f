//! The file beside a backup that has the log since then.
//!
//! It has no entry from before its backup. So what names a forgotten customer is deleted together
//! with the last backup that has her. The writer locks the file, so that no other command deletes
//! it.

use std::fs::{File, OpenOptions};
use std::io::{self, BufReader, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use sluice_client::ClusterId;
use sluice_storage::rescue::backup_file::BackupHeader;
use sluice_storage::rescue::log_file::{
    LogFileError, LogHeader, LogPosition, LogReader, LogRecord, LogSource,
};

use super::file_names::{LOG_EXTENSION, files_in, short_id};
use super::target::create_temporary;

/// A copy writes this much at once.
const COPY_BYTES: usize = 1 << 20;

/// The files of a cluster in a folder, the oldest first.
pub(super) fn files_of(folder: &Path, cluster: ClusterId) -> io::Result<Vec<PathBuf>> {
    Ok(files_in(folder, LOG_EXTENSION)?.remove(&short_id(cluster)).unwrap_or_default())
}

/// Whether the file has the name of one with a log.
#[cfg(feature = "full")]
pub(crate) fn is_log_file(path: &Path) -> bool {
    super::file_names::cluster_in_name(path, LOG_EXTENSION).is_some()
}

/// A file to which the log is appended. Call `push` for each record, and then `sync`.
pub(super) struct LogFile {
    file: File,
    /// `None` while no backup precedes its entries. Nothing can be restored from it then.
    path: Option<PathBuf>,
    cluster: ClusterId,
    /// What is pushed, and not written yet.
    pending: Vec<u8>,
    /// The state after all records, and the state from which the next file can begin.
    end: LogMark,
    split: LogMark,
}

/// The state of a log between two records.
#[derive(Clone, Default)]
struct LogMark {
    offset: u64,
    position: LogPosition,
    source: Option<LogSource>,
}

impl LogFile {
    /// Creates a file without a name, which keeps the entries until a backup is complete.
    pub(super) fn unnamed(folder: &Path, cluster: ClusterId, after: u64) -> io::Result<Self> {
        let position = LogPosition { index: after, ..LogPosition::default() };
        Ok(Self::begin(tempfile::tempfile_in(folder)?, cluster, position))
    }

    /// Opens the file of an earlier run, and cuts off a torn end. It leaves a damaged one as it is.
    pub(super) fn reopen(path: PathBuf) -> Result<Self, LogFileError> {
        let file = OpenOptions::new().read(true).write(true).open(&path)?;
        let (mut reader, LogHeader { cluster, after }) = LogReader::start(BufReader::new(&file))?;
        let mut end = LogMark::default();
        end.position.index = after;
        loop {
            match reader.read() {
                Ok(Some(record)) => end.pass(&record),
                Ok(None) | Err(LogFileError::Torn(_)) => break,
                Err(error) => return Err(error),
            }
        }
        end.offset = reader.offset();
        file.set_len(end.offset)?;
        // Some file systems have no locks. The writer then notices that its file is gone.
        let _ = file.lock();
        Ok(Self { file, path: Some(path), cluster, pending: Vec::new(), split: end.clone(), end })
    }

    /// The last entry that was pushed.
    pub(super) fn position(&self) -> LogPosition {
        self.end.position
    }

    /// The id of the key that has sealed the last entries.
    pub(super) fn key_id(&self) -> Option<[u8; 8]> {
        self.end.source.as_ref().map(|source| source.key_id)
    }

    /// Whether it has a name beside a backup, which nobody has deleted or moved.
    pub(super) fn has_name(&self) -> bool {
        let named = self.path.as_ref().and_then(|path| path.metadata().ok());
        let both = named.zip(self.file.metadata().ok());
        both.is_some_and(|(named, own)| (named.dev(), named.ino()) == (own.dev(), own.ino()))
    }

    /// Returns whether it has had a name.
    pub(super) fn forget_name(&mut self) -> bool {
        self.path.take().is_some()
    }

    pub(super) fn push(&mut self, record: &LogRecord) {
        if matches!(record, LogRecord::Source(source) if self.end.source.as_ref() == Some(source)) {
            return;
        }
        let len = self.pending.len();
        record.encode(&mut self.pending);
        self.end.offset += (self.pending.len() - len) as u64;
        self.end.pass(record);
    }

    /// Returns when all records are durable.
    pub(super) fn sync(&mut self) -> io::Result<()> {
        if self.pending.is_empty() {
            return Ok(());
        }
        self.write_pending()?;
        self.file.sync_data()
    }

    /// Call it before a backup starts, which then has at least the entries so far.
    pub(super) fn expect_backup(&mut self) {
        self.split = self.end.clone();
    }

    /// Whether it has had all entries after this index.
    pub(super) fn can_continue(&self, index: u64) -> bool {
        self.split.position.index <= index
    }

    /// Copies the entries after a backup into the file beside it, which gets its name when it is
    /// durable. This file must have reached the backup, and be synced.
    pub(super) fn continue_beside(&self, backup: &Path, header: &BackupHeader) -> io::Result<Self> {
        let folder = backup.parent().expect("a backup is in a folder");
        let (file, temp_path) = create_temporary(folder)?;
        let _ = file.lock();
        let start = LogPosition { index: header.index, sequence: header.sequence, time_ms: 0 };
        let mut next = Self::begin(file, self.cluster, start);
        let LogMark { offset, position, mut source } = self.split.clone();
        let mut input = BufReader::new(&self.file);
        input.seek(SeekFrom::Start(offset))?;
        let mut reader = LogReader::resume(input, offset, position.index);
        while let Some(record) = reader.read().map_err(io::Error::other)? {
            match record {
                LogRecord::Source(newer) => source = Some(newer),
                LogRecord::Entry(position, _) if position.index <= header.index => {}
                entry => {
                    source.take().into_iter().for_each(|it| next.push(&LogRecord::Source(it)));
                    next.push(&entry);
                }
            }
            if next.pending.len() >= COPY_BYTES {
                next.write_pending()?;
            }
        }
        source.into_iter().for_each(|it| next.push(&LogRecord::Source(it)));
        next.write_pending()?;
        next.file.sync_all()?;
        let path = backup.with_extension(LOG_EXTENSION);
        temp_path.persist(&path)?;
        File::open(folder)?.sync_all()?;
        Ok(Self { path: Some(path), ..next })
    }

    fn begin(file: File, cluster: ClusterId, position: LogPosition) -> Self {
        let mut pending = Vec::new();
        LogHeader { cluster, after: position.index }.encode(&mut pending);
        let end = LogMark { offset: pending.len() as u64, position, source: None };
        Self { file, path: None, cluster, pending, split: end.clone(), end }
    }

    fn write_pending(&mut self) -> io::Result<()> {
        self.file.write_all_at(&self.pending, self.end.offset - self.pending.len() as u64)?;
        self.pending.clear();
        Ok(())
    }
}

impl LogMark {
    fn pass(&mut self, record: &LogRecord) {
        match record {
            LogRecord::Source(source) => self.source = Some(source.clone()),
            LogRecord::Entry(position, _) => self.position = *position,
        }
    }
}
