//! The tiers of a product's own terms. A drop has its tiers in its offers.

use sluice_protocol::RefusedField;
use sluice_protocol::definition::Definition;
use sluice_protocol::limits::PRODUCT_TIERS_MAX;
use sluice_protocol::tier::PutTierItem;

use super::OlderCommands;
use crate::state::catalogue::{LedgerProduct, check_tier_terms};
use crate::vocabulary::outcome::{Decision, Outcome, Refusal};

impl OlderCommands<'_, '_> {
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
        if !self.stock.get(slot).has_lost_buyers(self.orders) {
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
        let sale = product.sale();
        self.offering().assign_sale(slot, sale);
        self.holds().announce_terms(slot, &Definition::Tier(*item))
    }
}
