//! The round in which a request takes each of its products, and what that round offers it. Nothing
//! here changes the ledger.
//!
//! Units stay in their round. Further units of a product join it too, and are refused if it has
//! closed. An exchange prefers a round of its old order. All other units meet the present offer.

use std::borrow::Cow;

use sluice_protocol::InvalidCause;

use super::Shelf;
use crate::state::catalogue::{NO_ROUND, NO_SALE, ProductOffer};
use crate::views::demand::{CartDemand, OldPortion, ProductDemand, TierOffer, units_where};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Refusal, ensure};

impl<'p> Shelf<'p> {
    /// The sale whose tickets and room apply to units that an order has of a product in a round. A
    /// round that does not run has none, so its orders are no ticket for another round.
    #[inline]
    pub(crate) fn sale_for(&self, round: u32, product: u32) -> u64 {
        match self.drops.round(round) {
            Some(round) if round.is_running_at(self.log.now_ms()) => round.sale,
            Some(_) => NO_SALE,
            None => self.stock.get(product).sale(),
        }
    }

    /// Sets the round and the sale of each known product of a demand.
    #[inline]
    pub(crate) fn choose_rounds(&self, demand: &mut CartDemand, old: &[OldPortion]) {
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
    fn new_round(&self, demand: &CartDemand, nth: usize) -> Option<(u32, u64)> {
        let wanted = &demand.products[nth];
        if wanted.asks_deal {
            return self
                .deal_round(wanted.known_slot())
                .map(|it| (it, self.drops.existing_round(it).sale));
        }
        let offer = self.stock.get(wanted.known_slot()).offer()?;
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
    fn changes_terms(&self, demand: &CartDemand, nth: usize, old: &[OldPortion]) -> bool {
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
    pub(crate) fn check_one_set_of_terms(&self, demand: &CartDemand) -> Result<(), Refusal> {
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
            is_retired: product.is_retired(),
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
        match self.stock.get(slot).offer() {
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

    /// Whether the orders of a round meet the [`Self::shared_state`] of a product.
    #[inline]
    pub(crate) fn is_shared_in(&self, round: u32, slot: u32) -> bool {
        self.stock.get(slot).is_shared()
            || (round != NO_ROUND && self.offer_of_round(round, slot).is_shared)
    }
}
