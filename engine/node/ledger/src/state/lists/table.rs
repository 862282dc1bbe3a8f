//! All lists and their carts. The rows have no gaps: the last one takes the slot of a cart that
//! leaves. So a slot is valid only until the next removal, and an ended list frees its rows.

use std::collections::{BTreeMap, BTreeSet};

use sluice_protocol::line::order::Draw;
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{Texts, UserId};

use super::list::{CartList, ListState};
use super::queues::{CartQueues, WaitingCart};
use crate::containers::{
    ChunkedTable, HashKey, HashMemo, HashSlot, NO_ROW, ShardedTable, TableReader, TextTable,
    id_words, position_hash, prefetch_all,
};
use crate::state::early_list::EarlyList;

pub(super) const CARTS_PER_CHUNK: usize = 1024;

/// With a million carts, a shard of the index has about 2,000 entries.
const SHARD_BITS: u32 = 10;

/// In the index, it stands for a round whose list takes entries.
const INVITATION: u32 = NO_ROW - 1;

/// The nodes of a queue are at least half full.
const QUEUE_BYTES_PER_CART: u64 = 28;

/// Stands for the secret that keeps users from inflating the estimate of a crowd. No rule of a
/// list reads this estimate.
const NO_SECRET: [u8; 32] = [0; 32];

/// That a user was forgotten.
#[derive(rkyv::Archive, rkyv::Serialize, Clone, Copy, Debug)]
pub struct NotedForgetting {
    /// The user, or the [owner of a version](crate::owner_of_version).
    pub user: u64,
    /// The last event that can have texts of the user.
    pub sequence: u64,
}

pub(crate) struct WaitLists {
    /// By id. An ended list stays until each of its carts has had its event.
    pub(super) lists: BTreeMap<u64, CartList>,
    /// The id of each list that has not ended, by its round.
    pub(super) open: BTreeMap<u32, u64>,
    pub(super) rows: ChunkedTable<WaitingCart, CARTS_PER_CHUNK>,
    pub(super) texts: TextTable<CARTS_PER_CHUNK>,
    /// Finds a cart by its key, and by its round together with each holder of one of its lots.
    index: ShardedTable<HashSlot, 8>,
    hashes: ListHashes,
    /// Whether the last entry has left work. It is not part of an image.
    pub(super) has_work: bool,
    /// The sales whose raffles are overdue, as of the last entry. No image has them.
    pub(super) undrawn_sales: BTreeSet<u64>,
    /// The offers that have long waited for a consumer, as of the last check. No image has them.
    pub(crate) unread_offers: u64,
    /// The oldest is first.
    pub(super) forgettings: Vec<NotedForgetting>,
}

/// The hashes of the index, for one thread.
#[derive(Debug)]
pub(crate) struct ListHashes {
    carts: HashMemo<(u64, u64)>,
    lots: HashMemo<(u64, u32)>,
    rounds: HashMemo<u32>,
}

impl ListHashes {
    pub(crate) fn new(key: HashKey) -> Self {
        Self { carts: HashMemo::new(key), lots: HashMemo::new(key), rounds: HashMemo::new(key) }
    }

    fn of_cart(&self, key: u128) -> u64 {
        self.carts.hash(id_words(key), key as u64)
    }

    fn of_lot(&self, round: u32, holder: u64) -> u64 {
        self.lots.hash((holder, round), holder)
    }

    fn of_invitation(&self, round: u32) -> u64 {
        self.rounds.hash(round, round.into())
    }
}

/// What other threads can ask about the lists.
#[derive(Clone)]
pub(crate) struct ListKeys(TableReader<HashSlot, 8>);

impl ListKeys {
    pub(crate) fn expects_entry(
        &self,
        hashes: &ListHashes,
        round: u32,
        mut holders: impl Iterator<Item = u64>,
    ) -> bool {
        let has = |hash| self.0.may_contain(hash, |it| it.hash_part == position_hash(hash));
        has(hashes.of_invitation(round)) && !holders.any(|it| has(hashes.of_lot(round, it)))
    }
}

impl WaitLists {
    pub(crate) fn new(hash_key: HashKey) -> Self {
        Self {
            lists: BTreeMap::new(),
            open: BTreeMap::new(),
            rows: ChunkedTable::new(),
            texts: TextTable::default(),
            index: ShardedTable::with_capacity(SHARD_BITS, 0, hash_key),
            hashes: ListHashes::new(hash_key),
            has_work: false,
            undrawn_sales: BTreeSet::new(),
            unread_offers: 0,
            forgettings: Vec::new(),
        }
    }

    #[inline]
    pub(crate) fn has_waiting_carts(&self) -> bool {
        self.rows.len() > 0
    }

    pub(crate) fn has_work(&self) -> bool {
        self.has_work
    }

    pub(crate) fn set_has_work(&mut self, has_work: bool) {
        self.has_work = has_work;
    }

    #[inline]
    pub(crate) fn has_lists(&self) -> bool {
        !self.lists.is_empty()
    }

    pub(crate) fn ids(&self) -> Vec<u64> {
        self.lists.keys().copied().collect()
    }

    pub(crate) fn list(&self, id: u64) -> &CartList {
        &self.lists[&id]
    }

    /// The rounds whose lists have not ended.
    pub(crate) fn open_rounds(&self) -> impl Iterator<Item = u32> {
        self.open.keys().copied()
    }

    /// Call it when an ended list has no carts left.
    pub(crate) fn remove_list(&mut self, id: u64) {
        self.lists.remove(&id);
    }

    pub(crate) fn keys(&self) -> ListKeys {
        ListKeys(self.index.reader())
    }

    pub(crate) fn memory_bytes(&self) -> u64 {
        let queues = u64::from(self.rows.len()) * QUEUE_BYTES_PER_CART;
        self.rows.memory_bytes() + self.texts.memory_bytes() + self.index.memory_bytes() + queues
    }

    /// The slot of the cart with this key.
    #[inline]
    pub(crate) fn find(&self, key: u128) -> Option<u32> {
        if !self.has_waiting_carts() {
            return None;
        }
        self.search(self.hashes.of_cart(key), |slot| self.get(slot).key == key)
    }

    pub(crate) fn prefetch_carts(&self, keys: impl Iterator<Item = u128>) {
        prefetch_all(keys.map(|key| self.hashes.of_cart(key)), |hash| self.index.prefetch(hash));
    }

    pub(crate) fn prefetch_lots(&self, round: u32, users: impl Iterator<Item = u64>) {
        let hashes = users.map(|user| self.hashes.of_lot(round, user));
        prefetch_all(hashes, |hash| self.index.prefetch(hash));
    }

    pub(crate) fn get(&self, slot: u32) -> &WaitingCart {
        self.rows.get(slot)
    }

    pub(crate) fn texts_of(&self, slot: u32) -> TextFields<'_> {
        self.texts.get(slot)
    }

    pub(crate) fn round_of(&self, cart: &WaitingCart) -> u32 {
        self.lists[&cart.list].state.round
    }

    pub(crate) fn ahead_of(&self, cart: &WaitingCart) -> Option<u64> {
        self.lists[&cart.list].ahead_of(cart)
    }

    pub(crate) fn has_list_ended(&self, cart: &WaitingCart) -> bool {
        self.lists[&cart.list].state.has_ended
    }

    pub(crate) fn set_stamp(&mut self, slot: u32, stamp: u64, is_time: bool) {
        let cart = self.rows.get_mut(slot);
        cart.stamp = stamp;
        cart.is_stamp_time = is_time;
    }

    /// The slots of a user's carts, in the order of their lists.
    pub(crate) fn of_user(&self, user: u64) -> impl Iterator<Item = u32> {
        let lots = self.lists.values().filter_map(move |list| self.find_lot(list, user));
        lots.filter(move |slot| self.get(*slot).user == user)
    }

    /// Repeats that a lost cluster has removed or changed a cart, in the event with this sequence.
    pub(crate) fn repeat_end(&mut self, key: u128, sequence: u64) -> bool {
        let slot = self.find(key).filter(|slot| self.get(*slot).sequence < sequence);
        slot.map(|slot| self.remove(slot)).is_some()
    }

    pub(crate) fn of_round(&self, round: u32) -> Option<&CartList> {
        self.open.get(&round).map(|id| &self.lists[id])
    }

    pub(super) fn list_mut(&mut self, id: u64) -> &mut CartList {
        self.lists.get_mut(&id).expect("a list outlasts its carts")
    }

    pub(super) fn add_list(&mut self, state: ListState) {
        if !state.has_ended {
            self.open.insert(state.round, state.id);
        }
        let list = CartList { state, queues: CartQueues::default(), is_inviting: false };
        self.lists.insert(list.state.id, list);
    }

    pub(crate) fn set_inviting(&mut self, id: u64, is_inviting: bool) {
        let list = self.list_mut(id);
        if std::mem::replace(&mut list.is_inviting, is_inviting) != is_inviting {
            let hash = self.hashes.of_invitation(self.lists[&id].state.round);
            set_entry(&mut self.index, hash, INVITATION, is_inviting);
        }
    }

    /// The slot of the cart that has the lot of a user or a key.
    pub(crate) fn find_lot(&self, list: &CartList, holder: u64) -> Option<u32> {
        self.search(self.hashes.of_lot(list.state.round, holder), |slot| {
            let cart = self.get(slot);
            cart.list == list.state.id
                && holders(cart, self.texts.get(slot).keys).any(|it| it == holder)
        })
    }

    /// Whether a cart with its key, or with one of its lots, waits already.
    pub(crate) fn has_rival(&self, cart: &WaitingCart, keys: &[BuyerKey]) -> bool {
        let has_lot = |holder| self.find_lot(self.list(cart.list), holder).is_some();
        self.find(cart.key).is_some() || holders(cart, keys).any(has_lot)
    }

    /// Returns the slot of the cart.
    pub(crate) fn insert(&mut self, cart: WaitingCart, texts: TextFields<'_>) -> u32 {
        let slot = self.rows.push(cart);
        self.texts.insert(slot, texts);
        self.list_mut(cart.list).state.carts += 1;
        self.enqueue(slot);
        self.set_indexed(slot, true);
        slot
    }

    pub(crate) fn remove(&mut self, slot: u32) {
        self.list_mut(self.get(slot).list).state.carts -= 1;
        self.vacate(slot);
        let last = self.rows.len() - 1;
        if slot != last {
            let texts = Texts::from(self.texts.get(last));
            self.vacate(last);
            *self.rows.get_mut(slot) = *self.get(last);
            self.texts.insert(slot, texts.fields());
            self.enqueue(slot);
            self.set_indexed(slot, true);
        }
        self.rows.pop();
    }

    /// Gives the oldest unranked carts of a list their positions, and returns how many.
    pub(crate) fn rank(&mut self, id: u64, carts_max: usize, draw: &Draw) -> usize {
        let queues = &mut self.lists.get_mut(&id).expect("a list outlasts its carts").queues;
        let mut drawn = Vec::with_capacity(carts_max);
        while drawn.len() < carts_max
            && let Some(slot) = queues.take_unranked(|slot| self.rows.get(slot))
        {
            let cart = self.rows.get_mut(slot);
            cart.position = draw.position(cart.user.into());
            drawn.push((cart.position, cart.sequence, slot));
        }
        // In this order, each cart finds most of its way into its queue in the processor cache.
        drawn.sort_unstable();
        drawn.iter().for_each(|(_, _, slot)| self.enqueue(*slot));
        drawn.len()
    }

    pub(super) fn set_indexed(&mut self, slot: u32, is_indexed: bool) {
        let cart = self.rows.get(slot);
        let round = self.round_of(cart);
        let lots = holders(cart, self.texts.get(slot).keys).map(|it| self.hashes.of_lot(round, it));
        for hash in lots.chain([self.hashes.of_cart(cart.key)]) {
            set_entry(&mut self.index, hash, slot, is_indexed);
        }
    }

    /// Two users can draw the same position. The second then gets the next one.
    fn enqueue(&mut self, slot: u32) {
        let cart = self.rows.get_mut(slot);
        let list = self.lists.get_mut(&cart.list).expect("a list outlasts its carts");
        while !list.queues.add(cart, slot) {
            cart.position = cart.position.checked_add(1).expect("each entry has its own sequence");
        }
    }

    fn vacate(&mut self, slot: u32) {
        let cart = *self.get(slot);
        self.list_mut(cart.list).queues.remove(&cart);
        self.set_indexed(slot, false);
        self.texts.remove(slot);
    }

    #[inline(never)]
    fn search(&self, hash: u64, is_match: impl Fn(u32) -> bool) -> Option<u32> {
        let may_match =
            |it: &HashSlot| it.hash_part == position_hash(hash) && it.slot != INVITATION;
        self.index.find(hash, may_match, |it| is_match(it.slot)).map(|it| it.slot)
    }

    /// Gives a cart its lot or its position. `before` is the cart as it has waited in this list.
    /// `visitors` have joined the room of its round late.
    pub(crate) fn place(
        &mut self,
        cart: &mut WaitingCart,
        before: Option<WaitingCart>,
        visitors: u64,
    ) -> ListStep {
        let CartList { state: list, queues, .. } = self.list_mut(cart.list);
        let step = match before {
            Some(_) => ListStep::Changed,
            None if list.listed_ms.is_none() => ListStep::EnteredRaffle,
            None => ListStep::Entered,
        };
        if step == ListStep::EnteredRaffle {
            let user = UserId(cart.user);
            list.raffle.push(user, cart.sequence, EarlyList::hash(user, &NO_SECRET));
        } else if let Some(before) = before.filter(|_| list.drawn_key.is_none()) {
            cart.position = before.position;
        } else {
            list.late_joins += 1;
            cart.position = queues.late_position(list.late_joins, visitors);
        }
        step
    }

    pub(crate) fn draw(&mut self, id: u64, ordering_key: [u8; 32], now_ms: u64) {
        let state = &mut self.list_mut(id).state;
        state.drawn_key = Some(ordering_key);
        state.start_ms = now_ms;
    }

    pub(crate) fn set_offering(&mut self, id: u64, is_offering: bool) {
        self.list_mut(id).state.is_offering = is_offering;
    }

    pub(crate) fn count_offer(&mut self, id: u64) {
        self.list_mut(id).state.offers += 1;
    }
}

/// The user of a cart, and the numbers of its keys that have lots.
pub(super) fn holders(cart: &WaitingCart, keys: &[BuyerKey]) -> impl Iterator<Item = u64> {
    let limited = keys.iter().enumerate().filter(|(nth, _)| cart.key_lots >> nth & 1 == 1);
    limited.map(|(_, key)| key.number().0).chain([cart.user])
}

fn set_entry(index: &mut ShardedTable<HashSlot, 8>, hash: u64, slot: u32, is_present: bool) {
    let hash_part = position_hash(hash);
    if is_present {
        index.insert(hash, HashSlot { hash_part, slot });
    } else {
        let removed = index.remove(hash, |it| (it.hash_part, it.slot) == (hash_part, slot));
        assert!(removed.is_some(), "the index has each cart and each lot");
    }
}
