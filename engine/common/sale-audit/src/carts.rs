//! The carts in an audit log. An audited cart has one user and one item, and is never changed.
//!
//! Its holds are the orders `NAME#1`, `NAME#2` and so on, and the log has a request for each. The
//! first one stands for the cart. The log stores no texts, because it can have millions of carts.

use sluice_client::{Cart, LedgerPosition, ProductId, Reference, ReservationKey, UserKey};

use super::{
    AuditLog, AuditedAnswer, AuditedRequest, InitialTerms, OutcomeClaim, RequestIndex,
    RequestPurpose,
};

/// The name of the buyer with this number.
pub fn buyer_name(buyer: u64) -> UserKey {
    format!("buyer-{buyer}").into()
}

/// What a request has besides, if it is an order of a cart.
#[derive(Clone, Copy, Debug)]
pub(super) struct CartLink {
    /// The number in the name of the cart.
    name: u64,
    pub(super) buyer: u64,
    pub(super) first: RequestIndex,
    pub(super) next: Option<RequestIndex>,
    /// The number in the id of the order.
    pub(super) number: u16,
    /// Only the first order counts them.
    pub(super) calls: CartCalls,
}

/// The calls that were started for a cart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct CartCalls {
    pub(super) holds: u16,
    pub(super) emptyings: u16,
    pub(super) was_payment_sent: bool,
    /// Whether a call to hold it or a payment has followed a call to empty it.
    pub(super) was_refilled: bool,
}

impl AuditLog {
    /// Adds a product that carts name by its SKU. `terms` are those of its drop, which must offer
    /// the whole stock in one round.
    pub fn add_sku(&mut self, product: ProductId, sku: &str, terms: InitialTerms) {
        self.add_product(product, terms);
        self.skus.insert(product, sku.into());
    }

    /// For each id, the number of its buyer if it is an order of a cart.
    pub fn buyers(&self) -> impl Iterator<Item = Option<u64>> {
        self.requests.iter().map(|request| request.cart.map(|link| link.buyer))
    }

    /// Adds the cart `cart-NAME` of the user that [`buyer_name`] returns. Nothing is sent yet.
    pub fn add_cart(
        &mut self,
        name: u64,
        product: ProductId,
        buyer: u64,
        quantity: u32,
    ) -> RequestIndex {
        let first = self.next_index();
        let calls = CartCalls::default();
        let link = CartLink { name, buyer, first, next: None, number: 1, calls };
        self.add_order(product, quantity, link)
    }

    /// Records that the cart will be held, and returns the request.
    pub fn begin_hold(&mut self, cart: RequestIndex) -> Cart {
        let calls = self.calls_mut(cart);
        calls.holds = calls.holds.saturating_add(1);
        calls.was_refilled = calls.emptyings > 0;
        let request = self.request(cart);
        let sku = self.skus.get(&request.product).cloned();
        self.without_items(cart).item(sku.unwrap_or(request.product.into()), request.quantity)
    }

    /// Records that the cart will be emptied, and returns the request.
    pub fn begin_emptying(&mut self, cart: RequestIndex) -> Cart {
        let calls = self.calls_mut(cart);
        calls.emptyings = calls.emptyings.saturating_add(1);
        self.without_items(cart)
    }

    /// Records that a payment for the cart will be settled.
    pub fn begin_payment(&mut self, cart: RequestIndex) {
        let calls = self.calls_mut(cart);
        calls.was_payment_sent = true;
        calls.was_refilled = calls.emptyings > 0;
    }

    /// Records an answer which says that the cart has no hold.
    pub fn record_no_hold(&mut self, cart: RequestIndex, claim: OutcomeClaim, at: LedgerPosition) {
        let request = self.link(cart).first;
        self.answers.push(AuditedAnswer { request, is_about_cart: true, claim, at });
    }

    /// Whether an answer has named a hold of this cart, for which its buyer can pay.
    pub fn has_reference(&self, cart: RequestIndex) -> bool {
        self.last_reference(cart).is_some()
    }

    /// The order of the cart with this number. It is added if the log lacks it, with all before it.
    pub(super) fn order_of(&mut self, cart: RequestIndex, number: u16) -> RequestIndex {
        let mut order = self.link(cart).first;
        for number in 2..=number {
            let request = self.request(order);
            let link = self.link(order);
            let next = link.next.unwrap_or_else(|| {
                let link = CartLink { number, ..link };
                self.add_order(request.product, request.quantity, link)
            });
            self.link_mut(order).next = Some(next);
            order = next;
        }
        order
    }

    /// The orders of a cart, from its first.
    pub(super) fn orders(&self, cart: RequestIndex) -> impl Iterator<Item = RequestIndex> {
        std::iter::successors(Some(self.link(cart).first), |order| self.link(*order).next)
    }

    pub(super) fn last_reference(&self, cart: RequestIndex) -> Option<Reference> {
        self.orders(cart).filter_map(|order| self.references.get(&order).copied()).last()
    }

    pub(super) fn calls(&self, cart: RequestIndex) -> CartCalls {
        self.link(self.link(cart).first).calls
    }

    pub(super) fn calls_mut(&mut self, cart: RequestIndex) -> &mut CartCalls {
        &mut self.link_mut(self.link(cart).first).calls
    }

    pub(super) fn link(&self, order: RequestIndex) -> CartLink {
        self.request(order).cart.expect("the request is an order of a cart")
    }

    fn link_mut(&mut self, order: RequestIndex) -> &mut CartLink {
        self.requests[order.0 as usize].cart.as_mut().expect("the request is an order of a cart")
    }

    fn add_order(&mut self, product: ProductId, quantity: u32, link: CartLink) -> RequestIndex {
        let id = ReservationKey::from(format!("{}#{}", cart_name(&link), link.number)).id();
        self.add(AuditedRequest {
            id,
            product,
            user: buyer_name(link.buyer).id(),
            quantity,
            purpose: RequestPurpose::Hold,
            was_given_up: false,
            cart: Some(link),
        })
    }

    fn without_items(&self, cart: RequestIndex) -> Cart {
        let link = self.link(cart);
        let calls = self.calls(cart);
        // Each call has a higher revision, and so stops the delayed requests of earlier ones.
        Cart::new(cart_name(&link), buyer_name(link.buyer))
            .revision(u64::from(calls.holds) + u64::from(calls.emptyings))
    }
}

/// The checkers know a cart by the number in its name.
fn cart_name(link: &CartLink) -> String {
    format!("cart-{}", link.name)
}
