//! What an answer says about the outcome of an id. Different kinds of answers are converted to one
//! common type, so that checkers can compare them.

use sluice_core::ledger::Ledger;
use sluice_model::cart_request::RecordedHold;
use sluice_model::history::{RecordedCall, RecordedReply, RecordedRequest};
use sluice_model::model::AnswerSource;
use sluice_protocol::response::{LedgerPosition, ReservationView};
use sluice_protocol::{Answer, ReservationId, ReservationState, Status};

/// What one answer says about an id. Checkers compare two of them with
/// [`Self::contradiction_with`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The log position for which the claim is valid.
    pub at: LedgerPosition,
    /// The state of the id. [`ReservationState::None`] if it has no outcome yet.
    pub state: ReservationState,
    /// The sequence of the event that led to the state. 0 if the answer does not contain it.
    pub sequence: u64,
    /// The status with which the request was refused, if the answer contains it.
    pub refused_with: Option<Status>,
    /// Whether the answer says that the expired reservation can never be confirmed, or that the
    /// refusal is pinned.
    pub is_final: bool,
    /// The deadline of a held reservation. 0 if the answer does not contain it.
    pub deadline_ms: u64,
}

impl Claim {
    fn new(at: LedgerPosition, state: ReservationState) -> Self {
        Self { at, state, sequence: 0, refused_with: None, is_final: false, deadline_ms: 0 }
    }

    /// Returns what a reply says about the id in the request, together with this id. Returns `None`
    /// if the reply says nothing about it.
    pub fn from_reply(
        call: &RecordedCall,
        reply: &RecordedReply,
        source: AnswerSource,
    ) -> Option<(u128, Self)> {
        if let Some(hold) = call.request.hold() {
            return Self::from_hold(hold, &reply.answer()?);
        }
        // The answer to a replacement is about two orders, and the `Insufficient` of a new stock is
        // no refusal. The model checks both.
        if matches!(call.request, RecordedRequest::Replace(_) | RecordedRequest::SetStock(_)) {
            return None;
        }
        let (id, answer) = (call.request.id()?, reply.answer()?);
        let claim = Self::new(answer.as_of(), answer.state());
        let is_return = matches!(call.request, RecordedRequest::Return(..));
        let claim = match answer.status()? {
            // A missing key is no outcome.
            Status::WrongPhase if answer.key_kind().is_some() => return None,
            Status::UnknownReservation | Status::WrongPhase if is_return => {
                Self { state: ReservationState::Refused, refused_with: answer.status(), ..claim }
            }
            // The answer to an extension.
            Status::Reserved => {
                Self { sequence: answer.sequence(), deadline_ms: answer.deadline_ms(), ..claim }
            }
            Status::Expired => Self { sequence: answer.sequence(), is_final: true, ..claim },
            Status::Already if answer.state() == ReservationState::Refused => {
                let is_final = matches!(call.request, RecordedRequest::Cancel(_));
                Self { refused_with: answer.refused_with(), is_final, ..claim }
            }
            Status::Already => Self {
                sequence: answer.sequence(),
                deadline_ms: answer.deadline_ms(),
                is_final: answer.state() == ReservationState::Expired
                    && (answer.is_final() || matches!(call.request, RecordedRequest::Cancel(_))),
                ..claim
            },
            Status::Confirmed | Status::Cancelled | Status::AlreadyConfirmed => {
                Self { sequence: answer.sequence(), ..claim }
            }
            Status::Tombstone => claim,
            Status::Done => Self::from_done(call, reply, &answer, claim),
            // The id may have an outcome under another text, which a query does not show.
            Status::UnknownReservation if call.texts.id().is_some() => return None,
            Status::UnknownReservation => claim,
            status => {
                return Self::from_refusal(call, status, source, claim).map(|claim| (id, claim));
            }
        };
        Some((id, claim))
    }

    /// A cart stores no refusal, so only an answer that names its order says anything about one.
    fn from_hold(hold: &RecordedHold, answer: &Answer) -> Option<(u128, Self)> {
        let order = hold.order_in(answer)?;
        let is_held = answer.state() == ReservationState::Held;
        let claim = Self {
            sequence: answer.sequence(),
            deadline_ms: if is_held { answer.deadline_ms() } else { 0 },
            ..Self::new(answer.as_of(), answer.state())
        };
        Some((order.0, claim))
    }

    /// Returns the claim of the answer `Done`, whose meaning depends on the request.
    fn from_done(call: &RecordedCall, reply: &RecordedReply, answer: &Answer, claim: Self) -> Self {
        match (&call.request, reply) {
            (
                RecordedRequest::Restock(_)
                | RecordedRequest::WriteOff(_)
                | RecordedRequest::Return(..)
                | RecordedRequest::SetCount(_),
                _,
            ) => Self { state: ReservationState::Applied, sequence: answer.sequence(), ..claim },
            (_, RecordedReply::Reservation(reply)) => {
                let view = ReservationView::from(reply.record);
                let is_final = answer.state() == ReservationState::Expired && answer.is_final();
                Self { sequence: view.sequence, deadline_ms: view.deadline_ms, is_final, ..claim }
            }
            _ => claim,
        }
    }

    /// Returns the claim of a refusal. A refusal is the outcome of the id only if it comes from the
    /// log, and if the ledger stores it. For all other refusals, returns `None`.
    fn from_refusal(
        call: &RecordedCall,
        status: Status,
        source: AnswerSource,
        claim: Self,
    ) -> Option<Self> {
        let can_store_refusal = matches!(
            call.request,
            RecordedRequest::Restock(_)
                | RecordedRequest::WriteOff(_)
                | RecordedRequest::SetCount(_)
                | RecordedRequest::Return(..)
        );
        let is_never_stored = matches!(
            status,
            Status::Invalid
                | Status::Full
                | Status::IdConflict
                | Status::TooOld
                | Status::Gap
                | Status::InUse
                | Status::WrongPhase
        );
        let is_stored = can_store_refusal && !is_never_stored && source == AnswerSource::Log;
        is_stored.then_some(Self {
            state: ReservationState::Refused,
            refused_with: Some(status),
            ..claim
        })
    }

    /// Returns what a ledger says about an id.
    pub fn from_ledger(id: u128, ledger: &Ledger) -> Self {
        let reply = ledger.reservation_reply(ReservationId(id));
        let ReservationView { sequence, deadline_ms, .. } = reply.record.into();
        Self { sequence, deadline_ms, ..Self::new(ledger.position(), reply.answer.state()) }
    }

    /// Returns why `later` contradicts this claim, or `None` if it does not. `later` must belong to
    /// the same id and to the same or a higher index. `may_be_forgotten` says whether the ledger
    /// may have forgotten an ended outcome in between, so that the id could be used again.
    pub fn contradiction_with(&self, later: &Self, may_be_forgotten: bool) -> Option<&'static str> {
        use ReservationState::{Cancelled, Confirmed, Expired, Held, None as Nothing};
        if may_be_forgotten {
            return None;
        }
        match (self.state, later.state) {
            (Nothing, _) | (Held, Confirmed | Cancelled | Expired) => None,
            (Expired, Confirmed) if self.is_final => {
                Some("a final expiry was followed by a confirmation")
            }
            (Expired, Confirmed) => None,
            (before, after) if before != after => Some("a final outcome changed"),
            _ if self.sequence != 0 && later.sequence != 0 && self.sequence != later.sequence => {
                Some("two events led to the same state")
            }
            _ => match (self.refused_with, later.refused_with) {
                (Some(before), Some(after)) if before != after => {
                    Some("a refusal has changed its reason")
                }
                _ => None,
            },
        }
    }
}
