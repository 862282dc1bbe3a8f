//! Determines which event or gap the relay publishes next, so that messages are published in the
//! order of their sequences. Events can arrive more than once, and out of order.
//!
//! Invariant: a message is published only after all messages before it.

/// Tracks the next sequence to publish. The session passes each event to [`Self::accept`], reports
/// deleted events with [`Self::add_gap`], and asks [`Self::take_gap`] for the gap message to
/// publish.
#[derive(Debug)]
pub(crate) struct SequenceTracker {
    /// The next sequence to publish.
    next: u64,
    /// Events that the servers have deleted and whose gap message is not published yet: first and
    /// last sequence of each gap.
    gaps: Vec<(u64, u64)>,
}

/// The position of a received event relative to the published ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EventOrder {
    /// It is the next event to publish.
    Next,
    /// It was published before.
    Duplicate,
    /// An earlier event, with this sequence, has not arrived yet.
    MissingBefore(u64),
}

impl SequenceTracker {
    /// `after` is the sequence of the last event that the destination has stored.
    pub(crate) fn new(after: u64) -> Self {
        Self { next: after + 1, gaps: Vec::new() }
    }

    /// The last published sequence.
    pub(crate) fn last_published(&self) -> u64 {
        self.next - 1
    }

    /// Classifies an event by its sequence. The caller must publish an event for which this returns
    /// [`EventOrder::Next`].
    pub(crate) fn accept(&mut self, sequence: u64) -> EventOrder {
        match sequence {
            sequence if sequence < self.next => EventOrder::Duplicate,
            sequence if sequence == self.next => {
                self.next += 1;
                EventOrder::Next
            }
            _ => EventOrder::MissingBefore(self.next),
        }
    }

    /// Records that the servers have deleted these events. This may be reported before all earlier
    /// events have arrived. Two gaps stay separate: the consumer may have fetched the events
    /// between them before they were deleted, and then it still delivers them.
    pub(crate) fn add_gap(&mut self, from: u64, to: u64) {
        self.gaps.push((from, to));
    }

    /// Returns the first and last sequence of the next gap if all events before it have been
    /// published. Gaps without events between them are returned as one. Sequences that were already
    /// published are left out. The caller must publish a gap message for the returned sequences.
    pub(crate) fn take_gap(&mut self) -> Option<(u64, u64)> {
        let first = self.next;
        while let Some(index) = self.gaps.iter().position(|(from, _)| *from <= self.next) {
            let (_, to) = self.gaps.swap_remove(index);
            self.next = self.next.max(to + 1);
        }
        (self.next > first).then(|| (first, self.next - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_event_is_published_once_and_in_order() {
        let mut tracker = SequenceTracker::new(4);
        let results: Vec<EventOrder> =
            [3, 5, 5, 7, 6, 7].iter().map(|sequence| tracker.accept(*sequence)).collect();
        use EventOrder::{Duplicate, MissingBefore, Next};
        assert_eq!(results, [Duplicate, Next, Duplicate, MissingBefore(6), Next, Next]);
        assert_eq!(tracker.last_published(), 7);
    }

    #[test]
    fn a_gap_is_returned_after_all_events_before_it() {
        let mut tracker = SequenceTracker::new(0);
        tracker.add_gap(3, 9);
        assert_eq!(
            (tracker.take_gap(), tracker.accept(1), tracker.take_gap()),
            (None, EventOrder::Next, None)
        );
        assert_eq!(tracker.accept(2), EventOrder::Next);
        assert_eq!(tracker.take_gap(), Some((3, 9)));
        assert_eq!((tracker.take_gap(), tracker.accept(10)), (None, EventOrder::Next));
    }

    /// The consumer reports both gaps before it delivers the events that it has already fetched.
    #[test]
    fn fetched_events_between_two_gaps_are_published() {
        let mut tracker = SequenceTracker::new(0);
        tracker.add_gap(2, 3);
        tracker.add_gap(5, 6);
        tracker.add_gap(7, 8);
        assert_eq!(tracker.accept(1), EventOrder::Next);
        assert_eq!(tracker.take_gap(), Some((2, 3)));
        assert_eq!(tracker.take_gap(), None);
        assert_eq!(tracker.accept(4), EventOrder::Next);
        assert_eq!(tracker.take_gap(), Some((5, 8)));
        assert_eq!(tracker.accept(9), EventOrder::Next);
    }

    #[test]
    fn published_sequences_are_removed_from_a_gap() {
        let mut tracker = SequenceTracker::new(7);
        tracker.add_gap(1, 5);
        assert_eq!(tracker.take_gap(), None);
        tracker.add_gap(1, 8);
        tracker.add_gap(6, 9);
        assert_eq!(tracker.take_gap(), Some((8, 9)));
        assert_eq!(tracker.last_published(), 9);
    }
}
