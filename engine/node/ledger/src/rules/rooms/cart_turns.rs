//! The turns of the carts that have used a ticket of one room. They run on room time.
//!
//! Deliberately not here: what a turn allows (`shopping`).

use std::collections::BTreeSet;

use sluice_protocol::drops::Packed;
use sluice_protocol::limits::LINE_TICKETS_MAX;
use sluice_protocol::packed;

use super::watch::HolderWatch;
use crate::containers::{HashKey, SplitMap};

/// How long after its end a room can say what has become of a turn. No badge of a door is older.
const REMEMBERED_MS: u64 = 24 * 3_600_000;

/// The most turns that one step of a room forgets.
const FORGOTTEN_PER_STEP_MAX: usize = 1024;

/// The first byte of packed turns, which tells them from the lots of a room.
const MARK: u8 = 1;

packed! {
    #[derive(Copy)]
    pub(super) struct CartTurn {
        /// The upper and the lower half of the cart's key.
        key: (u64, u64),
        /// The user whose ticket it has used.
        pub(super) holder: u64,
        pub(super) tier: u8,
        pub(super) ends_ms: u64,
    }
}

/// A cart has at most one turn, and so has a holder.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct CartTurns {
    by_cart: SplitMap<u128, CartTurn>,
    by_holder: SplitMap<u64, u128>,
    by_end: BTreeSet<(u64, u128)>,
    /// The turns of an image, until the tables get their key.
    loaded: Vec<CartTurn>,
    /// The purposes of the presales whose tickets the room has taken over, for their keys.
    pub(super) presales: Vec<Vec<u8>>,
    pub(super) watch: HolderWatch,
}

impl CartTurn {
    pub(super) fn new(cart: u128, holder: u64, tier: u8, ends_ms: u64) -> Self {
        Self { key: ((cart >> 64) as u64, cart as u64), holder, tier, ends_ms }
    }

    pub(super) fn cart(&self) -> u128 {
        u128::from(self.key.0) << 64 | u128::from(self.key.1)
    }
}

impl CartTurns {
    pub(super) fn is_empty(&self) -> bool {
        self.by_cart.len() == 0
    }

    pub(super) fn of_cart(&self, cart: u128) -> Option<&CartTurn> {
        self.by_cart.get(cart)
    }

    pub(super) fn of_holder(&self, holder: u64) -> Option<&CartTurn> {
        self.of_cart(*self.by_holder.get(holder)?)
    }

    /// The holders of the turns that end at this time or later.
    pub(super) fn holders_from(&self, room_ms: u64) -> impl Iterator<Item = u64> {
        self.by_end.range((room_ms, 0)..).filter_map(|(_, cart)| Some(self.of_cart(*cart)?.holder))
    }

    /// Notes a change of a cart. Returns whether this has a turn.
    pub(super) fn watch_cart(&mut self, cart: u128) -> bool {
        self.by_cart.get(cart).map(|turn| self.watch.note(turn.holder)).is_some()
    }

    /// With too many turns, the one that ends first gives way.
    pub(super) fn put(&mut self, turn: CartTurn, hash_key: HashKey) {
        self.remove(turn.cart());
        if let Some(&earlier) = self.by_holder.get(turn.holder) {
            self.remove(earlier);
        }
        if self.by_cart.len() == LINE_TICKETS_MAX
            && let Some(&(_, first)) = self.by_end.first()
        {
            self.remove(first);
        }
        self.by_cart.insert(turn.cart(), turn, hash_key);
        self.by_holder.insert(turn.holder, turn.cart(), hash_key);
        self.by_end.insert((turn.ends_ms, turn.cart()));
        self.watch.note(turn.holder);
    }

    /// Call it after unpacking.
    pub(super) fn index_loaded(&mut self, hash_key: HashKey) {
        std::mem::take(&mut self.loaded).into_iter().for_each(|turn| self.put(turn, hash_key));
    }

    pub(super) fn remove(&mut self, cart: u128) {
        if let Some(turn) = self.by_cart.remove(cart) {
            self.by_holder.remove(turn.holder);
            self.by_end.remove(&(turn.ends_ms, cart));
            self.watch.note(turn.holder);
        }
    }

    pub(super) fn forget_old(&mut self, room_ms: u64) {
        for _ in 0..FORGOTTEN_PER_STEP_MAX {
            match self.by_end.first() {
                Some(&(ends_ms, cart)) if ends_ms.saturating_add(REMEMBERED_MS) < room_ms => {
                    self.remove(cart);
                }
                _ => break,
            }
        }
    }
}

/// They end the section of their room. Without turns, it has the bytes of format 4.
impl Packed for CartTurns {
    fn pack(&self, out: &mut Vec<u8>) {
        if !self.is_empty() || !self.presales.is_empty() {
            out.push(MARK);
            self.by_cart.sorted_values().pack(out);
            self.presales.pack(out);
        }
    }

    fn unpack(bytes: &mut &[u8]) -> Option<Self> {
        let mut turns = Self::default();
        if let [MARK, rest @ ..] = *bytes {
            *bytes = rest;
            turns.loaded = Vec::unpack(bytes)?;
            turns.presales = Vec::unpack(bytes)?;
        }
        Some(turns)
    }
}
