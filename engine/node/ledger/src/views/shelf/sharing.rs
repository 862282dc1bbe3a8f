//! How rounds and usual orders share a product: the quota that the products of a drop have
//! together, and the units that a round keeps. `docs/reference/deals.md` has the rules.
//!
//! Both depend on other products, so they are computed when needed, and never stored.

use std::hash::Hash;

use sluice_protocol::deal::Binding;
use sluice_protocol::drops::NO_QUOTA;

use super::Shelf;
use crate::state::catalogue::{NO_ROUND, ProductOffer, ProductState};
use crate::state::drops::{LedgerDrop, LedgerRound};
use crate::views::demand::RequestSoFar;

/// Units that the orders of several products draw on, with the id of a drop that has a shared
/// quota. They are never fewer than the free units of one of these products.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum JointUnits {
    /// What is left of that quota.
    Quota(u64),
    /// What usual orders can take before the products no longer cover it.
    Spare(u64),
}

impl Shelf<'_> {
    /// The state of a product for the orders of one offer, or for usual orders.
    #[inline(never)]
    pub(crate) fn shared_state(
        &self,
        slot: u32,
        offer: Option<&ProductOffer>,
        request: &RequestSoFar,
    ) -> ProductState {
        let product = self.stock.get(slot);
        let mut state = match offer {
            Some(offer) => product.state_under(offer, self.log.grace()),
            None => product.own_state(self.log.grace(), self.sale_settings(product)),
        };
        if state.unlimited {
            return state;
        }
        let stock = self.stock_after(slot, request);
        let kept = self.kept_from(offer.map_or(NO_ROUND, |it| it.round), slot, request);
        let unsold = product.free_stock() + product.held();
        state.free = stock.saturating_sub(kept).max(request.replaced);
        state.binds = if state.free < stock { Binding::Kept } else { Binding::Stock };
        // What a round keeps can become free again, so it counts as held.
        state.held = unsold.saturating_sub(state.free);
        if let Some(offer) = offer {
            let own = request.of_quota(offer.round, slot).unsigned_abs();
            state.limit(offer.room().saturating_add(own), offer.unsold(), offer.binding());
            if offer.is_shared && !request.is_only_component {
                self.limit_by_shared_quota(&mut state, offer, request);
            }
        }
        state.binds = product.binding_for(state.binds);
        // The holds of other products concern a usual order only through the kept units.
        if offer.is_none() && stock.min(kept) == 0 {
            return state;
        }
        let sharers =
            self.drops.offering(slot).filter(|drop| self.drops.sharing().contains(&drop.sale));
        for other in sharers.flat_map(|drop| drop.offers.keys()) {
            state.expect_return(self.stock.get(*other).earliest_return_ms(self.log.grace()));
        }
        state
    }

    fn limit_by_shared_quota(
        &self,
        state: &mut ProductState,
        offer: &ProductOffer,
        request: &RequestSoFar,
    ) {
        let shared = self
            .drops
            .shared_units(offer.round, request.ordered_in(offer.round))
            .expect("the offer is shared");
        let is_presale = shared.room < shared.needed;
        let binds = if is_presale { Binding::Presale } else { Binding::SharedQuota };
        let room = shared.room.max(request.ordered_before) + request.as_component;
        state.limit(room, shared.unsold, binds);
        if is_presale {
            state.expect_return(offer.presale_until_ms);
        }
    }

    fn stock_after(&self, slot: u32, request: &RequestSoFar) -> u64 {
        let taken = request.sum(|it| (it.slot == slot).then_some(it.of_stock));
        self.stock.get(slot).free_stock().saturating_add_signed(-taken)
    }

    /// The units of a product that other rounds keep from the orders of the round `taker`.
    pub(crate) fn kept_from(&self, taker: u32, slot: u32, request: &RequestSoFar) -> u64 {
        let rounds = || self.keepers(taker, slot, request);
        let shared_need = |round: &LedgerRound| self.shared_need(round, slot, request);
        let mut kept = 0_u64;
        for round in rounds() {
            let mut needed = self.own_need(round, slot, request);
            if let Some(shared) = shared_need(round) {
                // Two rounds must not both count on the same units of another product.
                let rivals = rounds().filter(|it| it.number < round.number).filter_map(shared_need);
                let all = shared + rivals.sum::<u64>();
                needed = needed.min(shared).min(self.uncovered(round, taker, slot, all, request));
            }
            kept = kept.saturating_add(needed);
        }
        kept
    }

    fn keepers(
        &self,
        taker: u32,
        slot: u32,
        request: &RequestSoFar,
    ) -> impl Iterator<Item = &LedgerRound> {
        let keeps = |drop: &&LedgerDrop| !request.is_by_staff || drop.terms.added.keeps_back;
        self.drops
            .offering(slot)
            .filter(keeps)
            .flat_map(move |it| self.drops.keeping_rounds(it, taker))
    }

    /// What a round needs of all its products, if the one in this slot shares a quota with them.
    fn shared_need(&self, round: &LedgerRound, slot: u32, request: &RequestSoFar) -> Option<u64> {
        let shared = self.drops.shared_units(round.number, request.ordered_in(round.number))?;
        (!self.stock.get(slot).is_capacity()).then_some(shared.needed)
    }

    /// How many of these units the products of a round lack without the one in this slot.
    fn uncovered(
        &self,
        round: &LedgerRound,
        taker: u32,
        slot: u32,
        mut units: u64,
        request: &RequestSoFar,
    ) -> u64 {
        for &other in self.drops.existing(round.sale).offers.keys() {
            let product = self.stock.get(other);
            if units == 0 {
                break;
            }
            // The free units of a bundle are those of its parts.
            let has_own_units = product.components().is_empty() || !product.is_unlimited();
            if other != slot && has_own_units && !product.is_capacity() && !product.is_retired() {
                // The caller counts the shared quotas that have both products.
                let needs = self.keepers(taker, other, request).map(|rival| {
                    match self.shared_need(rival, other, request) {
                        Some(_) if self.drops.existing(rival.sale).offers.contains_key(&slot) => 0,
                        shared => {
                            self.own_need(rival, other, request).min(shared.unwrap_or(u64::MAX))
                        }
                    }
                });
                let free = needs.fold(self.stock_after(other, request), u64::saturating_sub);
                units = units.saturating_sub(free.min(self.own_need(round, other, request)));
            }
        }
        units
    }

    /// The part of a product's own quota that a round has neither held nor sold.
    fn own_need(&self, round: &LedgerRound, slot: u32, request: &RequestSoFar) -> u64 {
        let drop = self.drops.existing(round.sale);
        let quota = drop.offers[&slot].quota;
        if quota == NO_QUOTA && drop.shares_products() && self.stock.get(slot).is_capacity() {
            return 0;
        }
        let taken = round.units.get(&slot).map_or(0, |it| it.results.held() + it.results.sold());
        quota.saturating_sub(taken.saturating_add_signed(request.of_quota(round.number, slot)))
    }

    /// The own quota of the product in this slot. The round can be 0.
    pub(crate) fn quota_in(&self, round: u32, slot: u32) -> Option<u64> {
        let quota = (round != NO_ROUND).then(|| self.offer_of_round(round, slot).quota);
        quota.filter(|quota| *quota != NO_QUOTA)
    }

    /// What the orders of a round, or else usual orders, draw on besides the product in this slot.
    #[inline]
    pub(crate) fn joint_units_of(&self, round: u32, slot: u32) -> Option<JointUnits> {
        // Also after the end of its drop, since a refusal names the free units of each item.
        if round != NO_ROUND {
            let offer = self.offer_of_round(round, slot);
            return offer.is_shared.then(|| JointUnits::Quota(offer.sale));
        }
        if self.drops.sharing().is_empty() {
            return None;
        }
        let keeps_units = |drop: &&LedgerDrop| {
            let runs = self.drops.existing_round(drop.round).is_running_at(drop.advanced_ms);
            self.drops.sharing().contains(&drop.sale) && (runs || drop.terms.added.keeps_back)
        };
        let drop = self.drops.offering(slot).find(keeps_units)?;
        (!self.stock.get(slot).is_unlimited()).then_some(JointUnits::Spare(drop.sale))
    }

    /// Passes joint units to `visit`: all, or those with a product that has changed.
    ///
    /// The spare units are those of the product with the most. So there can be more, and the gate
    /// then admits them a log entry later.
    pub(crate) fn visit_joint_units(
        &self,
        visits_all: bool,
        mut visit: impl FnMut(JointUnits, u64),
    ) {
        for &sale in self.drops.sharing() {
            let slots = self.drops.existing(sale).offers.keys().copied();
            if !visits_all && !slots.clone().any(|slot| self.stock.has_changed(slot)) {
                continue;
            }
            let shared = self.drops.shared_units_of(sale).expect("the drop has a shared quota");
            visit(JointUnits::Quota(sale), shared.room);
            let free = slots.map(|slot| self.state_of(self.stock.get(slot)).free);
            visit(JointUnits::Spare(sale), free.max().unwrap_or(0));
        }
    }
}
