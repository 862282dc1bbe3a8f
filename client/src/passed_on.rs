//! For a node that passes the requests of its Redis port and its HTTP port directly to its own
//! frontend. It needs the items and the outcomes that a call of the client would have.

use sluice_protocol::limits::ATTEMPT_UNMARKED;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::text::TextFields;

pub use crate::carts::{cart_result, write_refusal_key};
use crate::client::Client;
use crate::outcome::FailedItem;
use crate::request::{Cart, HoldCall};

/// Passes each item of the hold of a cart to `visit`. The cart must be valid.
#[inline]
pub fn visit_cart(cart: &Cart, visit: impl FnMut(RequestItems<'_>, TextFields<'_>)) {
    HoldCall { cart, stamp: cart.stamp }.visit_items(ATTEMPT_UNMARKED, visit);
}

/// Completes the failed items of a cart, as [`Client::hold_cart`] does.
pub async fn name_drawn_products<O>(client: &Client, items: &mut [FailedItem<O>]) {
    client.name_drawn_products(items).await;
}
