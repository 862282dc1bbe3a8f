//! A hash table that grows in small steps, so that no log entry has to wait until the whole table
//! is moved.
//!
//! The upper bits of a hash select one of many *shards*. Each shard is a separate table and grows
//! on its own. Shards grow by different factors, so they do not grow at the same time, even if they
//! started with equal sizes. With ten million entries, a few thousand are moved at a time.
//!
//! A shard is an array of cache lines. The hash of an entry selects its *home* line. If this line
//! is full, the entry is stored in the next line that has a free place. So all lines from an
//! entry's home up to the line before the entry are full. When an entry is removed, later entries
//! move back to keep this true, so no deletion markers are necessary. Entries in a line have no
//! gaps, so the last place shows whether the line is full. Most lookups read one line, and
//! [`ShardedTable::prefetch`] can load it early.
//!
//! This is linear probing with buckets (Knuth vol. 3, 6.4). It has little clustering, because a
//! line with several places rarely overflows.
//!
//! Deliberately not here: keys. An entry computes its own position, and the caller compares keys.

use std::hash::{BuildHasher, Hash};

use crate::hash_key::HashKey;
use crate::shard_lines::ShardLines;

/// A shard grows when `LOAD_NUMERATOR / LOAD_DENOMINATOR` of its places are in use.
const LOAD_DENOMINATOR: usize = 8;
/// The numerator of this load limit.
const LOAD_NUMERATOR: usize = 7;

/// The number of different factors by which shards grow. A shard grows by at least a quarter and
/// less than three quarters of its size.
const GROWTH_STEPS: usize = 64;

/// An entry of a table. The default value is an empty place.
pub(super) trait TableEntry: Copy + Default {
    /// Whether this place is empty.
    fn is_free(&self) -> bool;

    /// The [`position_hash`] under which the entry was inserted.
    fn position_hash(&self, hash_key: &HashKey) -> u32;
}

/// The part of a hash that selects the home line in a shard.
#[inline]
pub(super) fn position_hash(hash: u64) -> u32 {
    (hash >> 16) as u32
}

/// The [region](crate::bulk_load) of a hash. A region consists of neighbouring shards.
pub(super) fn region_of(hash: u64) -> u8 {
    (hash >> 56) as u8
}

/// One cache line of entries.
#[derive(Clone, Copy)]
#[repr(C, align(64))]
struct CacheLine<E, const N: usize>([E; N]);

impl<E: TableEntry, const N: usize> CacheLine<E, N> {
    #[inline]
    fn is_full(&self) -> bool {
        !self.0[N - 1].is_free()
    }

    /// Returns one bit for each entry for which `may_match` is true. It checks all entries without
    /// a branch. A loop that ends early would cause one wrong branch prediction in each lookup, and
    /// the processor would notice it only after the line has arrived from memory.
    #[inline]
    fn matching(&self, may_match: impl Fn(&E) -> bool) -> u32 {
        (0..N).fold(0, |bits, number| bits | u32::from(may_match(&self.0[number])) << number)
    }

    /// Adds an entry. Returns `false` if the line is full.
    #[inline]
    fn add(&mut self, entry: E) -> bool {
        let used = self.matching(|place| !place.is_free()).count_ones() as usize;
        self.0.get_mut(used).map(|place| *place = entry).is_some()
    }

    /// Removes an entry, and moves the last one into its place.
    fn remove(&mut self, index: usize) -> E {
        let last = self
            .0
            .iter()
            .rposition(|place| !place.is_free())
            .expect("the line contains the removed entry");
        self.0.swap(index, last);
        std::mem::take(&mut self.0[last])
    }
}

/// One shard: a hash table that grows independently of the other shards.
struct TableShard<E, const N: usize> {
    lines: ShardLines<CacheLine<E, N>>,
    len: u32,
}

impl<E: TableEntry, const N: usize> TableShard<E, N> {
    fn new(lines: usize) -> Self {
        const { assert!(size_of::<CacheLine<E, N>>() == 64) }
        Self { lines: ShardLines::new(lines, CacheLine([E::default(); N])), len: 0 }
    }

    /// The home line of an entry. A multiplication and a shift map the hash to a line, so the
    /// number of lines need not be a power of two (D. Lemire, 2019).
    #[inline]
    fn home_line(&self, position_hash: u32) -> usize {
        ((u64::from(position_hash) * self.lines.len() as u64) >> 32) as usize
    }

    #[inline]
    fn next_line(&self, line: usize) -> usize {
        if line + 1 == self.lines.len() { 0 } else { line + 1 }
    }

    /// Number of steps forward from one line to another.
    fn distance(&self, from: usize, to: usize) -> usize {
        if to >= from { to - from } else { to + self.lines.len() - from }
    }

    fn has_capacity(&self) -> bool {
        (self.len as usize) < self.lines.len() * N * LOAD_NUMERATOR / LOAD_DENOMINATOR
    }

    /// Finds the entry for which `is_match` returns true. `is_match` is called only for entries for
    /// which `may_match` returns true. Returns the number of the line and the place in it.
    #[inline]
    fn find(
        &self,
        position_hash: u32,
        may_match: impl Fn(&E) -> bool,
        is_match: impl Fn(&E) -> bool,
    ) -> Option<(usize, usize)> {
        if self.len == 0 {
            return None;
        }
        let mut line_number = self.home_line(position_hash);
        loop {
            let line = &self.lines[line_number];
            let mut bits = line.matching(&may_match);
            while bits != 0 {
                let place = bits.trailing_zeros() as usize;
                if !line.0[place].is_free() && is_match(&line.0[place]) {
                    return Some((line_number, place));
                }
                bits &= bits - 1;
            }
            if !line.is_full() {
                return None;
            }
            line_number = self.next_line(line_number);
        }
    }

    /// Adds an entry. The shard must have a free place.
    #[inline]
    fn add(&mut self, position_hash: u32, entry: E) {
        let mut line = self.home_line(position_hash);
        while !self.lines[line].add(entry) {
            line = self.next_line(line);
        }
        self.len += 1;
    }

    fn remove(&mut self, line: usize, place: usize, hash_key: &HashKey) -> E {
        let was_full = self.lines[line].is_full();
        let removed = self.lines[line].remove(place);
        self.len -= 1;
        if was_full {
            self.close_gap(line, hash_key);
        }
        removed
    }

    /// Fills a free place in a line that was full. Entries that were stored in later lines, because
    /// this one was full, must move back.
    fn close_gap(&mut self, mut open_line: usize, hash_key: &HashKey) {
        let mut line = self.next_line(open_line);
        // The loop ends, because a shard always has a line that is not full.
        while line != open_line {
            let was_full = self.lines[line].is_full();
            let steps = self.distance(open_line, line);
            // An entry can move if a search from its home line reaches the open line first.
            let can_move = |entry: &E| {
                !entry.is_free()
                    && self.distance(self.home_line(entry.position_hash(hash_key)), line) >= steps
            };
            if let Some(place) = self.lines[line].0.iter().position(can_move) {
                let entry = self.lines[line].remove(place);
                let added = self.lines[open_line].add(entry);
                assert!(added, "the line is full, although an entry was removed");
                open_line = line;
            }
            if !was_full {
                return;
            }
            line = self.next_line(line);
        }
    }
}

/// A hash table that grows shard by shard, with `N` entries in each cache line. The ledger uses it
/// for ids, products and quotas.
pub(super) struct ShardedTable<E, const N: usize> {
    shards: Box<[TableShard<E, N>]>,
    shard_bits: u32,
    hash_key: HashKey,
    moved_entries: u64,
}

impl<E: TableEntry, const N: usize> ShardedTable<E, N> {
    /// Creates a table with 2 to the power of `shard_bits` shards. It has capacity for `capacity`
    /// entries before a shard grows, unless the hashes are distributed very unevenly.
    pub(super) fn with_capacity(shard_bits: u32, capacity: usize, hash_key: HashKey) -> Self {
        let shards = 1 << shard_bits;
        let entries = capacity / shards;
        // The standard deviation of the number of entries in a shard is the square root of the
        // average. A margin of four standard deviations is enough.
        let places = if capacity == 0 { 0 } else { entries + 4 * (entries.isqrt() + 1) };
        let lines = (places * LOAD_DENOMINATOR).div_ceil(LOAD_NUMERATOR * N);
        // Give some shards up to an eighth more lines than others. Otherwise all of them would grow
        // at the same time.
        let extra_lines = |number: usize| lines * (number % GROWTH_STEPS) / (8 * GROWTH_STEPS);
        Self {
            shards: (0..shards)
                .map(|number| TableShard::new(lines + extra_lines(number)))
                .collect(),
            shard_bits,
            hash_key,
            moved_entries: 0,
        }
    }

    #[inline]
    pub(super) fn hash(&self, key: impl Hash) -> u64 {
        self.hash_key.hash_one(key)
    }

    /// Memory of all shards, in bytes.
    pub(super) fn memory_bytes(&self) -> u64 {
        let lines: usize = self.shards.iter().map(|shard| shard.lines.len()).sum();
        (lines * size_of::<CacheLine<E, N>>() + self.shards.len() * size_of::<TableShard<E, N>>())
            as u64
    }

    /// Number of entries that were moved because a shard grew, since the table was created.
    pub(super) fn moved_entries(&self) -> u64 {
        self.moved_entries
    }

    #[inline]
    fn shard_of(&self, hash: u64) -> usize {
        // A table with one shard needs a shift by 64 bits, which would overflow as a single shift.
        (hash >> 1 >> (63 - self.shard_bits)) as usize
    }

    /// Starts to load the home line for this hash into the processor cache, and does not wait for
    /// it. Call it well before the lookup.
    #[inline]
    pub(super) fn prefetch(&self, hash: u64) {
        let shard = &self.shards[self.shard_of(hash)];
        shard.lines.prefetch(shard.home_line(position_hash(hash)));
    }

    /// Finds the entry with this hash for which `is_match` returns true. `may_match` excludes most
    /// other entries first, and should only read the entry itself.
    #[inline]
    pub(super) fn find(
        &self,
        hash: u64,
        may_match: impl Fn(&E) -> bool,
        is_match: impl Fn(&E) -> bool,
    ) -> Option<&E> {
        let shard = &self.shards[self.shard_of(hash)];
        shard
            .find(position_hash(hash), may_match, is_match)
            .map(|(line, place)| &shard.lines[line].0[place])
    }

    /// Like [`ShardedTable::find`], but returns a mutable reference. The caller must not change the
    /// key of the entry.
    #[inline]
    pub(super) fn find_mut(&mut self, hash: u64, is_match: impl Fn(&E) -> bool) -> Option<&mut E> {
        let number = self.shard_of(hash);
        let shard = &mut self.shards[number];
        shard
            .find(position_hash(hash), is_match, |_| true)
            .map(|(line, place)| &mut shard.lines[line].0[place])
    }

    /// Adds an entry. Its key must not exist yet.
    #[inline]
    pub(super) fn insert(&mut self, hash: u64, entry: E) {
        let number = self.shard_of(hash);
        if !self.shards[number].has_capacity() {
            self.grow(number);
        }
        self.shards[number].add(position_hash(hash), entry);
    }

    /// Removes and returns the entry with this hash for which `is_match` returns true.
    #[inline]
    pub(super) fn remove(&mut self, hash: u64, is_match: impl Fn(&E) -> bool) -> Option<E> {
        let number = self.shard_of(hash);
        let shard = &mut self.shards[number];
        let (line, place) = shard.find(position_hash(hash), is_match, |_| true)?;
        Some(shard.remove(line, place, &self.hash_key))
    }

    /// All entries, in no particular order.
    pub(super) fn iter(&self) -> impl Iterator<Item = &E> {
        let lines = self.shards.iter().flat_map(|shard| shard.lines.iter());
        lines.flat_map(|line| line.0.iter().take_while(|entry| !entry.is_free()))
    }

    /// The most lines that a lookup of any entry reads.
    #[cfg(test)]
    pub(super) fn longest_search(&self) -> usize {
        let lines_read = |shard: &TableShard<E, N>, line_number: usize, entry: &E| {
            1 + shard.distance(shard.home_line(entry.position_hash(&self.hash_key)), line_number)
        };
        let longest_in_shard = |shard: &TableShard<E, N>| {
            let lines = shard.lines.iter().enumerate();
            let entries = lines.flat_map(|(line_number, line)| {
                line.0.iter().map(move |entry| (line_number, entry))
            });
            entries
                .filter(|(_, entry)| !entry.is_free())
                .map(|(line_number, entry)| lines_read(shard, line_number, entry))
                .max()
        };
        self.shards.iter().filter_map(longest_in_shard).max().unwrap_or(0)
    }

    #[cold]
    fn grow(&mut self, number: usize) {
        let shard = &mut self.shards[number];
        let lines = shard.lines.len();
        let extra_lines = lines * (GROWTH_STEPS + 2 * (number % GROWTH_STEPS)) / (4 * GROWTH_STEPS);
        let old = shard.lines.grow_and_take(lines + extra_lines + 1, CacheLine([E::default(); N]));
        self.moved_entries += u64::from(std::mem::take(&mut shard.len));
        // The entries are in nearly the same order in the new shard. So both shards are accessed
        // from front to back.
        for entry in old.iter().flat_map(|line| &line.0).filter(|entry| !entry.is_free()) {
            shard.add(entry.position_hash(&self.hash_key), *entry);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use proptest::prelude::*;

    use super::*;

    /// A key and a value. The key is not 0.
    #[derive(Clone, Copy, Debug, Default, PartialEq)]
    struct Pair(u64, u64);

    impl TableEntry for Pair {
        fn is_free(&self) -> bool {
            self.0 == 0
        }

        fn position_hash(&self, hash_key: &HashKey) -> u32 {
            position_hash(hash_key.hash_one(self.0))
        }
    }

    type Pairs = ShardedTable<Pair, 4>;

    fn get(table: &Pairs, key: u64) -> Option<u64> {
        table.find(table.hash(key), |pair| pair.0 == key, |_| true).map(|pair| pair.1)
    }

    fn remove(table: &mut Pairs, key: u64) -> Option<u64> {
        table.remove(table.hash(key), |pair| pair.0 == key).map(|pair| pair.1)
    }

    /// Checks that each lookup reaches its entry, that lines have no gaps, and that no shard is too
    /// full.
    fn assert_valid(table: &Pairs) {
        for shard in &table.shards {
            let mut len = 0;
            for (line_number, line) in shard.lines.iter().enumerate() {
                let used = line.0.iter().take_while(|pair| !pair.is_free()).count();
                assert!(line.0[used..].iter().all(TableEntry::is_free), "a line has a gap");
                len += used;
                for pair in &line.0[..used] {
                    let mut passed = shard.home_line(pair.position_hash(&table.hash_key));
                    while passed != line_number {
                        assert!(
                            shard.lines[passed].is_full(),
                            "a lookup ends before it reaches the entry"
                        );
                        passed = shard.next_line(passed);
                    }
                }
            }
            assert_eq!(len, shard.len as usize);
            assert!(len <= shard.lines.len() * 4 * LOAD_NUMERATOR / LOAD_DENOMINATOR);
        }
    }

    proptest! {
        /// Uses few shards with little capacity, so that each run grows them and empties them
        /// again.
        #[test]
        fn the_table_behaves_like_a_map(
            shard_bits in 0..3_u32,
            capacity in 0..40_usize,
            secret: u128,
            actions in prop::collection::vec((0..3_u8, 1..400_u64), 0..1500)
        ) {
            let mut table = Pairs::with_capacity(shard_bits, capacity, HashKey::new(secret));
            let mut map = HashMap::new();
            for (number, (action, key)) in (0..).zip(actions) {
                prop_assert_eq!(get(&table, key), map.get(&key).copied());
                if action == 0 {
                    prop_assert_eq!(remove(&mut table, key), map.remove(&key));
                } else if map.insert(key, number).is_none() {
                    table.insert(table.hash(key), Pair(key, number));
                } else {
                    table.find_mut(table.hash(key), |pair| pair.0 == key).unwrap().1 = number;
                }
                table.prefetch(table.hash(key));
            }
            assert_valid(&table);
            let all: HashMap<u64, u64> = table.iter().map(|pair| (pair.0, pair.1)).collect();
            prop_assert_eq!(table.iter().count(), map.len());
            prop_assert_eq!(all, map);
        }
    }

    /// An attacker who knows the hash key can choose keys with the same home line. With another
    /// hash key, they are distributed evenly.
    #[test]
    fn keys_that_collide_under_one_hash_key_do_not_under_another() {
        let (known, secret) = (HashKey::new(1), HashKey::new(2));
        let is_in_first_lines = |key: &u64| position_hash(known.hash_one(key)) >> 24 == 0;
        let chosen: Vec<u64> = (1..).filter(is_in_first_lines).take(20_000).collect();
        let [longest_with_known, longest_with_secret] = [known, secret].map(|hash_key| {
            let mut table = Pairs::with_capacity(0, 0, hash_key);
            chosen.iter().for_each(|key| table.insert(table.hash(key), Pair(*key, 0)));
            table.longest_search()
        });
        assert!(
            longest_with_known > 1000,
            "the chosen keys do not collide: {longest_with_known} lines"
        );
        assert!(longest_with_secret < 100, "a lookup reads {longest_with_secret} lines");
    }

    #[test]
    fn a_presized_table_does_not_grow() {
        for keys in [1_000, 100_000] {
            let mut table = Pairs::with_capacity(6, keys, HashKey::new(9));
            (1..=keys as u64).for_each(|key| table.insert(table.hash(key), Pair(key, 0)));
            assert_eq!(table.moved_entries(), 0);
            let bytes = table.memory_bytes() as usize / keys;
            assert!(bytes < 16 * 2 || keys < 10_000, "{bytes} bytes for an entry of 16 bytes");
        }
    }

    #[test]
    fn a_table_uses_most_of_its_memory_at_any_size() {
        let mut table = Pairs::with_capacity(6, 0, HashKey::new(9));
        for key in 1..=200_000_u64 {
            table.insert(table.hash(key), Pair(key, 0));
            if key > 20_000 && key.is_multiple_of(1000) {
                let bytes = table.memory_bytes() as f64 / key as f64;
                assert!(bytes < 27.0, "{bytes} bytes for each of {key} entries of 16 bytes");
            }
        }
        assert!(
            table.moved_entries() < 4 * 200_000,
            "{} entries were moved",
            table.moved_entries()
        );
    }

    #[test]
    fn replacing_entries_does_not_grow_the_table() {
        let mut table = Pairs::with_capacity(0, 0, HashKey::new(9));
        for key in 1..=100_000_u64 {
            table.insert(table.hash(key), Pair(key, 0));
            if key > 100 {
                assert!(remove(&mut table, key - 100).is_some());
            }
        }
        assert_valid(&table);
        assert!(table.memory_bytes() < 8 * 1024, "removed entries still use memory");
    }
}
