//! The statuses of reports. All ports use the same names, so a program can switch on them.

use crate::Status;

/// What a status means for its sender. The HTTP status and the exit code follow from this, and
/// from whether the report is a success.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusClass {
    /// The engine has decided the request.
    Decided,
    /// The engine has found that something in the request does not exist.
    Missing,
    /// The engine has done nothing, and may accept the same request later.
    Later,
    /// An error that a retry does not mend.
    Rejected,
    /// An error: no answer of the engine has arrived.
    Unanswered,
    /// An error: the sender has no account.
    Unauthenticated,
    /// An error: the account lacks a role.
    Forbidden,
}

macro_rules! statuses {
    ($(#[doc = $help:literal] $status:ident: $class:ident,)*) => {
        /// The status of a report.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
        #[strum(serialize_all = "snake_case")]
        #[cfg_attr(feature = "json", derive(serde::Serialize, schemars::JsonSchema))]
        #[cfg_attr(feature = "json", serde(rename_all = "snake_case"))]
        pub enum ReportStatus { $(#[doc = $help] $status,)* }

        impl ReportStatus {
            /// All statuses: first the outcomes, then the errors.
            pub const ALL: &[Self] = &[$(Self::$status,)*];

            /// What the status means, for people.
            pub fn description(self) -> &'static str {
                match self { $(Self::$status => $help.trim_ascii_start(),)* }
            }

            /// What the status means, for programs.
            pub fn class(self) -> StatusClass {
                match self { $(Self::$status => StatusClass::$class,)* }
            }
        }
    };
}

statuses! {
    /// The units are held for this id until `deadline_ms`.
    Reserved: Decided,
    /// The units of this id are sold.
    Confirmed: Decided,
    /// The hold was cancelled, and its units are free again.
    Cancelled: Decided,
    /// The hold has expired. Unless `final` is true, cancel it before you refund a payment.
    Expired: Decided,
    /// The cart is paid already, and stays closed. Take no further payment for it.
    Paid: Decided,
    /// This payment has bought the cart, and units of it are still sold.
    Sold: Decided,
    /// This payment has bought nothing, and never will. Give the money back. `cause` says why.
    Refund: Decided,
    /// This payment had bought the cart, and has failed since. Ship nothing, and refund nothing.
    Failed: Decided,
    /// This payment has bought the cart, but all its units have come back. Do not capture it.
    Returned: Decided,
    /// Sluice cannot tell whether this payment has bought the cart, so staff must decide.
    Unknown: Decided,
    /// Nothing is held for this reference. Settle its payment all the same.
    NotHeld: Decided,
    /// The cart waits for its units, and holds nothing. Take no payment before its offer.
    Waiting: Decided,
    /// Another cart with this user or key waits in the list.
    AlreadyWaiting: Decided,
    /// The list has as many carts as it takes.
    ListFull: Decided,
    /// The product is in no drop that lets carts wait.
    NoList: Decided,
    /// The change was made, or the read has succeeded.
    Done: Decided,
    /// Too few units are free, in the stock or in a quota. The `held` units can return.
    Insufficient: Decided,
    /// No unit is free or held, and the product will never be restocked.
    SoldOut: Decided,
    /// The user would have more units than the limit for each user allows.
    LimitReached: Decided,
    /// The product or its drop has not opened yet.
    NotOpen: Decided,
    /// The product or its drop has closed.
    Closed: Decided,
    /// The user is banned.
    Banned: Decided,
    /// The request has no valid ticket.
    BadTicket: Decided,
    /// A rate limit is reached. Send the same id again after `retry_after_ms`.
    Limited: Later,
    /// Send the same request again later: an order system lags, or the user must wait.
    Queueing: Later,
    /// The request with this id was refused. `refusal` contains its status.
    Refused: Decided,
    /// The id was cancelled before it took units, and can never take any.
    Tombstone: Decided,
    /// The id belongs to a request of another kind, product, user or quantity.
    IdConflict: Decided,
    /// The hold would exceed its maximum age. It keeps `deadline_ms`, and can get `latest_ms`.
    TooLong: Decided,
    /// The cart has a newer `revision`, or another `tag`. Nothing was done.
    Changed: Decided,
    /// The order has only `returnable` sold units that have not come back.
    NotSold: Decided,
    /// The order may be past its return period. Send the return with its user and its items.
    Folded: Decided,
    /// The ledger has no record of the order, and a product forbids unverified returns.
    Unverifiable: Decided,
    /// A consumer group has not accepted exchanges and transfers. Nothing was done.
    NotAccepted: Decided,
    /// The drop requires a key of the kind `key_kind`. Nothing was done.
    KeyMissing: Decided,
    /// A key was made with another secret than the earlier ones. Nothing was done.
    SecretChanged: Decided,
    /// A product cannot both draw and be drawn on, and cannot draw on one product twice.
    Nested: Decided,
    /// The product does not exist.
    UnknownProduct: Missing,
    /// Nothing is held or sold under this id. A request with it may still arrive.
    UnknownReservation: Missing,
    /// The product exists, and was created with another stock.
    StockDiffers: Decided,
    /// The product is sealed, so its stock cannot grow.
    Sealed: Decided,
    /// The count is older than the last one or than the ledger remembers, or lies in the future.
    BadMoment: Decided,
    /// The product is retired, and can never change again.
    Retired: Decided,
    /// Holds, unacknowledged events, draws or the limit of its drop still need the product.
    InUse: Decided,
    /// The drop does not exist.
    UnknownSale: Missing,
    /// The drop has products that are not retired, so it cannot be removed.
    SaleInUse: Decided,
    /// The product belongs to another drop.
    InOtherSale: Decided,
    /// The drop has a key with this id and another secret. Use a new id.
    KeyConflict: Decided,
    /// The drop has no such key, so it cannot issue the ticket. Add the key first.
    NoKey: Decided,
    /// The drop accepts only the tickets of its waiting room. Join it, and claim a ticket.
    HasLine: Decided,
    /// The user is in the room. Give `place` to the user, because no node can find it again.
    Joined: Decided,
    /// The room has admitted the user. `ticket` allows one hold of up to `units` units.
    Admitted: Decided,
    /// The waiting room has passed this place, and the user has no valid ticket. Join again.
    PlacePassed: Decided,
    /// The place is forged, or belongs to another user, drop or draw.
    BadPlace: Decided,
    /// The drop does not exist, or has no waiting room.
    UnknownLine: Missing,
    /// The waiting room does not allow this change in its present phase.
    WrongPhase: Decided,
    /// The consumer group does not exist.
    UnknownGroup: Missing,
    /// The member has left the group, or has lost partitions. Poll again.
    NotMember: Decided,
    /// The event has become a dead letter. Continue with the next event.
    Parked: Decided,
    /// The consumer group has no dead letter with this sequence.
    UnknownDeadLetter: Missing,
    /// The events from `gap_from` to `gap_to` were deleted before the group has read them.
    Gap: Decided,
    /// The request is invalid. Nothing was done.
    Invalid: Rejected,
    /// The id is too old, so this request took no units.
    TooOld: Rejected,
    /// The id may have sold units or changed the stock before `remembers_from_ms`, but not since.
    MaybeForgotten: Rejected,
    /// The cluster has reached a fixed limit. Nothing was done, and `detail` says what helps.
    Full: Rejected,
    /// There is no leader, or it lacks capacity. Send the same request again.
    Unavailable: Unanswered,
    /// The request may have been executed. Send the same request again.
    OutcomeUnknown: Unanswered,
    /// The token is missing or unknown. Nothing was done.
    Unauthenticated: Unauthenticated,
    /// The roles of the account do not allow the request. Nothing was done.
    Forbidden: Forbidden,
    /// Only during an upgrade: a node may lack the request. Nothing was done.
    NeedsUpgrade: Rejected,
}

impl ReportStatus {
    /// The name in replies.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Whether this is an error, and not an answer of the engine.
    pub fn is_error(self) -> bool {
        !matches!(self.class(), StatusClass::Decided | StatusClass::Missing | StatusClass::Later)
    }

    /// The status of a refusal that the engine has stored.
    pub fn of_refusal(status: Status) -> Self {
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
            Status::UnknownReservation => Self::UnknownReservation,
            Status::WrongPhase => Self::NotSold,
            _ => Self::Refused,
        }
    }
}
