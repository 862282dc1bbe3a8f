//! The units of each user in each sale with a limit. With these sums, the cost of a reserve does
//! not grow with the products of its sale.
//!
//! A product that has buyers can come under a limit or leave it, but its units cannot move to
//! another sum in one step. Until they have moved, the product is a *stray*, whose units each check
//! adds or subtracts. A *pass* moves them: after each entry, it reads some shards of the unit
//! counts.
//!
//! The sums are not part of an image, and loading one builds them without strays. So nodes can
//! differ in their strays, but not in their results.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use super::Limits;
use super::unit_counts::{COUNT_SHARDS, UnitCounts};
use crate::containers::HashKey;
use crate::state::catalogue::{LedgerProduct, NO_SALE, Stock};
use crate::vocabulary::settings::PRODUCTS_MAX;

/// The key of no sum. Under it, the table has the number of strays of each sale, with the id of
/// the sale in the place of a user. So the net threads see which sums are incomplete.
pub(crate) const NO_SUM: u32 = 0;

/// A pass reads this many unit counts after one entry, and [`COUNTS_PER_STRAY`] more for each
/// product that it moves. Many strays make each reserve slow, so a short pass then matters more
/// than a short entry.
const COUNTS_PER_ENTRY: usize = 16_384;
const COUNTS_PER_STRAY: usize = 64;

/// The sums of all sales, and the state of the pass.
pub(crate) struct SaleSums {
    /// It has the [`sum_key`] of a sale in the place of a product's slot.
    pub(super) table: UnitCounts,
    /// The part of a sum that does not fit into the table, by user and key.
    excess: BTreeMap<(u64, u32), u64>,
    /// A sale, and the slot of a product that its sums lack or should lack.
    strays: BTreeSet<(u64, u32)>,
    /// The slots of the products that wait for the next pass.
    waiting: BTreeSet<u32>,
    /// The slots of the products that the current pass moves.
    moving: Vec<u32>,
    /// The first shard of the unit counts that the current pass has not read.
    next_shard: usize,
}

impl SaleSums {
    pub(crate) fn new(hash_key: HashKey) -> Self {
        Self {
            table: UnitCounts::with_capacity(0, hash_key),
            excess: BTreeMap::new(),
            strays: BTreeSet::new(),
            waiting: BTreeSet::new(),
            moving: Vec::new(),
            next_shard: 0,
        }
    }

    pub(crate) fn add(&mut self, user: u64, key: u32, units: u64) {
        if key != NO_SUM && self.table.add(user, key, units).is_err() {
            *self.excess.entry((user, key)).or_default() += units;
        }
    }

    pub(crate) fn release(&mut self, user: u64, key: u32, units: u64) {
        if key == NO_SUM {
            return;
        }
        let excess = self.excess.remove(&(user, key)).unwrap_or(0);
        if excess > units {
            self.excess.insert((user, key), excess - units);
        } else if excess < units {
            self.table.release(user, key, units - excess);
        }
    }

    fn units(&self, user: u64, key: u32) -> u64 {
        if key == NO_SUM {
            return 0;
        }
        self.table.units(user, key) + self.excess.get(&(user, key)).unwrap_or(&0)
    }

    fn strays_of(&self, sale: u64) -> impl Iterator<Item = u32> {
        self.strays.range((sale, 0)..=(sale, u32::MAX)).map(|(_, slot)| *slot)
    }

    /// Replaces the sales in which a product is a stray.
    fn replace_stray(&mut self, slot: u32, before: [u64; 3], after: [u64; 3]) {
        for sale in after {
            if sale != NO_SALE && self.strays.insert((sale, slot)) {
                let fits = self.table.add(sale, NO_SUM, 1).is_ok();
                assert!(fits, "a sale has fewer strays than a unit count can have units");
            }
        }
        for sale in before {
            if !after.contains(&sale) && self.strays.remove(&(sale, slot)) {
                self.table.release(sale, NO_SUM, 1);
            }
        }
    }
}

impl Limits {
    /// The number of products that a check of the limit reads, for tests of its cost.
    pub(crate) fn products_read_by_limit(&self, sale: u64) -> usize {
        self.sale_sums.strays_of(sale).count()
    }

    /// Whether units must move between the sums of sales. If so, the leader should propose a time
    /// entry, which continues this work.
    pub(crate) fn has_units_to_move(&self) -> bool {
        !self.sale_sums.moving.is_empty() || !self.sale_sums.waiting.is_empty()
    }

    /// The key of the sum that has this user's units of a product.
    pub(crate) fn sum_with(&self, user: u64, slot: u32, product: &LedgerProduct) -> u32 {
        let summed_sale = product.summed_sale();
        let next_summed_sale = product.next_summed_sale();
        let has_moved = summed_sale != next_summed_sale
            && self.unit_counts.shard_of(user, slot) < self.sale_sums.next_shard;
        if has_moved { next_summed_sale } else { summed_sale }
    }

    #[inline(never)]
    pub(super) fn add_to_sum(&mut self, user: u64, slot: u32, of: &LedgerProduct, units: u64) {
        self.sale_sums.add(user, self.sum_with(user, slot, of), units);
    }

    #[inline(never)]
    pub(super) fn take_from_sum(&mut self, user: u64, slot: u32, of: &LedgerProduct, units: u64) {
        self.sale_sums.release(user, self.sum_with(user, slot, of), units);
    }

    /// The units of a user in a sale that is no drop.
    pub(crate) fn summed_units(&self, stock: &Stock, sale: u64, user: u64) -> u64 {
        let mut units = self.sale_sums.units(user, sum_key(sale));
        if self.sale_sums.strays.is_empty() {
            return units;
        }
        for slot in self.sale_sums.strays_of(sale) {
            let product = stock.get(slot);
            let counts = product.limiting_sale() == sale;
            let is_summed = u64::from(self.sum_with(user, slot, product)) == sale;
            if counts && !is_summed {
                units += self.unit_counts.units(user, slot);
            } else if is_summed && !counts {
                units -= self.unit_counts.units(user, slot);
            }
        }
        units
    }

    /// Makes a change that can affect which sums a product has, or should have.
    pub(crate) fn change_summed(
        &mut self,
        stock: &mut Stock,
        slot: u32,
        change: impl FnOnce(&mut LedgerProduct),
    ) {
        let product = stock.get_mut_quietly(slot);
        let before = stray_sales(product);
        change(product);
        self.sale_sums.replace_stray(slot, before, stray_sales(product));
        if sum_key(product.limiting_sale()) == product.next_summed_sale() {
            self.sale_sums.waiting.remove(&slot);
        } else {
            self.sale_sums.waiting.insert(slot);
        }
    }

    /// Continues the pass, or starts one if products wait. Call it after each entry.
    pub(crate) fn move_sale_units(&mut self, stock: &mut Stock) {
        if !self.has_units_to_move() {
            return;
        }
        if self.sale_sums.moving.is_empty() {
            for slot in take(&mut self.sale_sums.waiting) {
                self.change_summed(stock, slot, |it| {
                    it.begin_sum(sum_key(it.limiting_sale()));
                });
                self.sale_sums.moving.push(slot);
            }
        }
        // No reserve reads the strays of a sale without a limit.
        let moving = self.sale_sums.moving.iter().map(|slot| stock.get(*slot));
        let urgent = moving.filter(|it| {
            it.is_sale_limited()
                || u64::from(it.summed_sale().max(it.next_summed_sale())) != it.sale()
        });
        let mut counts_left = COUNTS_PER_ENTRY + COUNTS_PER_STRAY * urgent.count();
        // A table does not shrink, so an empty shard counts by its cache lines.
        let shard_lines = self.unit_counts.table_bytes() as usize / COUNT_SHARDS / 64;
        while counts_left > 0 && self.sale_sums.next_shard < COUNT_SHARDS {
            counts_left = counts_left.saturating_sub(self.move_next_shard(stock).max(shard_lines));
        }
        if self.sale_sums.next_shard == COUNT_SHARDS {
            self.sale_sums.next_shard = 0;
            for slot in take(&mut self.sale_sums.moving) {
                self.change_summed(stock, slot, LedgerProduct::complete_sum);
            }
        }
    }

    /// Builds the sums from the unit counts of a loaded image, whose products have their keys.
    pub(crate) fn build_sale_sums(&mut self, stock: &Stock) {
        if stock.rows().iter().all(|product| product.summed_sale() == NO_SUM) {
            return;
        }
        let summed = |(user, slot, units)| (user, stock.get(slot).summed_sale(), units);
        let amounts = self.unit_counts.iter().map(summed).filter(|(_, key, _)| *key != NO_SUM);
        let too_large = self.sale_sums.table.add_all(amounts).err().unwrap_or_default();
        for (user, key, units) in too_large {
            self.sale_sums.add(user, key, units);
        }
    }

    /// Returns the number of unit counts that it has read.
    fn move_next_shard(&mut self, stock: &Stock) -> usize {
        let sums = &mut self.sale_sums;
        let mut read = 0;
        for (user, slot, units) in self.unit_counts.iter_shard(sums.next_shard) {
            let product = stock.get(slot);
            if product.summed_sale() != product.next_summed_sale() {
                sums.add(user, product.next_summed_sale(), units);
                sums.release(user, product.summed_sale(), units);
            }
            read += 1;
        }
        sums.next_shard += 1;
        read
    }
}

/// The key of a sale in the table. A sale whose id is too high has none, and only strays.
pub(crate) fn sum_key(sale: u64) -> u32 {
    if sale < PRODUCTS_MAX as u64 { sale as u32 } else { NO_SUM }
}

/// The sales in which a product is a stray. [`NO_SALE`] fills the other places.
fn stray_sales(product: &LedgerProduct) -> [u64; 3] {
    let sales =
        [product.limiting_sale(), product.summed_sale().into(), product.next_summed_sale().into()];
    if sales == [sales[0]; 3] { [NO_SALE; 3] } else { sales }
}
