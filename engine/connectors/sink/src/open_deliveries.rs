//! The deliveries that the sink is processing and has not acknowledged yet.
//!
//! If the sink drops a delivery, the consumer delivers it again, in the order of its partition.

use sluice_client::{Delivery, Event, Texts};

use crate::cursors::partition_index;

/// One batch of deliveries with their events. The sink calls [`Self::unblocked`] to find out which
/// events it may apply, and then [`Self::acknowledge`] or [`Self::fail`] for each of them.
#[derive(Debug)]
pub(crate) struct OpenDeliveries {
    deliveries: Vec<Option<Delivery>>,
    pub(crate) events: Vec<Event>,
    /// Partitions in which an event has failed, one bit each. No further event of these partitions
    /// is applied.
    pub(crate) blocked_partitions: u64,
}

impl OpenDeliveries {
    pub(crate) fn new(deliveries: Vec<Delivery>) -> Self {
        let events = deliveries.iter().map(|delivery| *delivery.event()).collect();
        Self {
            deliveries: deliveries.into_iter().map(Some).collect(),
            events,
            blocked_partitions: 0,
        }
    }

    /// Returns the indexes in this range whose partitions are not blocked.
    pub(crate) fn unblocked(&self, indexes: std::ops::Range<usize>) -> Vec<usize> {
        indexes
            .filter(|index| {
                self.blocked_partitions & (1 << partition_index(&self.events[*index])) == 0
            })
            .collect()
    }

    /// Returns the events of these open deliveries with their texts.
    pub(crate) fn with_texts(&self, indexes: &[usize]) -> Vec<(Event, &Texts)> {
        let open = |index: &usize| self.deliveries[*index].as_ref().expect("the delivery is open");
        indexes.iter().map(open).map(|open| (*open.event(), open.texts())).collect()
    }

    /// Acknowledges these deliveries after their events were committed. If a delivery has moved to
    /// another member in the meantime, that member finds out from the tables that the event was
    /// applied, and skips it.
    pub(crate) fn acknowledge(&mut self, indexes: &[usize]) {
        for index in indexes {
            if let Some(delivery) = self.deliveries[*index].take() {
                let _ = delivery.ack();
            }
        }
    }

    /// Reports a failed delivery and blocks its partition, so that no later event of the partition
    /// is applied before this one.
    pub(crate) fn fail(&mut self, index: usize, cause: u32) {
        self.blocked_partitions |= 1 << partition_index(&self.events[index]);
        if let Some(delivery) = self.deliveries[index].take() {
            let _ = delivery.nak(cause);
        }
    }
}

impl Drop for OpenDeliveries {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        // If a panicking thread drops a delivery, the consumer counts it as failed, and the event
        // may become a dead letter. But the panic may have another cause than these events. So the
        // deliveries stay open. The group delivers the events again when this member has left.
        for delivery in self.deliveries.drain(..).flatten() {
            delivery.defer_ack();
        }
    }
}
