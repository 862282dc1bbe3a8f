//! Snapshot files. Each contains an image of the ledger at one log index, so that the log entries
//! before it can be deleted.
//!
//! A file is written under a temporary name, synced and renamed. So a file whose name does not end
//! with `.tmp` is complete. The last two snapshots are kept. If the newer one is damaged, the older
//! one is used, provided that the log still contains all entries after it.
//! docs/internals/storage.md specifies the format.
//!
//! - `format`: the bytes of a file
//! - `incoming`: files that a peer sends in chunks
//! - `outgoing`: files that are sent to a peer in chunks
//! - `reader`: reads files for stock statements while the store is in use
//! - `error`: why a file cannot be written or read
//!
//! The caller must hold the lock of the data directory, and save one snapshot at a time.
//! Deliberately not here: the contents of the sections, and the decision when to take a snapshot.

mod error;
mod format;
mod incoming;
mod outgoing;
mod reader;

use std::io;
use std::ops::Range;

use bytes::Bytes;
use sluice_core::replica::disk::{self, SnapshotMeta};
use sluice_core::replica::membership;
use sluice_core::replica::peer::{SnapshotChunk, SnapshotFileId};
use sluice_protocol::ids::ClusterId;

pub use error::SnapshotError;
pub use incoming::ReceiveProgress;
pub use reader::SnapshotReader;

use self::format::ParsedSnapshot;
use self::incoming::IncomingSnapshots;
use self::outgoing::OutgoingSnapshot;
use crate::failpoint::{self, Point};
use crate::file_system::DiskPath;
use crate::files::{is_disk_full, sync_dir};

/// The format that this build reads and writes.
pub const FORMAT: u16 = 1;

/// Number of snapshots that are kept.
pub const SNAPSHOTS_KEPT: usize = 2;

/// Maximum length of one section, in bytes.
pub const SECTION_LEN_MAX: usize = 256 << 20;

/// Maximum number of members of each kind in one snapshot, for example of voters or learners.
pub const MEMBERS_OF_KIND_MAX: u32 = 1024;

/// Maximum number of removed nodes in one snapshot. Their ids are never used again.
pub const REMOVED_MAX: u32 = 65_536;

const _: () = assert!(
    membership::CLUSTER_MEMBERS_MAX <= MEMBERS_OF_KIND_MAX as usize
        && disk::REMOVED_MAX <= REMOVED_MAX as usize,
    "a snapshot can store every membership that a cluster can have"
);

const DIR: &str = "snapshots";
const PREFIX: &str = "snapshot-";
const SUFFIX: &str = ".sluice";
const SUFFIX_TEMP: &str = ".tmp";

/// The snapshots of one data directory. The snapshot thread owns it. Call `open` and then
/// `finish_interrupted` before any other method.
#[derive(Debug)]
pub struct SnapshotStore {
    dir: DiskPath,
    cluster: ClusterId,
    /// Log indexes of the stored files, oldest first.
    indexes: Vec<u64>,
    /// Files that were recently read for peers.
    outgoing_files: Vec<OutgoingSnapshot>,
    incoming_files: IncomingSnapshots,
}

/// A snapshot in memory. All its bytes were checked.
#[derive(Debug)]
pub struct Snapshot {
    /// The log index, the term and the members of the snapshot.
    pub meta: SnapshotMeta,
    bytes: Vec<u8>,
    sections: Vec<Range<usize>>,
}

impl Snapshot {
    /// Parses the bytes of a snapshot. Also returns the id of its cluster. Only fuzz targets,
    /// tests and `older` use this function, and they do not need the error.
    #[doc(hidden)]
    pub fn read(bytes: Vec<u8>) -> Option<(ClusterId, Self)> {
        let ParsedSnapshot { cluster, meta, sections, .. } = format::parse(&bytes).ok()?;
        Some((cluster, Self { meta, bytes, sections }))
    }

    /// Returns the sections in the order in which they were saved.
    pub fn sections(&self) -> impl Iterator<Item = &[u8]> {
        self.sections.iter().map(|range| &self.bytes[range.clone()])
    }
}

impl SnapshotStore {
    /// Opens the snapshots in `data_dir`, and creates their directory if it does not exist. Deletes
    /// the files of interrupted saves.
    ///
    /// # Errors
    ///
    /// [`SnapshotError::Io`].
    pub fn open(data_dir: impl Into<DiskPath>, cluster: ClusterId) -> Result<Self, SnapshotError> {
        let data_dir = &data_dir.into();
        let dir = data_dir.join(DIR);
        let indexes = prepare_dir(data_dir, &dir).map_err(|e| io_error(&dir, "opening", e))?;
        let incoming_files = IncomingSnapshots::new(&dir, cluster);
        Ok(Self { dir, cluster, indexes, outgoing_files: Vec::new(), incoming_files })
    }

    /// Completes a call of [`SnapshotStore::promote_received`] that a crash has interrupted.
    /// `reset_index` is the index of the snapshot to which the log was last reset, or 0 if it was
    /// never reset. If the newest snapshot is older than this index, the received snapshot at this
    /// index is promoted. Then the received files that are no longer needed are deleted.
    ///
    /// # Errors
    ///
    /// [`SnapshotError::ReceivedSnapshotMissing`] if the log continues from a snapshot that does
    /// not exist; [`SnapshotError::Io`].
    pub fn finish_interrupted(&mut self, reset_index: u64) -> Result<(), SnapshotError> {
        if self.newest() < reset_index {
            self.promote_received(reset_index)?;
        }
        let newest = self.newest();
        self.incoming_files
            .remove_obsolete(newest)
            .map_err(|e| io_error(&self.dir, "removing received snapshots", e))
    }

    /// Returns the log indexes of the snapshots, oldest first. The log may be compacted only up to
    /// the oldest snapshot. Otherwise the node could not start from it if the newer one is damaged.
    pub fn indexes(&self) -> &[u64] {
        &self.indexes
    }

    /// Writes a snapshot, and then deletes all but the last [`SNAPSHOTS_KEPT`]. The snapshot is
    /// durable when this function returns. `progress` receives the number of written bytes after
    /// each section. Returns the size of the file in bytes.
    ///
    /// # Errors
    ///
    /// [`SnapshotError::DiskFull`], [`SnapshotError::Io`]. The existing snapshots are kept.
    ///
    /// # Panics
    ///
    /// If the snapshot is older than the last one, or if a section exceeds [`SECTION_LEN_MAX`].
    pub fn save(
        &mut self,
        meta: &SnapshotMeta,
        sections: impl Iterator<Item = Vec<u8>>,
        progress: impl FnMut(u64),
    ) -> Result<u64, SnapshotError> {
        assert!(
            self.indexes.last().is_none_or(|last| *last <= meta.index),
            "snapshots are saved in the order of their index"
        );
        let path = self.path(meta.index);
        let temp_path = self.dir.join(format!("{}{SUFFIX_TEMP}", path.name()));
        let result = format::write_file(&temp_path, self.cluster, meta, sections, progress)
            .and_then(|len| {
                failpoint::check(Point::SnapshotRename)?;
                temp_path.rename_to(&path)?;
                failpoint::check(Point::SnapshotRenamed)?;
                sync_dir(&self.dir)?;
                Ok(len)
            });
        match result {
            Ok(len) => {
                if self.indexes.last() != Some(&meta.index) {
                    self.indexes.push(meta.index);
                }
                failpoint::reach(Point::SnapshotDelete);
                self.remove_oldest(self.indexes.len().saturating_sub(SNAPSHOTS_KEPT));
                Ok(len)
            }
            Err(error) => {
                // The incomplete file is useless, and the disk may be full. If the removal fails,
                // the next start deletes the file.
                let _ = temp_path.remove_file();
                Err(if is_disk_full(&error) {
                    SnapshotError::DiskFull { file: temp_path.into() }
                } else {
                    io_error(&temp_path, "writing", error)
                })
            }
        }
    }

    /// Loads the newest intact snapshot for which the log contains all later entries.
    /// `first_log_index` is the first index in the log. Returns `None` if there is no snapshot and
    /// the log starts at 1. If a snapshot is damaged, this function logs an error and tries the
    /// older one.
    ///
    /// # Errors
    ///
    /// [`SnapshotError`] if no snapshot can be used.
    pub fn load_latest(&self, first_log_index: u64) -> Result<Option<Snapshot>, SnapshotError> {
        let mut problems = Vec::new();
        for index in self.indexes.iter().rev() {
            if index + 1 < first_log_index {
                problems.push(format!("the entries after the snapshot at {index} are missing"));
                continue;
            }
            match self.load(*index) {
                Ok(snapshot) => return Ok(Some(snapshot)),
                Err(error @ SnapshotError::Damaged { .. }) => {
                    tracing::error!(%error, "cannot use a snapshot; trying the previous one");
                    problems.push(error.to_string());
                }
                Err(error) => return Err(error),
            }
        }
        if problems.is_empty() && first_log_index <= 1 {
            return Ok(None);
        }
        let found = if problems.is_empty() {
            "there is no snapshot".to_owned()
        } else {
            problems.join("; ")
        };
        Err(SnapshotError::NoneUsable { dir: self.dir.as_path().into(), first_log_index, found })
    }

    /// Reads and checks one snapshot.
    ///
    /// # Errors
    ///
    /// [`SnapshotError`] if the file is damaged or belongs to another cluster.
    pub fn load(&self, index: u64) -> Result<Snapshot, SnapshotError> {
        let path = self.path(index);
        let (snapshot, _) = load_file(&path, self.cluster)?;
        if snapshot.meta.index != index {
            let what = format!("it contains the state at index {}", snapshot.meta.index);
            return Err(SnapshotError::Damaged { file: path.into(), what });
        }
        Ok(snapshot)
    }

    /// Reads up to `len` bytes of a snapshot file for a peer, starting at `offset`. Also returns
    /// the id of the whole file and the metadata of the snapshot. The first call for a file reads
    /// and checks all of it.
    ///
    /// # Errors
    ///
    /// [`SnapshotError`] if the file does not exist or is damaged.
    pub fn read_chunk(
        &mut self,
        index: u64,
        offset: u64,
        len: usize,
    ) -> Result<(SnapshotFileId, SnapshotMeta, Bytes), SnapshotError> {
        let path = self.path(index);
        let position = self.outgoing_files.iter().position(|file| file.id.index == index);
        let position = match position {
            Some(position) => position,
            None => {
                self.outgoing_files.push(OutgoingSnapshot::open(&path, index, self.cluster)?);
                self.outgoing_files.len() - 1
            }
        };
        let file = &self.outgoing_files[position];
        let bytes = file.read(offset, len).map_err(|e| io_error(&path, "reading", e))?;
        Ok((file.id, file.meta.clone(), bytes))
    }

    /// Writes a chunk of a file that a peer sends. If the chunk does not start where the stored
    /// bytes end, it is ignored. If it belongs to another file than the last chunk, the transfer of
    /// that file starts. If the complete file does not match the id from the peer, it is deleted,
    /// and its transfer starts again.
    ///
    /// # Errors
    ///
    /// [`SnapshotError`] if the chunk cannot be written, or if the complete file belongs to another
    /// cluster or has a newer format. Then the file is deleted, and the next chunk starts it again.
    pub fn receive(&mut self, chunk: &SnapshotChunk) -> Result<ReceiveProgress, SnapshotError> {
        self.incoming_files.receive(chunk)
    }

    /// Deletes a received file that is complete but cannot be used.
    pub fn discard(&mut self, id: &SnapshotFileId) {
        self.incoming_files.discard(id);
    }

    /// Keeps a received snapshot until it is promoted, even if newer snapshots arrive. Call this
    /// before the log is reset to the snapshot.
    pub fn pin_received(&mut self, index: u64) {
        self.incoming_files.pin(index);
    }

    /// Renames a received snapshot, so that it becomes one of this node's own snapshots. Before
    /// this, the log must have been *reset* to the snapshot: it has discarded all its entries and
    /// continues after `index`. This reset must be durable. Older snapshots are deleted, because
    /// the log no longer contains the entries after them. The change is durable when this function
    /// returns.
    ///
    /// # Errors
    ///
    /// [`SnapshotError::ReceivedSnapshotMissing`] if the snapshot does not exist;
    /// [`SnapshotError::Io`]. At the next start, [`SnapshotStore::finish_interrupted`] completes
    /// this step.
    pub fn promote_received(&mut self, index: u64) -> Result<(), SnapshotError> {
        let path = self.path(index);
        let io = |e| io_error(&path, "renaming a received snapshot", e);
        match self.incoming_files.take_complete(index).map_err(io)? {
            Some(received) => {
                received.rename_to(&path).and_then(|()| sync_dir(&self.dir)).map_err(io)?;
                self.indexes.retain(|kept| *kept != index);
                self.indexes.push(index);
            }
            None if self.indexes.contains(&index) => {}
            None => {
                return Err(SnapshotError::ReceivedSnapshotMissing {
                    dir: self.dir.as_path().into(),
                    index,
                });
            }
        }
        let surplus = self.indexes.iter().take_while(|kept| **kept < index).count();
        self.remove_oldest(surplus);
        self.incoming_files.remove_obsolete(index).map_err(io)
    }

    /// Returns the log index of the newest snapshot, or 0 if there is none.
    fn newest(&self) -> u64 {
        self.indexes.last().copied().unwrap_or(0)
    }

    fn path(&self, index: u64) -> DiskPath {
        path_in(&self.dir, index)
    }

    /// Deletes the `surplus` oldest snapshots. A failure is only logged, because a remaining file
    /// only uses disk space.
    fn remove_oldest(&mut self, surplus: usize) {
        for index in self.indexes.drain(..surplus).collect::<Vec<_>>() {
            // A deleted file uses disk space until it is closed.
            self.outgoing_files.retain(|file| file.id.index != index);
            let path = self.path(index);
            if let Err(error) = path.remove_file() {
                tracing::warn!(file = %path.display(), %error, "cannot delete an old snapshot");
            }
        }
    }
}

/// Creates the directory, deletes the files of interrupted saves, and lists the snapshots, oldest
/// first.
fn prepare_dir(data_dir: &DiskPath, dir: &DiskPath) -> io::Result<Vec<u64>> {
    if !dir.exists() {
        dir.create_dir()?;
        failpoint::check(Point::CreateSnapshots)?;
        sync_dir(data_dir)?;
    }
    let mut indexes = Vec::new();
    for item in dir.list()? {
        let Some(rest) = item.name().strip_prefix(PREFIX) else { continue };
        if rest.ends_with(SUFFIX_TEMP) {
            item.remove_file()?;
        } else {
            indexes.extend(index_of_name(item.name()));
        }
    }
    // If the process ended directly after it had renamed a snapshot, the rename may not be durable
    // yet. It must be durable before the node relies on the snapshot.
    sync_dir(dir)?;
    indexes.sort_unstable();
    Ok(indexes)
}

/// Returns the path of the snapshot at an index.
fn path_in(dir: &DiskPath, index: u64) -> DiskPath {
    dir.join(format!("{PREFIX}{index:016x}{SUFFIX}"))
}

/// Parses the index from the name of a complete file.
fn index_of_name(name: &str) -> Option<u64> {
    let hex = name.strip_prefix(PREFIX)?.strip_suffix(SUFFIX)?;
    let index = u64::from_str_radix(hex, 16).ok()?;
    // The number can be written in several ways, for example without leading zeros. Only the name
    // that this server would write is accepted.
    (hex == format!("{index:016x}")).then_some(index)
}

/// Reads and checks a file. Also returns the checksum of the whole file.
fn load_file(path: &DiskPath, expected: ClusterId) -> Result<(Snapshot, u32), SnapshotError> {
    let bytes = path.read().map_err(|e| io_error(path, "reading", e))?;
    let ParsedSnapshot { cluster, meta, sections, crc } =
        format::parse(&bytes).map_err(|error| error.into_snapshot_error(path))?;
    if cluster != expected {
        return Err(SnapshotError::WrongCluster { file: path.into(), found: cluster, expected });
    }
    Ok((Snapshot { meta, bytes, sections }, crc))
}

fn io_error(file: &DiskPath, doing: &'static str, source: io::Error) -> SnapshotError {
    SnapshotError::Io { file: file.into(), doing, source }
}
