//! Finds a cart by the id of its first order, which is all that a reference has of its name.
//!
//! The first order has the name. Once a purchase has a later one, the row of its cart has it too.

use sluice_protocol::ReservationState::{self, Expired};
use sluice_protocol::text::TextFields;

use super::search::FoundCart;
use crate::Checkout;
use crate::outcome::Refusal;
use crate::records::cart_row::{CartPlace, CartRow};
use crate::records::table::Orders;

/// A cart that the ledger does not know has an empty name, and no order.
pub(crate) struct NamedCart {
    pub(crate) name: String,
    pub(crate) found: FoundCart<'static>,
}

impl NamedCart {
    /// The head of its last order, if this has the state.
    #[inline]
    pub(crate) fn head_if(&self, state: ReservationState) -> Option<u32> {
        self.found.last.as_ref().filter(|order| order.state == state).map(|order| order.head)
    }
}

impl Checkout<'_, '_> {
    /// Ends the hold of the cart first, if it is due or revoked.
    pub(crate) fn current_cart(&mut self, key: u128) -> Result<NamedCart, Refusal> {
        self.journal().check_event_limit()?;
        loop {
            let cart = self.orders.named_cart(key, &[])?;
            match cart.found.last.as_ref().filter(|it| self.order_check().is_ending(it.head)) {
                Some(order) => self.holds().find_current(order.id.id),
                None => return Ok(cart),
            };
        }
    }
}

impl Orders {
    /// `given` is the text of the key, if the request has it.
    pub(crate) fn named_cart(&self, key: u128, given: &[u8]) -> Result<NamedCart, Refusal> {
        let of_order = || {
            let first = self.find_lasting(key, |record| record.has_taken_units())?;
            CartPlace::parse(self.order_name(first)).filter(|place| place.number == 1)
        };
        let of_row = || CartPlace::parse(self.name_in_cart_row(key));
        let Some(CartPlace::<String> { cart: name, .. }) =
            of_order().or_else(of_row).or_else(|| CartPlace::parse(given))
        else {
            let row = CartRow { key, ..CartRow::default() };
            let found = FoundCart { row, has_row: false, last: None, next: None };
            return Ok(NamedCart { name: String::new(), found });
        };
        let first = [name.as_bytes(), b"#1"].concat();
        let found = self.find_cart(key, &first, CartPlace { cart: &name, number: 1 })?.into_owned();
        Ok(NamedCart { name, found })
    }

    /// Call it when the row of a cart has got the new order `head`, which follows `earlier`.
    #[inline]
    pub(crate) fn follow_in_cart(&mut self, earlier: Option<u32>, head: u32) {
        if let Some(earlier) = earlier {
            self.inherit_notices(earlier, head);
            self.supersede(earlier);
        }
        self.name_cart(head);
    }

    /// Gives the row of a purchase the name in this order.
    pub(crate) fn name_cart(&mut self, head: u32) {
        let Some(key) = self.reference(head).map(|reference| reference.cart().0) else { return };
        if self.order(head).id() != key
            && let Some(row) = self.open_cart_row(key)
            && self.texts().get(row).is_empty()
        {
            let id = &self.order_name(head).to_vec();
            self.add_texts(row, TextFields { id, ..TextFields::NONE });
        }
    }

    /// Makes an expiry final, because a confirm would sell the order beside a later one of its
    /// cart. Its reference can still sell.
    pub(super) fn supersede(&mut self, head: u32) {
        if self.get(head).has_state(Expired) && self.get(head).is_final == 0 {
            self.forbid_confirm(head);
            self.change_mark(head, |state| state.is_superseded = true);
        }
    }
}
