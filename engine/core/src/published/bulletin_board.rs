//! The newest bulletins of the doors of all sales. They are only in the memory of this process.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

use sluice_protocol::door::{BULLETINS_MAX, BulletinBytes};

/// The number of bulletins that the board keeps. They need 3 MiB. A door that falls further behind
/// misses some.
const BULLETINS_KEPT: usize = 65_536;

/// All net threads share it. Each door uses it about ten times a second, so a lock is enough.
#[derive(Debug, Default)]
pub(crate) struct BulletinBoard(Mutex<PostedBulletins>);

#[derive(Debug, Default)]
struct PostedBulletins {
    /// The number of bulletins that were dropped, and so the cursor of the oldest one.
    dropped: u64,
    /// Each has the id of its sale.
    kept: VecDeque<(u64, BulletinBytes)>,
}

impl BulletinBoard {
    /// Posts bulletins. Returns the sale's bulletins from `cursor` on, and the next cursor.
    pub(crate) fn exchange(
        &self,
        sale: u64,
        new: &[BulletinBytes],
        cursor: u64,
    ) -> (Vec<BulletinBytes>, u64) {
        let mut posted = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for bulletin in new {
            if posted.kept.len() == BULLETINS_KEPT {
                posted.kept.pop_front();
                posted.dropped += 1;
            }
            posted.kept.push_back((sale, *bulletin));
        }
        let end = posted.dropped + posted.kept.len() as u64;
        let mut next = cursor.clamp(posted.dropped, end);
        let mut found = Vec::new();
        while next < end && found.len() < BULLETINS_MAX {
            let (owner, bulletin) = posted.kept[(next - posted.dropped) as usize];
            if owner == sale {
                found.push(bulletin);
            }
            next += 1;
        }
        (found, next)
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
    fn a_full_board_drops_its_oldest_bulletins() {
        let board = BulletinBoard::default();
        board.exchange(1, &[[1; 40]], 0);
        board.exchange(1, &vec![[2; 40]; BULLETINS_KEPT], 0);
        assert_eq!(board.exchange(1, &[], 0), (vec![[2; 40]; BULLETINS_MAX], 129));
    }
}
