//! What the memory of this node and of a majority still allows.

use std::sync::atomic::Ordering;

use super::PublishedState;

/// Which requests the memory allows. Confirms and the cancels of holds are always allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemoryLevel {
    /// Nothing may add a record, a product or a ban.
    Exhausted,
    /// Buyers can neither reserve nor join a line.
    Full,
    /// All requests are allowed.
    Enough,
}

impl MemoryLevel {
    /// All levels in ascending order.
    pub const ALL: [Self; 3] = [Self::Exhausted, Self::Full, Self::Enough];
}

impl PublishedState {
    /// Which requests the memory allows.
    pub fn memory_level(&self) -> MemoryLevel {
        MemoryLevel::ALL[usize::from(self.memory_level.load(Ordering::Relaxed))]
    }

    /// Publishes which requests the memory allows.
    pub fn set_memory_level(&self, level: MemoryLevel) {
        self.memory_level.store(level as u8, Ordering::Relaxed);
    }

    pub(crate) fn lacks_list_memory(&self) -> bool {
        self.lacks_list_memory.load(Ordering::Relaxed)
    }

    /// Publishes whether the remaining memory is kept for holds, so that no further cart can wait.
    pub fn set_lacks_list_memory(&self, lacks: bool) {
        self.lacks_list_memory.store(lacks, Ordering::Relaxed);
    }

    /// The bytes by which the ledger may grow before reservations stop. `None` without a limit.
    pub(crate) fn ledger_room_bytes(&self) -> Option<u64> {
        if self.memory_level() != MemoryLevel::Enough {
            return Some(0);
        }
        Some(self.ledger_room_bytes.load(Ordering::Relaxed)).filter(|bytes| *bytes != u64::MAX)
    }

    /// Publishes by how many bytes the ledger of a node with a memory limit may still grow.
    pub fn set_ledger_room_bytes(&self, bytes: u64) {
        self.ledger_room_bytes.store(bytes, Ordering::Relaxed);
    }
}
