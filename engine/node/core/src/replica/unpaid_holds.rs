//! The holds of each user, so that `LimitReached` can name the unpaid cart that is in the way.
//!
//! This index follows the events, and is no part of the replicated state. The ledger checks each
//! hold that it gets from here. A refusal reads one bin, and searches no records.

use std::hash::BuildHasher;

use hashbrown::HashTable;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ReservationId, Status, UserId};

use crate::hash_key::HashKey;
use crate::ledger::Ledger;
use crate::ledger::command::CartCommand;

/// Only one shard grows at a time, so no hold waits for a large table to be copied.
const SHARDS: usize = 256;
/// Further portions of one user are left out, because they all share one hash.
const PORTIONS_OF_USER_MAX: usize = 16;

/// The portions that purchases hold.
#[derive(Debug)]
pub(super) struct UnpaidHolds {
    hash_key: HashKey,
    shards: Vec<HashTable<HeldPortion>>,
}

#[derive(Debug)]
struct HeldPortion {
    /// That of its user.
    hash: u64,
    /// As bytes, the id needs no padding.
    id: [u8; 16],
}

impl UnpaidHolds {
    pub(super) fn of(ledger: &Ledger, hash_key: HashKey) -> Self {
        let mut holds = Self { hash_key, shards: (0..SHARDS).map(|_| HashTable::new()).collect() };
        ledger.held_purchases().for_each(|(user, id)| holds.add(user, id));
        holds
    }

    #[inline]
    pub(super) fn add(&mut self, user: UserId, id: ReservationId) {
        let (hash, shard) = self.place_of(user);
        let shard = &mut self.shards[shard];
        if shard.iter_hash(hash).filter(|it| it.hash == hash).count() < PORTIONS_OF_USER_MAX {
            shard.insert_unique(hash, HeldPortion { hash, id: id.0.to_le_bytes() }, |it| it.hash);
        }
    }

    #[inline]
    pub(super) fn remove(&mut self, user: UserId, id: ReservationId) {
        let (hash, shard) = self.place_of(user);
        if let Ok(entry) = self.shards[shard].find_entry(hash, |it| it.id == id.0.to_le_bytes()) {
            entry.remove();
        }
    }

    /// The texts for the answers to the items of one cart: the id of the hold that is in the way.
    pub(super) fn explain<'l>(
        &self,
        ledger: &'l Ledger,
        items: &[CartCommand],
        answers: &[Answer],
    ) -> TextFields<'l> {
        let is_at_limit = |answer: &Answer| answer.status() == Some(Status::LimitReached);
        if !is_at_limit(&answers[0]) {
            return TextFields::NONE;
        }
        let (hash, shard) = self.place_of(UserId(items[0].item.reserve.user));
        let held = self.shards[shard].iter_hash(hash).filter(|it| it.hash == hash);
        let held = held.map(|it| ReservationId(u128::from_le_bytes(it.id)));
        let failed =
            items.iter().zip(answers).find(|(_, it)| it.is_failed_line() && is_at_limit(it));
        let id =
            failed.and_then(|(it, answer)| ledger.hold_in_the_way(&it.item.reserve, answer, held));
        TextFields { id: id.unwrap_or_default(), ..TextFields::NONE }
    }

    /// A table uses the lowest and the highest bits of a hash, so others choose the shard.
    #[inline]
    fn place_of(&self, user: UserId) -> (u64, usize) {
        let hash = self.hash_key.hash_one(user.0);
        (hash, (hash >> u32::BITS) as usize % SHARDS)
    }
}
