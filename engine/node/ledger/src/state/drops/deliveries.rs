//! The deliveries that products have got. A delivery note can turn up again after weeks, when the
//! ids of all requests are forgotten, so only their number limits how long they are kept.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use sluice_protocol::drops::Packed;
use sluice_protocol::folded::hash_words;
use sluice_protocol::limits::DELIVERIES_MAX;

/// The rows in one chunk. A change copies the last chunk if an image shares it.
const CHUNK_LEN: usize = 4096;

/// A row in its chunk, and in a tree that may be half empty.
const ROW_BYTES: usize = 3 * size_of::<(u64, u32)>();

/// Each row has the hash of a delivery and a product, and the units.
pub(crate) type DeliveryChunk = Arc<Vec<(u64, u32)>>;

#[derive(Default)]
pub(crate) struct DeliveryTable {
    /// The oldest is first, and all but the last are full.
    chunks: VecDeque<DeliveryChunk>,
    units: BTreeMap<u64, u32>,
}

impl DeliveryTable {
    /// The units that a product has got from a delivery.
    pub(crate) fn units(&self, delivery: u128, product: u64) -> Option<u32> {
        self.units.get(&row_key(delivery, product)).copied()
    }

    pub(crate) fn add(&mut self, delivery: u128, product: u64, units: u32) {
        self.push((row_key(delivery, product), units));
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.units.len() * ROW_BYTES
    }

    pub(super) fn freeze(&self) -> Vec<DeliveryChunk> {
        self.chunks.iter().cloned().collect()
    }

    pub(super) fn from_chunks(chunks: &[DeliveryChunk]) -> Self {
        let mut table = Self::default();
        chunks.iter().flat_map(|chunk| chunk.iter()).for_each(|row| table.push(*row));
        table
    }

    /// `None` if the section of an image is invalid.
    pub(crate) fn chunk_of_section(bytes: &[u8]) -> Option<DeliveryChunk> {
        DeliveryChunk::from_packed(bytes).filter(|chunk| (1..=CHUNK_LEN).contains(&chunk.len()))
    }

    fn push(&mut self, (key, units): (u64, u32)) {
        self.units.insert(key, units);
        match self.chunks.back_mut().filter(|chunk| chunk.len() < CHUNK_LEN) {
            Some(chunk) => Arc::make_mut(chunk).push((key, units)),
            None => self.chunks.push_back(Arc::new(vec![(key, units)])),
        }
        if self.chunks.len() > DELIVERIES_MAX / CHUNK_LEN + 1 {
            let oldest = self.chunks.pop_front().expect("there are many chunks");
            oldest.iter().for_each(|(key, _)| _ = self.units.remove(key));
        }
    }
}

fn row_key(delivery: u128, product: u64) -> u64 {
    hash_words(&[(delivery >> 64) as u64, delivery as u64, product]) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_keeps_the_newest_rows_also_in_its_image() {
        let mut table = DeliveryTable::default();
        let last = (DELIVERIES_MAX + CHUNK_LEN) as u64;
        (0..=last).for_each(|product| table.add(7, product, 3));
        for table in [DeliveryTable::from_chunks(&table.freeze()), table] {
            let oldest_promised = last + 1 - DELIVERIES_MAX as u64;
            let found = [0, oldest_promised, last].map(|product| table.units(7, product));
            assert_eq!((found, table.units(8, last)), ([None, Some(3), Some(3)], None));
        }
    }
}
