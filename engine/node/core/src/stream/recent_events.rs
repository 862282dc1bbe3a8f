//! The newest events in memory. The replica thread writes them and the net threads read them, and
//! neither waits for the other.
//!
//! The events are in a ring of blocks. Each slot of the ring is an atomically replaced pointer.
//! Events that are not yet in files are never removed. The others are removed, oldest first, when
//! the memory limit is exceeded. Events that all groups have acknowledged have a smaller limit.
//!
//! A reader may find a newer block in a slot than it expected, because the replica thread has
//! reused the slot in the meantime. The reader then searches again, and gets the events of the old
//! block from files.
//!
//! Deliberately not here: files.

use std::sync::Arc;

use sluice_protocol::event::EventRecord;

use super::EventBlock;
use super::event_counts::EventCounts;
use crate::sync::{ArcSwapOption, AtomicU64, AtomicUsize, Ordering};

/// The memory limit for events that are also in files, in bytes.
const RECENT_BYTES_MAX: usize = 64 << 20;

/// Events that all groups have acknowledged may use the memory limit divided by this number. They
/// stay for readers without a group.
pub(super) const ACKED_DIVISOR: usize = 16;

/// The largest number of blocks that one call of [`RecentEvents::release`] removes. A group can
/// acknowledge all blocks of the ring at once.
const RELEASED_PER_CALL_MAX: usize = 64;

/// The number of blocks in the ring.
const BLOCKS_MAX: usize = 1 << 15;

/// The largest number of blocks that one read returns. It limits reads of blocks that contain only
/// a few events each.
const BLOCKS_PER_READ_MAX: u64 = 4096;

/// The range of events that the node has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamRange {
    /// The oldest retained event, in memory or in files. `last + 1` if there is none.
    pub first: u64,
    /// The newest event. 0 if there never was one.
    pub last: u64,
}

/// The ring of the newest events. The replica thread calls `push`, `release` and `reset`, the
/// thread that writes the event files calls [`Self::set_stored_upto`] and
/// [`Self::set_first_stored`], and any thread may read.
#[derive(Debug)]
pub struct RecentEvents {
    ring: Box<[ArcSwapOption<EventBlock>]>,
    /// `front` is the number of the oldest block, and `back` is the number of the next block to be
    /// added. Only the replica thread writes them.
    front: AtomicU64,
    back: AtomicU64,
    /// The size of all blocks.
    bytes: AtomicUsize,
    last: AtomicU64,
    /// The oldest event in the files.
    first_stored: AtomicU64,
    /// Events up to this sequence can be read from files.
    stored_upto: AtomicU64,
    pub(super) event_counts: EventCounts,
    bytes_max: usize,
}

impl Default for RecentEvents {
    fn default() -> Self {
        Self::new(RECENT_BYTES_MAX, BLOCKS_MAX)
    }
}

impl Drop for RecentEvents {
    /// Skips the slots that were never used. They own nothing, but dropping a slot has to visit all
    /// threads.
    fn drop(&mut self) {
        let used = usize::try_from(self.back.load(Ordering::Relaxed)).unwrap_or(usize::MAX);
        std::mem::take(&mut self.ring).into_iter().skip(used).for_each(std::mem::forget);
    }
}

impl RecentEvents {
    /// Creates the default ring, but with at most this much memory.
    pub fn within(bytes_max: usize) -> Self {
        Self::new(RECENT_BYTES_MAX.min(bytes_max), BLOCKS_MAX)
    }

    /// Creates a ring with a memory limit for events that are also in files, and a fixed number of
    /// blocks.
    pub fn new(bytes_max: usize, blocks_max: usize) -> Self {
        Self {
            ring: (0..blocks_max).map(|_| ArcSwapOption::empty()).collect(),
            front: AtomicU64::new(0),
            back: AtomicU64::new(0),
            bytes: AtomicUsize::new(0),
            last: AtomicU64::new(0),
            first_stored: AtomicU64::new(1),
            stored_upto: AtomicU64::new(0),
            event_counts: EventCounts::default(),
            bytes_max,
        }
    }

    /// Appends the next events. Only the replica thread may call this.
    pub(crate) fn push(&self, block: Arc<EventBlock>) {
        assert_eq!(block.first(), self.last() + 1, "a new block must follow the last event");
        let last = block.last();
        self.event_counts.count(block.events());
        let bytes = self.bytes.load(Ordering::Relaxed) + block.byte_len();
        self.bytes.store(bytes, Ordering::Relaxed);
        self.trim();
        let back = self.back.load(Ordering::Relaxed);
        if back - self.front.load(Ordering::Relaxed) < self.ring.len() as u64 {
            self.slot(back).store(Some(block));
            self.back.store(back + 1, Ordering::Release);
        } else {
            // The ring is full, and its oldest block is not completely in files yet. So no block
            // can be removed. Merge the newest two blocks instead.
            let newest =
                self.slot(back - 1).load_full().expect("a full ring contains a newest block");
            self.slot(back - 1).store(Some(Arc::new(newest.concat(&block))));
        }
        self.last.store(last, Ordering::Release);
    }

    /// Restarts at the sequence `next`, because the node does not have the events before it in
    /// memory. Only the replica thread may call this. `first_stored` is not changed, because
    /// earlier events may still be in files, and consumers must not get the answer `Gap` for them.
    /// The thread that writes the event files updates `first_stored` later.
    pub(crate) fn reset(&self, next: u64) {
        let front = self.front.load(Ordering::Relaxed);
        let back = self.back.load(Ordering::Relaxed);
        self.front.store(back, Ordering::Release);
        (front..back).for_each(|number| self.slot(number).store(None));
        self.bytes.store(0, Ordering::Relaxed);
        self.event_counts.clear(next);
        self.stored_upto.store(next - 1, Ordering::Release);
        self.last.store(next - 1, Ordering::Release);
    }

    /// Removes old blocks whose events are in files and not beyond `acked_upto`, while the smaller
    /// limit is exceeded. Only the replica thread may call this.
    pub(super) fn release(&self, acked_upto: u64) {
        for _ in 0..RELEASED_PER_CALL_MAX {
            let is_small = self.bytes.load(Ordering::Relaxed) <= self.bytes_max / ACKED_DIVISOR;
            if is_small || !self.remove_oldest(acked_upto) {
                return;
            }
        }
    }

    /// Removes the oldest blocks while the limits are exceeded and their events are in files.
    fn trim(&self) {
        let exceeds_limits = || {
            let blocks = self.back.load(Ordering::Relaxed) - self.front.load(Ordering::Relaxed);
            self.bytes.load(Ordering::Relaxed) > self.bytes_max || blocks >= self.ring.len() as u64
        };
        while exceeds_limits() && self.remove_oldest(u64::MAX) {}
    }

    /// Removes the oldest block if its events are in files and not beyond `upto`. Returns whether
    /// it was removed.
    fn remove_oldest(&self, upto: u64) -> bool {
        let upto = upto.min(self.stored_upto.load(Ordering::Acquire));
        let front = self.front.load(Ordering::Relaxed);
        // If the ring has no blocks, all its slots are empty.
        let Some(oldest) = self.block(front).filter(|block| block.last() <= upto) else {
            return false;
        };
        self.bytes.fetch_sub(oldest.byte_len(), Ordering::Relaxed);
        self.front.store(front + 1, Ordering::Release);
        self.slot(front).store(None);
        true
    }

    /// Reports that events up to this sequence can be read from files.
    pub fn set_stored_upto(&self, upto: u64) {
        self.stored_upto.fetch_max(upto, Ordering::Release);
    }

    /// Reports the oldest event in the files.
    pub fn set_first_stored(&self, first: u64) {
        self.first_stored.store(first, Ordering::Release);
    }

    /// The range of events in memory and in files.
    pub fn range(&self) -> StreamRange {
        StreamRange { first: self.first_stored.load(Ordering::Acquire), last: self.last() }
    }

    /// The sequence of the newest event. 0 if there never was one.
    #[inline]
    pub fn last(&self) -> u64 {
        self.last.load(Ordering::Acquire)
    }

    /// Returns the block that contains `sequence`, and the next blocks until there are at least
    /// `events` events. The result may have fewer at the end of the stream, or if it contains
    /// [`BLOCKS_PER_READ_MAX`] blocks. `None` if the event `sequence` is no longer in memory. Empty
    /// if it does not exist yet.
    pub(crate) fn blocks_from(&self, sequence: u64, events: u64) -> Option<Vec<Arc<EventBlock>>> {
        if sequence > self.last() {
            return Some(Vec::new());
        }
        let (oldest, number, back) = self.find_block(sequence)?;
        let mut event_count = oldest.last() + 1 - sequence;
        let mut next = oldest.last() + 1;
        let mut blocks = vec![oldest];
        for number in number + 1..back.min(number + BLOCKS_PER_READ_MAX) {
            let next_block =
                self.block(number).filter(|block| event_count < events && block.first() == next);
            let Some(block) = next_block else { break };
            event_count += block.events().len() as u64;
            next = block.last() + 1;
            blocks.push(block);
        }
        Some(blocks)
    }

    /// The sequence of the first event at or after a ledger time. `None` if the events in memory
    /// are not sufficient to determine it.
    pub(crate) fn first_at_or_after(&self, time_ms: u64) -> Option<u64> {
        let is_before = |event: &EventRecord| event.time_ms() < time_ms;
        let ends_before = |block: &EventBlock| block.events().last().is_some_and(is_before);
        let (number, back) = self.search_blocks(ends_before);
        let found = if number < back { Some(self.block(number)?) } else { None };
        if let Some(block) = found.as_ref().filter(|block| is_before(&block.events()[0])) {
            return Some(block.first() + block.events().partition_point(is_before) as u64);
        }
        // The result is the first event of the found block, or the next future event if no block
        // was found. This is certain only if the previous block is still in memory and ends before
        // `time_ms`. Otherwise an older event may be at or after this time too.
        let previous = self.block(number.checked_sub(1)?).filter(|block| ends_before(block))?;
        let next = previous.last() + 1;
        found.is_none_or(|block| block.first() == next).then_some(next)
    }

    /// Returns the block that contains `sequence`, its number, and the number after the last block.
    fn find_block(&self, sequence: u64) -> Option<(Arc<EventBlock>, u64, u64)> {
        loop {
            let front = self.front.load(Ordering::Relaxed);
            let (number, back) = self.search_blocks(|block| block.last() < sequence);
            if let Some(block) = self.block(number)
                && (block.first()..=block.last()).contains(&sequence)
            {
                return Some((block, number, back));
            }
            // A reused slot can lead the search past an event that is not in the files yet. But
            // `front` moves before a slot is reused, so a reader that has met such a slot sees it.
            if self.front.load(Ordering::Relaxed) == front {
                return None;
            }
        }
    }

    /// Binary search. Returns the number of the first block for which `is_before` is false, and the
    /// number after the last block.
    fn search_blocks(&self, is_before: impl Fn(&EventBlock) -> bool) -> (u64, u64) {
        let back = self.back.load(Ordering::Acquire);
        let mut low = self.front.load(Ordering::Acquire).min(back);
        let mut high = back;
        while low < high {
            let middle = low + (high - low) / 2;
            // An empty slot contained a block that was removed in the meantime. Blocks are removed
            // oldest first, so search among the newer ones.
            match self.slot(middle).load().as_ref() {
                Some(block) if !is_before(block) => high = middle,
                _ => low = middle + 1,
            }
        }
        (low, back)
    }

    fn block(&self, number: u64) -> Option<Arc<EventBlock>> {
        self.slot(number).load_full()
    }

    fn slot(&self, number: u64) -> &ArcSwapOption<EventBlock> {
        &self.ring[(number % self.ring.len() as u64) as usize]
    }
}
