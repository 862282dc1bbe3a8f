//! Decides one basket, with the rules of `reserve_decision` for refusals, retries and copies.
//!
//! A refusal describes several products, so it needs all their states at one log index. Only the
//! ledger knows the hold that a change replaces, so the replica checks each change.
//!
//! Deliberately not here: the checks themselves (`ledger::admission`).

use std::sync::Arc;

use sluice_protocol::Answer;
use sluice_protocol::ticket::Ticket;

use super::access::{AccessRejection, ReserveAttempt};
use super::basket_attempt::BasketAttempt;
use super::published_view::{
    PublishedView, may_have_units, published_offer, reaches_limits, skip_limits_if_short,
};
use super::reserve_decision::{DecisionContext, ReserveDecision, leaves_set_aside};
use super::room_passage::RoomPassage;
use super::seen_products::{ProductCache, SeenProduct};
use crate::gate::{Gate, LentTokens};
use crate::ledger::admission::check_basket;
use crate::ledger::command::TicketVerdict;
use crate::ledger::demand::{BasketDemand, ProductDemand};
use crate::ledger::outcome::{Refusal, ToAnswer};

/// In a cluster, each refused basket keeps its attempt while it waits for the ReadIndex.
const SPARE_ATTEMPTS_MAX: usize = 512;

/// The memory that the decisions of one net thread reuse while its gate is open.
#[derive(Debug, Default)]
pub(super) struct BasketScratch {
    pub(super) demand: BasketDemand,
    pub(super) products: ProductCache,
    /// In the order of the demand. `None` for an unknown product.
    pub(super) seen: Vec<Option<SeenProduct>>,
    /// By the number of the ordered product. Empty without a ticket.
    pub(super) passages: Vec<(u64, RoomPassage)>,
    /// The tokens of the baskets that are decided, but not sent to the replica yet.
    pub(super) tokens: LentTokens,
    /// If single items have caused the last refusal, the answer to each item.
    pub(super) refusals: Vec<Answer>,
    #[expect(clippy::vec_box, reason = "the boxes are what is reused")]
    spare_attempts: Vec<Box<BasketAttempt>>,
}

impl BasketScratch {
    pub(super) fn empty_attempt(&mut self) -> Box<BasketAttempt> {
        self.spare_attempts.pop().unwrap_or_default()
    }

    pub(super) fn recycle(&mut self, mut attempt: Box<BasketAttempt>) {
        if self.spare_attempts.len() < SPARE_ATTEMPTS_MAX {
            attempt.clear();
            self.spare_attempts.push(attempt);
        }
    }

    /// The first product of the last decision, if that was about a purchase.
    pub(super) fn last_purchase(&self) -> Option<&ProductDemand> {
        self.demand.products.first().filter(|_| self.demand.is_purchase)
    }

    /// The product of the last decision, if that has one, and refuses each user alike who has the
    /// same passage.
    pub(super) fn impersonal_refusal(&self) -> Option<(&SeenProduct, &ProductDemand)> {
        use Refusal::{BadTicket, Closed, Insufficient, LimitReached, NotOpen, Paused, SoldOut};
        let ([Some(product)], [wanted]) = (&self.seen[..], &self.demand.products[..]) else {
            return None;
        };
        let is_impersonal =
            matches!(
                wanted.refusal?,
                Insufficient { .. }
                    | SoldOut { .. }
                    | LimitReached { .. }
                    | NotOpen { .. }
                    | Paused
                    | Closed { .. }
            ) || matches!((wanted.refusal?, &self.passages[..]), (BadTicket { .. }, [_]));
        (is_impersonal && !product.has_testers()).then_some((product, wanted))
    }
}

/// The decision about one basket. `Admit` does not occur, because its tokens are lent.
pub(super) struct BasketDecision<'a> {
    pub(super) context: DecisionContext<'a>,
    pub(super) scratch: &'a mut BasketScratch,
    /// Stands for the basket in the id table and in the refusal memory.
    pub(super) whole: &'a ReserveAttempt,
    pub(super) basket: &'a mut BasketAttempt,
    pub(super) ticket: Option<&'a Ticket>,
}

impl BasketDecision<'_> {
    pub(super) fn decide(mut self, gate: &Gate) -> ReserveDecision {
        use ReserveDecision::{CheckLedger, CheckOutcome, Defer, Propose, Refuse};
        self.read_products(gate);
        if self.scratch.seen.iter().flatten().any(|product| product.is_outdated) {
            return Defer;
        }
        if !self.basket.tickets.is_empty() {
            self.pick_tickets();
        }
        let tokens_before = self.scratch.tokens.mark();
        let mut decision = match self.decide_from_state(gate) {
            Ok(decision) => decision,
            Err(rejection) => self.context.decide_rejected(rejection, self.whole),
        };
        if matches!(decision, Propose | CheckLedger)
            && let Some(other) = self.context.begin_flight(self.whole, self.ticket)
        {
            self.scratch.tokens.put_back_from(tokens_before, self.context.stripe);
            decision = other;
        }
        match decision {
            // The table was asked only about this version, but the order may have a later one.
            Refuse(answer) if self.is_change() => decision = CheckOutcome(answer),
            Refuse(_) | Defer => return decision,
            _ => {}
        }
        if self.ticket.is_some() {
            self.record_verdicts();
        }
        decision
    }

    fn decide_from_state(&mut self, gate: &Gate) -> Result<ReserveDecision, AccessRejection> {
        let at = self.context.applied;
        if self.is_change()
            || self.may_be_known_cart()
            || self.basket.picks.iter().any(|pick| pick.needs_ledger)
            || self.has_foreign_component()
            || self.has_dependent_products()
            || self.scratch.demand.check_quantities().is_err()
        {
            return self.leave_to_replica();
        }
        let ban = self.read_credentials()?;
        if self.ticket.is_some() && !self.basket.waits() {
            self.pass_rooms();
        }
        self.add_offers();
        if self.basket.waits() {
            return self.decide_entry(ban.is_some());
        }
        let passages = &self.scratch.passages;
        let view = PublishedView { at, clock_ms: self.context.clock_ms(), ban, passages };
        check_basket(&view, &mut self.scratch.demand)
            .map_err(|banned| AccessRejection::Refusal(banned.to_answer(at)))?;
        if !self.scratch.demand.is_met() {
            return Ok(self.decide_refused());
        }
        // The replica would take a second token of a sale.
        let has_sale_token = self.basket.sales.iter().any(|(_, attempt)| attempt.has_sale_token);
        if !self.whole.is_retry && !has_sale_token && self.needs_ledger() {
            return Ok(ReserveDecision::CheckLedger);
        }
        self.for_ordered(|access, attempt, _| access.take_sale_token(attempt))?;
        if self.take_tokens(gate) || self.whole.is_retry {
            return Ok(ReserveDecision::Propose);
        }
        Ok(ReserveDecision::Defer)
    }

    /// A cart that wants to wait needs no units, so it takes no tokens of the gate. The replica
    /// checks it first if a refusal is likely, which then costs no log entry.
    #[inline(never)]
    fn decide_entry(&mut self, is_banned: bool) -> Result<ReserveDecision, AccessRejection> {
        self.for_ordered(|access, attempt, _| access.take_user_token(attempt))?;
        let DecisionContext { keys, buyer_keys, .. } = self.context;
        let holders = buyer_keys.iter().map(|key| key.number().0).chain([self.whole.command.user]);
        let wanted = &self.scratch.demand.products[0];
        let exceeds = |limit: u32| (1..wanted.ordered).contains(&limit.into());
        let is_doubtful = is_banned
            || self.basket.cart.is_some_and(|cart| cart.terms.lacks_list_memory())
            || wanted
                .offer
                .is_none_or(|it| exceeds(it.state.per_user_limit) || exceeds(it.sale_limit))
            || !keys.expects_entry(wanted.round, holders)
            || self.needs_ledger();
        if is_doubtful && !self.whole.is_retry {
            return Ok(ReserveDecision::CheckLedger);
        }
        self.for_ordered(|access, attempt, _| access.take_sale_token(attempt))?;
        Ok(ReserveDecision::Propose)
    }

    fn is_change(&self) -> bool {
        self.basket.items[0].version > 1
    }

    /// Only the ledger knows whether a round claims the component of a bundle from outside.
    fn has_foreign_component(&self) -> bool {
        let demand = &self.scratch.demand;
        let mut components = demand.products[demand.ordered().len()..].iter();
        components
            .any(|it| it.round != 0 && demand.ordered().iter().all(|item| item.round != it.round))
    }

    /// Whether the terms or the free units of one product depend on what another takes.
    fn has_dependent_products(&self) -> bool {
        let BasketScratch { demand, seen, .. } = &*self.scratch;
        if seen.len() == 1 {
            return false;
        }
        if demand.products.iter().any(|wanted| wanted.as_component > 0) {
            return seen.iter().flatten().any(|it| it.is_deal || it.joint().is_some());
        }
        seen.iter().flatten().filter_map(SeenProduct::joint).nth(1).is_some()
    }

    fn may_be_known_cart(&self) -> bool {
        let id = self.whole.command.id;
        self.basket.cart.is_some_and(|cart| !cart.may_be_new || self.context.may_know_id(id))
    }

    /// A basket of one item without components is refused like a reserve: for any reason that
    /// applies, and with as few lookups. Each item of another basket gets its first reason.
    pub(super) fn is_like_reserve(&self) -> bool {
        self.basket.items.len() == 1 && self.scratch.demand.products.len() == 1
    }

    /// Applies only the rate limits to a basket that the published state cannot decide.
    fn leave_to_replica(&mut self) -> Result<ReserveDecision, AccessRejection> {
        // The verdict on the ticket needs the newest keys.
        if self.ticket.is_some() && !self.context.is_confirmed && !self.has_checked_keys() {
            return Ok(ReserveDecision::Defer);
        }
        self.for_ordered(|access, attempt, _| access.take_user_token(attempt))?;
        // The replica takes those of a new basket, and those of a cart whose hold must change.
        if self.is_change() || self.whole.is_retry {
            self.for_ordered(|access, attempt, _| access.take_sale_token(attempt))?;
        }
        if self.whole.is_retry {
            return Ok(ReserveDecision::Propose);
        }
        Ok(ReserveDecision::CheckLedger)
    }

    /// Starts the demand, and reads the ordered products and then their components.
    fn read_products(&mut self, gate: &Gate) {
        let scratch = &mut *self.scratch;
        scratch.seen.clear();
        scratch.refusals.clear();
        scratch.passages.clear();
        scratch.demand.is_purchase = self.basket.cart.is_some_and(|cart| cart.terms.is_purchase());
        scratch.demand.deals.clear();
        for nth in &self.basket.deals {
            scratch.demand.deals.push(self.basket.items[usize::from(*nth)].reserve.product);
        }
        let reserves = self.basket.items.iter().map(|item| &item.reserve);
        scratch.demand.begin(reserves.map(|it| (it.product, it.quantity, TicketVerdict::Absent)));
        while let Some(wanted) = scratch.demand.products.get(scratch.seen.len()) {
            let nth = scratch.seen.len();
            let product = scratch.products.read(gate, wanted.product, wanted.asks_deal);
            if let Some(product) = &product {
                scratch.demand.products[nth].slot = Some(product.slot());
            }
            if let Some(rules) = product.as_ref().and_then(SeenProduct::rules) {
                scratch.demand.products[nth].sale = rules.sale_id();
                scratch.demand.products[nth].round = rules.round;
                for (source, units) in &rules.components {
                    scratch.demand.add_component(nth, source.0, *units);
                }
            }
            scratch.seen.push(product);
        }
    }

    /// Completes the demand of each known product.
    fn add_offers(&mut self) {
        let is_like_reserve = self.is_like_reserve();
        let time_ms = self.context.applied.time_ms;
        let BasketScratch { demand, seen, .. } = &mut *self.scratch;
        for (nth, product) in seen.iter().enumerate() {
            let Some(seen) = product else { continue };
            let ProductDemand { product, sale, round, .. } = demand.products[nth];
            let buyer = (self.whole.command.user, demand.ticket_tier(nth));
            let mut offer =
                published_offer(product.into(), &seen.state, seen.rules(), buyer, time_ms);
            if is_like_reserve && !self.basket.waits() {
                skip_limits_if_short(&mut offer, demand.products[nth].units());
            }
            if offer.sale_limit != 0 || offer.key_limit != 0 {
                demand.products[nth].sale_growth =
                    if round == 0 { demand.counted_in(sale) } else { demand.ordered_in(sale) };
            }
            demand.products[nth].ticket_units =
                demand.ordered_in(sale).try_into().unwrap_or(u32::MAX);
            demand.products[nth].offer = Some(offer);
        }
    }

    /// Whether the user may have units that count towards a limit, the id may have an outcome, or
    /// units may be promised to others. Only the ledger knows.
    fn needs_ledger(&self) -> bool {
        let all = self.scratch.demand.products.iter().zip(&self.scratch.seen);
        let known = all.filter_map(|(wanted, seen)| Some((wanted, seen.as_ref()?.rules())));
        let mut limited = known.filter(|(wanted, _)| reaches_limits(wanted));
        let DecisionContext { keys, buyer_keys, .. } = self.context;
        limited.any(|wanted| may_have_units(keys, wanted, self.whole.command.user, buyer_keys))
            || self.context.may_be_repeated(self.whole)
            || (self.ticket.is_some() && self.has_room_doubts())
    }

    /// The decision about a basket of which the rule has refused an item in the published view.
    fn decide_refused(&mut self) -> ReserveDecision {
        if !self.context.is_confirmed {
            self.basket.unconfirmed_at = Some(self.context.applied.index);
            return ReserveDecision::Defer;
        }
        if self.whole.is_retry {
            return ReserveDecision::Propose;
        }
        if self.needs_ledger() {
            return ReserveDecision::CheckLedger;
        }
        let at = self.context.applied;
        let BasketScratch { demand, seen, passages, refusals, .. } = &mut *self.scratch;
        if seen.iter().flatten().any(|product| product.state.index > at.index)
            || passages.iter().any(|(_, passage)| passage.is_newer)
        {
            return ReserveDecision::Defer;
        }
        // The item may pass after the sweep of a due hold.
        let mut offers = demand.products.iter().filter_map(|wanted| wanted.offer.as_ref());
        if demand.refusals().any(Refusal::depends_on_holds)
            && offers.any(|offer| !offer.state.has_no_due_holds(at.time_ms))
        {
            return ReserveDecision::Defer;
        }
        let (_, first) = demand.first_failure().expect("an item fails");
        let decision = self.context.refuse(first.to_answer(at), self.whole);
        if let ReserveDecision::Refuse(_) = decision {
            *refusals = demand.refusal_answers(at);
        }
        decision
    }

    /// Takes the tokens of all products, or none. No item has failed, so all products are known.
    fn take_tokens(&mut self, gate: &Gate) -> bool {
        let BasketScratch { demand, seen, tokens, .. } = self.scratch;
        let products = demand.products.iter().zip(seen.iter().flatten());
        for (wanted, product) in products.clone() {
            let set_aside = product.state.free - wanted.known_offer().state.free;
            if !leaves_set_aside(&product.lender().tokens, wanted.units(), set_aside) {
                return false;
            }
        }
        let joint = products.clone().find_map(|(wanted, product)| {
            Some((gate.joint_gate(product.joint()?)?, wanted.units() as u32))
        });
        let wanted =
            products.map(|(it, product)| (Arc::clone(product.lender()), it.units() as u32));
        tokens.take_all(self.context.stripe, wanted.chain(joint))
    }
}
