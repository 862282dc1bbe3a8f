//! The copy of the bans that the net threads read. The replica updates it before it publishes the
//! applied index.
//!
//! The copy only makes refusals cheap. The ledger checks each reservation against its own table.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};

use papaya::HashMap;
use sluice_protocol::ban::BanTerms;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::{Answer, UserId};

use crate::hash_key::HashKey;

/// The bans by user. Each ban is stored with the log position at which it was published. Only the
/// replica thread writes, and any number of threads read.
pub struct BannedUsers {
    bans: HashMap<UserId, (BanTerms, LedgerPosition), HashKey>,
    /// Without bans, a lookup reads only this flag.
    has_bans: AtomicBool,
}

impl fmt::Debug for BannedUsers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BannedUsers").field("len", &self.bans.len()).finish()
    }
}

impl BannedUsers {
    pub(crate) fn new(hash_key: HashKey) -> Self {
        Self { bans: HashMap::with_hasher(hash_key), has_bans: AtomicBool::new(false) }
    }

    /// The refusal for a banned user. The caller must have loaded `applied` before this call.
    /// Returns `None` if the ledger clock (`clock_ms`) has reached the end of the ban, even if
    /// ledger time has not. Then the ledger decides.
    #[inline]
    pub(crate) fn refusal(
        &self,
        user: UserId,
        applied: LedgerPosition,
        clock_ms: u64,
    ) -> Option<Answer> {
        if !self.has_bans.load(Ordering::Acquire) {
            return None;
        }
        let (terms, published_at) = *self.bans.pin().get(&user)?;
        let at = if published_at.index > applied.index { published_at } else { applied };
        terms.is_in_force(at.time_ms.max(clock_ms)).then(|| Answer::banned(at, &terms))
    }

    /// Publishes the ban of each user at the log position `at`. `None` removes the user's ban.
    pub(crate) fn update(
        &self,
        bans: impl Iterator<Item = (UserId, Option<BanTerms>)>,
        at: LedgerPosition,
    ) {
        let table = self.bans.pin();
        for (user, terms) in bans {
            match terms {
                Some(terms) => table.insert(user, (terms, at)),
                None => table.remove(&user),
            };
        }
        self.has_bans.store(!table.is_empty(), Ordering::Release);
    }

    /// Removes all bans. The gate must be shut.
    pub(crate) fn clear(&self) {
        self.bans.pin().clear();
    }
}
