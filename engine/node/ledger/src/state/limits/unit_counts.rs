//! Unit counts: how many units of a product each user has, held and confirmed together.
//!
//! The units of all products are counted,
//! even of those without a per-user limit, because a limit can be set later. Counts are not part of
//! an image: they are rebuilt from the records.
//!
//! Deliberately not here: the limits, which belong to the products.

use std::hash::BuildHasher;

use crate::containers::{
    HashKey, HashMemo, ShardedTable, TableEntry, TableReader, insert_by_region, position_hash,
    region_of,
};
use crate::vocabulary::settings::PRODUCTS_MAX;

/// The table has 2 to the power of `SHARD_BITS` shards, and only one shard grows at a time. With
/// ten million entries, a shard has about 5,000 of them.
const SHARD_BITS: u32 = 11;
pub(crate) const COUNT_SHARDS: usize = 1 << SHARD_BITS;

/// Bits of the packed field that contain the number of units. The other bits contain the product's
/// slot. So an entry has 16 bytes instead of 24.
const UNITS_BITS: u32 = 44;

/// The most units of one product that a user can have. It is greater than any stock, so only
/// unlimited products can reach it.
const UNITS_MAX: u64 = (1 << UNITS_BITS) - 1;
const _: () = assert!(PRODUCTS_MAX as u64 <= 1 << (u64::BITS - UNITS_BITS));
const _: () = assert!(sluice_protocol::limits::STOCK_MAX <= UNITS_MAX);
const _: () = assert!(size_of::<UnitCount>() == 16);

/// The units of one product that one user has. Users without units have no entry, so a value with 0
/// units means that this place in the table is empty.
#[derive(Clone, Copy)]
pub(crate) struct UnitCount {
    user: u64,
    packed: u64,
}

impl UnitCount {
    fn new(user: u64, product: u32, units: u64) -> Self {
        Self { user, packed: u64::from(product) << UNITS_BITS | units }
    }

    fn product(&self) -> u32 {
        (self.packed >> UNITS_BITS) as u32
    }

    fn units(&self) -> u64 {
        self.packed & UNITS_MAX
    }

    #[inline]
    pub(crate) fn matches(&self, user: u64, product: u32) -> bool {
        self.user == user && self.product() == product
    }
}

impl TableEntry for UnitCount {
    #[inline]
    fn to_words(self) -> [u64; 2] {
        [self.packed, self.user]
    }

    #[inline]
    fn from_words([packed, user]: [u64; 2]) -> Self {
        Self { user, packed }
    }

    #[inline]
    fn position_hash(&self, hash_key: &HashKey) -> u32 {
        position_hash(hash_key.hash_one((self.user, self.product())))
    }
}

#[inline]
pub(crate) fn hash_buyer(hashes: &HashMemo<(u64, u32)>, user: u64, product: u32) -> u64 {
    hashes.hash((user, product), user.wrapping_add(u64::from(product) * 21))
}

/// The user would have more units than an entry can store. Nothing was changed.
pub(crate) struct CountOverflow;

/// The unit counts of all users. All methods identify a product by its slot.
pub(crate) struct UnitCounts {
    table: ShardedTable<UnitCount, 4>,
    hashes: HashMemo<(u64, u32)>,
}

impl UnitCounts {
    pub(crate) fn with_capacity(capacity: usize, hash_key: HashKey) -> Self {
        Self {
            table: ShardedTable::with_capacity(SHARD_BITS, capacity, hash_key),
            hashes: HashMemo::new(hash_key),
        }
    }

    pub(crate) fn reader(&self) -> TableReader<UnitCount, 4> {
        self.table.reader()
    }

    pub(crate) fn hash_key(&self) -> HashKey {
        self.hashes.hash_key()
    }

    pub(crate) fn can_add(&self, user: u64, product: u32, units: u64) -> bool {
        self.units(user, product) + units <= UNITS_MAX
    }

    pub(crate) fn table_bytes(&self) -> u64 {
        self.table.memory_bytes()
    }

    /// The most cache lines that a lookup reads: see [`ShardedTable::longest_search`].
    #[cfg(test)]
    pub(crate) fn longest_search(&self) -> usize {
        self.table.longest_search()
    }

    /// Number of entries that were moved because the table grew.
    pub(crate) fn moved_entries(&self) -> u64 {
        self.table.moved_entries()
    }

    #[inline]
    pub(crate) fn hash(&self, user: u64, product: u32) -> u64 {
        hash_buyer(&self.hashes, user, product)
    }

    /// Loads an entry into the processor cache: see [`ShardedTable::prefetch`].
    #[inline]
    pub(crate) fn prefetch(&self, hash: u64) {
        self.table.prefetch(hash);
    }

    #[inline]
    pub(crate) fn units(&self, user: u64, product: u32) -> u64 {
        let matches = |count: &UnitCount| count.matches(user, product);
        let found = self.table.find(self.hash(user, product), matches, |_| true);
        found.map_or(0, |count| count.units())
    }

    /// Adds units to a user's count. `units` must not be 0. Returns whether these are the user's
    /// first units of the product.
    #[inline]
    pub(crate) fn add(
        &mut self,
        user: u64,
        product: u32,
        units: u64,
    ) -> Result<bool, CountOverflow> {
        self.add_with_hash(self.hash(user, product), user, product, units)
    }

    /// Calls [`Self::add`] for each user, product and number of units, but is faster for many.
    /// An error has the amounts that did not fit.
    pub(crate) fn add_all(
        &mut self,
        amounts: impl Iterator<Item = (u64, u32, u64)>,
    ) -> Result<(), Vec<(u64, u32, u64)>> {
        let hash_key = self.hashes.hash_key();
        let amounts = amounts.map(|(user, product, units)| {
            (hash_key.hash_one((user, product)), user, product, units)
        });
        let mut too_large = Vec::new();
        insert_by_region(
            amounts,
            |(hash, ..)| region_of(*hash),
            |batch| {
                batch.iter().for_each(|(hash, ..)| self.prefetch(*hash));
                for (hash, user, product, units) in batch.iter().copied() {
                    if self.add_with_hash(hash, user, product, units).is_err() {
                        too_large.push((user, product, units));
                    }
                }
            },
        );
        if too_large.is_empty() { Ok(()) } else { Err(too_large) }
    }

    #[inline]
    fn add_with_hash(
        &mut self,
        hash: u64,
        user: u64,
        product: u32,
        units: u64,
    ) -> Result<bool, CountOverflow> {
        assert!(units > 0, "units of a unit count must not be 0");
        if units > UNITS_MAX {
            return Err(CountOverflow);
        }
        let matches = |count: &UnitCount| count.matches(user, product);
        if self.table.insert_new(hash, matches, UnitCount::new(user, product, units)) {
            return Ok(true);
        }
        let add = |count: &mut UnitCount| {
            if count.units() + units > UNITS_MAX {
                return Err(CountOverflow);
            }
            count.packed += units;
            Ok(false)
        };
        self.table.update(hash, matches, add).expect("the user has a unit count")
    }

    /// Subtracts units from a user's count. Returns whether the user has none left.
    #[inline]
    pub(crate) fn release(&mut self, user: u64, product: u32, units: u64) -> bool {
        let hash = self.hash(user, product);
        let matches = |count: &UnitCount| count.matches(user, product);
        let count = self
            .table
            .find(hash, matches, |_| true)
            .expect("the user has no unit count for this product");
        let remaining =
            count.units().checked_sub(units).expect("the user has fewer units than are released");
        if remaining == 0 {
            self.table.remove(hash, matches);
        } else {
            self.table.update(hash, matches, |count| count.packed -= units);
        }
        remaining == 0
    }

    /// All unit counts: the user, the slot of the product, and the number of units. Their order is
    /// undefined.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, u32, u64)> {
        self.table.iter().map(|count| (count.user, count.product(), count.units()))
    }

    /// The same for one shard. A unit count never changes its shard.
    pub(crate) fn iter_shard(&self, shard: usize) -> impl Iterator<Item = (u64, u32, u64)> {
        self.table.iter_shard(shard).map(|count| (count.user, count.product(), count.units()))
    }

    pub(crate) fn shard_of(&self, user: u64, product: u32) -> usize {
        self.table.shard_of(self.hash(user, product))
    }
}
