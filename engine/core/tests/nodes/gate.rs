//! Compares the gate with simple models, and tests it with real threads and large numbers.
//!
//! Deliberately not here: interleavings and memory orderings, which `tests/gate_loom.rs` explores.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use proptest::prelude::*;
use sluice_core::gate::cuckoo_filter::SLOTS_PER_KEY;
use sluice_core::gate::{
    BannedUsers, CuckooFilter, GrowingFilter, ProductStateCell, PublishedProductState, Tokens,
};
use sluice_core::hash_key::HashKey;
use sluice_protocol::UserId;
use sluice_protocol::ban::BanTerms;
use sluice_protocol::response::LedgerPosition;

const STRIPES: usize = 8;
const MILLION: u64 = 1_000_000;

/// Runs `operation` on `STRIPES` threads, and returns the result of each.
fn on_all_stripes<R: Send>(operation: impl Fn(usize) -> R + Sync) -> Vec<R> {
    thread::scope(|scope| {
        let threads: Vec<_> = (0..STRIPES)
            .map(|stripe| {
                scope.spawn({
                    let operation = &operation;
                    move || operation(stripe)
                })
            })
            .collect();
        threads
            .into_iter()
            .map(|thread| thread.join().expect("the assertions of each thread hold"))
            .collect()
    })
}

#[test]
fn a_million_units_are_sold_exactly_once() {
    let tokens = Tokens::new(STRIPES, Some(MILLION));
    // Four threads share a stripe, so they compete from the first unit, and not only for the last
    // ones.
    let sold = on_all_stripes(|stripe| {
        (0..).take_while(|_: &u64| tokens.try_take(stripe / 4, 1)).count() as u64
    });
    assert_eq!(sold.iter().sum::<u64>(), MILLION);
    assert_eq!((tokens.available(), tokens.debt()), (0, 0));
}

#[test]
fn a_single_thread_reaches_every_unit() {
    let tokens = Tokens::new(STRIPES, Some(1003));
    assert_eq!((0..2000).filter(|_| tokens.try_take(5, 1)).count(), 1003);
    let tokens = Tokens::new(STRIPES, Some(1003));
    assert!(!tokens.try_take(5, 1004));
    assert!(tokens.try_take(5, 1003));
}

#[test]
fn concurrent_takes_returns_and_debits_lose_no_token() {
    const DEBITS: u64 = 50_000;
    let tokens = Tokens::new(STRIPES, Some(MILLION));
    let sold = on_all_stripes(|stripe| {
        let mut sold = 0;
        for round in 0..100_000_u32 {
            let units = (round * 7 + stripe as u32) % 13 + 1;
            if tokens.try_take(stripe, units) {
                // Every third reservation is undone. Its tokens return through the stripe of
                // another thread.
                if round.is_multiple_of(3) {
                    tokens.put_back(stripe + 1, u64::from(units));
                } else {
                    sold += u64::from(units);
                }
            }
            if u64::from(round) < DEBITS / STRIPES as u64 {
                tokens.debit(1);
            }
        }
        sold
    });
    let sold = sold.iter().sum::<u64>();
    let left = tokens.available();
    // If debits arrive when all units are sold, a debt remains. A debt must never exist together
    // with free units.
    assert!(left == 0 || tokens.debt() == 0);
    assert_eq!(sold + DEBITS + left, MILLION + tokens.debt());
    assert!(left <= 13, "{left} units are left, although every thread wanted more");
}

#[test]
fn unlimited_tokens_never_run_out_and_have_no_debt() {
    let tokens = Tokens::new(STRIPES, None);
    tokens.debit(5);
    tokens.put_back(0, 5);
    assert!((0..100).all(|stripe| tokens.try_take(stripe, u32::MAX)));
    assert_eq!((tokens.available(), tokens.debt()), (u64::MAX, 0));
}

#[derive(Clone, Debug)]
enum TokenOperation {
    Take(usize, u32),
    Return(usize, u64),
    Debit(u64),
}

fn any_operation() -> impl Strategy<Value = TokenOperation> {
    prop_oneof![
        4 => (0..20_usize, 0..12_u32).prop_map(|(stripe, units)| TokenOperation::Take(stripe, units)),
        2 => (0..20_usize, 0..12_u64).prop_map(|(stripe, units)| TokenOperation::Return(stripe, units)),
        1 => (0..12_u64).prop_map(TokenOperation::Debit),
    ]
}

proptest! {
    /// On a single thread, tokens behave like an integer that only debits can make negative.
    #[test]
    fn tokens_behave_like_an_integer(stripes in 0..20_usize, available in 0..40_u64,
                             operations in prop::collection::vec(any_operation(), 0..100)) {
        let tokens = Tokens::new(stripes, Some(available));
        let mut balance = available as i64;
        for operation in operations {
            match operation {
                TokenOperation::Take(stripe, units) => {
                    let enough = units == 0 || balance >= i64::from(units);
                    prop_assert_eq!(tokens.try_take(stripe, units), enough);
                    balance -= if enough { i64::from(units) } else { 0 };
                }
                TokenOperation::Return(stripe, units) => {
                    tokens.put_back(stripe, units);
                    balance += units as i64;
                }
                TokenOperation::Debit(units) => {
                    tokens.debit(units);
                    balance -= units as i64;
                }
            }
            prop_assert_eq!(tokens.available(), balance.max(0) as u64);
            prop_assert_eq!(tokens.debt(), (-balance).max(0) as u64);
        }
    }

    /// The table is tiny and there are few fingerprints, so equal fingerprints and saturation are
    /// frequent. A key that was inserted more often than removed must be found. Without saturation,
    /// the empty filter must contain nothing.
    #[test]
    fn a_filter_has_no_false_negatives(keys in 1..40_usize,
                             operations in prop::collection::vec((any::<bool>(), 0..24_u64, 0..8_u64), 0..200)) {
        let filter = CuckooFilter::with_capacity(keys);
        let mut counts = HashMap::<u64, u32>::new();
        for (is_insert, fingerprint, bucket) in operations {
            let hash = (fingerprint * 0x0A00) << 48 | bucket;
            let count = counts.entry(hash).or_default();
            if is_insert {
                filter.insert(hash);
                *count += 1;
            } else if *count > 0 {
                filter.remove(hash);
                *count -= 1;
            }
            for (hash, count) in &counts {
                prop_assert!(*count == 0 || filter.maybe_contains(*hash));
            }
        }
        for (hash, count) in &counts {
            (0..*count).for_each(|_| filter.remove(*hash));
        }
        if filter.saturated_buckets() == 0 {
            prop_assert!(counts.keys().all(|hash| !filter.maybe_contains(*hash)));
        }
        filter.clear();
        prop_assert_eq!(filter.saturated_buckets(), 0);
        prop_assert!(counts.keys().all(|hash| !filter.maybe_contains(*hash)));
    }
}

proptest! {
    /// The same test for filters that start with space for four keys and grow several times in
    /// nearly every run. There are fewer buckets than keys, so most keys share a fingerprint and a
    /// bucket with another key in some layer.
    #[test]
    fn growing_filters_have_no_false_negatives(operations in prop::collection::vec((0..4_u8, 0..200_u64, 0..4_u64), 0..600)) {
        let filters = GrowingFilter::with_capacity(1);
        let mut counts = HashMap::<u64, u32>::new();
        for (operation, fingerprint, bucket) in operations {
            let hash = (fingerprint * 0x0100) << 48 | bucket;
            let count = counts.entry(hash).or_default();
            if operation > 0 {
                filters.prefetch(hash);
                filters.insert(hash);
                *count += 1;
            } else if *count > 0 {
                filters.remove(hash);
                *count -= 1;
            }
            prop_assert!(counts.iter().all(|(hash, count)| *count == 0 || filters.maybe_contains(*hash)));
        }
        let depth = filters.layer_count();
        filters.refill(std::iter::empty());
        prop_assert_eq!((filters.layer_count(), filters.saturated_buckets()), (depth, 0));
        prop_assert!(counts.keys().all(|hash| !filters.maybe_contains(*hash)));
    }
}

/// The hash of two integers, for example a product and a user.
fn hash(a: u64, b: u64) -> u64 {
    HashKey::new(42).hash_one((a, b))
}

/// The number of keys that fills a table of 2¹⁶ buckets, with four slots each, to its intended
/// load.
const FULL_TABLE_KEYS: u64 = (1 << 18) / SLOTS_PER_KEY as u64;

fn false_positives_per_million(filter: &CuckooFilter) -> usize {
    const PROBES: u64 = 4 * MILLION;
    let false_positives = (0..PROBES).filter(|user| filter.maybe_contains(hash(u64::MAX, *user)));
    false_positives.count() / (PROBES / MILLION) as usize
}

#[test]
fn a_full_filter_has_few_false_positives() {
    let filter = CuckooFilter::with_capacity(FULL_TABLE_KEYS as usize);
    for user in 0..FULL_TABLE_KEYS {
        filter.insert(hash(1, user));
    }
    assert_eq!(filter.saturated_buckets(), 0);
    // A lookup compares 8 slots, and half of them are used. Each matches one of 65,534
    // fingerprints. So 4 / 65,534 of the lookups are false positives: 61 per million.
    let false_positives = false_positives_per_million(&filter);
    assert!((45..=80).contains(&false_positives), "{false_positives} false positives per million");
    assert!((0..FULL_TABLE_KEYS).all(|user| filter.maybe_contains(hash(1, user))));
}

#[test]
fn a_full_filter_has_few_false_positives_while_its_keys_are_replaced() {
    const GENERATIONS: u64 = 20;
    let filter = CuckooFilter::with_capacity(FULL_TABLE_KEYS as usize);
    for user in 0..FULL_TABLE_KEYS * GENERATIONS {
        filter.insert(hash(1, user));
        if let Some(oldest) = user.checked_sub(FULL_TABLE_KEYS) {
            filter.remove(hash(1, oldest));
        }
    }
    let false_positives = false_positives_per_million(&filter);
    assert_eq!(filter.saturated_buckets(), 0);
    assert!((45..=80).contains(&false_positives), "{false_positives} false positives per million");
    let remaining = FULL_TABLE_KEYS * (GENERATIONS - 1)..FULL_TABLE_KEYS * GENERATIONS;
    assert!(remaining.clone().all(|user| filter.maybe_contains(hash(1, user))));
}

#[test]
fn an_overfull_filter_has_no_false_negatives() {
    let filter = CuckooFilter::with_capacity(100);
    for user in 0..10_000 {
        filter.insert(hash(1, user));
    }
    assert!(filter.saturated_buckets() > 0);
    assert!((0..10_000).all(|user| filter.maybe_contains(hash(1, user))));
    for user in 0..10_000 {
        filter.remove(hash(1, user));
    }
    assert!(filter.saturated_buckets() > 0, "saturation must be permanent");
}

#[test]
fn a_filter_that_has_grown_thirtyfold_has_few_false_positives() {
    let expected = FULL_TABLE_KEYS / 16;
    let filters = GrowingFilter::with_capacity(expected as usize);
    for user in 0..30 * expected {
        filters.insert(hash(1, user));
    }
    // One layer for the expected number of keys, and one for each doubling.
    assert_eq!((filters.layer_count(), filters.saturated_buckets()), (5, 0));
    assert!((0..30 * expected).all(|user| filters.maybe_contains(hash(1, user))));
    let false_positives =
        (0..MILLION).filter(|user| filters.maybe_contains(hash(u64::MAX, *user))).count();
    // Each of the five layers has the error rate of a full filter.
    assert!(
        (200..=400).contains(&false_positives),
        "{false_positives} false positives per million"
    );
    let bytes = filters.memory_bytes() / (30 * expected);
    assert!(bytes <= 8, "{bytes} bytes per key");
}

#[test]
fn a_refilled_filter_contains_only_the_new_keys_and_spreads_them_evenly() {
    let filters = GrowingFilter::with_capacity(FULL_TABLE_KEYS as usize);
    filters.insert(hash(2, 0));
    let hashes = (0..4 * FULL_TABLE_KEYS).map(|user| hash(1, user));
    filters.refill(hashes.clone());
    assert_eq!((filters.layer_count(), filters.saturated_buckets()), (3, 0));
    assert!(hashes.into_iter().all(|hash| filters.maybe_contains(hash)));
    assert!(!filters.maybe_contains(hash(2, 0)));
}

#[test]
fn filters_do_not_grow_while_their_keys_are_replaced() {
    let keys = FULL_TABLE_KEYS / 16;
    let filters = GrowingFilter::with_capacity(keys as usize);
    for user in 0..200 * keys {
        filters.insert(hash(1, user));
        if let Some(oldest) = user.checked_sub(2 * keys) {
            filters.remove(hash(1, oldest));
        }
    }
    assert_eq!((filters.layer_count(), filters.saturated_buckets()), (2, 0));
    // If both layers may contain a key, `remove` cannot know which of them does, and removes
    // nothing. This affects about one key in ten thousand.
    let stale = (0..198 * keys).filter(|user| filters.maybe_contains(hash(1, *user))).count();
    assert!(stale < 198 * keys as usize / 2000, "{stale} keys were not removed");
    let remaining = 198 * keys..200 * keys;
    assert!(remaining.clone().all(|user| filters.maybe_contains(hash(1, user))));
}

#[test]
fn removing_a_key_keeps_its_twin_in_another_layer() {
    let filters = GrowingFilter::with_capacity(1);
    let key = |fingerprint: u64, bucket: u64| fingerprint << 48 | bucket;
    // Four keys fill the first layer, in which `our_key` and `twin_key` cannot be distinguished.
    // The second layer has four buckets, and the two keys are in different ones.
    let (our_key, twin_key) = (key(0x4333, 0), key(0x4333, 1));
    let others = [0x1111, 0x2222, 0x3333].map(|fingerprint| key(fingerprint, 0));
    others.into_iter().chain([our_key, twin_key]).for_each(|hash| filters.insert(hash));
    assert_eq!(filters.layer_count(), 2);
    filters.remove(twin_key);
    assert!(filters.maybe_contains(our_key), "the removal of the twin removed this key too");
    filters.remove(our_key);
    filters.remove(others[0]);
    assert!(
        !filters.maybe_contains(our_key) && !filters.maybe_contains(others[0]),
        "the keys were in one layer only, and must be gone"
    );
}

#[test]
fn a_reader_never_sees_a_mix_of_two_product_states() {
    let state_of = |index: u64| PublishedProductState {
        index,
        time_ms: index,
        free: index * 3,
        held: index * 5,
        earliest_return_ms: index * 7,
        opens_ms: !index,
        closes_ms: index << 7,
        per_user_limit: index as u32,
        unlimited: index.is_multiple_of(2),
        sealed: index.is_multiple_of(3),
    };
    let cell = ProductStateCell::new(state_of(0));
    let done = AtomicBool::new(false);
    thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                let mut last = 0;
                while !done.load(Ordering::Relaxed) {
                    let state = cell.read();
                    assert_eq!(state, state_of(state.index));
                    assert!(state.index >= last);
                    last = state.index;
                }
            });
        }
        (1..=MILLION).for_each(|index| cell.publish(state_of(index)));
        done.store(true, Ordering::Relaxed);
    });
    assert_eq!(cell.read(), state_of(MILLION));
}

#[test]
fn a_reader_never_sees_a_mix_of_two_bans() {
    let (bans, done) = (BannedUsers::new(HashKey::new(1)), AtomicBool::new(false));
    // The upper bits of the hash select the shard. In one shard, bans collide and move.
    let is_in_first_shard = |user: &UserId| HashKey::new(1).hash_one(user) >> 56 == 0;
    let users: Vec<UserId> = (0..).map(UserId).filter(is_in_first_shard).take(40).collect();
    let until_ms = |user: UserId, reason: u32| (user.0 + 1) << 32 | u64::from(reason);
    thread::scope(|scope| {
        scope.spawn(|| {
            let applied = LedgerPosition { index: 1, time_ms: 0 };
            for user in users.iter().cycle().take_while(|_| !done.load(Ordering::Relaxed)) {
                if let Some(answer) = bans.refusal(*user, applied, 0) {
                    assert_eq!(answer.banned_until_ms(), until_ms(*user, answer.ban_reason()));
                }
            }
        });
        for (reason, user) in (0..500_000).zip(users.iter().cycle()) {
            let terms =
                BanTerms { until_ms: until_ms(*user, reason), reason, cancels_holds: false };
            bans.set(*user, (reason % 3 > 0).then_some(terms), 1);
        }
        done.store(true, Ordering::Relaxed);
    });
}
