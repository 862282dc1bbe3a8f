//! The write-ahead log. It stores Raft's entries and hard state.
//!
//! [`LogStore`] is the complete interface. [`Backend`] selects one of the two stores on disk:
//! [`SegmentStore`], which is the default, or [`SledStore`]. They share the sync mark and the
//! handling of errors (`store_common`).
//!
//! To understand the sled store, read the modules in this order:
//!
//! 1. [`record`]: the format of a record
//! 2. `append_steps`: divides one append into small parts, each of which sled writes atomically
//! 3. `sled`: makes these parts durable
//! 4. [`sync_mark`]: records outside the log how much of it was acknowledged
//! 5. `scan`: checks the records when the store is opened
//! 6. [`guard`]: converts a panic or a hang of sled into an error
//!
//! The other store is in [`segments`]. docs/internals/storage.md specifies every byte and gives the
//! reason for every rule.
//!
//! Deliberately not here: threads and queues (one thread owns a store), Raft, and snapshots.

mod append_steps;
mod backend;
mod error;
pub mod guard;
mod merge;
mod open;
pub mod record;
mod scan;
pub mod segments;
mod sled;
mod sled_watcher;
mod store_common;
pub mod sync_mark;

use std::time::{Duration, Instant};

use sluice_core::replica::disk::{HardState, LogEntry, LogStep};

pub use append_steps::{STEP_BYTES_MAX, STEP_RECORDS_MAX, STEP_REMOVES_MAX};
pub use backend::Backend;
pub use error::StoreError;
pub use merge::merge_steps;
pub use segments::{SegmentOptions, SegmentStore};
pub use sled::SledStore;

/// The maximum length of an entry's data, in bytes. sled stores up to 20 entries in a leaf of its
/// tree. If a leaf is larger than 2 MiB, sled writes it to a separate file that it never syncs.
/// With this limit, no leaf is that large.
pub const ENTRY_DATA_MAX: usize = 64 * 1024;

/// How long the sync mark may lag behind the log.
pub const SYNC_MARK_LAG_MAX: Duration = Duration::from_millis(100);

/// Stores Raft's log and hard state.
///
/// The duties of the caller:
///
/// 1. Use the store from one thread.
/// 2. After any error, stop using the store and end the process. All further calls fail.
/// 3. Call [`flush_sync_mark`](LogStore::flush_sync_mark) when nothing was appended for
///    [`SYNC_MARK_LAG_MAX`].
pub trait LogStore: Send {
    /// Stores one log step. The log step is durable when this function returns, because fdatasync
    /// has completed.
    ///
    /// The store may divide a large log step into several durable parts. A crash between them
    /// leaves a state that Raft could have reached itself:
    ///
    /// - The first part contains the term and the vote.
    /// - The commit index never exceeds the stored entries.
    /// - An old suffix is removed before new entries replace it.
    /// - A reset, which replaces the whole log with a received snapshot, takes effect in exactly
    ///   one part. If a crash happens before this part is durable, a restart finds the old log.
    ///   Its entries up to the index of the snapshot are still there. Its later entries may already
    ///   be removed. If a crash happens after this part is durable, a restart finds nothing of the
    ///   old log.
    ///
    /// # Errors
    /// [`StoreError`]. After an error, the store rejects all further calls. It never repeats a
    /// failed sync, because the kernel may have dropped the pages that it could not write.
    ///
    /// # Panics
    /// If the log step breaks one of these rules:
    ///
    /// - The entries are contiguous, leave no gap after the end of the log, replace no committed
    ///   entries, and have at most [`ENTRY_DATA_MAX`] bytes of data.
    /// - The term never decreases, and a node votes only once in a term.
    /// - A reset never goes to an index before the commit index.
    fn append(&mut self, step: &LogStep) -> Result<AppendResult, StoreError>;

    /// Writes the sync mark if it lags behind the log.
    ///
    /// # Errors
    /// As [`append`](LogStore::append).
    fn flush_sync_mark(&mut self) -> Result<(), StoreError>;

    /// Writes and syncs the sync mark, and closes the files.
    ///
    /// # Errors
    /// As [`append`](LogStore::append).
    fn close(self: Box<Self>) -> Result<(), StoreError>;
}

/// The result of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct AppendResult {
    /// The number of written bytes. The segment store counts complete frames with their padding.
    /// The sled store counts records with their headers, but not the overhead of sled.
    pub bytes: u64,
    /// The time that the syncs of the log have taken. The segment store writes and syncs in one
    /// call, so it includes the write. Syncs of the sync mark are not included.
    pub fsync: Duration,
    /// The first index of the log after the append. `last_index + 1` if the log has no entries.
    pub first_index: u64,
    /// The last index of the log after the append. The index of the snapshot if the log has no
    /// entries.
    pub last_index: u64,
    /// Disk space that the log uses, in bytes.
    pub disk_bytes: u64,
}

/// The log that a store finds when it is opened. It contains at least all acknowledged data that is
/// not in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RecoveredLog {
    /// Raft's hard state.
    pub hard_state: HardState,
    /// The entries, contiguous from `first_index` on. The first ones may be at or before
    /// `compact_to`, because the store removes compacted entries gradually.
    pub entries: Vec<LogEntry>,
    /// The index of the first entry. If there are no entries, the index that the next one will
    /// have.
    pub first_index: u64,
    /// All entries up to this index are in a durable snapshot. 0 = none.
    pub compact_to: u64,
    /// The index of the received snapshot to which the log was last reset. 0 = never. All entries
    /// come after it.
    pub reset_index: u64,
}

/// Runs the checks that the sled store makes when it is opened, but without files. Only the fuzz
/// targets use this function. `records` contains pairs of a key and a record, in the order of the
/// keys. Returns the log that the store would find, and the sync mark that describes it.
///
/// # Errors
/// Why the records are rejected, as text.
#[doc(hidden)]
pub fn check(
    records: &[(Vec<u8>, Vec<u8>)],
    mark: &sync_mark::SyncMark,
) -> Result<(RecoveredLog, sync_mark::SyncMark), String> {
    let records = records.iter().map(|(key, value)| Ok((key, value)));
    let checked = scan::scan(records, mark).map_err(|error| format!("{error:?}"))?;
    Ok((checked.recovered, checked.mark))
}

/// A monotonic clock. Tests supply their own.
pub type MonotonicClock = Box<dyn Fn() -> Instant + Send>;

/// How to open a store.
pub struct LogOptions {
    /// How long the sled store may take to open and check the log. After this time, the files count
    /// as damaged, because sled can loop forever on damaged files. The segment store has no limit.
    pub open_timeout: Duration,
    /// The clock for the lag of the sync mark and for the durations in [`AppendResult`].
    pub clock: MonotonicClock,
    /// The settings of the segment store.
    pub segments: SegmentOptions,
    /// A further limit for the length of new segments. A start reads a whole segment into memory.
    pub new_segment_len_max: u64,
}

impl Default for LogOptions {
    fn default() -> Self {
        Self {
            open_timeout: Duration::from_secs(120),
            clock: Box::new(Instant::now),
            segments: SegmentOptions::DEFAULT,
            new_segment_len_max: u64::MAX,
        }
    }
}
