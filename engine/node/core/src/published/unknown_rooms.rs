//! The rooms that doors serve although no sale has their name. A door closes the paths of such a
//! room, so the operator must hear of it. They are only in the memory of this process.

use std::collections::BTreeMap;

use arc_swap::ArcSwap;
use sluice_protocol::sale::SaleName;

use super::PublishedState;

/// The most names. All of them must fit into one warning.
const NAMES_MAX: usize = 16;

/// A door posts twice a second, so after this many milliseconds it no longer has the room.
const SILENCE_MS: u64 = 3000;

/// A door gets this many milliseconds to read that the ledger has just removed its drop.
const PATIENCE_MS: u64 = 1000;

/// All net threads share it. Its times are those of the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct UnknownRooms(ArcSwap<BTreeMap<SaleName, PostTimes>>);

#[derive(Clone, Copy, Debug)]
struct PostTimes {
    first_ms: u64,
    last_ms: u64,
}

impl PublishedState {
    /// The names under which doors keep posting although no sale has them, in alphabetical order.
    pub fn unknown_room_names(&self, mono_ms: u64) -> Vec<SaleName> {
        let rooms = self.unknown_rooms.0.load();
        let lasting = rooms.iter().filter(|(_, posts)| {
            posts.first_ms + PATIENCE_MS <= posts.last_ms && mono_ms < posts.last_ms + SILENCE_MS
        });
        lasting.map(|(name, _)| *name).filter(|name| !self.sales.pin().contains_key(name)).collect()
    }
}

impl UnknownRooms {
    pub(crate) fn note(&self, name: SaleName, now_ms: u64) {
        self.0.rcu(|rooms| {
            let mut rooms = BTreeMap::clone(rooms);
            rooms.retain(|_, posts| now_ms < posts.last_ms + SILENCE_MS);
            let first_ms = rooms.remove(&name).map_or(now_ms, |posts| posts.first_ms);
            if rooms.len() < NAMES_MAX {
                rooms.insert(name, PostTimes { first_ms, last_ms: now_ms });
            }
            rooms
        });
    }
}
