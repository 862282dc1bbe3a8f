//! The statuses of answers, the states of reservations, and the fields that can be out of range.
//!
//! [`crate::response`] re-exports them.

/// Defines an enum whose values are sent as one byte.
macro_rules! byte_enum {
    (
        $(#[$doc:meta])*
        $name:ident { $($(#[doc = $help:literal])* $variant:ident = $number:literal,)* }
    ) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
        #[strum(serialize_all = "snake_case")]
        #[repr(u8)]
        pub enum $name { $($(#[doc = $help])* $variant = $number,)* }

        impl $name {
            /// All values in ascending order.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            /// The number, the name and the help of each value, for the reference page.
            #[doc(hidden)]
            pub const ROWS: &'static [(u64, &'static str, &'static str)] =
                &[$(($number, stringify!($variant), concat!($($help),*)),)*];

            /// The name in JSON, metrics and logs: that of the variant, in snake case.
            pub fn name(self) -> &'static str {
                self.into()
            }

            /// Converts a byte to its value. `None` if no value has this number.
            pub fn from_byte(byte: u8) -> Option<Self> {
                match byte {
                    $($number => Some(Self::$variant),)*
                    _ => None,
                }
            }
        }
    };
}
pub(crate) use byte_enum;

byte_enum! {
    /// The result of one item. In the descriptions, `state`, aux, a, b and c are fields of the
    /// [`Answer`](crate::response::Answer).
    ///
    /// This enum is frozen, so a `match` needs no wildcard. Later statuses go into a new
    /// `#[non_exhaustive]` type.
    Status {
        /// The units are reserved, and this is durable. State `Held`, a = sequence of the event, b
        /// = deadline of the hold (ms).
        Reserved = 1,
        /// The reservation is confirmed. This is final. State `Confirmed`, a = sequence of its
        /// confirmation.
        Confirmed = 2,
        /// The reservation is cancelled, and its units are free again. State `Cancelled`, a =
        /// sequence of its cancellation.
        Cancelled = 3,
        /// The hold expired before the confirm, and a late confirm was not possible. This is final.
        /// State `Expired`, a = sequence of its expiry.
        Expired = 4,
        /// The id already had an outcome before this request, and `state` contains it. a = sequence
        /// of the event with this outcome, b = deadline if held. If the state is `Refused`, aux =
        /// the status of the refusal, and c = as for `Tombstone`.
        Already = 5,
        /// The id is a tombstone, so it can never take units. This is the answer to a
        /// cancel of an unknown id, and to every later request with this id. State `Tombstone`, c =
        /// 0 (it took nothing), or the id horizon (ms). If the id was first used before the
        /// horizon, it may have had an outcome that the ledger has forgotten.
        Tombstone = 6,
        /// A change or a read succeeded. `state` is that of the reservation that was read. a =
        /// sequence of the event, 0 without one. Some requests have other numbers.
        Done = 7,
        /// The last allowed delivery of an event failed, and the event is now a dead letter. a =
        /// number of failed deliveries.
        Parked = 8,

        /// The user may take fewer units than requested. a = free units that the user may take, b =
        /// units that are held, or set aside for other tiers, c = earliest time at which one of
        /// these can return (ms, 0 = there are none). Only committed reservations are counted.
        Insufficient = 16,
        /// No units are free or held, and the product is sealed. This is final.
        SoldOut = 17,
        /// The user would exceed the limit for each user. a = limit, b = units that the user has.
        LimitReached = 18,
        /// The product has not opened yet. a = opening time for this user (ms, 2^64 − 1 = not
        /// scheduled), b = time until the opening (ms) from the answer's ledger time.
        NotOpen = 19,
        /// The product or its sale has closed. a = closing time (ms).
        Closed = 20,
        /// The product does not exist.
        UnknownProduct = 21,
        /// An earlier request has used the id with another product, user, quantity or kind. Or the
        /// sale has a key with this id and another secret.
        IdConflict = 22,
        /// No reservation has this id. c = as for `Tombstone`.
        UnknownReservation = 23,
        /// The product is sealed, so its stock cannot grow.
        Sealed = 24,
        /// The product exists and was created with another stock. A put never changes the stock of
        /// an existing product. a = its stock at creation, b = its present stock, c = bit 0: always
        /// set, bit 1: it is unlimited, bit 2: it is sealed.
        StockDiffers = 25,
        /// The reservation is confirmed and cannot be cancelled. State `Confirmed`, a = sequence of
        /// its confirmation.
        AlreadyConfirmed = 26,
        /// A field is out of range. aux = the field ([`RefusedField`]), a = its value, b = lowest
        /// allowed value, c = highest allowed value.
        Invalid = 27,
        /// A table of the ledger is full, and the request was not executed. aux = retry after (ms).
        /// After a PutProduct or PutGroup, an operator may have to act.
        Full = 28,
        /// No consumer group has this name or id.
        UnknownGroup = 29,
        /// The member is not in the group, or the partitions in the request now belong to another
        /// member. a = the group's epoch, b = bit mask of the member's partitions.
        NotMember = 30,
        /// Some of the requested events are no longer stored. a = the first stored sequence.
        Gap = 31,
        /// The group has no dead letter with this sequence.
        UnknownDeadLetter = 32,
        /// The id was created before the id horizon, so only the order system knows its outcome.
        /// This request took no units. c = the id horizon (ms).
        TooOld = 33,
        /// The product is retired, and can never change again.
        Retired = 34,
        /// The product cannot be retired yet. a = held units, b = sequence of its last event, c =
        /// id of a consumer group that has not acknowledged this event, or 0.
        InUse = 35,
        /// The user is banned. a = end of the ban (ms, 0 = never), b = its reason.
        Banned = 36,
        /// The request has no valid ticket. aux = the reason
        /// ([`TicketFault`](crate::ticket::TicketFault)).
        BadTicket = 37,
        /// No sale has this name.
        UnknownSale = 38,
        /// The product belongs to another sale.
        InOtherSale = 39,
        /// The sale cannot be removed. a = number of its products that are not retired.
        SaleInUse = 40,
        /// The roles of the connection's account do not allow the request, or with a = 1, Sluice no
        /// longer has the request. It was not executed.
        Forbidden = 41,
        /// The sale does not exist, or has no line.
        UnknownLine = 42,
        /// The line has passed this place, and its user has no valid ticket. The user did not come
        /// when called, or the ticket was used, has expired or was withdrawn. The user can join
        /// again.
        PlacePassed = 43,
        /// The line no longer allows this change, or does not allow it yet. aux = its phase
        /// ([`LinePhase`](crate::line::LinePhase)). Or a count's moment is not from a to c (ms).
        WrongPhase = 44,

        /// The request was not executed, and the answer says nothing about the stock. Try again.
        /// aux = retry after (ms), which is 1000 if the leader's disk is nearly full or too slow. a
        /// = 1 if not all nodes know the request.
        Busy = 48,
        /// This node is not the leader, and the request was not executed. a = node id of the
        /// leader, 0 = unknown.
        NotLeader = 49,
        /// The request may have been executed, or may still be. Send the request again, with
        /// a higher attempt.
        OutcomeUnknown = 50,
        /// Wait, and try again. For a hold: a consumer group lags too much, and the
        /// request was not executed. This answer has no numbers. For a claim: the user has a place
        /// and no ticket yet. aux = retry after (ms), a = the stage
        /// ([`WaitStage`](crate::line::WaitStage)), b = estimated number of places ahead.
        Queueing = 51,
        /// A rate limit of the sale is reached, and the request was not executed. aux = time after
        /// which a retry can succeed (ms), a = the limit ([`RateScope`](crate::sale::RateScope)).
        Limited = 52,
    }
}

impl Status {
    /// Whether the item has certainly changed nothing, and can succeed if the client sends it again
    /// with the same id.
    pub fn is_retryable(self) -> bool {
        matches!(self, Self::Busy | Self::NotLeader | Self::Full | Self::Queueing | Self::Limited)
    }
}

byte_enum! {
    /// The state of a reservation.
    ReservationState {
        /// The answer contains no state.
        None = 0,
        /// The units are held until the deadline, or longer after an outage.
        Held = 1,
        /// The units are sold.
        Confirmed = 2,
        /// The units were returned, because a client cancelled the reservation, or because a ban or
        /// the settings of a consumer group require it.
        Cancelled = 3,
        /// The hold expired, and the units were returned.
        Expired = 4,
        /// The id was cancelled before it took any units. It can never take units.
        Tombstone = 5,
        /// The ledger refused the request, which took no units.
        Refused = 6,
        /// The id belongs to a restock, a write-off or a count that was executed.
        Applied = 7,
    }
}

impl ReservationState {
    /// Whether the id is a tombstone or was refused. In both cases it has never taken units.
    pub fn took_nothing(self) -> bool {
        matches!(self, Self::Tombstone | Self::Refused)
    }
}

byte_enum! {
    /// The field that [`Status::Invalid`] refers to.
    RefusedField {
        /// The number of units.
        Quantity = 1,
        /// The stock at creation, the stock after the change, or the units to set aside.
        Stock = 2,
        /// The duration of holds.
        HoldMs = 3,
        /// The closing time. It must be after the opening time. Also an opening time in a wrong
        /// unit.
        ClosesMs = 4,
        /// The product id. It must not be 0.
        Product = 5,
        /// The reservation id. It must not be 0.
        Reservation = 6,
        /// The maximum number of items in a page.
        Limit = 7,
        /// The product is unlimited, so its stock cannot be set, changed or set aside. Or the put
        /// would make an existing product unlimited or limited, which is not possible.
        Unlimited = 8,
        /// The name of a group: 1 to 32 of a–z, 0–9, `-`, `_` and `.`, followed by zeros.
        GroupName = 9,
        /// The member id. It must not be 0.
        Member = 10,
        /// A sequence. It is greater than that of the last event.
        Sequence = 11,
        /// The session timeout of a group.
        SessionTimeoutMs = 12,
        /// The selected event kinds include unknown ones.
        EventKinds = 13,
        /// The delay before a failed delivery is repeated.
        RetryDelayMs = 14,
        /// An event that the client sends back, for example in a nak. No server has created an
        /// event with these bytes.
        Event = 15,
        /// The number of requested events.
        EventsMax = 16,
        /// How long a fetch may wait for new events.
        WaitMs = 17,
        /// The time in a UUID of version 7. It is too far ahead of ledger time.
        IdTimeMs = 18,
        /// The limit for each user. A product cannot get a limit after some of its reservations
        /// were folded without one, because the ledger no longer knows who bought these units.
        PerUserLimit = 19,
        /// The maximum number of records. It can only be raised.
        RecordsMax = 20,
        /// The retention time of outcomes. It can only be raised.
        RetentionMs = 21,
        /// The name of a sale. It has the same form as the name of a group.
        SaleName = 22,
        /// The number of requests in the period of a rate limit.
        RateRequests = 23,
        /// The period of a rate limit.
        RatePeriodMs = 24,
        /// The burst of a rate limit. An empty bucket must fill within one day.
        RateBurst = 25,
        /// The secret of a key. It must not be all zero. The two keys of a line must differ.
        KeySecret = 26,
        /// The number of keys that the sale would have.
        SaleKeys = 27,
        /// The number of products that the sale would have.
        SaleProducts = 28,
        /// The number of sales that the cluster would have.
        Sales = 29,
        /// The number of a tier. It must not be 0.
        Tier = 30,
        /// The number of tiers that the product would have.
        ProductTiers = 31,
        /// The time until which units are set aside. It must not be 0 if there are such units.
        SetAsideUntilMs = 32,
        /// The end of a ban. It must be 0, or after ledger time.
        BanUntilMs = 33,
        /// The number of users that a line admits in a minute. It must not be 0.
        LineRate = 34,
        /// The duration of a wave.
        WaveMs = 35,
        /// The time in which a user must use the ticket of a line.
        TicketMs = 36,
        /// The end of the early list. It must be 0, or after ledger time. With a beacon, it must
        /// not be 0.
        EarlyUntilMs = 37,
        /// The name of the beacon's source. It has the same form as the name of a sale. A line
        /// accepts a value only if it has announced a source.
        BeaconSource = 38,
        /// The time of the beacon's value. It must be after the end of the early list.
        BeaconMs = 39,
        /// The number of different tiers that the line would have.
        LineTiers = 40,
        /// Whether the sale requires tickets. A sale with a line always does.
        RequiresTicket = 41,
    }
}

byte_enum! {
    /// What limits the units that an item can have.
    #[non_exhaustive]
    Binding {
        /// The free units of the product.
        Stock = 1,
        /// The quota of the product in its drop.
        Quota = 2,
        /// The quota that all products of the drop share.
        SharedQuota = 3,
        /// The part of a quota that members can buy before the public.
        Presale = 4,
        /// The places of a capacity.
        Capacity = 5,
        /// A round of a drop needs free units.
        Kept = 6,
        /// Free units are for another tier, or are promised to tickets.
        SetAside = 7,
    }
}
