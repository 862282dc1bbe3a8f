//! The deliveries of one partition: outstanding events, events that are held back after a failed
//! delivery, and the position up to which all events are done.
//!
//! The events of a partition are in these states, from the lowest sequence to the highest: done,
//! outstanding, held back, and ready. Outstanding events were put into a batch for the application.
//! Ready events were fetched, and wait in a queue that all partitions share. Deliberately not here:
//! the order between partitions.

use std::collections::VecDeque;
use std::sync::Arc;

use tokio::time::Instant;

use crate::consume::delivery_states::{
    DeliveryEvent, DeliveryFailure, DeliveryState, DeliveryStates,
};

/// An event that was put into a batch for the application and is not yet done. The application
/// receives the events of a batch one by one, so it may not have received this one yet.
#[derive(Debug)]
pub(crate) struct OutstandingDelivery {
    /// The batch that contains the event.
    pub(crate) states: Arc<DeliveryStates>,
    /// The position of the event in the batch.
    pub(crate) index: usize,
    /// The time at which the tracker first saw that the application has the event.
    pub(crate) delivered_since: Option<Instant>,
    /// `Some` after a delivery of the event has failed.
    pub(crate) nak_stage: Option<NakStage>,
}

/// The progress of a failed delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NakStage {
    /// The server has not been informed yet.
    Unreported(DeliveryFailure),
    /// The report to the server is in flight.
    Reporting(DeliveryFailure),
    /// The event is delivered again at this time.
    Delayed(Instant),
    /// The event was delivered again.
    Redelivered,
}

impl OutstandingDelivery {
    pub(crate) fn new(batch: &Arc<DeliveryStates>, index: usize) -> Self {
        Self { states: Arc::clone(batch), index, delivered_since: None, nak_stage: None }
    }

    pub(crate) fn event(&self) -> &DeliveryEvent {
        &self.states.events[self.index]
    }

    pub(crate) fn sequence(&self) -> u64 {
        self.event().content.sequence
    }

    pub(crate) fn is_in(&self, state: DeliveryState) -> bool {
        self.states.is_in(self.index, state)
    }

    pub(crate) fn transition(&self, from: DeliveryState, to: DeliveryState) -> bool {
        self.states.transition(self.index, from, to)
    }

    /// Revokes the delivery. Returns whether the application had the event.
    pub(crate) fn revoke(&self) -> bool {
        let was_delivered = self.transition(DeliveryState::Delivered, DeliveryState::Revoked);
        self.transition(DeliveryState::Undelivered, DeliveryState::Revoked);
        self.transition(DeliveryState::Failed, DeliveryState::Revoked);
        was_delivered
    }

    /// Records that the delivery failed.
    pub(crate) fn fail(&mut self, failure: DeliveryFailure, now: Instant) {
        self.delivered_since = None;
        self.nak_stage = Some(match failure {
            DeliveryFailure::Dropped => NakStage::Delayed(now),
            failure => NakStage::Unreported(failure),
        });
    }

    /// Whether the event failed and is not done yet.
    fn is_failing(&self) -> bool {
        self.nak_stage.is_some() && !self.is_in(DeliveryState::Done)
    }
}

/// The state of one partition. The [`DeliveryTracker`](super::DeliveryTracker) owns one for each
/// partition.
#[derive(Debug, Default)]
pub(crate) struct PartitionTracker {
    /// The events that were put into batches, in order, starting with the first that is not done.
    pub(crate) outstanding: VecDeque<OutstandingDelivery>,
    /// Events that are held back because an earlier event has failed.
    pub(crate) held_back: VecDeque<DeliveryEvent>,
    /// The sequence of the last event that was removed from `outstanding` because it was done.
    pub(crate) done_upto: u64,
    /// The last position that the server has confirmed.
    pub(crate) acked_upto: u64,
    /// The same for the current epoch. A seek starts a new epoch, and may have moved the cursor on
    /// the server back. So each partition is acknowledged again, even if it has no new event.
    pub(crate) acked_in_epoch: u64,
    /// The sequence of the last event that was put into a batch.
    pub(crate) delivered_upto: u64,
    /// The number of events in `outstanding` that failed and are not done. While it is above 0, no
    /// further event is put into a batch.
    failing_count: usize,
    /// The number of this partition's events in the common ready queue.
    ready_count: usize,
    /// A lower bound for the sequences of this partition's events in the common ready queue.
    ready_from: u64,
}

impl PartitionTracker {
    pub(crate) fn is_blocked(&self) -> bool {
        self.failing_count > 0
    }

    /// Records that an event was added to the common ready queue.
    pub(crate) fn add_ready(&mut self, sequence: u64) {
        if self.ready_count == 0 {
            self.ready_from = sequence;
        }
        self.ready_count += 1;
    }

    /// Records that an event was removed from the common ready queue.
    pub(crate) fn remove_ready(&mut self, sequence: u64) {
        self.ready_count -= 1;
        self.ready_from = sequence + 1;
    }

    /// Adds an event that was put into a batch.
    pub(crate) fn add_outstanding(&mut self, delivery: OutstandingDelivery) {
        self.delivered_upto = delivery.sequence();
        self.outstanding.push_back(delivery);
    }

    /// Removes the events at the front that are done, and returns their number. They no longer
    /// count towards the window of the consumer.
    pub(crate) fn collect_done(&mut self) -> usize {
        let before = self.outstanding.len();
        while self.outstanding.front().is_some_and(|delivery| delivery.is_in(DeliveryState::Done)) {
            self.done_upto =
                self.outstanding.pop_front().map_or(self.done_upto, |delivery| delivery.sequence());
        }
        if self.failing_count > 0 {
            self.failing_count =
                self.outstanding.iter().filter(|delivery| delivery.is_failing()).count();
        }
        before - self.outstanding.len()
    }

    /// The sequence up to which all events of this partition are done. The client has fetched all
    /// events up to `scanned_upto`.
    pub(crate) fn position(&self, scanned_upto: u64) -> u64 {
        let first = if let Some(delivery) = self.outstanding.front() {
            delivery.sequence()
        } else if let Some(event) = self.held_back.front() {
            event.content.sequence
        } else if self.ready_count > 0 {
            self.ready_from
        } else {
            return scanned_upto;
        };
        scanned_upto.min(first - 1)
    }

    /// Whether there are done events that the server has not confirmed yet.
    pub(crate) fn has_unconfirmed_ack(&self) -> bool {
        self.done_upto > self.acked_upto
    }

    /// Records a failed delivery. Takes back the later events that the application has not
    /// received yet, and returns their number.
    pub(crate) fn fail(&mut self, index: usize, failure: DeliveryFailure, now: Instant) -> usize {
        if self.outstanding[index].nak_stage.is_none() {
            self.failing_count += 1;
        }
        self.outstanding[index].fail(failure, now);
        // A later event that was delivered again also has to wait, unless the application has
        // already received it.
        for delivery in self.outstanding.iter_mut().skip(index + 1) {
            if delivery.nak_stage == Some(NakStage::Redelivered)
                && delivery.transition(DeliveryState::Undelivered, DeliveryState::Failed)
            {
                delivery.nak_stage = Some(NakStage::Delayed(now));
            }
        }
        self.withdraw_undelivered(true)
    }

    /// Removes events from the end of `outstanding` if the application has not received them. They
    /// are held back if `hold_back` is set, and otherwise dropped. Returns their number.
    pub(crate) fn withdraw_undelivered(&mut self, hold_back: bool) -> usize {
        let before = self.outstanding.len();
        while let Some(last) = self.outstanding.back() {
            if last.nak_stage.is_some()
                || !last.transition(DeliveryState::Undelivered, DeliveryState::Revoked)
            {
                break;
            }
            let event = last.event().clone();
            self.outstanding.pop_back();
            if hold_back {
                self.held_back.push_front(event);
            }
        }
        self.delivered_upto =
            self.outstanding.back().map_or(self.done_upto, OutstandingDelivery::sequence);
        before - self.outstanding.len()
    }

    /// Clears everything except the positions that are done or acknowledged.
    pub(crate) fn reset(&mut self) {
        let Self { done_upto, acked_upto, acked_in_epoch, .. } = *self;
        *self = Self { done_upto, acked_upto, acked_in_epoch, ..Self::default() };
    }

    /// Drops the events that the application has not received. The server will send them again.
    /// Returns how many of them were outstanding.
    pub(crate) fn discard_undelivered(&mut self) -> usize {
        self.held_back.clear();
        self.ready_count = 0;
        self.withdraw_undelivered(false)
    }

    /// The index of the first event that failed and is not done. Until it is done, no other event
    /// of the partition is delivered.
    pub(crate) fn first_failing(&self) -> Option<usize> {
        if self.failing_count == 0 {
            return None;
        }
        self.outstanding.iter().position(OutstandingDelivery::is_failing)
    }

    /// Finds the event at position `index` of this batch, and returns its index in `outstanding`.
    pub(crate) fn find(&self, batch: &Arc<DeliveryStates>, index: usize) -> Option<usize> {
        let position = self.find_sequence(batch.events[index].content.sequence)?;
        let delivery = &self.outstanding[position];
        (delivery.index == index && Arc::ptr_eq(&delivery.states, batch)).then_some(position)
    }

    pub(crate) fn find_sequence(&self, sequence: u64) -> Option<usize> {
        self.outstanding.binary_search_by_key(&sequence, OutstandingDelivery::sequence).ok()
    }
}
