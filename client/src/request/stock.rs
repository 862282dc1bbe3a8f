//! The requests that create a product, or change its terms or its stock.

use std::time::Duration;

use sluice_protocol::hold::HoldAgePutItem;
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::{PutProductItem, StockChangeItem, TermsChange};
use sluice_protocol::stock::{CountItem, SetStockItem};
use sluice_protocol::text::TextFields;
use sluice_protocol::{
    Answer, Name, ProductId, ProductKey, ReservationId, ReservationKey, TextError,
};

use super::{IdempotentRequest, invalid_text, milliseconds};
use crate::call::CallRequest;
use crate::error::Error;
use crate::ids::new_reservation_id;

/// The text of a key in a request that is `Copy`.
type StoredText = Result<Option<Name>, TextError>;

fn bytes_of(text: &StoredText) -> &[u8] {
    text.as_ref().ok().and_then(Option::as_ref).map_or(&[], |name| name.as_str().as_bytes())
}

/// A request to add units to the stock, or to remove free ones. Pass it to
/// [`Client::restock_with`](crate::Client::restock_with) to add units, or to
/// [`Client::write_off_with`](crate::Client::write_off_with) to remove them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "a stock change does nothing until a client sends it"]
pub struct StockChange {
    id: ReservationId,
    has_new_id: bool,
    id_text: StoredText,
    product: ProductId,
    name: StoredText,
    quantity: u32,
}

impl StockChange {
    /// Creates a request with a new id.
    pub fn new(product: impl Into<ProductKey>, quantity: u32) -> Self {
        let product = product.into();
        Self {
            id: new_reservation_id(),
            has_new_id: true,
            id_text: Ok(None),
            product: product.id(),
            name: product.checked_bytes().map(Name::from_bytes),
            quantity,
        }
    }

    /// Like [`Self::with_id`], for an id that can be a text, such as that of a delivery note.
    pub fn with_key(self, id: impl Into<ReservationKey>) -> Self {
        let id = id.into();
        Self { id_text: id.checked_bytes().map(Name::from_bytes), ..self.with_id(id.id()) }
    }

    /// Sets an id that may have been sent before. A repeat changes nothing.
    pub fn with_id(mut self, id: ReservationId) -> Self {
        self.id = id;
        self.has_new_id = false;
        self.id_text = Ok(None);
        self
    }

    /// Sets an id that was never sent before. The servers cannot have forgotten an outcome of it,
    /// so the call never fails with [`Error::MaybeForgotten`].
    pub fn with_new_id(mut self, id: ReservationId) -> Self {
        self.id = id;
        self.has_new_id = true;
        self.id_text = Ok(None);
        self
    }

    /// Returns the product whose stock changes. 0 if the request has its name.
    pub fn product(&self) -> ProductId {
        self.product
    }

    /// Returns how many units are added or removed.
    pub fn quantity(&self) -> u32 {
        self.quantity
    }
}

/// A request to give a product a stock: its free, held and sold units together. Pass it to
/// [`Client::set_stock`](crate::Client::set_stock).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "a target does nothing until a client sends it"]
pub struct StockTarget {
    change: StockChange,
    stock: u64,
}

impl StockTarget {
    /// Creates a request with a new id.
    pub fn new(product: impl Into<ProductKey>, stock: u64) -> Self {
        Self { change: StockChange::new(product, 0), stock }
    }

    /// Sets an id that may have been sent before.
    pub fn with_id(self, id: impl Into<ReservationKey>) -> Self {
        Self { change: self.change.with_key(id), ..self }
    }
}

/// A request to set the unsold units of a product. Pass it to
/// [`Client::set_count`](crate::Client::set_count).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "a count does nothing until a client sends it"]
pub struct Count {
    change: StockChange,
    taken_ms: u64,
    unshipped: u32,
}

impl Count {
    /// Creates a count that is taken now, with a new id.
    pub fn new(product: impl Into<ProductKey>, units: u32) -> Self {
        Self { change: StockChange::new(product, units), taken_ms: 0, unshipped: 0 }
    }

    /// Sets an id that may have been sent before.
    pub fn with_id(self, id: impl Into<ReservationKey>) -> Self {
        Self { change: self.change.with_key(id), ..self }
    }

    /// Names the moment at which the units were counted, in ledger milliseconds since 1970. Sales,
    /// restocks and write-offs since then still apply. `None` means now.
    pub fn taken_at(self, time_ms: impl Into<Option<u64>>) -> Self {
        Self { taken_ms: time_ms.into().unwrap_or(0), ..self }
    }

    /// Says how many of the counted units were sold, but not shipped, at the moment of the count.
    /// They do not become free.
    pub fn unshipped(self, units: u32) -> Self {
        Self { unshipped: units, ..self }
    }

    /// Returns the id of the count.
    pub fn count_id(&self) -> ReservationId {
        self.change.id
    }

    /// The item that previews the count of the product with this number.
    pub(crate) fn to_preview(self, product: ProductId) -> Result<CountItem, Error> {
        if self.change.quantity > QUANTITY_MAX {
            let got = self.change.quantity.to_string();
            let allowed = "0 to 1000000000";
            return Err(Error::InvalidSetting { setting: "units", got, allowed });
        }
        Ok(CountItem::preview(product, self.change.quantity - self.unshipped, self.taken_ms))
    }
}

/// A request to create a product, or to change a part of its terms. All changes take effect in a
/// single log entry, and the other terms stay unchanged. If the product is created, the other terms
/// are those of [`sluice_protocol::request::ProductTerms::default`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "a put does nothing until a client sends it"]
pub struct ProductPut {
    product: ProductId,
    name: StoredText,
    reuses_name: bool,
    stock: Option<u64>,
    unlimited: bool,
    terms: TermsChange,
    late_confirms: Option<bool>,
    hold_age_ms_max: Option<u32>,
}

impl ProductPut {
    /// Creates a request for a product with this initial stock. If the product exists, its stock
    /// does not change.
    pub fn new(product: impl Into<ProductKey>, stock: u64) -> Self {
        let product = product.into();
        Self {
            product: product.id(),
            name: product.checked_bytes().map(Name::from_bytes),
            reuses_name: false,
            stock: Some(stock),
            unlimited: false,
            terms: TermsChange::default(),
            late_confirms: None,
            hold_age_ms_max: None,
        }
    }

    /// Creates a request for a product with unlimited stock.
    pub fn unlimited(product: impl Into<ProductKey>) -> Self {
        Self { unlimited: true, ..Self::new(product, 0) }
    }

    /// Creates a request that only changes terms. If the product does not exist, it is not created.
    pub fn existing(product: impl Into<ProductKey>) -> Self {
        Self { stock: None, ..Self::new(product, 0) }
    }

    /// Sets the terms to change.
    pub fn terms(mut self, terms: TermsChange) -> Self {
        self.terms = terms;
        self
    }

    /// Allows or forbids late confirms of the holds that start from now on. A new product allows
    /// them. With `None`, the setting does not change.
    pub fn late_confirms(mut self, are_allowed: impl Into<Option<bool>>) -> Self {
        self.late_confirms = are_allowed.into();
        self
    }

    /// Sets the longest time from the start of a hold to its deadline, which no extension can
    /// exceed. Zero means twice the hold time, as a new product has. With `None`, the setting does
    /// not change.
    pub fn hold_age_max(mut self, age: impl Into<Option<Duration>>) -> Self {
        self.hold_age_ms_max = age.into().map(milliseconds);
        self
    }

    /// Creates a new product if the name belongs to a retired one, or finds an old number by its
    /// leading zeros. Without this, the put concerns that product.
    pub fn reusing_name(self) -> Self {
        Self { reuses_name: true, ..self }
    }

    pub(crate) fn to_request(self) -> Result<CallRequest, Error> {
        self.name.map_err(invalid_text("product"))?;
        let texts = TextFields { product: bytes_of(&self.name), ..TextFields::NONE };
        let with_age = [HoldAgePutItem::new(self.item(), self.hold_age_ms_max.unwrap_or(0))];
        Ok(match (self.reuses_name, self.hold_age_ms_max) {
            (true, _) => CallRequest::new(RequestItems::ReuseName(&with_age), texts),
            (_, Some(_)) => CallRequest::new(RequestItems::PutProductWithHoldAge(&with_age), texts),
            (_, None) => CallRequest::new(RequestItems::PutProduct(&[self.item()]), texts),
        })
    }

    /// Encodes the request, without its maximum age of a hold.
    pub(crate) fn item(&self) -> PutProductItem {
        let item = PutProductItem::change(self.product, self.stock, self.unlimited, self.terms);
        self.late_confirms.map_or(item, |are_allowed| item.with_late_confirms(are_allowed))
    }
}

/// What a [`StockChange`] does. A count has its moment, and a target its stock.
#[derive(Clone, Copy)]
pub(crate) enum StockChangeKind {
    Restock,
    WriteOff,
    Count(u64),
    Target(u64),
}

pub(crate) struct StockChangeRequest {
    change: StockChange,
    kind: StockChangeKind,
    /// The part of the quantity that is sold. Only a count has one.
    unshipped: u32,
    /// The answer that no product has its name. Then the request is not sent.
    pub(crate) unknown: Option<Answer>,
}

impl From<Count> for StockChangeRequest {
    fn from(count: Count) -> Self {
        let request = Self::new(count.change, StockChangeKind::Count(count.taken_ms));
        Self { unshipped: count.unshipped, ..request }
    }
}

impl From<StockTarget> for StockChangeRequest {
    fn from(target: StockTarget) -> Self {
        Self::new(target.change, StockChangeKind::Target(target.stock))
    }
}

impl StockChangeRequest {
    pub(crate) fn new(change: StockChange, kind: StockChangeKind) -> Self {
        Self { change, kind, unshipped: 0, unknown: None }
    }

    pub(crate) fn check(&self) -> Result<(), Error> {
        if self.unshipped > self.change.quantity {
            let got = self.unshipped.to_string();
            let allowed = "at most the counted units";
            return Err(Error::InvalidSetting { setting: "unshipped", got, allowed });
        }
        self.change.name.map_err(invalid_text("product"))?;
        self.change.id_text.map(drop).map_err(invalid_text("id"))
    }

    /// The number of the product. 0 until that of a name is set.
    pub(crate) fn product(&self) -> ProductId {
        self.change.product
    }

    /// The name whose number must be looked up first.
    pub(crate) fn name(&self) -> Option<ProductKey> {
        Some(self.change.name.ok()??.as_str().into())
    }

    pub(crate) fn set_number(&mut self, number: Result<ProductId, Answer>) {
        self.change.product = number.unwrap_or_default();
        self.unknown = number.err();
    }
}

impl IdempotentRequest for StockChangeRequest {
    fn id(&self) -> ReservationId {
        self.change.id
    }

    fn has_new_id(&self) -> bool {
        self.change.has_new_id
    }

    fn texts(&self) -> TextFields<'_> {
        TextFields { id: bytes_of(&self.change.id_text), ..TextFields::NONE }
    }

    fn with_item<T>(&self, attempt: u8, visit: impl FnOnce(RequestItems<'_>) -> T) -> T {
        let StockChange { id, product, quantity, .. } = self.change;
        let mut item = StockChangeItem::new(id, product, quantity);
        item.attempt = attempt;
        match self.kind {
            StockChangeKind::Restock => visit(RequestItems::Restock(&[item])),
            StockChangeKind::WriteOff => visit(RequestItems::WriteOff(&[item])),
            StockChangeKind::Target(stock) => {
                visit(RequestItems::SetStock(&[SetStockItem::new(id, product, stock)]))
            }
            StockChangeKind::Count(taken_ms) => {
                let unsold = quantity - self.unshipped;
                visit(RequestItems::SetCount(&[CountItem::new(id, product, unsold, taken_ms)]))
            }
        }
    }
}
