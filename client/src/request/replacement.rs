//! Exchanges and transfers: a return and a new order in one request.

use sluice_protocol::basket::ReturnItem;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::text::{TextFields, is_staff_reason, staff_mark};
use sluice_protocol::{ProductId, ProductKey, ReservationId, ReservationKey, UserKey};

use super::returns::{bytes_of, check_items, item_list_methods, order_text, request_of};
use super::{IdempotentRequest, id_texts, invalid_text, user_texts};
use crate::BuyerKey;
use crate::call::CallRequest;
use crate::error::Error;
use crate::ids::new_reservation_id;

/// A request to take sold units back, and to sell a new order in their place: both, or neither.
/// Its id becomes that of the new order. Pass it to
/// [`Client::replace_order`](crate::Client::replace_order).
///
/// Its *items* are those that come back. Without items, all units that are left come back.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "a replacement does nothing until a client sends it"]
pub struct Replacement {
    id: ReservationKey,
    has_new_id: bool,
    /// `None` for an order by staff, which replaces nothing.
    order: Option<ReservationKey>,
    pub(crate) user: Option<UserKey>,
    recipient: Option<UserKey>,
    items: Vec<(ProductKey, u32)>,
    new_items: Vec<(ProductKey, u32)>,
    keys: Vec<BuyerKey>,
    writes_off: bool,
    keeps_limit: bool,
    is_after_closing: bool,
    pub(crate) staff_reason: Option<String>,
}

impl Replacement {
    /// Creates an exchange with a new id: the buyer gets these items instead.
    pub fn exchange(
        order: impl Into<ReservationKey>,
        new_items: impl IntoIterator<Item = (impl Into<ProductKey>, u32)>,
    ) -> Self {
        let new_items = new_items.into_iter().map(|(product, units)| (product.into(), units));
        Self { new_items: new_items.collect(), ..Self::of(Some(order.into())) }
    }

    /// Creates a transfer with a new id: another user gets the units. They still count towards the
    /// limits of the giver, unless [`Self::keep_limit`] frees them.
    pub fn transfer(order: impl Into<ReservationKey>, to: impl Into<UserKey>) -> Self {
        Self { recipient: Some(to.into()), keeps_limit: true, ..Self::of(Some(order.into())) }
    }

    /// Creates an order [by staff](Self::by_staff) with a new id. Nothing comes back, so it needs
    /// no consent of the consumer groups.
    pub fn staff_order(
        user: impl Into<UserKey>,
        new_items: impl IntoIterator<Item = (impl Into<ProductKey>, u32)>,
        reason: impl Into<String>,
    ) -> Self {
        let new_items = new_items.into_iter().map(|(product, units)| (product.into(), units));
        Self { recipient: Some(user.into()), new_items: new_items.collect(), ..Self::of(None) }
            .by_staff(reason)
    }

    item_list_methods!();

    /// Lets an exchange pass the waiting room, the times, the quotas and the limits. The new order
    /// belongs to no drop, and is marked with the reason, which has 1 to 200 bytes.
    pub fn by_staff(self, reason: impl Into<String>) -> Self {
        Self { staff_reason: Some(reason.into()), ..self }
    }

    /// Makes the request fail unless the old order belongs to this user.
    pub fn user(self, user: impl Into<UserKey>) -> Self {
        Self { user: Some(user.into()), ..self }
    }

    /// Removes the old units of an exchange from the stock, instead of selling them again.
    pub fn write_off(self, writes_off: bool) -> Self {
        Self { writes_off, ..self }
    }

    /// Lets the old units still count towards the limits of their buyer. Then the giver of a
    /// transfer cannot buy them again.
    pub fn keep_limit(self, keeps_limit: bool) -> Self {
        Self { keeps_limit, ..self }
    }

    /// Gives the new order of an exchange these buyer keys, beside those of other kinds that the
    /// old one has. Units that an exchange adds to a sale need the keys that this sale requires.
    pub fn with_keys(self, keys: impl IntoIterator<Item = BuyerKey>) -> Self {
        Self { keys: keys.into_iter().collect(), ..self }
    }

    /// Lets an exchange take products whose sale has closed.
    pub fn after_closing(self, is_after_closing: bool) -> Self {
        Self { is_after_closing, ..self }
    }

    /// Returns the id of the new order.
    pub fn key(&self) -> ReservationKey {
        self.id.clone()
    }

    pub(crate) fn check(&self) -> Result<(), Error> {
        id_texts(&self.id)?;
        super::check_keys(&self.keys)?;
        if let Some(order) = &self.order {
            order.checked_bytes().map_err(invalid_text("order"))?;
        }
        if let Some(reason) = self.staff_reason.as_ref().filter(|it| !is_staff_reason(it)) {
            let got = format!("a text of {} bytes", reason.len());
            let allowed = "some words of up to 200 bytes, without NUL";
            return Err(Error::InvalidSetting { setting: "staff_reason", got, allowed });
        }
        self.user.as_ref().map(user_texts).transpose()?;
        self.recipient.as_ref().map(user_texts).transpose()?;
        if self.recipient.is_none() {
            check_items(&self.new_items)?;
        } else if self.writes_off {
            let allowed = "false in a transfer";
            return Err(Error::InvalidSetting {
                setting: "write_off",
                got: "true".into(),
                allowed,
            });
        }
        // In the frame, this could mean all units.
        if self.items.iter().any(|(_, units)| *units == 0) {
            let allowed = "at least 1";
            return Err(Error::InvalidSetting { setting: "quantity", got: "0".into(), allowed });
        }
        check_items(&self.lines())
    }

    pub(crate) fn is_whole(&self) -> bool {
        self.items.is_empty() && self.order.is_some()
    }

    /// All items in the frame. One without a product stands for all units of the old order.
    pub(crate) fn lines(&self) -> Vec<(ProductKey, u32)> {
        let whole = self.is_whole().then(|| (ProductId(0).into(), 0));
        whole.into_iter().chain(self.items.iter().chain(&self.new_items).cloned()).collect()
    }

    fn of(order: Option<ReservationKey>) -> Self {
        Self {
            id: new_reservation_id().into(),
            has_new_id: true,
            order,
            user: None,
            recipient: None,
            items: Vec::new(),
            new_items: Vec::new(),
            keys: Vec::new(),
            writes_off: false,
            keeps_limit: false,
            is_after_closing: false,
            staff_reason: None,
        }
    }
}

impl IdempotentRequest for Replacement {
    fn id(&self) -> ReservationId {
        self.id.id()
    }

    fn has_new_id(&self) -> bool {
        self.has_new_id
    }

    fn texts(&self) -> TextFields<'_> {
        let user = bytes_of(self.recipient.as_ref().and_then(UserKey::text));
        TextFields { user, id: bytes_of(self.id.text()), keys: &self.keys, ..TextFields::NONE }
    }

    fn with_item<T>(&self, _: u8, visit: impl FnOnce(RequestItems<'_>) -> T) -> T {
        let owner = self.user.as_ref().map(UserKey::id);
        let order = self.order.as_ref().unwrap_or(&self.id).id();
        let whole =
            ReturnItem::new(self.id(), order, owner).with_terms(self.writes_off, self.keeps_limit);
        let lines = self.lines();
        let first_new = lines.len() - self.new_items.len();
        let item = |(nth, (product, units)): (usize, &(ProductKey, u32))| {
            let line = whole.with_line(product.id(), *units, lines.len() as u8);
            let item = match &self.recipient {
                Some(to) => ReplaceItem::transfer(line, to.id()),
                None => ReplaceItem::exchange(line, self.is_after_closing),
            };
            if nth < first_new { item } else { item.for_new_order() }
        };
        let items: Vec<_> = lines.iter().enumerate().map(item).collect();
        visit(RequestItems::ReplaceOrder(&items))
    }

    fn to_request(&self, attempt: u8) -> CallRequest {
        let order = self.order.as_ref().map(order_text).unwrap_or_default();
        let mark = self.staff_reason.as_deref().map(staff_mark).unwrap_or_default();
        let first = TextFields { order: &order, payment: &mark, ..self.texts() };
        self.with_item(attempt, |run| request_of(run, first, &self.lines()))
    }
}
