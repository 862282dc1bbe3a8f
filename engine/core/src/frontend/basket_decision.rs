//! Decides one basket, with the rules of `reserve_decision` for refusals, retries and copies.
//!
//! A refusal describes several products, so it needs all their states at one log index. Only the
//! ledger knows the hold that a change replaces, so the replica checks each change.

use std::sync::Arc;

use sluice_protocol::ticket::Ticket;
use sluice_protocol::{Answer, Status};

use super::access::{AccessCheck, AccessRejection, ReserveAttempt};
use super::reserve_decision::{DecisionContext, ReserveDecision};
use crate::gate::{Gate, LentTokens, ProductGate, ProductRules, PublishedProductState};
use crate::ledger::command::{BasketLine, TicketVerdict};
use crate::ledger::demand::{BasketDemand, ProductDemand};

/// The number of product gates that a net thread finds without a hash.
const CACHED_GATES: usize = 256;

/// One basket, with the results of its checks so far.
#[derive(Clone, Debug, Default)]
pub(super) struct BasketAttempt {
    pub(super) items: Vec<BasketLine>,
    /// The id of each of its sales, with the checks of the ticket and the rate limits in that sale.
    pub(super) sales: Vec<(u64, ReserveAttempt)>,
}

/// What a net thread has read about one product.
#[derive(Debug)]
struct SeenProduct {
    gate: Arc<ProductGate>,
    rules: Option<Arc<ProductRules>>,
    state: PublishedProductState,
}

/// The memory that the decisions of one net thread reuse while its gate is open.
#[derive(Debug, Default)]
pub(super) struct BasketScratch {
    demand: BasketDemand,
    gates: Vec<Option<(u64, Arc<ProductGate>)>>,
    /// In the order of the demand. `None` for an unknown product.
    seen: Vec<Option<SeenProduct>>,
    /// The tokens of the baskets that are decided, but not sent to the replica yet.
    pub(super) tokens: LentTokens,
    /// If single items have caused the last refusal, the answer to each item.
    pub(super) refusals: Vec<Answer>,
}

impl BasketScratch {
    /// The slot of a product that a recent basket had.
    pub(super) fn cached_slot(&self, product: u64) -> Option<u32> {
        let (cached, gate) = self.gates.get(product as usize % CACHED_GATES)?.as_ref()?;
        (*cached == product).then(|| gate.state.slot)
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
        let (mark, is_change) = (self.scratch.tokens.mark(), self.basket.items[0].version > 1);
        let mut decision = match self.decide_from_state(is_change) {
            Ok(decision) => decision,
            Err(rejection) => self.context.decide_rejected(rejection, self.whole),
        };
        if matches!(decision, Propose | CheckLedger)
            && let Some(other) = self.context.begin_flight(self.whole, self.ticket)
        {
            self.scratch.tokens.put_back_from(mark, self.context.stripe);
            decision = other;
        }
        match decision {
            // The table was asked only about this version, but the order may have a later one.
            Refuse(answer) if is_change => decision = CheckOutcome(answer),
            Refuse(_) | Defer => return decision,
            _ => {}
        }
        if self.ticket.is_some() {
            self.record_verdicts();
        }
        decision
    }

    fn decide_from_state(&mut self, is_change: bool) -> Result<ReserveDecision, AccessRejection> {
        let (at, is_retry) = (self.context.applied, self.whole.is_retry);
        let by_replica =
            if is_retry { ReserveDecision::Propose } else { ReserveDecision::CheckLedger };
        if is_change || self.scratch.demand.invalid_answer(at).is_some() {
            // The verdict on the ticket needs the newest keys.
            if self.ticket.is_some() && !self.context.is_confirmed {
                return Ok(ReserveDecision::Defer);
            }
            self.for_ordered(|access, attempt, _| access.take_user_token(attempt))?;
            self.for_ordered(|access, attempt, _| access.take_sale_token(attempt))?;
            return Ok(by_replica);
        }
        self.context.access_check(None, None, at).check_ban(self.whole)?;
        self.check_tickets()?;
        let may_reach_limit = self.add_offers();
        let is_met = self.scratch.demand.is_met();
        if !is_met && !self.context.is_confirmed {
            return Ok(ReserveDecision::Defer);
        }
        let is_paid = self.basket.sales.iter().any(|(_, attempt)| attempt.has_sale_token);
        let may_be_repeated =
            self.whole.is_unmarked && self.context.may_know_id(self.whole.command.id);
        if !is_retry && (may_reach_limit || may_be_repeated) && !(is_met && is_paid) {
            return Ok(ReserveDecision::CheckLedger);
        }
        if !is_met {
            return Ok(if is_retry { ReserveDecision::Propose } else { self.refuse() });
        }
        self.for_ordered(|access, attempt, _| access.take_sale_token(attempt))?;
        Ok(if self.take_tokens() || is_retry {
            ReserveDecision::Propose
        } else {
            ReserveDecision::Defer
        })
    }

    fn read_products(&mut self, gate: &Gate) {
        let BasketScratch { demand, gates, seen, refusals, .. } = self.scratch;
        gates.resize(CACHED_GATES, None);
        let reserves = self.basket.items.iter().map(|item| &item.reserve);
        demand.begin(reserves.map(|it| (it.product, it.quantity, TicketVerdict::Absent)));
        seen.clear();
        refusals.clear();
        while let Some(wanted) = demand.products.get(seen.len()) {
            let cached = &mut gates[wanted.product as usize % CACHED_GATES];
            if cached.as_ref().is_none_or(|(product, _)| *product != wanted.product) {
                *cached = gate.product_gate(wanted.product.into()).map(|it| (wanted.product, it));
            }
            let product = cached.clone().map(|(_, gate)| {
                let mut rules = None;
                let state = gate.state.read_with_rules(&mut rules);
                SeenProduct { gate, rules, state }
            });
            if let Some(rules) = product.as_ref().and_then(|product| product.rules.as_deref()) {
                demand.products[seen.len()].sale = rules.sale.as_ref().map_or(0, |it| it.source.id);
                for (source, units) in &rules.draws {
                    demand.draw(seen.len(), source.0, *units);
                }
            }
            seen.push(product);
        }
    }

    /// Calls `check` for each known and ordered product that has a sale, or to which the ticket
    /// applies. The products of one sale share their attempt, so they pay its rate limits once.
    fn for_ordered(
        &mut self,
        mut check: impl FnMut(
            &AccessCheck<'_>,
            &mut ReserveAttempt,
            &mut ProductDemand,
        ) -> Result<(), AccessRejection>,
    ) -> Result<(), AccessRejection> {
        let (BasketScratch { demand, seen, .. }, sales) =
            (&mut *self.scratch, &mut self.basket.sales);
        let seen = &seen[..demand.products.iter().take_while(|it| it.ordered > 0).count()];
        let name = self.ticket.map(|ticket| ticket.claims().sale);
        let is_in_ticket = |product: &SeenProduct| {
            let sale = product.rules.as_ref().and_then(|rules| rules.sale.as_ref());
            sale.is_some_and(|sale| Some(sale.source.name) == name)
        };
        let applies_to_all = name.is_some() && !seen.iter().flatten().any(is_in_ticket);
        for (wanted, product) in demand.products.iter_mut().zip(seen) {
            let Some(product) = product.as_ref().filter(|_| wanted.sale != 0 || applies_to_all)
            else {
                continue;
            };
            let nth =
                sales.iter().position(|(sale, _)| *sale == wanted.sale).unwrap_or_else(|| {
                    sales.push((wanted.sale, *self.whole));
                    sales.len() - 1
                });
            sales[nth].1.command.id = self.basket.items[0].reserve.id;
            sales[nth].1.command.ticket = TicketVerdict::Absent;
            let ticket = self.ticket.filter(|_| applies_to_all || is_in_ticket(product));
            let access =
                self.context.access_check(product.rules.as_deref(), ticket, self.context.applied);
            check(&access, &mut sales[nth].1, wanted)?;
        }
        Ok(())
    }

    /// A bad ticket fails the items of its sale. Other rejections concern the whole basket.
    fn check_tickets(&mut self) -> Result<(), AccessRejection> {
        self.for_ordered(|access, attempt, wanted| {
            match access.check_user(attempt) {
                Err(AccessRejection::Refusal(it)) if it.status() == Some(Status::BadTicket) => {
                    wanted.obstacle = Some(it);
                }
                result => result?,
            }
            wanted.ticket = attempt.command.ticket;
            Ok(())
        })
    }

    fn record_verdicts(&mut self) {
        let result = self.for_ordered(|access, attempt, wanted| {
            access.record_verdict(attempt);
            wanted.ticket = attempt.command.ticket;
            Ok(())
        });
        result.expect("recording a verdict rejects nothing");
        for (nth, item) in self.basket.items.iter_mut().enumerate() {
            item.reserve.ticket = self.scratch.demand.of_item(nth).ticket;
        }
    }

    /// Fills in what the products offer to a user without units. Returns whether the user may have
    /// units that count towards a limit, which only the ledger can check.
    fn add_offers(&mut self) -> bool {
        let (BasketScratch { demand, seen, .. }, context) = (&mut *self.scratch, &self.context);
        let (at, user, clock_ms) = (context.applied, self.whole.command.user, context.clock_ms());
        let mut may_reach_limit = false;
        for (nth, product) in seen.iter().enumerate() {
            let Some(SeenProduct { rules, state, gate }) = product else { continue };
            let ProductDemand { product, sale, .. } = demand.products[nth];
            let (mut offer, mut in_sale) = (state.to_product_state(product.into()), (0, 0));
            if let Some(rules) = rules {
                offer = offer.for_tier(&rules.tiers, demand.ticket_in(sale).tier(), at.time_ms);
                in_sale = (rules.sale_limit, demand.in_sale(sale).map(ProductDemand::units).sum());
            }
            let wanted = &mut demand.products[nth];
            if wanted.ordered > 0 && wanted.obstacle.is_none() {
                wanted.obstacle = offer.window_answer(at, clock_ms);
            }
            let mut limits = [(offer.per_user_limit, wanted.units()), in_sale].into_iter();
            let exceeded = limits.find(|(limit, units)| (1..*units).contains(&u64::from(*limit)));
            wanted.excess = exceeded.map(|(limit, _)| Answer::limit_reached(at, limit, 0));
            wanted.offer = Some(offer);
            may_reach_limit |= (wanted.obstacle.is_none() || wanted.drawn > 0)
                && ((offer.per_user_limit != 0
                    && context.keys.may_contain_buyer(gate.state.slot, user))
                    || rules.as_ref().is_some_and(|it| context.may_have_sale_units(it, user)));
        }
        may_reach_limit
    }

    fn refuse(&mut self) -> ReserveDecision {
        let (BasketScratch { demand, seen, refusals, .. }, at) =
            (&mut *self.scratch, self.context.applied);
        let is_exact = |wanted: &ProductDemand| {
            wanted
                .offer
                .is_none_or(|it| it.has_free(wanted.units()) || it.has_no_due_holds(at.time_ms))
        };
        if seen.iter().flatten().any(|product| product.state.index > at.index)
            || !demand.products.iter().all(is_exact)
        {
            return ReserveDecision::Defer;
        }
        let (_, first) = demand.failures(at).next().expect("an item fails");
        let decision = self.context.refuse(first, self.whole);
        if let ReserveDecision::Refuse(_) = decision {
            *refusals = demand.refusals(at);
        }
        decision
    }

    fn take_tokens(&mut self) -> bool {
        let BasketScratch { demand, seen, tokens, .. } = self.scratch;
        let products = demand.products.iter().zip(seen.iter().flatten());
        // The tokens of units that are set aside for other tiers must stay.
        let leaves_enough = products.clone().all(|(wanted, product)| {
            let set_aside =
                product.state.free - wanted.offer.as_ref().map_or(0, |offer| offer.free);
            set_aside == 0 || product.gate.tokens.available() >= set_aside + wanted.units()
        });
        let wanted = products.map(|(it, product)| (Arc::clone(&product.gate), it.units() as u32));
        leaves_enough && tokens.take_all(self.context.stripe, wanted)
    }
}
