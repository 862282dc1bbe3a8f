//! The copy of the bans that the net threads read. The replica updates it before it publishes the
//! applied index.
//!
//! The copy only makes refusals cheap: the ledger checks each reservation against its own table. So
//! a reader may miss a ban that the writer is just moving. But a reader must never find a ban that
//! was removed, or parts of two bans.
//!
//! The table uses linear probing, and contains the bans themselves. So a lookup usually reads one
//! cache line, which the frontend can prefetch. A general concurrent map needs three dependent
//! reads for the same lookup.

use std::fmt;
use std::hash::BuildHasher;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use arc_swap::ArcSwap;
use prefetch_index::prefetch_index;
use sluice_protocol::UserId;
use sluice_protocol::ban::BanTerms;
use sluice_protocol::response::LedgerPosition;

use super::ban_place::{BanPlace, PublishedBan};
use crate::hash_key::HashKey;
use crate::ledger::outcome::Refusal;

/// The table has 2 to the power of `SHARD_BITS` shards, and only one shard grows at a time. With a
/// million bans, a shard has about 4,000 of them.
const SHARD_BITS: u32 = 8;

/// The number of places in a shard with its first ban.
const PLACES_MIN: usize = 8;

/// The bans by user. Only the replica thread writes, and any number of threads read.
pub struct BannedUsers {
    shards: Box<[BanShard]>,
    /// Without bans, a lookup reads only this number.
    len: AtomicUsize,
    hash_key: HashKey,
}

impl fmt::Debug for BannedUsers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BannedUsers").field("len", &self.len).finish_non_exhaustive()
    }
}

impl BannedUsers {
    /// Creates an empty table.
    pub fn new(hash_key: HashKey) -> Self {
        let shards = (0..1 << SHARD_BITS).map(|_| BanShard::default()).collect();
        Self { shards, len: AtomicUsize::new(0), hash_key }
    }

    /// The refusal for a banned user. The caller must have loaded `applied` before this call. Two
    /// kinds of bans are left to the ledger: one that is newer than `applied`, and one that has
    /// ended by the ledger clock (`clock_ms`).
    #[inline]
    pub fn refusal(&self, user: UserId, applied: LedgerPosition, clock_ms: u64) -> Option<Refusal> {
        let (shard, hash) = self.shard_if_any(user)?;
        let (_, ban) = find(&shard.places.load(), hash, user).ok()?;
        let terms = BanTerms { until_ms: ban.until_ms, reason: ban.reason, cancels_holds: false };
        let is_certain =
            ban.index <= applied.index && terms.is_in_force(applied.time_ms.max(clock_ms));
        is_certain.then_some(Refusal::Banned { terms, key: None })
    }

    /// Starts to load the memory that [`Self::refusal`] will read.
    #[inline]
    pub(crate) fn prefetch(&self, user: UserId) {
        if let Some((shard, hash)) = self.shard_if_any(user) {
            let places = shard.places.load();
            prefetch_index(places.as_slice(), home(&places, hash));
        }
    }

    /// Publishes the ban that a user has at the log index `index`. `None` means that there is none.
    pub fn set(&self, user: UserId, terms: Option<BanTerms>, index: u64) {
        let (shard, hash) = self.shard_of(user);
        if terms.is_some() {
            self.make_space(shard);
        }
        let places = shard.places.load();
        let ban = terms.map(|BanTerms { until_ms, reason, .. }| PublishedBan {
            user,
            until_ms,
            reason,
            index,
        });
        match (find(&places, hash, user), ban) {
            (Ok((at, _)), Some(_)) => places[at].write(ban),
            (Err(at), Some(_)) => {
                places[at].write(ban);
                shard.len.fetch_add(1, Ordering::Relaxed);
                self.len.fetch_add(1, Ordering::Relaxed);
            }
            (Ok((at, _)), None) => {
                self.remove(&places, at);
                shard.len.fetch_sub(1, Ordering::Relaxed);
                self.len.fetch_sub(1, Ordering::Relaxed);
            }
            (Err(_), None) => {}
        }
    }

    /// Removes all bans.
    pub(crate) fn clear(&self) {
        for shard in self.shards.iter().filter(|shard| shard.len.swap(0, Ordering::Relaxed) > 0) {
            shard.places.store(Arc::default());
        }
        self.len.store(0, Ordering::Relaxed);
    }

    #[inline]
    fn shard_if_any(&self, user: UserId) -> Option<(&BanShard, u64)> {
        (self.len.load(Ordering::Relaxed) > 0).then(|| self.shard_of(user))
    }

    /// The shard of a user, and the user's hash.
    #[inline]
    fn shard_of(&self, user: UserId) -> (&BanShard, u64) {
        let hash = self.hash_key.hash_one(user);
        (&self.shards[(hash >> (u64::BITS - SHARD_BITS)) as usize], hash)
    }

    /// Doubles the places of a shard if half of them are in use. A reader that still has the old
    /// places has loaded its applied index before this call, so they are new enough for it.
    fn make_space(&self, shard: &BanShard) {
        let old = shard.places.load_full();
        if 2 * shard.len.load(Ordering::Relaxed) < old.len() {
            return;
        }
        let len = (2 * old.len()).max(PLACES_MIN);
        let new: Vec<BanPlace> = (0..len).map(|_| BanPlace::default()).collect();
        for ban in old.iter().filter_map(BanPlace::read) {
            let free = find(&new, self.hash_key.hash_one(ban.user), ban.user);
            new[free.expect_err("a user has one ban")].write(Some(ban));
        }
        shard.places.store(Arc::new(new));
    }

    /// Frees the place `gap`. Later bans move back if a search for them would end at the gap.
    fn remove(&self, places: &[BanPlace], mut gap: usize) {
        let mask = places.len() - 1;
        let mut at = (gap + 1) & mask;
        while let Some(ban) = places[at].read() {
            let from_home = at.wrapping_sub(home(places, self.hash_key.hash_one(ban.user))) & mask;
            if from_home >= at.wrapping_sub(gap) & mask {
                places[gap].write(Some(ban));
                gap = at;
            }
            at = (at + 1) & mask;
        }
        places[gap].write(None);
    }
}

#[derive(Default)]
struct BanShard {
    /// Their number is 0 or a power of two.
    places: ArcSwap<Vec<BanPlace>>,
    /// The number of bans. Only the writer uses it.
    len: AtomicUsize,
}

/// The place at which the search for this hash starts.
#[inline]
fn home(places: &[BanPlace], hash: u64) -> usize {
    hash as usize & places.len().saturating_sub(1)
}

/// Returns the ban of a user with its place. The error is the free place at which the search ends.
#[inline]
fn find(places: &[BanPlace], hash: u64, user: UserId) -> Result<(usize, PublishedBan), usize> {
    let mut at = home(places, hash);
    for _ in 0..places.len() {
        match places[at].read() {
            Some(ban) if ban.user == user => return Ok((at, ban)),
            Some(_) => at = (at + 1) & (places.len() - 1),
            None => break,
        }
    }
    Err(at)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    const APPLIED: LedgerPosition = LedgerPosition { index: 5, time_ms: 100 };

    /// Terms whose fields show to which user and version they belong.
    fn terms(user: UserId, version: u32) -> BanTerms {
        BanTerms {
            until_ms: (user.0 + 1) << 32 | u64::from(version),
            reason: version,
            cancels_holds: false,
        }
    }

    /// Users of one shard, so that a few of them collide and make it grow.
    fn users_of_one_shard(bans: &BannedUsers) -> Vec<UserId> {
        let is_in_first = |user: &UserId| std::ptr::eq(bans.shard_of(*user).0, &bans.shards[0]);
        (0..).map(UserId).filter(is_in_first).take(40).collect()
    }

    #[test]
    fn a_ban_that_is_too_new_or_has_ended_is_left_to_the_ledger() {
        let (bans, user) = (BannedUsers::new(HashKey::new(1)), UserId(0));
        let terms = BanTerms { until_ms: 200, ..BanTerms::default() };
        bans.set(user, Some(terms), 6);
        assert_eq!(bans.refusal(user, APPLIED, 100), None);
        bans.set(user, Some(terms), 5);
        assert_eq!(bans.refusal(user, APPLIED, 199), Some(Refusal::Banned { terms, key: None }));
        assert_eq!(bans.refusal(user, APPLIED, 200), None);
        bans.clear();
        bans.set(UserId(1), Some(terms), 5);
        assert_eq!(bans.refusal(user, APPLIED, 100), None);
    }

    proptest! {
        #[test]
        fn the_table_behaves_like_a_map(
            secret: u128,
            changes in prop::collection::vec((0..40_usize, any::<Option<u32>>()), 0..200),
        ) {
            let (bans, mut map) = (BannedUsers::new(HashKey::new(secret)), BTreeMap::new());
            let users = users_of_one_shard(&bans);
            for (number, version) in changes {
                let ban = version.map(|version| terms(users[number], version));
                bans.set(users[number], ban, 1);
                map.insert(users[number], ban);
                for (user, ban) in &map {
                    bans.prefetch(*user);
                    let expected = ban.map(|terms| Refusal::Banned { terms, key: None });
                    prop_assert_eq!(bans.refusal(*user, APPLIED, 0), expected);
                }
            }
        }
    }
}
