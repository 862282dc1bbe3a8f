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
//!
//! Deliberately not here: the checks themselves (`ledger::admission`).

use std::sync::Arc;

use sluice_protocol::request::ReserveItem;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::BuyerKey;
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{Answer, Status, limits};

use super::access::{AccessCheck, AccessRejection, ReserveAttempt};
use super::published_view::{PublishedView, may_have_units, published_offer, skip_limits_if_short};
use super::room_passage::TicketedUnits;
use crate::fault::mutant;
use crate::gate::{ProductGate, ProductRules, Tokens};
use crate::ledger::admission::{NO_COMPONENTS, check_item};
use crate::ledger::command::{ReserveCommand, TicketVerdict};
use crate::ledger::demand::ProductDemand;
use crate::ledger::key_reader::KeyReader;
use crate::ledger::outcome::{Refusal, ToAnswer};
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
    /// The request cannot be decided yet. There are six possible reasons: other requests in flight
    /// hold the remaining tokens, expired holds of the product are not swept yet, a ReadIndex has
    /// not completed, the id is too old and a copy of the request is in flight, the leader is
    /// handing its refusals over, or the published product is outdated.
    Defer,
    /// The product has components or joint units, or is unlimited and has a quota. So the request
    /// must be decided like a basket.
    AsBasket,
}

/// What the decisions about the requests of one frame have in common.
pub(super) struct DecisionContext<'a> {
    pub(super) published: &'a PublishedState,
    pub(super) keys: &'a KeyReader,
    /// The buyer keys of the present request.
    pub(super) buyer_keys: &'a [BuyerKey],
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
        if let Some(product_gate) = product_gate
            && decision == Admit
        {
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
        let key = attempt.copy_key?;
        let obstacle =
            self.published.refusals.begin_flight(key, (&copy, ticket), self.clock_ms()).err()?;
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
        if product_gate.state.is_outdated() {
            return ReserveDecision::Defer;
        }
        let published = product_gate.state.read_with_rules(rules);
        if rules.as_deref().is_some_and(|rules| borrows_tokens(rules, product_gate)) {
            return ReserveDecision::AsBasket;
        }
        let at = LedgerPosition {
            index: self.applied.index.max(published.index),
            time_ms: self.applied.time_ms.max(published.time_ms),
        };
        let rules = rules.as_deref();
        let access = self.access_check(rules, ticket, at);
        let credentials = match access.read_credentials(attempt) {
            Ok(credentials) => credentials,
            Err(rejection) => return self.reject(rejection, &access, attempt),
        };

        let ReserveCommand { product, user, quantity, .. } = attempt.command;
        let buyer = (user, credentials.ticket.tier());
        let mut offer = published_offer(product.into(), &published, rules, buyer, at.time_ms);
        skip_limits_if_short(&mut offer, quantity.into());
        let slot = product_gate.state.slot;
        let sale = rules.map_or(0, ProductRules::sale_id);
        let mut item = ProductDemand::single(slot, sale, offer, quantity, credentials.ticket);
        item.round = rules.map_or(0, |rules| rules.round);
        let wanted = TicketedUnits::of_one(product, quantity.into());
        let passage = ticket.map(|_| (product, access.room_passage(attempt, item.ticket, wanted)));
        let passages = passage.as_slice();
        let view = PublishedView { at, clock_ms: access.clock_ms, ban: credentials.ban, passages };
        match check_item(&view, &item, NO_COMPONENTS) {
            Err(_) if passage.is_some_and(|(_, it)| it.is_newer) => return ReserveDecision::Defer,
            Err(refusal) if refusal.denies_access() => {
                let answer = refusal.to_answer(at);
                return self.reject(AccessRejection::Refusal(answer), &access, attempt);
            }
            // The log decides a retry.
            _ if attempt.is_retry => {}
            Err(refusal) => return self.decide_refused(refusal, (&item, rules), at, attempt),
            Ok(()) if self.needs_ledger((&item, rules), attempt) => {
                return ReserveDecision::CheckLedger;
            }
            Ok(()) => {}
        }

        if let Err(rejection) = access.take_sale_token(attempt) {
            return self.reject(rejection, &access, attempt);
        }
        let set_aside = published.free - offer.state.free;
        if self.take_tokens(&product_gate.tokens, quantity, set_aside) {
            return ReserveDecision::Admit;
        }
        if attempt.is_retry {
            return ReserveDecision::Propose;
        }
        mutant!(GateRefuses => return self.refuse(offer.state.shortage_answer(at), attempt));
        ReserveDecision::Defer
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
            buyer_keys: self.buyer_keys,
            applied: self.applied,
            at,
            clock_ms: self.clock_ms().max(at.time_ms),
            mono_ms: self.now.mono_ms,
        }
    }

    /// The decision about a first attempt that the rule has refused in the published view.
    #[inline(always)]
    fn decide_refused(
        &self,
        refusal: Refusal,
        (item, rules): (&ProductDemand, Option<&ProductRules>),
        at: LedgerPosition,
        attempt: &ReserveAttempt,
    ) -> ReserveDecision {
        // The answer has the units of the user, which only the ledger knows.
        if refusal.is_limit()
            && may_have_units(self.keys, (item, rules), attempt.command.user, self.buyer_keys)
        {
            return ReserveDecision::CheckLedger;
        }
        // The units of an expired hold are available, but `free` does not contain them until the
        // sweep has ended the hold. So the request is not refused while there are such holds.
        if refusal.depends_on_holds() && !item.known_offer().state.has_no_due_holds(at.time_ms) {
            return ReserveDecision::Defer;
        }
        self.refuse(refusal.to_answer(at), attempt)
    }

    /// Whether the replica must check a first attempt that the published view allows.
    #[inline(always)]
    fn needs_ledger(
        &self,
        (item, rules): (&ProductDemand, Option<&ProductRules>),
        attempt: &ReserveAttempt,
    ) -> bool {
        // The replica takes the token of the sale after it has checked the user's limits. Otherwise
        // users who have reached a limit could use up these tokens. No request takes two.
        if attempt.has_sale_token {
            return false;
        }
        may_have_units(self.keys, (item, rules), attempt.command.user, self.buyer_keys)
            || self.may_be_repeated(attempt)
    }

    /// Takes the gate's tokens for a request that has passed all checks.
    #[inline]
    fn take_tokens(&self, tokens: &Tokens, quantity: u32, set_aside: u64) -> bool {
        leaves_set_aside(tokens, quantity.into(), set_aside)
            && tokens.try_take(self.stripe, quantity)
    }

    /// Refuses a first attempt with an answer that is true in the published state, if the rule for
    /// refusals allows it.
    #[inline]
    pub(super) fn refuse(&self, answer: Answer, attempt: &ReserveAttempt) -> ReserveDecision {
        if !self.is_confirmed {
            return ReserveDecision::Defer;
        }
        // The id table is read after the product's state. So it contains every id that has taken
        // units in that state. After a match, the replica looks the outcome up without a log entry.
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
            return ReserveDecision::Defer;
        }
        if self.may_know_id(command.id) {
            return ReserveDecision::CheckOutcome(answer);
        }
        ReserveDecision::Refuse(answer)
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
        if !self.is_confirmed {
            return ReserveDecision::Defer;
        }
        match rejection {
            AccessRejection::Limited(answer) => self.answer_unless_known(answer, &attempt.command),
            AccessRejection::Refusal(answer) if !attempt.is_retry => self.refuse(answer, attempt),
            AccessRejection::Refusal(_) | AccessRejection::JustExpired => ReserveDecision::Propose,
        }
    }

    /// The copy of an unmarked request that has succeeded must not cost another log entry.
    #[inline]
    pub(super) fn may_be_repeated(&self, attempt: &ReserveAttempt) -> bool {
        attempt.is_unmarked && self.may_know_id(attempt.command.id)
    }

    #[inline]
    pub(super) fn may_know_id(&self, id: u128) -> bool {
        self.published.may_know_id(self.keys, id.into())
    }
}

/// Whether a request for `units` leaves the tokens of the `set_aside` units, which belong to other
/// tiers. Otherwise each of these tokens would admit a request that the ledger then refuses.
#[inline]
pub(super) fn leaves_set_aside(tokens: &Tokens, units: u64, set_aside: u64) -> bool {
    set_aside == 0 || tokens.available() >= set_aside + units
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
    let is_unmarked = item.attempt == limits::ATTEMPT_UNMARKED;
    let is_retry = item.attempt > 0 && !is_unmarked;
    mutant!(RetryAnsweredWithoutLog => let is_retry = false);
    let mut attempt = ReserveAttempt::new(command, is_retry);
    attempt.has_name = !name.is_empty();
    if !is_unmarked {
        return attempt;
    }
    attempt.is_unmarked = true;
    let is_single_use = ticket.is_some_and(|it| it.claims().reservation == Some(item.id()));
    mutant!(TicketRefusalRemembered => let is_single_use = false);
    if !is_single_use {
        // The copies of a request share a key, whichever number its name finds.
        let product = if name.is_empty() { command.product } else { crc32fast::hash(name).into() };
        attempt.copy_key =
            Some(published.refusals.key(&ReserveCommand { product, ..command }, ticket));
    }
    attempt
}

/// Whether a reserve needs other tokens than those of its product, as a basket does.
#[inline]
fn borrows_tokens(rules: &ProductRules, gate: &ProductGate) -> bool {
    !rules.components.is_empty()
        || rules.joint.is_some()
        || (rules.round != 0 && gate.has_second_gate())
}
