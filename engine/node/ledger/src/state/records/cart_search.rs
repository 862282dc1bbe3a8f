//! Finds the last order of a cart, and the id for its next one.

use std::borrow::Cow;

use sluice_protocol::cart::{attempt_id, cart_order_id};
use sluice_protocol::{InvalidCause, ReservationState};

use super::cart_row::CartRow;
use super::table::Orders;
use crate::vocabulary::command::CartPlace;
use crate::vocabulary::outcome::Refusal;

/// One of the ids of a cart.
#[derive(Clone)]
pub(crate) struct CartOrderId<'a> {
    pub(crate) number: u16,
    pub(crate) id: u128,
    pub(crate) text: Cow<'a, [u8]>,
}

/// An order of a cart that has taken units.
pub(crate) struct CartOrder<'a> {
    pub(crate) id: CartOrderId<'a>,
    /// The slot of its head, or of the first portion of its folded record.
    pub(crate) head: u32,
    pub(crate) state: ReservationState,
}

/// What the ledger has under the name of a cart.
pub(crate) struct FoundCart<'a> {
    /// Empty if the ledger does not know the cart, and the request has not named it.
    pub(crate) name: Cow<'a, str>,
    /// A cart without a stored row has one with zeros.
    pub(crate) row: CartRow,
    pub(crate) has_row: bool,
    pub(crate) last: Option<CartOrder<'a>>,
    /// The first unused id. `None` while the last order keeps the cart: it is held, or it is sold
    /// and neither folded nor returned.
    pub(crate) next: Option<CartOrderId<'a>>,
}

impl Orders {
    /// Finds a cart by the id of its first order, which is all that a reference has of its name.
    /// The first order has the name. Once a purchase has a later one, the row of its cart has it
    /// too. `given` is the text of the key, if the request has it.
    pub(crate) fn named_cart(
        &self,
        key: u128,
        given: &[u8],
    ) -> Result<FoundCart<'static>, Refusal> {
        let of_order = || {
            let first = self.find_lasting(key, |record| record.has_taken_units())?;
            CartPlace::parse(self.order_name(first)).filter(|place| place.number == 1)
        };
        let of_row = || CartPlace::parse(self.name_in_cart_row(key));
        let Some(CartPlace::<String> { cart: name, .. }) =
            of_order().or_else(of_row).or_else(|| CartPlace::parse(given))
        else {
            let row = CartRow { key, ..CartRow::default() };
            return Ok(FoundCart { name: "".into(), row, has_row: false, last: None, next: None });
        };
        let first = [name.as_bytes(), b"#1"].concat();
        let FoundCart { row, has_row, last, next, .. } =
            self.find_cart(key, &first, CartPlace { cart: &name, number: 1 })?;
        let last = last.map(|CartOrder { id, head, state }| CartOrder {
            id: id.into_owned(),
            head,
            state,
        });
        let next = next.map(CartOrderId::into_owned);
        Ok(FoundCart { name: name.into(), row, has_row, last, next })
    }

    /// Finds the cart of which a request names one id. This id says where to look only if the cart
    /// has no row, because a client has made its holds.
    #[inline]
    pub(crate) fn find_cart<'a>(
        &self,
        id: u128,
        text: &'a [u8],
        named: CartPlace<&'a str>,
    ) -> Result<FoundCart<'a>, Refusal> {
        let CartPlace { cart: name, number: named_number } = named;
        let id_of = |number| match number == named_number {
            true => CartOrderId { number, id, text: text.into() },
            false => CartOrderId::new(name, number),
        };
        // Most carts are new, and one search shows that they have neither a row nor an order.
        if named_number == 1 && !self.may_know(id) {
            let row = CartRow { key: id, number: 1, ..CartRow::default() };
            let next = Some(CartOrderId { number: 1, id, text: text.into() });
            return Ok(FoundCart { name: name.into(), row, has_row: false, last: None, next });
        }
        let key = id_of(1).id;
        let stored = self.cart_row(key);
        let row = stored.unwrap_or(CartRow { key, number: named_number, ..CartRow::default() });
        let mut cart =
            FoundCart { name: name.into(), row, has_row: stored.is_some(), last: None, next: None };
        // The highest number stays unused, so that each order has a next one.
        for id in (row.number..u16::MAX).map(id_of) {
            let Some(slot) = self.find_lasting(id.id, |_| true) else {
                return Ok(FoundCart { next: Some(id), ..cart });
            };
            let head = self.head_of(self.covered_folded(id.id, slot).unwrap_or(slot));
            let order = self.order(head);
            let state = order.head.state();
            // The number in a request can be that of another order's portion, whatever its text is.
            if !order.head.has_taken_units() || order.id() != id.id {
                continue;
            }
            if state == ReservationState::Confirmed && self.has_failed(head) {
                cart.last = None;
                continue;
            }
            if order.keeps_its_cart() {
                return Ok(FoundCart { last: Some(CartOrder { id, head, state }), ..cart });
            }
            if state != ReservationState::Confirmed
                || !self.has_moved_on(&cart, id.number, order.head.row.time_ms)
            {
                cart.last = Some(CartOrder { id, head, state });
            }
        }
        Err(Refusal::invalid(InvalidCause::CartOrders, u16::MAX.into()))
    }

    /// The folded order with a reference whose id another request has used again, for the record
    /// in this slot. That must not open its cart, or its payment would be refunded.
    #[inline]
    pub(crate) fn covered_folded(&self, id: u128, slot: u32) -> Option<u32> {
        if self.mark(slot).is_some() {
            return None;
        }
        self.newest_folded(id).filter(|folded| self.mark(*folded).is_some())
    }

    /// Whether the cart has had a hold after this paid order. The hold can be forgotten long before
    /// the paid order, which must not pass for its payment.
    fn has_moved_on(&self, cart: &FoundCart<'_>, number: u16, sold_ms: u64) -> bool {
        if !cart.has_row {
            return self.forgotten().is_some_and(|it| it.may_contain(cart.row.key));
        }
        let was_only_emptied = cart.row.is_emptied && cart.row.number == number;
        sold_ms < cart.row.changed_ms && !was_only_emptied
    }

    /// Whether a client has resolved this attempt of a hold.
    #[inline]
    pub(crate) fn has_given_up(&self, attempt: u64) -> bool {
        self.tombstones() > 0 && self.find(attempt_id(attempt).0).is_some()
    }

    /// Gives a cart its next row.
    #[inline]
    pub(crate) fn update_cart(&mut self, cart: &FoundCart<'_>, row: CartRow) {
        let slot = if cart.has_row { self.open_cart_row(row.key) } else { None };
        self.store_cart(slot, row);
    }

    /// Whether this id of a cart has a record that will call `Holds::release_cart`.
    pub(crate) fn knows_order(&self, name: &str, number: u16) -> bool {
        self.find_cart_order(name, number).is_some_and(|slot| !self.order_name(slot).is_empty())
    }

    pub(crate) fn find_cart_order(&self, name: &str, number: u16) -> Option<u32> {
        self.find_lasting(CartOrderId::new(name, number).id, |record| !record.is_evictable())
    }
}

impl CartOrderId<'_> {
    pub(crate) fn new(cart: &str, number: u16) -> Self {
        let key = cart_order_id(cart, number);
        let text = key.text().expect("no UUID has a #").as_bytes().to_vec();
        Self { number, id: key.id().0, text: text.into() }
    }

    fn into_owned(self) -> CartOrderId<'static> {
        CartOrderId { number: self.number, id: self.id, text: self.text.into_owned().into() }
    }
}

impl FoundCart<'_> {
    /// The head of its last order, if this has the state.
    #[inline]
    pub(crate) fn head_if(&self, state: ReservationState) -> Option<u32> {
        self.last.as_ref().filter(|order| order.state == state).map(|order| order.head)
    }

    #[inline]
    pub(crate) fn last_head(&self) -> Option<u32> {
        self.last.as_ref().map(|order| order.head)
    }
}
