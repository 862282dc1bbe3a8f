//! The units of each user: of a product, of a sale with a limit, and in buyer totals.
//!
//! Deliberately not here: the tables (`unit_counts`, `sale_sums`).

use sluice_protocol::UserId;
use sluice_protocol::sale::SaleName;

use crate::limits::sale_sums::sum_key;
use crate::records::row::OutcomeRecord;
use crate::{Filing, Holds, Offering, Sales};

impl Holds<'_, '_> {
    /// Returns `false`, and changes nothing, if the user would have too many units to count.
    #[inline(always)]
    pub(crate) fn add_user_units(&mut self, user: u64, product_slot: u32, units: u64) -> bool {
        let Ok(is_first) = self.limits.unit_counts.add(user, product_slot, units) else {
            return false;
        };
        let product = self.stock.get(product_slot);
        if is_first {
            self.entry.effects.on_buyer(product.id.into(), UserId(user), true);
        }
        if product.is_summed() {
            self.limits.add_to_sum(user, product_slot, product, units);
        }
        true
    }

    #[inline]
    pub(crate) fn release_user_units(&mut self, user: u64, product_slot: u32, units: u64) {
        if units == 0 {
            return;
        }
        let product = self.stock.get(product_slot);
        if self.limits.unit_counts.release(user, product_slot, units) {
            self.entry.effects.on_buyer(product.id.into(), UserId(user), false);
        }
        if product.is_summed() {
            self.limits.take_from_sum(user, product_slot, product, units);
        }
    }
}

impl Offering<'_> {
    /// Puts a product into a sale, or applies a new limit, new components, new tiers or its
    /// retirement.
    pub(crate) fn assign_sale(&mut self, slot: u32, sale: u64) {
        let product = self.stock.get(slot);
        let earlier = product.sale;
        let is_source = product.bundle_count() > 0;
        self.assign_product(slot, sale, !product.has_buyers());
        if is_source && earlier != sale {
            self.reassign_bundles(earlier, slot);
            self.reassign_bundles(sale, slot);
        }
    }

    /// Builds the indexes and the sums of the sales of a loaded image.
    pub(crate) fn load_sale_sums(&mut self) {
        for slot in 0..self.stock.len() {
            self.assign_product(slot, self.stock.get(slot).sale, true);
        }
        self.build_sale_sums();
    }

    /// Updates the bundles of a sale whose component has joined or left it.
    fn reassign_bundles(&mut self, sale: u64, source: u32) {
        if !self.sales.has_sums(sale) {
            return;
        }
        for slot in self.sales.index(sale).bundles_with(source).collect::<Vec<_>>() {
            self.assign_sale(slot, sale);
        }
    }

    /// `is_unsummed` says that no sum has units of the product, so that none must move.
    fn assign_product(&mut self, slot: u32, sale: u64, is_unsummed: bool) {
        let product = self.stock.get(slot);
        let is_limited = self.sales.has_sums(sale);
        let mut sources = product.components().iter();
        let has_component_in_sale = sources.any(|(source, _)| self.stock.get(*source).sale == sale);
        self.sales.index_product(product, slot, sale);
        self.stock.mark_changed(slot);
        self.change_summed(slot, |product| {
            product.sale = sale;
            product.is_sale_limited = is_limited && !product.retired;
            product.counts_by_components = product.is_sale_limited && has_component_in_sale;
            product.needs_sum =
                (product.is_sale_limited || product.awaits_limit()) && !has_component_in_sale;
            if is_unsummed {
                let key = sum_key(product.limiting_sale());
                product.summed_sale = key;
                product.next_summed_sale = key;
            }
        });
    }
}

impl Filing<'_> {
    /// Adds units to a buyer total, and marks `returned` of its units as having come back.
    pub(crate) fn change_buyer_total(
        &mut self,
        product: u32,
        user: u64,
        units: i64,
        returned: u32,
    ) {
        if (units, returned) == (0, 0) {
            return;
        }
        let totals = &mut self.stock.get_mut_quietly(product).buyer_totals;
        let records = &mut self.orders;
        let mut empty = OutcomeRecord::buyer_total(product, user);
        let slot = records.find_key(empty.id, true).unwrap_or_else(|| {
            // The last total tells an import when the newest one has started.
            if self.log.rules().dated_totals && totals.len > 0 {
                empty.set_imported(0, records.get(totals.tail).time_ms);
            }
            let slot = records.insert(empty);
            records.push_to(totals, slot);
            slot
        });
        let total = records.total_mut(slot);
        total.sequence = total.sequence.checked_add_signed(units).expect("the total has the units");
        total.quantity = total.quantity.saturating_add(returned);
        if total.sequence == 0 {
            records.remove_from(totals, slot);
            records.free(slot);
        }
    }
}

impl Sales {
    /// The limit for each user of the sale with this name. 0 = none.
    pub(crate) fn limit_of_sale(&self, name: SaleName) -> u32 {
        self.by_name(name).map_or(0, |sale| sale.per_user_limit())
    }

    pub(crate) fn sale_limit(&self, sale: u64) -> u32 {
        self.get(sale).map_or(0, |sale| sale.per_user_limit())
    }

    /// Whether the ledger needs the units of each user and each key in a sale.
    fn has_sums(&self, sale: u64) -> bool {
        self.sale_limit(sale) != 0 || !self.key_limits(sale).is_empty()
    }
}
