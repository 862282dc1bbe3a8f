//! The outcomes of a request to hold a cart.

use std::time::Duration;

use super::declaration::outcomes;
use super::reservations::SECRET_ADVICE;
use crate::report::ReportStatus as Is;
use crate::report::{refusal, success};
use crate::response::LedgerPosition;
use crate::sale::RateScope;
use crate::text::KeyKind;
use crate::ticket::TicketFault;
use crate::{ReservationState as State, Status::*};

outcomes! {
    /// The outcome of a request to hold a cart. After a refusal, the cart is as it was, and the
    /// same request can succeed later.
    #[must_use = "only Reserved means that the items are held"]
    CartOutcome {
        /// The user holds exactly these items until the deadline. If `repeated` is true, the hold
        /// was right already.
        Reserved { sequence: u64, deadline_ms: u64, repeated: bool, at: LedgerPosition }
            = (Reserved, _) | (Already, State::Held) => success(Is::Reserved);
        /// The cart has no items, and holds nothing. If `repeated` is true, it had no hold.
        Emptied { sequence: u64, repeated: bool, at: LedgerPosition }
            = (Cancelled, _) | (Already, State::Cancelled) => success(Is::Cancelled);
        /// These items are paid already.
        Confirmed { sequence: u64, at: LedgerPosition }
            = (Already, State::Confirmed) => success(Is::Confirmed).repeated(true);
        /// The cart was paid with other items. Nothing was done.
        AlreadyConfirmed { sequence: u64, at: LedgerPosition }
            = (AlreadyConfirmed, _) => refusal(Is::Confirmed);
        /// The request would change a cart that has this other `tag`. Nothing was done. A call
        /// that has not ended sends it again with the tag.
        OtherTag { tag: u64, at: LedgerPosition }
            = (IdConflict, _) if tag => refusal(Is::Changed)
                .detail("The cart has another tag. Nothing was done. Repeat the request with it.");
        /// The cart has had a newer request.
        Changed { at: LedgerPosition }
            = (IdConflict, _) if of_cart => refusal(Is::Changed)
                .detail("The cart has had a newer request. Nothing was done.");
        /// Another request has used the id of one of the items. Give the cart another name.
        IdConflict { at: LedgerPosition } = (IdConflict, _) => refusal(Is::IdConflict);
        /// The cart waits, and holds nothing. `ahead` is unknown before the draw.
        Waiting { sequence: u64, ahead: Option<u64>, at: LedgerPosition }
            = (Done, _) if of_list => success(Is::Waiting);
        /// Another cart with this user or key waits in the list.
        AlreadyWaiting { key_kind: Option<KeyKind>, at: LedgerPosition }
            = (LimitReached, _) if of_list => refusal(Is::AlreadyWaiting);
        /// The list has as many carts as it takes.
        ListFull { at: LedgerPosition } = (Closed, _) if of_list => refusal(Is::ListFull);
        /// The product is in no drop that lets carts wait.
        NoList { at: LedgerPosition } = (UnknownLine, _) => refusal(Is::NoList);
        /// The hold waits for an answer or a payment, and for longer than the further goods could
        /// be held. They need another cart.
        TimePromised { at: LedgerPosition }
            = (LimitReached, _) if time_promised => refusal(Is::LimitReached)
                .cause("time_promised")
                .detail("The hold has a longer time than the further goods allow. Nothing was done.")
                .message("This cart is kept for your payment. Please buy other items separately.");
        /// The user may take fewer units than requested.
        Insufficient { free: u64, held: u64, earliest_return_ms: u64, at: LedgerPosition }
            = (Insufficient, _) => refusal(Is::Insufficient);
        /// All units of a product are sold, and it will never be restocked.
        SoldOut { at: LedgerPosition } = (SoldOut, _) => refusal(Is::SoldOut);
        /// The user or a key has `user_units`, and would exceed the `limit`.
        LimitReached { limit: u64, user_units: u64, key_kind: Option<KeyKind>, at: LedgerPosition }
            = (LimitReached, _) => refusal(Is::LimitReached);
        /// A product has not opened yet.
        NotOpen { opens_ms: u64, opens_in_ms: u64, at: LedgerPosition }
            = (NotOpen, _) => refusal(Is::NotOpen).with_schedule(opens_ms);
        /// A product or its sale has closed.
        Closed { closed_ms: u64, at: LedgerPosition } = (Closed, _) => refusal(Is::Closed);
        /// A product does not exist.
        UnknownProduct { at: LedgerPosition } = (UnknownProduct, _) => refusal(Is::UnknownProduct);
        /// The user or a key is banned.
        Banned { until_ms: u64, reason: u32, key_kind: Option<KeyKind>, at: LedgerPosition }
            = (Banned, _) => refusal(Is::Banned);
        /// The request has no valid ticket.
        BadTicket { fault: TicketFault, at: LedgerPosition }
            = (BadTicket, _) => refusal(Is::BadTicket).with_advice_for(fault);
        /// An order system lags too much. Send the request again later.
        Queueing {} = (Queueing, _) => refusal(Is::Queueing);
        /// A rate limit of the sale is reached. Send the request again after `retry_after`.
        Limited { scope: RateScope, retry_after: Duration } = (Limited, _) => refusal(Is::Limited);
        /// The keys were made with another secret than the earlier ones. Nothing was done.
        SecretChanged { secret_id: u32, known_secret_id: u32, at: LedgerPosition }
            = (InUse, _) => refusal(Is::SecretChanged).detail(SECRET_ADVICE);
    }
}

impl CartOutcome {
    /// Returns whether the items are held.
    pub fn is_reserved(&self) -> bool {
        matches!(self, Self::Reserved { .. })
    }
}
