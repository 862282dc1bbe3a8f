//! A client that records each of its calls in an audit log.
//!
//! Each method returns what the answer says about the id. `None` means that the outcome is unknown.
//! The caller can then learn the outcome with [`RecordingClient::resolve`].
//!
//! Deliberately not here: retries. The caller decides on them.

use std::cell::{Ref, RefCell};
use std::pin::Pin;
use std::rc::Rc;

use sluice_client::{
    Cart, CartOutcome, CartResult, Client, Error, LedgerPosition, ProductId, ReservationId,
    ReservationKey, Reserve, Status, StockChange, Ticket, UserId, new_reservation_id,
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
        self.log.borrow_mut().add_cart(product, buyer, quantity)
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

    /// Sends a cart without its item. This cancels its hold, and stops its delayed requests.
    pub async fn empty_cart(&self, cart: RequestIndex) -> Option<OutcomeClaim> {
        let request = self.log.borrow_mut().begin_emptying(cart);
        self.send_cart(cart, &request).await
    }

    /// Settles the only payment of a cart, for the last hold that an answer has named.
    ///
    /// # Panics
    /// If no answer has named a hold.
    pub async fn settle_cart(&self, cart: RequestIndex) -> Option<OutcomeClaim> {
        let (mut order, reference) =
            self.log().last_known_hold(cart).expect("an answer has named a hold");
        self.log.borrow_mut().record_confirm_sent(order);
        let result = self.client.settle_payment(reference, "payment", &[], false).await.ok()?;
        // The payment can buy a later hold, whose answer was lost.
        if let Some(number) = result.order.as_ref().and_then(number_in) {
            let mut log = self.log.borrow_mut();
            order = log.order_of(cart, number);
            log.record_confirm_sent(order);
        }
        self.record_follow_up(order, &Ok(outcome_claim::from_settle(&result.outcome)))
    }

    /// Creates and records a new id for a reservation. Nothing is sent.
    pub fn new_reservation(&self, product: ProductId, user: UserId, quantity: u32) -> RequestIndex {
        self.log.borrow_mut().add_request(
            new_reservation_id(),
            product,
            user,
            quantity,
            RequestPurpose::Reserve,
        )
    }

    /// Sends a reservation for the first time. If the caller drops the future, it must send the id
    /// again or resolve it. The audit log allows both.
    pub async fn reserve(&self, index: RequestIndex) -> Option<OutcomeClaim> {
        let request = self.reserve_request(index).with_new_id(self.reservation_id(index));
        let result = self.client.reserve_with(request).await;
        self.record_first(index, &result.map(|outcome| outcome_claim::from_reserve(&outcome)))
    }

    /// Sends many reservations for the first time, in one batch.
    pub async fn reserve_many(&self, indexes: &[RequestIndex]) -> Vec<Option<OutcomeClaim>> {
        let first_attempt = |index: &RequestIndex| {
            self.reserve_request(*index).with_new_id(self.reservation_id(*index))
        };
        let requests: Vec<Reserve> = indexes.iter().map(first_attempt).collect();
        let results = self.client.reserve_many(&requests).await;
        let record = |(index, result): (&RequestIndex, Result<_, Error>)| {
            self.record_first(*index, &result.map(|outcome| outcome_claim::from_reserve(&outcome)))
        };
        indexes.iter().zip(results).map(record).collect()
    }

    /// Confirms a reservation.
    pub async fn confirm(&self, index: RequestIndex) -> Option<OutcomeClaim> {
        self.log.borrow_mut().record_confirm_sent(index);
        let id = self.reservation_id(index);
        let result = self.client.confirm(id).await;
        self.record_follow_up(index, &result.map(|outcome| outcome_claim::from_confirm(&outcome)))
    }

    /// Confirms many reservations in one batch.
    pub async fn confirm_many(&self, indexes: &[RequestIndex]) -> Vec<Option<OutcomeClaim>> {
        indexes.iter().for_each(|index| self.log.borrow_mut().record_confirm_sent(*index));
        let ids: Vec<_> = indexes.iter().map(|index| self.reservation_id(*index)).collect();
        let results = self.client.confirm_many(&ids).await;
        let record = |(index, result): (&RequestIndex, Result<_, Error>)| {
            self.record_follow_up(
                *index,
                &result.map(|outcome| outcome_claim::from_confirm(&outcome)),
            )
        };
        indexes.iter().zip(results).map(record).collect()
    }

    /// Cancels a reservation.
    pub async fn cancel(&self, index: RequestIndex, reason: u32) -> Option<OutcomeClaim> {
        self.log.borrow_mut().record_cancel_sent(index);
        let id = self.reservation_id(index);
        let result = self.client.cancel(id, reason).await;
        self.record_follow_up(index, &result.map(|outcome| outcome_claim::from_cancel(&outcome)))
    }

    /// Requests the outcome of an id. If it has none, the engine writes a tombstone. A cart is
    /// emptied instead.
    pub async fn resolve(&self, index: RequestIndex) -> Option<OutcomeClaim> {
        if self.log().request(index).cart.is_some() {
            return self.empty_cart(index).await;
        }
        self.log.borrow_mut().record_tombstone_sent(index);
        let id = self.reservation_id(index);
        let result = self.client.resolve(id).await;
        self.record_follow_up(
            index,
            &result.map(|outcome| outcome_claim::from_resolution(&outcome)),
        )
    }

    /// Adds units under a new id.
    pub async fn restock(&self, product: ProductId, quantity: u32) -> Option<OutcomeClaim> {
        let (index, change) = self.new_stock_change(product, quantity, RequestPurpose::Restock);
        let result = self.client.restock_with(change).await;
        self.record_first(index, &result.map(|outcome| outcome_claim::from_stock_change(&outcome)))
    }

    /// Removes free units under a new id.
    pub async fn write_off(&self, product: ProductId, quantity: u32) -> Option<OutcomeClaim> {
        let (index, change) = self.new_stock_change(product, quantity, RequestPurpose::WriteOff);
        let result = self.client.write_off_with(change).await;
        self.record_first(index, &result.map(|outcome| outcome_claim::from_stock_change(&outcome)))
    }

    /// Sends the cart, reservation or stock change again, under the same id.
    pub async fn retry(&self, index: RequestIndex) -> Option<OutcomeClaim> {
        let request = self.log().request(index);
        let change = StockChange::new(request.product, request.quantity).with_id(request.id);
        let result = match request.purpose {
            _ if request.cart.is_some() => return self.hold_cart(index, None).await,
            RequestPurpose::Reserve => {
                let reserve = self.reserve_request(index).with_id(request.id);
                let result = self.client.reserve_with(reserve).await;
                return self
                    .record_retry(index, &result.map(|it| outcome_claim::from_reserve(&it)));
            }
            RequestPurpose::Restock => self.client.restock_with(change).await,
            RequestPurpose::WriteOff => self.client.write_off_with(change).await,
        };
        self.record_retry(index, &result.map(|outcome| outcome_claim::from_stock_change(&outcome)))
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
        result: &CartResult<CartOutcome>,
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

    fn new_stock_change(
        &self,
        product: ProductId,
        quantity: u32,
        purpose: RequestPurpose,
    ) -> (RequestIndex, StockChange) {
        let id = new_reservation_id();
        let index = self.log.borrow_mut().add_request(id, product, UserId(0), quantity, purpose);
        (index, StockChange::new(product, quantity).with_new_id(id))
    }

    /// Copies the id, because a borrow of the audit log must not be held across an await.
    fn reservation_id(&self, index: RequestIndex) -> ReservationId {
        self.log().request(index).id
    }

    fn reserve_request(&self, index: RequestIndex) -> Reserve {
        let request = self.log().request(index);
        Reserve::new(request.product, request.user, request.quantity)
    }

    /// Records the result of the first call under an id. The errors `Aborted` and `Unresolved` mean
    /// that the client crate got no outcome and then sent a resolve, which may have written a
    /// tombstone.
    fn record_first(
        &self,
        index: RequestIndex,
        result: &Result<(OutcomeClaim, LedgerPosition), Error>,
    ) -> Option<OutcomeClaim> {
        let mut log = self.log.borrow_mut();
        let (claim, at) = match result {
            Ok(answer) => *answer,
            Err(Error::Aborted { .. }) => {
                log.record_tombstone_sent(index);
                (OutcomeClaim::Tombstoned, LedgerPosition::default())
            }
            Err(Error::Unresolved { .. }) => {
                log.record_tombstone_sent(index);
                return None;
            }
            Err(_) => (OutcomeClaim::NoEffect, LedgerPosition::default()),
        };
        log.record_answer(index, claim, at);
        Some(claim)
    }

    /// Records the result of a repeated call under an id. If this call fails without an effect, an
    /// earlier call may still have taken units. So such an error is not recorded. The same holds
    /// for the answer `Limited`.
    fn record_retry(
        &self,
        index: RequestIndex,
        result: &Result<(OutcomeClaim, LedgerPosition), Error>,
    ) -> Option<OutcomeClaim> {
        match result {
            Ok((OutcomeClaim::Refused { status: Status::Limited, .. }, _)) => None,
            Err(Error::Aborted { .. } | Error::Unresolved { .. }) | Ok(_) => {
                self.record_first(index, result)
            }
            Err(_) => None,
        }
    }

    /// Records the result of a call about an existing id, such as a confirmation. After an error
    /// the call may have changed the id or not, so an error leaves no record.
    fn record_follow_up(
        &self,
        index: RequestIndex,
        result: &Result<(OutcomeClaim, LedgerPosition), Error>,
    ) -> Option<OutcomeClaim> {
        let (claim, at) = *result.as_ref().ok()?;
        self.log.borrow_mut().record_answer(index, claim, at);
        Some(claim)
    }
}

fn number_in(order: &ReservationKey) -> Option<u16> {
    order.text()?.rsplit_once('#')?.1.parse().ok()
}

/// The number of the order that an answer is about.
fn order_number(result: &CartResult<CartOutcome>) -> Option<u16> {
    let named = number_in(result.order.as_ref()?)?;
    // An emptied cart names its next order.
    let is_next = matches!(result.outcome, CartOutcome::Emptied { .. });
    named.checked_sub(is_next.into()).filter(|number| *number > 0)
}
