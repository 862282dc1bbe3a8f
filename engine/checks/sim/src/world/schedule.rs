//! The virtual time and the queue of future events. Events occur in the order of their times.
//! Events with the same time occur in the order in which they were scheduled.

use std::cmp::Ordering;
use std::collections::BinaryHeap;

/// An event in the queue. `sequence` orders events that have the same time.
#[derive(Debug)]
struct ScheduledEvent<E> {
    at_us: u64,
    sequence: u64,
    event: E,
}

impl<E> PartialEq for ScheduledEvent<E> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl<E> Eq for ScheduledEvent<E> {}

impl<E> PartialOrd for ScheduledEvent<E> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<E> Ord for ScheduledEvent<E> {
    /// The order is reversed, because `BinaryHeap` returns the greatest element first.
    fn cmp(&self, other: &Self) -> Ordering {
        (other.at_us, other.sequence).cmp(&(self.at_us, self.sequence))
    }
}

/// The queue of future events. [`Self::next`] returns the earliest one and advances the time.
#[derive(Debug)]
pub(crate) struct Schedule<E> {
    heap: BinaryHeap<ScheduledEvent<E>>,
    sequence: u64,
    now_us: u64,
}

impl<E> Schedule<E> {
    pub(crate) fn new() -> Self {
        Self { heap: BinaryHeap::new(), sequence: 0, now_us: 0 }
    }

    pub(crate) fn now_us(&self) -> u64 {
        self.now_us
    }

    /// Schedules an event. If its time has already passed, it occurs now.
    pub(crate) fn at(&mut self, at_us: u64, event: E) {
        self.sequence += 1;
        self.heap.push(ScheduledEvent {
            at_us: at_us.max(self.now_us),
            sequence: self.sequence,
            event,
        });
    }

    /// Schedules an event after a delay in microseconds.
    pub(crate) fn after(&mut self, delay_us: u64, event: E) {
        self.at(self.now_us + delay_us, event);
    }

    /// Returns the next event if it is not later than `until_us`. Advances the time to the event,
    /// or to `until_us` if there is none.
    pub(crate) fn next(&mut self, until_us: u64) -> Option<E> {
        if self.heap.peek().is_none_or(|next| next.at_us > until_us) {
            self.now_us = until_us;
            return None;
        }
        let next = self.heap.pop().expect("the heap is not empty");
        self.now_us = next.at_us;
        Some(next.event)
    }
}
