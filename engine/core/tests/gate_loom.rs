//! Tests of the gate with loom. For small scenarios, loom explores all thread interleavings and all
//! values that a relaxed load may return.
//!
//! ```text
//! RUSTFLAGS="--cfg loom" cargo test -p sluice-core --test gate_loom --release
//! ```
//!
//! The tests require that `gate/sync.rs` passes loom's atomics to the gate. Scenarios with three
//! threads are explored with up to [`PREEMPTIONS`] preemptions, and those with two threads without
//! a limit.
//!
//! Each scenario with two threads runs twice, with a different thread starting first. The reason is
//! a limitation of loom 0.7: it remembers only the last access to an atomic. Suppose that thread A
//! loads a word, and then thread B loads it and stores to it. Loom has forgotten the load of A when
//! B stores, so it does not try the order in which A loads after the store. The run in which B
//! starts first covers this order.
//!
//! Deliberately not here: the product table, whose atomics are not loom's, and scenarios with many
//! operations (`tests/nodes/gate.rs`).

#![cfg(loom)]

use std::sync::Arc;

use loom::model::Builder;
use loom::thread::{self, JoinHandle};
use sluice_core::gate::seqlock::Seqlock;
use sluice_core::gate::{AppliedCell, AppliedPosition, Tokens};

/// Most concurrency bugs need at most two preemptions. The third adds some safety.
const PREEMPTIONS: usize = 3;

/// Explores a scenario with two threads, with each of them starting first.
fn explore(scenario: impl Fn(bool) + Copy + Sync + Send + 'static) {
    for swapped in [false, true] {
        loom::model(move || scenario(swapped));
    }
}

/// Explores a scenario with three threads.
fn explore_bounded(scenario: impl Fn() + Sync + Send + 'static) {
    let mut builder = Builder::new();
    builder.preemption_bound = Some(PREEMPTIONS);
    builder.check(scenario);
}

/// Runs `one` and `other` at the same time, and returns their results. `swapped` selects which of
/// them runs on the current thread, and so starts first.
fn race<T: Send + Sync + 'static, A: 'static, B: 'static>(
    swapped: bool,
    shared: &Arc<T>,
    one: impl FnOnce(&T) -> A + 'static,
    other: impl FnOnce(&T) -> B + 'static,
) -> (A, B) {
    if swapped {
        let one = spawn_with(shared, one);
        let other = other(shared);
        (one.join().expect("loom reports panics itself"), other)
    } else {
        let other = spawn_with(shared, other);
        let one = one(shared);
        (one, other.join().expect("loom reports panics itself"))
    }
}

fn spawn_with<T: Send + Sync + 'static, R: 'static>(
    shared: &Arc<T>,
    operation: impl FnOnce(&T) -> R + 'static,
) -> JoinHandle<R> {
    let shared = Arc::clone(shared);
    thread::spawn(move || operation(&shared))
}

/// Checks the invariants of a gate that no thread is using: no unit was created or lost, tokens and
/// debt do not exist at the same time, and every stripe can reach all units. `balance` is the
/// expected number of tokens minus the debt.
fn assert_sound(tokens: &Tokens, balance: i64) {
    let (free, debt) = (tokens.available(), tokens.debt());
    assert_eq!(free as i64 - debt as i64, balance, "free {free}, debt {debt}");
    assert!(free == 0 || debt == 0, "{free} tokens exist while {debt} units are owed");
    if free > 0 {
        let all = u32::try_from(free).expect("a scenario has only a few units");
        assert!(tokens.try_take(1, all), "stripe 1 cannot reach all {free} units");
        tokens.put_back(0, u64::from(all));
        assert!(tokens.try_take(0, all), "stripe 0 cannot reach all {free} units");
    }
}

#[test]
fn two_takes_of_the_last_unit() {
    explore(|swapped| {
        let tokens = Arc::new(Tokens::new(2, Some(1)));
        let (one, other) =
            race(swapped, &tokens, |tokens| tokens.try_take(0, 1), |tokens| tokens.try_take(1, 1));
        assert!(one ^ other, "exactly one thread gets the only unit");
        assert_sound(&tokens, 0);
    });
}

#[test]
fn two_takes_of_all_units_of_two_stripes() {
    explore(|swapped| {
        let tokens = Arc::new(Tokens::new(2, Some(2)));
        let (one, other) =
            race(swapped, &tokens, |tokens| tokens.try_take(0, 2), |tokens| tokens.try_take(1, 2));
        assert!(!(one && other), "two units were sold twice");
        // Both threads may fail. Then both have returned their tokens, and the next call gets them.
        assert_sound(&tokens, if one || other { 0 } else { 2 });
    });
}

#[test]
fn a_small_take_beside_a_failing_large_one() {
    explore(|swapped| {
        let tokens = Arc::new(Tokens::new(2, Some(2)));
        let (small, large) =
            race(swapped, &tokens, |tokens| tokens.try_take(0, 1), |tokens| tokens.try_take(1, 2));
        assert_sound(&tokens, 2 - i64::from(small) - 2 * i64::from(large));
    });
}

#[test]
fn a_take_and_a_return() {
    explore(|swapped| {
        let tokens = Arc::new(Tokens::new(2, Some(1)));
        let (taken, ()) =
            race(swapped, &tokens, |tokens| tokens.try_take(0, 2), |tokens| tokens.put_back(1, 1));
        assert_sound(&tokens, 2 - 2 * i64::from(taken));
    });
}

#[test]
fn a_debit_and_a_return() {
    explore(|swapped| {
        let tokens = Arc::new(Tokens::new(2, Some(0)));
        race(swapped, &tokens, |tokens| tokens.debit(1), |tokens| tokens.put_back(1, 1));
        assert_sound(&tokens, 0);
    });
}

/// In this scenario `repay_debt` takes tokens to pay the debt, and finds that another thread has
/// already paid it. After it has returned these tokens, it must check for debt again.
#[test]
fn two_debits_and_a_return() {
    explore_bounded(|| {
        let tokens = Arc::new(Tokens::new(2, Some(1)));
        let return_thread = spawn_with(&tokens, |tokens| tokens.put_back(1, 1));
        let debit_thread = spawn_with(&tokens, |tokens| tokens.debit(1));
        tokens.debit(1);
        return_thread.join().unwrap();
        debit_thread.join().unwrap();
        assert_sound(&tokens, 0);
    });
}

#[test]
fn a_debit_and_two_returns() {
    explore_bounded(|| {
        let tokens = Arc::new(Tokens::new(2, Some(0)));
        let first = spawn_with(&tokens, |tokens| tokens.put_back(0, 2));
        let second = spawn_with(&tokens, |tokens| tokens.put_back(1, 1));
        tokens.debit(2);
        first.join().unwrap();
        second.join().unwrap();
        assert_sound(&tokens, 1);
    });
}

#[test]
fn a_debit_a_return_and_a_take() {
    explore_bounded(|| {
        let tokens = Arc::new(Tokens::new(2, Some(1)));
        let return_thread = spawn_with(&tokens, |tokens| tokens.put_back(1, 1));
        let take_thread = spawn_with(&tokens, |tokens| tokens.try_take(0, 1));
        tokens.debit(1);
        return_thread.join().unwrap();
        let taken = take_thread.join().unwrap();
        assert_sound(&tokens, 1 - i64::from(taken));
    });
}

#[test]
fn a_debit_beside_two_takes_of_all_units() {
    explore_bounded(|| {
        let tokens = Arc::new(Tokens::new(2, Some(2)));
        let first = spawn_with(&tokens, |tokens| tokens.try_take(0, 2));
        let second = spawn_with(&tokens, |tokens| tokens.try_take(1, 2));
        tokens.debit(1);
        let sold = 2 * (i64::from(first.join().unwrap()) + i64::from(second.join().unwrap()));
        assert!(sold <= 2, "two units were sold twice");
        assert_sound(&tokens, 1 - sold);
    });
}

#[test]
fn a_reader_of_the_index_finds_the_units_that_were_returned_before() {
    explore(|swapped| {
        let shared =
            Arc::new((Tokens::new(2, Some(0)), AppliedCell::new(AppliedPosition::default())));
        let replica = |(tokens, applied): &(Tokens, AppliedCell)| {
            tokens.put_back(1, 1);
            applied.publish(AppliedPosition { index: 1, time_ms: 1 });
        };
        let net = |(tokens, applied): &(Tokens, AppliedCell)| {
            if applied.read().index == 1 {
                assert!(
                    tokens.try_take(0, 1),
                    "the tokens must be visible before the applied index"
                );
            }
        };
        race(swapped, &shared, replica, net);
    });
}

#[test]
fn a_seqlock_never_shows_a_torn_pair() {
    explore(|swapped| {
        let cell = Arc::new(Seqlock::new([0, 0]));
        let write =
            |cell: &Seqlock<2>| (1..=3).for_each(|version| cell.publish([version, version]));
        let read = |cell: &Seqlock<2>| {
            let [a, b] = cell.read();
            assert_eq!(a, b);
            let [c, d] = cell.read();
            assert_eq!(c, d);
            assert!(a <= c, "an older pair was read after a newer one");
        };
        race(swapped, &cell, write, read);
        assert_eq!(cell.read(), [3, 3]);
    });
}
