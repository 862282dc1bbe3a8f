//! The outcomes of the requests about one reservation.

use super::declaration::outcomes;
use super::hold_outcome::HoldOutcome;
use crate::report::ReportStatus as Is;
use crate::report::{refusal, success};
use crate::response::LedgerPosition;
use crate::text::KeyKind;
use crate::{ReservationState as State, Status, Status::*};

pub(super) const SECRET_ADVICE: &str = "The keys were made with another secret than the earlier \
    ones, so limits and bans would miss them. Correct the secret. If it has changed on purpose, \
    pass its id to `sluice drop change-secret`.";

outcomes! {
    /// The outcome of a request to move the deadline of a hold.
    #[must_use = "only Held means that the hold lasts until the requested time"]
    ExtendOutcome {
        /// The units are held until the deadline, which is at least the requested one. `sequence`
        /// is that of the hold. If `repeated` is true, nothing had to change.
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
                 items again and settle the payment with the new reference, or refund it."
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
        /// The id had not reserved units, and is now a tombstone. If a request with it arrives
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
