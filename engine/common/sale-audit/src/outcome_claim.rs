//! The outcome that an answer claims for its id.
//!
//! The client crate has an outcome type for each kind of request. All of them are converted to one
//! enum, [`OutcomeClaim`], so that answers to different requests for an id can be compared.
//! `checks` decides whether a claim is true.

#![deny(clippy::wildcard_enum_match_arm, reason = "a new outcome needs a claim")]

use sluice_client::payments::SettleOutcome;
use sluice_client::{
    CartOutcome, LedgerPosition, RefundCause, Status, StockChangeOutcome, TicketFault,
};

/// What an answer claims about an id.
///
/// `first` is true if the answered request caused the outcome, and false if an earlier request did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the client's outcome types document `sequence` and `deadline_ms`")]
pub enum OutcomeClaim {
    /// The id holds units.
    Held { sequence: u64, deadline_ms: u64, first: bool },
    /// The units are sold.
    Sold { sequence: u64, first: bool },
    /// The cart was emptied, and its units are free again.
    Released { sequence: u64, first: bool },
    /// The hold had ended, and its payment has bought nothing.
    Refunded,
    /// The id changed the stock.
    Applied { sequence: u64, first: bool },
    /// The id took nothing. For `Insufficient` and `SoldOut`, `figures` contains the free and the
    /// held units. For `LimitReached`, it contains the limit and the user's units. It is `None` for
    /// other statuses, and if the answer repeats an earlier refusal.
    Refused { status: Status, figures: Option<(u64, u64)> },
    /// The id took nothing, because its request had no valid ticket.
    BadTicket(TicketFault),
    /// The change of the stock was given up: it has had no effect, and never will.
    Tombstoned,
    /// The cart had no hold to release, and no earlier request can give it one.
    Emptied,
    /// The call failed, but the client guarantees that the request had no effect.
    NoEffect,
}

impl OutcomeClaim {
    /// Whether the answer claims that the id took units or changed the stock at some time.
    pub fn claims_effect(self) -> bool {
        !matches!(
            self,
            Self::Refused { .. }
                | Self::BadTicket(_)
                | Self::Tombstoned
                | Self::Emptied
                | Self::NoEffect
        )
    }

    /// Whether the answer claims that the units are held.
    pub fn is_held(self) -> bool {
        matches!(self, Self::Held { .. })
    }

    fn refused(status: Status) -> Self {
        Self::Refused { status, figures: None }
    }
}

/// The status for answers that a well-formed request never gets. Such an answer is recorded as a
/// refusal with [`Status::Invalid`], which the audit always reports as a contradiction.
const UNEXPECTED_STATUS: Status = Status::Invalid;

pub(super) fn unexpected() -> (OutcomeClaim, LedgerPosition) {
    (OutcomeClaim::refused(UNEXPECTED_STATUS), LedgerPosition::default())
}

/// Returns the claim of an answer to a cart with items, and the ledger position of the answer.
pub(super) fn from_hold(outcome: &CartOutcome) -> (OutcomeClaim, LedgerPosition) {
    let refused_with = |status, figures| OutcomeClaim::Refused { status, figures: Some(figures) };
    match *outcome {
        CartOutcome::Reserved { sequence, deadline_ms, repeated, at } => {
            (OutcomeClaim::Held { sequence, deadline_ms, first: !repeated }, at)
        }
        CartOutcome::AlreadyConfirmed { sequence, at } => {
            (OutcomeClaim::Sold { sequence, first: false }, at)
        }
        CartOutcome::Insufficient { free, held, at, .. } => {
            (refused_with(Status::Insufficient, (free, held)), at)
        }
        CartOutcome::SoldOut { at } => (refused_with(Status::SoldOut, (0, 0)), at),
        CartOutcome::LimitReached { limit, user_units, at, .. } => {
            (refused_with(Status::LimitReached, (limit, user_units)), at)
        }
        CartOutcome::NotOpen { at, .. } => (OutcomeClaim::refused(Status::NotOpen), at),
        CartOutcome::Closed { at, .. } => (OutcomeClaim::refused(Status::Closed), at),
        CartOutcome::Banned { at, .. } => (OutcomeClaim::refused(Status::Banned), at),
        CartOutcome::BadTicket { fault, at } => (OutcomeClaim::BadTicket(fault), at),
        CartOutcome::Limited { .. } => {
            (OutcomeClaim::refused(Status::Limited), LedgerPosition::default())
        }
        CartOutcome::Emptied { .. }
        | CartOutcome::Confirmed { .. }
        | CartOutcome::Changed { .. }
        | CartOutcome::OtherTag { .. }
        | CartOutcome::IdConflict { .. }
        | CartOutcome::UnknownProduct { .. }
        | CartOutcome::Queueing { .. }
        | CartOutcome::SecretChanged { .. }
        | CartOutcome::Waiting { .. }
        | CartOutcome::AlreadyWaiting { .. }
        | CartOutcome::ListFull { .. }
        | CartOutcome::NoList { .. }
        | CartOutcome::TimePromised { .. }
        | CartOutcome::Invalid(_) => unexpected(),
        _ => unexpected(),
    }
}

/// Returns the claim of an answer to a cart without items, and the ledger position of the answer.
pub(super) fn from_emptying(outcome: &CartOutcome) -> (OutcomeClaim, LedgerPosition) {
    match *outcome {
        CartOutcome::Emptied { repeated: true, at, .. } => (OutcomeClaim::Emptied, at),
        CartOutcome::Emptied { sequence, at, .. } => {
            (OutcomeClaim::Released { sequence, first: true }, at)
        }
        CartOutcome::AlreadyConfirmed { sequence, at } => {
            (OutcomeClaim::Sold { sequence, first: false }, at)
        }
        CartOutcome::Reserved { .. }
        | CartOutcome::Confirmed { .. }
        | CartOutcome::Changed { .. }
        | CartOutcome::OtherTag { .. }
        | CartOutcome::IdConflict { .. }
        | CartOutcome::Insufficient { .. }
        | CartOutcome::SoldOut { .. }
        | CartOutcome::LimitReached { .. }
        | CartOutcome::NotOpen { .. }
        | CartOutcome::Closed { .. }
        | CartOutcome::UnknownProduct { .. }
        | CartOutcome::Banned { .. }
        | CartOutcome::BadTicket { .. }
        | CartOutcome::Queueing { .. }
        | CartOutcome::Limited { .. }
        | CartOutcome::SecretChanged { .. }
        | CartOutcome::Waiting { .. }
        | CartOutcome::AlreadyWaiting { .. }
        | CartOutcome::ListFull { .. }
        | CartOutcome::NoList { .. }
        | CartOutcome::TimePromised { .. }
        | CartOutcome::Invalid(_) => unexpected(),
        _ => unexpected(),
    }
}

/// Returns the claim of an answer to the only payment for a hold, and its ledger position.
pub(super) fn from_settle(outcome: &SettleOutcome) -> (OutcomeClaim, LedgerPosition) {
    match *outcome {
        SettleOutcome::Sold { sequence, repeated, at } => {
            (OutcomeClaim::Sold { sequence, first: !repeated }, at)
        }
        SettleOutcome::Refund {
            refund_cause: RefundCause::SoldOut | RefundCause::LimitReached,
            at,
            ..
        } => (OutcomeClaim::Refunded, at),
        SettleOutcome::Refund { .. }
        | SettleOutcome::Unknown { .. }
        | SettleOutcome::KeyMissing { .. }
        | SettleOutcome::SecretChanged { .. }
        | SettleOutcome::Invalid(_) => unexpected(),
        _ => unexpected(),
    }
}

/// Returns the claim of an answer to a stock change, and the ledger position of the answer.
pub(super) fn from_stock_change(outcome: &StockChangeOutcome) -> (OutcomeClaim, LedgerPosition) {
    match *outcome {
        StockChangeOutcome::Done { sequence, repeated, at, .. } => {
            (OutcomeClaim::Applied { sequence, first: !repeated }, at)
        }
        StockChangeOutcome::Insufficient { free, held, at, .. } => (
            OutcomeClaim::Refused { status: Status::Insufficient, figures: Some((free, held)) },
            at,
        ),
        StockChangeOutcome::Sealed { at } => (OutcomeClaim::refused(Status::Sealed), at),
        StockChangeOutcome::RefusedEarlier { status, at } => (OutcomeClaim::refused(status), at),
        StockChangeOutcome::Tombstone { at } => (OutcomeClaim::Tombstoned, at),
        StockChangeOutcome::Retired { .. }
        | StockChangeOutcome::UnknownProduct { .. }
        | StockChangeOutcome::IdConflict { .. }
        | StockChangeOutcome::BadMoment { .. }
        | StockChangeOutcome::Invalid(_) => unexpected(),
        _ => unexpected(),
    }
}
