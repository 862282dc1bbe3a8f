//! The messages of a [`crate::PushRelay`] that are not acknowledged to Sluice yet.
//!
//! The relay appends messages, the destination changes their states, and the relay removes them
//! from the front.

use std::collections::VecDeque;
use std::time::Duration;

use sluice_client::Delivery;

use crate::destination::DestinationError;
use crate::message::Message;

/// The longest queue. It limits the memory, and the copies after a crash.
pub(crate) const QUEUE_LEN_MAX: usize = 4_096;

/// In the order of delivery, which is that of the sequences for each product, except for redriven
/// dead letters.
pub(crate) type PushQueue = VecDeque<PushEntry>;

#[derive(Debug)]
pub(crate) struct PushEntry {
    pub(crate) message: Message,
    pub(crate) state: PushState,
    /// `None` for a gap.
    pub(crate) delivery: Option<Delivery>,
}

impl Drop for PushEntry {
    /// Leaves the event unacknowledged for the next lease, without delivering it again in this one.
    fn drop(&mut self) {
        self.delivery.take().map(Delivery::defer_ack);
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PushState {
    /// It must be sent, perhaps not for the first time.
    Waiting,
    /// RabbitMQ will answer with this delivery tag.
    #[cfg(feature = "rabbitmq")]
    Sent {
        tag: u64,
        is_returned: bool,
    },
    Stored,
    /// The destination works, and refuses this message with this code.
    Refused(u16),
}

/// A failed attempt of a destination.
#[derive(Debug)]
pub(crate) struct PushError {
    pub(crate) error: DestinationError,
    /// The pause for which the destination has asked, or zero.
    pub(crate) retry_after: Duration,
}

impl From<DestinationError> for PushError {
    fn from(error: DestinationError) -> Self {
        Self { error, retry_after: Duration::ZERO }
    }
}
