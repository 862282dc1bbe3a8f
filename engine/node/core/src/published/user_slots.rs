//! A table of fixed size for what support may ask about a user. It is only in the memory of this
//! process, and no decision reads it.
//!
//! A thread writes a slot without reading anything, so it never waits for memory or for another
//! thread. It replaces whatever was there. The first word of a slot is the user, mixed with the
//! other three. So a slot that two threads have written at once belongs to nobody (R. Hyatt,
//! T. Mann: A lockless transposition table implementation, 2002).

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use zerocopy::FromZeros;

pub(super) type UserSlot = [AtomicU64; 4];

/// A user has `OWN` neighbouring slots, which overlap with those of others.
#[derive(Default)]
pub(super) struct UserSlots<const OWN: usize>(Box<[UserSlot]>);

impl<const OWN: usize> UserSlots<OWN> {
    /// With 0 slots, it keeps nothing. The system provides each page at its first use.
    pub(super) fn new(slots: usize) -> Self {
        let slots = if slots == 0 { 0 } else { slots + OWN };
        Self(<[UserSlot]>::new_box_zeroed_with_elems(slots).expect("the settings limit it"))
    }

    #[inline]
    pub(super) fn is_on(&self) -> bool {
        !self.0.is_empty()
    }

    /// Writes one of the slots of a user. At least one word must not be 0.
    #[inline]
    pub(super) fn put(&self, user: u64, nth: usize, words: [u64; 3]) {
        let Some([owner, stored @ ..]) = self.0.get(self.first_slot(user) + nth) else { return };
        owner.store(mix(user, words), Relaxed);
        stored.iter().zip(words).for_each(|(stored, word)| stored.store(word, Relaxed));
    }

    pub(super) fn get(&self, user: u64, nth: usize) -> Option<[u64; 3]> {
        let slot = self.0.get(self.first_slot(user) + nth)?;
        let [owner, words @ ..] = slot.each_ref().map(|word| word.load(Relaxed));
        (words != [0; 3] && owner == mix(user, words)).then_some(words)
    }

    pub(super) fn of_user(&self, user: u64) -> impl Iterator<Item = [u64; 3]> {
        (0..OWN).filter_map(move |nth| self.get(user, nth))
    }

    #[inline]
    fn first_slot(&self, user: u64) -> usize {
        let starts = self.0.len().saturating_sub(OWN) as u128;
        ((u128::from(scramble(user)) * starts) >> 64) as usize
    }
}

impl<const OWN: usize> fmt::Debug for UserSlots<OWN> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "UserSlots({} slots)", self.0.len())
    }
}

/// It needs no secret key: chosen users can only replace slots, as any flood does.
#[inline]
pub(super) fn scramble(value: u64) -> u64 {
    value.wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

#[inline]
fn mix(user: u64, words: [u64; 3]) -> u64 {
    user ^ words.into_iter().fold(0, |hash: u64, word| scramble(hash.rotate_left(32) ^ word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slot_that_two_threads_have_written_belongs_to_nobody() {
        for torn in 1..4 {
            let table = UserSlots::<4>::new(1);
            table.put(1, 0, [42, 5, 0]);
            assert_eq!(table.get(1, 0), Some([42, 5, 0]));
            table.0.iter().for_each(|slot| slot[torn].store(43, Relaxed));
            assert!((0..100).all(|user| table.of_user(user).count() == 0));
        }
    }

    #[test]
    fn a_table_without_slots_keeps_nothing() {
        let table = UserSlots::<4>::new(0);
        table.put(1, 0, [42, 5, 0]);
        assert_eq!(table.of_user(1).count(), 0);
    }
}
