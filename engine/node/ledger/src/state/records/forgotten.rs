//! The ids that have sold or changed stock, and whose records are gone.
//!
//! A payment can come long after its hold was forgotten. The shop can act on it only if the ledger
//! is certain that the id has sold nothing. So each forgotten paid order sets a few bits in a Bloom
//! filter. An id whose bits are not all set was never sold. It needs up to 10 MiB. The fuller
//! it is, the more often it doubts an id that was never sold, but it never misses a paid order.

use std::collections::BTreeMap;
use std::sync::Arc;

use rkyv::{Archive, Serialize};
use sluice_protocol::folded::hash_words;

use crate::vocabulary::formats::Formats;
use crate::vocabulary::image_parts::{ImageError, check_section_position};

/// A chunk is allocated with its first bit, and is copied if an image still uses it.
const CHUNK_WORDS: u32 = 256;
const WORDS: u32 = 1 << 20;
const BITS_PER_ID: u32 = 6;

/// A section has at most 768 KiB.
const CHUNKS_PER_SECTION: usize = 256;

/// What the ledger knows about the paid orders that it has forgotten. Times are ledger
/// milliseconds.
#[derive(Clone, Debug, Default)]
pub(crate) struct ForgottenOrders {
    /// An older format has forgotten paid orders before this time, and the filter lacks them. 0 =
    /// none.
    pub(crate) unlisted_ms: u64,
    /// All paid orders in the filter are older than this.
    pub(crate) listed_ms: u64,
    /// All sold orders that have lost their records since are older than this.
    pub(crate) orders_ms: u64,
    /// The last end of a return period whose order has given way early.
    pub(crate) early_until_ms: u64,
    chunks: BTreeMap<u32, Arc<FilterChunk>>,
}

/// The words of a chunk that are not zero, in their order. A few thousand ids reach all chunks, so
/// whole ones would need more memory than the records that gave way.
#[derive(Clone, Debug, Default)]
struct FilterChunk {
    offsets: Vec<u8>,
    words: Vec<u64>,
}

const _: () = assert!(CHUNK_WORDS == 1 << u8::BITS);

/// The times, and a part of the words that are not zero, each with its position.
#[derive(Archive, Serialize)]
pub(crate) struct ForgottenSection {
    index: u64,
    /// The number of chunks in the earlier sections, and in all.
    first: u32,
    chunks_len: u32,
    /// `None` if the ledger still has the rules of an older format.
    times_ms: Option<[u64; 4]>,
    words: Vec<(u32, u64)>,
}

impl ForgottenSection {
    /// The section of a ledger without a filter. With it, a missing section is always damage.
    pub(crate) fn without_filter(index: u64) -> Self {
        Self { index, first: 0, chunks_len: 0, times_ms: None, words: Vec::new() }
    }
}

/// Reads the filter from the sections of one image.
#[derive(Debug)]
pub(crate) struct ForgottenLoader {
    orders: Option<ForgottenOrders>,
    is_required: bool,
    is_complete: bool,
}

impl ForgottenLoader {
    pub(crate) fn new(format: u8) -> Self {
        Self {
            orders: None,
            is_required: format >= Formats::LASTING_ORDERS_FROM,
            is_complete: false,
        }
    }

    pub(crate) fn load(
        &mut self,
        index: u64,
        section: &ArchivedForgottenSection,
    ) -> Result<(), ImageError> {
        let invalid = ImageError::Damaged("the filter of forgotten sales is invalid");
        if self.is_complete {
            return Err(invalid);
        }
        check_section_position(
            index,
            self.chunks_len(),
            section.index.to_native(),
            section.first.to_native(),
        )?;
        if let Some(times_ms) = section.times_ms.as_ref() {
            let orders = self.orders.get_or_insert_default();
            [orders.unlisted_ms, orders.listed_ms, orders.orders_ms, orders.early_until_ms] =
                times_ms.map(u64::from);
            for word in section.words.iter() {
                if word.0 >= WORDS || word.1 == 0 {
                    return Err(invalid);
                }
                orders.set(word.0.to_native(), word.1.to_native());
            }
        }
        self.is_required = true;
        self.is_complete = section.chunks_len == self.chunks_len();
        Ok(())
    }

    pub(crate) fn finish(self) -> Result<Option<ForgottenOrders>, ImageError> {
        if self.is_required && !self.is_complete {
            return Err(ImageError::Damaged("the filter of forgotten sales is incomplete"));
        }
        Ok(self.orders)
    }

    fn chunks_len(&self) -> u32 {
        self.orders.as_ref().map_or(0, |orders| orders.chunks.len() as u32)
    }
}

impl ForgottenOrders {
    pub(crate) fn new(unlisted_ms: u64) -> Self {
        Self { unlisted_ms, ..Self::default() }
    }

    pub(crate) fn add(&mut self, id: u128, sold_ms: u64) {
        self.add_hidden(id, sold_ms);
        self.orders_ms = self.orders_ms.max(sold_ms.saturating_add(1));
    }

    /// Adds an id whose effect no list of orders misses: a change of stock, or a paid order that
    /// still has its record, but that the id no longer finds.
    pub(crate) fn add_hidden(&mut self, id: u128, time_ms: u64) {
        let (position, bits) = bits_of(id);
        self.set(position, bits);
        self.listed_ms = self.listed_ms.max(time_ms.saturating_add(1));
    }

    pub(crate) fn may_contain(&self, id: u128) -> bool {
        let (position, bits) = bits_of(id);
        let chunk = self.chunks.get(&(position / CHUNK_WORDS));
        chunk.is_some_and(|chunk| {
            let found = chunk.offsets.binary_search(&(position as u8));
            found.is_ok_and(|nth| chunk.words[nth] & bits == bits)
        })
    }

    /// At least one section, which has the times.
    pub(crate) fn sections(self, index: u64) -> impl Iterator<Item = ForgottenSection> {
        let times_ms = [self.unlisted_ms, self.listed_ms, self.orders_ms, self.early_until_ms];
        let chunks_len = self.chunks.len() as u32;
        let mut chunks = self.chunks.into_iter();
        (0..chunks_len.max(1)).step_by(CHUNKS_PER_SECTION).map(move |first| {
            let mut words = Vec::new();
            for (number, chunk) in chunks.by_ref().take(CHUNKS_PER_SECTION) {
                let positions =
                    chunk.offsets.iter().map(|it| number * CHUNK_WORDS + u32::from(*it));
                words.extend(positions.zip(chunk.words.iter().copied()));
            }
            ForgottenSection { index, first, chunks_len, times_ms: Some(times_ms), words }
        })
    }

    fn set(&mut self, position: u32, bits: u64) {
        let chunk = Arc::make_mut(self.chunks.entry(position / CHUNK_WORDS).or_default());
        match chunk.offsets.binary_search(&(position as u8)) {
            Ok(nth) => chunk.words[nth] |= bits,
            Err(nth) => {
                chunk.offsets.insert(nth, position as u8);
                chunk.words.insert(nth, bits);
            }
        }
    }
}

/// The position of an id's word, and its bits in it. They are part of the format.
fn bits_of(id: u128) -> (u32, u64) {
    let hash = hash_words(&[id as u64, (id >> 64) as u64]);
    let bits = (0..BITS_PER_ID).fold(0, |bits, nth| bits | 1 << (hash >> (64 + 6 * nth) & 63));
    (hash as u32 % WORDS, bits)
}
