//! The units that go on counting for a key when their buyer is forgotten, if its limit says so.
//!
//! Forgetting takes all units from the keys. These are then added again to key totals, which name
//! no user and no order. Each addition has an event, so a takeover repeats it without the keys.

use std::collections::BTreeMap;

use sluice_protocol::ReservationState;
use sluice_protocol::definition::{Definition, KeptCount};
use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::text::{BuyerKey, KeyKind};

use crate::effect::LedgerChange;
use crate::outcome::Refusal;
use crate::records::row::OutcomeRecord;
use crate::{Holds, LimitCheck};

/// The units for the slot of a product, the number of a key, and the end of its total.
type KeptUnits = BTreeMap<(u32, u64, u32), u64>;

impl Holds<'_, '_> {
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
        let limits = self.sales.key_limits(self.stock.get(product).sale);
        let keys = portion.keys().iter();
        let kept = keys.filter(|key| limits.iter().any(|limit| keeps(limit, key, is_paid)));
        kept.filter_map(|key| Some((key.number().0, self.end_of_total(key, product)?))).collect()
    }
}

impl LimitCheck<'_> {
    pub(crate) fn keeps_in_round(&self, round: u32, key: &BuyerKey, is_paid: bool) -> bool {
        let limits = self.drops.round(round).map(|round| self.sales.key_limits(round.sale));
        limits.into_iter().flatten().any(|limit| keeps(limit, key, is_paid))
    }
}

fn keeps(limit: &KeyLimit, key: &BuyerKey, is_paid: bool) -> bool {
    let counts_key = limit.kind == key.kind && limit.renews() == key.period_start_ms().is_some();
    // The payment must bring a required key again, and the units count from then on.
    let counts_later = !is_paid && limit.is_required() && limit.kind != KeyKind::USER;
    limit.keeps_count() && counts_key && !counts_later
}
