//! Counts the events of each partition and kind before a given sequence.
//!
//! The sequences are divided into *pages* of 4,096. For each page, this module stores running
//! totals: the number of events up to the end of the page. The difference between the totals of two
//! pages is the number of events between their ends. So the cost of a query does not depend on the
//! lag of a group. The replica thread writes, and other threads read at the same time.
//!
//! Deliberately not here: single events (`recent_events`), and counts for each product, because
//! there are too many products.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwapOption;
use sluice_protocol::event::{EventKind, EventRecord, PARTITIONS, partition_of};

/// Number of sequences in a page.
pub(super) const PAGE_SEQUENCES: u64 = 4096;

/// Number of event kinds. They are numbered from 1 on.
const KIND_COUNT: usize = EventKind::ALL.len();

/// Number of stored pages. They cover 16 million events, and need at most 12 MB.
const PAGES_MAX: u64 = 4096;

/// Running totals of events for each page. The replica thread counts new events, and net threads
/// use the totals to compute queue positions.
#[derive(Debug)]
pub(super) struct EventCounts {
    /// A ring, indexed by page number. A slot is created at its first use, because clearing or
    /// dropping an `ArcSwapOption` has to visit all threads.
    pages: Box<[OnceLock<ArcSwapOption<CountPage>>]>,
    /// The first counted sequence. All later events are counted too.
    first_counted: AtomicU64,
}

/// The running totals at the end of one page of sequences.
#[derive(Debug)]
struct CountPage {
    /// The page number: any sequence of the page, divided by [`PAGE_SEQUENCES`].
    number: u64,
    /// Number of events up to the end of this page, for each partition and kind. The counters wrap,
    /// so only their differences have a meaning.
    totals: Box<[AtomicU32]>,
}

/// The running totals at a page boundary. `None` if no event was counted before it.
#[derive(Clone, Debug)]
pub(super) struct RunningTotals(Option<Arc<CountPage>>);

impl RunningTotals {
    /// Number of events of these kinds in a partition, from the start of the count to the page
    /// boundary. In the mask `kinds`, bit `n` selects the kind with the number `n`. The result
    /// wraps at 2^32.
    pub(super) fn total(&self, partition: u32, kinds: u32) -> u32 {
        #[cfg(test)]
        READS.set(READS.get() + 1);
        let Some(page) = &self.0 else { return 0 };
        let partition_totals = &page.totals[partition as usize * KIND_COUNT..][..KIND_COUNT];
        let selected =
            partition_totals.iter().enumerate().filter(|(kind, _)| kinds & 2 << kind != 0);
        selected.fold(0, |sum, (_, total)| sum.wrapping_add(total.load(Ordering::Relaxed)))
    }
}

#[cfg(test)]
thread_local! {
    static READS: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

/// Number of totals that this thread has read.
#[cfg(test)]
pub(super) fn totals_read() -> u64 {
    READS.get()
}

impl Default for EventCounts {
    fn default() -> Self {
        Self {
            pages: (0..PAGES_MAX).map(|_| OnceLock::new()).collect(),
            first_counted: AtomicU64::new(1),
        }
    }
}

impl EventCounts {
    /// Counts new events, which must follow the last counted ones. Only the replica thread calls
    /// it.
    pub(super) fn count(&self, events: &[EventRecord]) {
        for events in events.chunk_by(|event, next| {
            event.sequence() / PAGE_SEQUENCES == next.sequence() / PAGE_SEQUENCES
        }) {
            let number = events[0].sequence() / PAGE_SEQUENCES;
            let page = self.page(number).unwrap_or_else(|| self.add_page(number));
            for event in events {
                let kind = event.kind_bit().trailing_zeros() as usize - 1;
                let total =
                    &page.totals[partition_of(event.product()) as usize * KIND_COUNT + kind];
                total.store(total.load(Ordering::Relaxed).wrapping_add(1), Ordering::Relaxed);
            }
        }
    }

    /// Removes all totals. The next event to count has the sequence `first_counted`. Only the
    /// replica thread calls it.
    pub(super) fn clear(&self, first_counted: u64) {
        self.pages.iter().filter_map(OnceLock::get).for_each(|page| page.store(None));
        self.first_counted.store(first_counted, Ordering::Release);
    }

    /// Returns a page boundary at or after `sequence`, from which on all events are counted. A
    /// boundary is a multiple of [`PAGE_SEQUENCES`]. For sequence 1, the result can be 0. `last` is
    /// the sequence of the newest event.
    pub(super) fn counted_from(&self, sequence: u64, last: u64) -> u64 {
        let first_counted = self.first_counted.load(Ordering::Acquire);
        // The first page that contains no event before `sequence`. For sequence 1 this is page 0,
        // because there is no event with sequence 0.
        let first_page =
            |sequence: u64| if sequence <= 1 { 0 } else { sequence.div_ceil(PAGE_SEQUENCES) };
        // The oldest stored pages are not used, because the replica thread may overwrite them
        // during the query.
        let oldest_usable = (last / PAGE_SEQUENCES).saturating_sub(PAGES_MAX - 3);
        first_page(sequence).max(first_page(first_counted)).max(oldest_usable) * PAGE_SEQUENCES
    }

    /// The totals at a page boundary. `None` if they are no longer stored, or not counted yet.
    pub(super) fn totals_before(&self, boundary: u64) -> Option<RunningTotals> {
        if boundary == 0 {
            return Some(RunningTotals(None));
        }
        let page = self.page(boundary / PAGE_SEQUENCES - 1);
        (page.is_some() || boundary <= self.first_counted.load(Ordering::Acquire))
            .then_some(RunningTotals(page))
    }

    /// Adds a page. Its totals start with those of the previous page.
    fn add_page(&self, number: u64) -> Arc<CountPage> {
        let previous =
            RunningTotals(number.checked_sub(1).and_then(|previous| self.page(previous)));
        let previous_total = |position: usize| {
            previous.0.as_ref().map_or(0, |page| page.totals[position].load(Ordering::Relaxed))
        };
        let totals = (0..PARTITIONS as usize * KIND_COUNT)
            .map(|position| AtomicU32::new(previous_total(position)))
            .collect();
        let page = Arc::new(CountPage { number, totals });
        self.slot(number).get_or_init(ArcSwapOption::empty).store(Some(Arc::clone(&page)));
        page
    }

    fn page(&self, number: u64) -> Option<Arc<CountPage>> {
        self.slot(number).get()?.load_full().filter(|page| page.number == number)
    }

    fn slot(&self, number: u64) -> &OnceLock<ArcSwapOption<CountPage>> {
        &self.pages[(number % PAGES_MAX) as usize]
    }
}
