//! Finds the last order of a cart, and the id for its next one. Nothing here changes the ledger.

use std::borrow::Cow;

use sluice_protocol::cart::cart_order_id;
use sluice_protocol::{InvalidCause, ReservationState};

use crate::Orders;
use crate::outcome::Refusal;
use crate::records::cart_row::{CartPlace, CartRow};

/// One of the ids of a cart.
#[derive(Clone)]
pub(crate) struct CartOrderId<'a> {
    pub(crate) number: u16,
    pub(crate) id: u128,
    pub(crate) text: Cow<'a, [u8]>,
}

impl CartOrderId<'_> {
    pub(crate) fn new(cart: &str, number: u16) -> Self {
        let key = cart_order_id(cart, number);
        let text = key.text().expect("no UUID has a #").as_bytes().to_vec();
        Self { number, id: key.id().0, text: text.into() }
    }
}

/// An order of a cart that has taken units.
pub(crate) struct CartOrder<'a> {
    pub(crate) id: CartOrderId<'a>,
    /// The slot of its head, or of the first portion of its purchase record.
    pub(crate) head: u32,
    pub(crate) state: ReservationState,
}

/// What the ledger has under the name of a cart.
pub(crate) struct FoundCart<'a> {
    /// A cart without a stored row has one with zeros.
    pub(crate) row: CartRow,
    pub(crate) has_row: bool,
    pub(crate) last: Option<CartOrder<'a>>,
    /// The first unused id. `None` while the last order keeps the cart: it is held, or it is sold
    /// and neither folded nor returned.
    pub(crate) next: Option<CartOrderId<'a>>,
}

impl FoundCart<'_> {
    pub(super) fn into_owned(self) -> FoundCart<'static> {
        let own = |CartOrderId { number, id, text }| CartOrderId {
            number,
            id,
            text: text.into_owned().into(),
        };
        let last =
            self.last.map(|CartOrder { id, head, state }| CartOrder { id: own(id), head, state });
        FoundCart { row: self.row, has_row: self.has_row, last, next: self.next.map(own) }
    }
}

impl Orders {
    /// Finds the cart of which a request names one id. This id says where to look only if the cart
    /// has no row, because a client has made its holds.
    #[inline]
    pub(super) fn find_cart<'a>(
        &self,
        id: u128,
        text: &'a [u8],
        named: CartPlace<&str>,
    ) -> Result<FoundCart<'a>, Refusal> {
        let CartPlace { cart: name, number: named_number } = named;
        let id_of = |number| match number == named_number {
            true => CartOrderId { number, id, text: text.into() },
            false => CartOrderId::new(name, number),
        };
        let key = id_of(1).id;
        let stored = self.cart_row(key);
        let row = stored.unwrap_or(CartRow { key, number: named_number, ..CartRow::default() });
        let mut cart = FoundCart { row, has_row: stored.is_some(), last: None, next: None };
        // The highest number stays unused, so that each order has a next one.
        for id in (row.number..u16::MAX).map(id_of) {
            let Some(slot) = self.find_lasting(id.id, |_| true) else {
                return Ok(FoundCart { next: Some(id), ..cart });
            };
            let head = self.head_of(self.covered_purchase(id.id, slot).unwrap_or(slot));
            let order = self.order(head);
            let state = order.head.state();
            // The number in a request can be that of another order's portion, whatever its text is.
            if !order.head.has_taken_units() || order.id() != id.id {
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
    fn covered_purchase(&self, id: u128, slot: u32) -> Option<u32> {
        if self.mark(slot).is_some() {
            return None;
        }
        self.newest_purchase(id).filter(|folded| self.mark(*folded).is_some())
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
}
