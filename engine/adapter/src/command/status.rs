//! The statuses of replies. Both ports use the same names, so a program can switch on them.
//!
//! An *outcome* is an answer of the engine. An *error* means that there is no such answer.

use sluice_client::Status;

macro_rules! statuses {
    (
        outcomes { $(#[doc = $outcome_help:literal] $outcome:ident = $outcome_name:literal,)* }
        errors { $(#[doc = $error_help:literal] $error:ident = $error_name:literal,)* }
    ) => {
        /// The status of a reply.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum ReplyStatus {
            $(#[doc = $outcome_help] $outcome,)*
            $(#[doc = $error_help] $error,)*
        }

        impl ReplyStatus {
            /// All statuses: first the outcomes, then the errors.
            pub const ALL: &[Self] = &[$(Self::$outcome,)* $(Self::$error,)*];

            /// The name in replies.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$outcome => $outcome_name,)*
                    $(Self::$error => $error_name,)*
                }
            }

            /// What the status means, for people.
            pub fn description(self) -> &'static str {
                match self {
                    $(Self::$outcome => $outcome_help.trim_ascii_start(),)*
                    $(Self::$error => $error_help.trim_ascii_start(),)*
                }
            }

            /// Whether this is an error, and not an outcome.
            pub fn is_error(self) -> bool {
                matches!(self, $(Self::$error)|*)
            }
        }
    };
}

statuses! {
    outcomes {
        /// The units are held for this id until `deadline_ms`.
        Reserved = "reserved",
        /// The units of this id are sold.
        Confirmed = "confirmed",
        /// The reservation was cancelled, and its units are free again.
        Cancelled = "cancelled",
        /// The hold has expired. Unless `final` is true, cancel it before you refund a payment.
        Expired = "expired",
        /// The change was made, or the read has succeeded.
        Done = "done",
        /// Too few units are free. Only the `held` units can return without a restock.
        Insufficient = "insufficient",
        /// No unit is free or held, and the product will never be restocked.
        SoldOut = "sold_out",
        /// The user would have more units than the limit for each user allows.
        LimitReached = "limit_reached",
        /// The product or its sale has not opened yet.
        NotOpen = "not_open",
        /// The product or its sale has closed.
        Closed = "closed",
        /// The user is banned.
        Banned = "banned",
        /// The request has no valid ticket.
        BadTicket = "bad_ticket",
        /// A rate limit is reached. Send the same id again after `retry_after_ms`.
        Limited = "limited",
        /// Send the same request again later: an order system lags, or the user waits in a line.
        Queueing = "queueing",
        /// The request with this id was refused. `refusal` contains its status.
        Refused = "refused",
        /// The id was cancelled or resolved before it took units, and can never take any.
        Tombstone = "tombstone",
        /// The id belongs to a request of another kind, product, user or quantity.
        IdConflict = "id_conflict",
        /// The product does not exist.
        UnknownProduct = "unknown_product",
        /// No reservation has this id. A request with it may still arrive.
        UnknownReservation = "unknown_reservation",
        /// The product exists, and was created with another stock.
        StockDiffers = "stock_differs",
        /// The product is sealed, so its stock cannot grow.
        Sealed = "sealed",
        /// The product is retired, and can never change again.
        Retired = "retired",
        /// The product has holds or unacknowledged events, so it cannot be retired yet.
        InUse = "in_use",
        /// The sale does not exist.
        UnknownSale = "unknown_sale",
        /// The sale has products that are not retired, so it cannot be removed.
        SaleInUse = "sale_in_use",
        /// The product belongs to another sale.
        InOtherSale = "in_other_sale",
        /// The sale has a key with this id and another secret. Use a new id.
        KeyConflict = "key_conflict",
        /// The sale has no such key, so it cannot issue the ticket. Add the key first.
        NoKey = "no_key",
        /// The sale has a line, and accepts only its tickets. Join the line, and claim a ticket.
        HasLine = "has_line",
        /// The user is in the line. Give `place` to the user, because no node can find it again.
        Joined = "joined",
        /// The line has admitted the user. `ticket` allows one reservation of up to `units` units.
        Admitted = "admitted",
        /// The line has passed this place, and the user has no valid ticket. Join again.
        PlacePassed = "place_passed",
        /// The place is forged, or belongs to another user, sale or line.
        BadPlace = "bad_place",
        /// The sale does not exist, or has no line.
        UnknownLine = "unknown_line",
        /// The line does not allow this change in its present phase.
        WrongPhase = "wrong_phase",
        /// The consumer group does not exist.
        UnknownGroup = "unknown_group",
        /// The member has left the group, or has lost partitions. Poll again.
        NotMember = "not_member",
        /// The event has become a dead letter. Continue with the next event.
        Parked = "parked",
        /// The events from `gap_from` to `gap_to` were deleted before the group has read them.
        Gap = "gap",
    }
    errors {
        /// The request is invalid. Nothing was done.
        Invalid = "invalid",
        /// The id is too old, so this request took no units.
        TooOld = "too_old",
        /// The id contains no time, and has taken no units in the time that the nodes remember.
        MaybeForgotten = "maybe_forgotten",
        /// The cluster has reached a fixed limit. Nothing was done, and `detail` says what helps.
        Full = "full",
        /// There is no leader, or it lacks capacity. Send the same request again.
        Unavailable = "unavailable",
        /// The request may have been executed. Send the same request again.
        OutcomeUnknown = "outcome_unknown",
        /// The token is missing or unknown. Nothing was done.
        Unauthenticated = "unauthenticated",
        /// The roles of the account do not allow the request. Nothing was done.
        Forbidden = "forbidden",
    }
}

impl ReplyStatus {
    /// The status of a refusal that the engine has stored or remembered.
    pub(super) fn of_refusal(status: Status) -> Self {
        match status {
            Status::Insufficient => Self::Insufficient,
            Status::SoldOut => Self::SoldOut,
            Status::LimitReached => Self::LimitReached,
            Status::NotOpen => Self::NotOpen,
            Status::Closed => Self::Closed,
            Status::Banned => Self::Banned,
            Status::BadTicket => Self::BadTicket,
            Status::UnknownProduct => Self::UnknownProduct,
            Status::Sealed => Self::Sealed,
            Status::Retired => Self::Retired,
            _ => Self::Refused,
        }
    }
}
