//! The commands that change a product's tiers and its *components*. These are the products whose
//! units it takes: tickets share their places, and a bundle has its parts.
//!
//! Components change only while no unit is held or sold. So a return can rely on the present ones,
//! even if its order is folded. Only a capacity can be removed at any time. The places of its sold
//! orders then stay taken, also after a return.

use sluice_protocol::RefusedField;
use sluice_protocol::basket::DrawsItem;
use sluice_protocol::definition::Definition;
use sluice_protocol::limits::PRODUCT_TIERS_MAX;
use sluice_protocol::tier::PutTierItem;

use super::Warehouse;
use crate::state::catalogue::{LedgerProduct, check_tier_terms};
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_quantity};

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

    pub(crate) fn set_components(&mut self, item: &DrawsItem) -> Decision {
        let slot = self.stock.find_changeable_product(item.product().0)?;
        let product = self.stock.get(slot);
        let mut components = Vec::new();
        for (source, units) in item.draws() {
            let source = self.stock.find_changeable_product(source.0)?;
            check_quantity(units.into(), 1)?;
            if source == slot
                || product.bundle_count() > 0
                || !self.stock.get(source).components().is_empty()
                || components.iter().any(|(earlier, _)| *earlier == source)
            {
                return Err(Refusal::IdConflict);
            }
            components.push((source, units));
        }
        if components == product.components() {
            return Ok(Outcome::Done { sequence: 0 });
        }
        // A sealed source may have caused `SoldOut`, which is final.
        let is_sealed = |(source, _): &(u32, u32)| self.stock.get(*source).is_sealed();
        // After a restore, the orders can come back before the components with which they were
        // made.
        let is_repair = self.log.is_paused() && self.log.rules().repeats_changes;
        let in_use =
            if is_repair { product.folded_sold() } else { product.held() + product.sold() };
        let sheds =
            self.log.rules().sheds_capacities && self.stock.sheds_capacities(slot, &components);
        if (in_use > 0 && !sheds) || product.components().iter().any(is_sealed) {
            return Err(product.in_use(None));
        }
        let sequence = self.holds().announce_terms(slot, &Definition::Draws(*item));
        self.stock.replace_components(slot, components);
        let sale = self.stock.get(slot).sale();
        self.offering().assign_sale(slot, sale);
        // Without a capacity, it is still the product that a late payment is for.
        if !sheds {
            self.stock.get_mut(slot).set_components_sequence(sequence);
        }
        Ok(Outcome::Done { sequence })
    }
}
