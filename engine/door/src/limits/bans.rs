//! The banned addresses. Each door has all of them, and the newest change of an address wins.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::RwLock;

use crate::address::Subscriber;
use crate::bulletin::{Bulletin, BulletinKind};

/// The first ban of an address, in milliseconds. Each further one lasts four times as long.
const FIRST_BAN_MS: u64 = 60_000;

/// The longest ban, in milliseconds. An address is forgiven this long after its last ban.
const DAY_MS: u64 = 24 * 3600 * 1000;

/// The most addresses in the table. Further ones are limited, but not banned.
const ADDRESSES_MAX: usize = 16_384;

/// The last ban of an address. Times are in milliseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressBan {
    /// The address.
    pub address: Subscriber,
    /// The number of its recent bans, with this one.
    pub count: u8,
    /// When the ban began or was lifted.
    pub since_ms: u64,
    /// When it ends. 0 if it was lifted.
    pub until_ms: u64,
}

impl AddressBan {
    pub(crate) fn lifted(address: Subscriber, since_ms: u64) -> Self {
        Self { address, count: 0, since_ms, until_ms: 0 }
    }

    pub(crate) fn from_bulletin(bulletin: &Bulletin) -> Self {
        Self {
            address: Subscriber(bulletin.subject.get()),
            count: bulletin.level,
            since_ms: bulletin.time_ms.get(),
            until_ms: bulletin.amount.get(),
        }
    }

    pub(crate) fn to_bulletin(self) -> Bulletin {
        let bulletin = Bulletin::new(BulletinKind::Ban, self.since_ms);
        bulletin.about(self.address.0, self.count, self.until_ms)
    }
}

#[derive(Default)]
pub(crate) struct BanTable(RwLock<HashMap<Subscriber, AddressBan>>);

impl BanTable {
    /// `None` if the address has no ban now.
    pub(crate) fn remaining(&self, address: Subscriber, now_ms: u64) -> Option<Duration> {
        let until_ms = self.0.read().get(&address)?.until_ms;
        (now_ms < until_ms).then(|| Duration::from_millis(until_ms - now_ms))
    }

    /// Bans an address for longer than the last time. `None` if it has a ban, or the table is full.
    pub(crate) fn impose(&self, address: Subscriber, now_ms: u64) -> Option<AddressBan> {
        let last = self.0.read().get(&address).copied();
        if last.is_some_and(|ban| now_ms < ban.until_ms) {
            return None;
        }
        let earlier = last.map_or(0, |ban| ban.count);
        let duration_ms = FIRST_BAN_MS.saturating_mul(4_u64.saturating_pow(earlier.into()));
        let until_ms = now_ms + duration_ms.min(DAY_MS);
        let ban =
            AddressBan { address, count: earlier.saturating_add(1), since_ms: now_ms, until_ms };
        self.merge(ban).then_some(ban)
    }

    /// Returns whether the table has changed.
    pub(crate) fn merge(&self, ban: AddressBan) -> bool {
        let mut bans = self.0.write();
        let is_new = match bans.get(&ban.address) {
            Some(known) => known.since_ms < ban.since_ms,
            None => bans.len() < ADDRESSES_MAX,
        };
        if is_new {
            bans.insert(ban.address, ban);
        }
        is_new
    }

    /// Includes the bans that have ended or were lifted.
    pub(crate) fn all(&self) -> Vec<AddressBan> {
        self.0.read().values().copied().collect()
    }

    pub(crate) fn forgive(&self, now_ms: u64) {
        let is_recent =
            |ban: &AddressBan| now_ms < ban.until_ms.max(ban.since_ms).saturating_add(DAY_MS);
        self.0.write().retain(|_, ban| is_recent(ban));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bans_grow_to_a_day_and_start_again_after_a_lift_or_a_quiet_day() {
        let (bans, address) = (BanTable::default(), Subscriber(1));
        let mut now_ms = 0;
        let mut minutes = Vec::new();
        for _ in 0..8 {
            let ban = bans.impose(address, now_ms).unwrap();
            assert_eq!(bans.impose(address, ban.until_ms - 1), None);
            minutes.push((ban.until_ms - now_ms) / 60_000);
            now_ms = ban.until_ms;
        }
        assert_eq!(minutes, [1, 4, 16, 64, 256, 1024, 1440, 1440]);
        bans.forgive(now_ms + DAY_MS);
        let old = bans.impose(address, now_ms + DAY_MS).unwrap();
        assert_eq!(old.count, 1);
        assert!(bans.merge(AddressBan::lifted(address, old.since_ms + 1)) && !bans.merge(old));
        assert_eq!(bans.impose(address, old.since_ms + 2).unwrap().count, 1);
    }
}
