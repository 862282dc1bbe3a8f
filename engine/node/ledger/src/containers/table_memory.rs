//! The atomic words of the hash tables, and the pages in which they lie.
//!
//! The test `interleavings` of `sluice-core` compiles `shard_bins`, `table_shard` and
//! `sharded_table` with another version of this module, which has the atomics of loom. So these
//! files take their atomics from here, and their unit tests are in `tests/`.

use memmap2::{MmapMut, MmapRaw};

pub(crate) use std::sync::atomic::{AtomicU64, Ordering, fence};

pub(crate) const BIN_WORDS: usize = 8;

/// One cache line. It is empty if all words are 0.
pub(crate) type BinWords = [AtomicU64; BIN_WORDS];

/// Empty bins in a mapping of their own, because the allocator might write to all pages at once.
pub(crate) struct BinSlab(MmapRaw);

impl BinSlab {
    pub(crate) fn new(bins: usize) -> Self {
        let pages = MmapMut::map_anon(bins * size_of::<BinWords>());
        let pages = pages.expect("cannot allocate memory for a table");
        // Without huge pages, the table is only slower.
        #[cfg(target_os = "linux")]
        if pages.len() >= 2 << 20 {
            let _ = pages.advise(memmap2::Advice::HugePage);
        }
        Self(pages.into())
    }

    #[inline]
    #[allow(unsafe_code, reason = "a mapping has no safe view as atomics")]
    pub(crate) fn bins(&self) -> &[BinWords] {
        let start = self.0.as_mut_ptr();
        let len = self.0.len() / size_of::<BinWords>();
        // SAFETY: The private mapping is zeroed, starts at a page, and lives as long as `self`.
        // It is accessed only through these atomics.
        unsafe { std::slice::from_raw_parts(start.cast(), len) }
    }
}
