//! Invariant 15: after all faults have ended, every call is answered before its deadline, and the
//! outcome of every request can be determined.

use std::collections::{BTreeMap, BTreeSet};

use sluice_model::history::{RecordedCall, RecordedReply};
use sluice_model::violation::Violation;
use sluice_protocol::Status;

use super::setup::violation;

/// Checks the waiting times of calls that were sent after the faults had ended.
#[derive(Debug)]
pub struct LivenessChecker {
    /// The number of checked calls.
    pub checks: u64,
    wait_us_max: u64,
    /// The time at which the last fault ended. `None` while there are faults.
    faults_ended_us: Option<u64>,
}

impl LivenessChecker {
    /// `wait_us_max` is the longest allowed time until an answer, without faults.
    pub fn new(wait_us_max: u64) -> Self {
        Self { checks: 0, wait_us_max, faults_ended_us: None }
    }

    /// Records that all faults have ended.
    pub fn on_faults_ended(&mut self, at_us: u64) {
        self.faults_ended_us = Some(at_us);
    }

    /// Records that faults begin again. Calls that were sent before this time are not checked any
    /// longer.
    pub fn on_faults_began(&mut self) {
        self.faults_ended_us = None;
    }

    /// Checks the waiting time of an answered call.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_reply(&mut self, call: &RecordedCall, at_us: u64) -> Result<(), Violation> {
        if self.faults_ended_us.is_none_or(|faults_ended_us| call.sent_us < faults_ended_us) {
            return Ok(());
        }
        self.checks += 1;
        let waited_us = at_us.saturating_sub(call.sent_us);
        if waited_us <= self.wait_us_max {
            return Ok(());
        }
        violation!(
            "liveness",
            "client {} waited {waited_us} µs for node {} without a fault: {:?}",
            call.client,
            call.node,
            call.request
        )
    }

    /// Checks that every call that was sent after the faults had ended is answered, and that the
    /// outcome of every id and cart is known. Call this when no request is in flight.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_idle(&mut self, calls: &[RecordedCall]) -> Result<(), Violation> {
        let Some(faults_ended_us) = self.faults_ended_us else { return Ok(()) };
        // The first call with an unknown outcome for each id, and the ids whose outcome a client
        // has learned after the faults had ended.
        let mut unknown: BTreeMap<u128, &RecordedCall> = BTreeMap::new();
        let mut learned = BTreeSet::new();
        for call in calls {
            self.checks += 1;
            let reply = call.reply.as_ref().map(|(_, reply)| reply);
            if reply.is_none() && call.sent_us >= faults_ended_us {
                return violation!(
                    "liveness",
                    "client {} received no answer from node {} without a fault: {:?}",
                    call.client,
                    call.node,
                    call.request
                );
            }
            let (Some(id), Some(_)) = (call.request.subject(), call.request.command_kind()) else {
                continue;
            };
            match reply {
                None => {
                    unknown.entry(id).or_insert(call);
                }
                Some(reply) if is_unknown(reply) => {
                    unknown.entry(id).or_insert(call);
                }
                Some(reply)
                    if !reply.says_nothing_about_ledger()
                        && determines_outcome(reply)
                        && call.sent_us >= faults_ended_us =>
                {
                    learned.insert(id);
                }
                Some(_) => {}
            }
        }
        match unknown.into_iter().find(|(id, _)| !learned.contains(id)) {
            None => Ok(()),
            Some((id, call)) => violation!(
                "liveness",
                "no request is in flight, but the outcome of {id:032x} is unknown: {:?}, \
                 sent by client {} at {} µs",
                call.request,
                call.client,
                call.sent_us
            ),
        }
    }
}

fn is_unknown(reply: &RecordedReply) -> bool {
    reply.answer().is_some_and(|answer| answer.status() == Some(Status::OutcomeUnknown))
}

/// Whether the answer determines the outcome of the id. `Full` does not, because the ledger had no
/// space to store an outcome.
fn determines_outcome(reply: &RecordedReply) -> bool {
    reply.answer().is_some_and(|answer| answer.status() != Some(Status::Full))
}
