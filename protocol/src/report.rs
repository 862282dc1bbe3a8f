//! The report of an outcome: its status and its fields, by their names in JSON. The HTTP port, the
//! Redis port and the command line all show this one form.
//!
//! The order of the fields is released, because the Redis port sends them as an array. So a field
//! that an existing status gains goes to the end.
//!
//! This module is internal to Sluice.

mod item;
mod status;

use std::borrow::Cow;
use std::time::Duration;

pub use self::item::{CartItemReport, ItemReport};
pub use self::status::{ReportStatus, StatusClass};
use crate::line::order::late_position;
use crate::line::{Place, WishObstacle};
use crate::response::LedgerPosition;
use crate::sale::NOT_SCHEDULED;
use crate::text::KeyKind;
use crate::ticket::{Ticket, TicketFault};
use crate::{ReservationId, Status};

/// The largest integer that JavaScript does not round.
pub const COUNT_MAX: u64 = (1 << 53) - 1;

/// What the field `forgotten_early` means, for people.
pub const FORGOTTEN_EARLY: &str = "Space was short, so Sluice may have forgotten an order with \
    this id within its return period (forgotten_early)";

/// Converts a number with which a browser computes. The ports write a `u64` as a string, because
/// JavaScript would round it, and an `i64` as a number.
pub fn count(number: u64) -> i64 {
    number.min(COUNT_MAX) as i64
}

/// A product or a user as its shop names it. In JSON, a number stays what it is without texts.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "json", derive(serde::Serialize, schemars::JsonSchema), serde(untagged))]
pub enum NumberOrText {
    /// A plain number.
    Number(u64),
    /// A name.
    Text(String),
}

impl NumberOrText {
    /// The text if there is one, and else the number.
    pub fn new(number: u64, text: Option<&str>) -> Self {
        text.map_or(Self::Number(number), |text| Self::Text(text.to_owned()))
    }
}

impl std::fmt::Display for NumberOrText {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Text(text) => text.fmt(f),
        }
    }
}

/// The report of a request after which the state is what it has asked for.
#[inline]
pub fn success(status: ReportStatus) -> Report {
    status.succeeds_if(true)
}

/// The report of a request that was refused, or that has no outcome.
#[inline]
pub fn refusal(status: ReportStatus) -> Report {
    status.succeeds_if(false)
}

macro_rules! report_fields {
    ($(#[doc = $help:literal] $field:ident $(as $name:literal)?: $type:ty,)*) => {
        /// The status of a reply, and those fields that it has.
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[cfg_attr(feature = "json", derive(serde::Serialize, schemars::JsonSchema))]
        pub struct Report {
            /// What has happened.
            pub status: ReportStatus,
            /// Whether the state is now what the request has asked for. For example, `cancelled` is
            /// a success for a cancel, and not for an extension.
            #[cfg_attr(feature = "json", serde(skip))]
            pub is_success: bool,
            /// When the outcome was true.
            #[cfg_attr(feature = "json", serde(skip))]
            pub at: Option<LedgerPosition>,
            /// The id of the request, if the outcome has it. A port does not send it back.
            #[cfg_attr(feature = "json", serde(skip))]
            pub id: Option<ReservationId>,
            /// The position of the draw that has caused a refusal. A read turns it into a name.
            #[cfg_attr(feature = "json", serde(skip))]
            pub refusing_draw: Option<usize>,
            $(
                #[doc = $help]
                #[cfg_attr(feature = "json", serde(skip_serializing_if = "Option::is_none"))]
                $(#[cfg_attr(feature = "json", serde(rename = $name))])?
                pub $field: Option<$type>,
            )*
        }

        impl ReportStatus {
            /// Creates a report without fields.
            #[inline]
            pub fn succeeds_if(self, is_success: bool) -> Report {
                Report {
                    status: self,
                    is_success,
                    at: None,
                    id: None,
                    refusing_draw: None,
                    $($field: None,)*
                }
            }
        }

        impl Report {
            /// The names in JSON of the fields that this report has.
            pub fn field_names(&self) -> impl Iterator<Item = &'static str> {
                let names = [$(self.$field.as_ref().map(|_| [$($name,)? stringify!($field)][0])),*];
                names.into_iter().flatten()
            }
        }

        impl Report {$(
            #[doc = $help]
            #[inline]
            #[must_use]
            pub fn $field(mut self, value: impl Into<$type>) -> Self {
                self.$field = Some(value.into());
                self
            }
        )*}
    };
}

report_fields! {
    /// The sequence of the event. 0 = nothing had to change.
    sequence: u64,
    /// When the hold expires.
    deadline_ms: u64,
    /// The stock with which the product was created.
    stock_at_creation: u64,
    /// Whether an earlier request has got this outcome.
    repeated: bool,
    /// The status of the earlier refusal.
    refusal: &'static str,
    /// Whether anything had to change.
    changed: bool,
    /// When the ban ends. 0 = never.
    until_ms: u64,
    /// A code that your application defines.
    reason: u32,
    /// The name or the number of the product.
    product: NumberOrText,
    /// The name or the number of the user.
    user: NumberOrText,
    /// A number of units.
    quantity: u32,
    /// Whether no payment, cancel or expiry can change the status. If not, cancel before a refund.
    is_final as "final": bool,
    /// The units that the user may take.
    free: u64,
    /// The units in holds. In a refusal, also those set aside for other tiers.
    held: u64,
    /// When the first held unit can return. 0 = never.
    earliest_return_ms: u64,
    /// The most units for one user.
    limit: u64,
    /// The units that the user has.
    user_units: u64,
    /// When selling starts.
    opens_ms: u64,
    /// The time until selling starts, if it is scheduled.
    opens_in_ms: u64,
    /// Whether the drop has an opening time.
    scheduled: bool,
    /// When selling has ended.
    closed_ms as "closes_ms": u64,
    /// All units of the product: free, held and sold.
    stock: u64,
    /// Whether the stock has no limit.
    unlimited: bool,
    /// False if the product existed, and so has kept its stock.
    stock_set: bool,
    /// The name of the consumer group.
    group_name as "group": String,
    /// The signed proof of a join.
    place_text as "place": String,
    /// Whether the user has joined after the early list closed.
    late: bool,
    /// The position of a late user.
    position: i64,
    /// The id of the waiting room.
    line_id: u64,
    /// The tier of the place.
    tier: u8,
    /// The ledger time of the join.
    joined_ms: u64,
    /// An admission ticket.
    ticket_text as "ticket": String,
    /// The most units that the ticket can hold.
    units: u32,
    /// The earliest moment that a count can name.
    earliest_ms: u64,
    /// The latest use of the ticket, deadline of the hold, or moment of a count.
    latest_ms: u64,
    /// Why the user waits: `before_draw`, `not_called`, `applicant`, or the obstacle of a wish.
    stage: &'static str,
    /// The rate limit that is reached: `user`, or `sale` for that of the whole drop.
    scope: &'static str,
    /// The failed deliveries of the event.
    attempts: u32,
    /// When to try again, from now.
    retry_after_ms: u32,
    /// What has happened and what to do, for people.
    detail: Cow<'static, str>,
    /// What is wrong with the ticket or the place.
    fault: &'static str,
    /// The field that is invalid.
    field: Cow<'static, str>,
    /// What the waiting room is doing, such as `gathering`, `admitting` or `closed`.
    phase: &'static str,
    /// The places ahead. An estimate while early places remain.
    places_ahead as "ahead": i64,
    /// The lowest likely number of places ahead.
    ahead_min: i64,
    /// The highest likely number of places ahead.
    ahead_max: i64,
    /// The shortest wait for a ticket.
    wait_ms_min: i64,
    /// The estimated wait, if the units last at the recent turnout.
    wait_ms_likely: i64,
    /// The estimated wait, if the units last although all users come.
    wait_ms_max: i64,
    /// The time that a new id should contain.
    server_time_ms: u64,
    /// The value of the invalid field.
    value: u64,
    /// The smallest value that the field allows.
    min: u64,
    /// The largest value that the field allows.
    max: u64,
    /// The sequence of the product's last event.
    last_sequence: u64,
    /// The id of the consumer group that has not acknowledged this event.
    group_id: u32,
    /// The products of the drop that are not retired.
    products: u64,
    /// The number of records in the ledger.
    records: u64,
    /// The most records that the ledger can have.
    records_max: u64,
    /// How long the ledger remembers an outcome.
    retention_ms: u64,
    /// The note of the order, if it is UTF-8.
    note: String,
    /// The note of the order in base64, if it is not UTF-8.
    note_base64: String,
    /// Why a hold was cancelled, or why the answer to a payment is `refund` or `unknown`.
    cause: &'static str,
    /// The held units that the last count has not found.
    shortfall: u64,
    /// The id of the order to which this item, this return or this cart belongs.
    order: String,
    /// The number of this item in its order, from 1.
    item: u16,
    /// The items of the order, with the drawn ones.
    item_count: u16,
    /// Whether other items of the order draw on these units.
    drawn: bool,
    /// The version of the order: 1, or that of its last change.
    version: u16,
    /// The sold units that can still come back.
    returnable: u64,
    /// The units that have come back.
    returned: u64,
    /// In the first answer to a return, the same as `unverified`, and present if it is false.
    folded: bool,
    /// The items for which the cart or the return was refused.
    failed_items: Vec<ItemReport>,
    /// True if the ledger had no record of the returned order, and so could not check its items.
    unverified: bool,
    /// The product that lacks the units or has the limit, if the ordered one draws on it.
    drawn_product: NumberOrText,
    /// The free units before the count.
    free_before: u64,
    /// How many of the units that the count adds may be sold ones that are not shipped yet.
    may_be_sold: u64,
    /// The kind of the key that has caused the refusal, or `user` for a limit that renews.
    key_name as "key_kind": String,
    /// The id of the secret with which the keys of the request were made.
    secret_text as "secret_id": String,
    /// The id of the secret with which the earlier keys were made.
    known_secret_text as "known_secret_id": String,
    /// The buyer keys of the order.
    keys: Vec<String>,
    /// The records, bans and dead letters from which texts were removed.
    erased: u64,
    /// The revision of the cart.
    revision: u64,
    /// The nodes remember ids from this time on.
    remembers_from_ms: u64,
    /// True if space was short, so that an order with this id may have been forgotten early.
    forgotten_early: bool,
    /// True if staff have paused the drop.
    paused: bool,
    /// A sentence for the buyer, such as what staff have said about a pause.
    message: String,
    /// When the limit starts afresh.
    renews_ms: u64,
    /// The holds that the user has left unpaid, if `limit` is about these and not about units.
    unpaid_holds: u64,
    /// The drop that has sold the units.
    drop_name as "drop": String,
    /// The regular start of its time slot, or the start of its trial.
    slot_ms: u64,
    /// Whether staff have only tried the drop.
    trial: bool,
    /// What a payment for this hold must name. In a sold order, what its payment has named.
    reference: String,
    /// The provider's id of the payment.
    payment: String,
    /// Why staff have placed the order past the rules for buyers.
    staff_reason: String,
    /// Until when the cart can grow without a further ticket.
    turn_ends_ms: u64,
    /// The drop whose waiting room can give the ticket that a purchase lacks.
    room: String,
    /// The path of its waiting page at a door. Add `?to=` with the page to come back to.
    wait_path: String,
    /// The items of a purchase that is held, each with its drop.
    items: Vec<CartItemReport>,
    /// The tag that the cart has now. Send the same request again with it.
    tag: u64,
    /// The name of the user's own unpaid cart that is in the way of the limit.
    unpaid_cart: String,
    /// What has become of the payment: `sold`, `returned`, `failed`, or `under_way` if it is slow.
    payment_state: &'static str,
}

impl Report {
    /// An explanation for people.
    pub fn explanation(&self) -> &str {
        self.detail.as_deref().unwrap_or(self.status.description())
    }

    /// Adds the product that has caused the refusal, and on which the ordered one draws.
    #[must_use]
    pub fn with_drawn_product(self, ordered: &NumberOrText, drawn: NumberOrText) -> Self {
        let cause = match self.status {
            ReportStatus::LimitReached => "whose limit for each user this request would exceed",
            _ => "which has too few units for this request",
        };
        self.detail(format!("{ordered} draws on {drawn}, {cause}.")).drawn_product(drawn)
    }

    /// Adds that an order with this id may have been forgotten within its return period. An error
    /// of the Redis port has no fields, so the detail names this one.
    #[must_use]
    pub fn with_forgotten_early(self) -> Self {
        if self.forgotten_early.is_some() {
            return self;
        }
        let detail = match &self.detail {
            Some(detail) => format!("{FORGOTTEN_EARLY}; {detail}"),
            None => format!("{FORGOTTEN_EARLY}. Check your own orders."),
        };
        self.forgotten_early(true).detail(detail)
    }

    /// Sets the round of the drop that has sold the units.
    #[must_use]
    pub fn with_round(self, round: Option<crate::DropRound>) -> Self {
        Self {
            drop_name: round.map(|round| round.drop.to_string()),
            slot_ms: round.map(|round| round.slot_ms).filter(|slot_ms| *slot_ms != 0),
            trial: round.map(|round| round.is_trial),
            ..self
        }
    }

    /// Adds when the outcome was true.
    #[must_use]
    pub fn at(self, at: LedgerPosition) -> Self {
        Self { at: Some(at), ..self }
    }

    /// Adds the id of the request.
    #[must_use]
    pub fn id(self, id: ReservationId) -> Self {
        Self { id: Some(id), ..self }
    }

    /// Adds a pause. It is at most `u32::MAX` milliseconds.
    #[must_use]
    pub fn retry_after(self, pause: Duration) -> Self {
        self.retry_after_ms(u32::try_from(pause.as_millis()).unwrap_or(u32::MAX))
    }

    /// Adds the places ahead, if they are known.
    #[must_use]
    pub fn ahead(self, places: Option<u64>) -> Self {
        Self { places_ahead: places.map(count), ..self }
    }

    pub(crate) fn status(self, refusal: Status) -> Self {
        self.refusal(ReportStatus::of_refusal(refusal))
    }

    /// The status already says how the hold has ended.
    pub(crate) fn outcome(self, _: impl Into<ReportStatus>) -> Self {
        self
    }

    pub(crate) fn obstacle(self, obstacle: WishObstacle) -> Self {
        self.stage(obstacle.name())
    }

    pub(crate) fn group(self, group_id: Option<u32>) -> Self {
        Self { group_id, ..self }
    }

    pub(crate) fn place(self, place: Place) -> Self {
        let claims = place.claims();
        let position = claims.is_late.then(|| count(late_position(claims.number)));
        let report = Self { position, ..self }.place_text(place.to_string()).late(claims.is_late);
        report.line_id(claims.line_id).tier(claims.tier).joined_ms(claims.joined_ms)
    }

    pub(crate) fn ticket(self, ticket: Ticket) -> Self {
        self.ticket_text(ticket.to_string()).latest_ms(ticket.claims().latest_ms)
    }

    pub(crate) fn with_schedule(self, opens_ms: u64) -> Self {
        if opens_ms != NOT_SCHEDULED {
            return self.scheduled(true);
        }
        self.scheduled(false).detail("the drop has no opening time yet")
    }

    /// Without an opening time, there is no time until it.
    #[inline]
    pub(crate) fn without_endless_wait(mut self) -> Self {
        if self.scheduled == Some(false) {
            self.opens_in_ms = None;
        }
        self
    }

    pub(crate) fn with_advice_for(self, fault: TicketFault) -> Self {
        match fault {
            TicketFault::NotAdmitted => {
                self.detail("the ticket was used, or the room has withdrawn it: join again")
            }
            TicketFault::WrongReservation => self.detail(
                "the single-use ticket belongs to another order: get a new ticket for this one",
            ),
            TicketFault::TooManyUnits => {
                self.detail("the ticket allows fewer units: hold at most the units of its claim")
            }
            _ => self,
        }
    }
}

impl Report {
    /// Adds the kind of the key that has caused a refusal, if one has.
    #[inline]
    #[must_use]
    pub fn key_kind(self, kind: Option<KeyKind>) -> Self {
        match kind {
            Some(kind) => self.key_name(kind.as_str()),
            None => self,
        }
    }

    pub(crate) fn secret_id(self, id: u32) -> Self {
        self.secret_text(format!("{id:08x}"))
    }

    pub(crate) fn known_secret_id(self, id: u32) -> Self {
        self.known_secret_text(format!("{id:08x}"))
    }
}
