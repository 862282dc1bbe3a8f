//! The outcomes of requests for reservations.
//!
//! `at` is the log index and the ledger time at which an outcome was true. The reservation can
//! change later: for example, a hold can expire. [`ReserveOutcome::Queueing`] and
//! [`ReserveOutcome::Limited`] have no `at`, because the request was not decided. `repeated` means
//! that an earlier request with the same id had already been executed. This can also be an earlier
//! attempt of the same call, whose reply was lost.
//!
//! The outcomes for reserve requests (`reserve`), for products (`admin`), for sales, tiers and bans
//! (`access`) and for consumer groups (`groups`) have their own modules. If there is no outcome,
//! the call returns an [`crate::Error`].

use std::time::Duration;

use sluice_protocol::{Answer, ReservationState, Status};

pub use sluice_protocol::response::LedgerPosition;

mod access;
mod admin;
mod groups;
mod invalid_field;
mod line;
mod put_report;
mod reserve;

pub use access::{BanOutcome, SaleOutcome, SaleProductOutcome, TierOutcome};
pub use admin::{LimitsOutcome, PutProductOutcome, RetireOutcome, SealOutcome, StockChangeOutcome};
pub use groups::{DeadLetterOutcome, GroupOutcome};
pub use invalid_field::InvalidField;
pub use line::{ClaimOutcome, JoinLineOutcome, LineOutcome};
pub use put_report::PutReport;
pub use reserve::ReserveOutcome;

#[doc(hidden)]
pub use crate::first_release::in_outcome::*;

/// How a hold ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldOutcome {
    /// The units were sold.
    Confirmed,
    /// The reservation was cancelled.
    Cancelled,
    /// The hold expired. A late confirm may still sell the units, so cancel the reservation before
    /// you refund its payment.
    Expired,
}

impl HoldOutcome {
    fn from_state(state: ReservationState) -> Option<Self> {
        match state {
            ReservationState::Confirmed => Some(Self::Confirmed),
            ReservationState::Cancelled => Some(Self::Cancelled),
            ReservationState::Expired => Some(Self::Expired),
            ReservationState::None
            | ReservationState::Held
            | ReservationState::Tombstone
            | ReservationState::Refused
            | ReservationState::Applied => None,
        }
    }
}

/// Converts an estimated duration in milliseconds. 0 means that it is unknown.
pub(crate) fn eta_from_ms(eta_ms: u64) -> Option<Duration> {
    (eta_ms != 0).then(|| Duration::from_millis(eta_ms))
}

/// The outcome of a confirm request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "only Confirmed means that the units are sold"]
pub enum ConfirmOutcome {
    /// The units are sold. This is final.
    Confirmed {
        /// The sequence of the confirm event.
        sequence: u64,
        /// Whether an earlier request confirmed the reservation.
        repeated: bool,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The hold had expired, and a late confirm was not possible. This is final.
    Expired {
        /// The sequence of the expiry event.
        sequence: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The reservation had been cancelled.
    Cancelled {
        /// The sequence of the cancel event.
        sequence: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The reservation had been refused, so there is nothing to confirm.
    RefusedEarlier {
        /// The earlier refusal.
        status: Status,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The id is a tombstone: it has never reserved units, and never will.
    Tombstone {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// There is no reservation with this id.
    UnknownReservation {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The id belongs to a stock change.
    IdConflict {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A field of the request is out of range.
    Invalid(InvalidField),
}

impl ConfirmOutcome {
    /// Returns whether the units are sold.
    pub fn is_confirmed(&self) -> bool {
        matches!(self, Self::Confirmed { .. })
    }

    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let (at, sequence) = (answer.as_of(), answer.sequence());
        Some(match (answer.status()?, answer.state()) {
            (Status::Confirmed, _) => Self::Confirmed { sequence, repeated: false, at },
            (Status::Already, ReservationState::Confirmed) => {
                Self::Confirmed { sequence, repeated: true, at }
            }
            (Status::Expired, _) | (Status::Already, ReservationState::Expired) => {
                Self::Expired { sequence, at }
            }
            (Status::Already, ReservationState::Cancelled) => Self::Cancelled { sequence, at },
            (Status::Already, ReservationState::Refused) => {
                Self::RefusedEarlier { status: answer.refused_with()?, at }
            }
            (Status::Tombstone, _) | (Status::Already, ReservationState::Tombstone) => {
                Self::Tombstone { at }
            }
            (Status::UnknownReservation, _) => Self::UnknownReservation { at },
            (Status::IdConflict, _) | (Status::Already, ReservationState::Applied) => {
                Self::IdConflict { at }
            }
            (Status::Invalid, _) => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}

/// The outcome of a cancel request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CancelOutcome {
    /// The reservation is cancelled, and its units are free.
    Cancelled {
        /// The sequence of the cancel event.
        sequence: u64,
        /// Whether an earlier request cancelled the reservation.
        repeated: bool,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The hold had already expired, and its units are free. It can no longer be confirmed.
    Expired {
        /// The sequence of the expiry event.
        sequence: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The units are already sold, so nothing was cancelled.
    AlreadyConfirmed {
        /// The sequence of the confirm event.
        sequence: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The id had not reserved units, and is now a tombstone. If its reserve request arrives later,
    /// it is refused.
    Tombstone {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The reservation had been refused, so there is nothing to cancel.
    RefusedEarlier {
        /// The earlier refusal.
        status: Status,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The id belongs to a stock change.
    IdConflict {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A field of the request is out of range.
    Invalid(InvalidField),
}

impl CancelOutcome {
    /// Returns whether the id has no units and can never get any, not even by a late confirm.
    pub fn is_released(&self) -> bool {
        matches!(
            self,
            Self::Cancelled { .. }
                | Self::Expired { .. }
                | Self::Tombstone { .. }
                | Self::RefusedEarlier { .. }
        )
    }

    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let (at, sequence) = (answer.as_of(), answer.sequence());
        Some(match (answer.status()?, answer.state()) {
            (Status::Cancelled, _) => Self::Cancelled { sequence, repeated: false, at },
            (Status::Already, ReservationState::Cancelled) => {
                Self::Cancelled { sequence, repeated: true, at }
            }
            (Status::Expired, _) | (Status::Already, ReservationState::Expired) => {
                Self::Expired { sequence, at }
            }
            (Status::AlreadyConfirmed, _) | (Status::Already, ReservationState::Confirmed) => {
                Self::AlreadyConfirmed { sequence, at }
            }
            (Status::Tombstone, _) | (Status::Already, ReservationState::Tombstone) => {
                Self::Tombstone { at }
            }
            (Status::Already, ReservationState::Refused) => {
                Self::RefusedEarlier { status: answer.refused_with()?, at }
            }
            (Status::IdConflict, _) | (Status::Already, ReservationState::Applied) => {
                Self::IdConflict { at }
            }
            (Status::Invalid, _) => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}

/// The outcome of an id at the time of the resolve request. If the id had no outcome, the request
/// has made it a tombstone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "the resolution contains the outcome of the id"]
pub enum Resolution {
    /// The id holds units until the deadline.
    Held {
        /// The sequence of the reserve event.
        sequence: u64,
        /// When the hold expires, in ledger milliseconds.
        deadline_ms: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The id held units, and the hold has ended.
    Ended {
        /// How the hold ended.
        outcome: HoldOutcome,
        /// The sequence of the event that ended the hold.
        sequence: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The request was refused, and reserved no units.
    Refused {
        /// The refusal.
        status: Status,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The id belongs to a restock or a write-off, which was executed.
    Applied {
        /// The sequence of the event.
        sequence: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The id is a tombstone: it has never reserved units, and never will.
    Tombstone {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The id is invalid.
    Invalid(InvalidField),
}

impl Resolution {
    /// Whether this resolution proves that no confirm, cancel or expiry can change the outcome. It
    /// is `false` for a hold, and for an expiry, because a late confirm may follow. So cancel
    /// before you refund a payment, or ask [`crate::Client::is_expiry_final`].
    pub fn is_final(&self) -> bool {
        !matches!(
            self,
            Self::Held { .. }
                | Self::Ended { outcome: HoldOutcome::Expired, .. }
                | Self::Invalid(_)
        )
    }

    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let (at, sequence) = (answer.as_of(), answer.sequence());
        Some(match (answer.status()?, answer.state()) {
            (Status::Already, ReservationState::Held) => {
                Self::Held { sequence, deadline_ms: answer.deadline_ms(), at }
            }
            (Status::Already, ReservationState::Refused) => {
                Self::Refused { status: answer.refused_with()?, at }
            }
            (Status::Already, ReservationState::Applied) => Self::Applied { sequence, at },
            (Status::Tombstone, _) | (Status::Already, ReservationState::Tombstone) => {
                Self::Tombstone { at }
            }
            (Status::Already, state) => {
                Self::Ended { outcome: HoldOutcome::from_state(state)?, sequence, at }
            }
            (Status::Invalid, _) => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}
