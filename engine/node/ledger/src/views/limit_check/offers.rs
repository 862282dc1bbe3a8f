//! Whose terms apply to a product, and where its units count: in a round of a drop, or else in the
//! product and its sale. The rules ask here, and so need not tell the two apart.

use sluice_protocol::DropRound;
use sluice_protocol::deal::Binding;

use super::LimitCheck;
use crate::state::catalogue::{LedgerProduct, NO_ROUND};
use crate::state::records::Portion;
use crate::views::demand::{
    CartDemand, LimitScope, OldPortion, ProductDemand, TierOffer, round_growth, units_where,
};
use crate::vocabulary::outcome::Refusal;

impl LimitCheck<'_> {
    /// The offer for a known product of a demand, whose tier is set.
    #[inline]
    pub(crate) fn offer_for(
        &self,
        wanted: &ProductDemand,
        user: u64,
        old: &[OldPortion],
    ) -> TierOffer {
        match wanted.round {
            NO_ROUND => self.own_offer(wanted),
            _ => self.shelf().round_offer(wanted, user, old),
        }
    }

    /// What its own terms offer to a product of a demand, with the units that the request replaces.
    #[inline]
    fn own_offer(&self, wanted: &ProductDemand) -> TierOffer {
        let product = self.stock.get(wanted.known_slot());
        let mut offer = self.offer_of(product, wanted.tier);
        // What a round keeps can become free again, so it counts as held.
        let kept = offer.state.free.saturating_sub(product.free_stock_for(NO_ROUND));
        offer.state.held += kept;
        if kept > 0 {
            offer.state.binds = Binding::Kept;
        }
        offer.state.free = offer.state.free - kept + wanted.replaced;
        offer
    }

    /// The longest time from the start of the held portion in this slot to its deadline.
    pub(crate) fn hold_age_of(&self, slot: u32) -> u32 {
        let product_slot = self.orders.get(slot).product;
        let product = self.stock.get(product_slot);
        product.hold_age_ms_for(match self.round_of(slot) {
            NO_ROUND => product.terms().hold_ms,
            round => self.shelf().offer_of_round(round, product_slot).hold_ms,
        })
    }

    #[inline]
    pub(crate) fn allows_late_confirm_of(&self, wanted: &ProductDemand) -> bool {
        match wanted.round {
            NO_ROUND => self.stock.get(wanted.known_slot()).allows_late_confirms(),
            round => self.shelf().offer_of_round(round, wanted.known_slot()).allows_late_confirms,
        }
    }

    /// The units of a user that count towards the limit of a product.
    #[inline]
    pub(crate) fn product_units_in(&self, round: u32, user: u64, product: u32) -> u64 {
        match round {
            NO_ROUND => self.limits.unit_counts().units(user, product),
            round => self.limits.tallies().product_units(round, user, product),
        }
    }

    /// The units of a user that count towards the limit of the whole scope.
    #[inline]
    pub(crate) fn units_in(&self, scope: LimitScope, user: u64) -> u64 {
        match scope.round {
            NO_ROUND => self.sale_units(scope.sale, user),
            round => self.limits.tallies().get(round, user).units,
        }
    }

    /// The units that a demand adds to these. `leaves` says which old portions no longer count.
    #[inline]
    pub(crate) fn growth_in(
        &self,
        scope: LimitScope,
        demand: &CartDemand,
        old: &[OldPortion],
        leaves: impl Fn(&OldPortion) -> bool,
    ) -> u64 {
        match scope.round {
            NO_ROUND => self.sale_growth(demand, scope.sale, old, leaves),
            round => round_growth(demand, round, old, leaves),
        }
    }

    /// Refuses if a key of the demand would have too many units.
    #[inline]
    pub(crate) fn check_keys_in(
        &self,
        scope: LimitScope,
        demand: &CartDemand,
        user: u64,
        old: &[OldPortion],
    ) -> Result<(), Refusal> {
        match scope.round {
            NO_ROUND => self.check_keys(demand, scope.sale, user, old),
            round => self.check_keys_in_round(demand, round, user, old),
        }
    }

    /// The portions of a hold that a request of this user replaces.
    pub(crate) fn held_portions(&self, head: u32, user: u64) -> Vec<OldPortion> {
        let old_portion = |portion: Portion<'_>| {
            let Portion { slot, row, .. } = portion;
            let round = self.round_of(slot);
            OldPortion {
                slot,
                product: row.product,
                sale: self.shelf().sale_for(round, row.product),
                round,
                is_paid: false,
                units: row.quantity.into(),
                is_component: portion.is_component(),
                tier: portion.tier(),
                frees_units: true,
                frees_limits: row.user == user,
                keys_slot: head,
                frees_keys: true,
                passes_keys: true,
            }
        };
        self.orders.order(head).portions().map(old_portion).collect()
    }

    /// Sets the slot and the sale of each product, and may add its components.
    pub(crate) fn find_products(&self, demand: &mut CartDemand, adds_components: bool) {
        let mut nth = 0;
        while let Some(wanted) = demand.products.get_mut(nth) {
            wanted.slot = self.stock.find(wanted.product);
            if let Some(product) = wanted.slot.map(|slot| self.stock.get(slot)) {
                wanted.sale = product.sale();
                let components = if adds_components { product.components() } else { &[] };
                for (source, units) in components {
                    demand.add_component(nth, self.stock.get(*source).id, *units);
                }
            }
            nth += 1;
        }
    }

    /// The further units that would count towards a limit of a sale. `leaves` says which old
    /// portions no longer count.
    pub(crate) fn sale_growth(
        &self,
        demand: &CartDemand,
        sale: u64,
        old: &[OldPortion],
        leaves: impl Fn(&OldPortion) -> bool,
    ) -> u64 {
        // The demand of a late confirm has no components, so the products must say what counts.
        let counts = |slot| !self.stock.get(slot).counts_by_components();
        let counted = demand.all_in_sale(sale).filter(|wanted| counts(wanted.known_slot()));
        let units: u64 = counted.map(ProductDemand::units).sum();
        let is_released = |portion: &OldPortion| {
            portion.sale == sale && leaves(portion) && counts(portion.product)
        };
        units.saturating_sub(units_where(old, is_released))
    }

    /// What the own terms of a product offer.
    #[inline(always)]
    pub(crate) fn offer_of(&self, product: &LedgerProduct, tier: u8) -> TierOffer {
        let own_sale = self.sales.get(product.sale());
        let sale = own_sale.map(|sale| sale.settings());
        let limits = own_sale.filter(|_| product.is_sale_limited());
        let state = product.own_state(self.log.grace(), sale);
        TierOffer {
            state: state.for_tier(&product.tiers, tier, self.log.now_ms()),
            is_retired: product.is_retired(),
            is_paused: own_sale.is_some_and(|sale| sale.pause.is_some()),
            requires_ticket: sale.is_some_and(|sale| sale.requires_ticket),
            sale_limit: limits.map_or(0, |sale| sale.per_user_limit()),
            key_limit: limits.map_or(0, |sale| sale.lowest_key_limit()),
        }
    }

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
        let offer = row.product_slot().and_then(|product| self.stock.get(product).offer());
        let round = match offer.and_then(|offer| self.drops.round(offer.round)) {
            Some(present) if present.label == label => present.number,
            _ => self.drops.round_named(DropRound::from_text(label)?)?,
        };
        (row.sequence > self.drops.owner(round).after_sequence).then_some(round)
    }

    /// Like `Shelf::choose_rounds`, for a demand whose items are the portions of an order.
    pub(crate) fn keep_rounds(&self, demand: &mut CartDemand, head: u32) {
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
            round => self.drops.existing_round(round).is_called_off,
        };
        self.drops.were_used() && self.orders.portions_of(slot).into_iter().any(is_lost)
    }

    /// The units that count towards the limit of a sale for this user.
    pub(crate) fn sale_units(&self, sale: u64, user: u64) -> u64 {
        if let Some(drop) = self.drops.get(sale) {
            return self.limits.tallies().get(drop.front_round(), user).units;
        }
        self.limits.summed_units(self.stock, sale, user)
    }
}
