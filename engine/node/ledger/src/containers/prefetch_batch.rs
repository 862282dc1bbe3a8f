//! Loads a batch of table entries into the processor cache.

/// The number of commands that are prefetched together. This value is an estimate. Other values
/// were not measured.
pub const PREFETCH_BATCH: usize = 16;

/// Calls `load` for each hash. A prefetch holds up later instructions while the processor reads the
/// page tables. These reads overlap only if no hash is computed between them.
#[inline]
pub fn prefetch_all(hashes: impl Iterator<Item = u64>, load: impl Fn(u64)) {
    let mut batch = [0; PREFETCH_BATCH];
    let mut len = 0;
    for hash in hashes {
        if len == PREFETCH_BATCH {
            batch.into_iter().for_each(&load);
            len = 0;
        }
        batch[len] = hash;
        len += 1;
    }
    batch[..len].iter().copied().for_each(load);
}
