//! Decides one hold: it is proposed, refused, deferred, or checked against the ledger.
//!
//! This module implements the rule for refusals: a hold is refused only because of committed state
//! that the replica has applied and published. To ensure this, the caller must load the published
//! applied index before this module reads a product, and a refusal needs the states of all products
//! at this index. In a cluster with other voters, a ReadIndex that started after the hold's arrival
//! must also have completed. The gate alone never refuses a hold.
//!
//! Only the ledger knows what a cart holds already, so a hold is refused here only if the id table
//! excludes its cart. A retry is never refused here, because an earlier attempt may still be in
//! flight. But each hold can get `Limited`, because this answer is not final.
//!
//! Deliberately not here: the checks themselves (`ledger::admission`).

use std::sync::Arc;

use sluice_protocol::Answer;

use super::access::{AccessRejection, DecisionContext};
use super::hold_attempt::HoldAttempt;
use super::published_view::{
    PublishedView, may_have_units, published_offer, reaches_limits, skip_limits_if_short,
};
use super::room_passage::RoomPassage;
use super::seen_products::{ProductCache, SeenProduct};
use crate::fault::mutant;
use crate::gate::{Gate, LentTokens, Tokens};
use crate::ledger::admission::check_basket;
use crate::ledger::command::TicketVerdict;
use crate::ledger::demand::{CartDemand, ProductDemand};
use crate::ledger::outcome::{Refusal, ToAnswer};

/// In a cluster, each refused hold keeps its attempt while it waits for the ReadIndex.
const SPARE_ATTEMPTS_MAX: usize = 512;

/// The decision about one hold.
#[derive(Clone, Copy, Debug)]
pub(super) enum HoldDecision {
    /// It is proposed to the log. Either the gate has lent it tokens, or only the log may decide
    /// it: it is a retry, it wants to wait, or its ticket has just expired.
    Propose,
    /// The published state cannot decide it, for example because its cart may be known, or its user
    /// may have reached a limit. The replica checks the ledger, and then answers or proposes it.
    CheckLedger,
    /// It is refused with this answer, unless its items have their own.
    Refuse(Answer),
    /// It cannot be decided yet: holds in flight have the remaining tokens, expired holds are not
    /// swept yet, a ReadIndex has not completed, or a published product is outdated or too new.
    Defer,
}

/// The memory that the decisions of one net thread reuse while its gate is open.
#[derive(Debug, Default)]
pub(super) struct HoldScratch {
    pub(super) demand: CartDemand,
    pub(super) products: ProductCache,
    /// In the order of the demand. `None` for an unknown product.
    pub(super) seen: Vec<Option<SeenProduct>>,
    /// By the number of the ordered product. Empty without a ticket.
    pub(super) passages: Vec<(u64, RoomPassage)>,
    /// The tokens of the holds that are decided, but not sent to the replica yet.
    pub(super) tokens: LentTokens,
    /// If single items have caused the last refusal, the answer to each item.
    pub(super) refusals: Vec<Answer>,
    #[expect(clippy::vec_box, reason = "the boxes are what is reused")]
    spare_attempts: Vec<Box<HoldAttempt>>,
}

impl HoldScratch {
    pub(super) fn empty_attempt(&mut self) -> Box<HoldAttempt> {
        self.spare_attempts.pop().unwrap_or_default()
    }

    pub(super) fn recycle(&mut self, mut attempt: Box<HoldAttempt>) {
        if self.spare_attempts.len() < SPARE_ATTEMPTS_MAX {
            attempt.clear();
            self.spare_attempts.push(attempt);
        }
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

/// Makes the decision about one hold.
pub(super) struct HoldDecider<'a> {
    pub(super) context: DecisionContext<'a>,
    pub(super) scratch: &'a mut HoldScratch,
    pub(super) hold: &'a mut HoldAttempt,
}

impl HoldDecider<'_> {
    pub(super) fn decide(mut self, gate: &Gate) -> HoldDecision {
        use HoldDecision::{CheckLedger, Defer, Propose};
        self.read_products(gate);
        if self.scratch.seen.iter().flatten().any(|product| product.is_outdated) {
            return Defer;
        }
        if self.hold.has_tickets() {
            self.pick_tickets();
        }
        let decision = match self.decide_from_state(gate) {
            Ok(decision) => decision,
            Err(rejection) => self.decide_rejected(rejection),
        };
        if self.hold.has_tickets() && matches!(decision, Propose | CheckLedger) {
            self.record_verdicts();
        }
        decision
    }

    fn decide_from_state(&mut self, gate: &Gate) -> Result<HoldDecision, AccessRejection> {
        let at = self.context.applied;
        if self.may_be_known_cart()
            || self.hold.picks.iter().any(|pick| pick.needs_ledger)
            || self.has_foreign_component()
            || self.has_dependent_products()
            || self.scratch.demand.check_quantities().is_err()
        {
            return self.leave_to_replica();
        }
        let ban = self.read_credentials()?;
        if self.hold.has_tickets() && !self.hold.terms().waits() {
            self.pass_rooms();
        }
        self.add_offers();
        if self.hold.terms().waits() {
            return self.decide_entry(ban.is_some());
        }
        let passages = &self.scratch.passages;
        let view = PublishedView { at, clock_ms: self.context.clock_ms(), ban, passages };
        check_basket(&view, &mut self.scratch.demand)
            .map_err(|banned| AccessRejection::Banned(banned.to_answer(at)))?;
        if !self.scratch.demand.is_met() {
            return Ok(self.decide_refused());
        }
        // The replica would take a second token of a sale.
        let has_sale_token = self.hold.sales.iter().any(|(_, attempt)| attempt.has_sale_token);
        if !self.hold.is_retry && !has_sale_token && self.needs_ledger() {
            return Ok(HoldDecision::CheckLedger);
        }
        self.for_ordered(|access, attempt, _| access.take_sale_token(attempt))?;
        if self.take_tokens(gate) || self.hold.is_retry {
            return Ok(HoldDecision::Propose);
        }
        mutant!(GateRefuses => return Ok(self.refuse_for_lack_of_tokens()));
        Ok(HoldDecision::Defer)
    }

    /// The error of the mutant `GateRefuses`.
    #[cfg(feature = "failpoints")]
    fn refuse_for_lack_of_tokens(&self) -> HoldDecision {
        self.refuse(Answer::insufficient(self.context.applied, 0, 0, 0).for_failed_line())
    }

    /// A hold that may not proceed waits for the ReadIndex in every case, because a key or the
    /// removal of a ban may be newer than the published state.
    fn decide_rejected(&self, rejection: AccessRejection) -> HoldDecision {
        if !self.context.is_confirmed {
            return HoldDecision::Defer;
        }
        match rejection {
            AccessRejection::Limited(answer) => HoldDecision::Refuse(answer),
            AccessRejection::Banned(answer) if !self.hold.is_retry => self.refuse(answer),
            AccessRejection::Banned(_) | AccessRejection::JustExpired => HoldDecision::Propose,
        }
    }

    /// Refuses a first attempt with an answer that is true in the published state, if the rule for
    /// refusals allows it.
    #[inline]
    fn refuse(&self, answer: Answer) -> HoldDecision {
        if !self.context.is_confirmed {
            return HoldDecision::Defer;
        }
        // The id table is read again after the state of the products. So it contains every cart
        // that has taken units in that state.
        if self.context.may_know_id(self.hold.id()) {
            return HoldDecision::CheckLedger;
        }
        HoldDecision::Refuse(answer)
    }

    /// A cart that wants to wait needs no units, so it takes no tokens of the gate. The replica
    /// checks it first if a refusal is likely, which then costs no log entry.
    #[inline(never)]
    fn decide_entry(&mut self, is_banned: bool) -> Result<HoldDecision, AccessRejection> {
        self.for_ordered(|access, attempt, _| access.take_user_token(attempt))?;
        let DecisionContext { keys, buyer_keys, .. } = self.context;
        let holders = buyer_keys.iter().map(|key| key.number().0).chain([self.hold.user()]);
        let wanted = &self.scratch.demand.products[0];
        let exceeds = |limit: u32| (1..wanted.ordered).contains(&limit.into());
        let is_doubtful = is_banned
            || self.hold.terms().lacks_list_memory()
            || wanted
                .offer
                .is_none_or(|it| exceeds(it.state.per_user_limit) || exceeds(it.sale_limit))
            || !keys.expects_entry(wanted.round, holders)
            || self.needs_ledger();
        if is_doubtful && !self.hold.is_retry {
            return Ok(HoldDecision::CheckLedger);
        }
        self.for_ordered(|access, attempt, _| access.take_sale_token(attempt))?;
        Ok(HoldDecision::Propose)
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
        let HoldScratch { demand, seen, .. } = &*self.scratch;
        if seen.len() == 1 {
            return false;
        }
        if demand.products.iter().any(|wanted| wanted.as_component > 0) {
            return seen.iter().flatten().any(|it| it.is_deal || it.joint().is_some());
        }
        seen.iter().flatten().filter_map(SeenProduct::joint).nth(1).is_some()
    }

    fn may_be_known_cart(&self) -> bool {
        !self.hold.may_be_new || self.context.may_know_id(self.hold.id())
    }

    /// A hold of one item without components is refused for any reason that applies, with as few
    /// lookups as possible. Each item of another hold gets its first reason.
    pub(super) fn has_one_product(&self) -> bool {
        self.hold.commands.len() == 1 && self.scratch.demand.products.len() == 1
    }

    /// Applies only the rate limits to a hold that the published state cannot decide.
    fn leave_to_replica(&mut self) -> Result<HoldDecision, AccessRejection> {
        // The verdict on the ticket needs the newest keys.
        if self.hold.has_tickets() && !self.context.is_confirmed && !self.has_checked_keys() {
            return Ok(HoldDecision::Defer);
        }
        self.for_ordered(|access, attempt, _| access.take_user_token(attempt))?;
        if self.hold.is_retry {
            self.for_ordered(|access, attempt, _| access.take_sale_token(attempt))?;
            return Ok(HoldDecision::Propose);
        }
        // The replica takes the tokens of the sales, if the hold must change.
        Ok(HoldDecision::CheckLedger)
    }

    /// Starts the demand, and reads the ordered products and then their components.
    fn read_products(&mut self, gate: &Gate) {
        let scratch = &mut *self.scratch;
        scratch.seen.clear();
        scratch.refusals.clear();
        scratch.passages.clear();
        scratch.demand.is_purchase = true;
        scratch.demand.deals.clear();
        let asking = self.hold.commands.iter().filter(|command| command.terms.asks_deal());
        scratch.demand.deals.extend(asking.map(|command| command.item.reserve.product));
        let items = self.hold.commands.iter().map(|command| &command.item.reserve);
        scratch.demand.begin(items.map(|it| (it.product, it.quantity, TicketVerdict::Absent)));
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
        let has_one_product = self.has_one_product();
        let time_ms = self.context.applied.time_ms;
        let HoldScratch { demand, seen, .. } = &mut *self.scratch;
        for (nth, product) in seen.iter().enumerate() {
            let Some(seen) = product else { continue };
            let ProductDemand { product, sale, round, .. } = demand.products[nth];
            let buyer = (self.hold.user(), demand.ticket_tier(nth));
            let mut offer =
                published_offer(product.into(), &seen.state, seen.rules(), buyer, time_ms);
            if has_one_product && !self.hold.terms().waits() {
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

    /// Whether the user may have units that count towards a limit, or units may be promised to
    /// others. Only the ledger knows.
    fn needs_ledger(&self) -> bool {
        let all = self.scratch.demand.products.iter().zip(&self.scratch.seen);
        let known = all.filter_map(|(wanted, seen)| Some((wanted, seen.as_ref()?.rules())));
        let mut limited = known.filter(|(wanted, _)| reaches_limits(wanted));
        let DecisionContext { keys, buyer_keys, .. } = self.context;
        limited.any(|wanted| may_have_units(keys, wanted, self.hold.user(), buyer_keys))
            || (self.hold.has_tickets() && self.has_room_doubts())
    }

    /// The decision about a hold of which the rule has refused an item in the published view.
    fn decide_refused(&mut self) -> HoldDecision {
        if !self.context.is_confirmed {
            self.hold.unconfirmed_at = Some(self.context.applied.index);
            return HoldDecision::Defer;
        }
        if self.hold.is_retry {
            return HoldDecision::Propose;
        }
        if self.needs_ledger() {
            return HoldDecision::CheckLedger;
        }
        let at = self.context.applied;
        let HoldScratch { demand, seen, passages, .. } = &*self.scratch;
        if seen.iter().flatten().any(|product| product.state.index > at.index)
            || passages.iter().any(|(_, passage)| passage.is_newer)
        {
            return HoldDecision::Defer;
        }
        // The item may pass after the sweep of a due hold.
        let mut offers = demand.products.iter().filter_map(|wanted| wanted.offer.as_ref());
        if demand.refusals().any(Refusal::depends_on_holds)
            && offers.any(|offer| !offer.state.has_no_due_holds(at.time_ms))
        {
            return HoldDecision::Defer;
        }
        let (_, first) = demand.first_failure().expect("an item fails");
        let decision = self.refuse(first.to_answer(at));
        if let HoldDecision::Refuse(_) = decision {
            self.scratch.refusals = demand.refusal_answers(at);
        }
        decision
    }

    /// Takes the tokens of all products, or none. No item has failed, so all products are known.
    fn take_tokens(&mut self, gate: &Gate) -> bool {
        let HoldScratch { demand, seen, tokens, .. } = self.scratch;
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

/// Whether a hold of `units` leaves the tokens of the `set_aside` units, which belong to other
/// tiers. Otherwise each of these tokens would admit a hold that the ledger then refuses.
#[inline]
fn leaves_set_aside(tokens: &Tokens, units: u64, set_aside: u64) -> bool {
    set_aside == 0 || tokens.available() >= set_aside + units
}
