//! Outcome records: one row of 64 bytes for each id that has an outcome. Records are found by id.
//!
//! Each record is in at most one list. A hold is in the queue of its product and hold time.
//! Stock changes, buyer totals and folded orders are in lists of a
//! product. [`ListHeads`] has all other lists.
//!
//! The number of a row is its *slot*. Slots are part of the replicated state: all replicas reuse
//! free rows in the same order, last in, first out. The table that maps ids to slots is not part of
//! the replicated state, and is rebuilt from the rows. An entry of this table contains half of the
//! id's hash, and not the id. That is enough to move the entry without reading its row, and to
//! exclude nearly all other ids in a lookup.
//!
//! Deliberately not here: the effects of a state on products and users.

use std::cell::RefCell;
use std::hash::BuildHasher;
use std::hint::black_box;
use std::iter::successors;

use rkyv::rend::unaligned::u128_ule;
use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::ReservationState;
use sluice_protocol::text::{BuyerKey, TextFields};

use super::carried_carts::CarriedCarts;
use super::ending_index::Endings;
use super::forgotten::ForgottenOrders;
use super::id_horizon::IdHorizon;
use super::list::{RECORDS_PER_CHUNK, RecordList, RecordRows};
use super::lookup_index::{BLOCK_ROWS, FilterProbe, LookupIndex};
use super::row::OutcomeRecord;
use crate::containers::{
    ChunkedTable, FrozenChunk, HashKey, HashMemo, HashSlot, NO_ROW, ShardedTable, TextTable,
    id_words, insert_by_region, position_hash, prefetch_all, region_of,
};

/// The id table has 2 to the power of `SHARD_BITS` shards, and only one shard grows at a time. With
/// ten million ids, a shard has about 5,000 entries.
const SHARD_BITS: u32 = 11;

/// The ends of the lists. Together with the rows, they are the whole replicated state of the
/// records.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ListHeads {
    /// Top of the stack of free rows.
    pub(crate) free: u32,
    pub(crate) free_len: u32,
    /// Cancelled and expired reservations, tombstones, pinned refusals, counts, and the stock
    /// changes of retired products.
    pub(crate) ended: RecordList,
    /// Refusals that are not pinned, the oldest first. If there are too many, the ledger evicts the
    /// oldest: it deletes the record before its retention time has passed.
    pub(crate) refused: RecordList,
    /// Confirmed reservations, in the order of their confirmation.
    pub(crate) confirmed: RecordList,
    /// The buyer totals of retired products.
    pub(crate) retired_totals: RecordList,
}

#[inline]
pub(crate) fn hash_id(hashes: &HashMemo<(u64, u64)>, id: u128) -> u64 {
    hashes.hash(id_words(id), (id ^ id >> 64) as u64)
}

/// All outcome records.
pub(crate) struct Orders {
    pub(super) rows: RecordRows,
    pub(super) list_heads: ListHeads,
    pub(super) texts: TextTable<RECORDS_PER_CHUNK>,
    pub(super) carried_carts: CarriedCarts,
    pub(super) index: Option<LookupIndex>,
    pub(super) ids: ShardedTable<HashSlot, 8>,
    hashes: HashMemo<(u64, u64)>,
    /// Number of tombstones and pinned refusals. It is not part of an image, and is counted again
    /// when the records are loaded.
    pub(super) tombstones: u32,
    /// Number of portions in folded records. It is not part of an image either.
    pub(super) folded_portions: u32,
    /// Number of keys in the texts of reservations. Each may need a row when it is folded.
    pub(super) key_rows: u32,
    pub(super) horizon: IdHorizon,
    pub(super) endings: Endings,
    /// `None` before the first entry with the rule `lasting_orders`.
    pub(super) forgotten: Option<ForgottenOrders>,
}

impl Orders {
    pub(crate) fn with_capacity(capacity: usize, hash_key: HashKey) -> Self {
        Self {
            rows: ChunkedTable::new(),
            list_heads: ListHeads { free: NO_ROW, ..ListHeads::default() },
            texts: TextTable::default(),
            carried_carts: CarriedCarts::default(),
            index: None,
            ids: ShardedTable::with_capacity(SHARD_BITS, capacity, hash_key),
            hashes: HashMemo::new(hash_key),
            tombstones: 0,
            folded_portions: 0,
            key_rows: 0,
            horizon: IdHorizon::default(),
            endings: Endings::default(),
            forgotten: None,
        }
    }

    pub(crate) fn rows(&self) -> &RecordRows {
        &self.rows
    }

    pub(crate) fn list_heads(&self) -> &ListHeads {
        &self.list_heads
    }

    pub(crate) fn texts(&self) -> &TextTable<RECORDS_PER_CHUNK> {
        &self.texts
    }

    pub(crate) fn index(&self) -> Option<&LookupIndex> {
        self.index.as_ref()
    }

    pub(crate) fn ids(&self) -> &ShardedTable<HashSlot, 8> {
        &self.ids
    }

    pub(crate) fn folded_portions(&self) -> u32 {
        self.folded_portions
    }

    pub(crate) fn key_rows(&self) -> u32 {
        self.key_rows
    }

    pub(crate) fn horizon(&self) -> &IdHorizon {
        &self.horizon
    }

    pub(crate) fn forgotten(&self) -> Option<&ForgottenOrders> {
        self.forgotten.as_ref()
    }

    pub(crate) fn tombstones(&self) -> u32 {
        self.tombstones
    }

    /// Number of records that count towards `records_max`: all except evictable refusals and
    /// folded orders, which give way to others. The keys of reservations count too.
    pub(crate) fn len(&self) -> u32 {
        let used = self.rows.len() - self.list_heads.free_len + self.carried_carts.len();
        used - self.list_heads.refused.len - self.folded_portions + self.key_rows
    }

    /// The keys of a reservation, or of the first portion of a folded order.
    #[inline]
    pub(crate) fn keys_of(&self, slot: u32) -> &[BuyerKey] {
        if self.texts.is_unused() { &[] } else { self.texts.get(slot).keys }
    }

    /// `false` if the order of this portion certainly has no keys. It reads no texts.
    #[inline]
    pub(crate) fn may_have_keys(&self, slot: u32) -> bool {
        self.key_rows > 0 || self.get(slot).is_folded()
    }

    /// Replaces the texts of a record.
    #[inline]
    pub(crate) fn set_texts(&mut self, slot: u32, texts: TextFields<'_>) {
        self.remove_texts(slot);
        self.texts.insert(slot, texts);
        if !texts.keys.is_empty() {
            self.key_rows += texts.keys.len() as u32;
            if let Some(index) = &mut self.index {
                index.add_keys(slot, texts.keys);
            }
        }
    }

    #[inline]
    fn remove_texts(&mut self, slot: u32) {
        if self.key_rows > 0 && !self.get(slot).is_folded() {
            self.key_rows -= self.keys_of(slot).len() as u32;
        }
        self.texts.remove(slot);
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        u64::from(self.list_heads.free_len) * size_of::<OutcomeRecord>() as u64
    }

    pub(crate) fn table_bytes(&self) -> u64 {
        self.ids.memory_bytes()
            + self.endings.memory_bytes()
            + self.carried_carts.memory_bytes()
            + self.index.as_ref().map_or(0, LookupIndex::memory_bytes)
    }

    #[inline]
    fn hash(&self, id: u128) -> u64 {
        hash_id(&self.hashes, id)
    }

    /// Loads the entries of ids into the processor cache: see [`ShardedTable::prefetch`].
    #[inline]
    pub(crate) fn prefetch(&self, ids: impl Iterator<Item = u128>) {
        prefetch_all(ids.map(|id| self.hash(id)), |hash| self.ids.prefetch(hash));
    }

    #[inline]
    pub(crate) fn find(&self, id: u128) -> Option<u32> {
        self.find_key(id, false)
    }

    /// Finds an outcome or a buyer total. Both are in the same table, and the key of a buyer total
    /// is made of its product and its user. A client can choose an id that equals such a key, so
    /// `is_buyer_total` is compared too.
    #[inline]
    pub(crate) fn find_key(&self, id: u128, is_buyer_total: bool) -> Option<u32> {
        self.find_row(id, |row| if is_buyer_total { row.is_buyer_total() } else { row.has_id() })
    }

    #[inline]
    pub(super) fn find_row(
        &self,
        id: u128,
        has_kind: impl Fn(&OutcomeRecord) -> bool,
    ) -> Option<u32> {
        let hash = self.hash(id);
        let hash_part = position_hash(hash);
        let is_wanted = |entry: &HashSlot| {
            let row = self.rows.get(entry.slot);
            row.id == id && has_kind(row)
        };
        self.ids.find(hash, |entry| entry.hash_part == hash_part, is_wanted).map(|it| it.slot)
    }

    /// Whether this id may find any row, also a folded order. It reads none.
    #[inline]
    pub(crate) fn may_know(&self, id: u128) -> bool {
        let hash = self.hash(id);
        self.ids.find(hash, |entry| entry.hash_part == position_hash(hash), |_| true).is_some()
    }

    /// The slots of all entries of the id table that may be for this id.
    #[inline]
    pub(super) fn slots_with_hash_of(&self, id: u128) -> Vec<u32> {
        let found = RefCell::new(Vec::new());
        let collect = |entry: &HashSlot| {
            found.borrow_mut().push(entry.slot);
            false
        };
        let hash = self.hash(id);
        self.ids.find(hash, |entry| entry.hash_part == position_hash(hash), collect);
        found.into_inner()
    }

    /// The slots of all blocks that the lookup index does not exclude, in ascending order.
    pub(crate) fn slots_for(&self, probe: FilterProbe) -> impl Iterator<Item = u32> {
        let end = self.rows.len();
        let blocks = (0..end.div_ceil(BLOCK_ROWS)).filter(move |block| {
            self.index.as_ref().is_none_or(|index| index.may_contain(*block, probe, false))
        });
        blocks.flat_map(move |block| block * BLOCK_ROWS..end.min((block + 1) * BLOCK_ROWS))
    }

    #[inline]
    pub(crate) fn get(&self, slot: u32) -> &OutcomeRecord {
        self.rows.get(slot)
    }

    #[inline]
    pub(super) fn get_mut(&mut self, slot: u32) -> &mut OutcomeRecord {
        self.rows.get_mut(slot)
    }

    /// Overwrites a record that is in no list, and removes its texts. Its entry in the id table
    /// stays, so other threads never miss the id.
    pub(crate) fn replace(&mut self, slot: u32, record: OutcomeRecord) {
        if self.get(slot).carries_cart() {
            self.separate_cart(slot);
        }
        self.remove_texts(slot);
        self.tombstones += u32::from(record.counts_as_tombstone());
        self.tombstones -= u32::from(self.get(slot).counts_as_tombstone());
        *self.get_mut(slot) = record;
    }

    /// Lets lookups find a folded order that is in its list.
    pub(crate) fn list_folded(&mut self, slot: u32) {
        if let Some(index) = &mut self.index {
            index.add((&self.rows, &self.texts), slot, ReservationState::Confirmed);
            index.add_keys(slot, self.texts.get(self.rows.place_in_folded(slot).0).keys);
        }
    }

    /// Adds a record whose id does not exist yet. The caller adds the ids of a folded order.
    pub(crate) fn insert(&mut self, record: OutcomeRecord) -> u32 {
        debug_assert!(!record.carries_cart(), "the time of a cart belongs to one slot");
        self.tombstones += u32::from(record.counts_as_tombstone());
        let slot = match self.list_heads.free {
            NO_ROW => self.rows.push(record),
            slot => {
                let row = self.rows.get_mut(slot);
                self.list_heads.free = row.next;
                self.list_heads.free_len -= 1;
                *row = record;
                slot
            }
        };
        if !record.is_folded() {
            self.add_to_index(record.id, slot);
        }
        match &mut self.index {
            Some(index) if record.has_state(ReservationState::Held) => {
                index.add((&self.rows, &self.texts), slot, ReservationState::Held);
            }
            Some(index) if record.has_buyer() || record.is_refund() => {
                index.add_buyer((&self.rows, &self.texts), slot);
            }
            _ => {}
        }
        slot
    }

    #[inline]
    pub(crate) fn remove_from_index(&mut self, id: u128, slot: u32) {
        let hash = self.hash(id);
        let is_own =
            |entry: &HashSlot| (entry.slot, entry.hash_part) == (slot, position_hash(hash));
        let removed = self.ids.remove(hash, is_own);
        assert!(removed.is_some(), "a record is missing in the id table");
    }

    pub(crate) fn add_to_index(&mut self, id: u128, slot: u32) {
        let hash = self.hash(id);
        self.ids.insert(hash, HashSlot { hash_part: position_hash(hash), slot });
    }

    /// Returns the loaded rows, and a job that adds them to the empty id table. Another thread can
    /// read the rows during this job. The job returns `false` if two rows have the same id.
    pub(crate) fn rows_and_index_job(&mut self) -> (&RecordRows, impl FnMut() -> bool + Send) {
        let rows = &self.rows;
        let ids = &mut self.ids;
        let tombstones = &mut self.tombstones;
        let hash_key = self.hashes.hash_key();
        let job = move || {
            let is_indexed = |row: &OutcomeRecord| {
                !row.has_state(ReservationState::None)
                    && (!row.is_folded() || row.folded_portion().is_first)
            };
            let slots = (0..).zip(rows.iter()).filter(|(_, row)| is_indexed(row));
            let slots = slots.map(|(slot, row)| {
                *tombstones += u32::from(row.counts_as_tombstone());
                let id = if row.is_folded() { row.folded_order_id() } else { row.id };
                (hash_key.hash_one(id_words(id)), slot)
            });
            let mut are_unique = true;
            insert_by_region(
                slots,
                |(hash, _)| region_of(*hash),
                |batch| {
                    batch.iter().for_each(|(hash, _)| ids.prefetch(*hash));
                    for (hash, slot) in batch.iter().copied() {
                        let hash_part = position_hash(hash);
                        let is_same = |entry: &HashSlot| {
                            let row = rows.get(slot);
                            let other = rows.get(entry.slot);
                            other.id == row.id
                                && other.is_buyer_total() == row.is_buyer_total()
                                && (other.is_cart() == row.is_cart()
                                    || (other.has_cart() && row.has_cart()))
                                && other.is_refund() == row.is_refund()
                                && !(row.is_folded() || other.is_folded())
                        };
                        match ids.find(hash, |entry| entry.hash_part == hash_part, is_same) {
                            Some(_) => are_unique = false,
                            None => ids.insert(hash, HashSlot { hash_part, slot }),
                        }
                    }
                },
            );
            are_unique
        };
        (rows, job)
    }

    /// Frees the row of a record that is in no list. Returns the record.
    #[inline]
    pub(crate) fn free(&mut self, slot: u32) -> OutcomeRecord {
        let record = *self.get(slot);
        if record.carries_cart() {
            self.separate_cart(slot);
        }
        self.tombstones -= u32::from(record.counts_as_tombstone());
        if record.is_folded() {
            self.folded_portions -= 1;
        } else {
            self.remove_from_index(record.id, slot);
            self.remove_ending(slot);
        }
        self.remove_texts(slot);
        *self.rows.get_mut(slot) = OutcomeRecord::free_row(self.list_heads.free);
        self.list_heads.free = slot;
        self.list_heads.free_len += 1;
        record
    }

    /// Gives a new record its texts, which have no keys.
    #[inline]
    pub(crate) fn add_texts(&mut self, slot: u32, texts: TextFields<'_>) {
        self.texts.insert(slot, texts);
    }

    /// Builds or drops the index that makes lookups fast. A new or loaded ledger has none.
    pub(crate) fn set_lookup_index(&mut self, is_on: bool) {
        self.index = is_on.then(|| LookupIndex::build((&self.rows, &self.texts)));
    }

    /// Iterates over a linked list of records, starting at `first`.
    pub(crate) fn iter_list(&self, first: u32) -> impl Iterator<Item = u32> {
        successors(Some(first), |slot| Some(self.get(*slot).next).filter(|next| *next != NO_ROW))
    }

    /// Loads the texts for the next `rows` rows. Returns `false` if they are invalid.
    pub(crate) fn load_texts(&mut self, rows: usize, bytes: &[u8]) -> bool {
        self.texts.load(self.rows.len(), rows, bytes)
    }

    /// Appends a row of an image. Returns `false` if it has keys, but is no order.
    pub(crate) fn load_row(&mut self, record: OutcomeRecord) -> bool {
        let slot = self.rows.push(record);
        if record.is_folded() {
            self.folded_portions += 1;
            return true;
        }
        self.add_ending(slot);
        let keys = self.keys_of(slot).len() as u32;
        self.key_rows += keys;
        keys == 0 || record.has_taken_units()
    }

    pub(crate) fn load_lists(&mut self, list_heads: ListHeads) {
        self.list_heads = list_heads;
    }

    pub(crate) fn load_horizon(&mut self, horizon: IdHorizon) {
        self.horizon = horizon;
    }

    /// Drops the links that a row has in an image of the first release. Returns its successor.
    pub(crate) fn take_old_links(&mut self, slot: u32) -> u32 {
        let row = self.get_mut(slot);
        row.prev = NO_ROW;
        std::mem::replace(&mut row.next, NO_ROW)
    }

    pub(crate) fn freeze_rows(&mut self) -> Vec<FrozenChunk<OutcomeRecord>> {
        self.rows.freeze()
    }

    /// Prefetches the entries of these ids in the id table, and then their records. A lookup reads
    /// the record, and `black_box` keeps the compiler from removing the unused lookups.
    pub(crate) fn prefetch_records(&self, ids: impl Iterator<Item = u128> + Clone) {
        self.prefetch(ids.clone());
        black_box(ids.fold(0, |sum, id| sum ^ self.find(id).unwrap_or(0)));
    }

    /// Prefetches the records with these ids.
    pub(crate) fn prefetch_ids(&self, ids: &[u128_ule]) {
        self.prefetch_records(ids.iter().map(|id| id.to_native()));
    }
}
