//! Says which blocks of records may contain the records of a user or a key, or the reservations of
//! a product in one state. A lookup reads only these blocks.
//!
//! Each block has a Bloom filter of four bytes for each row. New records are neighbours, so they
//! change a filter that is in the processor cache, whereas a table of users would cost each
//! reservation a cache miss. A filter cannot forget, so it is rebuilt after many changes. Chosen
//! ids can fill a filter, which only makes lookups read more blocks.
//!
//! The index is not part of the replicated state, and each node can switch it off.

use sluice_protocol::ReservationState;
use sluice_protocol::text::BuyerKey;

use super::list::{RECORDS_PER_CHUNK, RecordRows};
use super::row::OutcomeRecord;
use crate::containers::TextTable;

/// The records with their texts.
type IndexedRows<'a> = (&'a RecordRows, &'a TextTable<RECORDS_PER_CHUNK>);

pub(crate) const BLOCK_ROWS: u32 = 1024;
const FILTER_WORDS: usize = BLOCK_ROWS as usize / 2;

/// Each reservation changes its filter twice, so a filter covers at most two generations of rows.
const CHANGES_MAX: u32 = 4 * BLOCK_ROWS;

/// One word of a filter, and the four bits in it that stand for a key.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct FilterProbe(usize, u64);

impl FilterProbe {
    #[inline]
    pub(crate) fn user(user: u64) -> Self {
        let product = u128::from(user ^ 0x243f_6a88_85a3_08d3) * 0x9e37_79b9_7f4a_7c15;
        let hash = (product as u64 ^ (product >> 64) as u64).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let bits = [58, 52, 46, 40].iter().fold(0, |bits, shift| bits | 1 << (hash >> shift & 63));
        Self((hash >> 31) as usize % FILTER_WORDS, bits)
    }

    #[inline]
    pub(crate) fn product(slot: u32, state: ReservationState) -> Self {
        Self::user(!(u64::from(slot) << 8 | state as u64))
    }
}

struct BlockFilter {
    words: [u64; FILTER_WORDS],
    changes: u32,
    /// The exact number of holds, because nearly all blocks have had some.
    holds: u32,
    /// The product and the state that were added last. Neighbours mostly share them.
    last: Option<(u32, ReservationState)>,
}

impl BlockFilter {
    const EMPTY: Self = Self { words: [0; FILTER_WORDS], changes: 0, holds: 0, last: None };

    #[inline]
    fn set(&mut self, FilterProbe(word, bits): FilterProbe) {
        self.words[word] |= bits;
    }

    #[inline]
    fn add(&mut self, record: &OutcomeRecord, state: ReservationState) {
        self.set(FilterProbe::user(record.user));
        if self.last.replace((record.product, state)) != self.last {
            self.set(FilterProbe::product(record.product, state));
        }
        self.holds += u32::from(state == ReservationState::Held);
    }

    fn add_keys(&mut self, keys: &[BuyerKey]) {
        keys.iter().for_each(|key| self.set(FilterProbe::user(key.number().0)));
    }

    #[cold]
    fn build((rows, texts): IndexedRows<'_>, block: u32) -> Box<Self> {
        let mut filter = Box::new(Self::EMPTY);
        let slots = (block * BLOCK_ROWS..rows.len()).take(BLOCK_ROWS as usize);
        for slot in slots {
            let record = rows.get(slot);
            if record.has_taken_units() {
                filter.add(record, record.state());
                filter.add_keys(texts.get(slot).keys);
            } else if record.is_folded() {
                filter.add(record, ReservationState::Confirmed);
                filter.add_keys(texts.get(rows.place_in_folded(slot).0).keys);
            } else if record.has_buyer() || record.is_refund() {
                filter.set(FilterProbe::user(record.user));
            }
        }
        filter
    }
}

/// The filters of all blocks.
#[derive(Default)]
pub(crate) struct LookupIndex {
    blocks: Vec<Box<BlockFilter>>,
}

impl LookupIndex {
    pub(crate) fn build(rows: IndexedRows<'_>) -> Self {
        let blocks = 0..rows.0.len().div_ceil(BLOCK_ROWS);
        Self { blocks: blocks.map(|block| BlockFilter::build(rows, block)).collect() }
    }

    /// Records that the reservation in this slot has just got this state.
    #[inline]
    pub(crate) fn add(&mut self, rows: IndexedRows<'_>, slot: u32, state: ReservationState) {
        match self.blocks.get_mut((slot / BLOCK_ROWS) as usize) {
            Some(filter) if filter.changes < CHANGES_MAX => {
                filter.changes += 1;
                filter.add(rows.0.get(slot), state);
            }
            _ => self.rebuild(rows, slot / BLOCK_ROWS),
        }
    }

    /// Records the user of a new refusal, return, refund or folded order.
    pub(crate) fn add_buyer(&mut self, rows: IndexedRows<'_>, slot: u32) {
        match self.blocks.get_mut((slot / BLOCK_ROWS) as usize) {
            Some(filter) if filter.changes < CHANGES_MAX => {
                filter.changes += 1;
                filter.set(FilterProbe::user(rows.0.get(slot).user));
            }
            _ => self.rebuild(rows, slot / BLOCK_ROWS),
        }
    }

    /// Records the keys of a reservation that was added.
    pub(crate) fn add_keys(&mut self, slot: u32, keys: &[BuyerKey]) {
        self.blocks[(slot / BLOCK_ROWS) as usize].add_keys(keys);
    }

    /// Records that the hold in this slot is about to end.
    #[inline]
    pub(crate) fn end_hold(&mut self, slot: u32) {
        self.blocks[(slot / BLOCK_ROWS) as usize].holds -= 1;
    }

    #[cold]
    fn rebuild(&mut self, rows: IndexedRows<'_>, block: u32) {
        let len = self.blocks.len().max(block as usize + 1);
        self.blocks.resize_with(len, || Box::new(BlockFilter::EMPTY));
        self.blocks[block as usize] = BlockFilter::build(rows, block);
    }

    /// Whether the block may have a reservation with this key that is, or is not, a hold.
    #[inline]
    pub(crate) fn may_contain(&self, block: u32, probe: FilterProbe, is_hold: bool) -> bool {
        self.blocks.get(block as usize).is_some_and(|filter| {
            filter.words[probe.0] & probe.1 == probe.1 && (!is_hold || filter.holds > 0)
        })
    }

    pub(crate) fn memory_bytes(&self) -> u64 {
        (self.blocks.len() * size_of::<BlockFilter>()) as u64
    }
}
