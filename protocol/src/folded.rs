//! The sums over folded reservations. When the ledger deletes the record of an old confirmed
//! reservation, it adds the reservation to these sums.
//!
//! The ledger and an order system compute these sums in the same way. So a reconciliation can still
//! compare old orders with the ledger. The hash detects accidental differences, and does not
//! protect against an attacker. The hash function will never change.

use crate::{ProductId, ReservationId, ReservationState, UserId};

/// The sums of the folded reservations of one product.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FoldedSales {
    /// The number of reservations.
    pub reservations: u64,
    /// Their units.
    pub units: u64,
    /// The sum of their [`reservation_hash`], modulo 2^128.
    pub hash: u128,
    /// The sequence of the earliest confirmation among them. 0 if there is none.
    pub first_sequence: u64,
    /// The sequence of the latest confirmation among them. 0 if there is none.
    pub last_sequence: u64,
}

impl FoldedSales {
    /// Adds one reservation. `sequence` is that of its confirmation.
    pub fn add(&mut self, units: u32, hash: u128, sequence: u64) {
        if self.reservations == 0 || sequence < self.first_sequence {
            self.first_sequence = sequence;
        }
        self.last_sequence = self.last_sequence.max(sequence);
        self.reservations += 1;
        self.units += u64::from(units);
        self.hash = self.hash.wrapping_add(hash);
    }
}

/// The hash of a held or confirmed reservation.
pub fn reservation_hash(
    id: ReservationId,
    product: ProductId,
    user: UserId,
    quantity: u32,
    state: ReservationState,
) -> u128 {
    let quantity_and_state = u64::from(quantity) | (state as u64) << 32;
    hash_words(&[id.0 as u64, (id.0 >> 64) as u64, product.0, user.0, quantity_and_state])
}

/// A 128-bit hash that depends on every bit of the words. Each 64-bit half has its own seed, and
/// applies one step of splitmix64 for each word (Steele, Lea, Flood: Fast splittable pseudorandom
/// number generators, 2014).
pub fn hash_words(words: &[u64]) -> u128 {
    const SEEDS: [u64; 2] = [0x536c_7569_6365_3031, 0x536c_7569_6365_3032];
    let hash_with_seed = |seed| words.iter().fold(seed, |hash, word| splitmix64(hash ^ word));
    let [low, high] = SEEDS.map(hash_with_seed);
    u128::from(high) << 64 | u128::from(low)
}

fn splitmix64(word: u64) -> u64 {
    let word = word.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let word = (word ^ word >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let word = (word ^ word >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ word >> 31
}
