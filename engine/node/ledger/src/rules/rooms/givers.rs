//! The users who have given their places away. Net threads share this table with the ledger, so it
//! has parts, and a move copies only one of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use rkyv::{Archive, Deserialize, Serialize};

/// A prime, so that ids with a regular distance fill all parts.
const PARTS: u64 = 1021;

/// The last move of a user's place.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug)]
pub(crate) struct MovedPlace {
    pub(super) sale: u64,
    pub(super) giver: u64,
    pub(super) receiver: u64,
    /// As in the command.
    pub(super) position: u64,
    /// The end of the room at the move. The places of the giver before it are void.
    pub(super) void_below: u64,
}

/// The givers of one room. A clone is cheap.
#[derive(Clone, Debug, Default)]
pub struct PlaceGivers {
    parts: Arc<BTreeMap<u64, Arc<BTreeMap<u64, MovedPlace>>>>,
    len: usize,
}

impl PlaceGivers {
    /// Whether a user has given away the place at this position. This never ends.
    pub fn is_void(&self, user: u64, position: u64) -> bool {
        self.get(user).is_some_and(|moved| position < moved.void_below)
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn get(&self, giver: u64) -> Option<&MovedPlace> {
        self.parts.get(&(giver % PARTS))?.get(&giver)
    }

    /// Returns whether the giver is new.
    pub(super) fn put(&mut self, moved: MovedPlace) -> bool {
        let part = Arc::make_mut(&mut self.parts).entry(moved.giver % PARTS).or_default();
        let is_new = Arc::make_mut(part).insert(moved.giver, moved).is_none();
        self.len += usize::from(is_new);
        is_new
    }

    /// Sorted by giver.
    pub(super) fn to_rows(&self) -> Vec<MovedPlace> {
        let mut rows: Vec<_> = self.parts.values().flat_map(|it| it.values().copied()).collect();
        rows.sort_unstable_by_key(|moved| moved.giver);
        rows
    }
}
