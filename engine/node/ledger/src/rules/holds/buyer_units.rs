//! The units of each user and each key. Those of holds and paid orders follow from their records.
//! Those of folded orders are in *buyer totals*, and in *key totals* with ids of their own.
//!
//! Folding must never lack space. So each key of a reservation counts as one record from the start.
//! The total of a period is freed at its end, so a daily limit needs no more memory each day.
//!
//! Forgetting a buyer takes all units from the keys. If a limit keeps its count, they are added
//! again to key totals, which name no user and no order. Each addition has an event, so a takeover
//! repeats it without the keys.

use std::collections::BTreeMap;

use sluice_protocol::definition::{Definition, KeptCount};
use sluice_protocol::text::{BuyerKey, STORED_KEYS_MAX, TextFields};
use sluice_protocol::{ReservationState, Texts, UserId};

use super::Holds;
use crate::state::records::OutcomeRecord;
use crate::views::limit_check::keeps_count_of;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::outcome::Refusal;
use crate::vocabulary::settings::FORGOTTEN_PER_ENTRY_MAX;

/// The units for the slot of a product, the number of a key, and the end of its total.
type KeptUnits = BTreeMap<(u32, u64, u32), u64>;

impl Holds<'_, '_> {
    /// Reverses [`Self::add_key_units`].
    #[inline]
    pub(crate) fn release_key_units(&mut self, slot: u32, units: u64) {
        if self.orders.key_rows() > 0 {
            self.for_keys(slot, |it, key, product| it.release_user_units(key, product, units));
        }
    }

    #[inline(never)]
    pub(super) fn for_keys(&mut self, slot: u32, change: impl Fn(&mut Self, u64, u32)) {
        let product = self.orders.get(slot).product;
        let keys = self.orders.keys_of(slot);
        let mut numbers = [0; STORED_KEYS_MAX];
        let numbers = &mut numbers[..keys.len()];
        numbers.iter_mut().zip(keys).for_each(|(number, key)| *number = key.number().0);
        numbers.iter().for_each(|number| change(self, *number, product));
    }

    /// Moves units that count for these keys to their totals, because their portion no longer has
    /// them.
    pub(crate) fn keep_key_units(&mut self, keys: &[BuyerKey], product: u32, units: u64) {
        for key in keys.iter().filter(|_| units > 0) {
            match self.end_of_total(key, product) {
                Some(end_s) => self.add_to_key_total(key.number().0, product, units, end_s),
                None => self.release_user_units(key.number().0, product, units),
            }
        }
    }

    /// Takes units of a folded order out of the totals of its keys, as far as these still exist.
    pub(crate) fn release_from_key_totals(&mut self, keys: &[BuyerKey], product: u32, units: u64) {
        // The totals of a retired product are being freed.
        if self.stock.get(product).is_retired() {
            return;
        }
        for key in keys {
            let id = OutcomeRecord::key_total(product, key.number().0).id;
            if let Some(slot) = self.orders.find_key(id, true) {
                self.lower_key_total(slot, units);
            }
        }
    }

    fn lower_key_total(&mut self, slot: u32, units: u64) {
        let total = *self.orders.get(slot);
        let units = units.min(total.sequence);
        self.orders.total_mut(slot).sequence -= units;
        if units == total.sequence {
            let totals = &mut self.stock.get_mut_quietly(total.product).buyer_totals;
            self.orders.remove_from(totals, slot);
            self.orders.free(slot);
            self.limits.remove_total_end(total.quantity, slot);
        }
        self.release_user_units(total.user, total.product, units);
    }

    /// Frees a limited number of totals whose period has ended.
    pub(crate) fn forget_ended_periods(&mut self) {
        for _ in 0..FORGOTTEN_PER_ENTRY_MAX {
            let Some(slot) = self.limits.first_ended_total(self.log.cutoff_ms()) else { break };
            self.lower_key_total(slot, u64::MAX);
        }
    }

    /// When the total of a key ends, in seconds since 1970. 0 = never. `None` if no limit needs it.
    pub(super) fn end_of_total(&self, key: &BuyerKey, product: u32) -> Option<u32> {
        let product = self.stock.get(product);
        if !product.keeps_buyers() {
            return None;
        }
        let Some(start_ms) = key.period_start_ms() else { return Some(0) };
        let limit =
            self.sales.key_limits(product.sale()).iter().find(|limit| limit.kind == key.kind)?;
        let (_, end_ms) = limit.renewal.period_at(start_ms)?;
        (end_ms > self.log.now_ms()).then(|| end_ms.div_ceil(1000).try_into().unwrap_or(u32::MAX))
    }

    pub(crate) fn add_to_key_total(&mut self, key: u64, product: u32, units: u64, end_s: u32) {
        let totals = &mut self.stock.get_mut_quietly(product).buyer_totals;
        let records = &mut self.orders;
        let mut empty = OutcomeRecord::key_total(product, key);
        let slot = records.find_key(empty.id, true).unwrap_or_else(|| {
            // The last total tells an import when the newest one has started.
            empty.time_ms = if totals.len > 0 { records.get(totals.tail).time_ms } else { 0 };
            empty.quantity = end_s;
            let slot = records.insert(empty);
            records.push_to(totals, slot);
            self.limits.add_total_end(end_s, slot);
            slot
        });
        records.total_mut(slot).sequence += units;
    }

    /// The totals of a product that is being retired end with it, and not with their periods.
    pub(crate) fn unlist_key_totals(&mut self, product: u32) {
        self.limits.remove_total_ends(|slot| self.orders.get(slot).product == product);
    }

    #[inline]
    pub(crate) fn release_user_units(&mut self, user: u64, product_slot: u32, units: u64) {
        if units == 0 {
            return;
        }
        let product = self.stock.get(product_slot);
        if self.limits.release_units(user, product_slot, product, units) {
            self.entry.effects.on_buyer(product.id.into(), UserId(user), false);
        }
    }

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

    /// Gives one portion other keys, and moves its units to them.
    pub(crate) fn replace_keys(&mut self, slot: u32, keys: &[BuyerKey]) {
        let stored = Texts::from(self.orders.texts().get(slot));
        let units = self.orders.get(slot).user_units();
        self.release_key_units(slot, units);
        self.offering().count_for_keys(slot, -units.cast_signed(), |_, _, _| true);
        self.store_texts(slot, TextFields { keys, ..stored.fields() });
        self.add_key_units(slot, units);
        self.offering().count_for_keys(slot, units.cast_signed(), |_, _, _| true);
    }

    /// Call it before the records in these slots lose their keys. An expired hold could be paid
    /// without counting afterwards, so its expiry becomes final.
    pub(crate) fn prepare_kept_counts(&mut self, slots: &[u32]) -> KeptUnits {
        let mut kept = KeptUnits::new();
        for slot in slots.iter().copied() {
            let record = *self.orders.get(slot);
            let portion = self.orders.portion(slot);
            let units = if portion.counts_towards_limits() { portion.units() } else { 0 };
            let has_expired = record.state_at(self.log.cutoff_ms()) == ReservationState::Expired;
            let check = self.limit_check();
            let is_kept = |key| check.keeps_in_round(check.round_of(slot), key, false);
            if has_expired && self.orders.keys_of(slot).iter().any(is_kept) {
                self.orders.forbid_confirm(self.orders.head_of(slot));
            }
            for (key, end_s) in self.kept_keys(slot) {
                if has_expired {
                    self.orders.forbid_confirm(self.orders.head_of(slot));
                } else if units > 0 {
                    *kept.entry((record.product, key, end_s)).or_default() += units;
                }
            }
        }
        kept
    }

    /// Call it after the keys have lost their units, which has made room for the totals.
    pub(crate) fn keep_counts(&mut self, kept: KeptUnits) {
        for ((product, key, end_s), units) in kept {
            let count = KeptCount::new(key.into(), units, end_s);
            if self.add_kept_count(product, &count) == Ok(true) && self.log.is_recording() {
                let definition = Definition::KeptCount(count);
                self.journal().announce(LedgerChange::TermsChanged, product, &definition);
            }
        }
    }

    /// Returns whether anything has changed. The error is `Full`.
    pub(crate) fn add_kept_count(
        &mut self,
        product: u32,
        count: &KeptCount,
    ) -> Result<bool, Refusal> {
        let key = count.key().0;
        if !(1..=u32::MAX.into()).contains(&count.units()) {
            return Ok(false);
        }
        let total = self.orders.find_key(OutcomeRecord::key_total(product, key).id, true);
        let has_room = total.is_some() || self.book().has_capacity();
        if !has_room || !self.add_user_units(key, product, count.units()) {
            return Err(Refusal::Full);
        }
        self.add_to_key_total(key, product, count.units(), count.end_s());
        Ok(true)
    }

    /// Takes the units of a portion from the tallies of its keys, unless its drop keeps the count.
    pub(crate) fn forget_keys_in_round(&mut self, slot: u32) {
        let portion = self.orders.portion(slot);
        let is_paid = portion.is_paid();
        let units = portion.units().cast_signed();
        self.offering().count_for_keys(slot, -units, |it, round, key| {
            !it.limit_check().keeps_in_round(round, key, is_paid)
        });
    }

    /// The number of each key for which a portion goes on counting, and the end of its total.
    fn kept_keys(&self, slot: u32) -> Vec<(u64, u32)> {
        let portion = self.orders.portion(slot);
        let Some(product) = portion.row.product_slot() else { return Vec::new() };
        let is_paid = portion.is_paid();
        let limits = self.sales.key_limits(self.stock.get(product).sale());
        let keys = portion.keys().iter();
        let kept =
            keys.filter(|key| limits.iter().any(|limit| keeps_count_of(limit, key, is_paid)));
        kept.filter_map(|key| Some((key.number().0, self.end_of_total(key, product)?))).collect()
    }
}
