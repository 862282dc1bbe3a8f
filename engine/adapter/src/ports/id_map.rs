//! A table for keys that a thread counts up itself. No client chooses them, so they need no secret
//! hash function.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

/// A table whose keys come from a counter.
pub type IdMap<T> = HashMap<u64, T, BuildHasherDefault<CounterHasher>>;

/// Fibonacci hashing, from Knuth's "The Art of Computer Programming", section 6.4.
#[derive(Default)]
pub struct CounterHasher(u64);

impl Hasher for CounterHasher {
    #[inline]
    fn finish(&self) -> u64 {
        self.0 ^ self.0 >> 32
    }

    fn write(&mut self, _: &[u8]) {
        unreachable!("each key is a u64")
    }

    #[inline]
    fn write_u64(&mut self, id: u64) {
        self.0 = id.wrapping_mul(0x9E37_79B9_7F4A_7C15);
    }
}
