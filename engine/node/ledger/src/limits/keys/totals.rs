//! The units of keys. Those of holds and paid orders follow from the texts of their records. Those
//! of folded orders are in *key totals*, which are buyer totals with ids of their own.
//!
//! Folding must never lack space. So each key of a reservation counts as one record from the start.
//! The total of a period is freed at its end, so a daily limit needs no more memory each day.

use sluice_protocol::text::{BuyerKey, STORED_KEYS_MAX, TextFields};

use crate::records::row::OutcomeRecord;
use crate::settings::FORGOTTEN_PER_ENTRY_MAX;
use crate::{Holds, LimitCheck, Limits, Offering};

impl Holds<'_, '_> {
    /// Sets the texts of a reservation that has taken units.
    #[inline]
    pub(crate) fn store_texts(&mut self, slot: u32, texts: TextFields<'_>) {
        self.limits.adopt_secret(texts.keys);
        self.orders.set_texts(slot, texts);
    }

    /// Lets units of the portion in this slot count for its keys.
    #[inline]
    pub(crate) fn add_key_units(&mut self, slot: u32, units: u64) {
        if self.orders.key_rows() > 0 && units > 0 {
            self.for_keys(slot, |it, key, product| {
                let fits = it.add_user_units(key, product, units);
                assert!(fits, "the unit counts were checked");
            });
        }
    }

    /// Reverses [`Self::add_key_units`].
    #[inline]
    pub(crate) fn release_key_units(&mut self, slot: u32, units: u64) {
        if self.orders.key_rows() > 0 {
            self.for_keys(slot, |it, key, product| it.release_user_units(key, product, units));
        }
    }

    #[inline(never)]
    fn for_keys(&mut self, slot: u32, change: impl Fn(&mut Self, u64, u32)) {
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
        if self.stock.get(product).retired {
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
            self.limits.keys.total_ends.remove(&(total.quantity, slot));
        }
        self.release_user_units(total.user, total.product, units);
    }

    /// Frees a limited number of totals whose period has ended.
    pub(crate) fn forget_ended_periods(&mut self) {
        for _ in 0..FORGOTTEN_PER_ENTRY_MAX {
            let Some(slot) = self.limit_check().first_ended_total() else { break };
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
            self.sales.key_limits(product.sale).iter().find(|limit| limit.kind == key.kind)?;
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
            self.limits.keys.total_ends.extend((end_s != 0).then_some((end_s, slot)));
            slot
        });
        records.total_mut(slot).sequence += units;
    }

    /// The totals of a product that is being retired end with it, and not with their periods.
    pub(crate) fn unlist_key_totals(&mut self, product: u32) {
        self.limits.keys.total_ends.retain(|(_, slot)| self.orders.get(*slot).product != product);
    }
}

impl Offering<'_> {
    /// Counts the keys of a loaded image. Returns `false` if one has too many units.
    pub(crate) fn load_keys(&mut self) -> bool {
        let rows = || (0..).zip(self.orders.rows().iter());
        let ends = rows().filter(|(_, row)| row.is_key_total() && row.quantity != 0);
        let ends = ends.filter(|(_, row)| !self.stock.get(row.product).retired);
        self.limits.keys.total_ends.extend(ends.map(|(slot, row)| (row.quantity, slot)));
        let counted = rows().filter(|(_, row)| row.has_taken_units() && row.user_units() > 0);
        let amounts = counted.flat_map(|(slot, row)| {
            let keys = self.orders.keys_of(slot).iter();
            keys.map(|key| (key.number().0, row.product, row.user_units()))
        });
        self.limits.unit_counts.add_all(amounts).is_ok()
    }
}

impl LimitCheck<'_> {
    /// The slot of a total whose period has ended.
    #[inline]
    pub(crate) fn first_ended_total(&self) -> Option<u32> {
        let (end_s, slot) = *self.limits.keys.total_ends.first()?;
        (u64::from(end_s) * 1000 <= self.log.cutoff_ms()).then_some(slot)
    }
}

impl Limits {
    /// Whether the unit counts of these keys can count further units of a product.
    pub(crate) fn can_add_key_units(&self, keys: &[BuyerKey], product: u32, units: u64) -> bool {
        // A user can have the number of a key.
        let most = units * (keys.len() as u64 + 1);
        keys.iter().all(|key| self.unit_counts.can_add(key.number().0, product, most))
    }
}

impl Limits {
    /// The first stored key says which secret all others must have.
    #[inline]
    pub(crate) fn adopt_secret(&mut self, keys: &[BuyerKey]) {
        if let Some(first) = keys.first()
            && self.keys.secret_id == 0
        {
            self.keys.secret_id = first.secret_id();
        }
    }
}
