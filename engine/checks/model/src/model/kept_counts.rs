//! The bare counts that limits keep of a forgotten user.

use std::collections::BTreeMap;

use sluice_protocol::definition::{Definition, KeptCount};
use sluice_protocol::event::EventKind;
use sluice_protocol::text::{BuyerKey, KeyKind};
use sluice_protocol::{Answer, ReservationState};

use super::applier::ModelApplier;
use super::order_keys::limits_of;
use super::order_record::BuyerTotal;

impl ModelApplier<'_> {
    /// The counts for each product, the oldest product first. It also ends the expired holds that
    /// a late payment would take past a limit.
    pub(super) fn bare_counts_of(&mut self, user: u64) -> Vec<(u64, KeptCount)> {
        let mut lines = Vec::new();
        for id in self.ids_of(user) {
            let record = self.state.records[&id];
            let is_paid = record.state == ReservationState::Confirmed;
            let keys = self.outliving_keys(&self.keys_of(&record), record.product, is_paid);
            let is_due =
                record.state == ReservationState::Held && record.is_due(self.state.cutoff_ms);
            if record.state != ReservationState::Expired && !is_due {
                lines.push((record.product, keys, record.counted_units()));
            } else if !keys.is_empty()
                || self.keys_of(&record).iter().any(|key| self.keeps_count_in_round(&record, key))
            {
                self.make_final(user, record.order(id), record.version());
            }
        }
        for purchase in self.state.purchases.known.iter().filter(|it| it.user == user) {
            for line in purchase.lines.iter().filter(|line| line.is_in_total) {
                let keys = self.state.texts(purchase.texts).keys;
                let keys = self.outliving_keys(keys, line.product, true);
                lines.push((line.product, keys, line.sold.into()));
            }
        }
        let mut sums: BTreeMap<_, u64> = BTreeMap::new();
        for (product, keys, units) in lines {
            for (key, end_s) in keys {
                let age = self.state.products[&product].creation_order;
                *sums.entry((age, product, key, end_s)).or_default() += units;
            }
        }
        sums.into_iter()
            .map(|((_, product, key, end_s), units)| {
                (product, KeptCount::new(key.into(), units, end_s))
            })
            .collect()
    }

    pub(super) fn keep_bare_counts(&mut self, counts: Vec<(u64, KeptCount)>) {
        for (product, count) in counts {
            if self.add_bare_count(product, &count) == Ok(true) && self.state.records_catalogue {
                self.record_change(EventKind::TermsChanged, product, &Definition::KeptCount(count));
            }
        }
    }

    /// Returns whether it has units. `Err` contains a refusal.
    pub(super) fn add_bare_count(
        &mut self,
        product: u64,
        count: &KeptCount,
    ) -> Result<bool, Answer> {
        self.existing_product(product)?;
        if count.units() == 0 {
            return Ok(false);
        }
        let key = count.key().0;
        let is_own =
            |it: &BuyerTotal| it.key_ends_ms.is_some() && (it.product, it.user) == (product, key);
        if let Some(nth) = self.state.buyer_totals.iter().position(is_own) {
            self.state.buyer_totals[nth].sold += count.units();
        } else {
            self.check_space(1).map_or(Ok(()), Err)?;
            let ends_ms = u64::from(count.end_s()) * 1000;
            let total = BuyerTotal {
                sold: count.units(),
                import_ms: self.newest_import_ms(product),
                key_ends_ms: Some(if ends_ms == 0 { u64::MAX } else { ends_ms }),
                ..BuyerTotal::empty(product, key)
            };
            self.state.buyer_totals.push(total);
        }
        self.take_units(product, key, count.units());
        Ok(true)
    }

    /// The numbers of the keys for which a line goes on counting, each with the second of its end.
    fn outliving_keys(&self, keys: &[BuyerKey], product: u64, is_paid: bool) -> Vec<(u64, u32)> {
        let mut found = Vec::new();
        for key in keys.iter().filter(|_| self.keeps_buyers(product)) {
            let mut limits = limits_of(self.shop(), product).iter();
            let Some(limit) = limits.find(|it| it.kind == key.kind && it.keeps_count()) else {
                continue;
            };
            if !is_paid && limit.is_required() && key.kind != KeyKind::USER {
                continue;
            }
            match key.period_start_ms().map(|start_ms| limit.renewal.period_at(start_ms)) {
                None if !limit.renews() => found.push((key.number().0, 0)),
                Some(Some((_, end_ms))) if end_ms > self.state.now_ms => {
                    found.push((key.number().0, end_ms.div_ceil(1000) as u32));
                }
                _ => {}
            }
        }
        found
    }

    fn make_final(&mut self, user: u64, order: u128, version: u16) {
        for id in self.ids_of(user) {
            let line = self.state.records[&id];
            let is_unpaid =
                matches!(line.state, ReservationState::Held | ReservationState::Expired);
            if is_unpaid && (line.order(id), line.version()) == (order, version) {
                self.forbid_confirm(&[(id, line)]);
            }
        }
    }
}
