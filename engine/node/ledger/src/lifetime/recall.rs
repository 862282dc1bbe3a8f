//! A product without a limit keeps no units for each buyer of its folded orders. If it gets a limit
//! later, the ledger counts them again from the purchase records.

use sluice_protocol::{RefusedField, ReservationState};

use crate::catalogue::product::LedgerProduct;
use crate::outcome::Refusal;
use crate::records::lookup_index::FilterProbe;
use crate::{Holds, Orders};

impl Holds<'_, '_> {
    /// Lets all buyers of a product count, before it comes under a limit. A limit of 0 is none.
    /// Refuses if they cannot.
    pub(crate) fn recall_buyers(&mut self, slot: u32, limit: u32) -> Result<(), Refusal> {
        let product = self.stock.get(slot);
        if limit == 0 || !product.has_forgotten_buyers || product.retired {
            return Ok(());
        }
        if self.orders.has_lost_buyers(product) {
            return Err(Refusal::out_of_range(RefusedField::PerUserLimit, limit.into(), 0, 0));
        }
        let records = &self.orders;
        let is_uncounted = |portion: &u32| {
            records.get(*portion).product == slot
                && !records.portion(*portion).counts_towards_limits()
        };
        let candidates = records.slots_for(FilterProbe::product(slot, ReservationState::Confirmed));
        let portions: Vec<u32> = candidates.filter(is_uncounted).collect();
        let totals = portions.iter().map(|it| 1 + records.portion(*it).keys().len());
        if !self.book().has_capacity_for(totals.sum())
            || !portions.iter().all(|it| self.recall(*it))
        {
            return Err(Refusal::Full);
        }
        self.stock.get_mut(slot).has_forgotten_buyers = false;
        Ok(())
    }

    /// Returns `false`, and changes nothing, if the units are too many to count.
    fn recall(&mut self, slot: u32) -> bool {
        let row = *self.orders.get(slot);
        let units = row.purchased_units();
        let mut keys = self.orders.portion(slot).keys().to_vec();
        keys.retain(|key| key.period_start_ms().is_none());
        if units > 0 {
            if !self.limits.can_add_key_units(&keys, row.product, units.into())
                || !self.add_user_units(row.user, row.product, units.into())
            {
                return false;
            }
            self.filing().change_buyer_total(row.product, row.user, units.into(), units);
            for key in keys.iter().map(|key| key.number().0) {
                let fits = self.add_user_units(key, row.product, units.into());
                assert!(fits, "the unit counts were checked");
                self.add_to_key_total(key, row.product, units.into(), 0);
            }
        }
        self.orders.mark_as_in_total(slot);
        true
    }
}

impl Orders {
    /// Whether a limit would miss buyers of this product, whom no purchase record names.
    pub(crate) fn has_lost_buyers(&self, product: &LedgerProduct) -> bool {
        product.has_forgotten_buyers
            && (product.has_forgotten_orders() || !self.answers_for_folded_orders())
    }
}
