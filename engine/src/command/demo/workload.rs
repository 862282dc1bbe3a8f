//! The workload of the demo: the buyers and their behaviour, as a pure function of the seed.
//!
//! The outcome of the sale still depends on timing, as in a real sale.
//!
//! Deliberately not here: clocks, and random numbers from the operating system.

use std::time::Duration;

/// Attempts by users who have tried before, per thousand attempts.
const REPEATED_PER_MILLE: u64 = 120;
/// Attempts that are sent again under the same id after their answer, per thousand attempts.
const SEND_TWICE_PER_MILLE: u64 = 20;
/// Attempts that the buyer abandons before the answer, per thousand attempts.
const IMPATIENT_PER_MILLE: u64 = 20;
/// Buyers who cancel, who never pay, and who pay after the hold has ended, per thousand buyers who
/// got units.
const CANCEL_PER_MILLE: u64 = 140;
const NEVER_PAY_PER_MILLE: u64 = 120;
const PAY_LATE_PER_MILLE: u64 = 40;

/// Maximum time that an impatient buyer waits before it abandons the request, in microseconds.
const IMPATIENCE_US_MAX: u64 = 8_000;

/// How one attempt is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SendPattern {
    /// Sends the request once and waits for the answer.
    WaitForAnswer,
    /// Waits for the answer, then sends the same request again.
    SendTwice,
    /// Abandons the request after this time, then resolves the id.
    AbandonThenResolve(Duration),
    /// Abandons the request after this time, then sends it again.
    AbandonThenRetry(Duration),
}

/// What a buyer does with the units that it holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BuyerDecision {
    /// Pays this long after the answer.
    Pay(Duration),
    /// Cancels this long after the answer.
    Cancel(Duration),
    /// Does nothing, so the hold expires.
    LetExpire,
    /// Pays this long after the hold has ended.
    PayLate(Duration),
}

/// One attempt to buy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BuyerAttempt {
    pub(super) user: u64,
    pub(super) send_pattern: SendPattern,
    pub(super) decision: BuyerDecision,
}

/// All attempts of the demo.
#[derive(Clone, Copy, Debug)]
pub(super) struct DemoWorkload {
    pub(super) seed: u64,
    pub(super) units: u64,
    pub(super) attempts: u64,
    /// How long a hold lasts.
    pub(super) hold: Duration,
}

impl DemoWorkload {
    /// The user and the behaviour of the attempt with this number.
    pub(super) fn attempt(&self, number: u64) -> BuyerAttempt {
        let mut rng = AttemptRng::new(self.seed, number);
        let user = if rng.per_mille() < REPEATED_PER_MILLE && number > 0 {
            // Repeated attempts come from the first users. These users probably have units, so the
            // attempts test the limit per user.
            first_time_user(rng.below(number.min(2 * self.units)))
        } else {
            first_time_user(number)
        };
        BuyerAttempt {
            user,
            send_pattern: send_pattern(&mut rng),
            decision: self.decision(&mut rng),
        }
    }

    /// The user with this number in the waiting queue. It has made no attempt before.
    pub(super) fn queued_user(&self, number: u64) -> u64 {
        first_time_user(self.attempts + number)
    }

    fn decision(&self, rng: &mut AttemptRng) -> BuyerDecision {
        let hold_ms = self.hold.as_millis() as u64;
        let draw = rng.per_mille();
        // Buyers who act in time do so within the first two thirds of the hold.
        let soon = Duration::from_millis(rng.below(hold_ms * 2 / 3 + 1));
        let (cancel, never) = (CANCEL_PER_MILLE, CANCEL_PER_MILLE + NEVER_PAY_PER_MILLE);
        match draw {
            draw if draw < cancel => BuyerDecision::Cancel(soon),
            draw if draw < never => BuyerDecision::LetExpire,
            draw if draw < never + PAY_LATE_PER_MILLE => {
                BuyerDecision::PayLate(Duration::from_millis(rng.below(hold_ms / 2 + 1)))
            }
            _ => BuyerDecision::Pay(soon),
        }
    }
}

fn send_pattern(rng: &mut AttemptRng) -> SendPattern {
    let (draw, wait) = (rng.per_mille(), Duration::from_micros(rng.below(IMPATIENCE_US_MAX)));
    match draw {
        draw if draw < SEND_TWICE_PER_MILLE => SendPattern::SendTwice,
        draw if draw < SEND_TWICE_PER_MILLE + IMPATIENT_PER_MILLE / 2 => {
            SendPattern::AbandonThenResolve(wait)
        }
        draw if draw < SEND_TWICE_PER_MILLE + IMPATIENT_PER_MILLE => {
            SendPattern::AbandonThenRetry(wait)
        }
        _ => SendPattern::WaitForAnswer,
    }
}

/// User ids start at 1.
fn first_time_user(number: u64) -> u64 {
    number + 1
}

/// The random numbers of one attempt (SplitMix64; Steele, Lea, Flood: Fast Splittable Pseudorandom
/// Number Generators, 2014).
#[derive(Clone, Copy, Debug)]
pub(super) struct AttemptRng(u64);

impl AttemptRng {
    const STEP: u64 = 0x9E37_79B9_7F4A_7C15;

    pub(super) fn new(seed: u64, number: u64) -> Self {
        let mut rng = Self(seed);
        Self(rng.next() ^ number.wrapping_mul(Self::STEP))
    }

    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(Self::STEP);
        let value = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let value = (value ^ (value >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        value ^ (value >> 31)
    }

    /// A number below `bound`, which must be at least 1.
    pub(super) fn below(&mut self, bound: u64) -> u64 {
        self.next() % bound
    }

    fn per_mille(&mut self) -> u64 {
        self.below(1000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORKLOAD: DemoWorkload =
        DemoWorkload { seed: 7, units: 100, attempts: 100_000, hold: Duration::from_secs(3) };

    #[test]
    fn the_workload_is_a_function_of_the_seed() {
        let other = DemoWorkload { seed: 8, ..WORKLOAD };
        let attempts = |workload: DemoWorkload| {
            (0..1000).map(|number| workload.attempt(number)).collect::<Vec<_>>()
        };
        assert_eq!(attempts(WORKLOAD), attempts(WORKLOAD));
        assert_ne!(attempts(WORKLOAD), attempts(other));
    }

    #[test]
    fn buyer_kinds_have_the_configured_frequencies() {
        let attempts: Vec<BuyerAttempt> =
            (0..WORKLOAD.attempts).map(|number| WORKLOAD.attempt(number)).collect();
        let share = |condition: fn(&BuyerAttempt) -> bool| {
            attempts.iter().filter(|attempt| condition(attempt)).count() as u64 * 1000
                / WORKLOAD.attempts
        };
        let assert_near = |share: u64, expected: u64| {
            assert!(share.abs_diff(expected) <= 10, "{share} instead of {expected}");
        };
        assert_near(
            share(|attempt| matches!(attempt.decision, BuyerDecision::Cancel(_))),
            CANCEL_PER_MILLE,
        );
        assert_near(
            share(|attempt| attempt.decision == BuyerDecision::LetExpire),
            NEVER_PAY_PER_MILLE,
        );
        assert_near(
            share(|attempt| matches!(attempt.decision, BuyerDecision::PayLate(_))),
            PAY_LATE_PER_MILLE,
        );
        assert_near(
            share(|attempt| attempt.send_pattern == SendPattern::SendTwice),
            SEND_TWICE_PER_MILLE,
        );
        assert_near(
            share(|attempt| matches!(attempt.send_pattern, SendPattern::AbandonThenResolve(_))),
            IMPATIENT_PER_MILLE / 2,
        );
        assert_near(
            share(|attempt| matches!(attempt.send_pattern, SendPattern::AbandonThenRetry(_))),
            IMPATIENT_PER_MILLE / 2,
        );
        let repeated = attempts
            .iter()
            .enumerate()
            .filter(|(number, attempt)| attempt.user != *number as u64 + 1)
            .count();
        assert_near(repeated as u64 * 1000 / WORKLOAD.attempts, REPEATED_PER_MILLE);
    }

    #[test]
    fn queued_buyers_are_new_users() {
        let last = (0..WORKLOAD.attempts).map(|number| WORKLOAD.attempt(number).user).max();
        assert!(Some(WORKLOAD.queued_user(0)) > last);
    }
}
