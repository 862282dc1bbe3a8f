//! Failed deliveries: when the server is informed, and when the events are delivered again.
//!
//! In each partition, only the first failed event is reported to the server and delivered again.
//! The later events have to wait for it anyway, and for each partition the group counts the
//! failures of only one event at a time. A redriven dead letter does not wait for any other event.

use std::sync::Arc;
use std::time::Duration;

use sluice_protocol::Status;
use sluice_protocol::consumer_request::NakItem;
use sluice_protocol::limits::TEXT_REQUEST_BODY_MAX;
use sluice_protocol::response::Answer;
use sluice_protocol::text::{TEXTS_LEN_MAX, TextFields, TextList};
use tokio::time::Instant;

use super::partition::{NakStage, OutstandingDelivery};
use super::{ConsumerNotice, DeliveryTracker, partition_index};
use crate::consume::delivery_states::{
    CAUSE_TIMED_OUT, DeliveryEvent, DeliveryFailure, DeliveryState, DeliveryStates,
};

/// The largest number of failed deliveries in one report. They fit into a frame with any texts.
const NAKS_MAX: usize = TEXT_REQUEST_BODY_MAX / (size_of::<NakItem>() + TEXTS_LEN_MAX);

/// The delay before an event is delivered again if the server refused the report of its failure.
const REFUSED_NAK_DELAY: Duration = Duration::from_secs(1);

/// The position of an outstanding event in the tracker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OutstandingIndex {
    /// The partition, and the index in its `outstanding`.
    Partition(usize, usize),
    /// The index in the tracker's `redriven`.
    Redriven(usize),
}

impl DeliveryTracker {
    /// Records that the application failed to process a delivery, or dropped it. Returns `false` if
    /// the delivery was already revoked.
    pub(crate) fn record_failure(
        &mut self,
        batch: &Arc<DeliveryStates>,
        index: usize,
        failure: DeliveryFailure,
        now: Instant,
    ) -> bool {
        if !batch.transition(index, DeliveryState::Delivered, DeliveryState::Failed) {
            return false;
        }
        let event = &batch.events[index];
        let position = if event.is_redriven {
            self.redriven
                .iter()
                .position(|delivery| {
                    delivery.index == index && Arc::ptr_eq(&delivery.states, batch)
                })
                .map(OutstandingIndex::Redriven)
        } else {
            let partition = partition_index(event);
            self.partitions[partition]
                .find(batch, index)
                .map(|outstanding| OutstandingIndex::Partition(partition, outstanding))
        };
        if let Some(position) = position {
            self.mark_failed(position, failure, now);
        }
        self.wake();
        position.is_some()
    }

    fn mark_failed(&mut self, position: OutstandingIndex, failure: DeliveryFailure, now: Instant) {
        match position {
            OutstandingIndex::Partition(partition, index) => {
                self.outstanding -= self.partitions[partition].fail(index, failure, now);
            }
            OutstandingIndex::Redriven(index) => self.redriven[index].fail(failure, now),
        }
    }

    pub(super) fn outstanding_mut(
        &mut self,
        position: OutstandingIndex,
    ) -> &mut OutstandingDelivery {
        match position {
            OutstandingIndex::Partition(partition, index) => {
                &mut self.partitions[partition].outstanding[index]
            }
            OutstandingIndex::Redriven(index) => &mut self.redriven[index],
        }
    }

    /// The failed events that can be handled now: the first of each partition, and all redriven
    /// dead letters.
    fn failing_deliveries(&self) -> impl Iterator<Item = (OutstandingIndex, NakStage)> {
        let in_order = self.partitions.iter().enumerate().filter_map(|(partition, tracker)| {
            let index = tracker.first_failing()?;
            let stage = tracker.outstanding[index].nak_stage?;
            Some((OutstandingIndex::Partition(partition, index), stage))
        });
        let redriven = self.redriven.iter().enumerate();
        let redriven = redriven.filter(|(_, delivery)| !delivery.is_in(DeliveryState::Done));
        in_order.chain(redriven.filter_map(|(index, delivery)| {
            Some((OutstandingIndex::Redriven(index), delivery.nak_stage?))
        }))
    }

    /// The events that are due to be delivered again.
    pub(super) fn due_redeliveries(&self, now: Instant, max: usize) -> Vec<OutstandingIndex> {
        let is_due = |stage: &NakStage| matches!(stage, NakStage::Delayed(at) if *at <= now);
        self.failing_deliveries()
            .filter(|(_, stage)| is_due(stage))
            .map(|(position, _)| position)
            .take(max)
            .collect()
    }

    /// The time of the next redelivery.
    pub(crate) fn next_redelivery_at(&self) -> Option<Instant> {
        let due_at = |stage| match stage {
            NakStage::Delayed(at) => Some(at),
            _ => None,
        };
        self.failing_deliveries().filter_map(|(_, stage)| due_at(stage)).min()
    }

    /// Returns the failures to report to the server now.
    pub(crate) fn next_naks(&mut self) -> Vec<NakItem> {
        if self.is_assignment_stale {
            return Vec::new();
        }
        let unreported = |(position, stage)| match stage {
            NakStage::Unreported(DeliveryFailure::Failed { delay_ms, cause, is_permanent }) => {
                Some((position, delay_ms, cause, is_permanent))
            }
            _ => None,
        };
        let failures: Vec<_> =
            self.failing_deliveries().filter_map(unreported).take(NAKS_MAX).collect();
        let member = self.member_item();
        let epoch = self.assignment.epoch;
        let start_report = |(position, delay_ms, cause, is_permanent)| {
            let delivery = self.outstanding_mut(position);
            delivery.nak_stage = Some(NakStage::Reporting(DeliveryFailure::Failed {
                delay_ms,
                cause,
                is_permanent,
            }));
            let item = NakItem::new(member, epoch, delivery.event().record(), cause)
                .with_delay_ms(delay_ms);
            if is_permanent { item.without_retry() } else { item }
        };
        failures.into_iter().map(start_report).collect()
    }

    /// Returns the texts of the events that [`Self::next_naks`] has just returned. The ledger does
    /// not read the stream, so a dead letter gets its texts from the report.
    pub(crate) fn nak_texts(&mut self, items: &[NakItem]) -> TextList {
        let mut texts = TextList::new();
        for (nth, item) in items.iter().enumerate() {
            let position = self.find_reported(item).expect("a reported event is outstanding");
            texts.set(nth, self.outstanding_mut(position).event().texts.fields());
        }
        texts
    }

    /// Processes the server's answer to one reported failure. `None` means that the report may have
    /// been lost.
    pub(crate) fn handle_nak_reply(
        &mut self,
        item: &NakItem,
        answer: Option<&Answer>,
        now: Instant,
    ) {
        let Some(position) = self.find_reported(item) else { return };
        let Some(NakStage::Reporting(failure)) = self.outstanding_mut(position).nak_stage else {
            return;
        };
        let answered_at = answer.map(Answer::as_of).unwrap_or_default();
        let [attempts, retry_at_ms, _] = answer.map(Answer::numbers).unwrap_or_default();
        let stage = match answer.and_then(Answer::status) {
            Some(Status::Parked) => {
                let event = self.outstanding_mut(position).event().content;
                self.push_notice(ConsumerNotice::Parked { event, attempts });
                None
            }
            // The server has not counted the failure. The event was already acknowledged, or its
            // dead letter was removed.
            Some(Status::Done) if attempts == 0 => None,
            Some(Status::Done) => {
                let delay = Duration::from_millis(retry_at_ms.saturating_sub(answered_at.time_ms));
                self.set_attempts(position, attempts);
                Some(NakStage::Delayed(now + delay))
            }
            Some(Status::NotMember) => {
                self.is_assignment_stale = true;
                Some(NakStage::Unreported(failure))
            }
            Some(Status::Invalid) => Some(NakStage::Delayed(now + REFUSED_NAK_DELAY)),
            _ => Some(NakStage::Unreported(failure)),
        };
        match (stage, position) {
            (Some(stage), position) => self.outstanding_mut(position).nak_stage = Some(stage),
            (None, OutstandingIndex::Partition(partition, index)) => {
                self.partitions[partition].outstanding[index]
                    .transition(DeliveryState::Failed, DeliveryState::Done);
            }
            // The tracker forgets the dead letter and sends no acknowledgement. An operator may
            // have redriven it again in the meantime, and an acknowledgement would end that
            // redrive.
            (None, OutstandingIndex::Redriven(index)) => {
                self.redriven.remove(index);
                self.outstanding -= 1;
            }
        }
        self.collect_done();
        self.wake();
    }

    /// Finds the event to which a reported failure belongs.
    fn find_reported(&self, item: &NakItem) -> Option<OutstandingIndex> {
        let event = DeliveryEvent::from_record(&item.event, TextFields::NONE)?;
        let sequence = event.content.sequence;
        if event.is_redriven {
            return self
                .redriven
                .iter()
                .position(|delivery| delivery.sequence() == sequence)
                .map(OutstandingIndex::Redriven);
        }
        let partition = partition_index(&event);
        self.partitions[partition]
            .find_sequence(sequence)
            .map(|index| OutstandingIndex::Partition(partition, index))
    }

    /// Stores the new number of failed deliveries, which the next delivery shows to the
    /// application. The events of a batch never change, so this event moves to a new batch.
    fn set_attempts(&mut self, position: OutstandingIndex, attempts: u64) {
        let ack_counter = Arc::clone(&self.ack_counter);
        let delivery = self.outstanding_mut(position);
        let mut event = delivery.event().clone();
        event.attempts = u8::try_from(attempts).unwrap_or(u8::MAX);
        let batch = Arc::new(DeliveryStates::new(vec![event], ack_counter));
        // The event remains failed, so the application cannot acknowledge it until it is delivered
        // again.
        batch.transition(0, DeliveryState::Undelivered, DeliveryState::Failed);
        delivery.states = batch;
        delivery.index = 0;
    }

    /// Marks deliveries as failed if the application has kept them for too long. The time is
    /// measured from the first call of this function after the application received the event.
    pub(crate) fn fail_timed_out(&mut self, now: Instant) {
        let time_limit = self.redeliver_after;
        let mut timed_out = Vec::new();
        for (partition, tracker) in self.partitions.iter_mut().enumerate() {
            for (index, delivery) in tracker.outstanding.iter_mut().enumerate() {
                if is_timed_out(delivery, now, time_limit) {
                    timed_out.push(OutstandingIndex::Partition(partition, index));
                }
            }
        }
        for (index, delivery) in self.redriven.iter_mut().enumerate() {
            if is_timed_out(delivery, now, time_limit) {
                timed_out.push(OutstandingIndex::Redriven(index));
            }
        }
        for position in &timed_out {
            let failure = DeliveryFailure::Failed {
                delay_ms: 0,
                cause: CAUSE_TIMED_OUT,
                is_permanent: false,
            };
            if self
                .outstanding_mut(*position)
                .transition(DeliveryState::Delivered, DeliveryState::Failed)
            {
                self.has_revoked_deliveries = true;
                self.mark_failed(*position, failure, now);
            }
        }
        if !timed_out.is_empty() {
            self.wake();
        }
    }
}

/// Returns whether the application has had this event for longer than `time_limit`.
fn is_timed_out(delivery: &mut OutstandingDelivery, now: Instant, time_limit: Duration) -> bool {
    delivery.is_in(DeliveryState::Delivered)
        && *delivery.delivered_since.get_or_insert(now) + time_limit <= now
}
