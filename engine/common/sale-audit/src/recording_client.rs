//! A client that records each of its calls in an audit log.
//!
//! Each method returns what the answer says about the id. `None` means that the outcome is unknown.
//! The caller can then [repeat](RecordingClient::retry) the request, or
//! [give it up](RecordingClient::give_up).
//!
//! Deliberately not here: retries. The caller decides on them.

use std::cell::{Ref, RefCell};
use std::pin::Pin;
use std::rc::Rc;

use sluice_client::{
    CancelOutcome, Cart, CartOutcome, CartResult, Client, Error, LedgerPosition, ProductId,
    ReservationKey, StockChange, Ticket, new_reservation_id,
};

use super::outcome_claim::{self, OutcomeClaim};
use super::{AuditLog, RequestIndex, RequestPurpose};

/// Wraps a [`Client`] and records each request before it is sent and each answer when it arrives.
/// Clones share the audit log.
#[derive(Clone, Debug)]
pub struct RecordingClient {
    client: Client,
    log: Rc<RefCell<AuditLog>>,
}

impl RecordingClient {
    /// Wraps a client and records its calls in this audit log.
    pub fn new(client: Client, log: Rc<RefCell<AuditLog>>) -> Self {
        Self { client, log }
    }

    /// The client, for calls that are not about an id.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// The audit log.
    pub fn log(&self) -> Ref<'_, AuditLog> {
        self.log.borrow()
    }

    /// Names a new cart with one item, for the user that [`buyer_name`](super::buyer_name) returns.
    /// Nothing is sent.
    pub fn new_cart(&self, product: ProductId, buyer: u64, quantity: u32) -> RequestIndex {
        let mut log = self.log.borrow_mut();
        // A product is in only one audit log. So two logs never use the same name.
        let name = product.0.rotate_left(u32::BITS) ^ log.id_count() as u64;
        log.add_cart(name, product, buyer, quantity)
    }

    /// Holds a cart, for the first time or again. The caller may drop the future.
    ///
    /// The future is boxed, so that it is compiled in this crate, which `cargo demo` optimises.
    pub fn hold_cart(
        &self,
        cart: RequestIndex,
        ticket: Option<Ticket>,
    ) -> Pin<Box<dyn Future<Output = Option<OutcomeClaim>> + '_>> {
        Box::pin(async move {
            let mut request = self.log.borrow_mut().begin_hold(cart);
            if let Some(ticket) = ticket {
                request = request.with_ticket(ticket);
            }
            self.send_cart(cart, &request).await
        })
    }

    /// Sends a cart without its item. This releases its hold, and stops its delayed requests.
    pub async fn empty_cart(&self, cart: RequestIndex) -> Option<OutcomeClaim> {
        let request = self.log.borrow_mut().begin_emptying(cart);
        self.send_cart(cart, &request).await
    }

    /// Settles the only payment for the last hold that an answer has named. This may have ended.
    ///
    /// # Panics
    /// If no answer has named a hold.
    pub async fn settle_cart(&self, cart: RequestIndex) -> Option<OutcomeClaim> {
        let reference = self.log().last_reference(cart).expect("an answer has named a hold");
        self.log.borrow_mut().begin_payment(cart);
        let payment = format!("payment-{}", reference.number());
        let result = self.client.settle_payment(reference, &payment, &[], false).await.ok()?;
        // The payment can buy a later order: a hold whose answer was lost, or a new one.
        let number = result.order.as_ref().and_then(number_in).unwrap_or(reference.number());
        let (claim, at) = outcome_claim::from_settle(&result.outcome);
        let mut log = self.log.borrow_mut();
        let order = log.order_of(cart, number);
        log.record_answer(order, claim, at);
        Some(claim)
    }

    /// Records a restock or a write-off with a new id. Nothing is sent.
    pub fn new_stock_change(
        &self,
        product: ProductId,
        quantity: u32,
        purpose: RequestPurpose,
    ) -> RequestIndex {
        self.log.borrow_mut().add_stock_change(new_reservation_id(), product, quantity, purpose)
    }

    /// Sends a change of the stock for the first time.
    pub async fn change_stock(&self, index: RequestIndex) -> Option<OutcomeClaim> {
        let (claim, at) = match self.send_stock_change(index).await {
            Ok(answer) => answer,
            Err(Error::Unresolved { .. }) => return None,
            Err(_) => (OutcomeClaim::NoEffect, LedgerPosition::default()),
        };
        self.log.borrow_mut().record_answer(index, claim, at);
        Some(claim)
    }

    /// Holds a cart again, or repeats a change of the stock with its id.
    pub async fn retry(&self, index: RequestIndex) -> Option<OutcomeClaim> {
        if self.log().request(index).cart.is_some() {
            return self.hold_cart(index, None).await;
        }
        // An error says nothing about what an earlier call has done.
        let (claim, at) = self.send_stock_change(index).await.ok()?;
        self.log.borrow_mut().record_answer(index, claim, at);
        Some(claim)
    }

    /// Empties a cart. Blocks the id of a change of the stock, or else learns its outcome.
    pub async fn give_up(&self, index: RequestIndex) -> Option<OutcomeClaim> {
        let request = self.log().request(index);
        if request.cart.is_some() {
            return self.empty_cart(index).await;
        }
        self.log.borrow_mut().requests[index.0 as usize].was_given_up = true;
        let CancelOutcome::Tombstone { at } = self.client.cancel(request.id, 0).await.ok()? else {
            return self.retry(index).await;
        };
        self.log.borrow_mut().record_answer(index, OutcomeClaim::Tombstoned, at);
        Some(OutcomeClaim::Tombstoned)
    }

    async fn send_stock_change(
        &self,
        index: RequestIndex,
    ) -> Result<(OutcomeClaim, LedgerPosition), Error> {
        let request = self.log().request(index);
        let change = StockChange::new(request.product, request.quantity).with_id(request.id);
        let outcome = match request.purpose {
            RequestPurpose::Restock => self.client.restock_with(change).await?,
            RequestPurpose::WriteOff => self.client.write_off_with(change).await?,
            RequestPurpose::Hold => unreachable!("a cart is no change of the stock"),
        };
        Ok(outcome_claim::from_stock_change(&outcome))
    }

    async fn send_cart(&self, cart: RequestIndex, request: &Cart) -> Option<OutcomeClaim> {
        let calls = self.log().calls(cart);
        let is_first_call = calls.holds == 1 && calls.emptyings == 0;
        let result = match self.client.hold_cart(request).await {
            Ok(result) => result,
            Err(error) if is_first_call && !matches!(error, Error::Unanswered) => {
                let claim = OutcomeClaim::NoEffect;
                self.log.borrow_mut().record_no_hold(cart, claim, LedgerPosition::default());
                return Some(claim);
            }
            Err(_) => return None,
        };
        // A later call for the cart has overtaken this one.
        if matches!(result.outcome, CartOutcome::Changed { .. }) && self.log().calls(cart) != calls
        {
            return None;
        }
        // A rate limit says nothing about what an earlier call has done.
        if matches!(result.outcome, CartOutcome::Limited { .. }) && !is_first_call {
            return None;
        }
        let (claim, at) = match request.item_count() {
            0 => outcome_claim::from_emptying(&result.outcome),
            _ => outcome_claim::from_hold(&result.outcome),
        };
        Some(self.record_cart_answer(cart, &result, claim, at))
    }

    /// Records an answer for the order that it names, or else for the whole cart.
    fn record_cart_answer(
        &self,
        cart: RequestIndex,
        result: &CartResult,
        claim: OutcomeClaim,
        at: LedgerPosition,
    ) -> OutcomeClaim {
        let mut log = self.log.borrow_mut();
        if !claim.claims_effect() {
            log.record_no_hold(cart, claim, at);
            return claim;
        }
        let Some(number) = order_number(result) else {
            let (claim, at) = outcome_claim::unexpected();
            log.record_no_hold(cart, claim, at);
            return claim;
        };
        let order = log.order_of(cart, number);
        if let Some(reference) = result.reference {
            log.references.insert(order, reference);
        }
        log.record_answer(order, claim, at);
        claim
    }
}

fn number_in(order: &ReservationKey) -> Option<u16> {
    order.text()?.rsplit_once('#')?.1.parse().ok()
}

/// The number of the order that an answer is about.
fn order_number(result: &CartResult) -> Option<u16> {
    let named = number_in(result.order.as_ref()?)?;
    // An emptied cart names its next order.
    let is_next = matches!(result.outcome, CartOutcome::Emptied { .. });
    named.checked_sub(is_next.into()).filter(|number| *number > 0)
}
