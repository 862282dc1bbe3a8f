//! Returns, and what they share with other requests whose items travel in one frame.

use sluice_protocol::basket::{OrderLink, ReturnItem};
use sluice_protocol::limits::BASKET_LINES_MAX;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::payment::{
    FAILED_PAYMENT_PREFIX, PurchaseReturnItem, Reference, is_payment_id,
};
use sluice_protocol::text::TextFields;
use sluice_protocol::{ProductId, ProductKey, ReservationId, ReservationKey, UserKey};

use super::{IdempotentRequest, id_texts, invalid_text, product_texts, user_texts};
use crate::call::CallRequest;
use crate::error::Error;
use crate::ids::new_reservation_id;

macro_rules! item_list_methods {
    () => {
        /// Adds an item. It includes the units on which its product draws. Items of one product
        /// count together.
        pub fn item(self, product: impl Into<ProductKey>, quantity: u32) -> Self {
            self.items([(product, quantity)])
        }

        /// Adds items: products with their quantities.
        pub fn items(
            mut self,
            items: impl IntoIterator<Item = (impl Into<ProductKey>, u32)>,
        ) -> Self {
            self.items
                .extend(items.into_iter().map(|(product, quantity)| (product.into(), quantity)));
            self
        }

        /// Sets the id of the request, which may have been sent before. A repeat changes nothing.
        pub fn with_id(self, id: impl Into<ReservationKey>) -> Self {
            Self { id: id.into(), has_new_id: false, ..self }
        }
    };
}

pub(super) use item_list_methods;

/// A request to take sold units of an order back. Pass it to
/// [`Client::return_units`](crate::Client::return_units).
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "a return does nothing until a client sends it"]
pub struct Return {
    id: ReservationKey,
    has_new_id: bool,
    order: ReservationKey,
    reference: Option<Reference>,
    /// The payment that must have bought the units, and whether it has failed since.
    payment: Option<String>,
    has_failed: bool,
    user: Option<UserKey>,
    pub(crate) items: Vec<(ProductKey, u32)>,
    writes_off: bool,
    keeps_limit: bool,
}

impl Return {
    /// Creates a return with a new id. Without items, it takes back all units that are left.
    pub fn new(order: impl Into<ReservationKey>) -> Self {
        Self {
            id: new_reservation_id().into(),
            has_new_id: true,
            order: order.into(),
            reference: None,
            payment: None,
            has_failed: false,
            user: None,
            items: Vec::new(),
            writes_off: false,
            keeps_limit: false,
        }
    }

    /// Creates the return of the order that this reference has bought. Its id is `return:` and the
    /// reference, so a return with items needs [another](Self::with_id).
    #[doc(hidden)]
    pub fn of_purchase(reference: Reference) -> Self {
        let whole = Self::new(reference.cart()).with_id(format!("return:{reference}"));
        Self { reference: Some(reference), ..whole }
    }

    /// Lets the return of a purchase change nothing unless this payment has bought it.
    #[doc(hidden)]
    pub fn for_payment(self, payment: Option<&str>) -> Self {
        Self { payment: payment.map(str::to_owned), ..self }
    }

    /// Says that this payment of the purchase has failed after its sale. Call it last, because it
    /// sets the id by which events and pages know the cause.
    #[doc(hidden)]
    pub fn for_failed_payment(self, payment: Option<&str>) -> Self {
        let Some((payment, reference)) = payment.zip(self.reference) else { return self };
        // A sealed product refuses the first id for good.
        let variant = if self.writes_off { ":write-off" } else { "" };
        Self { payment: Some(payment.to_owned()), has_failed: true, ..self }
            .with_id(format!("{FAILED_PAYMENT_PREFIX}{reference}{variant}"))
    }

    item_list_methods!();

    /// Names the buyer. A return after the return period needs this, and the items.
    pub fn user(self, user: impl Into<UserKey>) -> Self {
        Self { user: Some(user.into()), ..self }
    }

    /// Removes the units from the stock, instead of selling them again.
    pub fn write_off(self, writes_off: bool) -> Self {
        Self { writes_off, ..self }
    }

    /// Lets the units still count towards the limits of their buyer.
    pub fn keep_limit(self, keeps_limit: bool) -> Self {
        Self { keeps_limit, ..self }
    }

    /// Returns the id of the return.
    pub fn key(&self) -> ReservationKey {
        self.id.clone()
    }

    pub(crate) fn check(&self) -> Result<(), Error> {
        id_texts(&self.id)?;
        self.order.checked_bytes().map_err(invalid_text("order"))?;
        self.user.as_ref().map(user_texts).transpose()?;
        self.payment.as_deref().map(check_payment_id).transpose()?;
        match &self.items[..] {
            [] => Ok(()),
            // In the frame, this could mean all units.
            [(product, 0)] if product.id() == ProductId(0) => {
                let setting = "quantity";
                let got = "0".to_owned();
                Err(Error::InvalidSetting { setting, got, allowed: "at least 1" })
            }
            items => check_items(items),
        }
    }
}

impl IdempotentRequest for Return {
    fn id(&self) -> ReservationId {
        self.id.id()
    }

    fn has_new_id(&self) -> bool {
        self.has_new_id
    }

    fn texts(&self) -> TextFields<'_> {
        let user = bytes_of(self.user.as_ref().and_then(UserKey::text));
        let note = bytes_of(self.payment.as_deref());
        TextFields { user, id: bytes_of(self.id.text()), note, ..TextFields::NONE }
    }

    fn with_item<T>(&self, _: u8, visit: impl FnOnce(RequestItems<'_>) -> T) -> T {
        let whole =
            ReturnItem::new(self.id(), self.order.id(), self.user.as_ref().map(UserKey::id))
                .with_terms(self.writes_off, self.keeps_limit);
        let count = self.items.len() as u8;
        let items = self.items.iter().map(|(key, units)| whole.with_line(key.id(), *units, count));
        let lines = items.chain(self.items.is_empty().then_some(whole));
        let Some(reference) = self.reference else {
            return visit(RequestItems::Return(&lines.collect::<Vec<_>>()));
        };
        let names_payment = self.payment.is_some() && !self.has_failed;
        let item = |line| PurchaseReturnItem::new(line, reference).naming_payment(names_payment);
        let items: Vec<_> = lines.map(item).collect();
        visit(RequestItems::ReturnPurchase(&items))
    }

    fn to_request(&self, attempt: u8) -> CallRequest {
        let order = order_text(&self.order);
        let first = TextFields { order: &order, ..self.texts() };
        self.with_item(attempt, |run| request_of(run, first, &self.items))
    }
}

pub(crate) fn check_payment_id(payment: &str) -> Result<(), Error> {
    if is_payment_id(payment.as_bytes()) {
        return Ok(());
    }
    let got = format!("an id of {} bytes", payment.len());
    let allowed = "1 to 200 bytes of UTF-8, without NUL";
    Err(Error::InvalidSetting { setting: "payment", got, allowed })
}

/// The text with which a request names its order. Empty if the id is a UUID.
pub(super) fn order_text(order: &ReservationKey) -> Vec<u8> {
    let mut text = Vec::new();
    if let Some(name) = order.text() {
        OrderLink::new(order.id(), 0, 0, 0, false).write(name.as_bytes(), &mut text);
    }
    text
}

/// A run with a wrong number of items would also spoil the other calls in its frame.
pub(super) fn check_items(items: &[(ProductKey, u32)]) -> Result<(), Error> {
    if !(1..=BASKET_LINES_MAX).contains(&items.len()) {
        let got = items.len().to_string();
        return Err(Error::InvalidSetting { setting: "items", got, allowed: "1 to 100 items" });
    }
    items.iter().try_for_each(|(product, _)| product_texts(product).map(drop))
}

pub(super) fn bytes_of(text: Option<&str>) -> &[u8] {
    text.unwrap_or("").as_bytes()
}

/// Each item has the name of its product, and the first also has the other texts.
pub(super) fn request_of(
    run: RequestItems<'_>,
    first: TextFields<'_>,
    items: &[(ProductKey, u32)],
) -> CallRequest {
    let texts_of = |nth: usize| {
        let product = bytes_of(items.get(nth).and_then(|(product, _)| product.text()));
        let others = if nth == 0 { first } else { TextFields::NONE };
        TextFields { product, ..others }
    };
    let mut texts = Vec::new();
    if (0..run.len()).any(|nth| !texts_of(nth).is_empty()) {
        texts.reserve_exact((0..run.len()).map(|nth| texts_of(nth).encoded_len()).sum());
        (0..run.len()).for_each(|nth| texts_of(nth).encode(&mut texts));
    }
    CallRequest { texts: texts.into(), ..run.into() }
}
