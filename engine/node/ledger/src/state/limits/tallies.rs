//! Tallies: what each user and each key has in one *scope*, which is a round of a drop, or a period
//! of one of its limits.
//!
//! Unlike unit counts, tallies are part of an image. So they do not depend on whether an order is
//! folded or forgotten, and they end with their scope: a sweep then removes them.

use super::Limits;
use super::tally_rows::{FrozenTallies, Tally, TallyRows};
use super::unit_counts::hash_buyer;
use crate::containers::{
    HashKey, HashMemo, HashSlot, ShardedTable, TableReader, position_hash, prefetch_all,
};
use crate::vocabulary::settings::{FORGOTTEN_PER_ENTRY_MAX, PRODUCTS_MAX};

/// The table of slots has 2 to the power of this many shards, and only one grows at a time.
const SHARD_BITS: u32 = 11;

/// An odd number whose multiples are far apart.
const SPREAD: u64 = 0x9e37_79b9_7f4a_7c15;

/// The holder under which a further number about a user is stored.
pub(crate) fn alias(user: u64, subject: u64) -> u64 {
    user ^ subject.wrapping_add(1).wrapping_mul(SPREAD)
}

/// The key of a tally, which has 20 bits for the scope.
#[inline]
pub(crate) fn tally_key(scope: u32, holder: u64) -> (u64, u32) {
    let cycle = u64::from(scope) / PRODUCTS_MAX as u64;
    (holder ^ cycle.wrapping_mul(SPREAD).rotate_left(32), scope % PRODUCTS_MAX as u32)
}

/// The tallies of all scopes.
pub(crate) struct Tallies {
    rows: TallyRows,
    /// Net threads read it too.
    slots: ShardedTable<HashSlot, 8>,
    hashes: HashMemo<(u64, u32)>,
    /// The sweep has yet to read the rows before this one.
    unswept: u32,
    /// While it is false, a payment need not find its tally. It is not part of an image.
    may_have_unpaid_holds: bool,
}

impl Tallies {
    pub(crate) fn new(hash_key: HashKey) -> Self {
        Self {
            rows: TallyRows::new(),
            slots: ShardedTable::with_capacity(SHARD_BITS, 0, hash_key),
            hashes: HashMemo::new(hash_key),
            unswept: 0,
            may_have_unpaid_holds: false,
        }
    }

    pub(crate) fn rows(&self) -> &TallyRows {
        &self.rows
    }

    pub(crate) fn reader(&self) -> TableReader<HashSlot, 8> {
        self.slots.reader()
    }

    pub(crate) fn may_have_unpaid_holds(&self) -> bool {
        self.may_have_unpaid_holds
    }

    pub(crate) fn unswept(&self) -> u32 {
        self.unswept
    }

    pub(crate) fn memory_bytes(&self) -> u64 {
        self.rows.memory_bytes() + self.slots.memory_bytes()
    }

    #[inline]
    pub(crate) fn get(&self, scope: u32, holder: u64) -> Tally {
        self.find(scope, holder).map(|slot| self.rows.get(slot)).unwrap_or_default()
    }

    #[inline]
    pub(crate) fn prefetch(&self, scope: u32, holders: impl Iterator<Item = u64>) {
        let hashes = holders.map(|holder| self.hash(scope, holder));
        prefetch_all(hashes, |hash| self.slots.prefetch(hash));
    }

    /// The units of one product that a user has, as an item or as a component.
    #[inline]
    pub(crate) fn product_units(&self, scope: u32, user: u64, product: u32) -> u64 {
        match self.get(scope, user) {
            tally if tally.first_product == product => tally.of_first_product,
            tally if tally.of_other_products == 0 => 0,
            _ => self.get(scope, alias(user, product.into())).units,
        }
    }

    #[inline]
    fn hash(&self, scope: u32, holder: u64) -> u64 {
        let (key, part) = tally_key(scope, holder);
        hash_buyer(&self.hashes, key, part)
    }

    #[inline]
    fn find(&self, scope: u32, holder: u64) -> Option<u32> {
        let hash = self.hash(scope, holder);
        let is_wanted = |entry: &HashSlot| {
            let (own_scope, own_holder) = self.rows.scope_and_holder(entry.slot);
            tally_key(own_scope, own_holder) == tally_key(scope, holder)
        };
        let has_hash = |entry: &HashSlot| entry.hash_part == position_hash(hash);
        self.slots.find(hash, has_hash, is_wanted).map(|entry| entry.slot)
    }

    #[inline]
    fn insert(&mut self, tally: Tally) {
        let hash = self.hash(tally.scope, tally.holder);
        let slot = self.rows.push(tally);
        self.slots.insert(hash, HashSlot { hash_part: position_hash(hash), slot });
    }

    /// The last row takes the place of the removed one.
    fn remove(&mut self, slot: u32) {
        let last = self.rows.len() - 1;
        let removed = self.slots.remove(self.hash_of_row(slot), |entry| entry.slot == slot);
        assert!(removed.is_some(), "a tally is missing in the table of slots");
        if slot < last {
            let hash = self.hash_of_row(last);
            let moved = self.slots.update(hash, |it| it.slot == last, |it| it.slot = slot);
            assert!(moved.is_some(), "a tally is missing in the table of slots");
        }
        self.rows.swap_remove(slot);
    }

    fn hash_of_row(&self, slot: u32) -> u64 {
        let (scope, holder) = self.rows.scope_and_holder(slot);
        self.hash(scope, holder)
    }
}

impl Limits {
    /// Adds to the units of one product, or subtracts. `also` changes the tally of the user.
    #[inline]
    pub(crate) fn tally_product_units(
        &mut self,
        (scope, user): (u32, u64),
        product: u32,
        units: i64,
        also: impl FnOnce(&mut Tally),
    ) {
        let mut is_first = true;
        self.change_tally(scope, user, |tally| {
            if tally.of_first_product | tally.of_other_products == 0 {
                tally.first_product = product;
            }
            is_first = tally.first_product == product;
            let sum =
                if is_first { &mut tally.of_first_product } else { &mut tally.of_other_products };
            *sum = sum.saturating_add_signed(units);
            also(tally);
        });
        if !is_first {
            self.add_to_tally(scope, alias(user, product.into()), units);
        }
    }

    pub(crate) fn add_to_tally(&mut self, scope: u32, holder: u64, units: i64) {
        self.change_tally(scope, holder, |tally| {
            tally.units = tally.units.saturating_add_signed(units);
        });
    }

    #[inline]
    pub(crate) fn change_tally(
        &mut self,
        scope: u32,
        holder: u64,
        change: impl FnOnce(&mut Tally),
    ) {
        let tallies = &mut self.tallies;
        let slot = tallies.find(scope, holder);
        let empty = Tally { holder, scope, ..Tally::default() };
        let mut tally = slot.map_or(empty, |slot| tallies.rows.get(slot));
        change(&mut tally);
        tallies.may_have_unpaid_holds |= tally.unpaid_holds > 0;
        match slot {
            Some(slot) if tally.is_empty() => tallies.remove(slot),
            Some(slot) => tallies.rows.set(slot, tally),
            None if tally.is_empty() => {}
            None => tallies.insert(tally),
        }
    }

    /// Call it when a scope has ended.
    pub(crate) fn restart_tally_sweep(&mut self) {
        self.tallies.unswept = self.tallies.rows.len();
    }

    /// Reads a limited number of rows. It goes backwards, so a row that moves is not missed.
    pub(crate) fn sweep_tallies(&mut self, is_live: impl Fn(u32) -> bool) {
        let end = self.tallies.unswept.min(self.tallies.rows.len());
        self.tallies.unswept = end.saturating_sub(FORGOTTEN_PER_ENTRY_MAX as u32);
        for slot in (self.tallies.unswept..end).rev() {
            if !is_live(self.tallies.rows.scope_and_holder(slot).0) {
                self.tallies.remove(slot);
            }
        }
    }

    /// Adds the next row of an image. Returns `false` if it is empty, or there twice.
    pub(crate) fn load_tally(&mut self, tally: Tally) -> bool {
        let most = tally.units | tally.of_first_product | tally.unpaid_holds;
        let is_valid = !tally.is_empty()
            && i64::try_from(most).is_ok()
            && self.tallies.find(tally.scope, tally.holder).is_none();
        if is_valid {
            self.tallies.may_have_unpaid_holds |= tally.unpaid_holds > 0;
            self.tallies.insert(tally);
        }
        is_valid
    }

    pub(crate) fn continue_tally_sweep(&mut self, unswept: u32) {
        self.tallies.unswept = unswept;
    }

    pub(crate) fn freeze_tallies(&mut self) -> FrozenTallies {
        self.tallies.rows.freeze()
    }
}
