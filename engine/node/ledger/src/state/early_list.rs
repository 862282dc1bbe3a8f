//! What a room remembers of its early crowd: a Merkle tree, and an estimate of its size. Both
//! together need at most 10 KiB, for any number of users.
//!
//! The estimate uses the k smallest hashes of the user ids (Z. Bar-Yossef et al.: Counting Distinct
//! Elements in a Data Stream, 2002). It needs no floating-point numbers, so all nodes agree on it.
//!
//! Deliberately not here: the list itself, which is in the `Joined` events.

use std::hash::Hasher;

use rkyv::{Archive, Deserialize, Serialize};
use siphasher::sip::SipHasher13;
use sluice_protocol::UserId;
use sluice_protocol::line::order::{self, Bytes32};

/// The number of hashes in the sample. The standard error is 1 divided by its square root.
const SAMPLE_LEN: usize = 1024;

/// The summary of the early list.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, Default)]
pub(crate) struct EarlyList {
    /// The number of joins.
    pub(crate) len: u64,
    /// The sequences of the first and of the last `Joined` event.
    pub(crate) sequences: (u64, u64),
    /// The roots of the complete subtrees of the Merkle tree.
    peaks: Vec<[u8; 32]>,
    /// The smallest hashes of user ids, in ascending order.
    sample: Vec<u64>,
}

impl EarlyList {
    /// `secret` keeps users from choosing ids with small hashes, which would inflate the estimate.
    pub(crate) fn hash(user: UserId, secret: &[u8; 32]) -> [u8; 8] {
        let mut hasher = SipHasher13::new_with_key(secret.first_chunk().expect("16 of 32 bytes"));
        hasher.write(&user.0.to_le_bytes());
        hasher.finish().to_le_bytes()
    }

    /// Adds a join whose event has this sequence, with the [hash](Self::hash) of its user.
    pub(crate) fn push(&mut self, user: UserId, sequence: u64, hash: [u8; 8]) {
        order::push_leaf(&mut self.peaks, self.len, user);
        self.len += 1;
        self.sequences = (if self.len == 1 { sequence } else { self.sequences.0 }, sequence);

        let hash = u64::from_le_bytes(hash);
        if self.sample.get(SAMPLE_LEN - 1).is_none_or(|largest| hash < *largest)
            && let Err(index) = self.sample.binary_search(&hash)
        {
            self.sample.truncate(SAMPLE_LEN - 1);
            self.sample.insert(index, hash);
        }
    }

    pub(crate) fn root(&self) -> Bytes32 {
        order::root_of(&self.peaks)
    }

    /// The number of different users. It is exact below the size of the sample.
    pub(crate) fn crowd(&self) -> u64 {
        let Some(largest) = self.sample.get(SAMPLE_LEN - 1) else {
            return self.sample.len() as u64;
        };
        let estimate = ((SAMPLE_LEN as u128 - 1) << 64) / u128::from(*largest);
        estimate.clamp(SAMPLE_LEN as u128, self.len.into()) as u64
    }

    /// Whether a loaded list is consistent.
    pub(crate) fn is_valid(&self) -> bool {
        self.len < order::EARLY_END
            && self.peaks.len() == self.len.count_ones() as usize
            && self.sample.len() as u64 <= self.len.min(SAMPLE_LEN as u64)
            && self.sample.is_sorted_by(|hash, next| hash < next)
    }
}
