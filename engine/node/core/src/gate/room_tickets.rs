//! The tickets and the turns of one line, as net threads read them. Only a leader fills the table.
//!
//! It changes in place. The replica first publishes the index of a change, and a reader loads this
//! index last. So what a reader has seen is true at its applied index, unless that index is higher.

use std::sync::atomic::Ordering::{AcqRel, Acquire, Release};
use std::sync::atomic::{AtomicU8, AtomicU64, fence};

use sluice_ledger::{HolderNews, HolderStanding, RoomSummary};

use crate::hash_key::HashKey;

/// The index of a table that does not follow the ledger.
const OUTDATED: u64 = u64::MAX;

/// The flags of a [`RoomSummary`].
const GIVES_TURNS: u8 = 1;
const HAS_PROMISES: u8 = 2;
const CHECKS_KEYS: u8 = 4;

#[derive(Debug)]
pub(crate) struct RoomTickets {
    pub(crate) line_id: u64,
    holders: papaya::HashMap<u64, HolderStanding, HashKey>,
    room_ms: AtomicU64,
    flags: AtomicU8,
    changed_index: AtomicU64,
}

impl RoomTickets {
    pub(crate) fn new(line_id: u64, hash_key: HashKey) -> Self {
        Self {
            line_id,
            holders: papaya::HashMap::with_hasher(hash_key),
            room_ms: AtomicU64::new(0),
            flags: AtomicU8::new(0),
            changed_index: AtomicU64::new(OUTDATED),
        }
    }

    #[inline]
    pub(crate) fn standing(&self, user: u64) -> Option<HolderStanding> {
        self.holders.pin().get(&user).copied()
    }

    /// Loads the standings of these users, so that their cache misses overlap.
    pub(crate) fn prefetch(&self, users: impl Iterator<Item = u64>) {
        let table = self.holders.pin();
        users.for_each(|user| _ = std::hint::black_box(table.get(&user)));
    }

    #[inline]
    pub(crate) fn summary(&self) -> RoomSummary {
        let flags = self.flags.load(Acquire);
        RoomSummary {
            room_ms: self.room_ms.load(Acquire),
            gives_turns: flags & GIVES_TURNS != 0,
            has_promises: flags & HAS_PROMISES != 0,
            checks_keys: flags & CHECKS_KEYS != 0,
        }
    }

    /// Whether all earlier reads of this thread were true at this applied index.
    #[inline]
    pub(crate) fn was_true_at(&self, index: u64) -> bool {
        fence(Acquire);
        self.changed_index.load(Acquire) <= index
    }

    pub(crate) fn is_outdated(&self) -> bool {
        self.changed_index.load(Acquire) == OUTDATED
    }

    pub(crate) fn mark_outdated(&self) {
        self.changed_index.store(OUTDATED, Release);
    }

    /// Call it before `index` is published as applied.
    pub(crate) fn follow(&self, news: &HolderNews, index: u64) {
        let HolderNews { summary, is_complete, holders } = news;
        if !is_complete && holders.is_empty() && *summary == self.summary() {
            return;
        }
        self.changed_index.swap(index, AcqRel);
        let table = self.holders.pin();
        if *is_complete {
            table.clear();
        }
        for (user, standing) in holders {
            match standing {
                Some(standing) => table.insert(*user, *standing),
                None => table.remove(user),
            };
        }
        let flag = |is_set: bool, flag: u8| if is_set { flag } else { 0 };
        let flags = flag(summary.gives_turns, GIVES_TURNS)
            | flag(summary.has_promises, HAS_PROMISES)
            | flag(summary.checks_keys, CHECKS_KEYS);
        self.flags.store(flags, Release);
        self.room_ms.store(summary.room_ms, Release);
    }
}
