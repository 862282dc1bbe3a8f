//! How much a frontend may take on, and how much it has.

/// Limits of one frontend.
#[derive(Clone, Copy, Debug)]
pub struct FrontendLimits {
    /// Requests to the replica that may be in flight. Beyond this limit the answer is `Busy`.
    pub requests_in_flight_max: usize,
    /// Items in these requests, all together. Beyond this limit the answer is `Busy`.
    pub items_in_flight_max: usize,
    /// Items of holds that may be deferred at the same time. Beyond this limit the answer is
    /// `Busy`.
    pub deferred_max: usize,
    /// Time limit of a frame that does not specify one, in milliseconds.
    pub budget_default_ms: u32,
    /// Longest time limit of a frame, in milliseconds.
    pub budget_max_ms: u32,
}

/// Counters of one frontend since its creation.
#[derive(Clone, Copy, Debug, Default)]
pub struct FrontendCounts {
    /// Items of holds that were sent to the replica to be proposed.
    pub admitted: u64,
    /// Items of holds that this frontend refused from committed state.
    pub refused: u64,
    /// Those of them that have got the refusal of another cart.
    pub refused_alike: u64,
    /// Items of holds that were deferred at least once.
    pub deferred: u64,
    /// Items of holds that the replica had to check in the ledger, because the user may have
    /// reached the limit or the cart may be known.
    pub sent_to_ledger: u64,
    /// Items of holds that are deferred now.
    pub deferred_now: u64,
    /// Items that are at the replica now.
    pub items_in_flight: u64,
    /// Events delivered to consumers.
    pub delivered_events: u64,
}
