//! The notices of a running relay: what has happened, and how far it is.
//!
//! Deliberately not here: where they are logged. The caller decides this.

use std::fmt;
use std::time::Duration;

use sluice_client::ConsumeError;

use crate::error::RelayError;

/// The totals of a relay since its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RelayCounts {
    /// The number of events that this relay has published and the destination has stored.
    pub events: u64,
    /// The number of deliveries whose events were already stored in the destination.
    pub duplicates: u64,
    /// The number of published gaps.
    pub gaps: u64,
    /// The number of events that the destination has refused, and that became dead letters.
    pub dead_letters: u64,
    /// How often the relay has started again after an error.
    pub restarts: u64,
    /// All events up to this sequence are stored in the destination. 0 if it is not known yet.
    /// For a [`crate::PushRelay`], it is only the greatest sequence that is done.
    pub stored_upto: u64,
}

/// A report about the progress of a relay, or about an error.
#[derive(Debug)]
#[non_exhaustive]
pub enum RelayNotice<'a> {
    /// The group already has a member, normally another relay. This relay takes over when that
    /// member leaves.
    Standby,
    /// This relay has started to publish.
    Started {
        /// It publishes the events after this sequence. This is the last stored sequence or, if
        /// nothing is stored, the last one that the group has acknowledged.
        after: u64,
        /// Whether the destination has no events. If `after` is then not 0, the destination has
        /// lost or deleted its events, or an operator has moved the group to leave out events.
        is_empty: bool,
    },
    /// The group had acknowledged more events than the destination has. It was moved back, so the
    /// missing events are delivered again.
    MovedBack {
        /// The cursor of the group before the move.
        from: u64,
        /// The last stored sequence, which is the new cursor.
        to: u64,
    },
    /// Retention has deleted these events, or a restore has skipped them. The relay publishes a gap
    /// message instead.
    Gap {
        /// The first missing sequence.
        from: u64,
        /// The last missing sequence.
        to: u64,
    },
    /// The consumer reported a transient error, and retries.
    ConsumerError {
        /// The error.
        error: &'a ConsumeError,
    },
    /// The totals, at intervals if they have changed, and with each restart.
    Progress(RelayCounts),
    /// An error has interrupted the relay. It starts again after a pause.
    Restarting {
        /// The error.
        error: &'a RelayError,
        /// The length of the pause.
        pause: Duration,
    },
    /// What the operator could improve at the destination.
    Advice(&'a str),
    /// The destination refuses an event, which is now a dead letter of the group.
    DeadLetter {
        /// The sequence of the event.
        sequence: u64,
        /// How often it has become one.
        attempts: u64,
    },
    /// The destination refuses a gap message. The relay sends later events, and repeats it.
    GapRefused {
        /// The first missing sequence.
        from: u64,
        /// The last missing sequence.
        to: u64,
        /// The cause, and what the operator can do.
        message: &'a str,
    },
    /// The destination refuses a gap message, and [`crate::PushRelay::accept_gaps`] leaves it out.
    GapSkipped {
        /// The first missing sequence.
        from: u64,
        /// The last missing sequence.
        to: u64,
    },
    /// Somebody has deleted a queue, an exchange, a stream or messages that had events.
    Lost {
        /// What was deleted, and how the operator can publish the events again.
        message: &'a str,
    },
}

impl fmt::Display for RelayNotice<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Standby => write!(
                f,
                "the group already has a member (another relay, or a consumer with the same group name): \
                waiting until it leaves"
            ),
            Self::Started { after, is_empty: false } => {
                write!(f, "publishing events after sequence {after}")
            }
            Self::Started { after: 0, is_empty: true } => {
                write!(f, "publishing from the beginning")
            }
            Self::Started { after, is_empty: true } => write!(
                f,
                "the destination is empty; publishing events after sequence {after}, the last one that the \
                group has acknowledged"
            ),
            Self::MovedBack { from, to } => write!(
                f,
                "the destination has events up to {to}, but the group had acknowledged {from}: moved the \
                group back to {to}"
            ),
            Self::Gap { from, to } => {
                write!(
                    f,
                    "events {from} to {to} were deleted by retention, or skipped by a restore: \
                    publishing a gap message instead"
                )
            }
            Self::ConsumerError { error } => write!(f, "{error}; retrying"),
            Self::DeadLetter { sequence, .. } => {
                write!(f, "the destination refuses event {sequence}, which is now a dead letter")
            }
            Self::GapSkipped { from, to } => {
                write!(f, "the destination refuses the gap from {from} to {to}: left it out")
            }
            Self::GapRefused { message, .. } | Self::Lost { message } => f.write_str(message),
            Self::Advice(text) => f.write_str(text),
            Self::Progress(counts) => write!(f, "{counts}"),
            Self::Restarting { error, pause } => {
                write!(f, "{error}; starting again in {} ms", pause.as_millis())
            }
        }
    }
}

impl fmt::Display for RelayCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { events, duplicates, gaps, dead_letters, restarts, stored_upto } = self;
        write!(
            f,
            "published {events} events up to sequence {stored_upto}, {duplicates} were already stored, "
        )?;
        if *dead_letters > 0 {
            write!(f, "{dead_letters} dead letters, ")?;
        }
        write!(f, "{gaps} gaps, {restarts} restarts")
    }
}
