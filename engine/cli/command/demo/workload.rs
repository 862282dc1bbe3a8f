//! The workload of the demo: the people and the bots, as a pure function of the seed.
//!
//! The outcome of the sale still depends on timing, as in a real sale.
//!
//! Deliberately not here: clocks, and random numbers from the operating system.

use std::ops::Range;
use std::time::Duration;

use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng, SeedableRng};

/// The numbers of bots start here, and those of people are smaller. The engine does not know this.
const FIRST_BOT_USER: u64 = 1 << 40;

/// The bots that the shop has banned before the sale.
pub(super) const BANNED_USERS: Range<u64> = FIRST_BOT_USER..FIRST_BOT_USER + 1000;

/// Attempts by each kind of bot, per thousand attempts. The other shares in this file refer only to
/// the attempts of people.
const BOTS_PER_MILLE: [(BotKind, u64); 4] = [
    (BotKind::NoTicket, 160),
    (BotKind::ForgedTicket, 110),
    (BotKind::CopiedTicket, 80),
    (BotKind::Banned, 50),
];

/// Repeated attempts come from at least this many users. After the kill, the client waits for the
/// rate limit to learn the outcome of each call, so many calls of one user would delay the demo.
const REPEATING_USERS_MIN: u64 = 500;

/// Attempts by users who have tried before, per thousand attempts.
const REPEATED_PER_MILLE: u64 = 120;
/// Attempts that are sent again with the same cart after their answer, per thousand attempts.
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

/// How a bot tries to get a unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BotKind {
    /// Has no ticket.
    NoTicket,
    /// Signs a ticket with a guessed secret.
    ForgedTicket,
    /// Presents the ticket of a person.
    CopiedTicket,
    /// Has a valid ticket, and is banned.
    Banned,
}

/// Whether the user is a bot.
pub(super) fn is_bot(user: u64) -> bool {
    user >= FIRST_BOT_USER
}

/// How one attempt is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SendPattern {
    /// Sends the request once and waits for the answer.
    WaitForAnswer,
    /// Waits for the answer, then sends the same request again.
    SendTwice,
    /// Abandons the request after this time, then empties the cart.
    AbandonThenEmpty(Duration),
    /// Abandons the request after this time, then sends it again.
    AbandonThenRetry(Duration),
}

/// What a buyer does with the units that it holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BuyerDecision {
    /// Pays this long after the answer.
    Pay(Duration),
    /// Empties the cart this long after the answer.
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
    /// `None` for a person.
    pub(super) bot: Option<BotKind>,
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
        if let Some(bot) = bot_kind(&mut rng) {
            let user = match bot {
                BotKind::Banned => BANNED_USERS.start + rng.below(BANNED_USERS.count() as u64),
                _ => BANNED_USERS.end + number,
            };
            let send_pattern = SendPattern::WaitForAnswer;
            let decision = BuyerDecision::Pay(Duration::ZERO);
            return BuyerAttempt { user, bot: Some(bot), send_pattern, decision };
        }
        let user = if rng.per_mille() < REPEATED_PER_MILLE && number > 0 {
            // Repeated attempts come from the first users. These users probably have units, so the
            // attempts test the limit per user and the rate limit.
            first_time_user(rng.below(number.min(REPEATING_USERS_MIN.max(2 * self.units))))
        } else {
            first_time_user(number)
        };
        BuyerAttempt {
            user,
            bot: None,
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
        let cancel = CANCEL_PER_MILLE;
        let never = CANCEL_PER_MILLE + NEVER_PAY_PER_MILLE;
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

fn bot_kind(rng: &mut AttemptRng) -> Option<BotKind> {
    let mut draw = rng.per_mille();
    for (kind, per_mille) in BOTS_PER_MILLE {
        if draw < per_mille {
            return Some(kind);
        }
        draw -= per_mille;
    }
    None
}

fn send_pattern(rng: &mut AttemptRng) -> SendPattern {
    let draw = rng.per_mille();
    let wait = Duration::from_micros(rng.below(IMPATIENCE_US_MAX));
    match draw {
        draw if draw < SEND_TWICE_PER_MILLE => SendPattern::SendTwice,
        draw if draw < SEND_TWICE_PER_MILLE + IMPATIENT_PER_MILLE / 2 => {
            SendPattern::AbandonThenEmpty(wait)
        }
        draw if draw < SEND_TWICE_PER_MILLE + IMPATIENT_PER_MILLE => {
            SendPattern::AbandonThenRetry(wait)
        }
        _ => SendPattern::WaitForAnswer,
    }
}

/// The numbers in the names of users start at 1.
fn first_time_user(number: u64) -> u64 {
    number + 1
}

/// The random numbers of one attempt.
struct AttemptRng(SplitMix64);

impl AttemptRng {
    fn new(seed: u64, number: u64) -> Self {
        let scattered_number = number.wrapping_mul(0x9E37_79B9_7F4A_7C15);
        let scattered_seed = SplitMix64::seed_from_u64(seed).next_u64();
        Self(SplitMix64::seed_from_u64(scattered_seed ^ scattered_number))
    }

    /// A number below `bound`, which must be at least 1.
    fn below(&mut self, bound: u64) -> u64 {
        self.0.next_u64() % bound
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
        let all = (0..WORKLOAD.attempts).map(|number| (number, WORKLOAD.attempt(number)));
        let attempts: Vec<_> = all.filter(|(_, attempt)| attempt.bot.is_none()).collect();
        let people = attempts.len() as u64;
        let share = |condition: fn(&BuyerAttempt) -> bool| {
            attempts.iter().filter(|(_, attempt)| condition(attempt)).count() as u64 * 1000 / people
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
            share(|attempt| matches!(attempt.send_pattern, SendPattern::AbandonThenEmpty(_))),
            IMPATIENT_PER_MILLE / 2,
        );
        assert_near(
            share(|attempt| matches!(attempt.send_pattern, SendPattern::AbandonThenRetry(_))),
            IMPATIENT_PER_MILLE / 2,
        );
        let repeated =
            attempts.iter().filter(|(number, attempt)| attempt.user != number + 1).count();
        assert_near(repeated as u64 * 1000 / people, REPEATED_PER_MILLE);
    }

    #[test]
    fn bots_have_the_configured_frequencies_and_their_own_users() {
        let attempts = || (0..WORKLOAD.attempts).map(|number| WORKLOAD.attempt(number));
        for (kind, per_mille) in BOTS_PER_MILLE {
            let count = attempts().filter(|attempt| attempt.bot == Some(kind)).count() as u64;
            assert!((count * 1000 / WORKLOAD.attempts).abs_diff(per_mille) <= 10, "{kind:?}");
        }
        for BuyerAttempt { user, bot, .. } in attempts() {
            assert_eq!(is_bot(user), bot.is_some());
            assert_eq!(BANNED_USERS.contains(&user), bot == Some(BotKind::Banned));
        }
    }

    #[test]
    fn queued_buyers_are_new_users() {
        let users = (0..WORKLOAD.attempts).map(|number| WORKLOAD.attempt(number).user);
        let last = users.filter(|user| !is_bot(*user)).max();
        assert!(Some(WORKLOAD.queued_user(0)) > last);
    }
}
