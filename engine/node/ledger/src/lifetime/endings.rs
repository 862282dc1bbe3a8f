//! How long the ledger remembers refunds, and the returns of purchases.

use sluice_protocol::limits::HOLD_AGE_MS_MAX;
use sluice_protocol::payment::{PaymentText, RefundHead};
use sluice_protocol::returns::RETURN_PERIOD_MS_DEFAULT;

use crate::outcome::{Refusal, ensure};
use crate::records::ending_index::Ending;
use crate::settings::FORGOTTEN_PER_ENTRY_MAX;
use crate::{Filing, Holds, OrderBook};

impl OrderBook<'_> {
    /// The end of a new refund for the goods of this head, or for unknown goods. It outlasts the
    /// time in which its reference can sell, even with a slow payment.
    pub(crate) fn refund_end_ms(&self, goods: Option<u32>) -> u64 {
        let period_ms = goods.map_or(RETURN_PERIOD_MS_DEFAULT, |head| self.return_period_ms(head));
        let selling_ms = 2 * self.log.settings().retention_ms + u64::from(HOLD_AGE_MS_MAX);
        self.log.now_ms().saturating_add(period_ms.max(selling_ms))
    }

    /// The end of a return of the sold order with this head.
    pub(crate) fn return_end_ms(&self, sold: u32) -> u64 {
        let period_end_ms =
            self.orders.get(sold).time_ms.saturating_add(self.return_period_ms(sold));
        period_end_ms.max(self.log.now_ms().saturating_add(self.log.settings().retention_ms))
    }

    fn return_period_ms(&self, head: u32) -> u64 {
        let ordered = self.orders.order(head).ordered_portions();
        ordered.map(|it| self.stock.get(it.row.product).returns().period_ms).max().unwrap_or(0)
    }
}

impl Filing<'_> {
    /// Stores the refund of a payment that has none. `sequence` is that of its event.
    pub(crate) fn store_refund(
        &mut self,
        refund: &RefundHead,
        id: &[u8],
        sequence: u64,
    ) -> Result<(), Refusal> {
        let endings = self.orders.endings();
        if endings.refunds() >= self.log.settings().records_max.div_ceil(4)
            && let Some(Ending { slot, until_ms }) = endings.first_refund()
        {
            self.orders.note_forgotten_early(until_ms);
            self.forget_refund(slot);
        }
        ensure(self.book().has_capacity(), Refusal::Full)?;
        let payment = PaymentText { reference: refund.reference, id };
        let cause = refund.cause().expect("the definition was checked");
        let slot = self.orders.insert_refund(payment, cause, sequence, self.log.at_ms());
        let until_ms = match refund.until_ms() {
            0 => self.book().refund_end_ms(None),
            until_ms => until_ms,
        };
        self.orders.end_at(slot, until_ms);
        Ok(())
    }

    fn forget_refund(&mut self, slot: u32) {
        let refund = self.orders.free(slot);
        self.orders.hide_effect(refund.id, refund.time_ms);
    }
}

impl Holds<'_, '_> {
    /// Frees a limited number of the refunds and returns whose time has come.
    pub(super) fn forget_due_endings(&mut self) {
        for _ in 0..FORGOTTEN_PER_ENTRY_MAX {
            let Some(due) = self.orders.endings().first_due(self.log.cutoff_ms()) else { break };
            if self.orders.get(due.slot).is_refund() {
                self.filing().forget_refund(due.slot);
            } else {
                self.end_return(due.slot);
            }
        }
    }

    /// Its order can last longer than expected, and a repeat would then take units back again.
    fn end_return(&mut self, slot: u32) {
        let order = self.orders.link_of(slot).order().0;
        let sold = self.orders.find_lasting(order, |it| it.has_taken_units());
        if let Some(sold) = sold.map(|it| self.orders.head_of(it))
            && self.orders.reference(sold) == self.orders.reference(slot)
        {
            return self.orders.end_at(slot, self.book().return_end_ms(sold));
        }
        let record = *self.orders.get(slot);
        // The folding of an older sale would allow counts from before the return again.
        let oldest = self.orders.list_heads().confirmed.first(self.orders.rows());
        if oldest.is_some_and(|paid| paid.time_ms < record.time_ms) {
            let later_ms = self.log.now_ms().saturating_add(self.log.settings().retention_ms);
            return self.orders.end_at(slot, later_ms);
        }
        let product = self.stock.get_mut_quietly(record.product);
        if !product.retired {
            // A count from before the return would lack its units.
            let extras = product.extras.get_or_insert_default();
            extras.unfolded_ms = extras.unfolded_ms.max(record.time_ms.saturating_add(1));
            self.orders.remove_from(&mut product.stock_changes, slot);
            self.orders.push_ended(slot);
        }
        self.forget_record(slot, &mut None);
    }
}
