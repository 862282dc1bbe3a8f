//! What the application receives from a consumer: deliveries of events, and notices about missing
//! events and dead letters.

use std::sync::{Arc, Weak};
use std::time::Duration;

use sluice_protocol::Texts;
use sluice_protocol::event::Event;
use tokio::time::Instant;

use super::delivery_states::{
    CAUSE_PANICKED, DeliveryEvent, DeliveryFailure, DeliveryState, DeliveryStates,
};
use super::error::RevokedDelivery;
use super::shared::ConsumerShared;

/// An item that a consumer returns.
#[derive(Debug)]
#[non_exhaustive]
#[must_use = "a dropped event is delivered again"]
pub enum ConsumerMessage {
    /// An event, which the application must acknowledge.
    Event(Delivery),
    /// Events that the servers have deleted, so they will never be delivered. Either the group
    /// lagged too far, or it was created or moved to a position before the first retained event.
    /// This notice arrives before the next event after the gap.
    Gap {
        /// The first sequence that may be missing. The consumer reads the group's position only
        /// when it opens. So the group may already have received some events of this range.
        from: u64,
        /// The last missing sequence.
        to: u64,
    },
    /// The last allowed delivery of an event failed. The event is now a dead letter, and the group
    /// continues after it.
    Parked {
        /// The event.
        event: Event,
        /// The number of failed deliveries.
        attempts: u64,
    },
}

impl ConsumerMessage {
    /// Returns the delivery, or `None` for a notice.
    pub fn delivery(self) -> Option<Delivery> {
        match self {
            Self::Event(delivery) => Some(delivery),
            Self::Gap { .. } | Self::Parked { .. } => None,
        }
    }
}

/// A batch of events that the tracker has passed to the application, which takes them one by one.
#[derive(Debug)]
pub(super) struct DeliveryBatch {
    states: Arc<DeliveryStates>,
    /// The state of the consumer. This weak reference becomes invalid when the consumer is dropped.
    consumer: Weak<ConsumerShared>,
}

impl DeliveryBatch {
    pub(super) fn new(states: Arc<DeliveryStates>, consumer: &Arc<ConsumerShared>) -> Self {
        Self { states, consumer: Arc::downgrade(consumer) }
    }

    /// Returns the number of events.
    pub(super) fn len(&self) -> usize {
        self.states.events.len()
    }
}

/// An event that the application has received and must acknowledge.
///
/// # Dropping a delivery
///
/// The consumer delivers a dropped event again, at once and before all later events of its
/// partition. It does not report a failure to the server, because the usual causes are a cancelled
/// future or a shutdown. If the thread is panicking, the delivery counts as failed with the cause
/// [`CAUSE_PANICKED`]. So an event that makes its handler panic becomes a dead letter after the
/// allowed number of deliveries.
#[derive(Debug)]
#[must_use = "a dropped event is delivered again"]
pub struct Delivery {
    batch: Arc<DeliveryBatch>,
    index: usize,
    /// Whether the event is delivered again if this value is dropped.
    redelivers_on_drop: bool,
}

impl Delivery {
    /// Passes an event to the application. Returns `None` if the event was revoked in the meantime.
    pub(super) fn take(batch: &Arc<DeliveryBatch>, index: usize) -> Option<Self> {
        let is_taken =
            batch.states.transition(index, DeliveryState::Undelivered, DeliveryState::Delivered);
        is_taken.then(|| Self { batch: Arc::clone(batch), index, redelivers_on_drop: true })
    }

    fn delivery_event(&self) -> &DeliveryEvent {
        &self.batch.states.events[self.index]
    }

    /// Returns the event.
    pub fn event(&self) -> &Event {
        &self.delivery_event().content
    }

    /// Returns the names and the note of the event, and the [order](Texts::order) of an item of a
    /// cart or of a return.
    pub fn texts(&self) -> &Texts {
        &self.delivery_event().texts
    }

    /// Returns how often the delivery of this event to this group has failed before. 255 means 255
    /// or more.
    pub fn attempts(&self) -> u8 {
        self.delivery_event().attempts
    }

    /// Returns whether the event is a redriven dead letter, which arrives out of order.
    pub fn is_redriven(&self) -> bool {
        self.delivery_event().is_redriven
    }

    /// Marks the event as done. The consumer reports this to the server soon after. To wait for
    /// that, call [`crate::Consumer::flush`].
    ///
    /// # Errors
    /// [`RevokedDelivery`]: the event was revoked before and is delivered again.
    pub fn ack(self) -> Result<(), RevokedDelivery> {
        if self.batch.states.transition(self.index, DeliveryState::Delivered, DeliveryState::Done) {
            self.batch.states.ack_counter.add(1);
            return Ok(());
        }
        Err(RevokedDelivery)
    }

    /// Reports that processing failed. The group's settings determine when and how often the event
    /// is delivered again. The later events of its partition wait until it is done. `cause` is an
    /// application-defined code that is stored with a dead letter.
    ///
    /// # Errors
    /// [`RevokedDelivery`]: the event was revoked before and is delivered again anyway.
    pub fn nak(self, cause: u32) -> Result<(), RevokedDelivery> {
        self.fail(DeliveryFailure::Failed { delay_ms: 0, cause, is_permanent: false })
    }

    /// Reports that processing failed, and sets the delay before the next delivery. The delay is at
    /// least 1 ms.
    ///
    /// # Errors
    /// See [`Delivery::nak`].
    pub fn nak_after(self, delay: Duration, cause: u32) -> Result<(), RevokedDelivery> {
        let delay_ms = u32::try_from(delay.as_millis()).unwrap_or(u32::MAX).max(1);
        self.fail(DeliveryFailure::Failed { delay_ms, cause, is_permanent: false })
    }

    /// Reports that the event can never be processed. It becomes a dead letter at once, and the
    /// later events of its partition continue.
    ///
    /// # Errors
    /// See [`Delivery::nak`].
    pub fn park(self, cause: u32) -> Result<(), RevokedDelivery> {
        self.fail(DeliveryFailure::Failed { delay_ms: 0, cause, is_permanent: true })
    }

    /// Returns the event and leaves the delivery open. Acknowledge it later with
    /// [`crate::Consumer::ack_through`].
    pub fn defer_ack(mut self) -> Event {
        self.redelivers_on_drop = false;
        *self.event()
    }

    fn fail(mut self, failure: DeliveryFailure) -> Result<(), RevokedDelivery> {
        self.redelivers_on_drop = false;
        if self.report_failure(failure) { Ok(()) } else { Err(RevokedDelivery) }
    }

    /// Passes the failure to the tracker. Returns `false` if the delivery had been revoked before.
    fn report_failure(&self, failure: DeliveryFailure) -> bool {
        if !self.batch.states.is_in(self.index, DeliveryState::Delivered) {
            return false;
        }
        let Some(consumer) = self.batch.consumer.upgrade() else { return false };
        let states = &self.batch.states;
        let is_recorded =
            consumer.tracker().record_failure(states, self.index, failure, Instant::now());
        self.batch.states.ack_counter.driver_wakeup.notify_one();
        is_recorded
    }
}

impl Drop for Delivery {
    fn drop(&mut self) {
        if !self.redelivers_on_drop {
            return;
        }
        let panic_failure =
            DeliveryFailure::Failed { delay_ms: 0, cause: CAUSE_PANICKED, is_permanent: false };
        // The result is `false` if the delivery was acknowledged or revoked. Then there is nothing
        // to do.
        let _ = self.report_failure(if std::thread::panicking() {
            panic_failure
        } else {
            DeliveryFailure::Dropped
        });
    }
}
