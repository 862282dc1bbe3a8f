//! A product without a limit keeps no units for each buyer of its folded orders. If it gets a limit
//! later, the ledger counts them again from the folded records.
//!
//! In a large ledger, the command only marks its products, and gets `Busy`. A *pass* then reads
//! some rows after each entry, and the sums of the sale are built meanwhile. A repeat of the
//! command after the pass sets the limit. So the sale goes on, and the limit is always exact.

use sluice_protocol::{RefusedField, ReservationState};

use super::Holds;
use crate::state::catalogue::LedgerProduct;
use crate::state::records::FilterProbe;
use crate::vocabulary::outcome::{Refusal, ensure};
use crate::vocabulary::settings::RECALLED_ROWS_PER_ENTRY;

/// A sale with more products that have buyers waits for its sums, because each reserve would read
/// all these products until then.
const STRAYS_MAX: usize = 256;

impl Holds<'_, '_> {
    /// Lets all buyers of these products count, before they come under a limit. A limit of 0 is
    /// none. Refuses if they cannot, or not yet.
    pub(crate) fn recall_buyers(&mut self, slots: &[u32], limit: u32) -> Result<(), Refusal> {
        if limit == 0 {
            return Ok(());
        }
        let waiting = self.products_for_pass(slots);
        let result = if waiting.is_empty() {
            slots.iter().try_for_each(|slot| self.recall_at_once(*slot, limit))
        } else if waiting.iter().any(|slot| self.stock.get(*slot).has_lost_buyers(self.orders)) {
            Err(Refusal::out_of_range(RefusedField::PerUserLimit, limit.into(), 0, 0))
        } else {
            self.await_pass(slots, &waiting)
        };
        if !matches!(result, Err(Refusal::EntryExhausted)) {
            self.offering().set_awaits_limit(slots, false);
        }
        result
    }

    /// Reads the next rows of the pass. Call it after each entry.
    pub(crate) fn continue_recall(&mut self) {
        let mut rows_left = RECALLED_ROWS_PER_ENTRY as usize;
        while rows_left > 0 && self.limit_check().is_recall_due() {
            let slot = self.limits.unrecalled() - 1;
            self.limits.set_unrecalled(slot);
            rows_left -= 1;

            let Some(product) = self.limit_check().product_to_recall(slot) else { continue };
            // Each key has a total too, and a portion finds its keys through the earlier portions.
            let (_, number) = self.orders.rows().place_in_folded(slot);
            let keys = self.orders.portion(slot).keys().len();
            rows_left = rows_left.saturating_sub(keys + usize::from(number) / 32);
            if !self.recall(slot) {
                self.offering().set_awaits_limit(&[product], false);
            }
        }
    }

    /// Starts a pass for the `waiting` products among `slots`, unless they have had one.
    fn await_pass(&mut self, slots: &[u32], waiting: &[u32]) -> Result<(), Refusal> {
        let products = || waiting.iter().map(|slot| self.stock.get(*slot));
        let is_new = !products().any(LedgerProduct::awaits_limit);
        let uncounted = || products().filter(|it| it.has_forgotten_buyers() && !it.awaits_limit());
        if is_new || uncounted().next().is_some() {
            // A pass that cannot end would only use up the space of new holds.
            let folded = self.orders.folded_portions() as usize;
            let units: u64 = uncounted().map(|it| it.returns().recorded_units).sum();
            let totals = folded.min(units as usize);
            ensure(totals == 0 || self.book().has_capacity_for(folded + totals), Refusal::Full)?;
            // Orders of the other products can be folded during the pass.
            self.offering().set_awaits_limit(slots, true);
            self.limits.set_unrecalled(self.orders.rows().len());
        }
        ensure(!self.limit_check().is_recall_due(), Refusal::EntryExhausted)?;
        ensure(self.limits.unrecalled() == 0, Refusal::Full)?;
        waiting.iter().for_each(|slot| self.stock.get_mut(*slot).set_forgotten_buyers(false));
        Ok(())
    }

    fn recall_at_once(&mut self, slot: u32, limit: u32) -> Result<(), Refusal> {
        let product = self.stock.get(slot);
        if !product.has_forgotten_buyers() || product.is_retired() {
            return Ok(());
        }
        if product.has_lost_buyers(self.orders) {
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
        self.stock.get_mut(slot).set_forgotten_buyers(false);
        Ok(())
    }

    /// Returns `false`, and changes nothing, if the units are too many to count.
    fn recall(&mut self, slot: u32) -> bool {
        let row = *self.orders.get(slot);
        let units = row.folded_sold_units();
        let mut keys = self.orders.portion(slot).keys().to_vec();
        keys.retain(|key| key.period_start_ms().is_none());
        if units > 0 {
            if !self.limits.can_add_key_units(&keys, row.product, units.into())
                || !self.add_user_units(row.user, row.product, units.into())
            {
                return false;
            }
            self.change_buyer_total(row.product, row.user, units.into(), units);
            for key in keys.iter().map(|key| key.number().0) {
                let fits = self.add_user_units(key, row.product, units.into());
                assert!(fits, "the unit counts were checked");
                self.add_to_key_total(key, row.product, units.into(), 0);
            }
        }
        self.orders.mark_as_in_total(slot);
        true
    }

    /// The products among these whose new limit must wait for a pass.
    fn products_for_pass(&self, slots: &[u32]) -> Vec<u32> {
        let is_small = self.orders.rows().len() <= RECALLED_ROWS_PER_ENTRY;
        if is_small || self.log.is_paused() || !self.log.rules().recalls_in_steps {
            return Vec::new();
        }
        let live = slots
            .iter()
            .map(|slot| (*slot, self.stock.get(*slot)))
            .filter(|(_, it)| !it.is_retired());
        let is_stray = |it: &LedgerProduct| it.has_buyers() && !it.is_sale_limited();
        let has_many = live.clone().filter(|(_, it)| is_stray(it)).count() > STRAYS_MAX;
        let waiting =
            live.filter(|(_, it)| it.has_forgotten_buyers() || (has_many && is_stray(it)));
        waiting.map(|(slot, _)| slot).collect()
    }
}
