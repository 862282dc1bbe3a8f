//! The bytes of one simulated file: what a process reads, and what survives a power loss.

use std::ops::Range;
use std::sync::Arc;

use sluice_storage::wal::segments::frame::SECTOR_LEN;

use crate::random::SimRng;

/// A file. Its copies share their bytes until one of them is changed.
#[derive(Clone, Debug, Default)]
pub(super) struct SimFile {
    /// The bytes in the page cache.
    cached: Arc<Vec<u8>>,
    /// The bytes on the disk.
    durable: Arc<Vec<u8>>,
    /// The ranges that were written since the last sync.
    unsynced: Vec<Range<usize>>,
}

impl SimFile {
    pub(super) fn bytes(&self) -> &[u8] {
        &self.cached
    }

    pub(super) fn set_len(&mut self, len: usize) {
        if len > self.cached.len() {
            self.unsynced.push(self.cached.len()..len);
        }
        resize_with_zeros(Arc::make_mut(&mut self.cached), len);
    }

    pub(super) fn write(&mut self, bytes: &[u8], offset: usize) {
        let range = offset..offset + bytes.len();
        self.set_len(self.cached.len().max(range.end));
        Arc::make_mut(&mut self.cached)[range.clone()].copy_from_slice(bytes);
        self.unsynced.push(range);
    }

    pub(super) fn sync(&mut self) {
        if self.is_synced() {
            return;
        }
        let (durable, len) = (Arc::make_mut(&mut self.durable), self.cached.len());
        resize_with_zeros(durable, len);
        for range in self.unsynced.drain(..) {
            let range = range.start.min(len)..range.end.min(len);
            durable[range.clone()].copy_from_slice(&self.cached[range]);
        }
    }

    /// Loses a random part of the unsynced changes. The length is the old one, the new one, or one
    /// between them. Each changed sector has its old or its new bytes. Beyond the old length, a
    /// lost sector contains zeros or garbage. Returns whether anything was lost.
    pub(super) fn lose_unsynced(&mut self, random: &mut SimRng) -> bool {
        if self.is_synced() {
            return false;
        }
        let (old_len, new_len) = (self.durable.len(), self.cached.len());
        let between = random.between(old_len.min(new_len) as u64, old_len.max(new_len) as u64);
        let len = *random.pick(&[old_len, new_len, new_len, between as usize]);
        let garbage = random.between(1, 255) as u8;
        let durable = Arc::make_mut(&mut self.durable);
        durable.resize(len, *random.pick(&[0, garbage]));
        let kept_eighths = *random.pick(&[0, 4, 7, 8]);
        let end = len.min(new_len);
        for range in self.unsynced.drain(..) {
            let first = range.start - range.start % SECTOR_LEN;
            for start in (first..range.end.min(end)).step_by(SECTOR_LEN) {
                let sector = start..end.min(start + SECTOR_LEN);
                if random.chance(kept_eighths, 8) {
                    durable[sector.clone()].copy_from_slice(&self.cached[sector]);
                }
            }
        }
        std::mem::replace(&mut self.cached, Arc::clone(&self.durable)) != self.durable
    }

    fn is_synced(&self) -> bool {
        self.unsynced.is_empty() && self.cached.len() == self.durable.len()
    }
}

/// Without optimisation, `Vec::resize` writes byte by byte, and the files of a log have megabytes.
fn resize_with_zeros(bytes: &mut Vec<u8>, len: usize) {
    bytes.truncate(len);
    bytes.extend_from_slice(&vec![0; len - bytes.len()]);
}
