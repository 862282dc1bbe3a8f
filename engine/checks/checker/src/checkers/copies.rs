//! Invariant 18: all copies of an unmarked request agree.
//!
//! - After a copy was refused without the log, no copy takes units. The only exceptions are those
//!   that `docs/internals/protocol.md` lists under "Unmarked requests".
//! - A leader repeats a refusal from its memory only if a leader may have given this refusal.
//! - A leader answers `TooOld` from its memory only because of the age of the id, or because a
//!   leader may have evicted the refusal of an id that is as new.
//! - The only copy of a request for a product without free units costs no log entry, unless the
//!   clock has passed an opening, the end of the user's ban, or the renewal of a limit.
//!
//! The memory of a leader is not in the log, and replies can be lost. So the checker assumes that
//! each call without a final answer may have been refused.
//!
//! Deliberately not here: the refusals that the log has stored (`outcome`).

use std::collections::{BTreeMap, BTreeSet};

use sluice_core::ledger::settings::REFUSED_ID_LEAD_MS_MAX;
use sluice_core::refusal_memory::RefusalLimits;
use sluice_model::history::{CallId, RecordedCall};
use sluice_model::log_command::LogCommand;
use sluice_model::model::{ACCESS_REFUSALS, AnswerSource, OFFER_REFUSALS, Timeline, id_time_ms};
use sluice_model::violation::Violation;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::{Answer, ReservationId, Status};

use super::call_window::{CallWindow, CallWindows};
use super::setup::{CopyCase, violation};

/// Collects the clocks of the leaders during a run, and checks all unmarked calls after it.
#[derive(Debug)]
pub(super) struct CopyChecker {
    /// The number of checked calls.
    pub(super) checks: u64,
    /// The situations that the checked calls have reached.
    pub(super) cases: Vec<CopyCase>,
    limits: RefusalLimits,
    clocks_by_term: BTreeMap<u64, LeaderClock>,
    /// For each call that got `TooOld`, the clock of its leader when the reply arrived.
    clocks_by_call: BTreeMap<CallId, LeaderClock>,
}

/// The ledger clock of one leadership.
#[derive(Clone, Copy, Debug, Default)]
struct LeaderClock {
    /// Its value when the gate opened.
    since_ms: u64,
    /// Its highest value so far.
    latest_ms: u64,
}

/// All unmarked calls of a run.
#[derive(Debug, Default)]
pub(super) struct UnmarkedCalls<'a> {
    /// The calls with a single-use ticket. The leader does not remember their refusals.
    pub(super) single_use: Vec<CopyCall<'a>>,
    /// All other calls.
    pub(super) remembered: Vec<CopyCall<'a>>,
    /// The copies of each command that no other kind of call has requested.
    pub(super) copies_by_command: BTreeMap<LogCommand, Vec<CopyCall<'a>>>,
    /// Whether a leader has found its ledger clock ahead of the voters. Ids then seem younger.
    pub(super) was_ledger_ahead: bool,
}

/// An unmarked call, with all that the checker knows about it.
#[derive(Clone, Copy, Debug)]
pub(super) struct CopyCall<'a> {
    pub(super) number: CallId,
    pub(super) call: &'a RecordedCall,
    pub(super) id: ReservationId,
    window: CallWindow,
    /// `None` if the reply was lost, or says that the outcome is unknown.
    pub(super) answer: Option<Answer>,
    pub(super) source: AnswerSource,
    /// The time at which the client received a final answer. `u64::MAX` if it received none.
    answered_us: u64,
}

impl<'a> UnmarkedCalls<'a> {
    pub(super) fn new(
        calls: &'a [RecordedCall],
        windows: &CallWindows,
        timeline: &Timeline,
        was_ledger_ahead: bool,
    ) -> Self {
        let mut unmarked = Self { was_ledger_ahead, ..Self::default() };
        // The leader does not consult its memory for these commands.
        let mut unremembered = BTreeSet::new();
        for (number, call) in (0..).map(CallId).zip(calls) {
            let Some(command) = call.log_command() else { continue };
            if !call.request.is_unmarked() {
                unremembered.insert(command);
                continue;
            }
            let copy = CopyCall::new(number, call, windows.get(number), timeline);
            if copy.is_named_by_ticket() {
                unremembered.insert(command);
                unmarked.single_use.push(copy);
            } else {
                unmarked.remembered.push(copy);
                unmarked.copies_by_command.entry(command).or_default().push(copy);
            }
        }
        unmarked.copies_by_command.retain(|command, _| !unremembered.contains(command));
        unmarked
    }
}

impl CopyChecker {
    pub(super) fn new(limits: RefusalLimits) -> Self {
        let (clocks_by_term, clocks_by_call) = (BTreeMap::new(), BTreeMap::new());
        Self { checks: 0, cases: Vec::new(), limits, clocks_by_term, clocks_by_call }
    }

    pub(super) fn on_leader_clock(&mut self, term: u64, clock_ms: u64) {
        let first = LeaderClock { since_ms: clock_ms, latest_ms: clock_ms };
        let clock = self.clocks_by_term.entry(term).or_insert(first);
        clock.latest_ms = clock.latest_ms.max(clock_ms);
    }

    pub(super) fn on_too_old(&mut self, call: CallId, answer: &Answer, timeline: &Timeline) {
        self.clocks_by_call.insert(call, self.clock_at(answer.as_of().index, timeline));
    }

    /// Checks all unmarked calls after the run.
    pub(super) fn finish(
        &mut self,
        calls: &UnmarkedCalls<'_>,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        let unmarked = &calls.remembered;
        for copy in unmarked {
            self.checks += 1;
            match (copy.source, copy.answer.and_then(|answer| answer.status())) {
                (AnswerSource::RefusalMemory, Some(Status::TooOld)) => {
                    self.check_too_old(copy, calls, timeline)?;
                }
                (AnswerSource::RefusalMemory, _) => self.check_repeated_refusal(copy, unmarked)?,
                (AnswerSource::State, Some(Status::Already)) => {
                    self.cases.push(CopyCase::OutcomeRepeated);
                }
                _ => {}
            }
        }
        for (command, copies) in &calls.copies_by_command {
            check_cost_of_shortage(copies, timeline)?;
            let occurrences = timeline.commands().get(command).map_or(&[][..], Vec::as_slice);
            self.cases.extend((occurrences.len() > 1).then_some(CopyCase::SeveralCopiesLogged));
            for (index, answer) in occurrences {
                if has_taken_units(answer) {
                    self.check_reservation(*index, copies, calls, timeline)?;
                }
            }
        }
        Ok(())
    }

    /// Checks that a leader may have refused another copy with the same status.
    fn check_repeated_refusal(
        &mut self,
        copy: &CopyCall<'_>,
        unmarked: &[CopyCall<'_>],
    ) -> Result<(), Violation> {
        let status = copy.refusal();
        let is_by_id = status.is_some_and(|status| OFFER_REFUSALS.contains(&status));
        let is_origin = |other: &CopyCall<'_>| {
            let is_copy =
                if is_by_id { other.id == copy.id } else { other.is_same_request_as(copy) };
            let has_status = other.source == AnswerSource::State && other.refusal() == status;
            is_copy && other.may_precede(copy) && (other.answer.is_none() || has_status)
        };
        if !unmarked.iter().any(is_origin) {
            return violation!("copies", "no leader has refused another copy: {:?}", copy.call);
        }
        self.cases.push(CopyCase::RefusalRepeated);
        Ok(())
    }

    /// Checks that the time in a `TooOld` follows from the age limit or from an evicted refusal.
    fn check_too_old(
        &mut self,
        copy: &CopyCall<'_>,
        calls: &UnmarkedCalls<'_>,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        let unmarked = &calls.remembered;
        let horizon_ms = copy.answer.map_or(0, |answer| answer.remembers_from_ms());
        let clock = self.clocks_by_call.get(&copy.number).copied().unwrap_or_default();
        if horizon_ms <= self.age_horizon_ms(clock.since_ms, clock.latest_ms) {
            self.cases.push(CopyCase::TooOldForNewLeader);
            return Ok(());
        }
        let sets_horizon = |other: &CopyCall<'_>| {
            let Some(created_ms) = other.id.created_ms() else { return false };
            let is_refused = other.source == AnswerSource::State
                && other.refusal().is_some_and(|status| OFFER_REFUSALS.contains(&status));
            let has_time = created_ms + 1 == horizon_ms
                || calls.was_ledger_ahead
                || created_ms >= horizon_ms && other.may_be_ahead(timeline);
            other.may_precede(copy) && (other.answer.is_none() || is_refused) && has_time
        };
        // An earlier leader may have handed its evictions over.
        let refusals = unmarked.iter().filter(|it| it.may_precede(copy) && it.may_be_refused());
        if refusals.count() > self.limits.refusals && unmarked.iter().any(sets_horizon) {
            self.cases.push(CopyCase::TooOldAfterEviction);
            return Ok(());
        }
        violation!(
            "copies",
            "neither the age of the id nor an eviction justifies {:?}: {clock:?}, {:?}",
            copy.call,
            self.limits
        )
    }

    /// Checks that no copy was refused before the entry at `index` gave units to the request.
    fn check_reservation(
        &mut self,
        index: u64,
        copies: &[CopyCall<'_>],
        calls: &UnmarkedCalls<'_>,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        let (unmarked, was_ahead) = (&calls.remembered, calls.was_ledger_ahead);
        let (first, clock) = (&copies[0], self.clock_at(index, timeline));
        let may_have_taken = |copy: &&CopyCall<'_>| {
            copy.answer
                .is_none_or(|answer| has_taken_units(&answer) && answer.as_of().index == index)
        };
        // The checker `finality` reports a command that no call explains.
        let takers: Vec<_> = copies.iter().filter(may_have_taken).collect();
        let is_young = |copy: &&CopyCall<'_>| {
            let clock_ms = timeline.at(copy.window.acknowledged).time_ms;
            let horizon_ms = self.age_horizon_ms(clock.since_ms, clock_ms);
            was_ahead || id_time_ms(copy.id.0, clock_ms).is_none_or(|ms| ms >= horizon_ms)
        };
        let is_young = takers.iter().any(is_young);
        let may_have_evicted = takers.iter().any(|copy| self.may_have_evicted(copy, unmarked));
        let are_equal = copies.iter().all(|copy| copy.is_same_request_as(first));
        if first.id.created_ms().is_some_and(|created_ms| created_ms < clock.since_ms) {
            self.cases.push(CopyCase::IdOlderThanLeaderAdmitted);
        }
        for copy in copies {
            let (Some(status), Some(answer)) = (copy.refusal(), copy.answer) else { continue };
            let refused_index = answer.as_of().index;
            if refused_index >= index || !(are_equal || OFFER_REFUSALS.contains(&status)) {
                continue;
            }
            let is_same_term = term_at(refused_index, timeline) == term_at(index, timeline);
            // A repeated refusal may be an inherited one, which the leader keeps only for a time.
            // The refusal that it repeats is checked too.
            let is_repeated = answer.status() == Some(Status::Already);
            if is_repeated || was_ahead && status == Status::TooOld {
                continue;
            }
            let is_unprotected = ACCESS_REFUSALS.contains(&status)
                || was_ahead
                || id_time_ms(first.id.0, answer.as_of().time_ms).is_none()
                || status != Status::TooOld && first.may_be_ahead(timeline);
            self.cases.push(match is_same_term {
                false if is_young => CopyCase::ReservedByNextLeader,
                true if may_have_evicted && is_unprotected => CopyCase::ReservedAfterEviction,
                _ => {
                    return violation!(
                        "copies",
                        "entry {index} gives units to a request that was refused at index \
                         {refused_index}: {:?}, {clock:?}, {:?}",
                        copy.call,
                        self.limits
                    );
                }
            });
        }
        Ok(())
    }

    /// A leader admits no id that was created before the returned time.
    fn age_horizon_ms(&self, since_ms: u64, clock_ms: u64) -> u64 {
        (since_ms + REFUSED_ID_LEAD_MS_MAX).min(clock_ms.saturating_sub(self.limits.id_age_ms_max))
    }

    /// Whether the node of this call may have refused more requests than it must remember.
    fn may_have_evicted(&self, copy: &CopyCall<'_>, unmarked: &[CopyCall<'_>]) -> bool {
        let may_be_refused = |other: &&CopyCall<'_>| {
            other.call.node == copy.call.node && other.may_precede(copy) && other.may_be_refused()
        };
        unmarked.iter().filter(may_be_refused).count() > self.limits.refusals
    }

    /// The clock of the leader that has proposed the entry at this index.
    fn clock_at(&self, index: u64, timeline: &Timeline) -> LeaderClock {
        self.clocks_by_term.get(&term_at(index, timeline)).copied().unwrap_or_default()
    }
}

impl<'a> CopyCall<'a> {
    fn new(number: CallId, call: &'a RecordedCall, window: CallWindow, log: &Timeline) -> Self {
        let reply = call.reply.as_ref().filter(|(_, reply)| {
            reply.answer().is_some_and(|answer| answer.status() != Some(Status::OutcomeUnknown))
        });
        let source = reply.and_then(|(_, reply)| log.check_reply(call, reply).ok());
        Self {
            number,
            call,
            id: ReservationId(call.request.refusal_id().expect("a reserve request has an id")),
            window,
            answer: reply.and_then(|(_, reply)| reply.answer()),
            source: source.unwrap_or(AnswerSource::NoSource),
            answered_us: reply.map_or(u64::MAX, |(at_us, _)| *at_us),
        }
    }

    /// The status of the refusal, if only the memory of the leader knows that it was given.
    pub(super) fn refusal(&self) -> Option<Status> {
        let answer = self.answer?;
        match (self.source, answer.status()?) {
            (AnswerSource::RefusalMemory, Status::Already) => answer.refused_with(),
            (AnswerSource::RefusalMemory, status) => Some(status),
            (AnswerSource::State, status) => (OFFER_REFUSALS.contains(&status)
                || ACCESS_REFUSALS.contains(&status))
            .then_some(status),
            _ => None,
        }
    }

    /// Whether this call may have added a refusal to the memory of its node.
    pub(super) fn may_be_refused(&self) -> bool {
        self.answer.is_none() || self.source == AnswerSource::State && self.refusal().is_some()
    }

    /// Whether this call may have been decided before `later`.
    fn may_precede(&self, later: &Self) -> bool {
        self.number != later.number && self.call.sent_us <= later.answered_us
    }

    pub(super) fn is_same_request_as(&self, other: &Self) -> bool {
        self.call.request == other.call.request
    }

    fn is_named_by_ticket(&self) -> bool {
        self.call.request.ticket().is_some_and(|it| it.claims().reservation == Some(self.id))
    }

    /// Whether the time in the id may have been too far ahead when the call was refused.
    pub(super) fn may_be_ahead(&self, timeline: &Timeline) -> bool {
        let latest_ms = timeline.at(self.window.committed).time_ms + REFUSED_ID_LEAD_MS_MAX;
        self.id.created_ms().is_some_and(|created_ms| created_ms > latest_ms)
    }
}

/// Checks that the first copy was not logged if it was alone in flight, and the product lacked
/// units during the whole call. A request with a ticket is also logged when its ticket expires.
fn check_cost_of_shortage(copies: &[CopyCall<'_>], timeline: &Timeline) -> Result<(), Violation> {
    let first = &copies[0];
    let request = &first.call.request;
    let is_plain = request.ticket().is_none() && !request.is_change();
    let Some(answer) = first.answer.filter(|_| is_plain) else { return Ok(()) };
    let is_alone = copies[1..].iter().all(|copy| copy.call.sent_us > first.answered_us);
    let is_shortage =
        |answer: &Answer| matches!(answer.status(), Some(Status::SoldOut | Status::Insufficient));
    let lacks_units = |index: u64| {
        let at = timeline.at(index);
        let offer = |item: &ReserveItem| timeline.offer(item.product().0, 0, index);
        let refusals =
            |item: &ReserveItem| Some(offer(item)?.refusals(at, 0, item.quantity().into()));
        let items = request.reserve_items();
        items.iter().all(|item| offer(item).is_some_and(|offer| offer.opens_ms <= at.time_ms))
            && items.iter().filter_map(refusals).flatten().any(|refusal| is_shortage(&refusal))
    };
    if is_alone
        && first.source == AnswerSource::Log
        && is_shortage(&answer)
        && (first.window.acknowledged..answer.as_of().index).all(|index| {
            lacks_units(index)
                && !is_outdated(&request.reserve_items(), timeline, index, answer.as_of().time_ms)
        })
    {
        return violation!("copies", "this refusal needed no log entry: {:?}", first.call);
    }
    Ok(())
}

/// Whether the user's ban ends, or a limit renews, between the state at this index and `clock_ms`.
/// The refusal may then have other reasons, and only a log entry moves the ledger to that time.
fn is_outdated(items: &[ReserveItem], timeline: &Timeline, index: u64, clock_ms: u64) -> bool {
    let (access, time_ms) = (timeline.access(index), timeline.at(index).time_ms);
    let is_banned = |time_ms| access.ban(items[0].user().0, time_ms).is_some();
    let ordered = items.iter().map(|item| item.product().0);
    let details = ordered.clone().filter_map(|product| timeline.product_details(product, index));
    let drawn = details.flat_map(|product| product.draws()).map(|(source, _)| source);
    let sales = ordered.chain(drawn).filter_map(|product| access.sale_of(product));
    let limits = sales.flat_map(|sale| &sale.key_limits);
    let mut periods = limits.filter_map(|limit| limit.renewal.period_at(time_ms));
    (is_banned(time_ms) && !is_banned(clock_ms)) || periods.any(|(_, end_ms)| end_ms <= clock_ms)
}

/// Whether this is the first answer to a reserve, a basket or a change that has succeeded.
pub(super) fn has_taken_units(answer: &Answer) -> bool {
    matches!(answer.status(), Some(Status::Reserved | Status::Confirmed))
}

/// A leader answers only after it has applied an entry of its term. So the index in its answer
/// identifies the leadership.
pub(super) fn term_at(index: u64, timeline: &Timeline) -> u64 {
    timeline.applied_entry(index).map_or(0, |entry| entry.term)
}
