//! A request to reserve units that can have texts and a note.

use std::time::Duration;

use sluice_protocol::limits::NOTE_MAX;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{ProductKey, ReservationId, ReservationKey, TextError, TraceParent, UserKey};

use super::{IdOrigin, IdempotentRequest, Reserve, check_keys, invalid_text};
use crate::BuyerKey;
use crate::error::Error;

/// A [`Reserve`] in a shop's own words. Its product, its user and its id can be texts, and it can
/// have a note. Pass it to [`Client::reserve_order`](crate::Client::reserve_order).
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "an order does nothing until a client sends it"]
pub struct NamedReserve {
    reserve: Reserve,
    product: ProductKey,
    user: UserKey,
    id: Option<ReservationKey>,
    note: Vec<u8>,
    keys: Vec<BuyerKey>,
    trace: Option<TraceParent>,
}

impl NamedReserve {
    /// Creates a request with a new id.
    pub fn new(product: impl Into<ProductKey>, user: impl Into<UserKey>, quantity: u32) -> Self {
        let product = product.into();
        let user = user.into();
        let reserve = Reserve::new(product.id(), user.id(), quantity);
        Self { reserve, product, user, id: None, note: Vec::new(), keys: Vec::new(), trace: None }
    }

    /// Like [`Reserve::unmarked`].
    pub fn unmarked(id: ReservationKey, product: ProductKey, user: UserKey, quantity: u32) -> Self {
        let reserve = Reserve::unmarked(id.id(), product.id(), user.id(), quantity);
        Self {
            reserve,
            product,
            user,
            id: Some(id),
            note: Vec::new(),
            keys: Vec::new(),
            trace: None,
        }
    }

    /// Like [`Reserve::with_id`]. A text has no time, so it makes retries safe only while the
    /// servers remember its outcome. After a refusal or an expiry, try again with another text.
    pub fn with_id(self, id: impl Into<ReservationKey>) -> Self {
        let id = id.into();
        Self { reserve: self.reserve.with_id(id.id()), id: Some(id), ..self }
    }

    /// Like [`Reserve::with_new_id`].
    pub fn with_new_id(self, id: impl Into<ReservationKey>) -> Self {
        let id = id.into();
        Self { reserve: self.reserve.with_new_id(id.id()), id: Some(id), ..self }
    }

    /// Adds up to 256 bytes that each event of the reservation has. A repeat keeps the first note.
    pub fn with_note(self, note: impl Into<Vec<u8>>) -> Self {
        Self { note: note.into(), ..self }
    }

    /// Adds buyer keys, such as the hash of an address. Its sale can limit the units of each. A
    /// repeat keeps the first keys.
    pub fn with_keys(self, keys: impl IntoIterator<Item = BuyerKey>) -> Self {
        Self { keys: keys.into_iter().collect(), ..self }
    }

    /// Like [`Client::traced`](crate::Client::traced), for one order in a batch of many buyers.
    pub fn traced(self, trace: impl Into<Option<TraceParent>>) -> Self {
        Self { trace: trace.into(), ..self }
    }

    /// Like [`Reserve::with_ticket`].
    pub fn with_ticket(self, ticket: Ticket) -> Self {
        Self { reserve: self.reserve.with_ticket(ticket), ..self }
    }

    /// Like [`Reserve::hold_for`].
    pub fn hold_for(self, time: impl Into<Option<Duration>>) -> Self {
        Self { reserve: self.reserve.hold_for(time), ..self }
    }

    /// Returns the id of the reservation.
    pub fn key(&self) -> ReservationKey {
        self.id.clone().unwrap_or_else(|| self.reserve.id.into())
    }

    /// Returns the id under which the ledger stores the reservation.
    pub fn reservation_id(&self) -> ReservationId {
        self.reserve.id
    }

    /// Returns the product.
    pub fn product(&self) -> &ProductKey {
        &self.product
    }

    /// Returns the user who gets the units.
    pub fn user(&self) -> &UserKey {
        &self.user
    }

    /// Returns the buyer keys.
    pub fn keys(&self) -> &[BuyerKey] {
        &self.keys
    }

    pub(crate) fn check(&self) -> Result<(), Error> {
        self.product.checked_bytes().map_err(invalid_text("product"))?;
        self.user.checked_bytes().map_err(invalid_text("user"))?;
        self.id
            .as_ref()
            .map(ReservationKey::checked_bytes)
            .transpose()
            .map_err(invalid_text("id"))?;
        check_keys(&self.keys)?;
        match self.note.len() {
            ..=NOTE_MAX => Ok(()),
            len => Err(invalid_text("note")(TextError::NoteTooLong(len))),
        }
    }

    /// The same request for a server without texts, if its only texts are padded numbers.
    pub(crate) fn as_before_texts(&self) -> Option<Reserve> {
        let texts = self.texts();
        let mut reserve = self.reserve;
        if !texts.product.is_empty() {
            reserve.product = ProductKey::padded_number(texts.product)?;
        }
        if !texts.user.is_empty() {
            reserve.user = UserKey::padded_number(texts.user)?;
        }
        (texts.id.is_empty() && texts.note.is_empty() && texts.keys.is_empty()).then_some(reserve)
    }
}

impl From<Reserve> for NamedReserve {
    fn from(reserve: Reserve) -> Self {
        let product = reserve.product.into();
        let user = reserve.user.into();
        Self { reserve, product, user, id: None, note: Vec::new(), keys: Vec::new(), trace: None }
    }
}

impl IdempotentRequest for NamedReserve {
    fn id(&self) -> ReservationId {
        self.reserve.id
    }

    fn id_origin(&self) -> IdOrigin {
        self.reserve.id_origin
    }

    #[inline]
    fn texts(&self) -> TextFields<'_> {
        let id = self.id.as_ref().and_then(ReservationKey::text);
        let [product, user, id] =
            [self.product.text(), self.user.text(), id].map(|text| text.unwrap_or("").as_bytes());
        let trace = self.trace.as_ref();
        TextFields {
            round: &[],
            payment: &[],
            product,
            user,
            id,
            note: &self.note,
            order: &[],
            keys: &self.keys,
            trace,
        }
    }

    fn with_item<T>(&self, attempt: u8, visit: impl FnOnce(RequestItems<'_>) -> T) -> T {
        self.reserve.with_item(attempt, visit)
    }
}
