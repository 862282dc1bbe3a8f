//! Finds out whether fast or atomic batches are faster, by timing a short batch of each kind.
//!
//! With `sync_interval: always`, a stream without replicas syncs each message of a fast batch, but
//! an atomic batch as a whole. NATS does not tell its clients this setting.

use std::time::Duration;

use tokio::time::Instant;

use super::connection::REQUEST_TIMEOUT;
use super::fast_batch::IN_FLIGHT_MAX;

/// The length of both batches. A trial begins only when this many messages wait.
pub(super) const TRIAL_MESSAGES: usize = 200;

/// A short stall can spoil a trial, so it is repeated after this time.
const RESULT_LASTS: Duration = Duration::from_secs(30);

const FAST_TIMEOUT_MAX: Duration = Duration::from_secs(60);

/// What the next batch should be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BatchChoice {
    TryFast,
    TryAtomic,
    Fast,
    Atomic,
}

#[derive(Debug)]
pub(super) struct BatchTrial {
    allows_atomic: bool,
    choice: BatchChoice,
    chosen_at: Instant,
    fast_took: Duration,
}

impl BatchTrial {
    pub(super) fn new(allows_atomic: bool, now: Instant) -> Self {
        Self {
            allows_atomic,
            choice: BatchChoice::TryFast,
            chosen_at: now,
            fast_took: Duration::ZERO,
        }
    }

    pub(super) fn choice(&self, now: Instant) -> BatchChoice {
        if now < self.chosen_at + RESULT_LASTS { self.choice } else { BatchChoice::TryFast }
    }

    /// Takes the time of the batch that was asked for at `began`.
    pub(super) fn record(&mut self, began: Instant, took: Duration) {
        self.choice = match self.choice(began) {
            BatchChoice::TryFast => {
                self.fast_took = took;
                if self.allows_atomic { BatchChoice::TryAtomic } else { BatchChoice::Fast }
            }
            // A long fast batch never waits for an answer, so it wins if the times are close.
            _ if self.fast_took > 2 * took => BatchChoice::Atomic,
            _ => BatchChoice::Fast,
        };
        self.chosen_at = began;
    }

    /// NATS stores all messages that have arrived before it reports on the first of them.
    pub(super) fn fast_timeout(&self) -> Duration {
        let all_in_flight = self.fast_took * (IN_FLIGHT_MAX / TRIAL_MESSAGES) as u32;
        FAST_TIMEOUT_MAX.min(REQUEST_TIMEOUT + 2 * all_in_flight)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn atomic_batches_are_chosen_for_as_long_as_they_are_clearly_faster() {
        let mut now = Instant::now();
        let mut trial = BatchTrial::new(true, now);
        for (fast_ms, choice) in [(400, BatchChoice::Atomic), (40, BatchChoice::Fast)] {
            assert_eq!(trial.choice(now), BatchChoice::TryFast);
            trial.record(now, Duration::from_millis(fast_ms));
            assert_eq!(trial.choice(now), BatchChoice::TryAtomic);
            trial.record(now, Duration::from_millis(30));
            assert_eq!(trial.choice(now), choice);
            now += RESULT_LASTS;
        }
    }

    #[test]
    fn a_slow_stream_without_atomic_batches_gets_time_for_all_messages_in_flight() {
        let now = Instant::now();
        let sync = Duration::from_millis(3);
        let mut trial = BatchTrial::new(false, now);
        trial.record(now, sync * TRIAL_MESSAGES as u32);
        assert_eq!(trial.choice(now), BatchChoice::Fast);
        assert!(trial.fast_timeout() > sync * IN_FLIGHT_MAX as u32);
    }
}
