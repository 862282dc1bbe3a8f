//! Converts the outcomes and the errors of the client to replies.

use std::fmt::Debug;
use std::time::Duration;

use sluice_client::{
    CancelOutcome, ConfirmOutcome, Error, HoldOutcome, InvalidField, NOT_SCHEDULED, Product,
    PutProductOutcome, PutReport, RateScope, Reservation, ReservationState, ReserveOutcome,
    Resolution, RetireOutcome, SealOutcome, Status, StockChangeOutcome, Utc,
};
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{FrameKind, RefusedField};

use super::{AdapterReply, ReplyStatus};

/// The name of the field that says whether the state of an id can still change.
pub(super) const FINAL: &str = "final";

/// A result of the client that has a reply.
pub(super) trait ToReply {
    fn to_reply(&self) -> AdapterReply;
}

pub(super) fn no_product() -> AdapterReply {
    AdapterReply::refusal(ReplyStatus::UnknownProduct)
}

pub(super) fn no_reservation() -> AdapterReply {
    AdapterReply::refusal(ReplyStatus::UnknownReservation)
}

impl ToReply for ReserveOutcome {
    fn to_reply(&self) -> AdapterReply {
        let refusal = AdapterReply::refusal;
        match *self {
            Self::Reserved { sequence, deadline_ms, repeated, .. } => {
                held(sequence, deadline_ms).with("repeated", repeated)
            }
            Self::HoldEnded { outcome, sequence, .. } => AdapterReply {
                is_success: outcome == HoldOutcome::Confirmed,
                ..ended(outcome, sequence).with("repeated", true)
            },
            Self::RefusedEarlier { status, .. } => repeated_refusal(status),
            Self::Insufficient { free, held, earliest_return_ms, .. } => {
                insufficient(free, held, earliest_return_ms)
            }
            Self::SoldOut { .. } => refusal(ReplyStatus::SoldOut),
            Self::LimitReached { limit, user_units, .. } => refusal(ReplyStatus::LimitReached)
                .with("limit", limit)
                .with("user_units", user_units),
            Self::NotOpen { opens_ms, opens_in_ms, .. } => not_open(opens_ms, opens_in_ms),
            Self::Closed { closed_ms, .. } => {
                refusal(ReplyStatus::Closed).with("closes_ms", closed_ms)
            }
            Self::UnknownProduct { .. } => no_product(),
            Self::IdConflict { .. } => refusal(ReplyStatus::IdConflict),
            Self::Tombstone { .. } => refusal(ReplyStatus::Tombstone),
            Self::Queueing { .. } => refusal(ReplyStatus::Queueing),
            Self::Banned { until_ms, reason, .. } => banned(until_ms, reason),
            Self::BadTicket { fault, .. } => bad_ticket(fault),
            Self::Limited { scope, retry_after, .. } => limited(scope, retry_after),
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}

impl ToReply for ConfirmOutcome {
    fn to_reply(&self) -> AdapterReply {
        let refusal = AdapterReply::refusal;
        match *self {
            Self::Confirmed { sequence, repeated, .. } => {
                ended(HoldOutcome::Confirmed, sequence).with("repeated", repeated)
            }
            Self::Expired { sequence, .. } => {
                refusal(ReplyStatus::Expired).with("sequence", sequence).with(FINAL, true)
            }
            Self::Cancelled { sequence, .. } => {
                refusal(ReplyStatus::Cancelled).with("sequence", sequence)
            }
            Self::RefusedEarlier { status, .. } => {
                AdapterReply { is_success: false, ..refused(status) }
            }
            Self::Tombstone { .. } => refusal(ReplyStatus::Tombstone),
            Self::UnknownReservation { .. } => no_reservation(),
            Self::IdConflict { .. } => refusal(ReplyStatus::IdConflict),
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}

impl ToReply for CancelOutcome {
    fn to_reply(&self) -> AdapterReply {
        match *self {
            Self::Cancelled { sequence, repeated, .. } => {
                ended(HoldOutcome::Cancelled, sequence).with("repeated", repeated)
            }
            Self::Expired { sequence, .. } => {
                ended(HoldOutcome::Expired, sequence).with(FINAL, true)
            }
            Self::AlreadyConfirmed { sequence, .. } => {
                AdapterReply::refusal(ReplyStatus::Confirmed).with("sequence", sequence)
            }
            Self::Tombstone { .. } => AdapterReply::success(ReplyStatus::Tombstone),
            Self::RefusedEarlier { status, .. } => refused(status),
            Self::IdConflict { .. } => AdapterReply::refusal(ReplyStatus::IdConflict),
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}

impl ToReply for Resolution {
    fn to_reply(&self) -> AdapterReply {
        match *self {
            Self::Held { sequence, deadline_ms, .. } => held(sequence, deadline_ms),
            Self::Ended { outcome, sequence, .. } => ended(outcome, sequence),
            Self::Refused { status, .. } => refused(status),
            Self::Applied { sequence, .. } => done(sequence),
            Self::Tombstone { .. } => AdapterReply::success(ReplyStatus::Tombstone),
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}

impl ToReply for Reservation {
    fn to_reply(&self) -> AdapterReply {
        let reply = match self.state {
            ReservationState::Held => held(self.sequence, self.deadline_ms),
            ReservationState::Confirmed => ended(HoldOutcome::Confirmed, self.sequence),
            ReservationState::Expired => ended(HoldOutcome::Expired, self.sequence),
            ReservationState::Cancelled => {
                ended(HoldOutcome::Cancelled, self.sequence).with("reason", self.reason)
            }
            ReservationState::Refused => AdapterReply::success(ReplyStatus::Refused),
            ReservationState::Applied => done(self.sequence),
            ReservationState::Tombstone => {
                return AdapterReply::success(ReplyStatus::Tombstone).with(FINAL, self.is_final);
            }
            ReservationState::None => return no_reservation(),
        };
        reply
            .with("product", self.product.0)
            .with("user", self.user.0)
            .with("quantity", self.quantity)
            .with(FINAL, self.is_final)
    }
}

impl ToReply for Product {
    fn to_reply(&self) -> AdapterReply {
        AdapterReply::success(ReplyStatus::Done)
            .with("product", self.id.0)
            .with("stock", self.total())
            .with("free", self.available())
            .with("held", self.held)
            .with("sold", self.sold)
            .with("unlimited", self.terms.unlimited)
            .with("per_user_limit", self.terms.per_user_limit)
            .with("hold_ms", self.terms.hold_ms)
            .with("opens_ms", self.terms.opens_ms)
            .with("closes_ms", self.terms.closes_ms)
            .with("sealed", self.sealed)
            .with("retired", self.retired)
            .with("late_confirms", self.late_confirms)
    }
}

impl ToReply for PutReport {
    fn to_reply(&self) -> AdapterReply {
        let reply = self.outcome.to_reply();
        let (Some(existing), Some(detail)) = (self.existing, self.explanation()) else {
            return reply;
        };
        reply
            .with_optional("stock", (!existing.unlimited).then_some(existing.stock))
            .with("unlimited", existing.unlimited)
            .with("stock_set", false)
            .with_detail(detail)
    }
}

impl ToReply for PutProductOutcome {
    fn to_reply(&self) -> AdapterReply {
        match *self {
            Self::Done { sequence, .. } => done(sequence),
            Self::StockDiffers { stock_at_creation, .. } => {
                AdapterReply::refusal(ReplyStatus::StockDiffers)
                    .with("stock_at_creation", stock_at_creation)
            }
            Self::Retired { .. } => AdapterReply::refusal(ReplyStatus::Retired),
            Self::UnknownProduct { .. } => no_product(),
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}

impl ToReply for StockChangeOutcome {
    fn to_reply(&self) -> AdapterReply {
        let refusal = AdapterReply::refusal;
        match *self {
            Self::Done { sequence, repeated, .. } => done(sequence).with("repeated", repeated),
            Self::Insufficient { free, held, earliest_return_ms, .. } => {
                insufficient(free, held, earliest_return_ms)
            }
            Self::Retired { .. } => refusal(ReplyStatus::Retired),
            Self::Sealed { .. } => refusal(ReplyStatus::Sealed),
            Self::UnknownProduct { .. } => no_product(),
            Self::RefusedEarlier { status, .. } => repeated_refusal(status),
            Self::IdConflict { .. } => refusal(ReplyStatus::IdConflict),
            Self::Tombstone { .. } => refusal(ReplyStatus::Tombstone),
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}

impl ToReply for SealOutcome {
    fn to_reply(&self) -> AdapterReply {
        match *self {
            Self::Sealed { sequence, .. } => done(sequence),
            Self::UnknownProduct { .. } => no_product(),
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}

impl ToReply for RetireOutcome {
    fn to_reply(&self) -> AdapterReply {
        match *self {
            Self::Retired { sequence, .. } => done(sequence),
            Self::InUse { held, .. } => {
                AdapterReply::refusal(ReplyStatus::InUse).with("held", held)
            }
            Self::UnknownProduct { .. } => no_product(),
            Self::Invalid(field) => field.to_reply(),
            other => unknown_outcome(other),
        }
    }
}

impl ToReply for InvalidField {
    fn to_reply(&self) -> AdapterReply {
        let Self { value, low, high, .. } = *self;
        let field = match self.field {
            RefusedField::LineRate => "rate_per_minute".to_owned(),
            RefusedField::LineTiers => "tier".to_owned(),
            other => snake_case(other),
        };
        let detail = match self.field {
            RefusedField::LineTiers => {
                format!("a line can have at most {high} different tiers: use one that it has")
            }
            RefusedField::SaleName | RefusedField::GroupName => sluice_input::NEW_NAME_RULE.into(),
            RefusedField::BeaconSource => {
                "the line has announced no beacon: announce one before the early list closes".into()
            }
            RefusedField::EarlyUntilMs => {
                format!(
                    "{field} is {value}, but must be in the future; 0 is allowed without a beacon"
                )
            }
            RefusedField::BeaconMs => {
                format!("the beacon must follow the early list: its time must be at least {low}")
            }
            RefusedField::RequiresTicket => {
                "a sale with a line always requires tickets: remove the line first".to_owned()
            }
            _ => self
                .explanation()
                .unwrap_or_else(|| format!("{field} is {value}, but must be from {low} to {high}")),
        };
        AdapterReply::error(ReplyStatus::Invalid, detail).with("field", field)
    }
}

impl ToReply for Error {
    fn to_reply(&self) -> AdapterReply {
        // An earlier copy of the request may have been executed. So no error says that the id has
        // taken nothing.
        let (status, detail) = match self {
            Self::Unresolved { .. } | Self::Unanswered | Self::Aborted { .. } => (
                ReplyStatus::OutcomeUnknown,
                "the leader did not answer in time: send the same request again".to_owned(),
            ),
            Self::TooOld { remembers_from_ms, .. } => (
                ReplyStatus::TooOld,
                format!(
                    "the id was created before {}: resolve it or ask your order table, and buy \
                     with a new id; if the id is new, check the clock of your machine",
                    Utc(*remembers_from_ms)
                ),
            ),
            Self::MaybeForgotten { .. } => (ReplyStatus::MaybeForgotten, self.to_string()),
            Self::InvalidSetting { .. } => (ReplyStatus::Invalid, self.to_string()),
            Self::Full { .. } => return full(FrameKind::Reserve),
            _ => {
                let cause = unavailable_cause(self);
                (ReplyStatus::Unavailable, format!("{cause}: send the same request again"))
            }
        };
        AdapterReply::error(status, detail)
    }
}

fn unavailable_cause(error: &Error) -> String {
    match error {
        _ if error.is_disk_full() => "the disk of the leader is nearly full or too slow, see \
            `sluice status`"
            .into(),
        Error::Busy { .. } => "the leader is overloaded".into(),
        Error::NotSent => "this node could not forward the request in time".into(),
        Error::NotLeader => "this node has no leader".into(),
        Error::NeedsUpgrade => "a node runs an older release or has not been reached yet, and an \
            operator must upgrade, start or remove it"
            .into(),
        // The error knows only this copy of the request.
        _ => format!("this node cannot reach a leader ({error})").replace("; nothing was done", ""),
    }
}

/// The reply if a table is full. Products and groups are never forgotten, so waiting does not help.
pub(super) fn full(request: FrameKind) -> AdapterReply {
    let status = match request {
        FrameKind::PutProduct | FrameKind::PutGroup => ReplyStatus::Full,
        _ => ReplyStatus::Unavailable,
    };
    AdapterReply::error(status, Error::full_explanation(request))
}

/// The reply to the error of a request of this kind.
pub(super) fn error_reply(error: &Error, request: FrameKind) -> AdapterReply {
    if matches!(error, Error::Full { .. }) { full(request) } else { error.to_reply() }
}

pub(super) fn done(sequence: u64) -> AdapterReply {
    AdapterReply::success(ReplyStatus::Done).with("sequence", sequence)
}

pub(super) fn banned(until_ms: u64, reason: u32) -> AdapterReply {
    AdapterReply::refusal(ReplyStatus::Banned).with("until_ms", until_ms).with("reason", reason)
}

pub(super) fn bad_ticket(fault: TicketFault) -> AdapterReply {
    let status = ReplyStatus::BadTicket;
    let reply = match fault {
        TicketFault::NotAdmitted => AdapterReply::error(
            status,
            "the ticket was used, or the line has withdrawn it: join again",
        ),
        TicketFault::TooManyUnits => AdapterReply::error(
            status,
            "the ticket allows fewer units: reserve at most the units of its claim",
        ),
        _ => AdapterReply::refusal(status),
    };
    reply.with("fault", snake_case(fault))
}

pub(super) fn limited(scope: RateScope, retry_after: Duration) -> AdapterReply {
    let reply = AdapterReply::refusal(ReplyStatus::Limited).with("scope", snake_case(scope));
    reply.with("retry_after_ms", milliseconds(retry_after))
}

/// The value of a field such as `retry_after_ms`. It is at most `u32::MAX`.
pub(super) fn milliseconds(duration: Duration) -> u32 {
    u32::try_from(duration.as_millis()).unwrap_or(u32::MAX)
}

fn held(sequence: u64, deadline_ms: u64) -> AdapterReply {
    let reply = AdapterReply::success(ReplyStatus::Reserved);
    reply.with("sequence", sequence).with("deadline_ms", deadline_ms)
}

fn ended(outcome: HoldOutcome, sequence: u64) -> AdapterReply {
    let status = match outcome {
        HoldOutcome::Confirmed => ReplyStatus::Confirmed,
        HoldOutcome::Cancelled => ReplyStatus::Cancelled,
        HoldOutcome::Expired => ReplyStatus::Expired,
    };
    AdapterReply::success(status).with("sequence", sequence)
}

fn not_open(opens_ms: u64, opens_in_ms: u64) -> AdapterReply {
    let reply = AdapterReply::refusal(ReplyStatus::NotOpen)
        .with("opens_ms", opens_ms)
        .with("opens_in_ms", opens_in_ms)
        .with("scheduled", opens_ms != NOT_SCHEDULED);
    match opens_ms {
        NOT_SCHEDULED => reply.with_detail("the sale has no opening time yet: ignore opens_in_ms"),
        _ => reply,
    }
}

fn insufficient(free: u64, held: u64, earliest_return_ms: u64) -> AdapterReply {
    let reply = AdapterReply::refusal(ReplyStatus::Insufficient).with("free", free);
    reply.with("held", held).with("earliest_return_ms", earliest_return_ms)
}

/// The reply to the copy of a refused request. It has the status of the first reply.
fn repeated_refusal(status: Status) -> AdapterReply {
    AdapterReply::refusal(ReplyStatus::of_refusal(status)).with("repeated", true)
}

/// The reply to another command about an id whose request was refused.
fn refused(status: Status) -> AdapterReply {
    let refusal = ReplyStatus::of_refusal(status).name();
    AdapterReply::success(ReplyStatus::Refused).with("refusal", refusal)
}

/// The reply for an outcome that the client has gained after this module was written.
pub(super) fn unknown_outcome(outcome: impl Debug) -> AdapterReply {
    let detail = format!("this port cannot express the outcome {outcome:?}");
    AdapterReply::error(ReplyStatus::OutcomeUnknown, detail)
}

/// Converts the name of a variant, such as `TooEarly`, to `too_early`.
pub(super) fn snake_case(variant: impl Debug) -> String {
    let mut name = String::new();
    for letter in format!("{variant:?}").chars() {
        if letter.is_ascii_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(letter.to_ascii_lowercase());
    }
    name
}
