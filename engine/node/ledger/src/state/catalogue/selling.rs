//! What a new order meets: the offer of a drop if the product has one, and else its own terms.

use sluice_protocol::deal::Binding;
use sluice_protocol::sale::SaleSettings;
use sluice_protocol::schedule::{NOT_SCHEDULED, Schedule};

use super::offer::{NO_ROUND, ProductOffer};
use super::product::LedgerProduct;
use super::tiers::ProductTiers;

/// The units that an unlimited product counts as. It is more than all tickets can need.
pub(crate) const UNLIMITED_UNITS: u64 = 1 << 48;

impl LedgerProduct {
    /// The offer that an item meets which does not ask for the deal.
    #[inline]
    pub(crate) fn unasked_offer(&self) -> Option<&ProductOffer> {
        self.offer.as_deref().filter(|offer| !offer.has_usual_orders)
    }

    #[inline]
    pub(crate) fn has_usual_orders(&self) -> bool {
        self.offer.as_ref().is_some_and(|offer| offer.has_usual_orders)
    }

    /// The time of a new hold in this round.
    #[inline]
    pub(crate) fn hold_ms_in(&self, round: u32) -> u32 {
        let offer = if round == NO_ROUND { self.unasked_offer() } else { self.offer.as_deref() };
        offer.map_or(self.terms().hold_ms, |offer| offer.hold_ms)
    }

    /// Staff know the stock and the quota of a capacity only as its places.
    #[inline]
    pub(crate) fn binding_for(&self, binds: Binding) -> Binding {
        if self.is_capacity() && binds != Binding::Kept { Binding::Capacity } else { binds }
    }

    #[inline]
    pub(crate) fn selling_round(&self) -> u32 {
        self.offer.as_ref().map_or(NO_ROUND, |offer| offer.round)
    }

    /// Whether an order of this round competes with new orders for the same units.
    pub(crate) fn sells_in(&self, round: u32) -> bool {
        self.offer.as_ref().is_none_or(|offer| offer.round == round && offer.is_running)
    }

    /// Whether a new hold of this length can wait in the product's queue.
    #[inline]
    pub(crate) fn queues_holds_of(&self, length_ms: u32) -> bool {
        length_ms == self.selling_hold_ms()
            && (self.offer.is_none() || self.holds.can_lend(length_ms))
    }

    /// What one unit with so many parts adds to its sale's limit. A drop counts only ordered units.
    pub(crate) fn units_in_sale(&self, parts: u64) -> u64 {
        if self.offer.is_some() { 1 } else { parts }
    }

    #[inline]
    pub(crate) fn selling_sale(&self) -> u64 {
        self.offer.as_ref().map_or(self.sale, |offer| offer.sale)
    }

    #[inline]
    pub(crate) fn selling_tiers(&self) -> &ProductTiers {
        self.offer.as_ref().map_or(&self.tiers, |offer| &offer.tiers)
    }

    /// The limit for each user of this tier. 0 = none.
    pub(crate) fn selling_limit(&self, tier: u8) -> u32 {
        let limit = self.offer.as_ref().map_or(self.per_user_limit, |offer| offer.limit);
        self.selling_tiers().per_user_limit(tier, limit)
    }

    #[inline]
    pub(crate) fn selling_hold_ms(&self) -> u32 {
        self.offer.as_ref().map_or(self.terms().hold_ms, |offer| offer.hold_ms)
    }

    /// `sale` has the settings of [`Self::selling_sale`].
    pub(crate) fn selling_schedule(&self, sale: SaleSettings) -> Schedule {
        self.offer.as_ref().map_or_else(|| self.schedule(Some(sale)), |offer| offer.schedule)
    }

    pub(crate) fn sells_unlimited(&self) -> bool {
        self.is_unlimited() && self.offer.as_ref().is_none_or(|offer| !offer.has_quota())
    }

    /// The free units within the quota, with those that are set aside.
    pub(crate) fn selling_free(&self) -> u64 {
        let room = self.offer.as_ref().map_or(u64::MAX, |offer| offer.room());
        self.free_stock().min(room)
    }

    /// The free and the held units within the quota.
    pub(crate) fn selling_unsold(&self) -> u64 {
        let unsold = if self.is_unlimited() { UNLIMITED_UNITS } else { self.free() + self.held() };
        self.offer.as_ref().map_or(unsold, |offer| offer.unsold().min(unsold))
    }

    /// The free units that an order of this round may take. A running round keeps the rest of its
    /// quota from the changes, exchanges and late payments of other orders.
    #[inline]
    pub(crate) fn free_stock_for(&self, round: u32) -> u64 {
        let other = self.offer.as_ref().filter(|offer| offer.is_running && offer.round != round);
        let kept = other.map_or(0, |offer| offer.unsold().saturating_sub(offer.held));
        self.free_stock().saturating_sub(kept)
    }

    /// The opening and closing time under its own terms, for users without a tier. It is open while
    /// both these terms and its sale are open.
    #[inline]
    pub(crate) fn schedule(&self, sale: Option<SaleSettings>) -> Schedule {
        let terms = self.terms();
        let opens_ms = if self.is_capacity() { NOT_SCHEDULED } else { terms.opens_ms };
        let own = Schedule::from_fields(opens_ms, terms.closes_ms);
        sale.map_or(own, |sale| own.overlap(sale.schedule()))
    }

    /// The longest time from the start of a new hold to its deadline.
    pub(crate) fn hold_age_ms_max(&self, round: u32) -> u32 {
        self.hold_age_ms_for(self.hold_ms_in(round))
    }

    /// The same under this hold time.
    pub(crate) fn hold_age_ms_for(&self, hold_ms: u32) -> u32 {
        match self.hold_age_setting_ms {
            0 => 2 * hold_ms,
            age_ms => age_ms.max(hold_ms),
        }
    }

    #[inline]
    pub(crate) fn free_stock(&self) -> u64 {
        if self.is_unlimited() { UNLIMITED_UNITS } else { self.free() }
    }
}
