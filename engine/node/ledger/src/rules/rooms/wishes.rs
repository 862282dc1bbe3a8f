//! The wishes of one room: the called users who have named products, and have no ticket yet.
//!
//! A wish outlasts the threshold of its tier. So the room can go on to the users who want other
//! products, and still gives a unit that comes back to the earliest user who waits for it.
//!
//! Two kinds of wishes name no products:
//!
//! - A *kept place* wants no units. Its user has claimed what the room cannot promise, and may yet
//!   choose something else. Or the user is absent, or has just returned. It delays nobody.
//! - An *open wish* wants units of any product. It is the plain claim of a kept place.
//!
//! Deliberately not here: which wishes are kept and granted (`wish_rules`).

use std::collections::{BTreeMap, BTreeSet};

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::limits::{LINE_WISHES_MAX, QUANTITY_MAX};
use sluice_protocol::line::WantedUnits;
use sluice_protocol::response::LedgerPosition;
use zerocopy::FromZeros;

use super::admissions::{NO_TICKET_YET, RoomAdmission};
use crate::vocabulary::command::WireBytes;

#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug)]
pub(crate) struct RoomWish {
    pub(super) user: u64,
    pub(super) position: u64,
    /// The room time of the last claim.
    pub(super) seen_ms: u64,
    #[rkyv(with = WireBytes<96>)]
    pub(super) wanted: WantedUnits,
    pub(super) units_min: u32,
    pub(super) tier: u8,
    /// Whether a later user has got a ticket.
    pub(super) is_overtaken: bool,
}

/// What the wishes of one queue have in common.
type QueueKey = (u8, u32, [u8; 96]);

impl RoomWish {
    /// An open wish, or without units a kept place.
    pub(super) fn without_items(
        user: u64,
        (tier, position): (u8, u64),
        units_min: u32,
        seen_ms: u64,
    ) -> Self {
        let wanted = WantedUnits::new_zeroed();
        Self { user, position, seen_ms, wanted, units_min, tier, is_overtaken: false }
    }

    pub(super) fn is_only_place(&self) -> bool {
        self.units_min == 0
    }

    pub(super) fn names_products(&self) -> bool {
        self.wanted.items().next().is_some()
    }

    pub(super) fn is_valid(&self) -> bool {
        if self.names_products() {
            self.wanted.invalid_answer(LedgerPosition::default(), self.units_min).is_none()
        } else {
            self.units_min <= QUANTITY_MAX
        }
    }

    pub(super) fn rank(&self) -> (u64, u64) {
        (self.position, self.user)
    }

    fn queue_key(&self) -> QueueKey {
        (self.tier, self.units_min, zerocopy::transmute!(self.wanted))
    }

    pub(super) fn applicant(&self, units: u32) -> RoomAdmission {
        let Self { tier, position, user, .. } = *self;
        RoomAdmission { tier, expires_ms: NO_TICKET_YET, position, user, units }
    }
}

#[derive(Default)]
pub(super) struct RoomWishes {
    /// The wishes that want units.
    by_rank: BTreeMap<(u64, u64), RoomWish>,
    /// The kept places, by their rank.
    places: BTreeMap<(u64, u64), RoomWish>,
    positions: BTreeMap<u64, u64>,
    /// The ranks of equal wishes.
    queues: BTreeMap<QueueKey, BTreeSet<(u64, u64)>>,
    /// For each product id, the units that overtaken users want.
    owed: BTreeMap<u64, u64>,
}

impl RoomWishes {
    /// The wishes that want units, in the order of the room.
    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = &RoomWish> {
        self.by_rank.values()
    }

    /// The same, followed by the kept places.
    pub(super) fn with_places(&self) -> impl Iterator<Item = &RoomWish> {
        self.iter().chain(self.places.values())
    }

    /// The first one of all equal wishes.
    pub(super) fn first_of_each_kind(&self) -> impl Iterator<Item = &RoomWish> {
        self.queues.values().filter_map(|ranks| self.by_rank.get(ranks.first()?))
    }

    /// The number of wishes that want units.
    pub(super) fn len(&self) -> usize {
        self.by_rank.len()
    }

    /// The number of wishes and kept places.
    pub(super) fn users(&self) -> u64 {
        self.positions.len() as u64
    }

    /// Their positions from this one on, in any order.
    pub(super) fn positions_from(&self, from: u64) -> impl Iterator<Item = u64> {
        let all = self.by_rank.range((from, 0)..).chain(self.places.range((from, 0)..));
        all.map(|(_, wish)| wish.position)
    }

    pub(super) fn get(&self, user: u64) -> Option<&RoomWish> {
        let rank = (*self.positions.get(&user)?, user);
        self.by_rank.get(&rank).or_else(|| self.places.get(&rank))
    }

    pub(super) fn owed_units(&self, product: u64) -> u64 {
        self.owed.get(&product).copied().unwrap_or(0)
    }

    /// The last rank in the queue of a wish, if the wish would make it longer than `len_max`.
    pub(super) fn last_of_full_queue(&self, wish: &RoomWish, len_max: u64) -> Option<(u64, u64)> {
        let queue = self.queues.get(&wish.queue_key())?;
        if (queue.len() as u64) < len_max || queue.contains(&wish.rank()) {
            return None;
        }
        queue.last().copied()
    }

    /// Adds a wish, or replaces that of the same user. With too many kept places, the last one
    /// ends.
    pub(super) fn put(&mut self, wish: RoomWish) {
        self.remove(wish.user);
        self.positions.insert(wish.user, wish.position);
        if wish.is_only_place() {
            self.places.insert(wish.rank(), wish);
            if self.places.len() > LINE_WISHES_MAX
                && let Some(((_, last), _)) = self.places.pop_last()
            {
                self.positions.remove(&last);
            }
            return;
        }
        self.by_rank.insert(wish.rank(), wish);
        self.queues.entry(wish.queue_key()).or_default().insert(wish.rank());
        if wish.is_overtaken {
            for (product, units) in wish.wanted.items() {
                *self.owed.entry(product.0).or_default() += u64::from(units);
            }
        }
    }

    pub(super) fn remove(&mut self, user: u64) {
        let Some(position) = self.positions.remove(&user) else { return };
        if self.places.remove(&(position, user)).is_some() {
            return;
        }
        let wish = self.by_rank.remove(&(position, user)).expect("each position has its wish");
        let queue = self.queues.get_mut(&wish.queue_key()).expect("each wish has its queue");
        queue.remove(&wish.rank());
        if queue.is_empty() {
            self.queues.remove(&wish.queue_key());
        }
        if wish.is_overtaken {
            for (product, units) in wish.wanted.items() {
                *self.owed.entry(product.0).or_default() -= u64::from(units);
            }
        }
    }
}
