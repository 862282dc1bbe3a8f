//! Reads and changes those fields of a product that are neither counters nor terms.

use sluice_protocol::RefusedField;
use sluice_protocol::definition::ProductDefinition;
use sluice_protocol::folded::FoldedSales;
use sluice_protocol::limits::{PRODUCT_TIERS_MAX, STOCK_MAX};
use sluice_protocol::tier::{TierTerms, TierView};

use super::offer::ProductOffer;
use super::product::{LedgerProduct, ProductExtras};
use super::product_returns::ProductReturns;
use super::tiers::is_in_use;
use crate::state::records::Orders;
use crate::vocabulary::outcome::{CurrentStock, Refusal, check_range};

macro_rules! getters {
    ($($name:ident: $type:ty = $field:ident;)+) => {$(
        #[inline]
        pub(crate) fn $name(&self) -> $type {
            self.$field
        }
    )+};
}

impl LedgerProduct {
    getters! {
        is_sealed: bool = sealed;
        is_retired: bool = retired;
        stock_at_creation: u64 = stock_at_creation;
        hold_age_setting_ms: u32 = hold_age_setting_ms;
        last_sequence: u64 = last_sequence;
        folded: FoldedSales = folded;
        has_forgotten_buyers: bool = has_forgotten_buyers;
        sale: u64 = sale;
        is_sale_limited: bool = is_sale_limited;
        counts_by_components: bool = counts_by_components;
        summed_sale: u32 = summed_sale;
        next_summed_sale: u32 = next_summed_sale;
        is_shared: bool = is_shared;
    }

    #[inline]
    pub(crate) fn offer(&self) -> Option<&ProductOffer> {
        self.offer.as_deref()
    }

    #[inline]
    pub(crate) fn extras(&self) -> Option<&ProductExtras> {
        self.extras.as_deref()
    }

    #[inline]
    pub(crate) fn stored_returns(&self) -> Option<ProductReturns> {
        self.stored_returns.as_deref().copied()
    }

    pub(crate) fn seal(&mut self) {
        self.sealed = true;
    }

    #[inline]
    pub(crate) fn set_last_sequence(&mut self, sequence: u64) {
        self.last_sequence = sequence;
    }

    pub(crate) fn set_forgotten_buyers(&mut self, has_any: bool) {
        self.has_forgotten_buyers = has_any;
    }

    pub(crate) fn set_shortfall(&mut self, units: u64) {
        self.extras.get_or_insert_default().shortfall = units;
    }

    pub(crate) fn set_counted_ms(&mut self, moment_ms: u64) {
        self.extras.get_or_insert_default().counted_ms = moment_ms;
    }

    /// No count can name this moment or an earlier one from now on.
    pub(crate) fn forget_changes_until(&mut self, time_ms: u64) {
        let extras = self.extras.get_or_insert_default();
        extras.unfolded_ms = extras.unfolded_ms.max(time_ms.saturating_add(1));
    }

    pub(crate) fn set_components_sequence(&mut self, sequence: u64) {
        self.extras.get_or_insert_default().components_sequence = sequence;
    }

    /// `has_sums` says whether the sale has any limit.
    pub(crate) fn join_sale(&mut self, sale: u64, has_sums: bool, has_component_in_sale: bool) {
        self.sale = sale;
        self.is_sale_limited = has_sums && !self.retired;
        self.counts_by_components = self.is_sale_limited && has_component_in_sale;
        self.needs_sum = (self.is_sale_limited || self.awaits_limit()) && !has_component_in_sale;
    }

    /// Notes that its units begin to move to the sum with this key.
    pub(crate) fn begin_sum(&mut self, key: u32) {
        self.next_summed_sale = key;
    }

    /// Notes that all its units have moved.
    pub(crate) fn complete_sum(&mut self) {
        self.summed_sale = self.next_summed_sale;
    }

    pub(crate) fn set_shared(&mut self, is_shared: bool) {
        self.is_shared = is_shared;
    }

    pub(crate) fn set_offer(&mut self, offer: Option<ProductOffer>) {
        match (&mut self.offer, offer) {
            (Some(stored), Some(offer)) => **stored = offer,
            (stored, offer) => *stored = offer.map(Box::new),
        }
    }

    /// Its offer, if this is of the round.
    #[inline]
    pub(crate) fn offer_mut(&mut self, round: u32) -> Option<&mut ProductOffer> {
        self.offer.as_deref_mut().filter(|offer| offer.round == round)
    }

    /// The next four set what an image has outside the row of the product. They change no flag.
    pub(crate) fn load_extras(&mut self, extras: Option<Box<ProductExtras>>) {
        self.extras = extras;
    }

    pub(crate) fn load_hold_age(&mut self, age_ms: u32) {
        self.hold_age_setting_ms = age_ms;
    }

    pub(crate) fn load_returns(&mut self, returns: Option<ProductReturns>) {
        self.stored_returns = returns.map(Box::new);
    }

    pub(crate) fn load_first_release(&mut self, stock_at_creation: u64, is_sealed: bool) {
        self.stock_at_creation = stock_at_creation;
        self.sealed = is_sealed;
    }

    pub(crate) fn definition(&self) -> ProductDefinition {
        ProductDefinition::new(self.terms(), self.hold_age_setting_ms, self.allows_late_confirms())
            .with_capacity(self.is_capacity())
    }

    /// The refusal of a change that needs an unused product. `group` lacks its last event.
    pub(crate) fn in_use(&self, group: Option<u32>) -> Refusal {
        let group = group.unwrap_or(0);
        Refusal::ProductInUse { held: self.held(), last_sequence: self.last_sequence, group }
    }

    pub(crate) fn current_stock(&self) -> CurrentStock {
        let is_unlimited = self.is_unlimited();
        CurrentStock { stock: self.stock(), is_unlimited, is_sealed: self.sealed }
    }

    /// Whether the tiers of a loaded product satisfy the invariants.
    pub(crate) fn has_valid_tiers(&self, time_ms: u64) -> bool {
        let is_valid = |view: &TierView| {
            is_in_use(view)
                && view.taken <= STOCK_MAX
                && check_tier_terms(self, view.tier, &view.terms).is_ok()
        };
        self.tiers.views().len() <= PRODUCT_TIERS_MAX
            && self.tiers.views().is_sorted_by(|view, next| view.tier < next.tier)
            && self.tiers.views().iter().all(is_valid)
            && self.tiers.set_aside_for_others(0, time_ms) <= self.free()
    }

    /// Whether a limit would miss buyers of this product, whom no folded record names.
    pub(crate) fn has_lost_buyers(&self, orders: &Orders) -> bool {
        self.has_forgotten_buyers()
            && (self.has_forgotten_orders() || !orders.answers_for_folded_orders())
    }
}

/// Refuses the first invalid field of a tier.
pub(crate) fn check_tier_terms(
    product: &LedgerProduct,
    tier: u8,
    terms: &TierTerms,
) -> Result<(), Refusal> {
    let TierTerms { set_aside, set_aside_until_ms, .. } = *terms;
    check_range(RefusedField::Tier, tier.into(), 1, u8::MAX.into())?;
    if product.is_unlimited() {
        check_range(RefusedField::Unlimited, set_aside, 0, 0)?;
    }
    check_range(RefusedField::Stock, set_aside, 0, STOCK_MAX)?;
    check_range(RefusedField::SetAsideUntilMs, set_aside_until_ms, set_aside.min(1), u64::MAX)?;
    // A retired product forgets its buyers, and its tiers keep their limits.
    let limit_max = if product.has_forgotten_buyers && !product.retired { 0 } else { u32::MAX };
    check_range(RefusedField::PerUserLimit, terms.per_user_limit.into(), 0, limit_max.into())
}
