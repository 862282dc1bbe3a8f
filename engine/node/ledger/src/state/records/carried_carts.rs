//! The rows of carts that have no slot of their own.
//!
//! After the first request of a purchase, the row of its cart says only when that came. Most
//! carts never get another one. So the record with the cart's key *carries* the row: it has a flag,
//! and this table has the time. The row gets a slot before it changes, and before its carrier is
//! freed or folded. It counts as a record in both forms, so no rule can tell them apart.

use std::sync::Arc;

use super::list::RECORDS_PER_CHUNK;
use super::row::OutcomeRecord;
use crate::containers::FrozenChunk;

/// The times of the carried rows, by the slot of their carrier. A clone shares the chunks.
#[derive(Clone, Default)]
pub(crate) struct CarriedCarts {
    /// The time for a slot means nothing unless its record has the flag.
    chunks: Vec<Option<Arc<[u64]>>>,
    len: u32,
}

impl CarriedCarts {
    pub(super) fn len(&self) -> u32 {
        self.len
    }

    pub(super) fn memory_bytes(&self) -> u64 {
        self.chunks.iter().flatten().map(|times| size_of_val(&**times) as u64).sum()
    }

    /// The time for each carrier in a chunk, in the order of their slots.
    pub(crate) fn times_in(&self, chunk: &FrozenChunk<OutcomeRecord>) -> Vec<u64> {
        let Some(Some(times)) = self.chunks.get(chunk.first_row as usize / RECORDS_PER_CHUNK)
        else {
            return Vec::new();
        };
        let carriers = chunk.rows().iter().zip(&**times).filter(|(row, _)| row.carries_cart());
        carriers.map(|(_, time_ms)| *time_ms).collect()
    }

    #[inline]
    pub(super) fn time_ms(&self, slot: u32) -> u64 {
        let times = self.chunks[slot as usize / RECORDS_PER_CHUNK].as_ref();
        times.expect("a carrier has a time")[slot as usize % RECORDS_PER_CHUNK]
    }

    #[inline]
    pub(super) fn add(&mut self, slot: u32, time_ms: u64) {
        let number = slot as usize / RECORDS_PER_CHUNK;
        if number >= self.chunks.len() {
            self.chunks.resize(number + 1, None);
        }
        let zeros = || std::iter::repeat_n(0, RECORDS_PER_CHUNK).collect();
        let times = Arc::make_mut(self.chunks[number].get_or_insert_with(zeros));
        times[slot as usize % RECORDS_PER_CHUNK] = time_ms;
        self.len += 1;
    }

    /// Call it when a record has lost the flag.
    pub(super) fn count_removal(&mut self) {
        self.len -= 1;
    }
}
