//! A product without a limit keeps no units for each buyer of its folded orders. If it gets a limit
//! later, the ledger counts them again from the purchase records.
//!
//! In a large ledger, the command only marks its products, and gets `Busy`. A *pass* then reads
//! some rows after each entry, and the sums of the sale are built meanwhile. A repeat of the
//! command after the pass sets the limit. So the sale goes on, and the limit is always exact.

use sluice_protocol::text::STORED_KEYS_MAX;
use sluice_protocol::{RefusedField, ReservationState};

use crate::catalogue::product::LedgerProduct;
use crate::outcome::{Refusal, ensure};
use crate::records::lookup_index::FilterProbe;
use crate::settings::RECALLED_ROWS_PER_ENTRY;
use crate::tables::image_parts::{ArchivedRowSection, ImageError, check_section_position};
use crate::{Holds, LimitCheck, Offering, Orders};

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
        let waiting = self.limit_check().products_for_pass(slots);
        let result = if waiting.is_empty() {
            slots.iter().try_for_each(|slot| self.recall_at_once(*slot, limit))
        } else if waiting.iter().any(|slot| self.orders.has_lost_buyers(self.stock.get(*slot))) {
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
            self.limits.unrecalled -= 1;
            rows_left -= 1;
            let slot = self.limits.unrecalled;
            let Some(product) = self.limit_check().product_to_recall(slot) else { continue };
            // Each key has a total too, and a portion finds its keys through the earlier portions.
            let (_, number) = self.orders.rows().place_in_purchase(slot);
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
        let uncounted = || products().filter(|it| it.has_forgotten_buyers && !it.awaits_limit());
        if is_new || uncounted().next().is_some() {
            // A pass that cannot end would only use up the space of new holds.
            let purchases = self.orders.purchases() as usize;
            let units: u64 = uncounted().map(|it| it.returns().recorded_units).sum();
            let totals = purchases.min(units as usize);
            ensure(totals == 0 || self.book().has_capacity_for(purchases + totals), Refusal::Full)?;
            // Orders of the other products can be folded during the pass.
            self.offering().set_awaits_limit(slots, true);
            self.limits.unrecalled = self.orders.rows().len();
        }
        ensure(!self.limit_check().is_recall_due(), Refusal::EntryExhausted)?;
        ensure(self.limits.unrecalled == 0, Refusal::Full)?;
        waiting.iter().for_each(|slot| self.stock.get_mut(*slot).has_forgotten_buyers = false);
        Ok(())
    }

    fn recall_at_once(&mut self, slot: u32, limit: u32) -> Result<(), Refusal> {
        let product = self.stock.get(slot);
        if !product.has_forgotten_buyers || product.retired {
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

impl LimitCheck<'_> {
    /// Whether the pass has rows to read, and can go on. Its totals must not push out the purchase
    /// records that are still to be counted.
    pub(crate) fn is_recall_due(&self) -> bool {
        let Some(next) = self.limits.unrecalled.checked_sub(1) else { return false };
        let used = self.orders.len() as usize + self.orders.purchases() as usize;
        let has_space = used + STORED_KEYS_MAX < self.log.settings().records_max as usize;
        !self.log.is_paused() && (has_space || self.product_to_recall(next).is_none())
    }

    /// The product of the row in this slot, if the pass must count its buyer.
    fn product_to_recall(&self, slot: u32) -> Option<u32> {
        let product = self.orders.get(slot).product;
        let is_uncounted = !self.orders.portion(slot).counts_towards_limits();
        (is_uncounted && self.stock.get(product).awaits_limit()).then_some(product)
    }

    /// The products among these whose new limit must wait for a pass.
    fn products_for_pass(&self, slots: &[u32]) -> Vec<u32> {
        let is_small = self.orders.rows().len() <= RECALLED_ROWS_PER_ENTRY;
        if is_small || self.log.is_paused() || !self.log.rules().recalls_in_steps {
            return Vec::new();
        }
        let live =
            slots.iter().map(|slot| (*slot, self.stock.get(*slot))).filter(|(_, it)| !it.retired);
        let is_stray = |it: &LedgerProduct| it.has_buyers() && !it.is_sale_limited;
        let has_many = live.clone().filter(|(_, it)| is_stray(it)).count() > STRAYS_MAX;
        let waiting = live.filter(|(_, it)| it.has_forgotten_buyers || (has_many && is_stray(it)));
        waiting.map(|(slot, _)| slot).collect()
    }
}

impl Offering<'_> {
    pub(crate) fn load_recall(
        &mut self,
        section: &ArchivedRowSection<'_, u32>,
    ) -> Result<(), ImageError> {
        check_section_position(self.log.index(), 0, section.index.into(), section.first.into())?;
        let unrecalled = section.rows.first().map_or(0, |rows| rows.to_native());
        if section.rows.len() != 1 || !(1..=self.orders.rows().len()).contains(&unrecalled) {
            return Err(ImageError::Damaged("the position of its count of buyers is invalid"));
        }
        self.limits.unrecalled = unrecalled;
        Ok(())
    }

    pub(crate) fn set_awaits_limit(&mut self, slots: &[u32], awaits: bool) {
        for slot in slots.iter().copied() {
            let product = self.stock.get(slot);
            let sale = product.sale;
            if product.awaits_limit() != awaits && !product.retired {
                self.stock.get_mut(slot).set_awaits_limit(awaits);
                self.assign_sale(slot, sale);
            }
        }
    }
}

impl Orders {
    /// Whether a limit would miss buyers of this product, whom no purchase record names.
    pub(crate) fn has_lost_buyers(&self, product: &LedgerProduct) -> bool {
        product.has_forgotten_buyers
            && (product.has_forgotten_orders() || !self.answers_for_folded_orders())
    }
}
