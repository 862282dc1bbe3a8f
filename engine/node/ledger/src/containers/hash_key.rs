//! The hash function of all tables in this crate.
//!
//! Clients choose reservation ids, users, products and group members. A client that can compute
//! hashes could choose many keys for the same position of a table. Each lookup at this position
//! would then have to compare all of these keys. SipHash-1-3 with a secret key prevents this (J.-P.
//! Aumasson, D. J. Bernstein: SipHash, 2012). Faster functions with a seed, such as foldhash, have
//! inputs that collide with every seed, or no proof that they have none.
//!
//! Nothing that leaves the process may depend on the key: no answer, no event, no byte of an image.
//! The refusal memory derives a key of its own, which a hand-over writes to the log.
//!
//! Deliberately not here: random numbers. The caller generates the key.

use std::cell::Cell;
use std::fmt;
use std::hash::{BuildHasher, Hash};

use siphasher::sip::SipHasher13;

/// The secret key with which a process hashes the keys that clients choose.
///
/// It cannot be read: it has no accessor and no serialised form, and `Debug` does not print it.
/// Generate it from a random number in each process, and use the number for nothing else.
#[derive(Clone, Copy)]
pub struct HashKey(SipHasher13);

impl HashKey {
    /// Creates a hash key from 128 random bits. Tests and simulations pass constants.
    pub fn new(secret: u128) -> Self {
        Self(SipHasher13::new_with_keys(secret as u64, (secret >> 64) as u64))
    }
}

impl BuildHasher for HashKey {
    type Hasher = SipHasher13;

    #[inline]
    fn build_hasher(&self) -> SipHasher13 {
        self.0
    }
}

impl fmt::Debug for HashKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HashKey(secret)")
    }
}

/// An id as a key. It has the same hash, but the hasher takes words faster than 16 bytes.
#[inline]
pub fn id_words(id: u128) -> (u64, u64) {
    (id as u64, (id >> 64) as u64)
}

/// Number of slots of a [`HashMemo`]. Each slot remembers one hash. There are more slots than
/// commands that are prefetched together, so the hashes from the prefetch are usually still there
/// when the commands are executed.
const MEMO_SLOTS: usize = 256;

/// A cache of the hashes of recently used table keys, for one thread. The ledger needs each hash
/// three times: to prefetch memory, to look the key up, and to insert it.
pub struct HashMemo<K> {
    hash_key: HashKey,
    slots: Box<[Cell<(K, u64)>; MEMO_SLOTS]>,
}

impl<K> fmt::Debug for HashMemo<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HashMemo(secret)")
    }
}

impl<K: Copy + Default + Eq + Hash> HashMemo<K> {
    /// Creates a cache for the hashes with this key.
    pub fn new(hash_key: HashKey) -> Self {
        let initial = (K::default(), hash_key.hash_one(K::default()));
        Self { hash_key, slots: Box::new(std::array::from_fn(|_| Cell::new(initial))) }
    }

    pub(crate) fn hash_key(&self) -> HashKey {
        self.hash_key
    }

    /// Returns the hash of a key. `slot_number`, modulo the number of slots, selects the slot that
    /// remembers the hash. Pass different slot numbers for different keys, because each slot
    /// remembers only its last key.
    #[inline]
    pub fn hash(&self, key: K, slot_number: u64) -> u64 {
        let slot = &self.slots[slot_number as usize % MEMO_SLOTS];
        let (remembered_key, hash) = slot.get();
        if remembered_key == key {
            return hash;
        }
        let hash = self.hash_key.hash_one(key);
        slot.set((key, hash));
        hash
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_does_not_reveal_the_key() {
        assert_eq!(format!("{:?}", HashKey::new(1)), format!("{:?}", HashKey::new(2)));
    }

    #[test]
    fn the_memo_returns_the_hash_of_each_key() {
        let hash_key = HashKey::new(3);
        let memo = HashMemo::new(hash_key);
        // Three consecutive keys share a slot, and each key is hashed twice in a row.
        for key in (0..1000_u64).chain(0..1000).flat_map(|key| [key, key]) {
            assert_eq!(memo.hash(key, key / 3), hash_key.hash_one(key));
        }
    }

    #[test]
    fn both_halves_of_the_secret_and_of_the_key_affect_the_hash() {
        let hash = |secret: u128, key: u128| HashKey::new(secret).hash_one(key);
        let high = 1 << 64;
        let hashes = [hash(0, 0), hash(1, 0), hash(high, 0), hash(0, 1), hash(0, high)];
        let different: std::collections::BTreeSet<u64> = hashes.into_iter().collect();
        assert_eq!(different.len(), hashes.len());
    }
}
