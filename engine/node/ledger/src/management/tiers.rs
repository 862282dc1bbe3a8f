//! The command that changes a tier, and the checks of tiers against their product.
//!
//! Deliberately not here: how set-aside units are counted (`tiers`).

use sluice_protocol::RefusedField;
use sluice_protocol::definition::Definition;
use sluice_protocol::limits::{PRODUCT_TIERS_MAX, STOCK_MAX};
use sluice_protocol::tier::{PutTierItem, TierTerms, TierView};

use crate::Warehouse;
use crate::catalogue::product::LedgerProduct;
use crate::catalogue::tiers::{ProductTiers, is_in_use};
use crate::outcome::{Decision, Outcome, Refusal, check_range};

impl Warehouse<'_, '_> {
    pub(crate) fn put_tier(&mut self, item: &PutTierItem) -> Decision {
        let tier = item.tier;
        let terms = item.terms();
        let Some(slot) = self.check_tier(item)? else { return Ok(Outcome::Done { sequence: 0 }) };
        let time_ms = self.log.at_ms();
        let has_units = |product: &LedgerProduct| {
            product.has_free(tier, time_ms, product.tiers.with_terms(tier, terms).free(time_ms))
        };
        match self.holds().sweep_until(slot, has_units)? {
            true => Ok(Outcome::Done { sequence: self.store_tier(slot, item) }),
            false => Err(self.shelf().state_for_tier(slot, tier).insufficient()),
        }
    }

    /// Returns the slot of the product, or `None` if the item changes nothing.
    pub(crate) fn check_tier(&mut self, item: &PutTierItem) -> Result<Option<u32>, Refusal> {
        let tier = item.tier;
        let terms = item.terms();
        let slot = self.stock.find_changeable_product(item.product().0)?;
        if !self.orders.has_lost_buyers(self.stock.get(slot)) {
            self.holds().recall_buyers(&[slot], terms.per_user_limit)?;
        }
        let product = self.stock.get(slot);
        check_tier_terms(product, tier, &terms)?;
        let current = product.tiers.get(tier);
        if current.map(|view| view.terms).unwrap_or_default() == terms {
            return Ok(None);
        }
        if current.is_none() && product.tiers.views().len() == PRODUCT_TIERS_MAX {
            return Err(Refusal::too_many(RefusedField::ProductTiers, PRODUCT_TIERS_MAX));
        }
        Ok(Some(slot))
    }

    /// Returns the sequence of the event.
    pub(crate) fn store_tier(&mut self, slot: u32, item: &PutTierItem) -> u64 {
        let product = self.stock.get_mut(slot);
        self.deadlines.remove_windows(slot, product);
        product.tiers.set_terms(item.tier, item.terms());
        self.deadlines.add_windows(slot, product);
        let sale = product.sale;
        self.offering().assign_sale(slot, sale);
        self.holds().announce_terms(slot, &Definition::Tier(*item))
    }
}

impl ProductTiers {
    /// Whether the tiers of a loaded product satisfy the invariants.
    pub(crate) fn is_valid(&self, product: &LedgerProduct, time_ms: u64) -> bool {
        let is_valid = |view: &TierView| {
            is_in_use(view)
                && view.taken <= STOCK_MAX
                && check_tier_terms(product, view.tier, &view.terms).is_ok()
        };
        self.views().len() <= PRODUCT_TIERS_MAX
            && self.views().is_sorted_by(|view, next| view.tier < next.tier)
            && self.views().iter().all(is_valid)
            && self.set_aside_for_others(0, time_ms) <= product.free()
    }
}

/// Refuses the first invalid field of a tier.
fn check_tier_terms(product: &LedgerProduct, tier: u8, terms: &TierTerms) -> Result<(), Refusal> {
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
