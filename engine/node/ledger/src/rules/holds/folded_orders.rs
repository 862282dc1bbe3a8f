//! Folded records: what the ledger keeps of a folded order, for its return period.
//!
//! A folded record has one row for each portion of its order, with the user, the product, and the
//! units that were sold and have come back. Only the first row has texts. The rows share a table
//! with the outcomes, so the memory of a forgotten order can serve the next reservation.
//!
//! Format 3 keeps neither the text of the id, nor the note, nor the tiers.
//!
//! An order waits in the queue of the ordered product with the longest return period, and is
//! forgotten when this period has passed. A sale must not stop because of old orders. So if the
//! ledger needs the space, it forgets those early whose periods end first.

use sluice_protocol::Texts;
use sluice_protocol::text::TextFields;

use super::Holds;
use crate::state::records::{FoldedPortion, OutcomeRecord};
use crate::vocabulary::outcome::{Decision, Outcome};
use crate::vocabulary::settings::FORGOTTEN_PER_ENTRY_MAX;

/// The least memory that forgetting one portion of a folded record frees, in bytes.
pub const FOLDED_PORTION_BYTES: u64 = size_of::<OutcomeRecord>() as u64;

/// With its texts and its index, a refund needs at least the memory of this many portions.
const PORTIONS_PER_REFUND: u32 = 2;

/// A portion of a folded record, while its reservation is being folded.
pub(crate) struct FoldingPortion {
    /// Its number in the order.
    number: u16,
    row: OutcomeRecord,
    texts: Texts,
    queue: u32,
}

impl Holds<'_, '_> {
    /// Forgets this many portions early, and the rest of the last order. Surplus refunds go first.
    pub(crate) fn shed_folded_orders(&mut self, portions: u32) -> Decision {
        let mut portions = portions.min(FORGOTTEN_PER_ENTRY_MAX as u32);
        while portions > 0 && self.log.rules().sheds_refunds && self.orders.has_surplus_refunds() {
            self.evict_refund();
            portions = portions.saturating_sub(PORTIONS_PER_REFUND);
        }
        self.forget_folded_beyond(self.orders.folded_portions().saturating_sub(portions));
        Ok(Outcome::Done { sequence: 0 })
    }

    /// What remains of the confirmed portion in this slot. Call it for all portions of an order in
    /// turn, each before its row is freed. The first sets `folding_into` to the queue of the order,
    /// or to `None` if it leaves no record.
    pub(crate) fn folding_of(
        &mut self,
        slot: u32,
        folding_into: &mut Option<u32>,
    ) -> Option<FoldingPortion> {
        let paid = *self.orders.get(slot);
        let link = self.orders.link_of(slot);
        if link.line() == 1 {
            let keeps_records = self.log.rules().folded_records;
            let queue = self.book().queue_of_sold(slot);
            let has_time_left = self.book().period_end_ms(queue, &paid) > self.log.cutoff_ms();
            *folding_into = (keeps_records && has_time_left).then_some(queue);
        }
        let Some(queue) = *folding_into else {
            self.deadlines.folded_mut().note_forgotten();
            return None;
        };
        let portion = FoldedPortion {
            is_first: link.line() == 1,
            is_component: link.is_drawn(),
            is_in_total: self.stock.get(paid.product).keeps_buyers(),
            is_superseded: false,
            version: link.version().try_into().unwrap_or(0),
        };
        let stored =
            if portion.is_first { self.orders.texts().get(slot) } else { TextFields::NONE };
        let mut texts = TextFields { user: stored.user, keys: stored.keys, ..TextFields::NONE };
        let extras = self.orders.extras_of_sold(slot, link.version());
        if self.orders.answers_for_folded_orders() {
            texts.id = if portion.is_first { self.orders.order_name(slot) } else { &[] };
            texts.note = stored.note;
            let has_notes = self.orders.paying_mark(slot).is_some();
            texts.payment = if has_notes { stored.payment } else { stored.for_clients().payment };
            texts.round = self.orders.texts().get(slot).round;
            texts.order = extras.as_text();
        }
        let row = paid.to_folded(link.order().0, portion);
        Some(FoldingPortion { number: link.line(), row, texts: texts.into(), queue })
    }

    /// Stores a portion whose reservation has just been folded. It takes over `own_slot` with its
    /// entries in the id table, unless an older format has freed this row.
    pub(crate) fn keep_folded(&mut self, folded: FoldingPortion, own_slot: Option<u32>) {
        let FoldingPortion { number, row, texts, queue } = folded;
        let slot = own_slot.unwrap_or_else(|| self.orders.insert(row));
        self.orders.store_folded(slot, row, texts.fields());
        self.append_to_queue(queue, slot);
        if own_slot.is_none() {
            self.orders.folded_ids(slot, number).for_each(|id| self.orders.add_to_index(id, slot));
            self.orders.list_folded(slot);
        }
        let sums = self.stock.get_mut_quietly(row.product).returns_mut();
        sums.recorded_units += u64::from(row.quantity);
        sums.recorded_sold += u64::from(row.folded_sold_units());
        if row.folded_portion().is_in_total {
            self.change_buyer_total(row.product, row.user, 0, row.folded_sold_units());
        }
    }

    /// Takes units out of the sold ones of a portion. Its buyer total still has them.
    pub(crate) fn take_from_folded(&mut self, slot: u32, units: u32) {
        let row = *self.orders.get(slot);
        self.orders.add_returned(slot, units);
        self.stock.get_mut_quietly(row.product).returns_mut().recorded_sold -= u64::from(units);
        // The totals of a retired product are being freed.
        if row.folded_portion().is_in_total && !self.stock.get(row.product).is_retired() {
            let key = OutcomeRecord::buyer_total(row.product, row.user).id;
            if let Some(total) = self.orders.find_key(key, true) {
                let total = self.orders.total_mut(total);
                total.quantity = total.quantity.saturating_sub(units);
            }
        }
    }

    /// Forgets a limited number of folded orders whose period has passed, and then all that exceed
    /// the space which `records_max` leaves. These are at most as many as the entry has added
    /// records.
    pub(crate) fn forget_old_folded_orders(&mut self) {
        let mut portions = 0;
        while portions < FORGOTTEN_PER_ENTRY_MAX && self.book().has_due_folded_orders() {
            portions += self.end_first_period();
        }
        self.forget_folded_beyond(
            self.log.settings().records_max.saturating_sub(self.orders.len()),
        );
    }

    /// Forgets the order whose period has ended first, unless another of its products has got a
    /// longer period since. Returns the number of its portions.
    fn end_first_period(&mut self) -> usize {
        let portions = self.take_first_order();
        let rows = portions.iter().map(|slot| self.orders.get(*slot));
        let ordered =
            rows.filter(|row| row.folded_portion().is_first || !row.folded_portion().is_component);
        let queue = self.book().with_longest_period(ordered.map(|row| row.product));
        if self.book().period_end_ms(queue, self.orders.get(portions[0])) > self.log.cutoff_ms() {
            portions.iter().for_each(|slot| self.append_to_queue(queue, *slot));
        } else {
            self.forget_order(&portions);
        }
        portions.len()
    }

    fn forget_folded_beyond(&mut self, portions_max: u32) {
        while self.orders.folded_portions() > portions_max {
            if let Some((end_ms, _)) = self.deadlines.folded().first_end() {
                self.orders.note_forgotten_early(end_ms);
            }
            let portions = self.take_first_order();
            self.forget_order(&portions);
            self.deadlines.folded_mut().count_forgotten_early(portions.len());
        }
    }

    /// Removes the order whose period ends first from its queue, and returns its portions.
    fn take_first_order(&mut self) -> Vec<u32> {
        let (_, queue) = self.deadlines.folded().first_end().expect("there is a folded order");
        let portions = self.orders.portions_of(self.stock.get(queue).returns().queue.head);
        self.change_queue(queue, |filing| {
            let list = &mut filing.stock.get_mut_quietly(queue).returns_mut().queue;
            portions.iter().for_each(|slot| filing.orders.remove_from(list, *slot));
        });
        portions
    }

    /// Frees all portions of an order that is in no queue.
    fn forget_order(&mut self, portions: &[u32]) {
        let cart_order = self.orders.order(portions[0]).cart_place();
        let sold_ms = self.orders.get(portions[0]).time_ms;
        self.orders.doubt_cart_of(portions[0]);
        for (slot, number) in portions.iter().copied().zip(1..=u16::MAX) {
            for id in self.orders.folded_ids(slot, number) {
                self.orders.forget_sold(id, sold_ms);
                self.orders.remove_from_index(id, slot);
            }
            self.forget_folded(slot);
        }
        self.release_cart(cart_order, Some(sold_ms));
    }

    /// Frees a portion that is in no queue. From now on, its units can only come back unverified.
    fn forget_folded(&mut self, slot: u32) {
        self.take_from_folded(slot, self.orders.get(slot).folded_sold_units());
        let row = self.orders.free(slot);
        self.stock.get_mut_quietly(row.product).returns_mut().recorded_units -=
            u64::from(row.quantity);
        self.deadlines.folded_mut().note_forgotten();
    }

    fn append_to_queue(&mut self, queue: u32, slot: u32) {
        let list = &mut self.stock.get_mut_quietly(queue).returns_mut().queue;
        self.orders.push_to(list, slot);
        if list.len == 1 {
            let end = self.book().queue_end(queue);
            self.deadlines.folded_mut().add_end(end);
        }
    }

    /// Changes the first order or the period of a queue.
    pub(crate) fn change_queue(&mut self, queue: u32, change: impl FnOnce(&mut Self)) {
        if let Some(end) = self.book().queue_end(queue) {
            self.deadlines.folded_mut().remove_end(end);
        }
        change(self);
        let end = self.book().queue_end(queue);
        self.deadlines.folded_mut().add_end(end);
    }
}
