//! Tests of the hash table on one thread. The test `interleavings` of `sluice-core` adds a reader.

use proptest::prelude::*;
use std::collections::HashMap;
use std::hash::BuildHasher;

use crate::containers::hash_key::HashKey;
use crate::containers::shard_bins::ShardBins;
use crate::containers::sharded_table::ShardedTable;
use crate::containers::table_shard::{TableEntry, position_hash};

/// A key and a value. The key is not 0.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Pair(u64, u64);

impl TableEntry for Pair {
    fn to_words(self) -> [u64; 2] {
        [self.0, self.1]
    }

    fn from_words([key, value]: [u64; 2]) -> Self {
        Self(key, value)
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

/// Also checks that each lookup reaches its entry.
fn assert_valid(table: &Pairs) {
    table.assert_valid_shards();
    table.iter().for_each(|pair| assert_eq!(get(table, pair.0), Some(pair.1)));
}

#[test]
fn a_search_that_overlaps_a_move_proves_nothing() {
    let table = std::cell::RefCell::new(Pairs::with_capacity(0, 8, HashKey::new(1)));
    (1..=2).for_each(|key| table.borrow_mut().insert(0, Pair(key, 0)));
    let reader = table.borrow().reader();
    // The reader has passed the first place when key 2 moves there.
    assert!(reader.may_contain(0, |pair| {
        table.borrow_mut().remove(0, |first| first.0 == 1);
        pair.0 == 2
    }));
    assert!(!reader.may_contain(0, |pair| pair.0 == 1));
}

#[test]
fn a_search_within_a_move_proves_nothing() {
    let bins = ShardBins::new(1);
    bins.change(0, 0, || assert_eq!(bins.read(0, |len| len), None));
    assert_eq!(bins.read(0, |len| len), Some(0));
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
                table.update(table.hash(key), |pair| pair.0 == key, |pair| pair.1 = number).unwrap();
            }
            table.prefetch(table.hash(key));
            let is_seen = table.reader().may_contain(table.hash(key), |pair| pair.0 == key);
            prop_assert_eq!(is_seen, map.contains_key(&key));
        }
        assert_valid(&table);
        let all: HashMap<u64, u64> = table.iter().map(|pair| (pair.0, pair.1)).collect();
        prop_assert_eq!(table.iter().count(), map.len());
        prop_assert_eq!(all, map);
    }
}

/// An attacker who knows the hash key can choose keys with the same home bin. With another
/// hash key, they are distributed evenly.
#[test]
fn keys_that_collide_under_one_hash_key_do_not_under_another() {
    let (known, secret) = (HashKey::new(1), HashKey::new(2));
    let is_in_first_bins = |key: &u64| position_hash(known.hash_one(key)) >> 24 == 0;
    let chosen: Vec<u64> = (1..).filter(is_in_first_bins).take(20_000).collect();
    let [longest_with_known, longest_with_secret] = [known, secret].map(|hash_key| {
        let mut table = Pairs::with_capacity(0, 0, hash_key);
        chosen.iter().for_each(|key| table.insert(table.hash(key), Pair(*key, 0)));
        table.longest_search()
    });
    assert!(longest_with_known > 1000, "the chosen keys do not collide: {longest_with_known} bins");
    assert!(longest_with_secret < 100, "a lookup reads {longest_with_secret} bins");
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
    assert!(table.moved_entries() < 4 * 200_000, "{} entries were moved", table.moved_entries());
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
