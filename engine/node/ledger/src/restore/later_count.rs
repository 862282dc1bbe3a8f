//! A count that is newer than what a takeover repeats. An operator may count before the catch-up,
//! and one record may have a count of which another has the paid orders.
//!
//! Such a count has already found or missed the units. So the takeover stores the order or the
//! change with its id, and leaves the unsold units of the product as they are.

use sluice_protocol::ReservationState;
use sluice_protocol::limits::STOCK_MAX;
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::stock::CountItem;

use crate::outcome::{Decision, Outcome};
use crate::records::row::{IdPayload, IdUse, OutcomeRecord};
use crate::{Shelf, Warehouse};

/// The sequences of a restored ledger continue at the microseconds of its restore.
const SEQUENCES_PER_MS: u64 = 1000;

impl Warehouse<'_, '_> {
    /// Gives a product the unsold units from [`crate::Shelf::counted_units`] again.
    pub(super) fn keep_counted_units(&mut self, slot: u32, unsold: u64) {
        let product = self.stock.get_mut(slot);
        let is_too_much = unsold.max(product.held()) + product.sold() > STOCK_MAX;
        if product.is_unlimited() || product.retired || is_too_much {
            return;
        }
        let change = unsold.saturating_sub(product.held()) as i64 - product.free() as i64;
        product.change_stock(change);
        product.extras.get_or_insert_default().shortfall = product.held().saturating_sub(unsold);
        if change != 0 {
            self.entry.effects.on_available_change(product.id.into(), change);
        }
        self.log.take_added_units(slot);
        self.holds().balance(slot);
    }

    /// Stores only the id of a count that a later one has replaced.
    pub(super) fn remember_count(&mut self, slot: u32, count: &CountItem) -> Decision {
        let id = count.id().0;
        let product = count.product().0;
        let quantity = count.units();
        let payload =
            IdPayload { kind: IdUse::Count, id, product, user: count.taken_ms(), quantity };
        self.find_for_stock_change(&payload)?;
        self.book().check_new_record(id)?;
        let state = ReservationState::Applied;
        let sequence = self.log.sequence() + 1;
        let record = OutcomeRecord::new(&payload, state, slot, sequence, self.log.at_ms());
        let record_slot = self.holds().insert_record(record);
        self.orders.push_ended(record_slot);
        self.entry.effects.on_known_id(count.id(), true);
        Ok(Outcome::Done { sequence })
    }
}

impl Shelf<'_> {
    /// Whether the product in this slot was counted after this time.
    pub(super) fn is_counted_after(&self, slot: u32, time_ms: u64) -> bool {
        let extras = self.stock.get(slot).extras.as_ref();
        self.log.rules().repeats_changes && extras.is_some_and(|it| it.counted_ms > time_ms)
    }

    /// The slot and the unsold units of each product of this run that was counted after it.
    pub(super) fn counted_units(&self, run: &[TakeOverItem]) -> Vec<(u32, u64)> {
        let restore = self.log.restore();
        let products = &self.stock;
        let time_ms = match run[0].is_listed() {
            // Such an order has no time, but it is older than the restore.
            true => restore.missing_from_ms.max(restore.gap_end() / SEQUENCES_PER_MS),
            false => run[0].time_ms(),
        };
        let mut counted = Vec::new();
        for slot in run.iter().filter_map(|item| products.find(item.product().0)) {
            let sources = products.get(slot).components().iter().map(|(source, _)| *source);
            for slot in sources.chain([slot]).filter(|it| self.is_counted_after(*it, time_ms)) {
                let product = products.get(slot);
                counted.push((slot, product.free() + product.held() - product.shortfall()));
            }
        }
        counted
    }
}
