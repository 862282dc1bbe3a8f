//! Frees the records that are no longer needed, so that memory does not grow with past sales.
//!
//! - A cancelled, expired or refused reservation, a tombstone and a count are forgotten after the
//!   retention time. The oldest refusal is evicted earlier if there are too many, unless pinned.
//! - A confirmed reservation is *folded* into the sums of its product after the retention time, if
//!   no consumer group needs its events. If the product or its sale has a per-user limit, the units
//!   of the reservation are added to the user's *buyer total*. A purchase record remains for the
//!   return period: see `purchases`.
//! - Buyer totals, restocks, write-offs and returns stay until their product is retired. But see
//!   `endings` for the returns of purchases.
//!
//! During a grace period, no record reaches the end of its retention time, because clients retry
//! their requests after an outage and must still get the stored outcomes.
//!
//! Deliberately not here: the answers about forgotten ids (`id_horizon`).

use sluice_protocol::basket::REASON_CHANGED;
use sluice_protocol::limits::{RECORDS_MAX, RETENTION_MS_MAX};
use sluice_protocol::{RefusedField, ReservationId, ReservationState};

use crate::command::ArchivedRaiseLimitsCommand;
use crate::outcome::{Decision, Outcome, check_range};
use crate::records::list::RecordList;
use crate::records::row::OutcomeRecord;
use crate::records::table::ListHeads;
use crate::settings::{FORGOTTEN_PER_ENTRY_MAX, LedgerSettings};
use crate::tables::prefetch_batch::PREFETCH_BATCH;
use crate::{Holds, OrderBook};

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
        self.filing().forget_old_purchases();
        self.forget_due_endings();
    }

    /// Stores a refusal. Evicts the oldest one if there are too many.
    pub(crate) fn insert_refusal(&mut self, refusal: OutcomeRecord) {
        if self.orders.list_heads().refused.len >= self.log.settings().refusals_max() {
            let oldest = self.orders.list_heads().refused.head;
            let id = self.orders.evict(oldest, self.stored_id_time_ms(self.orders.get(oldest)));
            self.entry.effects.on_known_id(ReservationId(id), false);
        }
        let slot = self.insert_record(refusal);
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
            self.forget_record(remaining.head, &mut folding_into);
        }
    }

    /// Forgets or folds a record that is the first of its list.
    pub(super) fn forget_record(&mut self, slot: u32, folding_into: &mut Option<u32>) {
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
        self.filing().release_cart(cart_order, None);
    }

    /// From format 4 on, the purchase takes the row of its reservation. So its ids never leave the
    /// id table, and it keeps its position in lookups.
    fn fold_sold(&mut self, slot: u32, paid: &OutcomeRecord, folding_into: &mut Option<u32>) {
        let purchase = self.filing().purchase_of(slot, folding_into);
        let keeps_row = purchase.is_some() && self.orders.answers_for_folded_orders();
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
        match purchase {
            Some(purchase) => self.filing().keep_purchase(purchase, keeps_row.then_some(slot)),
            None => {
                self.orders.forget_sold(order, paid.time_ms);
                self.orders.forget_sold(paid.id, paid.time_ms);
                self.filing().release_cart(cart_order, Some(paid.time_ms));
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
            product.has_forgotten_buyers = true;
            return self.release_user_units(paid.user, paid.product, paid.user_units());
        }
        let units = paid.sold_units().into();
        self.filing().change_buyer_total(paid.product, paid.user, units, 0);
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
}

impl OrderBook<'_> {
    /// Whether the first record of the list can be freed: its retention time has passed, and the
    /// sequences of the events of all its portions are at most `last_sequence`.
    #[inline]
    pub(crate) fn is_first_due(&self, list: RecordList, last_sequence: u64) -> bool {
        list.first(self.orders.rows()).is_some_and(|record| {
            let age_ms = self.log.cutoff_ms().checked_sub(record.time_ms);
            let link = record.is_portion().then(|| self.orders.link_of(list.head));
            let later_portions = link.map_or(0, |link| u64::from(link.lines() - link.line()));
            age_ms >= Some(self.log.settings().retention_ms)
                && record.sequence + later_portions <= last_sequence
        })
    }
}
