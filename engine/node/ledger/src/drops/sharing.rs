//! How rounds and usual orders share a product: the quota that the products of a drop have
//! together, and the units that a round keeps. `docs/reference/deals.md` has the rules.
//!
//! Both depend on other products, so they are computed when needed, and never stored.

use sluice_protocol::deal::Binding;
use sluice_protocol::drops::NO_QUOTA;

use super::table::{LedgerDrop, LedgerRound};
use crate::admission::RequestSoFar;
use crate::catalogue::offer::{NO_ROUND, ProductOffer};
use crate::fault::mutant;
use crate::{Drops, Holds, ProductState, Shelf};

/// What is left of the quota that the products of a round share.
#[derive(Clone, Copy)]
pub(crate) struct SharedUnits {
    /// The units that it allows now.
    pub(crate) room: u64,
    /// Those that it allows after the presale.
    needed: u64,
    /// These, and the held ones.
    pub(crate) unsold: u64,
}

impl LedgerDrop {
    /// Whether a product of it has other free units than its stock and one offer show.
    pub(super) fn shares_products(&self) -> bool {
        let added = &self.terms.added;
        added.has_usual_orders || added.keeps_back || added.shared_quota > 0
    }
}

impl Drops {
    /// Whether any drop has a quota for the product in this slot.
    pub(crate) fn has_quota_for(&self, slot: u32) -> bool {
        self.offering(slot).any(|drop| drop.offers[&slot].quota != NO_QUOTA)
    }

    /// `None` unless this sale is a drop with a shared quota.
    #[inline]
    pub(crate) fn shared_units_of(&self, sale: u64) -> Option<SharedUnits> {
        self.shared_units(self.get(sale)?.front_round(), &RequestSoFar::default())
    }

    fn shared_units(&self, number: u32, request: &RequestSoFar) -> Option<SharedUnits> {
        let drop = self.owner(number);
        let quota = Some(drop.terms.added.shared_quota).filter(|quota| *quota > 0)?;
        let round = &self.rounds[&number];
        let ordered = round.results.ordered;
        let further = request.sum(|it| (it.round == number).then_some(it.ordered));
        mutant!(SharedQuotaPerItem => let further = further.min(0));
        let taken = (ordered.held + ordered.sold).saturating_add_signed(further);
        let is_presale = number != drop.trial && drop.advanced_ms < round.opens_ms;
        let presale = drop.terms.added.shared_presale;
        let present = if is_presale && presale > 0 { presale } else { quota };
        Some(SharedUnits {
            room: present.min(quota).saturating_sub(taken),
            needed: quota.saturating_sub(taken),
            unsold: quota.saturating_sub(ordered.sold),
        })
    }

    /// The rounds of a drop that keep their units from the orders of the round `taker`.
    fn keeping_rounds(&self, drop: &LedgerDrop, taker: u32) -> impl Iterator<Item = &LedgerRound> {
        let real = &*self.rounds[&drop.round];
        let comes_first = taker != NO_ROUND && {
            let other = self.owner(taker);
            let keeps_too =
                other.terms.added.keeps_back && other.round == taker && !self.has_ended(other);
            taker == drop.trial || (keeps_too && taker < real.number)
        };
        let keeps_back = drop.terms.added.keeps_back && !self.has_ended(drop) && !comes_first;
        mutant!(KeptUnitsSold => let keeps_back = false);
        let real = (keeps_back || real.is_running_at(drop.advanced_ms)).then_some(real);
        let trial = self.round(drop.trial).filter(|_| !drop.terms.added.has_usual_orders);
        real.into_iter().chain(trial).filter(move |round| round.number != taker)
    }
}

impl Shelf<'_> {
    /// Whether the orders of a round meet the [`Self::shared_state`] of a product.
    #[inline]
    pub(crate) fn is_shared_in(&self, round: u32, slot: u32) -> bool {
        self.stock.get(slot).is_shared
            || (round != NO_ROUND && self.offer_of_round(round, slot).is_shared)
    }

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
            self.drops.offering(slot).filter(|drop| self.drops.sharing.contains(&drop.sale));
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
        let shared = self.drops.shared_units(offer.round, request).expect("the offer is shared");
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
        let shared = self.drops.shared_units(round.number, request)?;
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
        for &other in self.drops.drops[&round.sale].offers.keys() {
            let product = self.stock.get(other);
            if units == 0 {
                break;
            }
            // The free units of a bundle are those of its parts.
            let has_own_units = product.components().is_empty() || !product.is_unlimited();
            if other != slot && has_own_units && !product.is_capacity() && !product.retired {
                // The caller counts the shared quotas that have both products.
                let needs = self.keepers(taker, other, request).map(|rival| {
                    match self.shared_need(rival, other, request) {
                        Some(_) if self.drops.drops[&rival.sale].offers.contains_key(&slot) => 0,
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
        let drop = &self.drops.drops[&round.sale];
        let quota = drop.offers[&slot].quota;
        if quota == NO_QUOTA && drop.shares_products() && self.stock.get(slot).is_capacity() {
            return 0;
        }
        let taken = round.units.get(&slot).map_or(0, |it| it.results.held() + it.results.sold());
        quota.saturating_sub(taken.saturating_add_signed(request.of_quota(round.number, slot)))
    }
}

impl Holds<'_, '_> {
    /// The products of a shared quota change together. Call it at the end of each entry.
    #[inline]
    pub(crate) fn mark_sharers(&mut self) {
        let slots = |sale| self.drops.drops[sale].offers.keys().copied();
        // What one drop keeps also depends on each other that has one of its products.
        for _ in 0..(self.drops.sharing.len() + self.drops.ended_sharing.len()).min(2) {
            let changed = self
                .drops
                .sharing
                .iter()
                .chain(&self.drops.ended_sharing)
                .filter(|sale| slots(*sale).any(|it| self.stock.has_changed(it)));
            for slot in changed.flat_map(slots).collect::<Vec<_>>() {
                self.stock.mark_changed(slot);
            }
        }
    }
}
