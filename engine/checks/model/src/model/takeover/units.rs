//! The stock during a takeover.
//!
//! An order is a fact, so it gets its units even if the backup lacks them. These *added units*
//! leave the stock again as soon as a restock or an ended hold frees others. If the product was
//! ever counted, the missing units are a shortfall instead.

use std::collections::BTreeMap;

use sluice_protocol::event::EventKind;
use sluice_protocol::limits::STOCK_MAX;
use sluice_protocol::restore::TakeOverItem;

use crate::model::applier::ModelApplier;

/// A gap ends at the time of its restore, in microseconds.
const SEQUENCES_PER_MS: u64 = 1000;

impl ModelApplier<'_> {
    /// Writes free units off in the place of added ones.
    pub(in crate::model) fn replace_added_units(&mut self, id: u64) {
        let Some(added) = self.state.restore.added_units.get_mut(&id) else { return };
        let units = self.state.products[&id].free().min(*added);
        if units == 0 {
            return;
        }
        *added -= units;
        self.product_mut(id).stock -= units;
        self.record_event(EventKind::WrittenOff, id, (0, 0), (units, 0));
        self.fit_tiers(id);
    }

    /// Raises the stock until these units are free.
    pub(super) fn make_free(&mut self, id: u64, units: u64) {
        let product = self.product_mut(id);
        if product.terms.unlimited {
            return;
        }
        let missing = units.saturating_sub(product.free());
        product.stock += missing;
        if product.counted_ms > 0 {
            product.shortfall += missing;
        } else {
            *self.state.restore.added_units.entry(id).or_default() += missing;
        }
    }

    /// Applies the rules for free units after a row has moved some. This happens at the present
    /// time, and uses no sequence.
    pub(super) fn settle(&mut self, id: u64) {
        let (at, sequence) = (self.at, self.state.sequence);
        let last_sequence = self.state.products[&id].last_sequence;
        self.at.time_ms = self.state.now_ms;
        self.replace_added_units(id);
        self.pay_shortfall(id);
        self.fit_tiers(id);
        self.at = at;
        self.state.sequence = sequence;

        let product = self.product_mut(id);
        product.last_sequence = last_sequence;
        // Units that were missing are sold now, so they have existed.
        let sold = product.shortfall.saturating_sub(product.held);
        product.shortfall -= sold;
        *self.state.restore.added_units.entry(id).or_default() += sold;
    }

    /// A count covers all that has happened before its moment.
    pub(super) fn is_counted_after(&self, id: u64, time_ms: u64) -> bool {
        self.state.products.get(&id).is_some_and(|it| it.counted_ms > time_ms)
    }

    /// The unsold units of each product that a row concerns, and whose count covers the row.
    pub(super) fn units_counted_after(&self, row: &[TakeOverItem]) -> BTreeMap<u64, u64> {
        let (products, restore) = (&self.state.products, &self.state.restore);
        // A listed order has no time, but it is older than the restore.
        let time_ms = match row[0].is_listed() {
            true => restore.missing_from_ms.max(restore.gap_end() / SEQUENCES_PER_MS),
            false => row[0].time_ms(),
        };
        let ordered = row.iter().map(|item| item.product().0);
        let draws = ordered.clone().filter_map(|id| products.get(&id)).flat_map(|it| it.draws());
        let all = ordered.chain(draws.map(|(source, _)| source));
        let counted = all.filter(|id| self.is_counted_after(*id, time_ms));
        let limited = counted.filter(|id| !products[id].terms.unlimited);
        limited.map(|id| (id, products[&id].unsold())).collect()
    }

    /// Gives a product the unsold units again that it had before a row.
    pub(super) fn keep_count(&mut self, id: u64, unsold: u64) {
        let product = self.product_mut(id);
        let stock = product.sold + unsold.max(product.held);
        if product.retired || stock > STOCK_MAX {
            return;
        }
        product.stock = stock;
        product.shortfall = product.held.saturating_sub(unsold);
        self.state.restore.added_units.remove(&id);
        self.settle(id);
    }
}
