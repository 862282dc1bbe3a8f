//! The interface between the relay and a message broker.
//!
//! The relay promises to store each event exactly once. For this, a broker must be able to report
//! the sequence of the last message that it has stored. It must also refuse a message that does not
//! directly follow the last stored message.

use std::error::Error;

use sluice_connector_base::DestinationIdentity;
use thiserror::Error;

use crate::message::Message;

/// A broker that stores messages in order.
///
/// Call [`Self::resume`] first and after each error. Then call [`Self::publish`] for each message
/// and [`Self::wait_stored`] for the acknowledgements.
pub trait Destination {
    /// Connects to the broker if necessary, and returns the sequence of the last message that the
    /// broker has stored. Returns `None` if the stream is empty. The next message to publish is the
    /// one after this sequence. The destination forgets all messages that were sent but not
    /// acknowledged.
    ///
    /// Messages that were sent earlier can still arrive. The broker must refuse them unless they
    /// are the next in order.
    ///
    /// # Errors
    /// The broker does not answer, or the relay must not append to the stream.
    fn resume(&mut self) -> impl Future<Output = Result<Option<u64>, DestinationError>> + Send;

    /// Like [`Self::resume`], for a relay that does not have the lease. It must not disturb the
    /// relay that publishes, and may return `None` without reading the stream.
    ///
    /// # Errors
    /// As [`Self::resume`].
    fn stand_by(&mut self) -> impl Future<Output = Result<Option<u64>, DestinationError>> + Send {
        self.resume()
    }

    /// Sends or queues the next message. It is not stored until [`Destination::wait_stored`]
    /// reports its sequence. The call can wait for free space in the send queue.
    ///
    /// # Errors
    /// The message could not be sent. Call [`Destination::resume`] to find out which messages are
    /// stored.
    fn publish(
        &mut self,
        message: &Message,
    ) -> impl Future<Output = Result<(), DestinationError>> + Send;

    /// Like [`Self::publish`], for events that [`crate::Relay::kinds`] has left out, if no message
    /// follows them soon. The broker must store `to`, so that [`Self::resume`] returns it.
    ///
    /// # Errors
    /// As [`Self::publish`]. By default, it fails permanently.
    fn publish_left_out(
        &mut self,
        from: u64,
        to: u64,
    ) -> impl Future<Output = Result<(), DestinationError>> + Send {
        let cause = format!("this destination cannot leave out events {from} to {to}");
        std::future::ready(Err(DestinationError::Permanent(cause.into())))
    }

    /// Waits for acknowledgements and returns the sequence up to which all messages are stored. If
    /// all messages are acknowledged, it returns only when an error occurs. Cancel safe: dropping
    /// the future loses no acknowledgement.
    ///
    /// # Errors
    /// A message was not stored at its position, or the connection was lost. Call
    /// [`Destination::resume`] to find out which messages are stored.
    fn wait_stored(&mut self) -> impl Future<Output = Result<u64, DestinationError>> + Send;

    /// The number of messages that were sent or queued, and not yet acknowledged.
    fn outstanding(&self) -> usize;

    /// The limit of [`Self::outstanding`]. A larger number keeps the throughput high if the round
    /// trip to the broker is long. But the relay must then send more messages again after an error.
    fn outstanding_max(&self) -> usize {
        4_096
    }

    /// What the operator could improve, as far as [`Destination::resume`] has found out. The relay
    /// reports it once.
    fn advice(&self) -> Option<&'static str> {
        None
    }

    /// Sets the names of the selected kinds, which the broker stores with the progress.
    #[doc(hidden)]
    fn select_kinds(&mut self, _names: Option<String>) {}

    /// Whether [`Self::resume`] has found the progress of a relay with other kinds.
    #[doc(hidden)]
    fn has_other_kinds(&self) -> bool {
        false
    }

    /// What the relay binds its group to. Without it, the relay neither binds nor checks.
    #[doc(hidden)]
    fn identity(&self) -> Option<DestinationIdentity> {
        None
    }

    /// Returns once what [`Self::resume`] has found to be deleted, and does not publish again.
    #[doc(hidden)]
    fn take_loss(&mut self) -> Option<DestinationLoss> {
        None
    }
}

/// Something that was deleted in a destination.
#[doc(hidden)]
#[derive(Debug)]
pub struct DestinationLoss {
    /// What has happened.
    pub(crate) cause: String,
    /// What the operator must do before the group is moved back. It ends with a space.
    pub(crate) first_steps: &'static str,
}

/// An error of a destination, classified by whether a retry can help.
#[derive(Debug, Error)]
pub enum DestinationError {
    /// A retry may succeed. Continue with [`Destination::resume`].
    #[error("{0}")]
    Transient(#[source] Box<dyn Error + Send + Sync>),
    /// A retry cannot succeed until an operator changes something. The message says what.
    #[error("{0}")]
    Permanent(#[source] Box<dyn Error + Send + Sync>),
}
