//! Answers to requests about lines. [`crate::outcome`] explains the field `at`.

use std::time::Duration;

use sluice_protocol::line::{LinePhase, Place, SignedReply, WaitStage};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::ticket::{Ticket, TicketFault};
use sluice_protocol::{Answer, Status};

use super::invalid_field::InvalidField;

/// The result of a request that creates, changes or removes a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "only Done means that the line is as requested"]
pub enum LineOutcome {
    /// The line is as requested.
    Done {
        /// Whether anything had to change.
        changed: bool,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The sale does not exist.
    UnknownSale {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The sale has no line that could take the value of a beacon.
    UnknownLine {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The announcement cannot change after the early list has closed. The value of a beacon is
    /// accepted only from then until the start.
    WrongPhase {
        /// The phase of the line.
        phase: LinePhase,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A field is out of range.
    Invalid(InvalidField),
}

impl LineOutcome {
    /// Whether the line is as requested.
    pub fn is_done(&self) -> bool {
        matches!(self, Self::Done { .. })
    }

    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let at = answer.as_of();
        Some(match answer.status()? {
            Status::Done => Self::Done { changed: answer.has_changed(), at },
            Status::UnknownSale => Self::UnknownSale { at },
            Status::UnknownLine => Self::UnknownLine { at },
            Status::WrongPhase => Self::WrongPhase { phase: answer.line_phase()?, at },
            Status::Invalid => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}

/// The result of joining a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "the user needs the place to get a ticket"]
pub enum JoinLineOutcome {
    /// The user is in the line. A majority of the nodes has stored the join.
    Joined {
        /// The proof of the join.
        place: Place,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The sale does not exist, or has no line.
    UnknownLine {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The user is banned.
    Banned {
        /// The end of the ban in ledger time, in milliseconds since 1970. 0 = never.
        until_ms: u64,
        /// The reason of the ban.
        reason: u32,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The sale has closed, or has no product that is not retired.
    Closed {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The user has reached the rate limit of the sale. Nothing was done.
    Limited {
        /// The time after which a retry can succeed.
        retry_after: Duration,
    },
    /// The line would have too many different tiers.
    Invalid(InvalidField),
}

impl JoinLineOutcome {
    /// The place, if the user has joined.
    pub fn place(&self) -> Option<Place> {
        if let Self::Joined { place, .. } = self { Some(*place) } else { None }
    }

    pub(crate) fn from_reply(reply: &SignedReply) -> Option<Self> {
        let (answer, at) = (&reply.answer, reply.answer.as_of());
        Some(match answer.status()? {
            Status::Done => Self::Joined { place: reply.place(), at },
            Status::UnknownLine => Self::UnknownLine { at },
            Status::Banned => {
                Self::Banned { until_ms: answer.banned_until_ms(), reason: answer.ban_reason(), at }
            }
            Status::Closed => Self::Closed { at },
            Status::Limited => Self::Limited { retry_after: retry_after(answer) },
            Status::Invalid => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}

/// The result of presenting a place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "the user needs the ticket to reserve units"]
pub enum ClaimOutcome {
    /// It is the user's turn. The ticket allows one reservation.
    Admitted {
        /// The ticket. Its claims contain its latest use.
        ticket: Ticket,
        /// The largest quantity of the reservation. It is less than the user has asked for if the
        /// stock or the user's limit allows no more.
        units: u32,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The user keeps the place, and has no ticket yet.
    Queueing {
        /// Why the user waits.
        stage: WaitStage,
        /// The estimated number of places ahead. `None` before the draw.
        ahead: Option<u64>,
        /// When to ask again.
        retry_after: Duration,
    },
    /// The line has passed the place, and the user has no valid ticket. The user did not come when
    /// called, or the ticket was used or has expired. The user can join again.
    PlacePassed {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The place is forged, or belongs to another user, sale or line.
    BadPlace {
        /// What is wrong with it.
        fault: TicketFault,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The user has as many units as allowed of each product that has free units.
    LimitReached {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The sale does not exist, or has no line.
    UnknownLine {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The user is banned.
    Banned {
        /// The end of the ban in ledger time, in milliseconds since 1970. 0 = never.
        until_ms: u64,
        /// The reason of the ban.
        reason: u32,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The sale has closed, or has no product that is not retired.
    Closed {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The user has reached the rate limit of the sale. Nothing was done.
    Limited {
        /// The time after which a retry can succeed.
        retry_after: Duration,
    },
    /// The quantity is out of range.
    Invalid(InvalidField),
}

impl ClaimOutcome {
    /// The ticket, if the user is admitted.
    pub fn ticket(&self) -> Option<Ticket> {
        if let Self::Admitted { ticket, .. } = self { Some(*ticket) } else { None }
    }

    pub(crate) fn from_reply(reply: &SignedReply) -> Option<Self> {
        let (answer, at) = (&reply.answer, reply.answer.as_of());
        let [_, second, _] = answer.numbers();
        Some(match answer.status()? {
            Status::Done => {
                Self::Admitted { ticket: reply.ticket(), units: second.try_into().ok()?, at }
            }
            Status::Queueing => {
                let stage = answer.wait_stage()?;
                let ahead = (stage != WaitStage::BeforeDraw).then_some(second);
                Self::Queueing { stage, ahead, retry_after: retry_after(answer) }
            }
            Status::PlacePassed => Self::PlacePassed { at },
            Status::BadTicket => Self::BadPlace { fault: answer.ticket_fault()?, at },
            Status::LimitReached => Self::LimitReached { at },
            Status::UnknownLine => Self::UnknownLine { at },
            Status::Banned => {
                Self::Banned { until_ms: answer.banned_until_ms(), reason: answer.ban_reason(), at }
            }
            Status::Closed => Self::Closed { at },
            Status::Limited => Self::Limited { retry_after: retry_after(answer) },
            Status::Invalid => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}

fn retry_after(answer: &Answer) -> Duration {
    Duration::from_millis(answer.retry_after_ms().into())
}
