//! The outcome of a request to reserve units.
//!
//! [`crate::outcome`] explains the fields `at` and `repeated`.

use std::time::Duration;

use sluice_protocol::response::LedgerPosition;
use sluice_protocol::sale::RateScope;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, ReservationId, ReservationState, Status};

use super::{HoldOutcome, InvalidField};

/// The outcome of a request to reserve units.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "only Reserved means that units were reserved"]
pub enum ReserveOutcome {
    /// The units are held for this id until the deadline. The reservation is stored on a majority
    /// of the nodes.
    Reserved {
        /// The id for the confirm or cancel request.
        id: ReservationId,
        /// The sequence of the reserve event. Reservations with a lower sequence were decided
        /// earlier.
        sequence: u64,
        /// When the hold expires, in ledger milliseconds.
        deadline_ms: u64,
        /// Whether an earlier request with this id reserved the units.
        repeated: bool,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// An earlier request with this id reserved units, and its hold has ended. No new units were
    /// reserved.
    HoldEnded {
        /// How the hold ended.
        outcome: HoldOutcome,
        /// The sequence of the event that ended the hold.
        sequence: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// An earlier request with this id was refused. The refusal is final, so another attempt needs
    /// a new id. If the id came from a single-use ticket, it needs a new ticket.
    RefusedEarlier {
        /// The earlier refusal.
        status: Status,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The user may take fewer units than requested. More may become available when holds end, or
    /// when the time ends for which units are set aside.
    Insufficient {
        /// The number of free units that this user may take.
        free: u64,
        /// The number of units that are held, or set aside for other tiers.
        held: u64,
        /// The earliest time at which one of these units can become available, in ledger
        /// milliseconds. 0 if there are none.
        earliest_return_ms: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// All units are sold, and the product will never be restocked.
    SoldOut {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The user would have more units than the terms of the product or of the tier allow.
    LimitReached {
        /// The maximum number of units for each user.
        limit: u64,
        /// The number of units that the user already has, held or sold.
        user_units: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product or its sale has not opened yet.
    NotOpen {
        /// When the product opens for this user, in ledger milliseconds. It is
        /// [`NOT_SCHEDULED`](crate::NOT_SCHEDULED) if the sale has no opening time yet.
        opens_ms: u64,
        /// The time from `at.time_ms` until `opens_ms`, in milliseconds. Do not wait for this time
        /// if the sale is not scheduled.
        opens_in_ms: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product or its sale has closed.
    Closed {
        /// When it closed, in ledger milliseconds.
        closed_ms: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product does not exist.
    UnknownProduct {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The id belongs to a different request: another product, user or quantity, or a stock change.
    IdConflict {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The id is a tombstone: it was cancelled or resolved before it reserved units.
    Tombstone {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// Units are available, but an order system lags too much to receive more orders. Nothing was
    /// done and nothing was decided.
    ///
    /// Send the same id again later with [`crate::Reserve::with_id`]. The client does not do this
    /// automatically, so that your application can ask its user to wait. The server keeps no queue
    /// of these users: after the order system has caught up, the first request gets the units.
    Queueing {
        /// The id to send again.
        id: ReservationId,
    },
    /// The user is banned.
    Banned {
        /// When the ban ends, in ledger milliseconds. 0 = never.
        until_ms: u64,
        /// The reason of the ban, a code that your application defines.
        reason: u32,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The request has no valid ticket.
    BadTicket {
        /// What is wrong with the ticket.
        fault: TicketFault,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A rate limit of the sale is reached. No attempt of this call was executed, and nothing was
    /// decided. If an earlier call has sent the same id, that call may still take effect.
    ///
    /// Send the same request again after `retry_after`. The client does not do this automatically,
    /// because scripts would then fill its queues, and your application could not reject them.
    Limited {
        /// The id to send again.
        id: ReservationId,
        /// Which limit is reached.
        scope: RateScope,
        /// The time after which another request can succeed.
        retry_after: Duration,
    },
    /// A field of the request is out of range.
    Invalid(InvalidField),
}

impl ReserveOutcome {
    /// Returns whether the units were reserved for this id, and still held at the time of the
    /// answer.
    pub fn is_reserved(&self) -> bool {
        matches!(self, Self::Reserved { .. })
    }

    /// Returns the log index and ledger time at which the outcome was true. Zero for `Queueing`
    /// and `Limited`.
    pub fn at(&self) -> LedgerPosition {
        match self {
            Self::Reserved { at, .. }
            | Self::HoldEnded { at, .. }
            | Self::RefusedEarlier { at, .. }
            | Self::Insufficient { at, .. }
            | Self::SoldOut { at }
            | Self::LimitReached { at, .. }
            | Self::NotOpen { at, .. }
            | Self::Closed { at, .. }
            | Self::UnknownProduct { at }
            | Self::IdConflict { at }
            | Self::Banned { at, .. }
            | Self::BadTicket { at, .. }
            | Self::Tombstone { at } => *at,
            Self::Queueing { .. } | Self::Limited { .. } => LedgerPosition::default(),
            Self::Invalid(invalid) => invalid.at,
        }
    }

    /// Decodes the server's answer to a reserve request, or its answer to a resolve request for the
    /// same id. Returns `None` if the answer fits neither request.
    pub(crate) fn from_answer(id: ReservationId, answer: &Answer) -> Option<Self> {
        let (at, sequence, deadline_ms) = (answer.as_of(), answer.sequence(), answer.deadline_ms());
        Some(match answer.status()? {
            Status::Reserved => Self::Reserved { id, sequence, deadline_ms, repeated: false, at },
            Status::Already => match answer.state() {
                ReservationState::Held => {
                    Self::Reserved { id, sequence, deadline_ms, repeated: true, at }
                }
                ReservationState::Refused => {
                    Self::RefusedEarlier { status: answer.refused_with()?, at }
                }
                ReservationState::Tombstone => Self::Tombstone { at },
                state => Self::HoldEnded { outcome: HoldOutcome::from_state(state)?, sequence, at },
            },
            Status::Expired => Self::HoldEnded { outcome: HoldOutcome::Expired, sequence, at },
            Status::Insufficient => Self::Insufficient {
                free: answer.free(),
                held: answer.held(),
                earliest_return_ms: answer.earliest_return_ms(),
                at,
            },
            Status::SoldOut => Self::SoldOut { at },
            Status::LimitReached => {
                Self::LimitReached { limit: answer.limit(), user_units: answer.user_units(), at }
            }
            Status::NotOpen => {
                Self::NotOpen { opens_ms: answer.opens_ms(), opens_in_ms: answer.opens_in_ms(), at }
            }
            Status::Closed => Self::Closed { closed_ms: answer.closes_ms(), at },
            Status::UnknownProduct => Self::UnknownProduct { at },
            Status::IdConflict => Self::IdConflict { at },
            Status::Tombstone => Self::Tombstone { at },
            Status::Queueing => Self::Queueing { id },
            Status::Banned => {
                Self::Banned { until_ms: answer.banned_until_ms(), reason: answer.ban_reason(), at }
            }
            Status::BadTicket => Self::BadTicket { fault: answer.ticket_fault()?, at },
            Status::Limited => Self::Limited {
                id,
                scope: answer.rate_scope()?,
                retry_after: Duration::from_millis(answer.retry_after_ms().into()),
            },
            Status::Invalid => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}
