//! Units that users have bought in another system. They are part of the buyer totals, so they count
//! towards limits, but they are not sold, have no event, and cannot be returned. If a drop offers
//! the product, they also count in its present round.
//!
//! An import can fail and be repeated with other buyers. So it writes its start into each total,
//! and moves the total to the end of its product's list. What earlier imports have left is then at
//! the start of this list. No buyer of both imports is missing at any moment.

use sluice_protocol::stock::BuyerItem;

use super::Warehouse;
use crate::state::records::OutcomeRecord;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_quantity};

impl Warehouse<'_, '_> {
    pub(crate) fn import_buyer(&mut self, item: &BuyerItem) -> Decision {
        let slot = self.stock.find_changeable_product(item.product().0)?;
        let user = item.user().0;
        let units = u64::from(item.units());
        let started_ms = item.started_ms();
        check_quantity(units, 0)?;
        let product = self.stock.get(slot);
        let records = &self.orders;
        if product.is_unlimited() || product.free() + product.held() > 0 {
            return Err(product.in_use(None));
        }
        let totals = product.buyer_totals;
        let newest_ms = if totals.len > 0 { records.get(totals.tail).time_ms.max(1) } else { 1 };
        if !(newest_ms..=self.log.at_ms()).contains(&started_ms) {
            return Err(Refusal::BadMoment { earliest_ms: newest_ms, latest_ms: self.log.at_ms() });
        } else if units == 0 {
            self.journal().announce_imported_buyers(slot);
            return Ok(self.sweep_imports(slot, started_ms));
        }
        let empty = OutcomeRecord::buyer_total(slot, user);
        let total = records.find_key(empty.id, true);
        let earlier = total.map_or(0, |total| records.get(total).imported_units());
        // A shop that has moved back and forth names the units from this ledger too.
        let own = match self.round_of_import(slot) {
            Some(round) => self.offering().own_units(round, user, slot),
            None => self.limits.unit_counts().units(user, slot) - u64::from(earlier),
        };
        let total = match total {
            Some(total) => total,
            None if self.book().has_capacity() => {
                let product = self.stock.get_mut_quietly(slot);
                let records = &mut self.orders;
                let total = records.insert(empty);
                records.push_to(&mut product.buyer_totals, total);
                total
            }
            None => return Err(Refusal::Full),
        };
        self.set_imported_units(total, units.saturating_sub(own) as u32, started_ms);
        Ok(Outcome::Done { sequence: 0 })
    }

    /// The round that runs or comes next. A trial counts only its own orders.
    fn round_of_import(&self, slot: u32) -> Option<u32> {
        let offer = self.stock.get(slot).offer()?;
        self.log.rules().imports_into_drops.then(|| self.drops.owner(offer.round).round)
    }

    /// Removes the units of earlier imports, as far as this entry may still sweep.
    fn sweep_imports(&mut self, slot: u32, started_ms: u64) -> Outcome {
        loop {
            let totals = self.stock.get(slot).buyer_totals;
            let first = totals.first(self.orders.rows());
            let has_more = first.is_some_and(|total| total.time_ms < started_ms);
            if !has_more || self.entry.budget.sweep_steps().is_err() {
                let is_in_drop = self.round_of_import(slot).is_some();
                return Outcome::ImportSwept { is_in_drop, has_more };
            }
            self.entry.budget.spend(1);
            self.set_imported_units(totals.head, 0, started_ms);
        }
    }

    fn set_imported_units(&mut self, total: u32, units: u32, started_ms: u64) {
        let records = &mut self.orders;
        let earlier = records.get(total).imported_units();
        records.total_mut(total).set_imported(units, started_ms);
        let OutcomeRecord { user, product: slot, .. } = *records.get(total);
        let product = self.stock.get_mut_quietly(slot);
        product.mark_imported_buyers();
        records.remove_from(&mut product.buyer_totals, total);
        if records.get(total).user_units() == 0 {
            records.free(total);
        } else {
            records.push_to(&mut product.buyer_totals, total);
        }
        if let Some(round) = self.round_of_import(slot) {
            self.offering().count_import(round, user, slot, units);
        }
        if units > earlier {
            let fits = self.holds().add_user_units(user, slot, (units - earlier).into());
            assert!(fits, "an import adds at most QUANTITY_MAX units");
        } else {
            self.holds().release_user_units(user, slot, (earlier - units).into());
        }
    }
}
