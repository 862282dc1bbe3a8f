//! Invariant 21: the leader's memory of refusals costs no honest buyer a purchase, and an orderly
//! hand-over loses none of its refusals.
//!
//! - A single-use ticket gets no answer from this memory: neither `TooOld` nor an earlier refusal.
//! - A fresh id gets no `TooOld` from it, however many other requests were refused.
//! - After a leader has handed its refusals over, no later leader gives units to a copy of them.
//!   The only exceptions are those that `docs/internals/protocol.md` lists under "Unmarked
//!   requests".
//!
//! Deliberately not here: the other rules for unmarked requests (`copies`), and evictions from the
//! ledger, which the model checks.

use std::collections::BTreeMap;

use sluice_core::refusal_memory::{FRESH_ID_MS, RefusalLimits};
use sluice_model::history::CallId;
use sluice_model::model::{ACCESS_REFUSALS, AnswerSource, Timeline, id_time_ms};
use sluice_model::violation::Violation;

use super::copies::{CopyCall, UnmarkedCalls, has_taken_units, term_at};
use super::setup::violation;

/// Nodes keep a refusal that was handed over for this many milliseconds longer than the age limit.
const KEPT_LONGER_MS: u64 = 60_000;

/// Collects what the leaders report during a run, and checks the unmarked calls after it.
#[derive(Debug)]
pub(super) struct HonestIdChecker {
    /// The number of checked calls.
    pub(super) checks: u64,
    limits: RefusalLimits,
    /// The highest ledger clock of any leader so far.
    latest_clock_ms: u64,
    /// For each call that got `TooOld`, the value of `latest_clock_ms` when the reply arrived.
    clocks_by_call: BTreeMap<CallId, u64>,
    /// For each node, the index of the snapshot that it has loaded last.
    loaded_indexes: BTreeMap<u64, u64>,
    terms: BTreeMap<u64, TermFacts>,
}

/// What the checker knows about one leadership.
#[derive(Clone, Copy, Debug)]
struct TermFacts {
    /// The process of the leader has applied all entries after this index from the log.
    loaded_index: u64,
    /// If the leadership has ended with a hand-over, its entries follow this index.
    handed_over_after: Option<u64>,
}

impl HonestIdChecker {
    pub(super) fn new(limits: RefusalLimits) -> Self {
        Self {
            checks: 0,
            limits,
            latest_clock_ms: 0,
            clocks_by_call: BTreeMap::new(),
            loaded_indexes: BTreeMap::new(),
            terms: BTreeMap::new(),
        }
    }

    pub(super) fn on_leader_clock(&mut self, clock_ms: u64) {
        self.latest_clock_ms = self.latest_clock_ms.max(clock_ms);
    }

    pub(super) fn on_too_old(&mut self, call: CallId) {
        self.clocks_by_call.insert(call, self.latest_clock_ms);
    }

    pub(super) fn on_snapshot_installed(&mut self, node: u64, index: u64) {
        self.loaded_indexes.insert(node, index);
    }

    pub(super) fn on_hand_over_state(&mut self, node: u64, term: u64, after: Option<u64>) {
        let loaded_index = self.loaded_indexes.get(&node).copied().unwrap_or(0);
        self.terms.insert(term, TermFacts { loaded_index, handed_over_after: after });
    }

    /// Checks all unmarked calls after the run.
    pub(super) fn finish(
        &mut self,
        calls: &UnmarkedCalls<'_>,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        for copy in &calls.single_use {
            self.checks += 1;
            if copy.source == AnswerSource::RefusalMemory {
                return violation!("honest_ids", "an unused ticket is refused: {:?}", copy.call);
            }
        }
        calls.remembered.iter().try_for_each(|copy| self.check_fresh_id(copy))?;
        for (command, copies) in &calls.copies_by_command {
            for (index, answer) in timeline.commands().get(command).into_iter().flatten() {
                if has_taken_units(answer) {
                    self.check_reservation(*index, copies, calls, timeline)?;
                }
            }
        }
        Ok(())
    }

    fn check_fresh_id(&mut self, copy: &CopyCall<'_>) -> Result<(), Violation> {
        self.checks += 1;
        let Some(&clock_ms) = self.clocks_by_call.get(&copy.number) else { return Ok(()) };
        let fresh_ms = FRESH_ID_MS.min(self.limits.id_age_ms_max);
        let is_fresh = copy.id.created_ms().is_some_and(|ms| ms + fresh_ms >= clock_ms);
        if is_fresh && copy.source == AnswerSource::RefusalMemory {
            return violation!("honest_ids", "at {clock_ms}, an id is fresh: {:?}", copy.call);
        }
        Ok(())
    }

    /// Checks that the leader which gave units in the entry at `index` had inherited no refusal of
    /// the request.
    fn check_reservation(
        &self,
        index: u64,
        copies: &[CopyCall<'_>],
        calls: &UnmarkedCalls<'_>,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        let term = term_at(index, timeline);
        let Some(leader) = self.terms.get(&term) else { return Ok(()) };
        let are_equal = copies.iter().all(|copy| copy.is_same_request_as(&copies[0]));
        for copy in copies.iter().filter(|copy| copy.source == AnswerSource::State) {
            let (Some(status), Some(answer)) = (copy.refusal(), copy.answer) else { continue };
            let (at, is_by_request) = (answer.as_of(), ACCESS_REFUSALS.contains(&status));
            let refuser = self.terms.range(..term).find(|it| *it.0 == term_at(at.index, timeline));
            let after = refuser.and_then(|(_, facts)| facts.handed_over_after);
            let is_inherited = after.is_some_and(|after| leader.loaded_index <= after);
            let kept_until_ms = at.time_ms + self.limits.id_age_ms_max + KEPT_LONGER_MS;
            let is_kept = timeline.at(index).time_ms <= kept_until_ms;
            // The memory dates a refusal by the first copy.
            let survives_eviction = !is_by_request
                && id_time_ms(copy.id.0, at.time_ms).is_some()
                && !copies[0].may_be_ahead(timeline)
                && !calls.was_ledger_ahead;
            let on_same_node = |other: &&CopyCall<'_>| other.call.node == copy.call.node;
            let may_be_evicted = || {
                let others = calls.remembered.iter().filter(on_same_node);
                others.filter(|other| other.may_be_refused()).count() > self.limits.refusals
            };
            if is_inherited
                && is_kept
                && (are_equal || !is_by_request)
                && (survives_eviction || !may_be_evicted())
            {
                return violation!(
                    "honest_ids",
                    "entry {index} gives units to a request whose refusal was handed over after \
                     index {after:?}: {:?}",
                    copy.call
                );
            }
        }
        Ok(())
    }
}
