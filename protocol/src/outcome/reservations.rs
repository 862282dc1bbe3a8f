//! The outcomes of the requests about one reservation.

use std::time::Duration;

use super::declaration::outcomes;
use super::hold_outcome::HoldOutcome;
use crate::report::ReportStatus as Is;
use crate::report::{refusal, success};
use crate::response::LedgerPosition;
use crate::sale::RateScope;
use crate::text::KeyKind;
use crate::ticket::TicketFault;
use crate::{ReservationId, ReservationState as State, Status, Status::*};

pub(super) const SECRET_ADVICE: &str = "The keys were made with another secret than the earlier \
    ones, so limits and bans would miss them. Correct the secret. If it has changed on purpose, \
    pass its id to `sluice drop change-secret`.";

outcomes! {
    /// The outcome of a request to reserve units.
    #[must_use = "only Reserved means that units were reserved"]
    ReserveOutcome {
        /// The units are held for this id until the deadline. The reservation is stored on a
        /// majority of the nodes. Reservations with a lower sequence were decided earlier.
        Reserved {
            id: ReservationId, sequence: u64, deadline_ms: u64, repeated: bool, at: LedgerPosition
        } = (Reserved, _) | (Already, State::Held) => success(Is::Reserved);
        /// The basket was confirmed at once, so its units are sold. This is final.
        Confirmed { id: ReservationId, sequence: u64, at: LedgerPosition } = (Confirmed, _)
            => success(Is::Confirmed).repeated(false);
        /// A change has given the reservation this other `version`. Nothing was done.
        Changed { version: u16, at: LedgerPosition }
            = (IdConflict, State::Held | State::Confirmed | State::Cancelled | State::Expired)
            => refusal(Is::Changed);
        /// The change is too late, because an earlier version is confirmed.
        AlreadyConfirmed { sequence: u64, at: LedgerPosition } = (AlreadyConfirmed, _)
            => refusal(Is::Confirmed);
        /// The change names an id that no reservation has.
        UnknownReservation { at: LedgerPosition } = (UnknownReservation, _)
            => refusal(Is::UnknownReservation);
        /// An earlier request with this id reserved units, and its hold has ended. No new units
        /// were reserved.
        HoldEnded { outcome: HoldOutcome, sequence: u64, at: LedgerPosition }
            = (Already, State::Confirmed | State::Cancelled | State::Expired) | (Expired, _)
            => Is::from(outcome).succeeds_if(outcome == HoldOutcome::Confirmed).repeated(true);
        /// An earlier request with this id was refused. The refusal is final, so another attempt
        /// needs a new id. If the id came from a single-use ticket, it needs a new ticket.
        RefusedEarlier { status: Status, at: LedgerPosition } = (Already, State::Refused)
            => refusal(Is::of_refusal(status)).repeated(true);
        /// The user may take fewer units than requested. More may become available when holds end,
        /// or when the time ends for which units are set aside.
        Insufficient { free: u64, held: u64, earliest_return_ms: u64, at: LedgerPosition }
            = (Insufficient, _) => refusal(Is::Insufficient);
        /// All units are sold, and the product will never be restocked.
        SoldOut { at: LedgerPosition } = (SoldOut, _) => refusal(Is::SoldOut);
        /// The user has `user_units`, held or sold, and would exceed the `limit` of the product, of
        /// the tier or of the sale.
        LimitReached { limit: u64, user_units: u64, at: LedgerPosition } = (LimitReached, _)
            => refusal(Is::LimitReached);
        /// The product opens for this user at `opens_ms`, which is `opens_in_ms` after `at`. If it
        /// is [`NOT_SCHEDULED`](crate::sale::NOT_SCHEDULED), the sale has no opening time yet, so
        /// do not wait for it. The same is true for a [pause](super::OutcomeDetails::is_paused).
        NotOpen { opens_ms: u64, opens_in_ms: u64, at: LedgerPosition } = (NotOpen, _)
            => refusal(Is::NotOpen).with_schedule(opens_ms);
        /// The product or its sale has closed at `closed_ms`.
        Closed { closed_ms: u64, at: LedgerPosition } = (Closed, _) => refusal(Is::Closed);
        /// The product does not exist.
        UnknownProduct { at: LedgerPosition } = (UnknownProduct, _) => refusal(Is::UnknownProduct);
        /// The id belongs to another product, user or quantity, or to a stock change.
        IdConflict { at: LedgerPosition } = (IdConflict, _) => refusal(Is::IdConflict);
        /// The id is a tombstone: it was cancelled or resolved before it reserved units.
        Tombstone { at: LedgerPosition } = (Tombstone, _) | (Already, State::Tombstone)
            => refusal(Is::Tombstone);
        /// Units are available, but an order system lags too much to receive more orders. Nothing
        /// was done and nothing was decided.
        ///
        /// Send the same id again later. The client does not do this, so that your application can
        /// ask its user to wait. The server keeps no queue of these users: after the order system
        /// has caught up, the first request gets the units.
        Queueing { id: ReservationId } = (Queueing, _) => refusal(Is::Queueing);
        /// The user is banned.
        Banned { until_ms: u64, reason: u32, at: LedgerPosition } = (Banned, _)
            => refusal(Is::Banned);
        /// The request has no valid ticket.
        BadTicket { fault: TicketFault, at: LedgerPosition } = (BadTicket, _)
            => refusal(Is::BadTicket).with_advice_for(fault);
        /// A rate limit of the sale is reached. No attempt of this call was executed, and nothing
        /// was decided. If an earlier call has sent the same id, that call may still take effect.
        ///
        /// Send the same request again after `retry_after`. The client does not do this, because
        /// scripts would then fill its queues, and your application could not reject them.
        Limited { id: ReservationId, scope: RateScope, retry_after: Duration } = (Limited, _)
            => refusal(Is::Limited);
        /// The sale requires a buyer key of this kind before the units are sold. Nothing was done.
        KeyMissing { key_kind: Option<KeyKind>, at: LedgerPosition } = (WrongPhase, _)
            => refusal(Is::KeyMissing);
        /// The keys were made with another secret than the earlier ones, so limits and bans would
        /// miss them. Nothing was done.
        SecretChanged { secret_id: u32, known_secret_id: u32, at: LedgerPosition } = (InUse, _)
            => refusal(Is::SecretChanged).detail(SECRET_ADVICE);
    }

    /// The outcome of a request to move the deadline of a hold.
    #[must_use = "only Held means that the hold lasts until the requested time"]
    ExtendOutcome {
        /// The units are held until the deadline, which is at least the requested one. `sequence`
        /// is that of the reserve. If `repeated` is true, nothing had to change.
        Held { sequence: u64, deadline_ms: u64, repeated: bool, at: LedgerPosition }
            = (Reserved, _) | (Already, State::Held) => success(Is::Reserved);
        /// The hold would exceed the maximum age that its product allows. It keeps its deadline,
        /// and can be extended up to `latest_ms`.
        TooLong { deadline_ms: u64, latest_ms: u64, at: LedgerPosition } = (Invalid, State::Held)
            => refusal(Is::TooLong);
        /// The hold has ended.
        HoldEnded { outcome: HoldOutcome, sequence: u64, is_final: bool, at: LedgerPosition }
            = (Already, State::Confirmed | State::Cancelled | State::Expired)
            => refusal(outcome.into());
        /// The reservation had been refused, so there is nothing to extend.
        RefusedEarlier { status: Status, at: LedgerPosition } = (Already, State::Refused)
            => refusal(Is::Refused);
        /// The id is a tombstone: it has never reserved units, and never will.
        Tombstone { at: LedgerPosition } = (Tombstone, _) => refusal(Is::Tombstone);
        /// There is no reservation with this id.
        UnknownReservation { at: LedgerPosition } = (UnknownReservation, _)
            => refusal(Is::UnknownReservation);
        /// The id belongs to a stock change.
        IdConflict { at: LedgerPosition } = (IdConflict, _) => refusal(Is::IdConflict);
    }

    /// The outcome of a confirm request.
    #[must_use = "only Confirmed means that the units are sold"]
    ConfirmOutcome {
        /// The order was sold. This is final. If it is `repeated`, a return may have taken units
        /// back since: see [`OutcomeDetails`](super::OutcomeDetails).
        Confirmed { sequence: u64, repeated: bool, at: LedgerPosition }
            = (Confirmed, _) | (Already, State::Confirmed) => success(Is::Confirmed);
        /// The hold had expired, and a late confirm was not possible. This is final.
        Expired { sequence: u64, at: LedgerPosition } = (Expired, _) | (Already, State::Expired)
            => refusal(Is::Expired).is_final(true);
        /// A change has given the reservation this other `version`. Nothing was done.
        Changed { version: u16, at: LedgerPosition }
            = (IdConflict, State::Held | State::Confirmed | State::Cancelled | State::Expired)
            => refusal(Is::Changed);
        /// The reservation had been cancelled.
        Cancelled { sequence: u64, at: LedgerPosition } = (Already, State::Cancelled)
            => refusal(Is::Cancelled);
        /// The reservation had been refused, so there is nothing to confirm.
        RefusedEarlier { status: Status, at: LedgerPosition } = (Already, State::Refused)
            => refusal(Is::Refused);
        /// The id is a tombstone: it has never reserved units, and never will.
        Tombstone { at: LedgerPosition } = (Tombstone, _) | (Already, State::Tombstone)
            => refusal(Is::Tombstone);
        /// Nothing is held or sold under this id. Its hold may have ended long ago.
        UnknownReservation { at: LedgerPosition } = (UnknownReservation, _)
            => refusal(Is::UnknownReservation).detail(
                "Nothing is held or sold under this id. If its hold has ended long ago, hold the \
                 items again and confirm that hold, or refund the payment."
            );
        /// The id belongs to a stock change.
        IdConflict { at: LedgerPosition } = (IdConflict, _) | (Already, State::Applied)
            => refusal(Is::IdConflict);
        /// A key of the confirm has `user_units`, and would exceed the `limit`. This is final for
        /// these keys. The hold is as it was, so the buyer can try another card.
        LimitReached { limit: u64, user_units: u64, key_kind: Option<KeyKind>, at: LedgerPosition }
            = (LimitReached, _) => refusal(Is::LimitReached);
        /// A key of the confirm is banned. This is final for these keys. The hold is as it was.
        Banned { until_ms: u64, reason: u32, key_kind: Option<KeyKind>, at: LedgerPosition }
            = (Banned, _) => refusal(Is::Banned);
        /// The sale requires a buyer key of this kind before the units are sold. Nothing was done.
        KeyMissing { key_kind: Option<KeyKind>, at: LedgerPosition } = (WrongPhase, _)
            => refusal(Is::KeyMissing);
        /// The keys were made with another secret than the earlier ones, so limits and bans would
        /// miss them. Nothing was done.
        SecretChanged { secret_id: u32, known_secret_id: u32, at: LedgerPosition } = (InUse, _)
            => refusal(Is::SecretChanged).detail(SECRET_ADVICE);
    }

    /// The outcome of a cancel request.
    CancelOutcome {
        /// The reservation is cancelled, and its units are free.
        Cancelled { sequence: u64, repeated: bool, at: LedgerPosition }
            = (Cancelled, _) | (Already, State::Cancelled) => success(Is::Cancelled);
        /// The hold had already expired, and its units are free. It can no longer be confirmed.
        Expired { sequence: u64, at: LedgerPosition } = (Expired, _) | (Already, State::Expired)
            => success(Is::Expired).is_final(true);
        /// The units are already sold, so nothing was cancelled.
        AlreadyConfirmed { sequence: u64, at: LedgerPosition }
            = (AlreadyConfirmed, _) | (Already, State::Confirmed) => refusal(Is::Confirmed);
        /// The id had not reserved units, and is now a tombstone. If its reserve request arrives
        /// later, it is refused.
        Tombstone { at: LedgerPosition } = (Tombstone, _) | (Already, State::Tombstone)
            => success(Is::Tombstone);
        /// The reservation had been refused, so there is nothing to cancel.
        RefusedEarlier { status: Status, at: LedgerPosition } = (Already, State::Refused)
            => success(Is::Refused);
        /// The id belongs to a stock change.
        IdConflict { at: LedgerPosition } = (IdConflict, _) | (Already, State::Applied)
            => refusal(Is::IdConflict);
    }

    /// The outcome of an id at the time of the resolve request. If the id had no outcome, the
    /// request has made it a tombstone.
    #[must_use = "the resolution contains the outcome of the id"]
    Resolution {
        /// The id holds units until the deadline.
        Held { sequence: u64, deadline_ms: u64, at: LedgerPosition } = (Already, State::Held)
            => success(Is::Reserved).is_final(false);
        /// The id held units, and the hold has ended.
        Ended { outcome: HoldOutcome, sequence: u64, at: LedgerPosition }
            = (Already, State::Confirmed | State::Cancelled | State::Expired)
            => success(outcome.into()).is_final(outcome != HoldOutcome::Expired);
        /// The request was refused, and reserved no units.
        Refused { status: Status, at: LedgerPosition } = (Already, State::Refused)
            => success(Is::Refused).is_final(true);
        /// The id belongs to a restock or a write-off, which was executed.
        Applied { sequence: u64, at: LedgerPosition } = (Already, State::Applied)
            => success(Is::Done).is_final(true);
        /// The id is a tombstone: it has never reserved units, and never will.
        Tombstone { at: LedgerPosition } = (Tombstone, _) | (Already, State::Tombstone)
            => success(Is::Tombstone).is_final(true);
        /// The hash of this text is the id of another request, so the text can never take units.
        IdConflict { at: LedgerPosition } = (IdConflict, _) => refusal(Is::IdConflict);
    }
}

impl ReserveOutcome {
    /// Returns whether the units were reserved for this id, and still held at the time of the
    /// answer.
    pub fn is_reserved(&self) -> bool {
        matches!(self, Self::Reserved { .. })
    }

    /// Returns whether the units of this request are sold, now or earlier.
    pub fn is_confirmed(&self) -> bool {
        matches!(
            self,
            Self::Confirmed { .. } | Self::HoldEnded { outcome: HoldOutcome::Confirmed, .. }
        )
    }

    /// Returns the log index and ledger time at which the outcome was true. Zero for `Queueing`
    /// and `Limited`.
    pub fn at(&self) -> LedgerPosition {
        match self {
            Self::Reserved { at, .. }
            | Self::Confirmed { at, .. }
            | Self::Changed { at, .. }
            | Self::AlreadyConfirmed { at, .. }
            | Self::UnknownReservation { at }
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
            | Self::KeyMissing { at, .. }
            | Self::SecretChanged { at, .. }
            | Self::Tombstone { at } => *at,
            Self::Queueing { .. } | Self::Limited { .. } => LedgerPosition::default(),
            Self::Invalid(invalid) => invalid.at,
        }
    }
}

impl ConfirmOutcome {
    /// Returns whether the units are sold.
    pub fn is_confirmed(&self) -> bool {
        matches!(self, Self::Confirmed { .. })
    }
}

impl CancelOutcome {
    /// Returns whether the id has no units and can never get any, not even by a late confirm.
    pub fn is_released(&self) -> bool {
        super::Outcome::report(self).is_success
    }
}

impl Resolution {
    /// Whether this resolution proves that no confirm, cancel or expiry can change the outcome. It
    /// is `false` for a hold, and for an expiry, because a late confirm may follow. So cancel
    /// before you refund a payment, or ask `Client::is_expiry_final`.
    pub fn is_final(&self) -> bool {
        super::Outcome::report(self).is_final == Some(true)
    }
}
