//! Compares the gate with simple models, and tests it with real threads and large numbers.
//!
//! Deliberately not here: interleavings and memory orderings, which `tests/interleavings` explores.

use std::hash::BuildHasher;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use proptest::prelude::*;
use sluice_core::gate::{BannedUsers, ProductStateCell, PublishedProductState, Tokens};
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::outcome::ToAnswer;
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
                // Every third hold is undone. Its tokens return through the stripe of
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
}

#[test]
fn a_reader_never_sees_a_mix_of_two_product_states() {
    let state_of = |index: u64| PublishedProductState {
        binds: None,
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
                if let Some(refusal) = bans.refusal(*user, applied, 0) {
                    let answer = refusal.to_answer(applied);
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
