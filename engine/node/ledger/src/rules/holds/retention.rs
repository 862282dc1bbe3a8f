//! Frees the records that are no longer needed, so that memory does not grow with past sales.
//!
//! - A cancelled, expired or refused reservation, a tombstone and a count are forgotten after the
//!   retention time. The oldest refusal is evicted earlier if there are too many, unless pinned.
//! - A confirmed reservation is *folded* into the sums of its product after the retention time, if
//!   no consumer group needs its events. If the product or its sale has a per-user limit, the units
//!   of the reservation are added to the user's *buyer total*. A folded record remains for the
//!   return period: see `folded_orders`.
//! - Buyer totals, restocks, write-offs and returns stay until their product is retired.
//! - An ended hold goes round again while a slow payment of its cart may need it.
//! - The row of a cart also stays for an order whose payment has failed.
//! - A refund, and the return of a purchase, end at a time of their own.
//! - The row of a cart lasts as long as its last order, which frees it, and at least for the
//!   retention time after its last request. A row that is *alone* is among the ended records.
//!
//! During a grace period, no record reaches the end of its retention time, because clients retry
//! their requests after an outage and must still get the stored outcomes.

use sluice_protocol::basket::REASON_CHANGED;
use sluice_protocol::limits::{RECORDS_MAX, RETENTION_MS_MAX};
use sluice_protocol::payment::{PaymentText, RefundHead};
use sluice_protocol::text::TextFields;
use sluice_protocol::{RefusedField, ReservationId, ReservationState};

use super::Holds;
use crate::containers::PREFETCH_BATCH;
use crate::state::records::{CartOrderId, CartRow, Ending, ListHeads, OutcomeRecord, RecordList};
use crate::views::purchase::Purchase;
use crate::vocabulary::command::{ArchivedRaiseLimitsCommand, CartPlace};
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_range, ensure};
use crate::vocabulary::settings::{FORGOTTEN_PER_ENTRY_MAX, LedgerSettings};

impl Holds<'_, '_> {
    /// Frees the records that are due, up to a fixed number from each list.
    pub(crate) fn forget_old_outcomes(&mut self, last_unneeded: u64) {
        self.forget_due(|lists| lists.ended, u64::MAX);
        self.forget_due(|lists| lists.refused, u64::MAX);
        self.forget_due(|lists| lists.confirmed, last_unneeded);
        let retired_totals = self.orders.list_heads().retired_totals.len as usize;
        for number in 0..FORGOTTEN_PER_ENTRY_MAX.min(retired_totals) {
            let first = self.orders.list_heads().retired_totals.head;
            if number % PREFETCH_BATCH == 0 {
                self.limit_check().prefetch_freed(first);
            }
            self.orders.delist(first);
            let total = self.orders.free(first);
            self.release_user_units(total.user, total.product, total.user_units());
        }
        self.forget_ended_periods();
        self.forget_old_folded_orders();
        self.forget_due_endings();
    }

    /// Stores a refusal. Evicts the oldest one if there are too many.
    pub(crate) fn insert_refusal(&mut self, refusal: OutcomeRecord, texts: &TextFields<'_>) {
        if self.orders.list_heads().refused.len >= self.log.settings().refusals_max() {
            let oldest = self.orders.list_heads().refused.head;
            let id = self.orders.evict(oldest, self.stored_id_time_ms(self.orders.get(oldest)));
            self.entry.effects.on_known_id(ReservationId(id), false);
        }
        let slot = self.insert_record(refusal, texts);
        self.orders.push_refused(slot);
        self.entry.effects.on_known_id(ReservationId(refusal.id), true);
    }

    pub(crate) fn raise_limits(&mut self, command: &ArchivedRaiseLimitsCommand) -> Decision {
        let current = self.log.settings();
        let records_max = command.records_max.to_native();
        let retention_ms = command.retention_ms.to_native();
        for (field, value, low, high) in [
            (RefusedField::RecordsMax, records_max, current.records_max.into(), RECORDS_MAX.into()),
            (RefusedField::RetentionMs, retention_ms, current.retention_ms, RETENTION_MS_MAX),
        ] {
            if value != 0 {
                check_range(field, value, low, high)?;
            }
        }
        let records_max = current.records_max.max(records_max as u32);
        let retention_ms = current.retention_ms.max(retention_ms);
        self.log.adopt_settings(LedgerSettings { records_max, retention_ms });
        Ok(Outcome::LimitsRaised { records: self.orders.len(), records_max, retention_ms })
    }

    /// Folds the confirmed portion in this slot at once. Counts rely on the order of the folding,
    /// so all earlier paid orders are folded too.
    pub(crate) fn fold_sold_through(&mut self, last: u32) {
        let mut folding_into = None;
        loop {
            let first = self.orders.list_heads().confirmed.head;
            self.forget_record(first, &mut folding_into);
            if first == last {
                break;
            }
        }
    }

    /// Forgets the due records at the start of a list, or folds them.
    fn forget_due(&mut self, list: impl Fn(&ListHeads) -> RecordList, last_sequence: u64) {
        let mut folding_into = None;
        for number in 0.. {
            let remaining = list(self.orders.list_heads());
            if !self.book().is_first_due(remaining, last_sequence) {
                break;
            }
            let is_portion = self.orders.get(remaining.head).is_portion();
            // Portion 1 decides for the other portions of an order. Replaced ones may lack it.
            let must_follow = || {
                let is_replaced = self.orders.get(remaining.head).reason() == REASON_CHANGED;
                is_portion && !is_replaced && self.orders.link_of(remaining.head).line() > 1
            };
            if number >= FORGOTTEN_PER_ENTRY_MAX && !must_follow() {
                break;
            }

            if number % PREFETCH_BATCH == 0 {
                self.limit_check().prefetch_freed(remaining.head);
            }
            match self.orders.kept_version(remaining.head) {
                Some((first, slow)) if slow.kept_until_ms > self.log.cutoff_ms() => {
                    self.orders.queue_again(first, self.log.now_ms());
                }
                _ => self.forget_record(remaining.head, &mut folding_into),
            }
        }
    }

    /// Forgets or folds a record that is the first of its list.
    pub(super) fn forget_record(&mut self, slot: u32, folding_into: &mut Option<u32>) {
        if self.orders.get(slot).is_cart() && self.keep_for_failed_payment(slot) {
            return;
        }
        self.orders.delist(slot);
        let record = *self.orders.get(slot);
        if record.is_cart() {
            self.orders.free(slot);
            return;
        }
        if record.has_state(ReservationState::Confirmed) {
            return self.fold_sold(slot, &record, folding_into);
        }
        if record.has_state(ReservationState::Applied) {
            self.orders.hide_effect(record.id, record.time_ms);
        }
        let cart_order = self.orders.order(slot).cart_place();
        if record.is_portion() {
            self.forget_anchor(slot);
        }
        self.report_forgotten(&record);
        self.orders.free(slot);
        self.release_cart(cart_order, None);
    }

    /// From format 4 on, the folded order takes the row of its reservation. So its ids never leave
    /// the id table, and it keeps its position in lookups.
    fn fold_sold(&mut self, slot: u32, paid: &OutcomeRecord, folding_into: &mut Option<u32>) {
        let folded = self.folding_of(slot, folding_into);
        let keeps_row = folded.is_some() && self.orders.answers_for_folded_orders();
        let link = self.orders.link_of(slot);
        let order = link.order().0;
        let cart_order = if keeps_row { None } else { self.orders.order(slot).cart_place() };
        let keys = self.orders.keys_of(slot).to_vec();
        if keeps_row && link.line() == 1 && paid.id != order {
            self.orders.add_to_index(order, slot);
        }
        if paid.is_portion() {
            self.forget_anchor(slot);
        }
        self.report_forgotten(paid);
        if !keeps_row {
            self.orders.doubt_cart_of(slot);
            self.orders.free(slot);
        }
        self.fold(paid);
        self.keep_key_units(&keys, paid.product, paid.sold_units().into());
        match folded {
            Some(folded) => self.keep_folded(folded, keeps_row.then_some(slot)),
            None => {
                self.orders.forget_sold(order, paid.time_ms);
                self.orders.forget_sold(paid.id, paid.time_ms);
                self.release_cart(cart_order, Some(paid.time_ms));
            }
        }
    }

    /// Call it before the record is freed, so that other threads see the id or the new horizon.
    #[inline]
    fn report_forgotten(&mut self, record: &OutcomeRecord) {
        self.orders.note_forgotten(record, self.stored_id_time_ms(record));
        self.entry.effects.on_id_horizon(self.orders.horizon().timed_ms);
        self.entry.effects.on_known_id(ReservationId(record.id), false);
    }

    /// The time in the id of a record that leaves the ledger. An id that was too far ahead for its
    /// record was accepted as an id without a time. It stays one, whatever the format of this entry
    /// is: its time would move the horizon beyond the ids of all other clients.
    #[inline]
    fn stored_id_time_ms(&self, record: &OutcomeRecord) -> Option<u64> {
        let latest_ms = record.time_ms.saturating_add(self.log.settings().id_lead_ms_max());
        self.book().id_time_ms(record.id).filter(|created_ms| *created_ms <= latest_ms)
    }

    /// Adds a confirmed reservation to the sums of its product.
    fn fold(&mut self, paid: &OutcomeRecord) {
        let product = self.stock.fold(paid, self.log.rules().dated_folding);
        if !product.keeps_buyers() {
            product.set_forgotten_buyers(true);
            return self.release_user_units(paid.user, paid.product, paid.user_units());
        }
        let units = paid.sold_units().into();
        self.change_buyer_total(paid.product, paid.user, units, 0);
    }

    /// Forgets the anchor of a portion that is about to be forgotten, if it has one.
    pub(crate) fn forget_anchor(&mut self, portion: u32) {
        if let Some(slot) = self.orders.anchor_of(portion) {
            let mut anchor = *self.orders.get(slot);
            anchor.time_ms = anchor.time_ms.max(self.orders.get(portion).time_ms);
            self.report_forgotten(&anchor);
            self.orders.free(slot);
        }
    }

    /// Call it after the record with this place in a cart was freed. `sold_ms` is the time of its
    /// payment, if it was paid.
    pub(crate) fn release_cart(&mut self, place: Option<CartPlace<String>>, sold_ms: Option<u64>) {
        let Some(CartPlace { cart, number }) = place else { return };
        let name = cart.as_str();
        if number == u16::MAX
            || !self.orders.lasting_rules().carts
            || self.orders.knows_order(name, number)
        {
            return;
        }
        let key = CartOrderId::new(name, 1).id;
        let slot = self.orders.open_cart_row(key);
        let stored = slot.map(|slot| CartRow::from(self.orders.get(slot)));
        if stored.is_some_and(|row| row.number > number) {
            return;
        }
        if let Some(sold_ms) = sold_ms.filter(|_| stored.is_some()) {
            self.orders.hide_effect(key, sold_ms);
        }
        let next = CartRow { key, number: number + 1, ..stored.unwrap_or_default() };
        // A client or a catch-up has made the next order. A search must not end at the gap.
        if self.orders.knows_order(name, next.number) {
            if slot.is_some() || self.book().has_capacity() {
                self.orders
                    .store_cart(slot, CartRow { is_emptied: false, is_alone: false, ..next });
            }
            return;
        }
        let Some((slot, row)) = slot.zip(stored) else { return };
        if row.is_alone || row.number < number {
            return;
        }
        if row.changed_ms.saturating_add(self.log.settings().retention_ms) > self.log.cutoff_ms() {
            self.orders.store_cart(
                Some(slot),
                CartRow { is_alone: true, changed_ms: self.log.now_ms(), ..next },
            );
        } else if !self.keep_for_failed_payment(slot) {
            self.orders.free(slot);
        }
    }

    /// Gives a row that would end to the last order whose payment has failed, because only the row
    /// finds this order. Returns whether there is one.
    fn keep_for_failed_payment(&mut self, slot: u32) -> bool {
        let row = CartRow::from(self.orders.get(slot));
        let Ok(cart) = self.orders.named_cart(row.key, &[]) else { return false };
        let Some(number) = Purchase::of(&self.book(), &cart).last_failed_number() else {
            return false;
        };
        let row = CartRow { number, is_emptied: false, is_alone: false, ..row };
        self.orders.store_cart(Some(slot), row);
        true
    }

    /// Makes an order that was taken over the last one of its cart, unless that one is newer. A
    /// search might not reach it: no record has the refused ids before it, and the lost cluster may
    /// have forgotten the cart and begun with 1 again. The cart had the order at `held_ms`.
    pub(crate) fn point_cart_at(&mut self, place: CartPlace<&str>, sequence: u64, held_ms: u64) {
        let CartPlace { cart: name, number } = place;
        if number == u16::MAX
            || !self.orders.lasting_rules().carts
            || !self.orders.knows_order(name, number)
        {
            return;
        }
        let key = CartOrderId::new(name, 1).id;
        let slot = self.orders.open_cart_row(key);
        let stored = slot.map(|slot| CartRow::from(self.orders.get(slot)));
        let row = stored.unwrap_or(CartRow { key, number: 1, ..CartRow::default() });
        if row.number != number
            && let Some(last) = self.orders.find_cart_order(name, row.number)
        {
            let last = self.orders.order(self.orders.head_of(last));
            if last.outranks(sequence) {
                return;
            }
            if last.head.is_paid() {
                self.orders.hide_effect(key, last.head.row.time_ms);
            }
        }
        if slot.is_some() || self.book().has_capacity() {
            let row = CartRow { number, changed_ms: row.changed_ms.max(held_ms), ..row };
            self.orders.store_cart(slot, CartRow { is_emptied: false, is_alone: false, ..row });
        }
    }

    /// Stores the refund of a payment that has none. `sequence` is that of its event.
    pub(crate) fn store_refund(
        &mut self,
        refund: &RefundHead,
        id: &[u8],
        sequence: u64,
    ) -> Result<(), Refusal> {
        if self.orders.endings().refunds() >= self.log.settings().records_max.div_ceil(4) {
            self.evict_refund();
        }
        ensure(self.book().has_capacity(), Refusal::Full)?;
        let payment = PaymentText { reference: refund.reference, id };
        let cause = refund.cause().expect("the definition was checked");
        let cart = self.orders.named_cart(refund.reference.cart().0, &[]).ok();
        let cart = cart.filter(|_| self.log.rules().refunds_keep_goods);
        let paid = cart.and_then(|it| Purchase::of(&self.book(), &it).paid_for(refund.reference));
        let slot = self.orders.insert_refund(payment, cause, paid, sequence, self.log.at_ms());
        let until_ms = match refund.until_ms() {
            0 => self.book().refund_end_ms(None),
            until_ms => until_ms,
        };
        self.orders.end_at(slot, until_ms);
        Ok(())
    }

    /// Forgets the refund that would end first.
    pub(super) fn evict_refund(&mut self) {
        if let Some(Ending { slot, until_ms }) = self.orders.endings().first_refund() {
            self.orders.note_forgotten_early(until_ms);
            self.forget_refund(slot);
        }
    }

    fn forget_refund(&mut self, slot: u32) {
        let refund = self.orders.free(slot);
        self.orders.hide_effect(refund.id, refund.time_ms);
    }

    /// Frees a limited number of the refunds and returns whose time has come.
    pub(super) fn forget_due_endings(&mut self) {
        for _ in 0..FORGOTTEN_PER_ENTRY_MAX {
            let Some(due) = self.orders.endings().first_due(self.log.cutoff_ms()) else { break };
            if self.orders.get(due.slot).is_refund() {
                self.forget_refund(due.slot);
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
        if !product.is_retired() {
            // A count from before the return would lack its units.
            product.forget_changes_until(record.time_ms);
            self.orders.remove_from(&mut product.stock_changes, slot);
            self.orders.push_ended(slot);
        }
        self.forget_record(slot, &mut None);
    }
}
