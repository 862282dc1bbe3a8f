//! A hash table that grows in small steps, so that no log entry has to wait until the whole table
//! is moved. Other threads can ask a [`TableReader`] whether it may have a key.
//!
//! The upper bits of a hash select one of many *shards*. Each shard is a separate table and grows
//! on its own. Later shards grow at a lower load, so they do not grow at the same time. With ten
//! million entries, a few thousand are moved at a time.
//!
//! An entry computes its own position, and the caller compares keys.

use std::hash::{BuildHasher, Hash};
use std::marker::PhantomData;
use std::sync::Arc;

use super::hash_key::HashKey;
use super::shard_bins::{ShardBins, next_len};
use super::table_memory::BinWords;
use super::table_shard::{TableEntry, TableShard, position_hash};

/// The first shard grows when this many thousandths of its places are in use.
const LOAD_MAX: usize = 875;

/// The last shard grows at a load that is lower by nearly this much.
const LOAD_SPREAD: usize = 175;

/// A shard grows by two slabs, which is about 40 %. All shards pass through the same lengths, so
/// that their loads alone spread the moments of their growth.
fn grown_len(len: usize) -> usize {
    if len < 3 { len + 1 } else { next_len(next_len(len)) }
}

/// The [region](crate::containers::bulk_load) of a hash. A region consists of neighbouring shards.
pub(crate) fn region_of(hash: u64) -> u8 {
    (hash >> 56) as u8
}

/// The entry of a table that finds the rows of products or bans by a number.
#[derive(Clone, Copy)]
pub(crate) struct KeySlot {
    pub(crate) key: u64,
    pub(crate) slot: u32,
}

impl TableEntry for KeySlot {
    #[inline]
    fn to_words(self) -> [u64; 2] {
        [(!self.slot).into(), self.key]
    }

    #[inline]
    fn from_words([slot, key]: [u64; 2]) -> Self {
        Self { key, slot: !slot as u32 }
    }

    fn position_hash(&self, hash_key: &HashKey) -> u32 {
        position_hash(hash_key.hash_one(self.key))
    }
}

/// The entry of a table that finds the rows of records or tallies. Only the row has the key.
#[derive(Clone, Copy)]
pub(crate) struct HashSlot {
    /// The part of the key's hash that decides the position in the table.
    pub(crate) hash_part: u32,
    pub(crate) slot: u32,
}

impl TableEntry for HashSlot {
    #[inline]
    fn to_words(self) -> [u64; 2] {
        [u64::from(!self.slot) << 32 | u64::from(self.hash_part), 0]
    }

    #[inline]
    fn from_words([word, _]: [u64; 2]) -> Self {
        Self { hash_part: word as u32, slot: !(word >> 32) as u32 }
    }

    #[inline]
    fn position_hash(&self, _: &HashKey) -> u32 {
        self.hash_part
    }
}

/// Reads a table from any thread, and never waits.
#[derive(Clone)]
pub(crate) struct TableReader<E, const N: usize>(Arc<ShardBins>, PhantomData<E>);

impl<E: TableEntry, const N: usize> TableReader<E, N> {
    /// `false` means that no entry matched at some moment during this call. An entry whose
    /// insertion happened before the call is found until it is removed.
    #[inline]
    pub(crate) fn may_contain(&self, hash: u64, may_match: impl Fn(&E) -> bool) -> bool {
        let number = self.0.shard_of(hash);
        let search = |len| {
            let shard = TableShard::<E, N>::new(&self.0, number, len);
            shard.find(position_hash(hash), may_match, |_| true).is_some()
        };
        self.0.read(number, search).unwrap_or(true)
    }

    /// Starts to load the home bin for this hash into the processor cache, and does not wait for
    /// it. Call it well before the lookup.
    #[inline]
    pub(crate) fn prefetch(&self, hash: u64) {
        let shard = self.shard_of(hash);
        self.0.prefetch(shard.number, shard.home_bin(position_hash(hash)));
    }

    #[inline]
    fn shard_of(&self, hash: u64) -> TableShard<'_, E, N> {
        self.shard(self.0.shard_of(hash))
    }

    #[inline]
    fn shard(&self, number: usize) -> TableShard<'_, E, N> {
        TableShard::new(&self.0, number, self.0.len(number))
    }
}

/// A hash table that grows shard by shard, with `N` entries in each cache line. The ledger uses it
/// for ids, products, bans and unit counts.
pub(crate) struct ShardedTable<E, const N: usize> {
    reader: TableReader<E, N>,
    /// How many more entries each shard takes before it grows.
    free_places: Box<[u32]>,
    hash_key: HashKey,
    moved_entries: u64,
}

impl<E: TableEntry, const N: usize> ShardedTable<E, N> {
    /// Creates a table with 2 to the power of `shard_bits` shards. It has capacity for `capacity`
    /// entries before a shard grows, unless the hashes are distributed very unevenly.
    pub(crate) fn with_capacity(shard_bits: u32, capacity: usize, hash_key: HashKey) -> Self {
        let shards = 1 << shard_bits;
        let mut table = Self {
            reader: TableReader(Arc::new(ShardBins::new(shards)), PhantomData),
            free_places: vec![0; shards].into(),
            hash_key,
            moved_entries: 0,
        };
        if capacity > 0 {
            // The standard deviation of the number of entries in a shard is the square root of the
            // average. A margin of four standard deviations is enough.
            let places = capacity / shards + 4 * ((capacity / shards).isqrt() + 1);
            let mut len = 1;
            for number in 0..shards {
                while table.capacity_of(number, len) < places {
                    len = grown_len(len);
                }
                table.resize(number, len);
            }
        }
        table
    }

    pub(crate) fn reader(&self) -> TableReader<E, N> {
        self.reader.clone()
    }

    #[inline]
    pub(crate) fn hash(&self, key: impl Hash) -> u64 {
        self.hash_key.hash_one(key)
    }

    /// Memory of all bins, in bytes.
    pub(crate) fn memory_bytes(&self) -> u64 {
        self.shards().map(|shard| (shard.len * size_of::<BinWords>()) as u64).sum()
    }

    /// Number of entries that were moved because a shard grew, since the table was created.
    pub(crate) fn moved_entries(&self) -> u64 {
        self.moved_entries
    }

    /// See [`TableReader::prefetch`].
    #[inline]
    pub(crate) fn prefetch(&self, hash: u64) {
        self.reader.prefetch(hash);
    }

    /// Finds the entry with this hash for which `is_match` returns true. `may_match` excludes most
    /// other entries first, and must only read the entry itself.
    #[inline]
    pub(crate) fn find(
        &self,
        hash: u64,
        may_match: impl Fn(&E) -> bool,
        is_match: impl Fn(&E) -> bool,
    ) -> Option<E> {
        Some(self.reader.shard_of(hash).find(position_hash(hash), may_match, is_match)?.entry)
    }

    /// Changes the matching entry, if there is one. `change` must keep its key.
    #[inline]
    pub(crate) fn update<T>(
        &mut self,
        hash: u64,
        is_match: impl Fn(&E) -> bool,
        change: impl FnOnce(&mut E) -> T,
    ) -> Option<T> {
        let shard = self.reader.shard_of(hash);
        let mut found = shard.find(position_hash(hash), is_match, |_| true)?;
        let result = change(&mut found.entry);
        shard.bin(found.bin).set(found.place, found.entry);
        Some(result)
    }

    /// Adds an entry with one search. Returns `false`, and changes nothing, if one matches.
    #[inline]
    pub(crate) fn insert_new(
        &mut self,
        hash: u64,
        is_match: impl Fn(&E) -> bool,
        entry: E,
    ) -> bool {
        let shard = self.reader.shard_of(hash);
        let Err(bin) = shard.search(position_hash(hash), is_match, |_| true) else { return false };
        if self.free_places[shard.number] == 0 {
            self.insert(hash, entry);
        } else {
            self.free_places[shard.number] -= 1;
            let bin = shard.bin(bin);
            bin.set(bin.len(), entry);
        }
        true
    }

    /// Adds an entry. Its key must not exist yet.
    #[inline]
    pub(crate) fn insert(&mut self, hash: u64, entry: E) {
        let number = self.reader.0.shard_of(hash);
        if self.free_places[number] == 0 {
            self.resize(number, grown_len(self.reader.0.len(number)));
        }
        self.free_places[number] -= 1;
        self.reader.shard(number).add(position_hash(hash), entry);
    }

    /// Removes and returns the entry with this hash for which `is_match` returns true.
    #[inline]
    pub(crate) fn remove(&mut self, hash: u64, is_match: impl Fn(&E) -> bool) -> Option<E> {
        let shard = self.reader.shard_of(hash);
        let found = shard.find(position_hash(hash), is_match, |_| true)?;
        let remove = || shard.remove(found.bin, found.place, &self.hash_key);
        self.reader.0.change(shard.number, shard.len, remove);
        self.free_places[shard.number] += 1;
        Some(found.entry)
    }

    /// All entries, in no particular order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = E> {
        self.shards().flat_map(TableShard::entries)
    }

    /// The entries of the shard with this number.
    pub(crate) fn iter_shard(&self, number: usize) -> impl Iterator<Item = E> {
        self.reader.shard(number).entries()
    }

    /// The number of the shard for a hash.
    pub(crate) fn shard_of(&self, hash: u64) -> usize {
        self.reader.0.shard_of(hash)
    }

    /// The most bins that a lookup of any entry reads.
    #[cfg(test)]
    pub(crate) fn longest_search(&self) -> usize {
        let bins = self.shards().flat_map(|shard| (0..shard.len).map(move |bin| (shard, bin)));
        let searches = bins.flat_map(|(shard, bin)| {
            let home = move |entry: E| shard.home_bin(entry.position_hash(&self.hash_key));
            shard.bin(bin).entries().map(move |entry| 1 + shard.distance(home(entry), bin))
        });
        searches.max().unwrap_or(0)
    }

    /// Checks that bins have no gaps, and that each shard knows its number of free places.
    #[cfg(test)]
    pub(crate) fn assert_valid_shards(&self) {
        for shard in self.shards() {
            for bin in (0..shard.len).map(|number| shard.bin(number)) {
                assert!((0..bin.len()).all(|place| bin.is_used(place)), "a bin has a gap");
            }
            let places = shard.entries().count() + self.free_places[shard.number] as usize;
            assert_eq!(places, self.capacity_of(shard.number, shard.len));
        }
    }

    /// How many entries a shard with `len` bins takes.
    fn capacity_of(&self, number: usize, len: usize) -> usize {
        len * N * (LOAD_MAX - LOAD_SPREAD * number / self.free_places.len()) / 1000
    }

    fn shards(&self) -> impl Iterator<Item = TableShard<'_, E, N>> {
        (0..self.free_places.len()).map(|number| self.reader.shard(number))
    }

    #[inline(never)]
    fn resize(&mut self, number: usize, len: usize) {
        let bins = &*self.reader.0;
        let old = self.reader.shard(number);
        let mut entries = Vec::with_capacity(old.len * N);
        // In two loops, the cache misses overlap, and so do the hashes.
        old.entries().for_each(|entry| entries.push((0, entry)));
        for (position_hash, entry) in &mut entries {
            *position_hash = entry.position_hash(&self.hash_key);
        }
        self.moved_entries += entries.len() as u64;
        self.free_places[number] = (self.capacity_of(number, len) - entries.len()) as u32;
        bins.change(number, len, || {
            bins.clear(number, len);
            let shard = TableShard::<E, N>::new(bins, number, len);
            entries.into_iter().for_each(|(position_hash, entry)| shard.add(position_hash, entry));
        });
    }
}
