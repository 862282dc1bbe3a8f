//! Adapts the number of events in a transaction to what the database can finish.
//!
//! A batch can be too large for `statement_timeout`, for the sink's own timeout, for a pooler or
//! for the memory of the server. The errors differ, and some look like a lost connection. So each
//! transient failure halves the batch. Deliberately not here: the search for a refused event.

/// After a success, the limit grows by this fraction of itself. It then needs about 11 transactions
/// to double. With faster growth, a slow database would spend more time on batches that fail.
const GROWTH_DIVISOR: usize = 16;

/// The largest number of events for the next transaction. It is at least 1.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BatchLimit(usize);

impl BatchLimit {
    pub(crate) const NONE: Self = Self(usize::MAX);

    pub(crate) fn events_max(self) -> usize {
        self.0
    }

    /// Notes that a transaction with this number of events has failed with a transient error.
    pub(crate) fn shrink(&mut self, events: usize) {
        self.0 = events.div_ceil(2).max(1);
    }

    /// Notes that a transaction with this number of events was committed. A small one does not show
    /// that the limit is too low.
    pub(crate) fn grow(&mut self, events: usize) {
        self.0 = self.0.max(events + events.div_ceil(GROWTH_DIVISOR));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_falls_to_one_event_and_recovers() {
        let mut limit = BatchLimit::NONE;
        limit.shrink(4_096);
        limit.grow(10);
        assert_eq!(limit.events_max(), 2_048);
        (0..20).for_each(|_| limit.shrink(limit.events_max()));
        assert_eq!(limit.events_max(), 1);
        (0..110).for_each(|_| limit.grow(limit.events_max()));
        assert!(limit.events_max() >= 4_096, "{limit:?}");
    }
}
