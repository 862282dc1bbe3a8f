//! Tallies: what each user and each key has in one *scope*, which is a round of a drop, or a period
//! of one of its limits.
//!
//! Unlike unit counts, tallies are part of an image. So they do not depend on whether an order is
//! folded or forgotten, and they end with their scope: a sweep then removes them.
//!
//! Deliberately not here: the scopes, and the limits (`drops`).

use rkyv::{Archive, Deserialize, Serialize};

use super::Limits;
use super::unit_counts::UnitCounts;
use crate::settings::{FORGOTTEN_PER_ENTRY_MAX, PRODUCTS_MAX};
use crate::tables::chunked_table::{ChunkedTable, FrozenChunk};
use crate::tables::hash_key::HashKey;
use crate::tables::prefetch_batch::prefetch_all;

const TALLIES_PER_CHUNK: usize = 4096;

/// An odd number whose multiples are far apart.
const SPREAD: u64 = 0x9e37_79b9_7f4a_7c15;

/// What one holder has in one scope. A tally of zeros is not stored.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Tally {
    holder: u64,
    scope: u32,
    /// The slot of the first product of a user. Most buy only one, and so need only one tally.
    first_product: u32,
    of_first_product: u64,
    /// The units of all other products, each of which has a tally under an [`alias`].
    of_other_products: u64,
    /// The ordered units of a user or a key. Under an alias, the number that it stands for.
    pub(crate) units: u64,
    /// The holds that the user has begun, and not paid.
    pub(crate) unpaid_holds: u64,
}

/// The holder under which a further number about a user is stored.
pub(crate) fn alias(user: u64, subject: u64) -> u64 {
    user ^ subject.wrapping_add(1).wrapping_mul(SPREAD)
}

/// The key of a tally in a table of unit counts, which has 20 bits for the scope.
#[inline]
pub(crate) fn tally_key(scope: u32, holder: u64) -> (u64, u32) {
    let cycle = u64::from(scope) / PRODUCTS_MAX as u64;
    (holder ^ cycle.wrapping_mul(SPREAD).rotate_left(32), scope % PRODUCTS_MAX as u32)
}

/// The tallies of all scopes.
pub(crate) struct Tallies {
    rows: ChunkedTable<Tally, TALLIES_PER_CHUNK>,
    /// It has the slot of each row plus 1 in the place of units. Net threads read it too.
    slots: UnitCounts,
    /// The sweep has yet to read the rows before this one.
    unswept: u32,
}

impl Tally {
    fn is_empty(&self) -> bool {
        self.of_first_product | self.of_other_products | self.units | self.unpaid_holds == 0
    }
}

impl Tallies {
    pub(crate) fn new(hash_key: HashKey) -> Self {
        Self {
            rows: ChunkedTable::new(),
            slots: UnitCounts::with_capacity(0, hash_key),
            unswept: 0,
        }
    }

    pub(crate) fn rows(&self) -> &ChunkedTable<Tally, TALLIES_PER_CHUNK> {
        &self.rows
    }

    pub(crate) fn slots(&self) -> &UnitCounts {
        &self.slots
    }

    pub(crate) fn unswept(&self) -> u32 {
        self.unswept
    }

    pub(crate) fn memory_bytes(&self) -> u64 {
        self.rows.memory_bytes() + self.slots.table_bytes()
    }

    #[inline]
    pub(crate) fn get(&self, scope: u32, holder: u64) -> Tally {
        self.find(scope, holder).map(|slot| *self.rows.get(slot)).unwrap_or_default()
    }

    #[inline]
    pub(crate) fn prefetch(&self, scope: u32, holders: impl Iterator<Item = u64>) {
        let keys = holders.map(|holder| tally_key(scope, holder));
        prefetch_all(keys.map(|(key, part)| self.slots.hash(key, part)), |hash| {
            self.slots.prefetch(hash);
        });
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
    fn find(&self, scope: u32, holder: u64) -> Option<u32> {
        let (key, part) = tally_key(scope, holder);
        (self.slots.units(key, part) as u32).checked_sub(1)
    }

    #[inline]
    fn insert(&mut self, tally: Tally) {
        let (key, part) = tally_key(tally.scope, tally.holder);
        let slot = self.rows.push(tally);
        let fits = self.slots.add(key, part, u64::from(slot) + 1).is_ok();
        assert!(fits, "a unit count can have more units than a table has rows");
    }

    /// The last row takes the place of the removed one.
    fn remove(&mut self, slot: u32) {
        let Tally { scope, holder, .. } = *self.rows.get(slot);
        let (key, part) = tally_key(scope, holder);
        self.slots.release(key, part, u64::from(slot) + 1);
        let last = self.rows.pop();
        if slot < self.rows.len() {
            let (key, part) = tally_key(last.scope, last.holder);
            self.slots.release(key, part, (self.rows.len() - slot).into());
            *self.rows.get_mut(slot) = last;
        }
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
        if let Some(slot) = self.tallies.find(scope, holder) {
            let tally = self.tallies.rows.get_mut(slot);
            change(tally);
            if tally.is_empty() {
                self.tallies.remove(slot);
            }
            return;
        }
        let mut tally = Tally { holder, scope, ..Tally::default() };
        change(&mut tally);
        if !tally.is_empty() {
            self.tallies.insert(tally);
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
            if !is_live(self.tallies.rows.get(slot).scope) {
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
            self.tallies.insert(tally);
        }
        is_valid
    }

    pub(crate) fn continue_tally_sweep(&mut self, unswept: u32) {
        self.tallies.unswept = unswept;
    }

    pub(crate) fn freeze_tallies(&mut self) -> Vec<FrozenChunk<Tally>> {
        self.tallies.rows.freeze()
    }
}
