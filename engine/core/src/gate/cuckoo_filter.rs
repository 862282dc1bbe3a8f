//! An approximate set from which keys can be removed. It answers questions such as "does this user
//! already have units of this product?" and "is this id known?". It may answer *maybe* for a key
//! that it does not contain. It never answers *no* for a key that it contains.
//!
//! The layout follows the cuckoo filter (B. Fan et al., CoNEXT 2014). A bucket is one word with
//! four slots. Each slot can store a *fingerprint*: 16 bits of the hash of a key. A key has two
//! buckets, one with an even and one with an odd number, and is stored in the emptier one. If both
//! are full, a fingerprint of the even bucket moves to its own odd bucket. If this is not possible
//! either, the even bucket becomes *saturated*: it answers *maybe* from then on. Unlike in the
//! paper, a moved fingerprint never displaces another one. The table is so large that this is
//! almost never necessary.
//!
//! Each key adds one *copy* of its fingerprint. Two keys with the same fingerprint that share one
//! bucket also share the other, because the second bucket is computed from the first and the
//! fingerprint. So when one of the keys is removed, it does not matter which of the two copies is
//! deleted. With independent buckets, removing one key could hide the other.
//!
//! **Copies move from even to odd buckets, never back.** For this reason a reader needs no lock and
//! no second lookup. A reader checks the even bucket first. Suppose that it looks for a key K that
//! stays in the set, and finds no copy in the even bucket. Then the odd bucket has a copy at this
//! moment. Before the reader gets there, the writer may remove another key with the same
//! fingerprint. But a removal takes a copy from the odd bucket only if the even bucket has none. In
//! that case the odd bucket has one copy for each of these keys, so the copy for K remains.
//! Therefore the reader finds it. Release stores and acquire loads make this order the same on all
//! processors.
//!
//! The rate of false positives is 8 slots × the share of used slots × 2⁻¹⁶, plus the share of
//! saturated buckets. The second part is much smaller (see the tests).
//!
//! Deliberately not here: growth ([`super::growing_filter`]), and more than one writer.

use std::fmt;

use prefetch_index::prefetch_index;
#[cfg(not(loom))]
use zerocopy::FromZeros;

use super::sync::{AtomicU64, Ordering};

/// Minimum number of slots that [`CuckooFilter::with_capacity`] provides for each key. The number
/// is based on measurements with a full table whose keys are removed and inserted. With 2 slots,
/// one new key in 52 million saturates a bucket. With 8/5 slots, it is one in 48,000.
pub const SLOTS_PER_KEY: usize = 2;

const SLOTS: usize = 4;
const SLOT_BITS: usize = 16;

/// A one in every slot. A multiplication by it copies a fingerprint into all four slots, and the
/// search for zero slots subtracts it.
const LOW_BIT_OF_EACH_SLOT: u64 = 0x0001_0001_0001_0001;
const HIGH_BIT_OF_EACH_SLOT: u64 = LOW_BIT_OF_EACH_SLOT << (SLOT_BITS - 1);

/// The value of a saturated bucket. No fingerprint is 0xFFFF, so four fingerprints cannot have this
/// value.
const SATURATED: u64 = u64::MAX;

/// The value of an empty slot.
const EMPTY_SLOT: u64 = 0;

/// Number of different fingerprints. They are 1 ..= 0xFFFE.
const FINGERPRINTS: u64 = 0xFFFE;

/// Buckets in a memory page.
const PAGE_BUCKETS: u64 = 4096 / 8;

/// An approximate set of hashes. The caller computes them with a
/// [`HashKey`](crate::hash_key::HashKey), because a client that can compute hashes could choose
/// keys that are false positives. One thread writes, and any number of threads read.
pub struct CuckooFilter {
    /// The number of buckets is a power of two, and at least two.
    buckets: Box<[AtomicU64]>,
    saturated_buckets: AtomicU64,
}

impl fmt::Debug for CuckooFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let buckets = self.buckets.len();
        f.debug_struct("CuckooFilter")
            .field("buckets", &buckets)
            .field("saturated", &self.saturated_buckets())
            .finish()
    }
}

/// The fingerprint of a key, and the two buckets that may contain it.
struct BucketPair {
    fingerprint: u64,
    even: usize,
    odd: usize,
}

impl CuckooFilter {
    /// Creates a filter for `keys` keys. It uses 4 to 8 bytes for each key, and at most 1 of 10,000
    /// lookups is a false positive. It accepts more keys, but then more of its answers are *maybe*.
    pub fn with_capacity(keys: usize) -> Self {
        let buckets = keys.saturating_mul(SLOTS_PER_KEY).div_ceil(SLOTS).next_power_of_two().max(2);
        Self { buckets: zeroed_buckets(buckets), saturated_buckets: AtomicU64::new(0) }
    }

    /// Number of keys for which the filter is designed.
    pub fn capacity(&self) -> u64 {
        (self.buckets.len() * SLOTS / SLOTS_PER_KEY) as u64
    }

    /// The memory of the buckets in bytes.
    pub fn memory_bytes(&self) -> u64 {
        size_of_val(&*self.buckets) as u64
    }

    /// Whether the set may contain the key with this hash. If the insertion of the key happened
    /// before this call, in the sense of the memory model, the answer is `true` until the key is
    /// removed.
    pub fn maybe_contains(&self, hash: u64) -> bool {
        let BucketPair { fingerprint, even, odd } = self.buckets_of(hash);
        // Read the even bucket first. The module documentation explains why.
        [even, odd].into_iter().any(|bucket| {
            let word = self.buckets[bucket].load(Ordering::Acquire);
            word == SATURATED || find_slot(word, fingerprint).is_some()
        })
    }

    /// Starts to load the two buckets of a key into the processor cache, without waiting.
    #[inline]
    pub fn prefetch(&self, hash: u64) {
        let BucketPair { even, odd, .. } = self.buckets_of(hash);
        prefetch_index(&self.buckets, even);
        prefetch_index(&self.buckets, odd);
    }

    /// The [region](sluice_ledger::bulk_load) that contains the buckets of a key.
    pub(super) fn region_of(&self, hash: u64) -> u8 {
        let bucket_bits = self.buckets.len().trailing_zeros();
        (hash >> bucket_bits.saturating_sub(u8::BITS)) as u8
    }

    /// The number of whole memory pages that the buckets use.
    pub(super) fn page_count(&self) -> u64 {
        self.buckets.len() as u64 / PAGE_BUCKETS
    }

    /// Writes to one memory page of the filter, so that the operating system allocates the page
    /// now. Does nothing if the filter has fewer pages. Only the writer may call this.
    pub(super) fn prefault_page(&self, page: u64) {
        let bucket = page.saturating_mul(PAGE_BUCKETS);
        if let Some(bucket) =
            usize::try_from(bucket).ok().and_then(|bucket| self.buckets.get(bucket))
        {
            // Stores the value that is already there. This is safe because only this thread stores.
            bucket.store(bucket.load(Ordering::Relaxed), Ordering::Relaxed);
        }
    }

    /// Adds a key. A key that is added twice uses two slots, and must be removed twice. Only the
    /// writer may call this.
    pub fn insert(&self, hash: u64) {
        let BucketPair { fingerprint, even, odd } = self.buckets_of(hash);
        let (even_word, odd_word) = (self.load_bucket(even), self.load_bucket(odd));
        if even_word == SATURATED {
            return; // A saturated bucket answers *maybe* without the key.
        }
        if used_slots(odd_word) < used_slots(even_word) {
            let slot = find_slot(odd_word, EMPTY_SLOT)
                .expect("the emptier of two buckets that are not both full has a free slot");
            self.store_bucket(odd, replace_slot(odd_word, slot, fingerprint));
        } else if let Some(slot) =
            find_slot(even_word, EMPTY_SLOT).or_else(|| self.copy_to_odd_bucket(even))
        {
            self.store_bucket(even, replace_slot(even_word, slot, fingerprint));
        } else {
            self.store_bucket(even, SATURATED);
            self.saturated_buckets.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Removes a key that was inserted. Only the writer may call this.
    ///
    /// If the even bucket is saturated, nothing is removed: the filter no longer knows which copies
    /// the bucket contained. A reader that read the even bucket before it was saturated may still
    /// need the copy in the odd one.
    pub fn remove(&self, hash: u64) {
        let BucketPair { fingerprint, even, odd } = self.buckets_of(hash);
        if self.load_bucket(even) == SATURATED {
            return;
        }
        // Remove from the even bucket first. The module documentation explains why.
        for bucket in [even, odd] {
            let word = self.load_bucket(bucket);
            if let Some(slot) = find_slot(word, fingerprint) {
                self.store_bucket(bucket, replace_slot(word, slot, EMPTY_SLOT));
                return;
            }
        }
    }

    /// Removes all keys. Only the writer may call this. A concurrent reader may miss any key.
    pub fn clear(&self) {
        for bucket in &self.buckets {
            bucket.store(0, Ordering::Release);
        }
        self.saturated_buckets.store(0, Ordering::Relaxed);
    }

    /// Number of saturated buckets. If it grows, the filter is too small.
    pub fn saturated_buckets(&self) -> u64 {
        self.saturated_buckets.load(Ordering::Relaxed)
    }

    fn buckets_of(&self, hash: u64) -> BucketPair {
        // The fingerprint comes from the upper bits and the bucket from the lower bits, so they are
        // independent.
        let fingerprint = 1 + (((hash >> 48) * FINGERPRINTS) >> SLOT_BITS);
        let first = hash as usize & (self.buckets.len() - 1);
        let second = self.alternate_bucket(first, fingerprint);
        let (even, odd) = if first.is_multiple_of(2) { (first, second) } else { (second, first) };
        BucketPair { fingerprint, even, odd }
    }

    /// The other bucket for a fingerprint in this bucket. Applied twice, it returns the first
    /// bucket.
    fn alternate_bucket(&self, bucket: usize, fingerprint: u64) -> usize {
        // Fibonacci hashing (Knuth vol. 3, 6.4). The distance is odd, so each pair has an even and
        // an odd bucket.
        let distance = (fingerprint.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 24) | 1;
        // Both buckets are in the same memory page, so the processor looks up only one page.
        bucket ^ ((distance % PAGE_BUCKETS) as usize & (self.buckets.len() - 1))
    }

    /// Copies one fingerprint of a full even bucket to its odd bucket, so that the caller can reuse
    /// its slot. Of the four fingerprints, it chooses the one whose odd bucket is the emptiest.
    /// Returns the slot in the even bucket, or `None` if all four odd buckets are full.
    fn copy_to_odd_bucket(&self, even: usize) -> Option<usize> {
        let word = self.load_bucket(even);
        let candidates = (0..SLOTS).map(|slot| {
            let fingerprint = word >> (slot * SLOT_BITS) & 0xFFFF;
            (slot, fingerprint, self.alternate_bucket(even, fingerprint))
        });
        let (slot, fingerprint, odd) =
            candidates.min_by_key(|(.., odd)| used_slots(self.load_bucket(*odd)))?;
        let odd_word = self.load_bucket(odd);
        let free_slot = find_slot(odd_word, EMPTY_SLOT)?;
        self.store_bucket(odd, replace_slot(odd_word, free_slot, fingerprint));
        Some(slot)
    }

    /// Reads a bucket for the writer. Relaxed is sufficient, because no other thread stores.
    fn load_bucket(&self, bucket: usize) -> u64 {
        self.buckets[bucket].load(Ordering::Relaxed)
    }

    fn store_bucket(&self, bucket: usize, word: u64) {
        self.buckets[bucket].store(word, Ordering::Release);
    }
}

/// Creates empty buckets. For a large filter, the allocator gets zeroed pages from the operating
/// system and does not write to them.
#[cfg(not(loom))]
fn zeroed_buckets(buckets: usize) -> Box<[AtomicU64]> {
    <[AtomicU64]>::new_box_zeroed_with_elems(buckets).expect("cannot allocate memory for a filter")
}

#[cfg(loom)]
fn zeroed_buckets(buckets: usize) -> Box<[AtomicU64]> {
    (0..buckets).map(|_| AtomicU64::new(0)).collect()
}

/// The lowest slot that contains the fingerprint. With [`EMPTY_SLOT`], the lowest empty slot.
fn find_slot(word: u64, fingerprint: u64) -> Option<usize> {
    // A matching slot becomes zero. Subtracting one from every slot then sets its highest bit,
    // which was not set before. A borrow can give wrong results for the slots above a zero slot,
    // but not for the lowest zero slot.
    let difference = word ^ (fingerprint * LOW_BIT_OF_EACH_SLOT);
    let zeros = difference.wrapping_sub(LOW_BIT_OF_EACH_SLOT) & !difference & HIGH_BIT_OF_EACH_SLOT;
    (zeros != 0).then(|| zeros.trailing_zeros() as usize / SLOT_BITS)
}

fn used_slots(word: u64) -> usize {
    (0..SLOTS).filter(|slot| word >> (slot * SLOT_BITS) & 0xFFFF != 0).count()
}

fn replace_slot(word: u64, slot: usize, fingerprint: u64) -> u64 {
    let shift = slot * SLOT_BITS;
    (word & !(0xFFFF << shift)) | (fingerprint << shift)
}
