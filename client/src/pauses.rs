//! The pauses between attempts to reach a server. Each contains a random part.
//!
//! Deliberately not here: the decision whether to try again ([`crate::retry_policy`]).

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use crate::ids::random_u64;

/// The first pause after a failed round of connection attempts, in milliseconds.
const CONNECT_PAUSE_MS: u64 = 20;

/// The longest pause between two rounds of connection attempts, in milliseconds. With its random
/// part, the pause is at most 96 ms, so the client finds a restarted server within 0.1 s.
const CONNECT_PAUSE_MS_MAX: u64 = 64;

/// The shortest and the longest pause before the next server is asked, while servers answer but
/// none is the leader. Both are in milliseconds.
const POLL_PAUSE_MS: u64 = 20;
const POLL_PAUSE_MS_MAX: u64 = 40;

/// Returns the pause before the next connection attempt, after a number of consecutive failures.
pub(crate) fn connect_pause(failures: u32, jitter: &Jitter) -> Duration {
    backoff(failures, CONNECT_PAUSE_MS, CONNECT_PAUSE_MS_MAX, 0, jitter)
}

/// Returns the pause before the next server is asked, while there is no leader.
pub(crate) fn poll_pause(jitter: &Jitter) -> Duration {
    Duration::from_micros(
        POLL_PAUSE_MS * 1000 + jitter.up_to((POLL_PAUSE_MS_MAX - POLL_PAUSE_MS) * 1000),
    )
}

/// Computes a pause. It is `first_ms` in round 0, and doubles with each round up to `max_ms`. It is
/// at least `pause_ms_min`, even if that is greater than `max_ms`. A random time of up to half the
/// pause is added, so that clients that failed at the same time do not retry at the same time.
pub(crate) fn backoff(
    round: u32,
    first_ms: u64,
    max_ms: u64,
    pause_ms_min: u64,
    jitter: &Jitter,
) -> Duration {
    let doubled = first_ms.saturating_mul(1 << round.min(16)).min(max_ms);
    let base_us = doubled.max(pause_ms_min) * 1000;
    Duration::from_micros(base_us + jitter.up_to(base_us / 2))
}

/// A source of random numbers for pauses and attempts. It is not suitable for cryptography.
#[derive(Debug)]
pub(crate) struct Jitter(Mutex<fastrand::Rng>);

impl Jitter {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(fastrand::Rng::with_seed(random_u64())))
    }

    /// Returns a random number from 0 to `max`, inclusive.
    pub(crate) fn up_to(&self, max: u64) -> u64 {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).u64(..=max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_a_maximum() {
        let jitter = Jitter::new();
        for (round, low_ms) in [(0, 20), (1, 40), (2, 64), (1_000, 64)] {
            let pause = connect_pause(round, &jitter).as_millis();
            assert!((low_ms..=low_ms * 3 / 2).contains(&pause), "round {round}: {pause} ms");
        }
    }
}
