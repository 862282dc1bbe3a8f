//! One shard of a hash table: an array of *bins*. Each bin fills one cache line.
//!
//! The hash of an entry selects its *home* bin. If this bin is full, the entry is stored in the
//! next bin that has a free place. So all bins from an entry's home up to the bin before the
//! entry are full. When an entry is removed, later entries move back to keep this true, so no
//! deletion markers are necessary. Entries in a bin have no gaps, so the last place shows whether
//! the bin is full.
//!
//! This is linear probing with buckets (Knuth vol. 3, 6.4). It has little clustering, because a
//! bin with several places rarely overflows.

use std::marker::PhantomData;

use super::hash_key::HashKey;
use super::shard_bins::ShardBins;
use super::table_memory::Ordering::Relaxed;
use super::table_memory::{BIN_WORDS, BinWords};

/// An entry of a table. It has one word if a bin has 8 entries, and two if it has 4.
pub(crate) trait TableEntry: Copy {
    /// The first word is never 0, which marks a free place.
    fn to_words(self) -> [u64; 2];

    fn from_words(words: [u64; 2]) -> Self;

    /// The [`position_hash`] under which the entry was inserted.
    fn position_hash(&self, hash_key: &HashKey) -> u32;
}

/// The part of a hash that selects the home bin in a shard.
#[inline]
pub(crate) fn position_hash(hash: u64) -> u32 {
    (hash >> 16) as u32
}

/// One bin with `N` places.
#[derive(Clone, Copy)]
pub(crate) struct TableBin<'a, E, const N: usize>(&'a BinWords, PhantomData<E>);

impl<E: TableEntry, const N: usize> TableBin<'_, E, N> {
    #[inline]
    pub(crate) fn get(self, place: usize) -> E {
        const { assert!(N == BIN_WORDS || 2 * N == BIN_WORDS) }
        let second = if N < BIN_WORDS { self.0[N + place].load(Relaxed) } else { 0 };
        E::from_words([self.0[place].load(Relaxed), second])
    }

    #[inline]
    pub(crate) fn set(self, place: usize, entry: E) {
        let [first, second] = entry.to_words();
        if N < BIN_WORDS {
            self.0[N + place].store(second, Relaxed);
        }
        self.0[place].store(first, Relaxed);
    }

    #[inline]
    pub(crate) fn is_used(self, place: usize) -> bool {
        self.0[place].load(Relaxed) != 0
    }

    #[inline]
    pub(crate) fn len(self) -> usize {
        (0..N).map(|place| usize::from(self.is_used(place))).sum()
    }

    #[inline]
    pub(crate) fn entries(self) -> impl Iterator<Item = E> {
        (0..self.len()).map(move |place| self.get(place))
    }

    /// Removes an entry, and moves the last one into its place. Returns whether the bin was full.
    fn remove(self, place: usize) -> bool {
        let last = self.len() - 1;
        self.set(place, self.get(last));
        self.0[last].store(0, Relaxed);
        last == N - 1
    }
}

/// A view of one shard with `len` bins.
#[derive(Clone, Copy)]
pub(crate) struct TableShard<'a, E, const N: usize> {
    bins: &'a ShardBins,
    pub(crate) number: usize,
    pub(crate) len: usize,
    entries: PhantomData<E>,
}

/// Where an entry is stored.
pub(crate) struct EntryPlace<E> {
    pub(crate) entry: E,
    pub(crate) bin: usize,
    pub(crate) place: usize,
}

impl<'a, E: TableEntry, const N: usize> TableShard<'a, E, N> {
    #[inline]
    pub(crate) fn new(bins: &'a ShardBins, number: usize, len: usize) -> Self {
        Self { bins, number, len, entries: PhantomData }
    }

    #[inline]
    pub(crate) fn bin(self, bin: usize) -> TableBin<'a, E, N> {
        TableBin(self.bins.bin(self.number, bin), PhantomData)
    }

    pub(crate) fn entries(self) -> impl Iterator<Item = E> {
        (0..self.len).flat_map(move |bin| self.bin(bin).entries())
    }

    /// A multiplication and a shift map the hash to a bin, so the number of bins need not be a
    /// power of two (D. Lemire, 2019).
    #[inline]
    pub(crate) fn home_bin(self, position_hash: u32) -> usize {
        ((u64::from(position_hash) * self.len as u64) >> 32) as usize
    }

    /// Number of steps forward from one bin to another.
    pub(crate) fn distance(self, from: usize, to: usize) -> usize {
        if to >= from { to - from } else { to + self.len - from }
    }

    /// Finds the entry for which both functions return true. `may_match` also gets free places.
    #[inline(always)]
    pub(crate) fn find(
        self,
        position_hash: u32,
        may_match: impl Fn(&E) -> bool,
        is_match: impl Fn(&E) -> bool,
    ) -> Option<EntryPlace<E>> {
        self.search(position_hash, may_match, is_match).ok()
    }

    /// Like [`Self::find`]. The error is the bin that would take the entry.
    #[inline(always)]
    pub(crate) fn search(
        self,
        position_hash: u32,
        may_match: impl Fn(&E) -> bool,
        is_match: impl Fn(&E) -> bool,
    ) -> Result<EntryPlace<E>, usize> {
        let mut number = self.home_bin(position_hash);
        // While the shard grows, a reader on another thread may see only full bins.
        for _ in 0..self.len {
            let bin = self.bin(number);
            for place in 0..N {
                let entry = bin.get(place);
                if may_match(&entry) && bin.is_used(place) && is_match(&entry) {
                    return Ok(EntryPlace { entry, bin: number, place });
                }
            }
            if !bin.is_used(N - 1) {
                break;
            }
            number = self.next_bin(number);
        }
        Err(number)
    }

    /// Adds an entry. The shard must have a free place.
    #[inline(always)]
    pub(crate) fn add(self, position_hash: u32, entry: E) {
        let mut number = self.home_bin(position_hash);
        loop {
            let bin = self.bin(number);
            if !bin.is_used(N - 1) {
                return bin.set(bin.len(), entry);
            }
            number = self.next_bin(number);
        }
    }

    /// Removes an entry. Entries that had to pass its bin, because it was full, move back.
    pub(crate) fn remove(self, mut open_bin: usize, place: usize, hash_key: &HashKey) {
        let mut was_full = self.bin(open_bin).remove(place);
        let mut number = self.next_bin(open_bin);
        // The loop ends, because a shard always has a bin that is not full.
        while was_full && number != open_bin {
            let bin = self.bin(number);
            let steps = self.distance(open_bin, number);
            was_full = bin.is_used(N - 1);
            // An entry can move if a search from its home bin reaches the open bin first.
            let can_move = |entry: E| {
                self.distance(self.home_bin(entry.position_hash(hash_key)), number) >= steps
            };
            if let Some(place) = bin.entries().position(can_move) {
                self.bin(open_bin).set(N - 1, bin.get(place));
                bin.remove(place);
                open_bin = number;
            }
            number = self.next_bin(number);
        }
    }

    #[inline]
    fn next_bin(self, bin: usize) -> usize {
        if bin + 1 == self.len { 0 } else { bin + 1 }
    }
}
