//! The errors of a consumer.
//!
//! Deliberately not here: the errors of single calls ([`crate::Error`]).

use thiserror::Error;

use crate::error::Error as CallError;
use crate::outcome::InvalidField;

/// The delivery is no longer valid. Its partition was assigned to another member, the group was
/// moved to another position, or the application kept the event for longer than
/// [`crate::ConsumerBuilder::redeliver_after`]. The event is delivered again, so its
/// acknowledgement was ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("the delivery was revoked: the event is delivered again, here or to another member")]
pub struct RevokedDelivery;

/// The reason why a consumer returned no event.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ConsumeError {
    /// A call failed. If [`crate::Consumer::next`] returns this error, no request of the consumer
    /// has succeeded for a whole session timeout. The consumer keeps trying. Only
    /// [`Forbidden`](CallError::Forbidden) is returned at once, and ends the consumer.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The group was never created or was removed. The consumer has ended.
    #[error("there is no consumer group {name:?}")]
    UnknownGroup {
        /// The name of the group.
        name: String,
    },
    /// The group is a [pool](crate::pool). The consumer was not opened.
    #[error("the group {name:?} is a pool, which has workers and no members; use another name")]
    IsPool {
        /// The name of the group.
        name: String,
    },
    /// The server rejected a setting that is out of range. The consumer has ended or was not
    /// opened.
    #[error("{} is {}, allowed are {} to {}", .0.field.name(), .0.value, .0.low, .0.high)]
    InvalidGroupSettings(InvalidField),
    /// Some acknowledgements were ignored, because their deliveries had been revoked.
    #[error(transparent)]
    Revoked(#[from] RevokedDelivery),
    /// An event was damaged in two replies in a row, or has a kind that this version does not know.
    /// The consumer does not skip it. It fetches the event again, at least every second, until a
    /// server returns a valid one.
    #[error("the event after {after} is damaged, or from a newer version")]
    Damaged {
        /// The sequence of the last valid event before it.
        after: u64,
    },
    /// [`Shop::consume`](crate::Shop::consume) has met a [gap](crate::ConsumerMessage::Gap).
    #[error("the events {from} to {to} were deleted before the group has read them; reconcile")]
    Gap {
        /// The first sequence that may be missing.
        from: u64,
        /// The last missing sequence.
        to: u64,
    },
}

impl ConsumeError {
    /// Returns whether the consumer continues after this error. You can call
    /// [`crate::Consumer::next`] again.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Call(error) => error.is_retryable(),
            Self::Revoked(_) | Self::Damaged { .. } => true,
            Self::Gap { .. }
            | Self::UnknownGroup { .. }
            | Self::IsPool { .. }
            | Self::InvalidGroupSettings(_) => false,
        }
    }
}
