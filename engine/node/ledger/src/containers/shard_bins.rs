//! The bins of a hash table. One thread writes it, and others read it without a lock.
//!
//! Bins never move and are never freed, so a reader needs no protection against a growing shard.
//! A *slab* has the same range of bins of every shard, and four slabs double the length of a shard.
//! A shard always uses its part of a slab completely. So slabs can have huge pages, with which a
//! lookup waits less for the page tables.
//!
//! Each shard has a seqlock (H. Boehm: Can seqlocks get along with programming language memory
//! models?, 2012). The writer takes it only to move or remove entries, because a new entry hides
//! no other one.

use std::sync::OnceLock;

use prefetch_index::prefetch_index;

use super::table_memory::{AtomicU64, BinSlab, BinWords, Ordering, fence};

/// One step of the version in the state of a shard. The version is odd during a change.
const VERSION_STEP: u64 = 1 << u32::BITS;

/// Enough slabs for 2³² bins in a shard.
const SLABS_MAX: usize = 4 * u32::BITS as usize;

/// The slab with this bin has 2 to the power of the result bins for each shard.
#[inline]
fn slab_bits(bin: usize) -> usize {
    (bin as u32 | 4).ilog2() as usize - 2
}

#[inline]
fn slab_of(bin: usize) -> usize {
    (4 * slab_bits(bin) + (bin >> slab_bits(bin))) % SLABS_MAX
}

/// The next possible length of a shard after `len`.
pub(crate) fn next_len(len: usize) -> usize {
    ((len >> slab_bits(len)) + 1) << slab_bits(len)
}

/// The bins of all shards.
pub(crate) struct ShardBins {
    slabs: [OnceLock<BinSlab>; SLABS_MAX],
    /// For each shard, its version in the upper half and its number of bins in the lower half.
    states: Box<[AtomicU64]>,
}

impl ShardBins {
    pub(crate) fn new(shards: usize) -> Self {
        Self {
            slabs: [const { OnceLock::new() }; SLABS_MAX],
            states: (0..shards).map(|_| AtomicU64::new(0)).collect(),
        }
    }

    /// The shard that the upper 16 bits of a hash select.
    #[inline]
    pub(crate) fn shard_of(&self, hash: u64) -> usize {
        ((hash >> 48) as usize * self.states.len()) >> 16
    }

    /// The number of bins in a shard. It never shrinks.
    #[inline]
    pub(crate) fn len(&self, shard: usize) -> usize {
        self.states[shard].load(Ordering::Acquire) as u32 as usize
    }

    #[inline(always)]
    pub(crate) fn bin(&self, shard: usize, bin: usize) -> &BinWords {
        let (bins, index) = self.locate(shard, bin).expect("the shard has this bin");
        &bins[index]
    }

    /// Starts to load a bin, and the next one, into which it overflows. They need not exist.
    #[inline]
    pub(crate) fn prefetch(&self, shard: usize, bin: usize) {
        if let Some((bins, index)) = self.locate(shard, bin) {
            prefetch_index(bins, index);
            prefetch_index(bins, index + 1);
        }
    }

    /// Calls `read` with the number of bins. Returns `None` if entries have moved meanwhile.
    #[inline]
    pub(crate) fn read<T>(&self, shard: usize, read: impl FnOnce(usize) -> T) -> Option<T> {
        let state = self.states[shard].load(Ordering::Acquire);
        let result = read(state as u32 as usize);
        fence(Ordering::Acquire);
        (state & VERSION_STEP == 0 && self.states[shard].load(Ordering::Relaxed) == state)
            .then_some(result)
    }

    /// Lets the writer move entries. Afterwards the shard has `len` bins.
    #[inline]
    pub(crate) fn change(&self, shard: usize, len: usize, change: impl FnOnce()) {
        let state = self.states[shard].load(Ordering::Relaxed).wrapping_add(VERSION_STEP);
        self.states[shard].store(state, Ordering::Release);
        fence(Ordering::Release);
        change();
        let version = state.wrapping_add(VERSION_STEP) & !(VERSION_STEP - 1);
        self.states[shard].store(version | len as u64, Ordering::Release);
    }

    /// Gives a shard `len` empty bins, within [`Self::change`].
    pub(crate) fn clear(&self, shard: usize, len: usize) {
        let mut start = 0;
        while start < len {
            let slab = &self.slabs[slab_of(start)];
            let width = next_len(start) - start;
            let bins = slab.get_or_init(|| BinSlab::new(self.states.len() * width)).bins();
            let words = bins[shard * width..][..width].iter().flatten();
            words.for_each(|word| word.store(0, Ordering::Relaxed));
            start += width;
        }
    }

    #[inline]
    fn locate(&self, shard: usize, bin: usize) -> Option<(&[BinWords], usize)> {
        let bits = slab_bits(bin);
        Some((self.slabs[slab_of(bin)].get()?.bins(), (shard << bits) + bin % (1 << bits)))
    }
}
