//! Tests that an attacker who chooses the keys cannot make lookups in the tables of the ledger
//! longer than with random keys.
//!
//! The tests count the cache lines that a lookup reads, because measured times would vary.
//! Deliberately not here: the filters, which `tests/ledger/colliding_keys.rs` tests.

use sluice_protocol::request::ProductTerms;

use crate::containers::hash_key::HashKey;
use crate::state::catalogue::{LedgerProduct, Stock};
use crate::state::limits::UnitCounts;
use crate::state::records::{Orders, OutcomeRecord};

const KEYS: u64 = 100_000;

/// The most cache lines that a lookup may read. With random keys, the longest lookup reads up to
/// 40.
const LONGEST_MAX: usize = 100;

/// Some fast hash functions give all ids with this upper half the same hash, with any seed.
const UPPER_HALF: u128 = 0xc0ac_29b7_c97c_50dd << 64;
const HASH_KEY: u128 = 0x0123_4567_89ab_cdef_0f1e_2d3c_4b5a_6978;

/// Returns the n-th key of an attacker.
type ChosenKey<K> = fn(u64) -> K;

/// Ways to choose the n-th id.
const IDS: [(&str, ChosenKey<u128>); 5] = [
    ("same upper half", |n| UPPER_HALF | u128::from(n)),
    ("same lower half", |n| u128::from(n) << 64 | 0x50dd),
    ("equal halves", |n| u128::from(n) << 64 | u128::from(n)),
    ("in sequence", |n| u128::from(n)),
    ("few bits", |n| u128::from(n & 0xff) << 120 | u128::from(n >> 8) << 56),
];

/// Ways to choose the n-th user or product.
const NUMBERS: [(&str, ChosenKey<u64>); 4] = [
    ("in sequence", |n| n),
    ("upper bits", |n| n << 40),
    ("few bits", |n| (n & 0xff) << 56 | n >> 8),
    ("multiples", |n| n.wrapping_mul(0x9e37_79b9_7f4a_7c15)),
];

#[test]
fn chosen_ids_do_not_make_lookups_long() {
    for (name, id) in IDS {
        let mut records = Orders::with_capacity(0, HashKey::new(HASH_KEY));
        for n in 1..=KEYS {
            records.insert(OutcomeRecord::tombstone(id(n), 0));
        }
        let longest = records.ids().longest_search();
        assert!(longest <= LONGEST_MAX, "{name}: a lookup reads {longest} bins");
    }
}

#[test]
fn chosen_users_do_not_make_lookups_long() {
    for (name, user) in NUMBERS {
        let mut unit_counts = UnitCounts::with_capacity(0, HashKey::new(HASH_KEY));
        (1..=KEYS).for_each(|n| assert!(unit_counts.add(user(n), 7, 1).is_ok()));
        let longest = unit_counts.longest_search();
        assert!(longest <= LONGEST_MAX, "{name}: a lookup reads {longest} bins");
    }
}

#[test]
fn chosen_products_do_not_make_lookups_long() {
    let terms =
        ProductTerms { opens_ms: 0, closes_ms: 0, per_user_limit: 1, hold_ms: 1, unlimited: false };
    for (name, product) in NUMBERS {
        let mut products = Stock::new(HashKey::new(HASH_KEY));
        for n in 1..=KEYS {
            products.insert(LedgerProduct::new(product(n), 1, terms));
        }
        let longest = products.longest_search();
        assert!(longest <= LONGEST_MAX, "{name}: a lookup reads {longest} bins");
    }
}
