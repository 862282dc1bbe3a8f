//! A net thread reads a hash table of the ledger while the replica changes it. The reader may say
//! "maybe" for any key. But it must never miss a key that was inserted before, because the net
//! thread would then refuse a request that has an outcome.

use std::cell::RefCell;
use std::rc::Rc;

use crate::explorer::{explore_reads, race};
use crate::hash_key::HashKey;
use crate::seqlock::Seqlock;
use crate::sharded_table::{ShardedTable, TableReader};
use crate::table_memory::{AtomicU64, BinWords, Ordering};
use crate::table_shard::{TableEntry, position_hash};

/// The places in a bin. Each entry has two words, like the quota of a buyer.
const PLACES: usize = 4;

/// Keys below this number have the first bin of a shard as their home, and the others the last.
const LAST_BIN: u64 = 100;

#[derive(Clone, Copy)]
struct Quota {
    key: u64,
    units: u64,
}

impl TableEntry for Quota {
    fn to_words(self) -> [u64; 2] {
        [self.units, self.key]
    }

    fn from_words([units, key]: [u64; 2]) -> Self {
        Self { key, units }
    }

    fn position_hash(&self, _: &HashKey) -> u32 {
        position_hash(hash(self.key))
    }
}

fn hash(key: u64) -> u64 {
    if key < LAST_BIN { 0 } else { u64::MAX }
}

/// A table with one shard. It has 1 bin for up to 3 keys, 2 bins for up to 7, and then 3 bins.
struct SharedTable {
    writer: RefCell<ShardedTable<Quota, PLACES>>,
    reader: TableReader<Quota, PLACES>,
}

impl SharedTable {
    fn with_keys(keys: &[u64]) -> Self {
        let writer = ShardedTable::with_capacity(0, 0, HashKey::new(1));
        let table = Self { reader: writer.reader(), writer: RefCell::new(writer) };
        keys.iter().for_each(|key| table.insert(*key));
        table
    }

    fn insert(&self, key: u64) {
        self.writer.borrow_mut().insert(hash(key), Quota { key, units: 1 });
    }

    fn remove(&self, key: u64) {
        self.writer.borrow_mut().remove(hash(key), |quota| quota.key == key).unwrap();
    }

    fn may_contain(&self, key: u64) -> bool {
        self.reader.may_contain(hash(key), |quota| quota.key == key)
    }

    fn bins(&self) -> usize {
        self.writer.borrow().memory_bytes() as usize / size_of::<BinWords>()
    }
}

/// The table has these keys, and a reader looks for `wanted` while the writer runs `change`.
fn assert_never_missed(keys: &'static [u64], wanted: u64, change: fn(&SharedTable)) {
    explore_reads(move |swapped| {
        let table = Rc::new(SharedTable::with_keys(keys));
        let ((), is_found) = race(swapped, &table, change, move |table| table.may_contain(wanted));
        assert!(is_found, "the reader has missed key {wanted}");
    });
}

#[test]
fn an_insertion_hides_no_key() {
    assert_never_missed(&[1, 2, 3, 4, 5], 5, |table| table.insert(6));
}

#[test]
fn an_update_does_not_hide_its_key() {
    assert_never_missed(&[1, 2], 2, |table| {
        let mut writer = table.writer.borrow_mut();
        writer.update(hash(2), |quota| quota.key == 2, |quota| quota.units += 1).unwrap();
    });
}

#[test]
fn a_key_is_found_while_it_moves_into_the_place_of_a_removed_one() {
    assert_never_missed(&[1, 2], 2, |table| table.remove(1));
}

#[test]
fn a_key_is_found_while_it_moves_back_into_its_home_bin() {
    assert_never_missed(&[1, 2, 3, 4, 5], 5, |table| table.remove(4));
}

/// The insertion takes no seqlock, and overwrites the place in which the reader expects its key.
#[test]
fn a_key_is_found_while_its_old_place_is_reused() {
    assert_never_missed(&[1, 2], 2, |table| {
        table.remove(1);
        table.insert(3);
    });
}

/// The growth clears the first bin and fills it again. The key moves into a new slab.
#[test]
fn a_key_is_found_while_its_shard_grows() {
    assert_never_missed(&[LAST_BIN, LAST_BIN + 1, 1], LAST_BIN, |table| {
        table.insert(LAST_BIN + 2);
        assert_eq!(table.bins(), 2);
    });
}

/// The table itself orders no insertion. The applied index does.
#[test]
fn a_reader_of_the_index_finds_the_keys_that_were_inserted_before() {
    for keys in [&[][..], &[1]] {
        explore_reads(move |swapped| {
            let shared = Rc::new((SharedTable::with_keys(keys), Seqlock::new([0])));
            let replica = |(table, applied): &(SharedTable, Seqlock<1>)| {
                table.insert(2);
                applied.publish([1]);
            };
            let net = |(table, applied): &(SharedTable, Seqlock<1>)| {
                if applied.read() == [1] {
                    assert!(table.may_contain(2));
                    assert!(!table.may_contain(3), "nothing moves, so the answer must be exact");
                }
            };
            race(swapped, &shared, replica, net);
        });
    }
}

/// `PublishedState::may_know_id` relies on this: the replica moves the id horizon, and then removes
/// the id.
#[test]
fn a_reader_that_misses_a_removed_key_sees_what_was_written_before() {
    explore_reads(|swapped| {
        let shared = Rc::new((SharedTable::with_keys(&[1]), AtomicU64::new(0)));
        let replica = |(table, horizon): &(SharedTable, AtomicU64)| {
            horizon.store(1, Ordering::Relaxed);
            table.remove(1);
        };
        let net = |(table, horizon): &(SharedTable, AtomicU64)| {
            assert!(table.may_contain(1) || horizon.load(Ordering::Relaxed) == 1);
        };
        race(swapped, &shared, replica, net);
    });
}

/// `KeyReader::may_contain_sale_buyer` relies on this: a pass adds the sum of a user, and then
/// removes the mark that the sums are incomplete. The two keys can be in different shards.
#[test]
fn a_reader_finds_a_removed_mark_or_the_key_that_was_inserted_before() {
    const MARK: u64 = 1;
    const USER: u64 = 3;
    explore_reads(|swapped| {
        let shards = Rc::new([SharedTable::with_keys(&[MARK]), SharedTable::with_keys(&[2])]);
        let replica = |[marks, users]: &[SharedTable; 2]| {
            users.insert(USER);
            marks.remove(MARK);
        };
        let net = |[marks, users]: &[SharedTable; 2]| {
            assert!(marks.may_contain(MARK) || users.may_contain(USER));
        };
        race(swapped, &shards, replica, net);
    });
}
