//! The command that changes the *components* of a product. These are the products whose units it
//! takes: tickets share their places, and a bundle has its parts.
//!
//! Components change only while no unit is held or sold. So a return can rely on the present ones,
//! even if its order is folded. Only a capacity can be removed at any time. The places of its sold
//! orders then stay taken, also after a return.

use sluice_protocol::basket::DrawsItem;
use sluice_protocol::definition::Definition;

use super::Warehouse;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_quantity};

impl Warehouse<'_, '_> {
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
