//! The outcomes of the requests that give an order another owner or other items.

use super::declaration::outcomes;
use super::reservations::SECRET_ADVICE;
use crate::report::ReportStatus as Is;
use crate::report::{refusal, success};
use crate::response::LedgerPosition;
use crate::text::KeyKind;
use crate::ticket::TicketFault;
use crate::{ReservationId, ReservationState as State, Status, Status::*};

outcomes! {
    /// The outcome of an exchange or a transfer. After a refusal, the old order is as it was.
    #[must_use = "only Done and Repeated mean that the new order exists"]
    ReplaceOutcome {
        /// The old units have come back, and the new order with this id is sold. `sequence` is that
        /// of the first event.
        Done { id: ReservationId, sequence: u64, returned: u64, at: LedgerPosition } = (Done, _)
            => success(Is::Done).repeated(false);
        /// An earlier request with this id has done both.
        Repeated { id: ReservationId, sequence: u64, at: LedgerPosition }
            = (Already, State::Applied | State::Confirmed) => success(Is::Done).repeated(true);
        /// A consumer group could take the events for a refund and a further sale. Nothing was
        /// done, and the id is still unused.
        NotAccepted { group: Option<u32>, at: LedgerPosition } = (InUse, _) if not_by_key => refusal(Is::NotAccepted).detail(
                "A consumer group could refund or ship twice. When its consumers read `part_of`, \
                run `sluice group accept-exchanges GROUP`."
            );
        /// The old order has only `returnable` sold units that have not come back.
        NotSold { returnable: u64, at: LedgerPosition }
            = (WrongPhase, _) if not_by_key => refusal(Is::NotSold);
        /// The ledger may have forgotten the old order, or a restore has lost the new one. Nothing
        /// was done.
        Unverifiable { at: LedgerPosition } = (Gap, _) => refusal(Is::Unverifiable).detail(
            "Sluice has forgotten the old order, or a restore has lost the new one."
        );
        /// There is no such order, or it belongs to another user.
        UnknownReservation { at: LedgerPosition } = (UnknownReservation, _)
            => refusal(Is::UnknownReservation)
                .detail("No order has this id, or it belongs to another user.");
        /// An old product is sealed, so an exchange must write its units off.
        Sealed { at: LedgerPosition } = (Sealed, _) => refusal(Is::Sealed)
            .detail("The product is sealed. Write its units off, with a new id.");
        /// An old product is retired.
        Retired { at: LedgerPosition } = (Retired, _) => refusal(Is::Retired);
        /// A product does not exist.
        UnknownProduct { at: LedgerPosition } = (UnknownProduct, _) => refusal(Is::UnknownProduct);
        /// Too few units of a new product are free.
        Insufficient { free: u64, held: u64, earliest_return_ms: u64, at: LedgerPosition }
            = (Insufficient, _) => refusal(Is::Insufficient);
        /// All units of a new product are sold, and it will never be restocked.
        SoldOut { at: LedgerPosition } = (SoldOut, _) => refusal(Is::SoldOut);
        /// The owner of the new order has `user_units`, and would exceed the `limit`.
        LimitReached { limit: u64, user_units: u64, key_kind: Option<KeyKind>, at: LedgerPosition }
            = (LimitReached, _) => refusal(Is::LimitReached);
        /// A new product has not opened yet.
        NotOpen { opens_ms: u64, opens_in_ms: u64, at: LedgerPosition } = (NotOpen, _)
            => refusal(Is::NotOpen).with_schedule(opens_ms);
        /// A new product is retired, or it has closed and the request does not allow this.
        Closed { closed_ms: u64, at: LedgerPosition } = (Closed, _) => refusal(Is::Closed);
        /// The owner of the new order is banned.
        Banned { until_ms: u64, reason: u32, key_kind: Option<KeyKind>, at: LedgerPosition }
            = (Banned, _) => refusal(Is::Banned);
        /// The new order would have more units of a sale that requires tickets than come back.
        BadTicket { fault: TicketFault, at: LedgerPosition } = (BadTicket, _)
            => refusal(Is::BadTicket).detail(
                "This drop requires a ticket, so an exchange cannot add to the units of its buyer."
            );
        /// An order system lags too much. Nothing was decided, so send the same id again later.
        Queueing { id: ReservationId } = (Queueing, _) => refusal(Is::Queueing);
        /// An earlier request with this id was refused. This is final, so use a new id.
        RefusedEarlier { status: Status, at: LedgerPosition } = (Already, State::Refused)
            => refusal(Is::of_refusal(status)).repeated(true);
        /// The id belongs to another request.
        IdConflict { at: LedgerPosition } = (IdConflict, _) => refusal(Is::IdConflict);
        /// The id was cancelled before its request was executed. It can never be used.
        Tombstone { at: LedgerPosition } = (Tombstone, _) | (Already, State::Tombstone)
            => refusal(Is::Tombstone);
        /// The exchange adds units to a sale that requires a buyer key of this kind. Nothing was
        /// done, and the id is still unused.
        KeyMissing { key_kind: Option<KeyKind>, at: LedgerPosition }
            = (WrongPhase, _) => refusal(Is::KeyMissing);
        /// The keys were made with another secret than the earlier ones. Nothing was done.
        SecretChanged { secret_id: u32, known_secret_id: u32, at: LedgerPosition }
            = (InUse, _) => refusal(Is::SecretChanged).detail(SECRET_ADVICE);
    }
}

impl ReplaceOutcome {
    /// Returns whether the new order is sold, now or earlier.
    pub fn is_done(&self) -> bool {
        matches!(self, Self::Done { .. } | Self::Repeated { .. })
    }
}
