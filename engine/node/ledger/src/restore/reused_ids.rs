//! The lost cluster has folded a paid order, and the shop has then used its id again. A paused
//! ledger folds nothing by itself, so the takeover does it. Its rows must still count as known
//! afterwards.

use sluice_protocol::ReservationState::Confirmed;
use sluice_protocol::restore::TakeOverItem;

use crate::{Holds, OrderBook};

impl Holds<'_, '_> {
    /// Folds the paid order under the id of a row, if the row is at least a retention time newer.
    pub(super) fn fold_earlier_order(&mut self, row: &TakeOverItem) {
        let Some(slot) = self.orders.find(row.id().0) else { return };
        let head = self.orders.head_of(slot);
        let paid = self.orders.get(head);
        if self.orders.answers_for_folded_orders()
            && paid.has_state(Confirmed)
            && row.sequence() > paid.sequence.max(self.log.restore().last_known)
            && row.time_ms().saturating_sub(paid.time_ms) >= self.log.settings().retention_ms
        {
            let last = *self.orders.portions_of(head).last().expect("an order has a portion");
            self.fold_sold_through(last);
        }
    }
}

impl OrderBook<'_> {
    /// Whether a row belongs to a paid order that the takeover has folded, or is older than this
    /// paid order.
    pub(super) fn has_folded(&self, row: &TakeOverItem) -> bool {
        let Some(forgotten) = self.orders.forgotten() else { return false };
        if row.sequence() <= self.log.restore().last_known {
            return false;
        }
        let purchase = self.orders.newest_purchase(row.id().0);
        purchase.is_some_and(|slot| self.orders.get(slot).sequence >= row.sequence())
            || (row.time_ms() < forgotten.orders_ms && forgotten.may_contain(row.id().0))
    }
}
