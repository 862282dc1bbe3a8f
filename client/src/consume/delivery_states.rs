//! A batch of delivered events, with one atomic state for each event.
//!
//! A delivery refers to a batch and a position in it. So acknowledging an event is one atomic
//! exchange, without a lock, a message or an allocation.
//!
//! The *tracker* ([`super::tracker`]) records which events the consumer has fetched, delivered and
//! acknowledged. It reads the states to collect acknowledgements. It can also *revoke* a delivery,
//! which makes the delivery invalid, for example when the partition moves to another member.
//!
//! The application and the tracker can try to change a state at the same time, and only one of them
//! succeeds. So a revoked event cannot be acknowledged, and an acknowledged event cannot be
//! revoked.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering};

use sluice_protocol::event::{Event, EventRecord};
use sluice_protocol::text::{TextFields, Texts};
use tokio::sync::Notify;

/// The failure cause of a delivery that the application kept for longer than
/// [`ConsumerBuilder::redeliver_after`](crate::ConsumerBuilder::redeliver_after).
pub const CAUSE_TIMED_OUT: u32 = u32::MAX;

/// The failure cause of a delivery that was dropped by a panicking thread.
pub const CAUSE_PANICKED: u32 = u32::MAX - 1;

/// An event that the consumer has received for the application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DeliveryEvent {
    pub(crate) content: Event,
    pub(crate) texts: Texts,
    pub(crate) attempts: u8,
    pub(crate) is_redriven: bool,
}

impl DeliveryEvent {
    /// Decodes an event. Returns `None` if the record is damaged or has a kind that this version
    /// does not know.
    pub(crate) fn from_record(record: &EventRecord, texts: TextFields<'_>) -> Option<Self> {
        let attempts = record.attempts();
        let is_redriven = record.is_redriven();
        record.event().map(|content| Self { content, texts: texts.into(), attempts, is_redriven })
    }

    /// Returns the record as the server delivered it.
    pub(crate) fn record(&self) -> EventRecord {
        EventRecord::from(self.content)
            .with_delivery_state(u32::from(self.attempts), self.is_redriven)
    }
}

/// The state of one event in a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum DeliveryState {
    /// The application has not received the event.
    Undelivered = 0,
    /// The application has received the event.
    Delivered = 1,
    /// The event is acknowledged, or does not need to be processed.
    Done = 2,
    /// The delivery failed.
    Failed = 3,
    /// The delivery was revoked.
    Revoked = 4,
}

/// Why a delivery has ended without an acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DeliveryFailure {
    /// The application dropped the delivery without an error. The event is delivered again at once.
    Dropped,
    /// The application reported a failure. With a delay of 0, the group's settings determine when
    /// the event is delivered again. If `is_permanent` is set, it becomes a dead letter at once.
    Failed { delay_ms: u32, cause: u32, is_permanent: bool },
}

/// Counts the acknowledgements of all batches of one consumer, and wakes the tasks that wait for
/// them.
#[derive(Debug)]
pub(crate) struct AckCounter {
    /// The number of events that were acknowledged since the tracker last collected them.
    count: AtomicUsize,
    /// When this many acknowledgements are waiting, the consumer's background task (the *driver*,
    /// [`super::driver`]) sends them without waiting for its timer.
    flush_threshold: usize,
    /// Wakes the driver, which communicates with the server.
    pub(crate) driver_wakeup: Notify,
    /// Wakes the tasks that wait until the server has received the acknowledgements.
    pub(crate) flush_progress: Notify,
}

impl AckCounter {
    pub(crate) fn new(flush_threshold: usize) -> Self {
        Self {
            count: AtomicUsize::new(0),
            flush_threshold,
            driver_wakeup: Notify::new(),
            flush_progress: Notify::new(),
        }
    }

    /// Adds acknowledgements. Wakes the driver at the first one, which starts its timer, and when
    /// the threshold is reached.
    pub(crate) fn add(&self, count: usize) {
        let before = self.count.fetch_add(count, Ordering::Relaxed);
        if count > 0
            && (before == 0
                || (before < self.flush_threshold && before + count >= self.flush_threshold))
        {
            self.driver_wakeup.notify_one();
        }
    }

    /// Returns the number of events that were acknowledged since the tracker last collected them.
    pub(crate) fn count(&self) -> usize {
        self.count.load(Ordering::Relaxed)
    }

    /// Returns the count and resets it to 0.
    pub(crate) fn take_count(&self) -> usize {
        self.count.swap(0, Ordering::Relaxed)
    }

    /// Returns whether this many acknowledgements should be sent at once.
    pub(crate) fn reaches_threshold(&self, count: usize) -> bool {
        count >= self.flush_threshold
    }
}

/// The events of one batch with their states. The deliveries and the tracker share it.
#[derive(Debug)]
pub(crate) struct DeliveryStates {
    pub(crate) events: Vec<DeliveryEvent>,
    states: Vec<AtomicU8>,
    pub(crate) ack_counter: Arc<AckCounter>,
}

impl DeliveryStates {
    pub(crate) fn new(events: Vec<DeliveryEvent>, ack_counter: Arc<AckCounter>) -> Self {
        let states =
            events.iter().map(|_| AtomicU8::new(DeliveryState::Undelivered as u8)).collect();
        Self { events, states, ack_counter }
    }

    /// Returns whether an event is in this state.
    pub(crate) fn is_in(&self, index: usize, state: DeliveryState) -> bool {
        self.states[index].load(Ordering::Acquire) == state as u8
    }

    /// Changes the state of an event from `from` to `to`. Returns `false` if it was not in `from`.
    pub(crate) fn transition(&self, index: usize, from: DeliveryState, to: DeliveryState) -> bool {
        // With this memory ordering, everything that the application did before it acknowledged an
        // event happens before the acknowledgement is sent.
        let on_success = Ordering::AcqRel;
        let on_failure = Ordering::Acquire;
        self.states[index].compare_exchange(from as u8, to as u8, on_success, on_failure).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether the driver was woken since the last call.
    async fn was_woken(counter: &AckCounter) -> bool {
        tokio::select! {
            biased;
            () = counter.driver_wakeup.notified() => true,
            () = std::future::ready(()) => false,
        }
    }

    #[tokio::test]
    async fn the_driver_is_woken_by_the_first_acknowledgement_and_at_the_threshold() {
        let counter = AckCounter::new(4);
        let mut woken = Vec::new();
        for _ in 0..6 {
            counter.add(1);
            woken.push(was_woken(&counter).await);
        }
        assert_eq!(woken, [true, false, false, true, false, false]);
        assert_eq!(counter.take_count(), 6);
        counter.add(0);
        assert!(!was_woken(&counter).await);
        counter.add(9);
        assert!(was_woken(&counter).await);
    }
}
