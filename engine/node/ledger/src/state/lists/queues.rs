//! The order of the carts in one list. It follows from their rows, and is not part of an image.
//!
//! Each quantity of each product has a queue. If its first cart does not fit, none of them does. So
//! finding the next turn never reads the carts that keep their places.

use std::collections::BTreeMap;

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::line::order::{EARLY_END, late_position};

/// The position of a cart in the raffle, until the draw has reached it.
pub(crate) const UNRANKED: u64 = u64::MAX;

/// The raffle has this many blocks, and each later block this many positions. Counting the carts
/// ahead reads the sums of the earlier blocks, and the carts of one.
const BLOCK_FACTOR: u64 = 1024;

/// The lower bits of a late position count the entries of the list. The upper ones have the number
/// of late visitors who were in the room before the cart.
const ENTRY_BITS: u32 = 27;
const VISITORS_MAX: u64 = 1 << 24;

/// A waiting cart, without its texts.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug)]
pub(crate) struct WaitingCart {
    /// The id of its first order.
    pub(crate) key: u128,
    pub(crate) list: u64,
    pub(crate) user: u64,
    /// The sequence of its entry, or of its last change.
    pub(crate) sequence: u64,
    pub(crate) position: u64,
    /// The last revision or time that a request has named. 0 = none.
    pub(crate) stamp: u64,
    /// The slot of its product.
    pub(crate) product: u32,
    pub(crate) quantity: u8,
    /// A bit for each of its keys that has a lot.
    pub(crate) key_lots: u8,
    pub(crate) is_stamp_time: bool,
}

/// The slot of a product, and a quantity.
pub(crate) type QueueKey = (u32, u8);

#[derive(Clone, Copy, Default)]
pub(crate) struct WaitingSum {
    pub(crate) carts: u32,
    pub(crate) units: u64,
}

/// The first position of the room that is behind the cart with this position.
pub(crate) fn place_in_room(position: u64) -> u64 {
    position.checked_sub(EARLY_END).map_or(0, |late| EARLY_END + (late >> ENTRY_BITS))
}

/// The position that a cart would have in a drop without a room.
pub(super) fn without_visitors(position: u64) -> u64 {
    position - (place_in_room(position).saturating_sub(EARLY_END) << ENTRY_BITS)
}

/// It has the slots of the carts. No queue and no sum is empty.
#[derive(Default)]
pub(crate) struct CartQueues {
    /// By their inverted sequences. The newest is first, where a search ends soonest.
    unranked: BTreeMap<u64, u32>,
    /// Each by position.
    ranked: BTreeMap<QueueKey, BTreeMap<u64, u32>>,
    /// The number of ranked carts, by their product and the first position of their block.
    blocks: BTreeMap<(u32, u64), u32>,
    sums: BTreeMap<u32, WaitingSum>,
}

impl CartQueues {
    /// Returns `false` if another cart has its place, and then changes nothing.
    pub(super) fn add(&mut self, cart: &WaitingCart, slot: u32) -> bool {
        let (queue, place) = self.queue_for(cart);
        if *queue.entry(place).or_insert(slot) != slot {
            return false;
        }
        if cart.position != UNRANKED {
            *self.blocks.entry(block_of(cart)).or_default() += 1;
        }
        let sum = self.sums.entry(cart.product).or_default();
        sum.carts += 1;
        sum.units += u64::from(cart.quantity);
        true
    }

    pub(super) fn remove(&mut self, cart: &WaitingCart) {
        let (queue, place) = self.queue_for(cart);
        queue.remove(&place).expect("each cart is in a queue");
        if cart.position != UNRANKED {
            if queue.is_empty() {
                self.ranked.remove(&(cart.product, cart.quantity));
            }
            let carts = self.blocks.get_mut(&block_of(cart)).expect("the cart was counted");
            *carts -= 1;
            if *carts == 0 {
                self.blocks.remove(&block_of(cart));
            }
        }
        self.subtract(cart);
    }

    /// Removes the oldest unranked cart, and returns its slot.
    pub(super) fn take_unranked<'a>(
        &mut self,
        cart_in: impl Fn(u32) -> &'a WaitingCart,
    ) -> Option<u32> {
        let (_, slot) = self.unranked.pop_last()?;
        self.subtract(cart_in(slot));
        Some(slot)
    }

    fn subtract(&mut self, cart: &WaitingCart) {
        let sum = self.sums.get_mut(&cart.product).expect("the cart was counted");
        sum.carts -= 1;
        sum.units -= u64::from(cart.quantity);
        if sum.carts == 0 {
            self.sums.remove(&cart.product);
        }
    }

    /// The unranked carts, the oldest first.
    pub(crate) fn unranked(&self) -> impl Iterator<Item = u32> {
        self.unranked.values().rev().copied()
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = QueueKey> {
        self.ranked.keys().copied()
    }

    /// The position and the slot of the first cart in a queue.
    pub(crate) fn first_of(&self, key: QueueKey) -> Option<(u64, u32)> {
        self.ranked.get(&key)?.first_key_value().map(|(position, slot)| (*position, *slot))
    }

    /// The position of the next cart in a queue.
    pub(crate) fn position_after(&self, key: QueueKey, position: u64) -> Option<u64> {
        self.ranked.get(&key)?.range(position + 1..).next().map(|(position, _)| *position)
    }

    /// The position of the late entry with this number. It is behind all carts, even if the room
    /// was reset, and so counts fewer `visitors` than before.
    pub(super) fn late_position(&self, number: u64, visitors: u64) -> u64 {
        let lasts = self.ranked.values().filter_map(|queue| queue.last_key_value());
        let before = lasts.map(|(position, _)| place_in_room(*position)).fold(EARLY_END, u64::max);
        late_position(number) + (visitors.min(VISITORS_MAX).max(before - EARLY_END) << ENTRY_BITS)
    }

    /// A position before all ranked carts, and before the visitors of the room.
    pub(crate) fn front_position(&self) -> u64 {
        let firsts = self.ranked.values().filter_map(|queue| queue.keys().next().copied());
        firsts.fold(EARLY_END, u64::min).saturating_sub(1)
    }

    /// The next cart to leave a list that has ended.
    pub(crate) fn first(&self) -> Option<u32> {
        self.unranked().next().or_else(|| Some(self.first_of(self.keys().next()?)?.1))
    }

    /// Each quantity of a product with its queue, the smallest first.
    pub(crate) fn of_product(
        &self,
        product: u32,
    ) -> impl Iterator<Item = (u8, &BTreeMap<u64, u32>)> {
        self.ranked.range((product, 0)..=(product, u8::MAX)).map(|(key, queue)| (key.1, queue))
    }

    pub(crate) fn sums(&self) -> &BTreeMap<u32, WaitingSum> {
        &self.sums
    }

    /// The ranked carts for the same product that are before this one.
    pub(super) fn count_ahead(&self, cart: &WaitingCart) -> u64 {
        let block @ (product, start) = block_of(cart);
        let earlier: u32 = self.blocks.range((product, 0)..block).map(|(_, carts)| carts).sum();
        let near = self.of_product(product).flat_map(|(_, queue)| {
            let before = queue.range(..cart.position).rev();
            before.take_while(move |(position, _)| without_visitors(**position) >= start)
        });
        u64::from(earlier) + near.count() as u64
    }

    fn queue_for(&mut self, cart: &WaitingCart) -> (&mut BTreeMap<u64, u32>, u64) {
        match cart.position {
            UNRANKED => (&mut self.unranked, !cart.sequence),
            position => (self.ranked.entry((cart.product, cart.quantity)).or_default(), position),
        }
    }
}

fn block_of(cart: &WaitingCart) -> (u32, u64) {
    let width = if cart.position < EARLY_END { EARLY_END / BLOCK_FACTOR } else { BLOCK_FACTOR };
    (cart.product, without_visitors(cart.position) & !(width - 1))
}
