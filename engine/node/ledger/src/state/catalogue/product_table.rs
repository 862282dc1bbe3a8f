//! All products, and the indexes that find them.
//!
//! A named product also has a number, which events, tokens and released consumers use. A product
//! keeps its name for ever. After it was retired, a new product can take the name over, and the
//! name then finds the new one.

use std::cell::Cell;
use std::collections::BTreeMap;

use sluice_protocol::limits::{PRODUCT_DRAWS_MAX, QUANTITY_MAX};
use sluice_protocol::{InvalidCause, ProductId, ProductKey, RefusedField};

use super::product::LedgerProduct;
use super::sold_history::SoldHistory;
use crate::containers::{ChunkedTable, FrozenChunk, HashKey, KeySlot, NO_ROW, ShardedTable};
use crate::state::records::{Orders, OutcomeRecord};
use crate::vocabulary::command::NamedItem;
use crate::vocabulary::outcome::{Refusal, ensure};

/// The number of rows in a chunk. A write to a chunk that an image still uses copies the whole
/// chunk.
#[cfg(not(fuzzing))]
pub(crate) const PRODUCTS_PER_CHUNK: usize = 64;

/// Small, so that a fuzzer with few products uses several chunks.
#[cfg(fuzzing)]
pub(crate) const PRODUCTS_PER_CHUNK: usize = 2;

/// The id table has 2 to the power of `SHARD_BITS` shards, and only one shard grows at a time. With
/// a million products, a shard has about 2,000 entries.
const SHARD_BITS: u32 = 9;

/// The number of products that a lookup can find without a hash.
const RECENT_PRODUCTS: usize = 256;

/// All products. They can be found by slot (the order of creation), by id, and in the order of ids.
pub(crate) struct Stock {
    rows: ChunkedTable<LedgerProduct, PRODUCTS_PER_CHUNK>,
    ids: ShardedTable<KeySlot, 4>,
    /// Entries that lookups have found in `ids`. A product keeps its slot, so they stay true.
    recent: Box<[Cell<KeySlot>; RECENT_PRODUCTS]>,
    /// The slots in the order of the product ids.
    slots_by_id: BTreeMap<u64, u32>,
    /// For each name, the slot of the newest product that has it.
    slots_by_name: BTreeMap<Box<[u8]>, u32>,
    /// For each product that has taken a name over, the slot of the one that had it before.
    predecessors: BTreeMap<u32, u32>,
    /// Slots of the products whose state may have changed since the last call of `forget_changes`.
    /// Each occurs once.
    changed: Vec<u32>,
    is_changed: Vec<bool>,
    sold_history: SoldHistory,
}

impl Stock {
    pub(crate) fn new(hash_key: HashKey) -> Self {
        Self {
            rows: ChunkedTable::new(),
            ids: ShardedTable::with_capacity(SHARD_BITS, 0, hash_key),
            recent: Box::new(
                [const { Cell::new(KeySlot { key: 0, slot: NO_ROW }) }; RECENT_PRODUCTS],
            ),
            slots_by_id: BTreeMap::new(),
            slots_by_name: BTreeMap::new(),
            predecessors: BTreeMap::new(),
            changed: Vec::new(),
            is_changed: Vec::new(),
            sold_history: SoldHistory::default(),
        }
    }

    #[inline]
    pub(crate) fn rows(&self) -> &ChunkedTable<LedgerProduct, PRODUCTS_PER_CHUNK> {
        &self.rows
    }

    pub(crate) fn freeze(&mut self) -> Vec<FrozenChunk<LedgerProduct>> {
        self.rows.freeze()
    }

    pub(crate) fn len(&self) -> u32 {
        self.rows.len()
    }

    /// Memory of the rows and tables, in bytes. The size of the B-tree is an estimate.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let tree_bytes = self.slots_by_id.len() * size_of::<(u64, u32)>();
        let extras = self.rows.iter().filter_map(|product| product.extras.as_deref());
        let extra_bytes: usize = extras.map(|it| 2 * (size_of_val(it) + it.name.len())).sum();
        let returns = self.rows.iter().filter_map(|product| product.stored_returns.as_deref());
        let boxed_bytes = extra_bytes + returns.map(size_of_val).sum::<usize>();
        self.rows.memory_bytes() + self.ids.memory_bytes() + (tree_bytes + boxed_bytes) as u64
    }

    /// The most cache lines that a lookup reads: see [`ShardedTable::longest_search`].
    #[cfg(test)]
    pub(crate) fn longest_search(&self) -> usize {
        self.ids.longest_search()
    }

    /// Number of entries that were moved because the id table grew.
    pub(crate) fn moved_entries(&self) -> u64 {
        self.ids.moved_entries()
    }

    #[inline]
    pub(crate) fn find(&self, id: u64) -> Option<u32> {
        let KeySlot { key, slot } = self.recent[id as usize % RECENT_PRODUCTS].get();
        if key == id && slot != NO_ROW { Some(slot) } else { self.search(id) }
    }

    fn search(&self, id: u64) -> Option<u32> {
        let entry = self.ids.find(self.ids.hash(id), |entry| entry.key == id, |_| true)?;
        self.recent[id as usize % RECENT_PRODUCTS].set(entry);
        Some(entry.slot)
    }

    pub(crate) fn has_names(&self) -> bool {
        !self.slots_by_name.is_empty()
    }

    pub(crate) fn slot_named(&self, name: &[u8]) -> Option<u32> {
        self.slots_by_name.get(name).copied()
    }

    /// The retired products that had the name of this one, the newest first.
    pub(crate) fn predecessors(&self, slot: u32) -> impl Iterator<Item = &LedgerProduct> {
        let slots = std::iter::successors(Some(slot), |it| self.predecessors.get(it).copied());
        slots.skip(1).map(|slot| self.get(slot))
    }

    #[inline]
    pub(crate) fn get(&self, slot: u32) -> &LedgerProduct {
        self.rows.get(slot)
    }

    /// Returns a product to be changed, and marks its state as changed.
    #[inline]
    pub(crate) fn get_mut(&mut self, slot: u32) -> &mut LedgerProduct {
        self.mark_changed(slot);
        self.rows.get_mut(slot)
    }

    /// The same for a change that its published state does not show, such as one of its lists.
    #[inline]
    pub(crate) fn get_mut_quietly(&mut self, slot: u32) -> &mut LedgerProduct {
        self.rows.get_mut(slot)
    }

    /// Adds a product that no lookup finds, to a ledger that is only written as an image.
    pub(crate) fn push_unindexed(&mut self, product: LedgerProduct) {
        self.rows.push(product);
    }

    /// Adds a product whose id does not exist yet.
    pub(crate) fn insert(&mut self, product: LedgerProduct) -> u32 {
        let id = product.id;
        if !product.name().is_empty() {
            let earlier = self.slots_by_name.insert(product.name().into(), self.rows.len());
            self.predecessors.extend(earlier.map(|earlier| (self.rows.len(), earlier)));
        }
        let slot = self.rows.push(product);
        self.ids.insert(self.ids.hash(id), KeySlot { key: id, slot });
        self.slots_by_id.insert(id, slot);
        self.is_changed.push(false);
        self.mark_changed(slot);
        slot
    }

    /// The products with this id or a greater one, in the order of ids.
    pub(crate) fn starting_at(&self, id: u64) -> impl Iterator<Item = &LedgerProduct> {
        self.slots_by_id.range(id..).map(|(_, slot)| self.rows.get(*slot))
    }

    #[inline]
    pub(crate) fn changed_slots(&self) -> &[u32] {
        &self.changed
    }

    pub(crate) fn forget_changes(&mut self) {
        for slot in self.changed.drain(..) {
            self.is_changed[slot as usize] = false;
        }
    }

    pub(crate) fn has_changed(&self, slot: u32) -> bool {
        self.is_changed[slot as usize]
    }

    /// Makes [`Self::changed_slots`] report this product.
    #[inline]
    pub(crate) fn mark_changed(&mut self, slot: u32) {
        let is_changed = &mut self.is_changed[slot as usize];
        if !*is_changed {
            *is_changed = true;
            self.changed.push(slot);
        }
    }

    pub(crate) fn sold_history(&self) -> &SoldHistory {
        &self.sold_history
    }

    /// Remembers that a product has sold units at this time, and `sold_before` until then.
    #[inline]
    pub(crate) fn note_payment(&mut self, slot: u32, time_ms: u64, sold_before: u64) {
        self.sold_history.add(slot, time_ms, sold_before);
    }

    /// Moves a paid order from the history into the sums of its product, and returns this product.
    #[inline]
    pub(crate) fn fold(&mut self, paid: &OutcomeRecord, is_dated: bool) -> &mut LedgerProduct {
        let product = self.rows.get_mut(paid.product);
        product.fold(paid);
        self.sold_history.forget(paid.product, paid.time_ms);
        self.sold_history.is_dated &= is_dated;
        if is_dated {
            product.extras.get_or_insert_default().unfolded_ms = paid.time_ms.saturating_add(1);
        }
        product
    }

    pub(crate) fn has_dated_folds(&self) -> bool {
        self.sold_history.is_dated
    }

    /// Gives this time to the products whose folded orders have none.
    pub(crate) fn date_folded_orders(&mut self, unfolded_ms: u64) {
        for slot in 0..self.len() {
            let product = self.get(slot);
            let has_time = product.extras.as_ref().is_some_and(|extras| extras.unfolded_ms > 0);
            if product.folded.units > 0 && !has_time {
                let product = self.rows.get_mut(slot);
                product.extras.get_or_insert_default().unfolded_ms = unfolded_ms;
            }
        }
        self.sold_history.is_dated = true;
    }

    /// Finds a product that is not retired.
    pub(crate) fn find_changeable_product(&self, id: u64) -> Result<u32, Refusal> {
        let slot = self.find_product(id)?;
        if self.get(slot).retired { Err(Refusal::Retired) } else { Ok(slot) }
    }

    /// No event may name a retired product.
    pub(crate) fn newest_product(&self) -> Option<u32> {
        (0..self.len()).rfind(|slot| !self.get(*slot).retired)
    }

    /// Rebuilds the history from the confirmed records. Their list must be valid.
    pub(crate) fn load_sold_history(&mut self, orders: &Orders) {
        let mut sold: Vec<u64> = self.rows().iter().map(|it| it.folded.units).collect();
        let mut slot = orders.list_heads().confirmed.head;
        while slot != NO_ROW {
            let paid = orders.get(slot);
            self.note_payment(paid.product, paid.time_ms, sold[paid.product as usize]);
            sold[paid.product as usize] += u64::from(paid.quantity);
            slot = paid.next;
        }
    }

    /// The product that a text finds. Digits with leading zeros that are no name still find a
    /// product that is older than names.
    pub(crate) fn find_name(&self, name: &[u8]) -> Option<ProductId> {
        if let Some(slot) = self.slot_named(name) {
            return Some(self.get(slot).id.into());
        }
        ProductKey::padded_number(name).filter(|id| self.predates_names(*id))
    }

    /// Whether the product exists, and was created by an entry of a format without names.
    pub(crate) fn predates_names(&self, product: ProductId) -> bool {
        let slot = self.find(product.0);
        slot.is_some_and(|slot| self.get(slot).predates_names())
    }

    /// The name of a product. Empty if it has none, or does not exist.
    pub(crate) fn product_name(&self, product: ProductId) -> &[u8] {
        self.find(product.0).map_or(&[], |slot| self.get(slot).name())
    }

    /// Whether a reserve whose product has this name has the number that the name has now. A net
    /// thread has looked it up, and 0 means that it has found none.
    #[inline(always)]
    pub(crate) fn is_current_number(&self, product: u64, name: &[u8]) -> bool {
        let is_live_owner = |slot| {
            let product = self.get(slot);
            product.name() == name && !product.retired
        };
        name.is_empty()
            || self.find(product).is_some_and(is_live_owner)
            || self.find_name(name).unwrap_or_default().0 == product
    }

    /// The number that a put creates for a text such as `0042`. A shop that began without names,
    /// and has named no product since, expects the number in its events.
    pub(crate) fn new_padded_number(&self, name: &[u8]) -> Option<u64> {
        if !self.is_older_than_names() || self.has_names() {
            return None;
        }
        let number = ProductKey::padded_number(name)?.0;
        (number != 0 && self.find(number).is_none()).then_some(number)
    }

    /// Whether a release without names has created the first product.
    #[inline]
    pub(crate) fn is_older_than_names(&self) -> bool {
        self.len() > 0 && self.get(0).predates_names()
    }

    pub(crate) fn slot_of(&self, key: &ProductKey) -> Option<u32> {
        let id = key.text().map_or(Some(key.id()), |name| self.find_name(name.as_bytes()))?;
        self.find(id.0)
    }

    /// `None` if the product in this slot is yet to be created.
    pub(crate) fn existing(&self, slot: u32) -> Option<&LedgerProduct> {
        (slot < self.len()).then(|| self.get(slot))
    }

    /// Returns the slot of a product.
    pub(crate) fn find_product(&self, id: u64) -> Result<u32, Refusal> {
        ensure(id != 0, Refusal::missing(RefusedField::Product))?;
        self.find(id).ok_or(Refusal::UnknownProduct)
    }

    /// Refuses if the product does not allow the hold time that a reserve names.
    pub(crate) fn check_hold_time(
        &self,
        product_slot: u32,
        round: u32,
        hold_ms: u32,
    ) -> Result<(), Refusal> {
        let high = self.get(product_slot).hold_age_ms_max(round);
        let cause = InvalidCause::HoldTimeForProduct { high: high.into() };
        ensure((1..=high).contains(&hold_ms), Refusal::invalid(cause, hold_ms.into()))
    }

    /// Refuses if a name has got a new product since a net thread took tokens for the request.
    #[inline]
    pub(crate) fn check_numbers<'a>(
        &self,
        mut items: impl Iterator<Item = NamedItem<'a>>,
    ) -> Result<(), Refusal> {
        let are_current = items.all(|(product, name, _)| self.is_current_number(product, name));
        ensure(are_current, Refusal::StaleProductNumber)
    }

    /// The components of a product, with the units for each of its own.
    pub(crate) fn components_of(
        &self,
        product: ProductId,
    ) -> impl Iterator<Item = (ProductId, u32)> {
        let slot = self.find(product.0);
        let components = slot.map_or(&[][..], |slot| self.get(slot).components());
        components.iter().map(|(source, units)| (self.get(*source).id.into(), *units))
    }

    /// Whether a product has orders, and would lose nothing but capacities with these components.
    pub(crate) fn sheds_capacities(&self, slot: u32, components: &[(u32, u32)]) -> bool {
        let product = self.get(slot);
        let present = product.components();
        product.held() + product.sold() > 0
            && components.len() < present.len()
            && components.iter().all(|it| present.contains(it))
            && present.iter().all(|it| components.contains(it) || self.get(it.0).is_capacity())
    }

    pub(crate) fn replace_components(&mut self, slot: u32, components: Vec<(u32, u32)>) {
        if self.get(slot).components() == components {
            return;
        }
        for (source, _) in &components {
            self.get_mut_quietly(*source).extras.get_or_insert_default().bundle_count += 1;
        }
        let own = &mut self.get_mut_quietly(slot).extras.get_or_insert_default().components;
        for (source, _) in std::mem::replace(own, components.into()) {
            self.get_mut_quietly(source).extras.get_or_insert_default().bundle_count -= 1;
        }
    }

    /// Whether the components of a loaded image could have been set.
    pub(crate) fn has_valid_components(&self) -> bool {
        let rows = self.rows();
        let mut bundle_count = vec![0; self.len() as usize];
        for (source, units) in rows.iter().flat_map(|product| product.components()) {
            match bundle_count.get_mut(*source as usize) {
                Some(count) if (1..=QUANTITY_MAX).contains(units) => *count += 1,
                _ => return false,
            }
        }
        rows.iter().zip(bundle_count).all(|(product, bundle_count)| {
            product.bundle_count() == bundle_count
                && product.components().len() <= PRODUCT_DRAWS_MAX
                && (bundle_count == 0 || (product.components().is_empty() && !product.retired))
        })
    }
}
