//! Why a relay has stopped, either permanently or until its next attempt.
//!
//! Deliberately not here: the errors of a destination ([`crate::DestinationError`]).

use sluice_client::{ConsumeError, Error as CallError};
use sluice_connector_base::BindingError;
use thiserror::Error;

use crate::destination::DestinationError;

/// An error of a relay. After a [transient](RelayError::is_transient) error the relay starts again,
/// and reports the error only as a [`crate::RelayNotice`].
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RelayError {
    /// The destination returned an error.
    #[error(transparent)]
    Destination(#[from] DestinationError),
    /// A request to the Sluice servers failed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The consumer returned an error.
    #[error(transparent)]
    Consume(#[from] ConsumeError),
    /// Another relay joined the group at the same moment.
    #[error("another relay joined the group at the same time")]
    OtherRelayActive,
    /// The members or the position of the group have changed while a [`crate::Relay`] ran.
    #[error(
        "the group was moved, the session of this relay has ended, or another member has joined the \
        group. Another relay leaves the group again, but any other consumer needs its own group"
    )]
    OtherMemberJoined,
    /// The group has acknowledged events that the destination has not stored, and it still has a
    /// member. This member is not a relay, because a relay acknowledges only stored events.
    #[error(
        "group {group} has acknowledged events up to {acknowledged}, but the destination has stored them \
        only up to {stored}: another consumer uses this group. Use a separate group for it; `sluice \
        group show {group}` lists the members. After it has left, the relay publishes the missing events"
    )]
    AcknowledgedButNotStored {
        /// The name of the group.
        group: String,
        /// All events up to this sequence are acknowledged.
        acknowledged: u64,
        /// All events up to this sequence are stored.
        stored: u64,
    },
    /// An event was not delivered. The relay must not publish any later event before it.
    #[error(
        "event {sequence} does not come: another member of the group has it, or it is a dead letter, \
        which must be redriven"
    )]
    MissingEvent {
        /// The sequence of the event.
        sequence: u64,
    },
    /// The group receives only a part of the events.
    #[error(
        "group {group:?} receives only some kinds or products, but a relay needs all events: use another \
        group"
    )]
    FilteredGroup {
        /// The name of the group.
        group: String,
    },
    /// The destination has events that the servers do not have.
    #[error(
        "the destination has events of this source up to {stored}, but the servers only have events up to \
        {last}: either the destination contains events of another cluster, or the servers were restored \
        from an older backup. Use a new stream or topic, with a new group"
    )]
    DestinationAhead {
        /// The last sequence that is stored.
        stored: u64,
        /// The sequence of the last event that the servers have.
        last: u64,
    },
    /// The members or the position of the group have changed while a [`crate::PushRelay`] ran.
    #[error(
        "the group was moved, or its members have changed. Only relays to this destination may use \
        it, because the events that another consumer takes are not published"
    )]
    GroupChanged,
    /// The binding of the group has changed. The relay checks whether it is still its own.
    #[error("the group's destination was stored anew")]
    BindingChanged,
    /// The group belongs to another destination.
    #[error("{message}")]
    OtherDestination {
        /// Both destinations, and what the operator can do.
        message: String,
    },
}

#[doc(hidden)]
impl From<BindingError> for RelayError {
    fn from(error: BindingError) -> Self {
        match error {
            BindingError::Consume(error) => error.into(),
            BindingError::Refused(message) => Self::OtherDestination { message },
        }
    }
}

impl RelayError {
    /// Returns whether the relay retries after this error.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Destination(error) => matches!(error, DestinationError::Transient(_)),
            Self::Call(error) => error.is_retryable(),
            Self::Consume(error) => error.is_transient(),
            Self::OtherRelayActive
            | Self::OtherMemberJoined
            | Self::GroupChanged
            | Self::BindingChanged
            | Self::AcknowledgedButNotStored { .. }
            | Self::MissingEvent { .. } => true,
            Self::FilteredGroup { .. }
            | Self::DestinationAhead { .. }
            | Self::OtherDestination { .. } => false,
        }
    }
}
