//! The outcomes of the requests about a payment.

use super::declaration::outcomes;
use super::reservations::SECRET_ADVICE;
use crate::payment::{RefundCause, UnknownCause};
use crate::report::ReportStatus as Is;
use crate::report::{Report, refusal, success};
use crate::response::LedgerPosition;
use crate::text::KeyKind;
use crate::{ReservationState as State, Status::*};

outcomes! {
    /// The outcome of a request to settle a payment.
    #[must_use = "only Sold means that the shop may keep the money"]
    SettleOutcome {
        /// This payment has bought the cart. This is final. If it is `repeated`, units may have
        /// come back since: see [`OutcomeDetails`](super::OutcomeDetails).
        Sold { sequence: u64, repeated: bool, at: LedgerPosition }
            = (Confirmed, _) | (Already, State::Confirmed) => success(Is::Sold);
        /// This payment has bought nothing, and never will. Give the money back.
        Refund { refund_cause: RefundCause, sequence: u64, repeated: bool, at: LedgerPosition }
            = (Cancelled, _) | (Already, State::Cancelled) => refusal(Is::Refund);
        /// Staff must decide. Nothing was done.
        Unknown { unknown_cause: UnknownCause, at: LedgerPosition }
            = (Gap, _) => refusal(Is::Unknown);
        /// The drop requires a buyer key of this kind. Nothing was decided.
        KeyMissing { key_kind: Option<KeyKind>, at: LedgerPosition }
            = (WrongPhase, _) => refusal(Is::KeyMissing);
        /// The keys were made with another secret than the earlier ones. Nothing was decided.
        SecretChanged { secret_id: u32, known_secret_id: u32, at: LedgerPosition }
            = (InUse, _) => refusal(Is::SecretChanged).detail(SECRET_ADVICE);
    }

    /// The outcome of the notice that a payment is under way.
    #[must_use = "only Held means that units wait for the payment"]
    PayingOutcome {
        /// The goods of the reference are held until the deadline. If `repeated` is true, it has
        /// not moved.
        Held { deadline_ms: u64, repeated: bool, at: LedgerPosition }
            = (Reserved, _) | (Already, State::Held) => success(Is::Reserved);
        /// The cart is paid already.
        Paid { at: LedgerPosition } = (AlreadyConfirmed, _) => refusal(Is::Paid);
        /// Nothing is held for the reference. Settle its payment all the same.
        NotHeld { at: LedgerPosition } = (UnknownReservation, _) => refusal(Is::NotHeld);
    }
}

impl Report {
    fn refund_cause(self, cause: RefundCause) -> Self {
        self.cause(cause.name()).message(cause.message())
    }

    fn unknown_cause(self, cause: UnknownCause) -> Self {
        self.cause(cause.name()).message(cause.message())
    }
}
