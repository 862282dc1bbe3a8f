//! Products that take units of others, their *components*: tickets that share their places, or a
//! bundle of its parts.
//!
//! Components change only while no unit is held or sold. So a return can rely on the present ones,
//! even if its order is folded. Only a capacity can be removed at any time. The places of its sold
//! orders then stay taken, also after a return.

use sluice_protocol::ProductId;
use sluice_protocol::basket::DrawsItem;
use sluice_protocol::definition::Definition;
use sluice_protocol::limits::{PRODUCT_DRAWS_MAX, QUANTITY_MAX};

use crate::outcome::{Decision, Outcome, Refusal, check_quantity};
use crate::{Holds, Stock};

impl Holds<'_, '_> {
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
        let is_sealed = |(source, _): &(u32, u32)| self.stock.get(*source).sealed;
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
        let sequence = self.announce_terms(slot, &Definition::Draws(*item));
        self.stock.replace_components(slot, components);
        let sale = self.stock.get(slot).sale;
        self.offering().assign_sale(slot, sale);
        // Without a capacity, it is still the product that a late payment is for.
        if !sheds {
            self.stock.get_mut(slot).extras.get_or_insert_default().components_sequence = sequence;
        }
        Ok(Outcome::Done { sequence })
    }
}

impl Stock {
    /// The components of a product, with the units for each of its own.
    pub(crate) fn components_of(
        &self,
        product: ProductId,
    ) -> impl Iterator<Item = (ProductId, u32)> {
        let slot = self.find(product.0);
        let components = slot.map_or(&[][..], |slot| self.get(slot).components());
        components.iter().map(|(source, units)| (self.get(*source).id.into(), *units))
    }

    /// Whether a product has orders, and would lose nothing but capacities with these components.
    pub(crate) fn sheds_capacities(&self, slot: u32, components: &[(u32, u32)]) -> bool {
        let product = self.get(slot);
        let present = product.components();
        product.held() + product.sold() > 0
            && components.len() < present.len()
            && components.iter().all(|it| present.contains(it))
            && present.iter().all(|it| components.contains(it) || self.get(it.0).is_capacity())
    }

    pub(crate) fn replace_components(&mut self, slot: u32, components: Vec<(u32, u32)>) {
        if self.get(slot).components() == components {
            return;
        }
        for (source, _) in &components {
            self.get_mut_quietly(*source).extras.get_or_insert_default().bundle_count += 1;
        }
        let own = &mut self.get_mut_quietly(slot).extras.get_or_insert_default().components;
        for (source, _) in std::mem::replace(own, components.into()) {
            self.get_mut_quietly(source).extras.get_or_insert_default().bundle_count -= 1;
        }
    }

    /// Whether the components of a loaded image could have been set.
    pub(crate) fn has_valid_components(&self) -> bool {
        let rows = self.rows();
        let mut bundle_count = vec![0; self.len() as usize];
        for (source, units) in rows.iter().flat_map(|product| product.components()) {
            match bundle_count.get_mut(*source as usize) {
                Some(count) if (1..=QUANTITY_MAX).contains(units) => *count += 1,
                _ => return false,
            }
        }
        rows.iter().zip(bundle_count).all(|(product, bundle_count)| {
            product.bundle_count() == bundle_count
                && product.components().len() <= PRODUCT_DRAWS_MAX
                && (bundle_count == 0 || (product.components().is_empty() && !product.retired))
        })
    }
}
