//! The newest bulletins of the doors of all sales. They are only in the memory of this process.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use arc_swap::ArcSwap;
use sluice_protocol::door::{BULLETINS_MAX, BulletinBytes, BulletinHead, SIGN_OF_LIFE};
use sluice_protocol::drops::DoorCensus;

/// The number of bulletins that the board keeps at least. They need 3 MiB. A door that falls
/// further behind misses some.
const BULLETINS_KEPT: usize = 65_536;

/// A post copies the last page, and the list of the others.
const PAGE_LEN: usize = 256;

/// A door counts as running for this many milliseconds after a sign of life.
const LIFE_MS: u64 = 1500;

/// All net threads share it. A post replaces it as a whole, so no thread waits for another.
#[derive(Debug, Default)]
pub(crate) struct BulletinBoard(ArcSwap<PostedBulletins>);

#[derive(Clone, Debug, Default)]
struct PostedBulletins {
    /// The number of bulletins that were dropped, and so the cursor of the oldest one.
    dropped: u64,
    /// Each bulletin has the id of its sale. All pages but the last are full.
    pages: VecDeque<Arc<Vec<(u64, BulletinBytes)>>>,
}

impl BulletinBoard {
    /// Posts bulletins. Returns the sale's bulletins from `cursor` on, and the next cursor.
    pub(crate) fn exchange(
        &self,
        sale: u64,
        new: &[BulletinBytes],
        cursor: u64,
    ) -> (Vec<BulletinBytes>, u64) {
        if !new.is_empty() {
            self.0.rcu(|posted| posted.with(sale, new));
        }
        let posted = self.0.load();
        let len: usize = posted.pages.iter().map(|page| page.len()).sum();
        let mut next = cursor.saturating_sub(posted.dropped).min(len as u64) as usize;
        let mut found = Vec::new();
        while next < len && found.len() < BULLETINS_MAX {
            let (owner, bulletin) = posted.pages[next / PAGE_LEN][next % PAGE_LEN];
            if owner == sale {
                found.push(bulletin);
            }
            next += 1;
        }
        (found, posted.dropped + next as u64)
    }

    /// The doors that run, by their signs of life.
    pub(crate) fn census(&self, sale: Option<u64>, now_ms: u64) -> DoorCensus {
        let mut doors = BTreeMap::new();
        let mut has_doors = false;
        for (owner, bulletin) in self.0.load().pages.iter().flat_map(|page| page.iter()) {
            let head = BulletinHead::of(bulletin);
            if head.kind == SIGN_OF_LIFE && head.time_ms.get().abs_diff(now_ms) < LIFE_MS {
                has_doors = true;
                doors.extend((sale == Some(*owner)).then_some((head.sender.get(), head.level)));
            }
        }
        DoorCensus { abilities: doors.into_values().collect(), has_doors }
    }
}

impl PostedBulletins {
    fn with(&self, sale: u64, new: &[BulletinBytes]) -> Self {
        let mut posted = self.clone();
        for bulletin in new {
            match posted.pages.back_mut().filter(|page| page.len() < PAGE_LEN) {
                Some(page) => Arc::make_mut(page).push((sale, *bulletin)),
                None => posted.pages.push_back(Arc::new(vec![(sale, *bulletin)])),
            }
        }
        while posted.pages.len() > BULLETINS_KEPT / PAGE_LEN + 1 {
            posted.pages.pop_front();
            posted.dropped += PAGE_LEN as u64;
        }
        posted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_door_gets_each_bulletin_of_its_sale_once() {
        let board = BulletinBoard::default();
        board.exchange(1, &[[1; 40]], 0);
        board.exchange(2, &[[2; 40]], 0);
        let (found, cursor) = board.exchange(1, &[[3; 40]], 0);
        assert_eq!(found, [[1; 40], [3; 40]]);
        assert_eq!(board.exchange(1, &[], cursor), (Vec::new(), cursor));
        assert_eq!(board.exchange(1, &[], u64::MAX), (Vec::new(), cursor));
    }

    #[test]
    fn a_full_board_drops_its_oldest_page() {
        let board = BulletinBoard::default();
        board.exchange(1, &[[1; 40]; PAGE_LEN], 0);
        board.exchange(1, &vec![[2; 40]; BULLETINS_KEPT + 1], 0);
        let (found, cursor) = board.exchange(1, &[], 0);
        assert_eq!(found, [[2; 40]; BULLETINS_MAX]);
        assert_eq!(cursor, (PAGE_LEN + BULLETINS_MAX) as u64);
    }
}
