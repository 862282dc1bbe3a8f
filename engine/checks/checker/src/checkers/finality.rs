//! Invariant 4: an acknowledged outcome is never lost, and a request that was answered as not
//! executed never takes effect.

use std::collections::BTreeMap;

use sluice_core::ledger::Ledger;
use sluice_model::history::{CallId, RecordedCall};
use sluice_model::log_command::{CommandKind, LogCommand};
use sluice_model::model::{AnswerSource, Timeline};
use sluice_model::violation::Violation;
use sluice_protocol::Status;
use sluice_protocol::operation::Operation;

use super::claim::Claim;
use super::outcome::OutcomeChecker;
use super::setup::violation;

/// Records the source of each answer. At the end of the run, compares the answers with the ledger
/// and with the log.
#[derive(Debug, Default)]
pub struct FinalityChecker {
    /// The number of checked acknowledgements and commands.
    pub checks: u64,
    /// The source of each answer. Calls without an answer are not in this map.
    answer_sources: BTreeMap<CallId, AnswerSource>,
}

/// All calls that request the same command. They cannot be distinguished in the log, so they are
/// only counted.
#[derive(Debug, Default)]
struct EqualCalls {
    /// Calls whose command may be in the log: answered from the log, unanswered, or with an unknown
    /// outcome.
    maybe_logged: usize,
    /// Calls that were answered as not executed.
    not_executed: usize,
    /// For each log index, the number of calls that were answered from the entry at this index.
    logged_by_index: BTreeMap<u64, usize>,
}

impl FinalityChecker {
    /// Records the source of an answer.
    pub fn on_reply(&mut self, call: CallId, source: AnswerSource) {
        self.answer_sources.insert(call, source);
    }

    /// For each kind of request, the number of calls that a log entry has answered.
    pub fn logged_requests(&self, calls: &[RecordedCall]) -> BTreeMap<Operation, u64> {
        let mut counts = BTreeMap::new();
        for (call, _) in self.answer_sources.iter().filter(|(_, it)| **it == AnswerSource::Log) {
            let (operation, _) = calls[call.0 as usize].request.encode();
            *counts.entry(operation).or_default() += 1;
        }
        counts
    }

    /// Checks that the ledger contains every acknowledged outcome. Call this when no request is in
    /// flight.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_idle(
        &mut self,
        ledger: &Ledger,
        outcome: &OutcomeChecker,
    ) -> Result<(), Violation> {
        for (id, claim) in outcome.latest() {
            self.checks += 1;
            let is_evicted = outcome.may_be_evicted(id, claim);
            let final_claim = Claim::from_ledger(id, ledger);
            if let Some(reason) = claim.contradiction_with(
                &final_claim,
                is_evicted || outcome.may_be_forgotten(id, ledger.now_ms()),
            ) {
                return violation!(
                    "finality",
                    "id {id:032x} was acknowledged as {claim:?}, but the final state is {final_claim:?}: {reason}"
                );
            }
        }
        Ok(())
    }

    /// Checks after the run that each command in the log belongs to a call that may have been
    /// executed. Also checks that the log contains the command of each call that was answered from
    /// the log.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn finish(&mut self, calls: &[RecordedCall], timeline: &Timeline) -> Result<(), Violation> {
        let mut calls_by_command: BTreeMap<LogCommand, EqualCalls> = BTreeMap::new();
        for (number, call) in calls.iter().enumerate() {
            let Some(command) = call.log_command() else { continue };
            // The leader chooses the event in this command. The checker `pools` checks its choice.
            if command.kind == CommandKind::AckEvents {
                continue;
            }
            let equal_calls = calls_by_command.entry(command).or_default();
            let answer = call.reply.as_ref().and_then(|(_, reply)| reply.answer());
            let id = CallId(u32::try_from(number).expect("the number of calls fits into 32 bits"));
            match (answer, self.answer_sources.get(&id)) {
                (None, _) | (_, Some(AnswerSource::LogOrState)) => equal_calls.maybe_logged += 1,
                (Some(answer), _) if answer.status() == Some(Status::OutcomeUnknown) => {
                    equal_calls.maybe_logged += 1;
                }
                (Some(answer), Some(AnswerSource::Log)) => {
                    equal_calls.maybe_logged += 1;
                    *equal_calls.logged_by_index.entry(answer.as_of().index).or_default() += 1;
                }
                _ => equal_calls.not_executed += 1,
            }
        }
        // The leader proposes some kinds of commands itself, so they may have no call.
        let client_commands = timeline.commands().iter().filter(|(command, _)| {
            use CommandKind::{AckEvents, ForgetPurchases, LaterItem, LeaveGroup};
            !matches!(command.kind, LeaveGroup | AckEvents | ForgetPurchases | LaterItem)
        });
        for (command, occurrences) in client_commands {
            self.checks += 1;
            let no_calls = EqualCalls::default();
            let equal_calls = calls_by_command.get(command).unwrap_or(&no_calls);
            // A command in the log may have the answer `Busy` or `Queueing`. Then it was not
            // executed.
            let is_not_executed = |status| matches!(status, Some(Status::Busy | Status::Queueing));
            let executed =
                occurrences.iter().filter(|(_, answer)| !is_not_executed(answer.status())).count();
            if executed > equal_calls.maybe_logged {
                let indexes: Vec<_> = occurrences.iter().map(|(index, _)| index).collect();
                return violation!(
                    "finality",
                    "{command:x?} is in the log at {indexes:?}, but only {} calls may have \
                     been executed, and {} were answered as not executed",
                    equal_calls.maybe_logged,
                    equal_calls.not_executed
                );
            }
        }
        for (command, equal_calls) in calls_by_command {
            let occurrences = timeline.commands().get(&command).map_or(&[][..], Vec::as_slice);
            for (index, answers) in equal_calls.logged_by_index {
                let logged = occurrences.iter().filter(|(at, _)| *at == index).count();
                if logged < answers {
                    return violation!(
                        "finality",
                        "{answers} calls of {command:x?} were answered with index {index}, \
                         but the log contains the command only {logged} times there"
                    );
                }
            }
        }
        Ok(())
    }
}
