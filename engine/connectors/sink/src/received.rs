//! Collects the messages that the consumer has returned and the sink has not started to process.
//!
//! The sink collects messages while the database works on the current transaction. So the events
//! for the next transaction are ready when the current one ends.

use std::time::Duration;

use sluice_client::{ConsumeError, ConsumerMessage, Delivery, Event, EventKind};
use sluice_connector_base::GroupRead;

use crate::cursors::partition_index;

/// The shortest time from the start of one transaction to that of the next, unless this is full. A
/// small transaction costs the database nearly as much as a large one.
const TRANSACTION_GAP: Duration = Duration::from_millis(50);

/// The same if it has only joins of waiting rooms, which write no row.
const JOINS_GAP: Duration = Duration::from_millis(500);

/// A message of the consumer that is not a delivery. The sink processes it before the deliveries
/// that came with it.
#[derive(Debug)]
pub(crate) enum ReceivedNotice {
    /// The first and the last sequence of a range in which events may be missing, because retention
    /// has deleted them.
    Gap(u64, u64),
    /// An event that has become a dead letter, and the number of its failed deliveries.
    Parked(Event, u64),
    /// A transient error of the consumer.
    Error(ConsumeError),
}

/// Messages that the sink has received and not started to process. The runner adds each result of
/// the consumer with `add`, and takes the whole value for the next transaction.
#[derive(Debug, Default)]
pub(crate) struct ReceivedMessages {
    pub(crate) notices: Vec<ReceivedNotice>,
    /// Sorted by sequence within each partition.
    pub(crate) deliveries: Vec<Delivery>,
    /// Dead letters that an operator has redriven.
    pub(crate) redriven: Vec<Delivery>,
    /// The epoch of the group. It is at least as new as the epoch of each delivery here.
    pub(crate) epoch: u64,
    /// Set if the consumer has ended. It contains the error, if an error was the reason.
    pub(crate) end: Option<Result<(), ConsumeError>>,
}

impl ReceivedMessages {
    pub(crate) fn is_empty(&self) -> bool {
        self.notices.is_empty() && self.len() == 0 && self.end.is_none()
    }

    /// Returns the number of deliveries, including redriven ones.
    pub(crate) fn len(&self) -> usize {
        self.deliveries.len() + self.redriven.len()
    }

    /// How long after the start of the last transaction these messages may wait for further ones.
    pub(crate) fn gap(&self, batch_max: usize) -> Duration {
        let is_join = |it: &Delivery| it.event().kind == EventKind::Joined;
        if self.len() >= batch_max || self.len() > self.deliveries.len() || self.end.is_some() {
            Duration::ZERO
        } else if self.notices.is_empty() && self.deliveries.iter().rev().all(is_join) {
            JOINS_GAP
        } else {
            TRANSACTION_GAP
        }
    }

    /// Adds a result of the consumer. The caller must read `epoch` from the consumer after it has
    /// received the result.
    pub(crate) fn add(&mut self, read: GroupRead, epoch: u64) {
        self.epoch = epoch;
        match read {
            GroupRead::Messages(batch) => {
                batch.into_iter().for_each(|message| self.add_message(message));
            }
            GroupRead::Interrupted(error) => self.notices.push(ReceivedNotice::Error(error)),
            GroupRead::Ended(result) => self.end = Some(result),
        }
    }

    #[warn(clippy::wildcard_enum_match_arm)]
    fn add_message(&mut self, message: ConsumerMessage) {
        match message {
            ConsumerMessage::Event(delivery) if delivery.is_redriven() => {
                self.redriven.push(delivery);
            }
            ConsumerMessage::Event(delivery) => self.deliveries.push(delivery),
            ConsumerMessage::Gap { from, to } => self.notices.push(ReceivedNotice::Gap(from, to)),
            ConsumerMessage::Parked { event, attempts } => {
                self.notices.push(ReceivedNotice::Parked(event, attempts));
            }
            // `ConsumerMessage` is non-exhaustive. Messages of later versions are not events, so
            // they are ignored.
            _ => {}
        }
    }

    /// Drops the deliveries of these partitions, and so gives them back to the consumer, because an
    /// earlier event of the partition has failed. The consumer delivers them again in order.
    /// `partitions` is a bit mask.
    pub(crate) fn return_partitions(&mut self, partitions: u64) {
        if partitions != 0 {
            self.deliveries
                .retain(|delivery| partitions & (1 << partition_index(delivery.event())) == 0);
        }
    }
}

impl Drop for ReceivedMessages {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        // Dropping a delivery during a panic counts as a failed attempt. These events were not
        // processed, so their deliveries stay open, as in `OpenDeliveries`.
        for delivery in self.deliveries.drain(..).chain(self.redriven.drain(..)) {
            delivery.defer_ack();
        }
    }
}
