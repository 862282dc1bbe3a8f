//! Admission of requests on one net thread: which connections must wait, and which are closed when
//! memory is short.
//!
//! If the thread has no capacity, the next request of a connection waits in a fair queue. During
//! this time the connection is not read, so TCP slows its client down. If the thread answered
//! `Busy` instead, a client with few requests would be rejected because other clients send many.
//!
//! While the first request in the queue waits for memory, small requests overtake it. Otherwise
//! they could wait for a long time: the thread frees memory by closing slow connections, and it may
//! need many rounds for all large requests in the queue.
//!
//! The core decides the order of the queue ([`FairQueue`]) and how much memory each connection may
//! use ([`BufferBudget`]).
//!
//! Deliberately not here: the limits of a single connection, which `connection` checks.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bytes::BytesMut;
use sluice_core::frontend::Frontend;
use sluice_core::frontend::buffer_budget::BufferBudget;
use sluice_core::frontend::fair_queue::{FairQueue, FairQueueKey};
use sluice_core::session::{BufferUsage, RequestCost};
use sluice_os::sockets::InputMode;

use crate::config::LimitsConfig;
use crate::metrics::Metrics;

/// How many bytes are read from one connection before the net thread serves the others.
pub(super) const READ_BYTES_MAX: usize = 256 * 1024;

/// The minimum size of each memory budget of a thread: enough for a few of the largest frames or
/// replies.
const BUDGET_BYTES_MIN: usize = 1 << 20;

/// A request is small if its reply has at most this many bytes. A frame of 128 holds is small. With
/// a lower value, a shop that sends its holds in batches would wait for slow clients.
const SMALL_REPLY_BYTES_MAX: usize = 24 * 1024;

/// How many bytes a connection may always buffer, even if memory is short. This is enough for a
/// request with one item.
const INPUT_SHARE_BYTES_MIN: usize = 4 * 1024;

/// The same for a connection whose requests are small: enough for 128 holds with their names. If
/// the thread stopped reading within such a frame, it would close the connection as slow.
const SMALL_INPUT_SHARE_BYTES_MIN: usize = 24 * 1024;

/// The admission state of one net thread: the queue of waiting connections and the budgets for
/// buffer memory.
pub(super) struct ConnectionAdmission {
    queue: FairQueue,
    /// The connections in `queue` whose request is small. The value is the id of the connection and
    /// the cost of its request.
    small_requests: BTreeMap<FairQueueKey, (u64, RequestCost)>,
    /// The budget for received bytes of incomplete frames, and of frames that wait.
    input: BufferBudget,
    /// From this usage of `input` on, small requests get no larger share. So they exceed the budget
    /// by at most a half.
    small_input_bytes_max: usize,
    /// The budget for unsent replies, and for the replies to requests in flight.
    replies: BufferBudget,
    /// How connections are read. [`Self::update_input_mode`] changes it.
    input_mode: InputMode,
    /// The number of connections that the thread has stopped reading, because each of them has
    /// filled its share of the input budget.
    paused_for_memory: usize,
    /// The buffer for received bytes that all sessions of the thread share.
    pub(super) read_buffer: BytesMut,
    /// This thread's last contribution to the metrics: the number of waiting connections and the
    /// buffer bytes.
    reported: (i64, i64),
}

impl ConnectionAdmission {
    pub(super) fn new(limits: &LimitsConfig, threads: usize) -> Self {
        let bytes_max = (limits.buffer_bytes_max / threads / 2).max(BUDGET_BYTES_MIN);
        Self {
            queue: FairQueue::default(),
            small_requests: BTreeMap::new(),
            input: BufferBudget::new(bytes_max),
            small_input_bytes_max: bytes_max + bytes_max / 2,
            replies: BufferBudget::new(bytes_max),
            input_mode: InputMode::Notify,
            paused_for_memory: 0,
            read_buffer: BytesMut::new(),
            reported: (0, 0),
        }
    }

    /// How many received bytes one connection may buffer now.
    pub(super) fn input_share(&self, sends_small_requests: bool) -> usize {
        let is_preferred = sends_small_requests && self.input.used() < self.small_input_bytes_max;
        let min = if is_preferred { SMALL_INPUT_SHARE_BYTES_MIN } else { INPUT_SHARE_BYTES_MIN };
        self.input.connection_max().max(min)
    }

    /// How many bytes the replies of one connection may use now.
    pub(super) fn reply_share(&self) -> usize {
        self.replies.connection_max()
    }

    /// How the driver handles the input of connections that are not paused.
    pub(super) fn input_mode(&self) -> InputMode {
        self.input_mode
    }

    /// Chooses the input mode. In the mode `Deliver`, the driver reads from sockets without a limit
    /// for each connection. So this mode is used only while much memory is free. Returns true if
    /// the mode has just changed from `Deliver` to `Notify`.
    pub(super) fn update_input_mode(&mut self) -> bool {
        let share = self.input.connection_max();
        // The two thresholds differ, so that the mode does not change in each turn.
        let must_stop = self.input_mode == InputMode::Deliver && share < 2 * READ_BYTES_MAX;
        if must_stop {
            self.input_mode = InputMode::Notify;
        } else if share >= 4 * READ_BYTES_MAX {
            self.input_mode = InputMode::Deliver;
        }
        must_stop
    }

    /// Records that the buffer usage of a connection changed from `before` to `now`.
    pub(super) fn update_usage(&mut self, before: BufferUsage, now: BufferUsage) {
        self.input.update(before.input, now.input);
        self.replies.update(before.replies, now.replies);
    }

    /// Records whether a connection was paused for memory before, and whether it is now.
    pub(super) fn update_paused(&mut self, before: bool, now: bool) {
        self.paused_for_memory = self.paused_for_memory + usize::from(now) - usize::from(before);
    }

    /// Whether connections wait for capacity or memory. The timer of the net thread must run while
    /// they do.
    pub(super) fn has_waiting(&self) -> bool {
        self.paused_for_memory > 0 || !self.queue.is_empty()
    }

    /// Whether a new request would overtake one in the queue.
    pub(super) fn has_queue(&self) -> bool {
        !self.queue.is_empty()
    }

    /// Admits the next request of a connection, or adds the connection to the queue.
    pub(super) fn try_admit(
        &mut self,
        connection: u64,
        in_flight: usize,
        cost: RequestCost,
        frontend: &Frontend,
    ) -> Result<(), FairQueueKey> {
        if self.queue.is_empty() && self.has_capacity(cost, frontend) {
            return Ok(());
        }
        let key = self.queue.push(connection, in_flight, cost);
        if is_small(cost) {
            self.small_requests.insert(key, (connection, cost));
        }
        Err(key)
    }

    /// Returns the waiting connection that can be admitted now.
    pub(super) fn next_to_admit(&self, frontend: &Frontend) -> Option<u64> {
        let (first, cost) = self.queue.front()?;
        if !frontend.has_capacity(cost.items) {
            return None;
        }
        if self.replies.fits(cost.reply_bytes) {
            return Some(first);
        }
        let (_, &(small, cost)) = self.small_requests.first_key_value()?;
        self.has_capacity(cost, frontend).then_some(small)
    }

    /// Like [`Self::next_to_admit`], but also removes the connection from the queue.
    pub(super) fn admit_next(&mut self, frontend: &Frontend) -> Option<u64> {
        let connection = self.next_to_admit(frontend)?;
        let small = self.small_requests.first_entry().filter(|small| small.get().0 == connection);
        let is_first = self.queue.front().is_some_and(|(first, _)| first == connection);
        match small.map(|small| small.remove_entry()) {
            Some((key, _)) if !is_first => self.queue.remove(key),
            _ => self.queue.pop_front(),
        }
        Some(connection)
    }

    /// Removes a connection from the queue.
    pub(super) fn leave_queue(&mut self, key: FairQueueKey) {
        self.queue.remove(key);
        self.small_requests.remove(&key);
    }

    /// Returns the connections that must be closed because others wait for memory. `slow` contains
    /// the slow connections with their usage. `count` is the number of all connections.
    pub(super) fn choose_to_close(&self, slow: &[(u64, BufferUsage)], count: usize) -> Vec<u64> {
        let mut chosen = Vec::new();
        if let Some((_, cost)) = self.queue.front()
            && !self.replies.fits(cost.reply_bytes)
        {
            let usage = slow.iter().map(|(id, usage)| (*id, usage.replies));
            chosen.extend(largest_users(&self.replies, cost.reply_bytes, usage, count));
        }
        if self.paused_for_memory > 0 {
            let usage = slow.iter().map(|(id, usage)| (*id, usage.input));
            chosen.extend(largest_users(&self.input, 0, usage, count));
        }
        chosen
    }

    /// Updates the metrics of waiting connections and buffer memory.
    pub(super) fn update_metrics(&mut self, metrics: &Metrics) {
        let now = (self.queue.len() as i64, (self.input.used() + self.replies.used()) as i64);
        let before = std::mem::replace(&mut self.reported, now);
        metrics.connections_waiting.inc_by(now.0 - before.0);
        metrics.buffer_bytes.inc_by(now.1 - before.1);
    }

    fn has_capacity(&self, cost: RequestCost, frontend: &Frontend) -> bool {
        frontend.has_capacity(cost.items) && self.replies.fits(cost.reply_bytes)
    }
}

/// Whether a request comes first while memory is short.
pub(super) fn is_small(cost: RequestCost) -> bool {
    cost.reply_bytes <= SMALL_REPLY_BYTES_MAX
}

/// Chooses the `slow` connections to close, beginning with those that use the most bytes. It stops
/// when the remaining connections use at most half of what `needed_bytes` leave of the budget
/// `memory`. A connection that uses less than the average of all `count` connections is not chosen.
fn largest_users(
    memory: &BufferBudget,
    needed_bytes: usize,
    slow: impl Iterator<Item = (u64, usize)>,
    count: usize,
) -> impl Iterator<Item = u64> {
    let average = memory.used() / count.max(1);
    let mut slow: Vec<_> = slow.filter(|(_, bytes)| *bytes >= average.max(1)).collect();
    slow.sort_unstable_by_key(|(_, bytes)| Reverse(*bytes));
    let mut excess = memory.excess_for(needed_bytes);
    slow.into_iter().map_while(move |(id, bytes)| {
        let is_needed = excess > 0;
        excess = excess.saturating_sub(bytes);
        is_needed.then_some(id)
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use sluice_core::frontend::FrontendLimits;
    use sluice_core::hash_key::HashKey;
    use sluice_core::published::PublishedState;
    use sluice_protocol::NodeId;

    use super::*;
    use crate::config::{Config, ConfigArgs};

    const LARGE: RequestCost = RequestCost { items: 1024, reply_bytes: 100_000 };
    const SMALL: RequestCost = RequestCost { items: 1, reply_bytes: 100 };

    /// The budget for replies is 2 MiB.
    fn admission_and_frontend() -> (ConnectionAdmission, Frontend) {
        let config = Config::load(&ConfigArgs::default().with("limits.buffer_bytes_max", "4MiB"));
        let admission = ConnectionAdmission::new(&config.unwrap().limits, 1);
        let limits = FrontendLimits {
            requests_in_flight_max: 16,
            items_in_flight_max: 4096,
            deferred_max: 4096,
            budget_default_ms: 1000,
            budget_max_ms: 1000,
        };
        let published = PublishedState::new(NodeId(1), 1000, HashKey::new(1));
        (admission, Frontend::new(0, Arc::new(published), limits))
    }

    #[test]
    fn small_requests_may_exceed_the_input_budget_by_a_half() {
        let (mut admission, _) = admission_and_frontend();
        let usage = |input| BufferUsage { input, replies: 0 };
        admission.update_usage(usage(0), usage(2 << 20));
        assert_eq!(admission.input_share(false), INPUT_SHARE_BYTES_MIN);
        assert_eq!(admission.input_share(true), SMALL_INPUT_SHARE_BYTES_MIN);
        admission.update_usage(usage(2 << 20), usage(3 << 20));
        assert_eq!(admission.input_share(true), INPUT_SHARE_BYTES_MIN);
    }

    #[test]
    fn slow_clients_are_closed_for_a_request_that_needs_most_of_the_budget() {
        let (mut admission, frontend) = admission_and_frontend();
        let (empty, slow) = (BufferUsage::default(), BufferUsage { input: 0, replies: 1_000_000 });
        admission.update_usage(empty, slow);
        let largest = RequestCost { items: 1024, reply_bytes: 1_500_000 };
        assert!(admission.try_admit(2, 0, largest, &frontend).is_err());
        assert_eq!(admission.choose_to_close(&[(1, slow)], 2), [1]);
        admission.update_usage(slow, empty);
        assert_eq!(admission.admit_next(&frontend), Some(2));
    }

    #[test]
    fn a_small_request_does_not_wait_for_the_memory_of_large_ones() {
        let (mut admission, frontend) = admission_and_frontend();
        // `full` leaves space for `SMALL`, but not for `LARGE`.
        let (empty, full) = (BufferUsage::default(), BufferUsage { input: 0, replies: 2_090_000 });
        admission.update_usage(empty, full);
        (1..=3).for_each(|id| assert!(admission.try_admit(id, 0, LARGE, &frontend).is_err()));
        // Serve the first large request. Then the other two come before every new request in the
        // queue.
        admission.update_usage(full, empty);
        assert_eq!(admission.admit_next(&frontend), Some(1));
        admission.update_usage(empty, full);
        assert!(admission.try_admit(4, 0, SMALL, &frontend).is_err());
        assert_eq!(admission.admit_next(&frontend), Some(4));
        assert_eq!(admission.admit_next(&frontend), None);
        admission.update_usage(full, empty);
        assert_eq!([(); 3].map(|()| admission.admit_next(&frontend)), [Some(2), Some(3), None]);
    }
}
