//! A log store in memory, for tests. It has the same contract as the stores on disk, and a test can
//! make it fail.
//!
//! A [`MemoryDisk`] outlives the [`MemoryStore`]s that are opened on it, as a disk outlives
//! processes.
//!
//! Deliberately not here: the division of a large log step into several parts. Each append is
//! atomic.

use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use sluice_core::replica::disk::{HardState, LogEntry, LogStep};
use sluice_storage::wal::{AppendResult, LogStore, RecoveredLog, StoreError};

/// The stored data. It survives when the store is dropped.
#[derive(Clone, Debug, Default)]
pub struct MemoryDisk(Arc<Mutex<MemoryDiskContents>>);

/// The log that a [`MemoryDisk`] stores.
#[derive(Debug, Default)]
struct MemoryDiskContents {
    hard_state: HardState,
    entries: Vec<LogEntry>,
    end_index: u64,
    compact_to: u64,
    reset_index: u64,
    /// How many more appends succeed before the disk is full. `None` = it never becomes full.
    appends_until_full: Option<u64>,
}

/// A log store on a [`MemoryDisk`].
#[derive(Debug)]
pub struct MemoryStore {
    disk: MemoryDisk,
    poisoned: bool,
}

impl MemoryDisk {
    /// Opens a store with the data of this disk.
    pub fn open(&self) -> (MemoryStore, RecoveredLog) {
        let contents = self.0.lock();
        let first_index = contents.first_index();
        let recovered = RecoveredLog {
            hard_state: contents.hard_state,
            entries: contents.entries.clone(),
            first_index,
            compact_to: contents.compact_to,
            reset_index: contents.reset_index,
        };
        (MemoryStore { disk: self.clone(), poisoned: false }, recovered)
    }

    /// Lets the next `appends` appends succeed. After them, the disk is full.
    pub fn fill_after(&self, appends: u64) {
        self.0.lock().appends_until_full = Some(appends);
    }
}

impl MemoryDiskContents {
    fn first_index(&self) -> u64 {
        self.entries.first().map_or(self.end_index + 1, |e| e.index)
    }

    fn apply(&mut self, step: &LogStep) {
        if let Some((index, _)) = step.reset {
            let last_committed = self.hard_state.commit.max(self.compact_to);
            assert!(index >= last_committed, "a reset to {index} would remove committed entries");
            self.entries.clear();
            self.reset_index = index;
            self.end_index = index;
            self.compact_to = index;
        }
        self.compact_to = self.compact_to.max(step.compact_to);
        self.end_index = self.end_index.max(self.compact_to);
        if let Some(hard_state) = step.hard_state {
            assert!(hard_state.term >= self.hard_state.term, "the Raft term never decreases");
            self.hard_state = hard_state;
        }
        if let (Some(first), Some(last)) = (step.entries.first(), step.entries.last()) {
            assert!(first.index <= self.end_index + 1, "entry {} leaves a gap", first.index);
            assert!(
                first.index > self.compact_to,
                "entry {} would replace a committed one",
                first.index
            );
            self.entries.retain(|e| e.index < first.index);
            self.entries.extend_from_slice(&step.entries);
            self.end_index = last.index;
        }
        let compact_to = self.compact_to;
        self.entries.retain(|e| e.index > compact_to);
    }
}

impl LogStore for MemoryStore {
    fn append(&mut self, step: &LogStep) -> Result<AppendResult, StoreError> {
        if self.poisoned {
            return Err(StoreError::Poisoned {
                cause: "the memory disk is full, as the test requested".to_owned(),
            });
        }
        let mut contents = self.disk.0.lock();
        match &mut contents.appends_until_full {
            Some(0) => {
                self.poisoned = true;
                return Err(StoreError::DiskFull {
                    file: PathBuf::from("memory"),
                    doing: "writing the log",
                });
            }
            Some(remaining) => *remaining -= 1,
            None => {}
        }
        contents.apply(step);
        let bytes = step.entries.iter().map(|e| e.data.len() as u64).sum();
        let disk_bytes = contents.entries.iter().map(|e| e.data.len() as u64).sum();
        Ok(AppendResult {
            bytes,
            disk_bytes,
            first_index: contents.first_index(),
            last_index: contents.end_index,
            ..AppendResult::default()
        })
    }

    fn flush_sync_mark(&mut self) -> Result<(), StoreError> {
        Ok(())
    }

    fn close(self: Box<Self>) -> Result<(), StoreError> {
        Ok(())
    }
}
