//! For a node that passes the requests of its Redis port and its HTTP port directly to its own
//! frontend. It needs the items and the outcomes that a call of the client would have.

use sluice_protocol::limits::ATTEMPT_UNMARKED;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ProductKey, ReservationId};

pub use crate::carts::{cart_result, write_refusal_key};
use crate::client::Client;
use crate::client::retry_loop::outcome_about;
use crate::error::Error;
use crate::outcome::{Detailed, FailedItem, Itemised, Outcome, ReserveOutcome};
use crate::request::{Cart, CartCall, IdempotentRequest, NamedReserve, Reserve};

/// The result of a reserve, as a port needs it.
pub type ReserveResult = Result<Detailed<ReserveOutcome>, Error>;

/// Passes the unmarked item of a request to `visit`.
#[inline]
pub fn visit_reserve(request: &Reserve, visit: impl FnOnce(RequestItems<'_>, TextFields<'_>)) {
    request.with_item(ATTEMPT_UNMARKED, |item| visit(item, TextFields::NONE));
}

/// Like [`visit_reserve`]. Does nothing if a text is invalid.
#[inline]
pub fn visit_order(order: &NamedReserve, visit: impl FnOnce(RequestItems<'_>, TextFields<'_>)) {
    if order.check().is_ok() {
        order.with_item(ATTEMPT_UNMARKED, |item| visit(item, order.texts()));
    }
}

/// Passes each item of a request to hold or confirm a cart to `visit`. The cart must be valid.
#[inline]
pub fn visit_cart(
    cart: &Cart,
    confirms: bool,
    visit: impl FnMut(RequestItems<'_>, TextFields<'_>),
) {
    CartCall { cart, stamp: cart.stamp, confirms }.visit_items(ATTEMPT_UNMARKED, visit);
}

/// Decodes a final answer about an id that may have been sent before.
///
/// # Errors
/// The error of a call with this answer.
#[inline]
pub fn outcome<O: Outcome>(id: ReservationId, answer: Answer) -> Result<O, Error> {
    outcome_about(id, Ok(answer))
}

/// Like [`outcome`], for the answers to all items of a basket. It names no drawn product.
///
/// # Errors
/// The error of a call with these answers.
#[inline]
pub fn basket_outcome<'a>(
    id: ReservationId,
    items: impl Iterator<Item = (&'a ProductKey, u32)>,
    answers: &[Answer],
) -> Result<Itemised<ReserveOutcome>, Error> {
    Ok(Itemised::new(outcome(id, answers[0])?, id, items, answers))
}

/// Completes the failed items of a basket or a cart, as [`Client::reserve_basket`] does.
pub async fn name_drawn_products<O>(client: &Client, items: &mut [FailedItem<O>]) {
    client.name_drawn_products(items).await;
}

/// Like [`Client::reserve_with`].
pub async fn reserve(client: &Client, request: &Reserve) -> ReserveResult {
    client.decide_or_resolve(request).await
}

/// Like [`Client::reserve_many`].
pub async fn reserve_many(client: &Client, requests: &[Reserve]) -> Vec<ReserveResult> {
    client.decide_or_resolve_each(requests).await
}

/// Like [`Client::reserve_orders`].
pub async fn reserve_orders(client: &Client, orders: &[&NamedReserve]) -> Vec<ReserveResult> {
    client.reserve_orders_as(orders).await
}
