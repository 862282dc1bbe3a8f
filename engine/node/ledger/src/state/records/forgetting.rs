//! Notes the ids that lose their records, in the horizon and in the filter of forgotten orders.

use super::forgotten::ForgottenOrders;
use super::row::OutcomeRecord;
use super::row::folded::FoldedPortion;
use super::table::Orders;
use crate::vocabulary::formats::{Formats, LastingRules};

impl Orders {
    /// Sets the filter of an image, or the empty one of the first entry that needs it.
    pub(crate) fn adopt_filter(&mut self, forgotten: Option<ForgottenOrders>) {
        self.forgotten = forgotten;
    }

    /// Notes a record whose retention time has passed. `created_ms` is the time in its id.
    #[inline]
    pub(crate) fn note_forgotten(&mut self, record: &OutcomeRecord, created_ms: Option<u64>) {
        self.horizon.record_forgotten(record, created_ms);
        if record.has_taken_units() {
            self.supersede_folded(record.id);
        }
    }

    /// Frees a refusal before its time, and returns its id.
    pub(crate) fn evict(&mut self, slot: u32, created_ms: Option<u64>) -> u128 {
        self.horizon.record_evicted(self.rows.get(slot), created_ms);
        self.delist(slot);
        self.free(slot).id
    }

    /// Notes that an order gives way before `end_ms`, the end of its return period.
    pub(crate) fn note_forgotten_early(&mut self, end_ms: u64) {
        if let Some(forgotten) = &mut self.forgotten {
            forgotten.early_until_ms = forgotten.early_until_ms.max(end_ms);
        }
    }

    /// Notes that a later reservation has had this id. Requests then no longer mean its
    /// folded orders.
    fn supersede_folded(&mut self, id: u128) {
        if self.forgotten.is_none() || self.folded_portions == 0 {
            return;
        }
        for first in self.find_folded_orders(id) {
            let row = self.get_mut(first);
            row.set_folded_portion(FoldedPortion { is_superseded: true, ..row.folded_portion() });
            self.hide_effect(id, self.get(first).time_ms);
        }
    }

    /// Notes that an id has changed stock or named a sold cart, and no longer leads to that record.
    pub(crate) fn hide_effect(&mut self, id: u128, time_ms: u64) {
        if let Some(forgotten) = &mut self.forgotten {
            forgotten.add_hidden(id, time_ms);
        }
    }

    /// Notes that an id was sold, and that no record says so any more.
    pub(crate) fn forget_sold(&mut self, id: u128, sold_ms: u64) {
        if let Some(forgotten) = &mut self.forgotten {
            forgotten.add(id, sold_ms);
        }
    }

    #[inline]
    pub(crate) fn lasting_rules(&self) -> LastingRules {
        LastingRules::of(if self.forgotten().is_some() { Formats::LASTING_ORDERS_FROM } else { 1 })
    }
}
