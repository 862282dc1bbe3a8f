//! Lets other threads ask whether the ledger may know an id or a buyer.
//!
//! They read the ledger's own tables, because a separate filter would cost each reservation two
//! more hashes and cache misses. The answer is *maybe* while the ledger moves entries of the same
//! shard, and if 44 bits of the hashes of two ids or tallies are equal.

use std::fmt;

use sluice_protocol::ProductId;

use crate::borders::Ledger;
use crate::containers::{
    HashKey, HashMemo, HashSlot, TableEntry, TableReader, position_hash, prefetch_all,
};
use crate::state::limits::{NO_SUM, UnitCount, hash_buyer, sum_key, tally_key};
use crate::state::lists::{ListHashes, ListKeys};
use crate::state::records::hash_id;

/// The tables of one ledger, which all threads can share.
#[derive(Clone)]
pub struct LedgerKeys {
    ids: TableReader<HashSlot, 8>,
    buyers: TableReader<UnitCount, 4>,
    sale_buyers: TableReader<UnitCount, 4>,
    tallies: TableReader<HashSlot, 8>,
    lists: ListKeys,
    hash_key: HashKey,
}

/// One thread's access to [`LedgerKeys`]. An answer `false` holds for the last entry that this
/// thread knows to be applied, or for a later state.
#[derive(Debug)]
pub struct KeyReader {
    keys: LedgerKeys,
    ids: HashMemo<(u64, u64)>,
    buyers: HashMemo<(u64, u32)>,
    lists: ListHashes,
}

impl Ledger {
    /// The tables of ids and buyers. They follow all later changes of this ledger.
    pub fn keys(&self) -> LedgerKeys {
        LedgerKeys {
            ids: self.orders.ids().reader(),
            buyers: self.limits.unit_counts().reader(),
            sale_buyers: self.limits.sale_sums().reader(),
            tallies: self.limits.tallies().reader(),
            lists: self.lists.keys(),
            hash_key: self.limits.unit_counts().hash_key(),
        }
    }

    /// The number under which a [`KeyReader`] knows a product. It never changes.
    pub fn product_slot(&self, product: ProductId) -> Option<u32> {
        self.stock.find(product.0)
    }
}

impl LedgerKeys {
    /// Creates the access of one thread.
    pub fn reader(&self) -> KeyReader {
        let ids = HashMemo::new(self.hash_key);
        let buyers = HashMemo::new(self.hash_key);
        KeyReader { keys: self.clone(), ids, buyers, lists: ListHashes::new(self.hash_key) }
    }
}

impl fmt::Debug for LedgerKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LedgerKeys").finish_non_exhaustive()
    }
}

impl KeyReader {
    /// Whether the id may have a record.
    #[inline]
    pub fn may_contain_id(&self, id: u128) -> bool {
        let hash = hash_id(&self.ids, id);
        self.keys.ids.may_contain(hash, |entry| entry.hash_part == position_hash(hash))
    }

    /// Whether the user may have units of the product in this slot.
    #[inline]
    pub fn may_contain_buyer(&self, slot: u32, user: u64) -> bool {
        let hash = hash_buyer(&self.buyers, user, slot);
        self.keys.buyers.may_contain(hash, |count| count.matches(user, slot))
    }

    /// Whether the user may have units that count towards the limit of a sale. Each user may, while
    /// the sums of the sale are incomplete.
    pub fn may_contain_sale_buyer(&self, sale: u64, user: u64) -> bool {
        self.may_contain_sale_buyers(sale, std::iter::once(user))
    }

    /// The same for any of these users or keys.
    #[inline]
    pub fn may_contain_sale_buyers(&self, sale: u64, mut users: impl Iterator<Item = u64>) -> bool {
        let may_contain = |user: u64, key: u32| {
            let hash = hash_buyer(&self.buyers, user, key);
            self.keys.sale_buyers.may_contain(hash, |count| count.matches(user, key))
        };
        // In the other order, a pass could add the user and end between the two reads.
        may_contain(sale, NO_SUM) || users.any(|user| may_contain(user, sum_key(sale)))
    }

    /// Whether a user or a key may have units or unpaid holds in a round or a period of a drop.
    #[inline]
    pub fn may_contain_tally(&self, scope: u32, holder: u64) -> bool {
        let (key, part) = tally_key(scope, holder);
        let hash = hash_buyer(&self.buyers, key, part);
        self.keys.tallies.may_contain(hash, |entry| entry.hash_part == position_hash(hash))
    }

    /// Whether the list of a round takes entries, and none of these users or keys has a lot in it.
    /// Either answer can be wrong, so it only chooses the way of a request.
    pub fn expects_entry(&self, round: u32, holders: impl Iterator<Item = u64>) -> bool {
        self.keys.lists.expects_entry(&self.lists, round, holders)
    }

    /// Starts to load the memory that [`Self::may_contain_id`] will read.
    #[inline]
    pub fn prefetch_ids(&self, ids: impl Iterator<Item = u128>) {
        prefetch_all(ids.map(|id| hash_id(&self.ids, id)), |hash| self.keys.ids.prefetch(hash));
    }

    /// Does the same for [`Self::may_contain_tally`].
    #[inline]
    pub fn prefetch_tallies(&self, scope: u32, holders: impl Iterator<Item = u64>) {
        self.prefetch(&self.keys.tallies, holders.map(|holder| tally_key(scope, holder)));
    }

    /// Does the same for [`Self::may_contain_buyer`].
    #[inline]
    pub fn prefetch_buyers(&self, slot: u32, users: impl Iterator<Item = u64>) {
        self.prefetch(&self.keys.buyers, users.map(|user| (user, slot)));
    }

    #[inline]
    fn prefetch<E: TableEntry, const N: usize>(
        &self,
        table: &TableReader<E, N>,
        keys: impl Iterator<Item = (u64, u32)>,
    ) {
        let hashes = keys.map(|(user, part)| hash_buyer(&self.buyers, user, part));
        prefetch_all(hashes, |hash| table.prefetch(hash));
    }
}
