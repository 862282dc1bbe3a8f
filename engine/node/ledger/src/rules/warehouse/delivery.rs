//! Adds the units of a delivery once. Its event is that of an ordinary restock.

use sluice_protocol::RefusedField;
use sluice_protocol::limits::STOCK_MAX;
use sluice_protocol::stock::DeliveryItem;

use super::Warehouse;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_quantity, check_range, ensure};

impl Warehouse<'_, '_> {
    /// A refusal is not remembered, so the same note can be entered after its cause is gone.
    pub(crate) fn deliver(&mut self, item: &DeliveryItem) -> Decision {
        let delivery = item.delivery().0;
        let units = item.quantity();
        ensure(delivery != 0, Refusal::missing(RefusedField::Reservation))?;
        check_quantity(units.into(), 1)?;
        let slot = self.stock.find_product(item.product().0)?;
        if let Some(earlier) = self.drops.deliveries.units(delivery, item.product().0) {
            ensure(earlier == units, Refusal::IdConflict)?;
            return Ok(Outcome::DeliveredEarlier);
        }
        self.check_delivery(slot, units)?;
        ensure(self.book().has_capacity(), Refusal::Full)?;
        let sequence = if item.is_preview() { 0 } else { self.add_delivery(slot, delivery, units) };
        Ok(Outcome::Done { sequence })
    }

    pub(super) fn check_delivery(&self, slot: u32, units: u32) -> Result<(), Refusal> {
        let product = self.stock.get(slot);
        ensure(!product.is_retired(), Refusal::Retired)?;
        let unlimited = Refusal::out_of_range(RefusedField::Unlimited, units.into(), 0, 0);
        ensure(!product.is_unlimited(), unlimited)?;
        ensure(!product.is_sealed(), Refusal::Sealed)?;
        check_range(RefusedField::Stock, product.stock() + u64::from(units), 0, STOCK_MAX)
    }

    /// Returns the sequence of the event.
    pub(super) fn add_delivery(&mut self, slot: u32, delivery: u128, units: u32) -> u64 {
        self.drops.deliveries.add(delivery, self.stock.get(slot).id, units);
        self.change_stock_without_id(slot, units.into())
    }
}
