//! The requests that reserve units or change the stock. Each has an id, so it can be sent
//! repeatedly without being executed twice.
//!
//! The caller must say whether an id is new, which means that it was never sent before. The server
//! may refuse a request with a new id without writing a log entry. Requests with other ids are
//! decided in the log.

mod cart;
mod checkout;
mod named;
mod replacement;
mod stock;

use std::time::Duration;

use sluice_protocol::cart::CartStamp;
use sluice_protocol::hold::ReserveForItem;
use sluice_protocol::limits::ATTEMPT_UNMARKED;
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::request::{ReservationIdItem, ReserveItem};
use sluice_protocol::text::BuyerKey;
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::{Ticket, TicketReserveItem};
use sluice_protocol::{
    ProductId, ProductKey, ReservationId, ReservationKey, TextError, UserId, UserKey,
};

pub use self::cart::Cart;
pub(crate) use self::cart::{CartCall, check_cart_name};
pub(crate) use self::checkout::check_payment_id;
pub use self::checkout::{Basket, Return};
pub use self::named::NamedReserve;
pub use self::replacement::Replacement;
pub use self::stock::{Count, ProductPut, StockChange, StockTarget};
pub(crate) use self::stock::{StockChangeKind, StockChangeRequest};
use crate::call::CallRequest;
use crate::error::Error;
use crate::ids::new_reservation_id;
use crate::retry_policy::{Attempts, Idempotency};

/// A request to reserve units of a product for a user. Pass it to
/// [`Client::reserve_with`](crate::Client::reserve_with). A [`NamedReserve`] can also have texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "a reservation request does nothing until a client sends it"]
pub struct Reserve {
    id: ReservationId,
    id_origin: IdOrigin,
    product: ProductId,
    user: UserId,
    quantity: u32,
    ticket: Option<Ticket>,
    hold_ms: Option<u32>,
}

/// Where the id of a request comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IdOrigin {
    /// [`Reserve::new`] has generated it.
    Generated,
    /// The caller has set it, and says that it was never sent before.
    New,
    /// The caller has set it, and may have sent it before.
    Reused,
    /// The caller passes on the request of another program, which may have sent it before.
    Unmarked,
    /// A single-use ticket names it. The user may have copied or forged the ticket, so the id does
    /// not count as new. But it starts with attempt 0. Otherwise each forged ticket would cost a
    /// log entry, and each refusal would be stored and make the ticket useless.
    Ticket,
}

impl Reserve {
    /// Creates a request with a new id.
    pub fn new(product: impl Into<ProductId>, user: impl Into<UserId>, quantity: u32) -> Self {
        Self {
            id: new_reservation_id(),
            id_origin: IdOrigin::Generated,
            product: product.into(),
            user: user.into(),
            quantity,
            ticket: None,
            hold_ms: None,
        }
    }

    /// Presents a ticket. [`TicketIssuer`](crate::TicketIssuer) creates tickets.
    ///
    /// The request gets the id of a single-use ticket, unless you set the id yourself. You can
    /// present such a ticket any number of times, and it reserves at most once. A refusal does not
    /// say what another call with the same ticket gets, now or later. If you need an outcome that
    /// never changes, also pass the id of the ticket to [`Reserve::with_id`]. Even then, the
    /// ticket can still reserve after [`NotOpen`](crate::ReserveOutcome::NotOpen).
    pub fn with_ticket(mut self, ticket: Ticket) -> Self {
        if let (Some(id), IdOrigin::Generated | IdOrigin::Ticket) =
            (ticket.claims().reservation, self.id_origin)
        {
            self.id = id;
            self.id_origin = IdOrigin::Ticket;
        }
        self.ticket = Some(ticket);
        self
    }

    /// Holds the units for this time, instead of the hold time of the product. It may be as long as
    /// [`Product::hold_age_ms_max`](crate::Product::hold_age_ms_max). A repeated request keeps the
    /// first deadline. All nodes must know version 2 of the protocol.
    pub fn hold_for(mut self, time: impl Into<Option<Duration>>) -> Self {
        self.hold_ms = time.into().map(milliseconds);
        self
    }

    /// Sets an id that this process or another one may have sent before. Use it for an id that your
    /// database stores with the order. The outcome does not change if the id is sent again.
    pub fn with_id(mut self, id: ReservationId) -> Self {
        self.id = id;
        self.id_origin = IdOrigin::Reused;
        self
    }

    /// Sets an id that was never sent before. The server needs less work to refuse such a request
    /// than one with [`Reserve::with_id`]. If the id *was* sent before, the earlier request and
    /// this one could get different refusals.
    pub fn with_new_id(mut self, id: ReservationId) -> Self {
        self.id = id;
        self.id_origin = IdOrigin::New;
        self
    }

    /// Creates a request that you pass on for a program which may repeat its requests without
    /// saying so, such as an HTTP client. A refusal costs no log entry, and the leader makes sure
    /// that no other copy of the request takes units. `docs/internals/protocol.md` states the
    /// limits of this under "Unmarked requests".
    ///
    /// The client never resolves such an id, because the other program may still repeat the
    /// request. If the outcome is unknown at the deadline, the error is
    /// [`Error::Unresolved`](crate::Error::Unresolved).
    pub fn unmarked(id: ReservationId, product: ProductId, user: UserId, quantity: u32) -> Self {
        Self {
            id,
            id_origin: IdOrigin::Unmarked,
            product,
            user,
            quantity,
            ticket: None,
            hold_ms: None,
        }
    }

    /// Returns the id of the reservation.
    pub fn reservation_id(&self) -> ReservationId {
        self.id
    }

    /// Returns the product.
    pub fn product(&self) -> ProductId {
        self.product
    }

    /// Returns the user who gets the units.
    pub fn user(&self) -> UserId {
        self.user
    }

    /// Returns the number of units.
    pub fn quantity(&self) -> u32 {
        self.quantity
    }
}

/// Rounds up, so that only zero becomes zero. The server refuses `u32::MAX`.
fn milliseconds(time: Duration) -> u32 {
    u32::try_from(time.as_nanos().div_ceil(1_000_000)).unwrap_or(u32::MAX)
}

/// Converts the error in the text of this field.
fn invalid_text(setting: &'static str) -> impl Fn(TextError) -> Error {
    move |error| {
        let name = "1 to 128 bytes of UTF-8, without NUL";
        let (got, allowed) = match error {
            TextError::NoteTooLong(len) => (format!("{len} bytes"), "at most 256 bytes"),
            TextError::TooLong(len) => (format!("{len} bytes"), name),
            TextError::Empty => ("an empty text".into(), name),
            _ => ("a text with NUL".into(), name),
        };
        Error::InvalidSetting { setting, got, allowed }
    }
}

pub(crate) fn check_keys(keys: &[BuyerKey]) -> Result<(), Error> {
    if BuyerKey::are_of_one_order(keys) {
        return Ok(());
    }
    let kinds: Vec<_> = keys.iter().map(|key| key.kind.as_str()).collect();
    let allowed = "at most 4 keys, and one of each kind";
    Err(Error::InvalidSetting { setting: "keys", got: kinds.join(", "), allowed })
}

pub(crate) fn product_texts(key: &ProductKey) -> Result<TextFields<'_>, Error> {
    Ok(TextFields {
        product: key.checked_bytes().map_err(invalid_text("product"))?,
        ..TextFields::NONE
    })
}

pub(crate) fn user_texts(key: &UserKey) -> Result<TextFields<'_>, Error> {
    Ok(TextFields { user: key.checked_bytes().map_err(invalid_text("user"))?, ..TextFields::NONE })
}

pub(crate) fn id_texts(key: &ReservationKey) -> Result<TextFields<'_>, Error> {
    Ok(TextFields { id: key.checked_bytes().map_err(invalid_text("id"))?, ..TextFields::NONE })
}

/// A request with an id. The client can send it again, and resolve the id if a reply is lost.
pub(crate) trait IdempotentRequest {
    fn id(&self) -> ReservationId;

    fn id_origin(&self) -> IdOrigin;

    /// The texts of its item. The caller has checked them.
    #[inline]
    fn texts(&self) -> TextFields<'_> {
        TextFields::NONE
    }

    /// Returns whether the request changes a hold. A resolve of its id would describe the hold, and
    /// neither reveal nor block the change.
    fn is_change(&self) -> bool {
        false
    }

    /// Returns whether the id was never sent before this call.
    fn has_new_id(&self) -> bool {
        matches!(self.id_origin(), IdOrigin::Generated | IdOrigin::New) && !self.is_change()
    }

    /// Returns whether the client resolves the id if the outcome is unknown.
    fn may_resolve(&self) -> bool {
        self.id_origin() != IdOrigin::Unmarked && !self.is_change()
    }

    /// Returns whether a program that has this request passed on can reach its goal with older
    /// requests. It must then learn at once that a node lacks this one.
    fn has_fallback(&self) -> bool {
        false
    }

    /// The stamp of the request, if it is the hold of a purchase.
    fn purchase_stamp(&self) -> Option<CartStamp> {
        None
    }

    /// Returns the record of attempts before the first one.
    fn new_attempts(&self) -> Attempts {
        let idempotency =
            if self.may_resolve() { Idempotency::ById } else { Idempotency::Inherent };
        let mut attempts = match self.id_origin() {
            IdOrigin::Unmarked => {
                let mut attempts = Attempts::new(idempotency, ATTEMPT_UNMARKED);
                attempts.has_fallback = self.has_fallback();
                attempts
            }
            origin => Attempts::new(idempotency, u8::from(origin == IdOrigin::Reused)),
        };
        let stamp = self.purchase_stamp();
        attempts.ends_when_full = stamp.is_some();
        attempts.is_numbered = stamp.is_some_and(cart::has_attempt);
        attempts
    }

    /// Passes the item for one attempt to `visit`.
    fn with_item<T>(&self, attempt: u8, visit: impl FnOnce(RequestItems<'_>) -> T) -> T;

    fn operation(&self) -> Operation {
        self.with_item(0, |item| item.operation())
    }

    fn to_request(&self, attempt: u8) -> CallRequest {
        self.with_item(attempt, |item| CallRequest::new(item, self.texts()))
    }

    fn to_resolve(&self) -> CallRequest {
        let texts = TextFields { id: self.texts().id, ..TextFields::NONE };
        CallRequest::new(RequestItems::Resolve(&[ReservationIdItem::new(self.id())]), texts)
    }
}

impl<R: IdempotentRequest> IdempotentRequest for &R {
    fn id(&self) -> ReservationId {
        (**self).id()
    }

    fn id_origin(&self) -> IdOrigin {
        (**self).id_origin()
    }

    fn texts(&self) -> TextFields<'_> {
        (**self).texts()
    }

    fn with_item<T>(&self, attempt: u8, visit: impl FnOnce(RequestItems<'_>) -> T) -> T {
        (**self).with_item(attempt, visit)
    }
}

impl IdempotentRequest for Reserve {
    fn id(&self) -> ReservationId {
        self.id
    }

    fn id_origin(&self) -> IdOrigin {
        self.id_origin
    }

    fn with_item<T>(&self, attempt: u8, visit: impl FnOnce(RequestItems<'_>) -> T) -> T {
        let mut reserve = ReserveItem::new(self.id, self.product, self.user, self.quantity);
        reserve.attempt = attempt;
        match (self.hold_ms, self.ticket) {
            (Some(hold_ms), ticket) => {
                visit(RequestItems::ReserveFor(&[ReserveForItem::new(reserve, hold_ms, ticket)]))
            }
            (None, Some(ticket)) => {
                visit(RequestItems::ReserveWithTicket(&[TicketReserveItem { reserve, ticket }]))
            }
            (None, None) => visit(RequestItems::Reserve(&[reserve])),
        }
    }
}
