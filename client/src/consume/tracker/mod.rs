//! The state of a consumer, without its connection: which events were fetched, delivered and
//! acknowledged, and which notices wait for the application.
//!
//! - [`partition`]: one partition of the group
//! - `fetches`: replies to fetches, with events, a new epoch or a gap
//! - `acks`: the acknowledgements of partitions and of redriven dead letters
//! - `naks`: failed deliveries
//!
//! The caller passes the time as an argument. These invariants must hold:
//!
//! - An event is acknowledged only after the application has processed it.
//! - No event is skipped without a notice.
//! - After a failed delivery, no later event of its partition is delivered until the failed one is
//!   processed.
//!
//! Deliberately not here: when requests are sent ([`super::driver`]).

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use sluice_protocol::event::{Event, PARTITIONS, partition_of};
use tokio::time::Instant;

pub(crate) mod acks;
pub(crate) mod fetches;
pub(crate) mod naks;
pub(crate) mod partition;

use super::delivery_states::{AckCounter, DeliveryEvent, DeliveryState, DeliveryStates};
use super::error::ConsumeError;
use partition::{NakStage, OutstandingDelivery, PartitionTracker};

/// The number of partitions, as the length of arrays.
pub(crate) const PARTITION_COUNT: usize = PARTITIONS as usize;

/// A message for the application that is not an event.
#[derive(Debug)]
pub(crate) enum ConsumerNotice {
    Gap { from: u64, to: u64 },
    Parked { event: Event, attempts: u64 },
    Error(ConsumeError),
}

/// The identity of this member, and its partitions in the present epoch. `partitions` is a bit
/// mask.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(crate) struct MemberAssignment {
    pub(crate) group: u32,
    pub(crate) member: u64,
    pub(crate) epoch: u64,
    pub(crate) partitions: u64,
}

/// Tracks the events of a consumer from the fetch to the acknowledgement. The application's
/// [`Consumer`](super::Consumer) and the driver task share it behind a mutex.
#[derive(Debug)]
pub(crate) struct DeliveryTracker {
    pub(crate) assignment: MemberAssignment,
    window: usize,
    redeliver_after: Duration,
    ack_counter: Arc<AckCounter>,
    partitions: [PartitionTracker; PARTITION_COUNT],
    /// The events that were fetched and not yet delivered, in order.
    ready: VecDeque<DeliveryEvent>,
    /// The sequence up to which the stream was read in this epoch. With 0, the next fetch starts at
    /// the cursors of the group.
    scanned_upto: u64,
    /// The group's cursor when this consumer was opened.
    initial_cursor: u64,
    /// The redriven dead letters that were delivered. Each stays here until the server has recorded
    /// that it is processed or parked again.
    redriven: Vec<OutstandingDelivery>,
    /// The redriven dead letters that are not yet delivered.
    redriven_ready: VecDeque<DeliveryEvent>,
    /// The server numbers the redrives of a group. This is the number of the last one that was
    /// received. The next fetch requests the later ones.
    redriven_upto: u64,
    /// The redriven dead letters that the server has recorded as processed, each with the number of
    /// the last fetch at that time. The reply to this fetch or to an earlier one may still contain
    /// them.
    redriven_acked: Vec<(u64, u64)>,
    /// The number of *outstanding* deliveries: events that were put into a batch for the
    /// application, and that the tracker has not removed as done yet. `window` is its maximum.
    outstanding: usize,
    /// The number of events that the application has acknowledged since acknowledgements were last
    /// sent.
    unsent_acks: usize,
    /// Whether a partition was revoked before the server knew its acknowledgements.
    has_lost_acks: bool,
    /// Whether deliveries were revoked since the application last called `ack_through`.
    has_revoked_deliveries: bool,
    /// The server has reported that partitions have moved. No acknowledgements are sent until the
    /// new assignment is known.
    pub(crate) is_assignment_stale: bool,
    /// The number of fetches so far.
    fetch_count: u64,
    /// The sequence before a damaged event, and whether the application has got an error about this
    /// damage.
    damaged_after: Option<(u64, bool)>,
    notices: VecDeque<ConsumerNotice>,
    /// The number of gap notices, including those that the application has not received yet.
    gaps: u64,
    /// The first and last sequence of the gaps that the application must still acknowledge. `None`
    /// if gaps need no acknowledgement.
    pub(crate) open_gaps: Option<Vec<(u64, u64)>>,
    /// Whether the gap that a restore has left gets no notice.
    pub(crate) passes_restores: bool,
    pub(crate) waker: Option<Waker>,
    /// The application has closed or dropped the consumer.
    pub(crate) is_closing: bool,
    /// The number of callers that wait until the server knows all acknowledgements.
    pub(crate) flush_waiters: usize,
    /// The consumer has ended. There are no further events.
    pub(crate) has_ended: bool,
}

impl DeliveryTracker {
    pub(crate) fn new(
        assignment: MemberAssignment,
        initial_cursor: u64,
        window: usize,
        redeliver_after: Duration,
        ack_counter: Arc<AckCounter>,
    ) -> Self {
        Self {
            assignment,
            window,
            redeliver_after,
            ack_counter,
            partitions: std::array::from_fn(|_| PartitionTracker::default()),
            ready: VecDeque::new(),
            scanned_upto: 0,
            initial_cursor,
            redriven: Vec::new(),
            redriven_ready: VecDeque::new(),
            redriven_upto: 0,
            redriven_acked: Vec::new(),
            outstanding: 0,
            unsent_acks: 0,
            has_lost_acks: false,
            has_revoked_deliveries: false,
            is_assignment_stale: false,
            fetch_count: 0,
            damaged_after: None,
            notices: VecDeque::new(),
            gaps: 0,
            open_gaps: None,
            passes_restores: false,
            waker: None,
            is_closing: false,
            flush_waiters: 0,
            has_ended: false,
        }
    }

    /// Returns the next notice for the application.
    pub(crate) fn next_notice(&mut self) -> Option<ConsumerNotice> {
        self.notices.pop_front()
    }

    /// Returns whether there are notices, which the application must get before the next event.
    pub(crate) fn has_notices(&self) -> bool {
        !self.notices.is_empty()
    }

    pub(crate) fn push_notice(&mut self, notice: ConsumerNotice) {
        self.notices.push_back(notice);
    }

    /// Ends the consumer: revokes all deliveries, and wakes the application.
    pub(crate) fn end(&mut self, error: Option<ConsumeError>) {
        self.has_ended = true;
        self.notices.extend(error.map(ConsumerNotice::Error));
        self.collect_done();
        for partition in &mut self.partitions {
            partition.outstanding.iter().for_each(|delivery| {
                delivery.revoke();
            });
            partition.reset();
        }
        self.redriven.drain(..).for_each(|delivery| {
            delivery.revoke();
        });
        self.ready.clear();
        self.redriven_ready.clear();
        self.wake();
    }

    /// Wakes the application, so that it polls again.
    pub(crate) fn wake(&mut self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }

    /// Wakes the application if it waits and there may be an event for it.
    pub(crate) fn wake_if_ready(&mut self, now: Instant) {
        if self.waker.is_none() {
            return;
        }
        let has_new_acks = self.ack_counter.count() > 0;
        if has_new_acks {
            // An acknowledgement may have made space in the window, or unblocked a partition.
            self.collect_done();
        }
        if has_new_acks || self.next_redelivery_at().is_some_and(|at| at <= now) {
            self.wake();
        }
    }

    /// Removes the deliveries that the application has processed.
    pub(crate) fn collect_done(&mut self) {
        self.unsent_acks += self.ack_counter.take_count();
        for partition in &mut self.partitions {
            self.outstanding -= partition.collect_done();
        }
    }

    /// Delivers up to `max` events at once. Returns `None` if no event can be delivered now. A full
    /// window stops only new events. Failed events are still delivered again, because the window
    /// already counts them.
    pub(crate) fn take_batch(&mut self, max: usize, now: Instant) -> Option<Arc<DeliveryStates>> {
        self.collect_done();
        let mut events = Vec::new();
        let redeliveries = self.due_redeliveries(now, max);
        events.extend(
            redeliveries.iter().map(|position| self.outstanding_mut(*position).event().clone()),
        );
        let capacity = self.window.saturating_sub(self.outstanding).min(max - events.len());
        // The batch starts with the failed events. Redriven dead letters follow, and then the
        // events that are delivered in order.
        let redriven_start = events.len();
        self.take_redriven(&mut events, redriven_start + capacity);
        let in_order_start = events.len();
        self.take_held_back(&mut events, redriven_start + capacity);
        self.take_ready(&mut events, redriven_start + capacity);
        if events.is_empty() {
            return None;
        }
        self.outstanding += events.len() - redriven_start;
        let batch = Arc::new(DeliveryStates::new(events, Arc::clone(&self.ack_counter)));
        for (index, position) in redeliveries.into_iter().enumerate() {
            let delivery = self.outstanding_mut(position);
            *delivery = OutstandingDelivery {
                nak_stage: Some(NakStage::Redelivered),
                ..OutstandingDelivery::new(&batch, index)
            };
        }
        self.redriven.extend(
            (redriven_start..in_order_start).map(|index| OutstandingDelivery::new(&batch, index)),
        );
        for index in in_order_start..batch.events.len() {
            self.partitions[partition_index(&batch.events[index])]
                .add_outstanding(OutstandingDelivery::new(&batch, index));
        }
        Some(batch)
    }

    /// Delivers redriven dead letters, until the batch has `len_max` events.
    fn take_redriven(&mut self, events: &mut Vec<DeliveryEvent>, len_max: usize) {
        while events.len() < len_max {
            let Some(event) = self.redriven_ready.pop_front() else { return };
            events.push(event);
        }
    }

    /// Delivers the events that were held back in partitions that are not blocked any longer. It
    /// fills the batch in the order of the partitions, until the batch has `len_max` events.
    fn take_held_back(&mut self, events: &mut Vec<DeliveryEvent>, len_max: usize) {
        for partition in self.partitions.iter_mut().filter(|partition| !partition.is_blocked()) {
            while events.len() < len_max {
                let Some(event) = partition.held_back.pop_front() else { break };
                events.push(event);
            }
        }
    }

    /// Delivers the fetched events in order, until the batch has `len_max` events. Events of
    /// blocked partitions are held back.
    fn take_ready(&mut self, events: &mut Vec<DeliveryEvent>, len_max: usize) {
        while events.len() < len_max {
            let Some(event) = self.ready.pop_front() else { return };
            let partition = &mut self.partitions[partition_index(&event)];
            partition.remove_ready(event.content.sequence);
            if partition.is_blocked() {
                partition.held_back.push_back(event);
            } else {
                events.push(event);
            }
        }
    }

    /// Returns whether to fetch more events. This is the case while fewer than `ready_min` events
    /// wait for delivery, and fewer than a whole window are held back.
    pub(crate) fn wants_events(&self, ready_min: usize) -> bool {
        let held_back: usize =
            self.partitions.iter().map(|partition| partition.held_back.len()).sum();
        self.ready.len() < ready_min && held_back < self.window && !self.is_closing
    }

    /// Returns whether fewer than `ready_min` events wait for delivery, so that the next fetch must
    /// be sent now.
    pub(crate) fn needs_fetch(&self, ready_min: usize) -> bool {
        self.ready.len() < ready_min
    }

    /// Returns whether the application has deliveries that it has not acknowledged.
    pub(crate) fn has_outstanding(&self) -> bool {
        self.outstanding > 0
    }

    /// Acknowledges all delivered events up to a sequence. Returns `false` if some deliveries were
    /// revoked since the last call.
    pub(crate) fn ack_through(&mut self, sequence: u64) -> bool {
        let mut count = 0;
        for partition in &self.partitions {
            let deliveries =
                partition.outstanding.iter().take_while(|delivery| delivery.sequence() <= sequence);
            count += deliveries
                .filter(|delivery| {
                    delivery.transition(DeliveryState::Delivered, DeliveryState::Done)
                })
                .count();
        }
        self.ack_counter.add(count);
        !std::mem::take(&mut self.has_revoked_deliveries)
    }
}

/// Returns the partition of an event as an index.
pub(crate) fn partition_index(event: &DeliveryEvent) -> usize {
    partition_of(event.content.product) as usize
}

#[cfg(test)]
mod tests;
