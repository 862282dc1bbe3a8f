//! Decides one reserve request: it is admitted, refused, deferred, or decided by the ledger.
//!
//! This module implements the rule for refusals: a request is refused only because of committed
//! state that the replica has applied and published. To ensure this, the caller must load the
//! published applied index (`applied`) before this module reads the product's state. In a cluster
//! with other voters, a ReadIndex that started after the request's arrival must also have
//! completed. The gate alone never refuses a request.
//!
//! No check hides an outcome. A rejection is sent only if the id table excludes the id.
//! A retry is never refused here, because an earlier attempt may still be in flight. But a retry
//! can get `Limited` here, because this answer is not final.
//!
//! An unmarked request is decided like a first attempt. In addition, the refusal memory must agree
//! before the request is refused, and before it goes to the replica. The memory is not asked about
//! a single-use ticket, which is then treated alike on all ports.

use std::sync::Arc;

use sluice_protocol::request::ReserveItem;
use sluice_protocol::response::{LedgerPosition, RefusedField};
use sluice_protocol::ticket::{Ticket, TicketFault};
use sluice_protocol::{Answer, Status, limits};

use super::access::{AccessCheck, AccessRejection, ReserveAttempt};
use crate::fault::{self, Mutant};
use crate::gate::{ProductGate, ProductRules, Tokens};
use crate::ledger::ProductState;
use crate::ledger::command::{ReserveCommand, TicketVerdict};
use crate::ledger::key_reader::KeyReader;
use crate::published::PublishedState;
use crate::refusal_memory::{FlightObstacle, RefusalObstacle};
use crate::time::Moment;

/// The decision about one request.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum ReserveDecision {
    /// The gate has granted tokens for the units. The request is proposed to the log.
    Admit,
    /// The request is proposed to the log without tokens, because only the log may decide it. It is
    /// a retry, a copy of it is in flight, or its ticket has just expired.
    Propose,
    /// The user may have reached the limit, or the id may be known. The replica checks this in the
    /// ledger, and then refuses or proposes the request.
    CheckLedger,
    /// The request may not take units, for example because of a rate limit. But the id may be
    /// known, so the replica looks it up. If it has no outcome, the request gets this answer.
    CheckOutcome(Answer),
    /// The request is refused with this answer.
    Refuse(Answer),
    /// The request cannot be decided yet. There are five possible reasons: other requests in flight
    /// hold the remaining tokens, expired holds of the product are not swept yet, a ReadIndex has
    /// not completed, the id is too old and a copy of the request is in flight, or the leader is
    /// handing its refusals over.
    Defer,
    /// The product draws on others, so the request must be decided like a basket.
    AsBasket,
}

/// The answer to a request with invalid fields, independent of the ledger's state. `None` if all
/// fields are valid.
pub(super) fn invalid_field_answer(attempt: &ReserveAttempt, at: LedgerPosition) -> Option<Answer> {
    let item = &attempt.command;
    if item.id == 0 {
        return Some(Answer::invalid(at, RefusedField::Reservation, 0, 1, u64::MAX));
    }
    if item.product == 0 && !attempt.has_name {
        return Some(Answer::invalid(at, RefusedField::Product, 0, 1, u64::MAX));
    }
    if item.quantity == 0 || item.quantity > limits::QUANTITY_MAX {
        let (got, high) = (u64::from(item.quantity), u64::from(limits::QUANTITY_MAX));
        return Some(Answer::invalid(at, RefusedField::Quantity, got, 1, high));
    }
    None
}

/// What the decisions about the requests of one frame have in common.
pub(super) struct DecisionContext<'a> {
    pub(super) published: &'a PublishedState,
    pub(super) keys: &'a KeyReader,
    /// The stripe of the gate's tokens that belongs to this thread.
    pub(super) stripe: usize,
    /// The applied position. The caller must have loaded it before the decision.
    pub(super) applied: LedgerPosition,
    /// Whether the ReadIndex has completed. Only then may the request be refused.
    pub(super) is_confirmed: bool,
    pub(super) now: Moment,
}

impl DecisionContext<'_> {
    /// Decides one request. `rules` caches the sale and the tiers of the product between calls. The
    /// caller must set it to `None` if the previous call was for another product.
    #[inline]
    pub(super) fn decide(
        &self,
        product_gate: Option<&ProductGate>,
        rules: &mut Option<Arc<ProductRules>>,
        attempt: &mut ReserveAttempt,
        ticket: Option<&Ticket>,
    ) -> ReserveDecision {
        use ReserveDecision::{Admit, CheckLedger, Propose};
        let decision = self.decide_from_state(product_gate, rules, attempt, ticket);
        if attempt.copy_key.is_none() || !matches!(decision, Admit | Propose | CheckLedger) {
            return decision;
        }
        let Some(other) = self.begin_flight(attempt, ticket) else { return decision };
        if let Some(product_gate) = product_gate.filter(|_| decision == Admit) {
            product_gate.tokens.put_back(self.stripe, attempt.command.quantity.into());
        }
        other
    }

    /// Tells the refusal memory that an unmarked request goes to the replica. Returns the other
    /// decision if it must not.
    #[inline]
    pub(super) fn begin_flight(
        &self,
        attempt: &ReserveAttempt,
        ticket: Option<&Ticket>,
    ) -> Option<ReserveDecision> {
        let copy = ReserveCommand { product: attempt.copy_product, ..attempt.command };
        let (refusals, request) = (&self.published.refusals, (&copy, ticket));
        let obstacle = refusals.begin_flight(attempt.copy_key?, request, self.clock_ms()).err()?;
        let answer = match obstacle {
            FlightObstacle::EarlierRefusal(status) => Answer::already_refused(self.applied, status),
            FlightObstacle::IdTooOld(horizon_ms) => {
                Answer::status_only(self.applied, Status::TooOld).with_id_horizon(horizon_ms)
            }
            FlightObstacle::CopyInFlight => return Some(ReserveDecision::Defer),
        };
        Some(self.answer_unless_known(answer, &attempt.command))
    }

    /// The ledger clock. It is at least the ledger time of `applied`.
    #[inline]
    pub(super) fn clock_ms(&self) -> u64 {
        self.published.ledger_clock_ms(self.now).max(self.applied.time_ms)
    }

    /// Decides one request from the published state.
    #[inline]
    fn decide_from_state(
        &self,
        product_gate: Option<&ProductGate>,
        rules: &mut Option<Arc<ProductRules>>,
        attempt: &mut ReserveAttempt,
        ticket: Option<&Ticket>,
    ) -> ReserveDecision {
        let Some(product_gate) = product_gate else {
            let unknown = Answer::status_only(self.applied, Status::UnknownProduct);
            let access = self.access_check(None, ticket, self.applied);
            return self.reject(AccessRejection::Refusal(unknown), &access, attempt);
        };
        let published = product_gate.state.read_with_rules(rules);
        if rules.as_ref().is_some_and(|rules| !rules.draws.is_empty()) {
            return ReserveDecision::AsBasket;
        }
        let at = LedgerPosition {
            index: self.applied.index.max(published.index),
            time_ms: self.applied.time_ms.max(published.time_ms),
        };
        let access = self.access_check(rules.as_deref(), ticket, at);
        if let Err(rejection) = access.check_user(attempt) {
            return self.reject(rejection, &access, attempt);
        }
        let mut state = published.to_product_state(attempt.command.product.into());
        if let Some(rules) = rules.as_deref() {
            state = state.for_tier(&rules.tiers, attempt.command.ticket.tier(), at.time_ms);
        }
        let slot = product_gate.state.slot;
        if !attempt.is_retry
            && let Some(decision) = self.check_product(&state, slot, &access, attempt)
        {
            return decision;
        }
        // The replica takes the token of the sale after it has checked the user's limit. Otherwise
        // users who have reached their limit could use up these tokens.
        let may_reach_limit = (state.per_user_limit != 0
            && self.keys.may_contain_buyer(slot, attempt.command.user))
            || rules.as_deref().is_some_and(|it| self.may_reach_sale_limit(it, &attempt.command));
        // The copy of a request that has succeeded must not cost another log entry.
        let may_be_repeated = attempt.is_unmarked && self.may_know_id(attempt.command.id);
        if (may_reach_limit || may_be_repeated) && !attempt.is_retry && !attempt.has_sale_token {
            return ReserveDecision::CheckLedger;
        }
        if let Err(rejection) = access.take_sale_token(attempt) {
            return self.reject(rejection, &access, attempt);
        }
        self.admit(&product_gate.tokens, &state, published.free - state.free, attempt, at)
    }

    #[inline]
    pub(super) fn access_check<'a>(
        &'a self,
        rules: Option<&'a ProductRules>,
        ticket: Option<&'a Ticket>,
        at: LedgerPosition,
    ) -> AccessCheck<'a> {
        AccessCheck {
            published: self.published,
            sale: rules.and_then(|rules| rules.sale.as_deref()),
            ticket,
            applied: self.applied,
            at,
            clock_ms: self.clock_ms().max(at.time_ms),
            mono_ms: self.now.mono_ms,
            thread: self.stripe,
        }
    }

    /// Checks the opening times, the free units and the quantity of a first attempt. Returns `None`
    /// if the request may get its units.
    #[inline]
    fn check_product(
        &self,
        state: &ProductState,
        slot: u32,
        access: &AccessCheck<'_>,
        attempt: &ReserveAttempt,
    ) -> Option<ReserveDecision> {
        let (at, limit, command) = (access.at, state.per_user_limit, &attempt.command);
        if let Some(answer) = state.window_answer(at, access.clock_ms) {
            return Some(self.refuse(answer, attempt));
        }
        if !state.has_free(u64::from(command.quantity)) {
            // The units of an expired hold are available, but `free` does not contain them until
            // the sweep has ended the hold. So the request is not refused while there are such
            // holds.
            return Some(match state.has_no_due_holds(at.time_ms) {
                true => self.refuse(state.shortage_answer(at), attempt),
                false => ReserveDecision::Defer,
            });
        }
        // The request exceeds the limit for any user. It is refused here, so that it does not hold
        // tokens until the ledger refuses it.
        let is_over_limit = limit != 0
            && command.quantity > limit
            && !self.keys.may_contain_buyer(slot, command.user);
        is_over_limit.then(|| self.refuse(Answer::limit_reached(at, limit, 0), attempt))
    }

    /// Takes the gate's tokens for a request that has passed all checks. `set_aside` is the number
    /// of free units that the user must leave for other tiers.
    #[inline]
    fn admit(
        &self,
        tokens: &Tokens,
        state: &ProductState,
        set_aside: u64,
        attempt: &ReserveAttempt,
        at: LedgerPosition,
    ) -> ReserveDecision {
        let command = &attempt.command;

        // The gate also has tokens for the units that are set aside for other tiers. This user must
        // not take them. Otherwise each of these tokens would admit a request that the ledger then
        // refuses.
        let leaves_enough =
            set_aside == 0 || tokens.available() >= set_aside + u64::from(command.quantity);
        if leaves_enough && tokens.try_take(self.stripe, command.quantity) {
            ReserveDecision::Admit
        } else if attempt.is_retry {
            ReserveDecision::Propose
        } else if fault::is_on(Mutant::GateRefuses) {
            self.refuse(state.shortage_answer(at), attempt)
        } else {
            ReserveDecision::Defer
        }
    }

    /// The decision about a first attempt that the published state does not allow.
    #[inline]
    pub(super) fn refuse(&self, answer: Answer, attempt: &ReserveAttempt) -> ReserveDecision {
        // The id table is read after the product's state. So it contains every id that has taken
        // units in that state. After a match, the replica looks the outcome up without a log entry.
        if !self.is_confirmed {
            return ReserveDecision::Defer;
        }
        let may_be_known = || self.may_know_id(attempt.command.id);
        let result = match attempt.copy_key {
            Some(key) => {
                let status = answer.status().expect("this build has created the answer");
                self.published.refusals.record_refusal(
                    key,
                    status,
                    self.clock_ms(),
                    0,
                    may_be_known,
                )
            }
            None if may_be_known() => Err(RefusalObstacle::MayHaveOutcome),
            None => Ok(()),
        };
        match result {
            Ok(()) => ReserveDecision::Refuse(answer),
            Err(RefusalObstacle::MayHaveOutcome) => ReserveDecision::CheckLedger,
            Err(RefusalObstacle::CopyInFlight) => ReserveDecision::Propose,
            Err(RefusalObstacle::Sealed) => ReserveDecision::Defer,
        }
    }

    /// The decision about a request that gets this answer, unless its id has an outcome.
    fn answer_unless_known(&self, answer: Answer, command: &ReserveCommand) -> ReserveDecision {
        if !self.is_confirmed {
            ReserveDecision::Defer
        } else if self.may_know_id(command.id) {
            ReserveDecision::CheckOutcome(answer)
        } else {
            ReserveDecision::Refuse(answer)
        }
    }

    /// The decision about a request that may not proceed. It waits for the ReadIndex in every case,
    /// because the product, the key or the removal of a ban may be newer than the published state.
    fn reject(
        &self,
        rejection: AccessRejection,
        access: &AccessCheck<'_>,
        attempt: &mut ReserveAttempt,
    ) -> ReserveDecision {
        let decision = self.decide_rejected(rejection, attempt);
        if !matches!(decision, ReserveDecision::Refuse(_) | ReserveDecision::Defer) {
            access.record_verdict(attempt);
        }
        decision
    }

    #[inline]
    pub(super) fn decide_rejected(
        &self,
        rejection: AccessRejection,
        attempt: &ReserveAttempt,
    ) -> ReserveDecision {
        match rejection {
            AccessRejection::Refusal(answer) | AccessRejection::Limited(answer)
                if self.is_rejected_too_early(&answer, attempt) =>
            {
                ReserveDecision::Refuse(answer)
            }
            _ if !self.is_confirmed => ReserveDecision::Defer,
            AccessRejection::Limited(answer) => self.answer_unless_known(answer, &attempt.command),
            AccessRejection::Refusal(answer) if !attempt.is_retry => self.refuse(answer, attempt),
            AccessRejection::Refusal(_) | AccessRejection::JustExpired => ReserveDecision::Propose,
        }
    }

    /// Whether a mutant sends this rejection without the ReadIndex or the lookup of the id.
    #[inline]
    fn is_rejected_too_early(&self, answer: &Answer, attempt: &ReserveAttempt) -> bool {
        let is_unknown_key = answer.status() == Some(Status::BadTicket)
            && answer.ticket_fault() == Some(TicketFault::UnknownKey);
        match self.is_confirmed {
            true => fault::is_on(Mutant::RejectionHidesOutcome),
            false => {
                fault::is_on(Mutant::UnknownKeyWithoutReadIndex)
                    && is_unknown_key
                    && !attempt.is_retry
                    && !self.may_know_id(attempt.command.id)
            }
        }
    }

    #[inline]
    fn may_reach_sale_limit(&self, rules: &ProductRules, command: &ReserveCommand) -> bool {
        rules.sale_limit != 0
            && (command.quantity > rules.sale_limit
                || self.may_have_sale_units(rules, command.user))
    }

    /// Whether the sale of a product has a limit, and the user may have units that count for it.
    pub(super) fn may_have_sale_units(&self, rules: &ProductRules, user: u64) -> bool {
        rules
            .sale
            .as_ref()
            .filter(|_| rules.sale_limit != 0)
            .is_some_and(|sale| self.keys.may_contain_sale_buyer(sale.source.id, user))
    }

    #[inline]
    pub(super) fn may_know_id(&self, id: u128) -> bool {
        self.published.may_know_id(self.keys, id.into())
    }
}

/// Converts a request item. If its product has a `name`, the caller must set the number.
#[inline]
pub(super) fn to_attempt(
    item: &ReserveItem,
    name: &[u8],
    ticket: Option<&Ticket>,
    published: &PublishedState,
) -> ReserveAttempt {
    let command = ReserveCommand {
        id: item.id().0,
        product: item.product().0,
        user: item.user().0,
        quantity: item.quantity(),
        ticket: TicketVerdict::Absent,
        hold_ms: None,
    };
    if item.attempt == limits::ATTEMPT_UNMARKED {
        let is_single_use = ticket.is_some_and(|it| it.claims().reservation == Some(item.id()))
            && !fault::is_on(Mutant::TicketRefusalRemembered);
        // The copies of a request share a key, whichever number its name finds.
        let product = if name.is_empty() { command.product } else { crc32fast::hash(name).into() };
        let named = ReserveCommand { product, ..command };
        let copy_key = (!is_single_use).then(|| published.refusals.key(&named, ticket));
        let mut attempt = ReserveAttempt::new(command, false, copy_key);
        (attempt.is_unmarked, attempt.has_name) = (true, !name.is_empty());
        return attempt;
    }
    let is_retry = item.attempt > 0 && !fault::is_on(Mutant::RetryAnsweredWithoutLog);
    let mut attempt = ReserveAttempt::new(command, is_retry, None);
    attempt.has_name = !name.is_empty();
    attempt
}
