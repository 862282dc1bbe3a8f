//! The file beside a backup that has the events since then, one line of JSON for each.
//!
//! A line is that of `sluice tail --json`, and also names its `source`. The writer locks the file,
//! so that no other command deletes it.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use serde_json::Value as Json;
use sluice_client::{ClusterId, TailEvents};
use sluice_json::event::EventJson;
use sluice_storage::rescue::backup_file::BackupReader;

use super::file_names::{BACKUP_EXTENSION, EVENTS_EXTENSION, cluster_in_name, files_in, short_id};
use crate::command::output::ShellCommand;

/// The end of a file in which its last whole line is searched. A line has a few kilobytes at most.
const END_BYTES: u64 = 64 << 10;

/// Whether the file has the name of one with events.
pub(crate) fn is_event_file(path: &Path) -> bool {
    cluster_in_name(path, EVENTS_EXTENSION).is_some()
}

/// The last sequence of the backup to which a file of events belongs, if it is beside it.
pub(crate) fn start_of(path: &Path) -> Option<u64> {
    let backup = File::open(path.with_extension(BACKUP_EXTENSION)).ok()?;
    let (_, header) = BackupReader::start(backup).ok()?;
    Some(header.sequence)
}

/// The command that catches up from the events beside this backup of `cluster`, if there are any.
pub(super) fn catch_up_command(backup: &Path, cluster: ClusterId) -> Option<ShellCommand> {
    let backup = backup.canonicalize().ok()?;
    let folder = backup.parent()?;
    let mut files = files_in(folder, EVENTS_EXTENSION).ok()?;
    let own = files.remove(&short_id(cluster))?;
    // The files of other clusters would be refused.
    let paths = if files.is_empty() { vec![folder.to_owned()] } else { own };
    let words = ["reconcile", "--catch-up", "--messages"].map(str::to_owned).into_iter();
    Some(ShellCommand::new(words.chain(paths.iter().map(|path| path.display().to_string()))))
}

/// A file to which events are appended.
pub(super) struct EventFile {
    pub(super) path: PathBuf,
    file: File,
}

impl EventFile {
    /// Creates the file for this backup.
    pub(super) fn create(backup: &Path) -> io::Result<Self> {
        let created = Self::open(backup.with_extension(EVENTS_EXTENSION))?;
        File::open(backup.parent().expect("a backup is in a folder"))?.sync_all()?;
        Ok(created)
    }

    /// Opens the file of an earlier run, and cuts off a torn line. Returns the sequence of its last
    /// event, or `None` if it ends with none.
    pub(super) fn reopen(path: PathBuf) -> io::Result<(Self, Option<u64>)> {
        let opened = Self::open(path)?;
        let end = opened.cut_torn_line()?;
        let last_line = end.trim_ascii_end().rsplit(|byte| *byte == b'\n').next();
        let last: Json = serde_json::from_slice(last_line.unwrap_or_default()).unwrap_or_default();
        Ok((opened, last["sequence"].as_u64()))
    }

    /// Returns when the events are durable.
    pub(super) fn append(&mut self, batch: &TailEvents, source: ClusterId) -> io::Result<()> {
        if batch.events.is_empty() {
            return Ok(());
        }
        let mut lines = Vec::new();
        let end = format!(",\"source\":\"{source}\"}}\n");
        for (event, texts) in batch.with_texts() {
            serde_json::to_writer(&mut lines, &EventJson::new(event, texts))?;
            // The source takes the place of the closing brace.
            lines.pop();
            lines.extend_from_slice(end.as_bytes());
        }
        self.file.write_all(&lines)?;
        self.file.sync_data()
    }

    /// Whether the file still has its name.
    pub(super) fn exists(&self) -> bool {
        let (Ok(named), Ok(own)) = (self.path.metadata(), self.file.metadata()) else {
            return false;
        };
        (named.dev(), named.ino()) == (own.dev(), own.ino())
    }

    /// Returns the last bytes that remain.
    fn cut_torn_line(&self) -> io::Result<Vec<u8>> {
        loop {
            let len = self.file.metadata()?.len();
            let start = len.saturating_sub(END_BYTES);
            let mut end = vec![0; (len - start) as usize];
            self.file.read_exact_at(&mut end, start)?;
            end.truncate(end.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1));
            self.file.set_len(start + end.len() as u64)?;
            if start == 0 || !end.is_empty() {
                return Ok(end);
            }
        }
    }

    fn open(path: PathBuf) -> io::Result<Self> {
        let file =
            OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(&path)?;
        // Some file systems have no locks. The writer then notices that its file is gone.
        let _ = file.lock();
        Ok(Self { path, file })
    }
}
