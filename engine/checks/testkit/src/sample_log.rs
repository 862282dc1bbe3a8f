//! Helpers for the tests of the log: they make entries and open stores.
//!
//! Deliberately not here: assertions about single rules.

use std::path::Path;

use bytes::Bytes;
use sluice_core::replica::disk::{EntryKind, HardState, LogEntry, LogStep};
use sluice_storage::wal::{Backend, LogOptions, LogStore, RecoveredLog, StoreError};

use crate::memory_store::MemoryDisk;

/// Makes an entry whose data depends on its index and term, so that a wrong entry is always
/// detected.
pub fn entry(index: u64, term: u64, len: usize) -> LogEntry {
    let mut data = vec![0; len];
    fastrand::Rng::with_seed(index ^ term.rotate_left(32)).fill(&mut data);
    LogEntry { index, term, kind: EntryKind::Normal, data: Bytes::from(data) }
}

/// Makes the entries `first..=last` with one term and one length.
pub fn entries(first: u64, last: u64, term: u64, len: usize) -> Vec<LogEntry> {
    (first..=last).map(|index| entry(index, term, len)).collect()
}

/// An append with entries and a hard state.
pub fn log_step(entries: Vec<LogEntry>, term: u64, commit: u64) -> LogStep {
    LogStep { hard_state: Some(HardState { term, vote: 1, commit }), entries, ..LogStep::default() }
}

/// Opens the existing log with the default options.
pub fn open(data_dir: &Path) -> Result<(Box<dyn LogStore>, RecoveredLog), StoreError> {
    Backend::open(data_dir, LogOptions::default())
}

/// Creates an empty store and opens it.
pub fn create_store(data_dir: &Path, backend: Backend) -> Box<dyn LogStore> {
    backend.create(data_dir).unwrap();
    let (store, recovered) = open(data_dir).unwrap();
    assert_eq!(recovered, RecoveredLog { first_index: 1, ..RecoveredLog::default() });
    store
}

/// Closes a store of any kind.
pub fn close(store: Box<dyn LogStore>) {
    store.close().unwrap();
}

/// Returns one append of a fixed workload that adds, replaces and compacts entries. `number` counts
/// the appends from 0. The data of each entry is shorter than `len_max` bytes. Each append is one
/// atomic step.
pub fn workload_step(number: u64, len_max: u64) -> LogStep {
    // Each append adds three entries. Each seventh append starts a new term and first replaces two
    // old entries.
    let terms = number / 7;
    let keep = 3 * number - 2 * terms;
    let len = usize::try_from(number * 7919 % len_max).unwrap();
    let mut step =
        log_step(entries(keep + 1, keep + 3, 1 + terms, len), 1 + terms, keep.saturating_sub(5));
    step.compact_to = keep.saturating_sub(40);
    step
}

/// The log after the first `count` appends.
pub fn log_after(count: u64, len_max: u64) -> RecoveredLog {
    let disk = MemoryDisk::default();
    let (mut store, _) = disk.open();
    for number in 0..count {
        store.append(&workload_step(number, len_max)).unwrap();
    }
    disk.open().1
}

/// Whether two logs are equal. Compacted entries at the front may still exist in `found`.
pub fn is_same_log(found: &RecoveredLog, model: &RecoveredLog) -> bool {
    let front = usize::try_from(model.first_index.saturating_sub(found.first_index)).unwrap();
    found.hard_state == model.hard_state
        && found.compact_to == model.compact_to
        && found.first_index <= model.first_index
        && found.entries.get(front..) == Some(model.entries.as_slice())
}
