//! The rows of tallies in memory. Nearly all tallies have small numbers, and take 16 bytes instead
//! of 48. The others are *wide*: their row points into a second table.
//!
//! An image has each tally in full, so its bytes do not depend on this.

use rkyv::{Archive, Deserialize, Serialize};

use crate::containers::{ChunkedTable, FrozenChunk};

const TALLIES_PER_CHUNK: usize = 4096;

/// With this bit, the others in [`PackedTally::numbers`] are a slot among the wide tallies.
const IS_WIDE: u32 = 1 << 31;

/// With this bit, the lower ones are the units of a tally that has no other number.
const HAS_ONLY_UNITS: u32 = 1 << 30;

/// Without these bits, the numbers of a user have these places. The units are the sum of two.
const FIRST_PRODUCT: BitField = BitField { start: 0, len: 20 };
const OF_FIRST_PRODUCT: BitField = BitField { start: 20, len: 4 };
const OF_OTHER_PRODUCTS: BitField = BitField { start: 24, len: 4 };
const UNPAID_HOLDS: BitField = BitField { start: 28, len: 2 };

/// What one holder has in one scope. A tally of zeros is not stored.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Tally {
    pub(super) holder: u64,
    pub(super) scope: u32,
    /// The slot of the first product of a user. Most buy only one, and so need only one tally.
    pub(super) first_product: u32,
    pub(super) of_first_product: u64,
    /// The units of all other products, each of which has a tally under an alias.
    pub(super) of_other_products: u64,
    /// The ordered units of a user or a key. Under an alias, the number that it stands for.
    pub(crate) units: u64,
    /// The holds that the user has begun, and not paid.
    pub(crate) unpaid_holds: u64,
}

/// All tallies, by slot. The slots have no gaps.
pub(crate) struct TallyRows {
    rows: ChunkedTable<PackedTally, TALLIES_PER_CHUNK>,
    wide: ChunkedTable<WideTally, TALLIES_PER_CHUNK>,
}

/// The tallies of an image.
pub(crate) struct FrozenTallies {
    rows: Vec<FrozenChunk<PackedTally>>,
    wide: Vec<FrozenChunk<WideTally>>,
}

#[derive(Clone, Copy)]
struct PackedTally {
    holder: u64,
    scope: u32,
    numbers: u32,
}

#[derive(Clone, Copy)]
struct WideTally {
    tally: Tally,
    /// The slot of the row that points to it.
    owner: u32,
}

#[derive(Clone, Copy)]
struct BitField {
    start: u32,
    len: u32,
}

impl TallyRows {
    pub(super) fn new() -> Self {
        Self { rows: ChunkedTable::new(), wide: ChunkedTable::new() }
    }

    pub(crate) fn len(&self) -> u32 {
        self.rows.len()
    }

    pub(super) fn memory_bytes(&self) -> u64 {
        self.rows.memory_bytes() + self.wide.memory_bytes()
    }

    #[inline]
    pub(super) fn scope_and_holder(&self, slot: u32) -> (u32, u64) {
        let row = self.rows.get(slot);
        (row.scope, row.holder)
    }

    #[inline]
    pub(super) fn get(&self, slot: u32) -> Tally {
        self.rows.get(slot).unpack(|wide| self.wide.get(wide).tally)
    }

    /// Returns the slot of the new row.
    #[inline]
    pub(super) fn push(&mut self, tally: Tally) -> u32 {
        let row = self.pack(self.len(), tally);
        self.rows.push(row)
    }

    /// The tally must have the scope and the holder of the row.
    #[inline]
    pub(super) fn set(&mut self, slot: u32, tally: Tally) {
        match self.rows.get(slot).wide_slot() {
            Some(wide) => self.wide.get_mut(wide).tally = tally,
            None => *self.rows.get_mut(slot) = self.pack(slot, tally),
        }
    }

    /// The last row takes the place of the removed one.
    pub(super) fn swap_remove(&mut self, slot: u32) {
        if let Some(wide) = self.rows.get(slot).wide_slot() {
            let last = self.wide.pop();
            if wide < self.wide.len() {
                *self.wide.get_mut(wide) = last;
                self.rows.get_mut(last.owner).numbers = IS_WIDE | wide;
            }
        }
        let last = self.rows.pop();
        if slot < self.len() {
            *self.rows.get_mut(slot) = last;
            if let Some(wide) = last.wide_slot() {
                self.wide.get_mut(wide).owner = slot;
            }
        }
    }

    /// See [`ChunkedTable::copy`].
    pub(crate) fn copy(&self) -> FrozenTallies {
        FrozenTallies { rows: self.rows.copy(), wide: self.wide.copy() }
    }

    pub(super) fn freeze(&mut self) -> FrozenTallies {
        FrozenTallies { rows: self.rows.freeze(), wide: self.wide.freeze() }
    }

    #[inline]
    fn pack(&mut self, owner: u32, tally: Tally) -> PackedTally {
        let numbers = tally.small_numbers().unwrap_or_else(|| {
            assert!(self.wide.len() < IS_WIDE, "no memory has space for so many tallies");
            IS_WIDE | self.wide.push(WideTally { tally, owner })
        });
        PackedTally { holder: tally.holder, scope: tally.scope, numbers }
    }
}

impl FrozenTallies {
    /// The tallies of each chunk, after the slot of its first one.
    pub(crate) fn into_chunks(self) -> impl Iterator<Item = (u32, Vec<Tally>)> {
        self.rows.into_iter().map(move |chunk| {
            let wide = |slot: u32| {
                let slot = slot as usize;
                self.wide[slot / TALLIES_PER_CHUNK].rows()[slot % TALLIES_PER_CHUNK].tally
            };
            (chunk.first_row, chunk.rows().iter().map(|row| row.unpack(wide)).collect())
        })
    }
}

impl Tally {
    pub(super) fn is_empty(&self) -> bool {
        self.of_first_product | self.of_other_products | self.units | self.unpaid_holds == 0
    }

    /// `None` if the tally is wide.
    #[inline]
    fn small_numbers(&self) -> Option<u32> {
        let numbers = FIRST_PRODUCT.write(self.first_product.into())?
            | OF_FIRST_PRODUCT.write(self.of_first_product)?
            | OF_OTHER_PRODUCTS.write(self.of_other_products)?
            | UNPAID_HOLDS.write(self.unpaid_holds)?;
        if numbers == 0 && self.units < u64::from(HAS_ONLY_UNITS) {
            return Some(HAS_ONLY_UNITS | self.units as u32);
        }
        (self.units == self.of_first_product + self.of_other_products).then_some(numbers)
    }
}

impl PackedTally {
    #[inline]
    fn wide_slot(self) -> Option<u32> {
        self.numbers.checked_sub(IS_WIDE)
    }

    #[inline]
    fn unpack(self, wide: impl FnOnce(u32) -> Tally) -> Tally {
        let Self { holder, scope, numbers } = self;
        if let Some(slot) = self.wide_slot() {
            return wide(slot);
        }
        if let Some(units) = numbers.checked_sub(HAS_ONLY_UNITS) {
            return Tally { holder, scope, units: units.into(), ..Tally::default() };
        }
        let of_first_product = OF_FIRST_PRODUCT.read(numbers);
        let of_other_products = OF_OTHER_PRODUCTS.read(numbers);
        Tally {
            holder,
            scope,
            first_product: FIRST_PRODUCT.read(numbers) as u32,
            of_first_product,
            of_other_products,
            units: of_first_product + of_other_products,
            unpaid_holds: UNPAID_HOLDS.read(numbers),
        }
    }
}

impl BitField {
    /// `None` if the value is too large.
    #[inline]
    fn write(self, value: u64) -> Option<u32> {
        (value >> self.len == 0).then_some((value as u32) << self.start)
    }

    #[inline]
    fn read(self, word: u32) -> u64 {
        u64::from(word >> self.start) % (1 << self.len)
    }
}

#[cfg(test)]
mod tests {
    use std::hash::BuildHasher;

    use super::*;
    use crate::containers::hash_key::HashKey;

    #[test]
    fn packed_rows_equal_a_plain_list_and_frozen_ones_do_not_change() {
        let edges =
            [0, 0, 0, 0, 0, 1, 3, 4, 15, 16, (1 << 20) - 1, 1 << 20, (1 << 30) - 1, 1 << 30];
        let mut rows = TallyRows::new();
        let mut plain: Vec<Tally> = Vec::new();
        let mut frozen = Vec::new();
        for step in 1..=30_000_u64 {
            let draw = |nth: u8, len: usize| HashKey::new(1).hash_one((step, nth)) as usize % len;
            let [product, first, others, units, unpaid_holds]: [u64; 5] =
                [0, 1, 2, 3, 4].map(|nth| edges[draw(nth, edges.len())]);
            let tally = Tally {
                holder: step,
                scope: 7,
                first_product: product as u32,
                of_first_product: first,
                of_other_products: others,
                units: [units, first + others][draw(5, 2)],
                unpaid_holds,
            };
            let slot = draw(6, plain.len().max(1));
            match draw(7, 4) {
                0 if !plain.is_empty() => {
                    assert_eq!(rows.get(slot as u32), plain.swap_remove(slot));
                    rows.swap_remove(slot as u32);
                }
                1 if !plain.is_empty() => {
                    plain[slot] = Tally { holder: plain[slot].holder, ..tally };
                    rows.set(slot as u32, plain[slot]);
                }
                _ => {
                    rows.push(tally);
                    plain.push(tally);
                }
            }
            if step % 10_000 == 0 {
                frozen.push((rows.freeze(), plain.clone()));
            }
        }
        assert!((TALLIES_PER_CHUNK as u32..rows.len() - 200).contains(&rows.wide.len()));
        for (image, expected) in frozen {
            assert!(image.into_chunks().flat_map(|(_, chunk)| chunk).eq(expected));
        }
        (0..rows.len()).for_each(|_| rows.swap_remove(0));
        assert_eq!(rows.memory_bytes(), 0);
    }
}
