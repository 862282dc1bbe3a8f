//! A hash map for entries that are too large for a `sharded_table`. It has many parts, which grow
//! on their own, so that no log entry has to wait until all entries are moved.

use std::collections::HashMap;
use std::hash::Hash;

use super::hash_key::HashKey;

const PART_BITS: u32 = 6;

/// An empty one has no parts.
#[derive(Clone, Debug)]
pub(crate) struct SplitMap<K, V> {
    parts: Vec<HashMap<K, V, HashKey>>,
    len: usize,
}

/// Keys that choose one part on purpose cost only a longer growth, because its hash is secret.
fn part_of(key: impl Into<u128>) -> usize {
    ((key.into() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - PART_BITS)) as usize
}

impl<K, V> Default for SplitMap<K, V> {
    fn default() -> Self {
        Self { parts: Vec::new(), len: 0 }
    }
}

impl<K: Copy + Into<u128> + Ord + Hash, V: Copy> SplitMap<K, V> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub(crate) fn get(&self, key: K) -> Option<&V> {
        self.parts.get(part_of(key))?.get(&key)
    }

    pub(crate) fn insert(&mut self, key: K, value: V, hash_key: HashKey) {
        self.parts.resize_with(1 << PART_BITS, || HashMap::with_hasher(hash_key));
        self.len += usize::from(self.parts[part_of(key)].insert(key, value).is_none());
    }

    pub(crate) fn remove(&mut self, key: K) -> Option<V> {
        let old = self.parts.get_mut(part_of(key))?.remove(&key)?;
        self.len -= 1;
        if self.len == 0 {
            self.parts = Vec::new();
        }
        Some(old)
    }

    /// The order within a part differs between nodes, so there is no other way to list the values.
    pub(crate) fn sorted_values(&self) -> Vec<V> {
        let mut all = Vec::from_iter(self.parts.iter().flatten().map(|(key, it)| (*key, *it)));
        all.sort_unstable_by_key(|(key, _)| *key);
        all.into_iter().map(|(_, value)| value).collect()
    }
}

impl<K: Copy + Into<u128> + Ord + Hash, V: Copy + PartialEq> PartialEq for SplitMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.parts == other.parts
    }
}

impl<K: Copy + Into<u128> + Ord + Hash, V: Copy + Eq> Eq for SplitMap<K, V> {}
