//! The reasons why a stock statement cannot be created, and what to request instead.

use std::time::Duration;

use sluice_client::statement::StatementIntegrityError;
use sluice_core::ledger::ImageError;
use sluice_storage::events::EventReadError;
use sluice_storage::snapshot::SnapshotError;
use thiserror::Error;

use super::base_state::CHANGED_RESERVATIONS_MAX;

/// Why this node cannot create the requested stock statement. [`StatementError::code`] names the
/// error for programs.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum StatementError {
    /// This node has not reached the requested sequence.
    #[error(
        "this node is at sequence {current} and did not reach {at} within {waited:?}: try again, or allow a \
         longer wait"
    )]
    NotReached {
        /// The requested sequence.
        at: u64,
        /// The last sequence of this node.
        current: u64,
        /// How long the request waited.
        waited: Duration,
    },
    /// The node no longer stores a state or the events for the requested sequence.
    #[error(
        "this node no longer has the data for sequence {at}: {why}; the lowest available sequence is \
         {lowest_available}; another node may have older data"
    )]
    NotRetained {
        /// The requested sequence.
        at: u64,
        /// The lowest later sequence for which this node can create a statement.
        lowest_available: u64,
        /// What is missing.
        why: String,
    },
    /// Too many reservations changed between the nearest earlier state and the requested sequence.
    #[error(
        "more than {CHANGED_RESERVATIONS_MAX} items of orders, or fewer with long texts, changed \
         between sequence {base} and {at}: request a sequence nearer to a snapshot, or the current \
         one"
    )]
    TooManyChanges {
        /// The requested sequence.
        at: u64,
        /// The sequence of the state that the statement would start from.
        base: u64,
    },
    /// The node is stopping, or the client has disconnected. A client that has disconnected does
    /// not receive this error.
    #[error("this node is stopping: request the statement from another node")]
    Stopping,
    /// A snapshot file cannot be read.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// A state is damaged.
    #[error(transparent)]
    Image(#[from] ImageError),
    /// Events cannot be read.
    #[error(transparent)]
    Events(#[from] EventReadError),
    /// The state and the events after it contradict each other.
    #[error(transparent)]
    Inconsistent(#[from] StatementIntegrityError),
}

impl StatementError {
    /// The error code for programs.
    pub fn code(&self) -> &'static str {
        match self {
            Self::NotReached { .. } => "not_reached",
            Self::NotRetained { .. } => "not_retained",
            Self::TooManyChanges { .. } => "too_many_changes",
            Self::Stopping => "stopping",
            Self::Snapshot(_) | Self::Events(_) => "unreadable",
            Self::Image(_) | Self::Inconsistent(_) => "damaged",
        }
    }
}
