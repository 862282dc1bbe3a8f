//! The units of each user: of a product, of a sale with a limit, and in buyer totals.
//!
//! A table has the sum for each user and limited sale, so the cost of a reserve does not grow with
//! the products of its sale. The units of a product that has buyers cannot move to another sum in
//! one step. So such a product becomes a *stray*, whose units each check adds or subtracts. Loading
//! an image builds exact sums, so nodes can differ in their strays, but not in their results.

use std::collections::BTreeSet;

use sluice_protocol::limits::SALE_USER_LIMIT_MAX;
use sluice_protocol::sale::SaleName;
use sluice_protocol::{Answer, RefusedField, UserId};

use super::Ledger;
use crate::effect::EffectSink;
use crate::entry_applier::EntryApplier;
use crate::hash_key::HashKey;
use crate::quota::Quotas;
use crate::record_row::OutcomeRecord;
use crate::sales::{LedgerSale, NO_SALE};
use crate::settings::PRODUCTS_MAX;

/// The sums of the sales. They are not part of an image.
pub(super) struct SaleQuotas {
    /// It has the id of a sale in the place of a product's slot.
    pub(super) sums: Quotas,
    /// A sale, and the slot of a product that its sums lack or should lack.
    strays: BTreeSet<(u64, u32)>,
    /// A sum was too large, so each check reads all products of its sale.
    has_overflowed: bool,
}

impl SaleQuotas {
    pub(super) fn new(hash_key: HashKey) -> Self {
        Self {
            sums: Quotas::with_capacity(0, hash_key),
            strays: BTreeSet::new(),
            has_overflowed: false,
        }
    }

    pub(super) fn table_bytes(&self) -> u64 {
        self.sums.table_bytes()
    }

    fn strays_of(&self, sale: u64) -> impl Iterator<Item = u32> {
        self.strays.range((sale, 0)..=(sale, u32::MAX)).map(|(_, slot)| *slot)
    }
}

impl Ledger {
    /// The units that count towards the limit of a sale for this user.
    pub fn sale_units(&self, sale: u64, user: u64) -> u64 {
        let counts = |slot: &u32| self.products.get(*slot).limiting_sale() == sale;
        let (units, quotas) = (|slot| self.quotas.units(user, slot), &self.sale_quotas);
        if quotas.has_overflowed {
            return self.sales.products(sale).values().copied().filter(counts).map(units).sum();
        }
        let sum = quotas.sums.units(user, sum_key(sale));
        let correct = |sum, slot| if counts(&slot) { sum + units(slot) } else { sum - units(slot) };
        quotas.strays_of(sale).fold(sum, correct)
    }

    /// The limit for each user of the sale with this name. 0 = none.
    pub fn limit_of_sale(&self, name: SaleName) -> u32 {
        self.sales.by_name(name).map_or(0, |sale| sale.per_user_limit())
    }

    /// Whether the sums have all buyers of this limited sale.
    pub fn lists_all_buyers(&self, sale: u64) -> bool {
        !self.sale_quotas.has_overflowed && self.sale_quotas.strays_of(sale).next().is_none()
    }

    pub(super) fn sale_limit(&self, sale: u64) -> u32 {
        self.sales.get(sale).map_or(0, |sale| sale.per_user_limit())
    }

    /// Puts a product into a sale, or applies a new limit, new draws or its retirement.
    pub(super) fn assign_sale(&mut self, slot: u32, sale: u64) {
        let product = self.products.get(slot);
        let (earlier, is_source) = (product.sale, product.drawn_by() > 0);
        self.assign_sum(slot, sale, !product.has_buyers());
        if is_source && earlier != sale {
            self.reassign_drawing(earlier, slot);
            self.reassign_drawing(sale, slot);
        }
    }

    /// Updates the products of a sale that draw on a product which has joined or left it.
    fn reassign_drawing(&mut self, sale: u64, source: u32) {
        if self.sale_limit(sale) == 0 {
            return;
        }
        let draws = |slot: &u32| self.products.get(*slot).draws().iter().any(|it| it.0 == source);
        let drawing: Vec<u32> = self.sales.products(sale).values().copied().filter(draws).collect();
        for slot in drawing {
            self.assign_sale(slot, sale);
        }
        if !self.lists_all_buyers(sale) {
            self.sales.products(sale).values().for_each(|it| self.products.mark_changed(*it));
        }
    }

    fn assign_sum(&mut self, slot: u32, sale: u64, can_move: bool) {
        let (is_limited, was_listed) = (self.sale_limit(sale) != 0, self.lists_all_buyers(sale));
        let mut sources = self.products.get(slot).draws().iter();
        let draws_in_sale = sources.any(|(source, _)| self.products.get(*source).sale == sale);
        let (product, strays) = (self.products.get_mut(slot), &mut self.sale_quotas.strays);
        for earlier in [product.sale, product.summed_sale.into()] {
            strays.remove(&(earlier, slot));
        }
        (product.sale, product.is_sale_limited) = (sale, is_limited && !product.retired);
        product.counts_by_draws = product.is_sale_limited && draws_in_sale;
        if can_move {
            product.summed_sale = sum_key(product.limiting_sale());
        }
        let sales = [product.limiting_sale(), product.summed_sale.into()];
        if sales[0] != sales[1] {
            strays.extend(sales.into_iter().filter(|it| *it != NO_SALE).map(|it| (it, slot)));
        }
        if is_limited && was_listed != self.lists_all_buyers(sale) {
            self.sales.products(sale).values().for_each(|it| self.products.mark_changed(*it));
        }
    }

    /// Builds the sums from the quotas of a loaded image.
    pub(super) fn load_sale_quotas(&mut self) {
        for slot in 0..self.products.len() {
            self.assign_sum(slot, self.products.get(slot).sale, true);
        }
        if self.products.rows.iter().any(|product| product.summed_sale != 0) {
            let summed = |(user, slot, units)| (user, self.products.get(slot).summed_sale, units);
            let amounts = self.quotas.iter().map(summed).filter(|(_, sale, _)| *sale != 0);
            self.sale_quotas.has_overflowed = self.sale_quotas.sums.add_all(amounts).is_err();
        }
    }

    /// Adds units to a buyer total, and marks `returned` of its units as having come back.
    pub(super) fn change_buyer_total(
        &mut self,
        product: u32,
        user: u64,
        units: i64,
        returned: u32,
    ) {
        if (units, returned) == (0, 0) {
            return;
        }
        let (totals, records) =
            (&mut self.products.rows.get_mut(product).buyer_totals, &mut self.records);
        let empty = OutcomeRecord::buyer_total(product, user);
        let slot = records.find_key(empty.id, true).unwrap_or_else(|| {
            let slot = records.insert(empty);
            totals.push(&mut records.rows, slot);
            slot
        });
        let total = records.get_mut(slot);
        total.sequence = total.sequence.checked_add_signed(units).expect("the total has the units");
        total.quantity = total.quantity.saturating_add(returned);
        if total.sequence == 0 {
            totals.remove(&mut records.rows, slot);
            records.free(slot);
        }
    }
}

impl<E: EffectSink> EntryApplier<'_, E> {
    /// Returns `false`, and changes nothing, if the user would have too many units to count.
    #[inline(always)]
    pub(super) fn add_user_units(&mut self, user: u64, product_slot: u32, units: u64) -> bool {
        let Ok(is_first) = self.ledger.quotas.add(user, product_slot, units) else { return false };
        let product = self.ledger.products.get(product_slot);
        if is_first {
            self.effects.on_buyer(product.id.into(), UserId(user), true);
        }
        if product.summed_sale != 0 {
            self.change_sale_sum(user, product.summed_sale, units, true);
        }
        true
    }

    #[inline]
    pub(super) fn release_user_units(&mut self, user: u64, product_slot: u32, units: u64) {
        if units == 0 {
            return;
        }
        let product = self.ledger.products.get(product_slot);
        if self.ledger.quotas.release(user, product_slot, units) {
            self.effects.on_buyer(product.id.into(), UserId(user), false);
        }
        if product.summed_sale != 0 {
            self.change_sale_sum(user, product.summed_sale, units, false);
        }
    }

    #[inline(never)]
    fn change_sale_sum(&mut self, user: u64, sale: u32, units: u64, adds: bool) {
        let SaleQuotas { sums, has_overflowed, .. } = &mut self.ledger.sale_quotas;
        match (*has_overflowed, adds) {
            (true, _) => {}
            (false, true) => *has_overflowed = sums.add(user, sale, units).is_err(),
            (false, false) => _ = sums.release(user, sale, units),
        }
    }

    pub(super) fn set_sale_limit(&mut self, mut sale: LedgerSale, limit: u32) -> Answer {
        let id = sale.id;
        let slots: Vec<u32> = self.ledger.sales.products(id).values().copied().collect();
        if limit > SALE_USER_LIMIT_MAX {
            let high = SALE_USER_LIMIT_MAX.into();
            return Answer::invalid(self.at, RefusedField::Limit, limit.into(), 0, high);
        }
        if let Some(answer) = slots.iter().find_map(|slot| self.check_buyers_known(*slot, limit)) {
            return answer;
        }
        sale.set_per_user_limit(limit);
        let answer = self.store_sale(sale);
        slots.into_iter().for_each(|slot| self.ledger.assign_sale(slot, id));
        answer
    }

    /// Returns the answer if a product cannot come under this limit of a sale.
    pub(super) fn check_buyers_known(&self, slot: u32, limit: u32) -> Option<Answer> {
        let product = self.ledger.products.get(slot);
        (limit != 0 && product.has_forgotten_buyers && !product.retired)
            .then(|| Answer::invalid(self.at, RefusedField::PerUserLimit, limit.into(), 0, 0))
    }
}

/// The key of a sale in the table. A sale whose id is too high has none, and only strays.
pub(super) fn sum_key(sale: u64) -> u32 {
    if sale < PRODUCTS_MAX as u64 { sale as u32 } else { 0 }
}
