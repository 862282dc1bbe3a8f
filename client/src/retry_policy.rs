//! Decides whether a call is retried. If it is not, says whether its request may have been
//! executed.
//!
//! [`Attempts`] records the attempts of one item: how often its id was sent, and whether the
//! outcome of an attempt is unknown. It only decides. The caller sends the requests, and asks after
//! each attempt what to do next. The rules:
//!
//! - After `Busy`, `Full` and `NotLeader` nothing was done. The call is retried after a pause.
//! - After `Forbidden` nothing was done, and the call is not retried.
//! - An attempt that was not sent does not count, so the next one has the same number.
//! - After an attempt with an unknown outcome, the call can no longer end with "nothing was done".
//!   It ends with a final answer, or as `InDoubt`.
//! - That attempt may still be on its way. So a change with an id then accepts only a refusal that
//!   the ledger has stored. An answer does not say this, but a repeat does: it gets `Already`.
//! - After `Queueing` and `Limited` nothing was done either, but the caller gets this answer and
//!   decides how long to wait.
//! - `Limited` says nothing about an earlier attempt that is still in flight. So after an attempt
//!   with an unknown outcome, the client itself waits and retries.
//!
//! Deliberately not here: sending and sleeping.

use std::time::Duration;

use sluice_protocol::Status;
use sluice_protocol::limits::ATTEMPT_MAX;

use crate::call::{CallFailure, CallReply};
use crate::pauses::{Jitter, backoff};

/// The first pause between two attempts of a call, in milliseconds.
const CALL_PAUSE_MS: u64 = 5;

/// The longest pause between two attempts in milliseconds, unless the server asks for a longer one.
const CALL_PAUSE_MS_MAX: u64 = 500;

/// The longest pause in milliseconds after an attempt that found no leader or lost its connection.
/// It is short, so that the call is soon back in the queue of the connection. The connection sends
/// it as soon as it has found a leader.
const LEADER_PAUSE_MS_MAX: u64 = 40;

/// The reason why it is safe to send a request twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Idempotency {
    /// The request has an id, under which the ledger stores its outcome.
    ById,
    /// The request is a query, or executing it twice has the same effect as once.
    Inherent,
}

/// The attempts of one item.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Attempts {
    idempotency: Idempotency,
    /// The number of the next attempt.
    number: u8,
    /// Whether any attempt so far may have been executed without a final answer.
    in_doubt: bool,
    /// The number of pauses after the answers `Busy`, `Full`, `Limited` and `OutcomeUnknown`.
    busy_pauses: u32,
    /// The number of pauses after the answer `NotLeader`, and after attempts without an answer.
    leader_pauses: u32,
    /// Whether the last answer was `NotLeader`. It remains the cause while no attempt is sent.
    found_follower: bool,
    /// Whether the request was repeated to find out if the ledger has stored its refusal.
    has_checked_refusal: bool,
    /// Whether it ends at once if the ledger is full, so that a buyer does not wait for space.
    pub(crate) ends_when_full: bool,
    /// Whether an attempt with an unknown outcome must be given up before the next one is sent.
    pub(crate) is_numbered: bool,
    /// Whether the last decision was `InDoubt` for that reason. The caller resets it.
    pub(crate) must_give_up: bool,
}

/// What to do after an attempt.
#[derive(Debug)]
pub(crate) enum RetryDecision {
    /// Return this reply, which is final.
    Done(CallReply),
    /// Wait for this time, then send the request again.
    Pause(Duration),
    /// Stop. The outcome is unknown.
    InDoubt,
    /// Stop. Nothing was done.
    NotDone(NotDoneReason),
}

/// Why nothing was done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NotDoneReason {
    Busy { retry_after_ms: u32 },
    Full { retry_after_ms: u32 },
    NeedsUpgrade,
    Forbidden,
    NotLeader,
    NotSent,
    NoUsableServer,
    RuntimeStopped,
}

impl Attempts {
    /// Creates the record of an item that was not sent yet. `number` is that of its first
    /// attempt.
    pub(crate) fn new(idempotency: Idempotency, number: u8) -> Self {
        Self {
            idempotency,
            number,
            in_doubt: false,
            busy_pauses: 0,
            leader_pauses: 0,
            found_follower: false,
            has_checked_refusal: false,
            ends_when_full: false,
            is_numbered: false,
            must_give_up: false,
        }
    }

    /// Returns the number of the next attempt.
    pub(crate) fn number(&self) -> u8 {
        self.number
    }

    /// Decides what to do after an attempt. `time_left` is the remaining time of the call.
    pub(crate) fn next_step(
        &mut self,
        result: Result<CallReply, CallFailure>,
        time_left: Duration,
        jitter: &Jitter,
    ) -> RetryDecision {
        let is_unknown = |reply: &CallReply| {
            reply.answer().is_some_and(|it| it.status() == Some(Status::OutcomeUnknown))
        };
        if self.is_numbered
            && result.as_ref().map_or_else(|it| matches!(it, CallFailure::InDoubt), is_unknown)
        {
            self.count_attempt();
            (self.in_doubt, self.must_give_up) = (true, true);
            return RetryDecision::InDoubt;
        }
        match result {
            Ok(reply) if reply.is_forbidden() => self.stop(NotDoneReason::Forbidden),
            Ok(reply) => self.next_step_after_reply(reply, time_left, jitter),
            Err(CallFailure::NotSent) if self.found_follower => {
                self.pause_for_leader(NotDoneReason::NotLeader, time_left, jitter)
            }
            Err(CallFailure::NotSent) => {
                self.pause_for_leader(NotDoneReason::NotSent, time_left, jitter)
            }
            Err(CallFailure::InDoubt) => {
                self.count_attempt();
                self.in_doubt = true;
                // The reason `NotSent` is never reported here, because `in_doubt` is set.
                self.pause_for_leader(NotDoneReason::NotSent, time_left, jitter)
            }
            Err(CallFailure::NoUsableServer) => self.stop(NotDoneReason::NoUsableServer),
            Err(CallFailure::NeedsUpgrade) => self.stop(NotDoneReason::NeedsUpgrade),
            Err(CallFailure::RuntimeStopped) => self.stop(NotDoneReason::RuntimeStopped),
        }
    }

    fn next_step_after_reply(
        &mut self,
        reply: CallReply,
        time_left: Duration,
        jitter: &Jitter,
    ) -> RetryDecision {
        let Some(answer) = reply.answer() else { return RetryDecision::Done(reply) };
        self.count_attempt();
        self.found_follower = answer.status() == Some(Status::NotLeader);
        let retry_after_ms = answer.retry_after_ms();
        match answer.status() {
            Some(Status::Busy) if answer.needs_upgrade() => self.pause_for_server(
                NotDoneReason::NeedsUpgrade,
                retry_after_ms,
                time_left,
                jitter,
            ),
            Some(Status::Busy) => self.pause_for_server(
                NotDoneReason::Busy { retry_after_ms },
                retry_after_ms,
                time_left,
                jitter,
            ),
            Some(Status::Full) if self.ends_when_full => {
                self.stop(NotDoneReason::Full { retry_after_ms })
            }
            Some(Status::Full) => self.pause_for_server(
                NotDoneReason::Full { retry_after_ms },
                retry_after_ms,
                time_left,
                jitter,
            ),
            Some(Status::NotLeader) => {
                self.pause_for_leader(NotDoneReason::NotLeader, time_left, jitter)
            }
            Some(Status::OutcomeUnknown) => {
                self.in_doubt = true;
                self.pause_for_server(NotDoneReason::NotSent, 0, time_left, jitter)
            }
            // The answer to a claim is true whatever earlier attempts have done.
            Some(Status::Queueing) if self.in_doubt && answer.wait_stage().is_none() => {
                RetryDecision::InDoubt
            }
            Some(Status::Limited) if self.in_doubt => {
                // The reason `NotSent` is never reported here, because `in_doubt` is set.
                self.pause_for_server(NotDoneReason::NotSent, retry_after_ms, time_left, jitter)
            }
            // An unknown status comes from a later version of the server. It may mean that
            // something was done.
            None => {
                self.in_doubt = true;
                RetryDecision::InDoubt
            }
            Some(status) if self.may_be_overtaken(status) => self.check_refusal(time_left),
            Some(_) => RetryDecision::Done(reply),
        }
    }

    /// Whether an earlier attempt could still take effect after an answer with this status.
    fn may_be_overtaken(&self, status: Status) -> bool {
        use Status::{Already, Done, IdConflict, Insufficient, Tombstone, TooOld};
        // These say that the id has an outcome, or that it can get none any more.
        let is_final =
            matches!(status, Done | Already | Insufficient | IdConflict | Tombstone | TooOld);
        self.in_doubt && self.idempotency == Idempotency::ById && !is_final
    }

    fn check_refusal(&mut self, time_left: Duration) -> RetryDecision {
        if self.has_checked_refusal {
            return RetryDecision::InDoubt;
        }
        self.has_checked_refusal = true;
        self.pause_or_stop(NotDoneReason::NotSent, Duration::ZERO, time_left)
    }

    /// Whether the call is at its start, and has certainly done nothing.
    pub(crate) fn is_untried(&self) -> bool {
        !self.in_doubt && self.leader_pauses == 0 && self.busy_pauses == 0
    }

    fn count_attempt(&mut self) {
        // An unmarked request stays unmarked.
        self.number += u8::from(self.number < ATTEMPT_MAX);
    }

    /// Pauses after the answer `Busy`, `Full`, `Limited` or `OutcomeUnknown`. The pause grows up to
    /// `CALL_PAUSE_MS_MAX`.
    fn pause_for_server(
        &mut self,
        reason: NotDoneReason,
        pause_ms_min: u32,
        time_left: Duration,
        jitter: &Jitter,
    ) -> RetryDecision {
        let pause = backoff(
            self.busy_pauses,
            CALL_PAUSE_MS,
            CALL_PAUSE_MS_MAX,
            u64::from(pause_ms_min),
            jitter,
        );
        self.busy_pauses += 1;
        self.pause_or_stop(reason, pause, time_left)
    }

    /// Pauses because there is no connection to a leader. The pause grows only up to
    /// `LEADER_PAUSE_MS_MAX`.
    fn pause_for_leader(
        &mut self,
        reason: NotDoneReason,
        time_left: Duration,
        jitter: &Jitter,
    ) -> RetryDecision {
        let pause = backoff(self.leader_pauses, CALL_PAUSE_MS, LEADER_PAUSE_MS_MAX, 0, jitter);
        self.leader_pauses += 1;
        self.pause_or_stop(reason, pause, time_left)
    }

    /// Returns the pause if it ends before the deadline of the call. Otherwise ends the call.
    fn pause_or_stop(
        &self,
        reason: NotDoneReason,
        pause: Duration,
        time_left: Duration,
    ) -> RetryDecision {
        if pause < time_left { RetryDecision::Pause(pause) } else { self.stop(reason) }
    }

    /// Ends the call. `reason` is only used if no attempt has an unknown outcome.
    fn stop(&self, reason: NotDoneReason) -> RetryDecision {
        if self.in_doubt { RetryDecision::InDoubt } else { RetryDecision::NotDone(reason) }
    }
}

#[cfg(test)]
mod tests {
    use sluice_protocol::Answer;
    use sluice_protocol::response::LedgerPosition;

    use super::*;

    const TIME_LEFT: Duration = Duration::from_secs(1);

    fn next_step(
        attempts: &mut Attempts,
        result: Result<Answer, CallFailure>,
        time_left: Duration,
    ) -> RetryDecision {
        attempts.next_step(result.map(CallReply::Answer), time_left, &Jitter::new())
    }

    #[test]
    fn only_sent_attempts_are_counted() {
        let mut attempts = Attempts::new(Idempotency::ById, 0);
        assert!(matches!(
            next_step(&mut attempts, Err(CallFailure::NotSent), TIME_LEFT),
            RetryDecision::Pause(_)
        ));
        assert_eq!(attempts.number(), 0);
        assert!(matches!(
            next_step(&mut attempts, Ok(Answer::busy(0)), TIME_LEFT),
            RetryDecision::Pause(_)
        ));
        assert_eq!(attempts.number(), 1);
        assert!(matches!(
            next_step(&mut attempts, Err(CallFailure::InDoubt), TIME_LEFT),
            RetryDecision::Pause(_)
        ));
        assert_eq!(attempts.number(), 2);
    }

    #[test]
    fn the_attempt_number_stops_at_254() {
        let mut attempts = Attempts::new(Idempotency::ById, 250);
        for _ in 0..10 {
            next_step(&mut attempts, Ok(Answer::busy(0)), TIME_LEFT);
        }
        assert_eq!(attempts.number(), 254);
    }

    #[test]
    fn a_pause_is_at_least_as_long_as_the_server_requests() {
        let mut attempts = Attempts::new(Idempotency::ById, 0);
        let RetryDecision::Pause(pause) =
            next_step(&mut attempts, Ok(Answer::busy(100)), TIME_LEFT)
        else {
            panic!("no pause")
        };
        assert!((100..=150).contains(&pause.as_millis()), "{pause:?}");
    }

    #[test]
    fn a_call_ends_if_there_is_no_time_for_another_attempt() {
        let mut attempts = Attempts::new(Idempotency::ById, 0);
        let decision = next_step(&mut attempts, Ok(Answer::busy(2_000)), TIME_LEFT);
        assert!(matches!(
            decision,
            RetryDecision::NotDone(NotDoneReason::Busy { retry_after_ms: 2_000 })
        ));
        let mut attempts = Attempts::new(Idempotency::ById, 0);
        next_step(&mut attempts, Err(CallFailure::InDoubt), TIME_LEFT);
        assert!(matches!(
            next_step(&mut attempts, Ok(Answer::busy(2_000)), TIME_LEFT),
            RetryDecision::InDoubt
        ));
        assert!(matches!(
            next_step(&mut attempts, Err(CallFailure::RuntimeStopped), TIME_LEFT),
            RetryDecision::InDoubt
        ));
    }

    #[test]
    fn an_attempt_that_misses_the_deadline_does_not_hide_that_there_was_no_leader() {
        let mut attempts = Attempts::new(Idempotency::ById, 0);
        next_step(&mut attempts, Ok(Answer::not_leader(0)), TIME_LEFT);
        let decision = next_step(&mut attempts, Err(CallFailure::NotSent), Duration::ZERO);
        assert!(matches!(decision, RetryDecision::NotDone(NotDoneReason::NotLeader)));
    }

    #[test]
    fn after_an_unknown_outcome_the_request_is_repeated() {
        for idempotency in [Idempotency::ById, Idempotency::Inherent] {
            let mut attempts = Attempts::new(idempotency, 0);
            let decision = next_step(&mut attempts, Ok(Answer::outcome_unknown()), TIME_LEFT);
            assert!(matches!(decision, RetryDecision::Pause(_)));
        }
    }

    #[test]
    fn queueing_is_final_unless_the_outcome_of_an_earlier_attempt_is_unknown() {
        let mut attempts = Attempts::new(Idempotency::ById, 0);
        assert!(matches!(
            next_step(&mut attempts, Ok(Answer::queueing()), TIME_LEFT),
            RetryDecision::Done(_)
        ));
        let mut attempts = Attempts::new(Idempotency::ById, 0);
        next_step(&mut attempts, Err(CallFailure::InDoubt), TIME_LEFT);
        assert!(matches!(
            next_step(&mut attempts, Ok(Answer::queueing()), TIME_LEFT),
            RetryDecision::InDoubt
        ));
    }

    #[test]
    fn a_request_that_the_server_lacks_ends_the_call_without_hiding_an_earlier_attempt() {
        let mut attempts = Attempts::new(Idempotency::ById, 0);
        let decision = next_step(&mut attempts, Err(CallFailure::NeedsUpgrade), TIME_LEFT);
        assert!(matches!(decision, RetryDecision::NotDone(NotDoneReason::NeedsUpgrade)));
        next_step(&mut attempts, Err(CallFailure::InDoubt), TIME_LEFT);
        let decision = next_step(&mut attempts, Err(CallFailure::NeedsUpgrade), TIME_LEFT);
        assert!(matches!(decision, RetryDecision::InDoubt));
    }

    #[test]
    fn refusals_are_final() {
        for answer in [
            Answer::sold_out(LedgerPosition::default()),
            Answer::tombstone(LedgerPosition::default()),
        ] {
            let mut attempts = Attempts::new(Idempotency::ById, 0);
            assert!(matches!(
                next_step(&mut attempts, Ok(answer), TIME_LEFT),
                RetryDecision::Done(_)
            ));
        }
    }

    #[test]
    fn pauses_are_short_without_a_leader_and_longer_if_the_leader_is_busy() {
        let mut attempts = Attempts::new(Idempotency::Inherent, 0);
        for result in
            [Ok(Answer::not_leader(0)), Err(CallFailure::NotSent), Err(CallFailure::InDoubt)]
                .repeat(5)
        {
            match next_step(&mut attempts, result, TIME_LEFT) {
                RetryDecision::Pause(pause) => {
                    assert!(pause <= Duration::from_millis(60), "{pause:?}");
                }
                other => panic!("expected a pause, got {other:?}"),
            }
        }
        let mut longest = Duration::ZERO;
        for _ in 0..10 {
            if let RetryDecision::Pause(pause) =
                next_step(&mut attempts, Ok(Answer::busy(0)), TIME_LEFT)
            {
                longest = longest.max(pause);
            }
        }
        assert!(longest >= Duration::from_millis(500), "{longest:?}");
    }
}
