//! The round in which a request takes each of its products, and what that round offers it. Nothing
//! here changes the ledger.
//!
//! Units stay in their round. Further units of a product join it too, and are refused if it has
//! closed. An exchange prefers a round of its old order. All other units meet the present offer.

use std::borrow::Cow;

use sluice_protocol::{DropRound, InvalidCause};

use crate::admission::{OldPortion, units_where};
use crate::catalogue::offer::{NO_ROUND, ProductOffer};
use crate::catalogue::sales::NO_SALE;
use crate::demand::{BasketDemand, ProductDemand, TierOffer};
use crate::fault::mutant;
use crate::outcome::{Refusal, ensure};
use crate::{Drops, LimitCheck, Shelf};

impl Drops {
    /// Whether units in this round are what an item of a purchase wants.
    #[inline]
    pub(crate) fn suits(&self, round: u32, asks_deal: bool) -> bool {
        match round {
            NO_ROUND => !asks_deal,
            round => asks_deal || !self.owner(round).terms.added.has_usual_orders,
        }
    }
}

impl LimitCheck<'_> {
    /// The round of the portion in this slot. [`NO_ROUND`] if it has none, or that is forgotten.
    #[inline]
    pub(crate) fn round_of(&self, slot: u32) -> u32 {
        if self.drops.is_empty() { NO_ROUND } else { self.find_round(slot).unwrap_or(NO_ROUND) }
    }

    fn find_round(&self, slot: u32) -> Option<u32> {
        let label = self.orders.texts().get(slot).round;
        if label.is_empty() {
            return None;
        }
        // Most portions belong to the present round of their product, and need no parsing.
        let row = self.orders.get(slot);
        let offer = row.product_slot().and_then(|product| self.stock.get(product).offer.as_ref());
        let round = match offer.and_then(|offer| self.drops.rounds.get(&offer.round)) {
            Some(present) if present.label == label => present.number,
            _ => *self.drops.rounds_by_name.get(&DropRound::from_text(label)?)?,
        };
        (row.sequence > self.drops.owner(round).after_sequence).then_some(round)
    }

    /// Like [`crate::Shelf::choose_rounds`], for a demand whose items are the portions of an order.
    pub(crate) fn keep_rounds(&self, demand: &mut BasketDemand, head: u32) {
        if self.drops.is_empty() {
            return;
        }
        for slot in self.orders.portions_of(head) {
            let round = self.round_of(slot);
            let portion = self.orders.get(slot);
            let own = demand.products.iter_mut().find(|it| it.slot == Some(portion.product));
            let Some(wanted) = own.filter(|_| round != NO_ROUND) else { continue };
            wanted.round = round;
            wanted.sale = self.shelf().sale_for(round, portion.product);
            if self.orders.portion(slot).is_component() {
                wanted.ordered -= u64::from(portion.quantity);
                wanted.as_component += u64::from(portion.quantity);
            }
        }
    }

    /// Whether the order with this portion has units of a round that was called off or forgotten.
    pub(crate) fn has_lost_round(&self, slot: u32) -> bool {
        let is_lost = |portion| match self.round_of(portion) {
            NO_ROUND => !self.orders.texts().get(portion).round.is_empty(),
            round => self.drops.rounds[&round].is_called_off,
        };
        self.drops.last_scope > 0 && self.orders.portions_of(slot).into_iter().any(is_lost)
    }
}

impl<'p> Shelf<'p> {
    /// The sale whose tickets and line apply to units that an order has of a product in a round. A
    /// round that does not run has none, so its orders are no ticket for another round.
    #[inline]
    pub(crate) fn sale_for(&self, round: u32, product: u32) -> u64 {
        match self.drops.rounds.get(&round) {
            Some(round) if round.is_running_at(self.log.now_ms()) => round.sale,
            Some(_) => NO_SALE,
            None => self.stock.get(product).sale,
        }
    }

    /// Sets the round and the sale of each known product of a demand.
    #[inline]
    pub(crate) fn choose_rounds(&self, demand: &mut BasketDemand, old: &[OldPortion]) {
        if self.drops.is_empty() {
            return;
        }
        for nth in 0..demand.products.len() {
            let wanted = &demand.products[nth];
            let Some(slot) = wanted.slot else { continue };
            let mut kept = self.kept_round(wanted, old);
            let changes_terms = self.changes_terms(demand, nth, old);
            kept.take_if(|_| changes_terms);
            let chosen = kept
                .map(|round| (round, self.sale_for(round, slot)))
                .or_else(|| self.new_round(demand, nth));
            demand.products[nth].changes_terms = changes_terms;
            let Some((round, sale)) = chosen else { continue };
            let is_known = old.iter().any(|portion| portion.round == round && portion.frees_limits)
                || demand.products[..nth].iter().any(|earlier| earlier.round == round);
            let wanted = &mut demand.products[nth];
            wanted.round = round;
            wanted.sale = sale;
            wanted.begins_hold = round != NO_ROUND && !is_known;
        }
    }

    /// The round and the sale of a product that its request has not had on these terms.
    #[inline]
    fn new_round(&self, demand: &BasketDemand, nth: usize) -> Option<(u32, u64)> {
        let wanted = &demand.products[nth];
        if wanted.asks_deal {
            return self
                .deal_round(wanted.known_slot())
                .map(|it| (it, self.drops.rounds[&it].sale));
        }
        let offer = self.stock.get(wanted.known_slot()).offer.as_ref()?;
        let is_taken = if offer.has_usual_orders {
            mutant!(DealWithoutAsking => return Some((offer.round, offer.sale)));
            wanted.ordered == 0 && demand.bundles_of(nth).any(|it| it.round == offer.round)
        } else {
            // The times of a component do not stop its bundle, so only a running round claims it.
            wanted.ordered > 0
                || offer.is_running
                || demand.ordered().iter().any(|it| it.round == offer.round)
        };
        is_taken.then_some((offer.round, offer.sale))
    }

    /// Whether a purchase wants a product on other terms than it holds it. A component follows its
    /// bundles.
    #[inline]
    fn changes_terms(&self, demand: &BasketDemand, nth: usize, old: &[OldPortion]) -> bool {
        let wanted = &demand.products[nth];
        let held = old.iter().find(|it| demand.is_purchase && Some(it.product) == wanted.slot);
        held.is_some_and(|held| {
            let is_part_of_deal = |bundle: &ProductDemand| {
                bundle.asks_deal
                    && bundle.round != NO_ROUND
                    && self.drops.owner(bundle.round).offers.contains_key(&held.product)
            };
            let asks = wanted.asks_deal
                || (wanted.ordered == 0 && demand.bundles_of(nth).any(is_part_of_deal));
            !self.drops.suits(held.round, asks)
        })
    }

    /// Refuses if a bundle and another item need one product, and only one of them has the deal.
    pub(crate) fn check_one_set_of_terms(&self, demand: &BasketDemand) -> Result<(), Refusal> {
        let parts = demand.products.iter().enumerate().filter(|(_, it)| it.as_component > 0);
        for (nth, part) in parts {
            let is_deal = |round| {
                !self.drops.suits(round, false)
                    && self.drops.owner(round).offers.contains_key(&part.known_slot())
            };
            let is_mixed =
                demand.bundles_of(nth).any(|it| is_deal(it.round) != is_deal(part.round));
            let has_rival =
                part.ordered > 0 || demand.bundles_of(nth).any(|it| it.round == part.round);
            ensure(!(is_mixed && has_rival), Refusal::invalid(InvalidCause::MixedTerms, 2))?;
        }
        Ok(())
    }

    /// What its round offers to a product of a demand, with the units that the request replaces.
    #[inline]
    pub(crate) fn round_offer(
        &self,
        wanted: &ProductDemand,
        user: u64,
        old: &[OldPortion],
    ) -> TierOffer {
        let slot = wanted.known_slot();
        let product = self.stock.get(slot);
        let offer = self.offer_of_round(wanted.round, slot);
        let sale = self.sales.existing(offer.sale);
        let whole = product.state_under(&offer, self.log.grace());
        let mut state = whole.for_tier(&offer.tiers, wanted.tier, self.log.now_ms());
        if !old.is_empty() && !state.unlimited {
            let own = units_where(old, |it| (it.product, it.round) == (slot, wanted.round));
            let stock = product.free_stock_for(wanted.round) + wanted.replaced;
            state.free += stock.min(offer.room() + own) - whole.free;
        }
        let mut result = TierOffer {
            state,
            is_retired: product.retired,
            is_paused: false,
            requires_ticket: false,
            sale_limit: sale.per_user_limit(),
            key_limit: sale.lowest_key_limit(),
        };
        if wanted.sale != NO_SALE {
            result.obey(sale, user);
        }
        result
    }

    #[inline]
    pub(crate) fn offer_of_round(self, round: u32, slot: u32) -> Cow<'p, ProductOffer> {
        match self.stock.get(slot).offer.as_deref() {
            Some(offer) if offer.round == round => Cow::Borrowed(offer),
            _ => Cow::Owned(self.offer_in(round, slot)),
        }
    }

    /// The round that a product gets from the portions that its request replaces.
    #[inline]
    fn kept_round(&self, wanted: &ProductDemand, old: &[OldPortion]) -> Option<u32> {
        let slot = wanted.known_slot();
        if let Some(same) = old.iter().find(|portion| portion.product == slot) {
            let had = |is_component| {
                units_where(old, |it| it.product == slot && it.is_component == is_component)
            };
            let grows = wanted.ordered > had(false) || wanted.as_component > had(true);
            return (same.round != NO_ROUND || !grows).then_some(same.round);
        }
        let paid = old.iter().filter(|portion| portion.is_paid && portion.round != NO_ROUND);
        paid.map(|it| it.round).find(|round| self.drops.owner(*round).offers.contains_key(&slot))
    }
}
