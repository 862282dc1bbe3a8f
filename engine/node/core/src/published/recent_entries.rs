//! The last committed entries of the log, for a backup that stores them.
//!
//! The replica never waits for that backup. If it falls behind by more than this buffer holds, it
//! takes a new image.

#![expect(
    clippy::disallowed_types,
    reason = "the lock is held only to add or copy entries in memory"
)]

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard};

use bytes::Bytes;

use crate::ledger::command::log_entry::LogEntry;

/// The most memory for the entries: several seconds of the fastest rush, or hours of a quiet shop.
pub const RECENT_ENTRY_BYTES_MAX: usize = 64 << 20;

/// What an entry takes besides its data.
const ENTRY_OVERHEAD: usize = size_of::<AppliedEntry>() + 32;

/// A committed entry, and what the ledger has reached with it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppliedEntry {
    /// The entry. It can contain secrets.
    pub entry: LogEntry,
    /// The last event after it.
    pub sequence: u64,
    /// Ledger time after it.
    pub time_ms: u64,
    /// What a replay needs in place of the secrets: see `EffectSink::on_disclosure`.
    pub disclosed: Vec<u8>,
}

/// The buffer no longer has the entry that a reader needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntriesGone;

/// Consecutive entries up to the applied one. Only the replica thread adds to them. The default
/// keeps none.
#[derive(Debug, Default)]
pub struct RecentEntries {
    bytes_max: usize,
    buffer: Mutex<EntryBuffer>,
}

#[derive(Debug, Default)]
struct EntryBuffer {
    /// The index before the first entry.
    after: u64,
    entries: VecDeque<AppliedEntry>,
    bytes: usize,
}

impl RecentEntries {
    /// Keeps entries in this much memory.
    pub fn within(bytes_max: usize) -> Self {
        Self { bytes_max, buffer: Mutex::default() }
    }

    /// The entries after this index, until they have `bytes_max` bytes. There are none if the node
    /// has not come further.
    pub fn read_after(
        &self,
        index: u64,
        bytes_max: usize,
    ) -> Result<Vec<AppliedEntry>, EntriesGone> {
        let buffer = self.lock();
        let skipped = index.checked_sub(buffer.after).ok_or(EntriesGone)?;
        let start = skipped.min(buffer.entries.len() as u64) as usize;
        let mut bytes = 0;
        let fits = |entry: &&AppliedEntry| {
            let has_space = bytes < bytes_max;
            bytes += size_of_entry(entry);
            has_space
        };
        Ok(buffer.entries.range(start..).take_while(fits).cloned().collect())
    }

    #[inline]
    pub(crate) fn is_on(&self) -> bool {
        self.bytes_max > 0
    }

    /// Continues after a ledger that was loaded.
    pub(crate) fn reset(&self, index: u64) {
        *self.lock() = EntryBuffer { after: index, ..EntryBuffer::default() };
    }

    pub(crate) fn push(&self, mut applied: AppliedEntry) {
        // The data may be a small part of a large buffer.
        applied.entry.data = Bytes::copy_from_slice(&applied.entry.data);
        let mut buffer = self.lock();
        let expected = buffer.after + buffer.entries.len() as u64 + 1;
        assert_eq!(applied.entry.index, expected, "entries are applied in their order");
        buffer.bytes += size_of_entry(&applied);
        buffer.entries.push_back(applied);
        while buffer.bytes > self.bytes_max
            && let Some(oldest) = buffer.entries.pop_front()
        {
            buffer.bytes -= size_of_entry(&oldest);
            buffer.after += 1;
        }
    }

    fn lock(&self) -> MutexGuard<'_, EntryBuffer> {
        self.buffer.lock().expect("no thread panics with this lock")
    }
}

fn size_of_entry(applied: &AppliedEntry) -> usize {
    ENTRY_OVERHEAD + applied.entry.data.len() + applied.disclosed.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::disk::EntryKind;

    #[test]
    fn a_reader_that_falls_behind_is_told_and_holds_no_memory() {
        let recent = RecentEntries::within(3 * (ENTRY_OVERHEAD + 100));
        recent.reset(10);
        for index in 11..=15 {
            let data = vec![0; 100].into();
            let entry = LogEntry { index, term: 1, kind: EntryKind::Normal, data };
            recent.push(AppliedEntry { entry, sequence: 0, time_ms: 0, disclosed: Vec::new() });
        }
        let indexes = |after, bytes| {
            let entries = recent.read_after(after, bytes)?;
            Ok(entries.iter().map(|it| it.entry.index).collect::<Vec<_>>())
        };
        assert_eq!(indexes(11, usize::MAX), Err(EntriesGone));
        assert_eq!(indexes(12, usize::MAX), Ok(vec![13, 14, 15]));
        assert_eq!(indexes(13, 1), Ok(vec![14]));
        assert_eq!(indexes(15, usize::MAX), Ok(vec![]));
        assert_eq!(indexes(99, usize::MAX), Ok(vec![]));
    }
}
