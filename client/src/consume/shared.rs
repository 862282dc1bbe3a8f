//! The state that the application's [`Consumer`](super::Consumer) shares with the driver task.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::delivery_states::AckCounter;
use super::tracker::DeliveryTracker;

/// The tracker of a consumer with its lock, and the counter that wakes the driver.
#[derive(Debug)]
pub(super) struct ConsumerShared {
    tracker: Mutex<DeliveryTracker>,
    pub(super) ack_counter: Arc<AckCounter>,
}

impl ConsumerShared {
    pub(super) fn new(tracker: DeliveryTracker, ack_counter: Arc<AckCounter>) -> Self {
        Self { tracker: Mutex::new(tracker), ack_counter }
    }

    pub(super) fn tracker(&self) -> MutexGuard<'_, DeliveryTracker> {
        self.tracker.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
