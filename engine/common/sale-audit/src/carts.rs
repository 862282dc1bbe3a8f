//! The carts in an audit log. An audited cart has one user and one item, and is never changed.
//!
//! Its holds are the orders `NAME#1`, `NAME#2` and so on, and the log has a request for each. The
//! first one stands for the cart. The log stores no texts, because it can have millions of carts.

use sluice_client::{Cart, LedgerPosition, ProductId, Reference, ReservationKey, UserKey};

use super::{AuditLog, AuditedAnswer, InitialTerms, OutcomeClaim, RequestIndex, RequestPurpose};

/// The name of the buyer with this number.
pub fn buyer_name(buyer: u64) -> UserKey {
    format!("buyer-{buyer}").into()
}

/// What a request has besides, if it is an order of a cart.
#[derive(Clone, Copy, Debug)]
pub(super) struct CartLink {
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
    /// Whether a call to hold it has followed one to empty it.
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

    pub(super) fn add_cart(
        &mut self,
        product: ProductId,
        buyer: u64,
        quantity: u32,
    ) -> RequestIndex {
        let first = RequestIndex(self.requests.len() as u32);
        let calls = CartCalls::default();
        let link = CartLink { buyer, first, next: None, number: 1, calls };
        self.add_order(product, quantity, link)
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
            self.requests[next.0 as usize].was_cancel_sent = request.was_cancel_sent;
            order = next;
        }
        order
    }

    /// The orders of a cart, from its first.
    pub(super) fn orders(&self, cart: RequestIndex) -> impl Iterator<Item = RequestIndex> {
        std::iter::successors(Some(self.link(cart).first), |order| self.link(*order).next)
    }

    pub(super) fn last_known_hold(&self, cart: RequestIndex) -> Option<(RequestIndex, Reference)> {
        self.orders(cart).filter_map(|order| Some((order, *self.references.get(&order)?))).last()
    }

    /// Records that the cart will be held, and returns the request.
    pub(super) fn begin_hold(&mut self, cart: RequestIndex) -> Cart {
        let calls = &mut self.link_mut(self.link(cart).first).calls;
        calls.holds = calls.holds.saturating_add(1);
        calls.was_refilled = calls.emptyings > 0;
        let request = self.request(cart);
        let sku = self.skus.get(&request.product).cloned();
        self.without_items(cart).item(sku.unwrap_or(request.product.into()), request.quantity)
    }

    /// Records that the cart will be emptied, and returns the request.
    pub(super) fn begin_emptying(&mut self, cart: RequestIndex) -> Cart {
        let calls = &mut self.link_mut(self.link(cart).first).calls;
        calls.emptyings = calls.emptyings.saturating_add(1);
        for order in self.orders(cart).collect::<Vec<_>>() {
            self.requests[order.0 as usize].was_cancel_sent = true;
        }
        self.without_items(cart)
    }

    /// Records an answer which says that the cart has no hold.
    pub(super) fn record_no_hold(
        &mut self,
        cart: RequestIndex,
        claim: OutcomeClaim,
        at: LedgerPosition,
    ) {
        let request = self.link(cart).first;
        self.answers.push(AuditedAnswer { request, is_about_cart: true, claim, at });
    }

    pub(super) fn calls(&self, cart: RequestIndex) -> CartCalls {
        self.link(self.link(cart).first).calls
    }

    pub(super) fn link(&self, order: RequestIndex) -> CartLink {
        self.request(order).cart.expect("the request is an order of a cart")
    }

    pub(super) fn link_mut(&mut self, order: RequestIndex) -> &mut CartLink {
        self.requests[order.0 as usize].cart.as_mut().expect("the request is an order of a cart")
    }

    fn add_order(&mut self, product: ProductId, quantity: u32, link: CartLink) -> RequestIndex {
        let id = order_key(product, &link).id();
        let user = buyer_name(link.buyer).id();
        let order = self.add_request(id, product, user, quantity, RequestPurpose::Reserve);
        self.requests[order.0 as usize].cart = Some(link);
        order
    }

    fn without_items(&self, cart: RequestIndex) -> Cart {
        let link = self.link(cart);
        let calls = self.calls(cart);
        // Each call has a higher revision, and so stops the delayed requests of earlier ones.
        Cart::new(cart_name(self.request(cart).product, &link), buyer_name(link.buyer))
            .one_purchase(true)
            .revision(u64::from(calls.holds) + u64::from(calls.emptyings))
    }
}

/// A product is in only one audit log. So two logs never use the same name.
fn cart_name(product: ProductId, link: &CartLink) -> String {
    format!("cart-{}-{}", product.0, link.first.0)
}

fn order_key(product: ProductId, link: &CartLink) -> ReservationKey {
    format!("{}#{}", cart_name(product, link), link.number).into()
}
