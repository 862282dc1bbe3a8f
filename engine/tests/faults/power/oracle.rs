//! The expected state of a recovered server, given the traffic of all earlier runs.
//!
//! The oracle records the traffic in the logs of the usual audit. It adds what only a power loss
//! needs: a state that the server has shown must stay, although a lost request could have changed
//! it, and a product must keep its last terms. No hold expires during the test.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use sluice_audit::{
    AuditLog, InitialTerms, OutcomeClaim, RecordingClient, RequestIndex, RequestPurpose,
    read_final_state,
};
use sluice_client::{CartOutcome, Client, Error, Product};
use sluice_protocol::request::{PutProductItem, StockChangeItem};
use sluice_protocol::{Answer, ProductId, ReservationId, ReservationState, Status};
use sluice_testkit::buying::new_cart;
use sluice_testkit::harness::checkout::audit::audit;
use sluice_testkit::harness::checkout::log::{CheckoutLog, StepResult};

use super::clients::{DROP, HOLD_MS};
use super::traffic::{CompletedFrame, RequestItem};

/// Number of earlier requests that are sent again.
const RETRIES: usize = 24;

/// These answers make no statement about their request.
const SAY_NOTHING: [Status; 4] =
    [Status::Busy, Status::NotLeader, Status::OutcomeUnknown, Status::Full];

/// Pass it all requests and answers in their order, then call [`check`](Self::check) with a client
/// of the recovered server.
#[derive(Clone, Debug, Default)]
pub struct Oracle {
    reservations: AuditLog,
    ids: BTreeMap<ReservationId, ExpectedId>,
    products: BTreeMap<ProductId, ExpectedProduct>,
    pub checkouts: CheckoutLog,
    /// Number of answers so far.
    pub answers: u64,
}

#[derive(Clone, Copy, Debug)]
struct ExpectedId {
    request: RequestIndex,
    /// The state that the last answer has shown, unless a later request may have changed it.
    /// [`ReservationState::None`] means that the server does not know the id.
    shown: Option<ReservationState>,
}

/// The expected state of a product. A *put* is a request that creates the product or changes its
/// terms. The test uses a higher hold time in each put, so the hold time identifies the put.
#[derive(Clone, Debug, Default)]
struct ExpectedProduct {
    stock: u64,
    /// Sequence and hold time of the last put that was answered.
    answered: Option<(u64, u32)>,
    /// Hold times of puts without an answer.
    puts_open: Vec<u32>,
    hold_ms_max: u32,
}

impl Oracle {
    pub fn record(&mut self, frame: &CompletedFrame) {
        match frame {
            CompletedFrame::Request(items) => {
                items.iter().for_each(|request| self.record_request(request));
            }
            CompletedFrame::Reply(items) => {
                for (request, answer) in items {
                    self.answers += 1;
                    self.record_answer(request, answer);
                }
            }
        }
    }

    /// Whether this is the only allowed state of an id.
    pub fn has_only_state(&self, id: ReservationId, state: ReservationState) -> bool {
        self.ids.get(&id).is_some_and(|expected| expected.shown == Some(state))
    }

    /// The ids whose outcome is not known.
    pub fn uncertain_ids(&self) -> impl Iterator<Item = ReservationId> {
        self.ids.iter().filter(|(_, expected)| expected.shown.is_none()).map(|(id, _)| *id)
    }

    /// The highest hold time in any put.
    pub fn hold_ms_max(&self) -> u32 {
        self.products.values().map(|expected| expected.hold_ms_max).max().unwrap_or(0)
    }

    /// Compares a recovered server with the expected state. It must also repeat earlier outcomes,
    /// and continue to sell. The error describes the first difference.
    pub async fn check(&self, client: &Client) -> Result<(), String> {
        let log = Rc::new(RefCell::new(self.reservations.clone()));
        let mut on_sale = None;
        for (&id, expected) in &self.products {
            let found = client.product(id).await.map_err(no_answer)?;
            expected.check(id, found.as_ref())?;
            if let Some(product) = found {
                let terms =
                    InitialTerms { stock: expected.stock, per_user_limit: 0, hold_ms: HOLD_MS };
                log.borrow_mut().add_product(id, terms);
                on_sale = on_sale.or((product.free > 0).then_some(id));
            }
        }
        self.check_ids(client, &log).await?;
        self.check_retries(client, log).await?;
        if let Some(product) = on_sale {
            let outcome =
                client.hold_cart(&new_cart(product, u64::MAX, 1)).await.map_err(no_answer)?;
            if !outcome.is_reserved() {
                return Err(format!("the server does not continue to sell: {outcome:?}"));
            }
        }
        if self.checkouts.orders.is_empty() {
            return Ok(());
        }
        let checkouts = CheckoutLog { drop: DROP.to_owned(), ..self.checkouts.clone() };
        audit(client, &checkouts).await.map(drop)
    }

    async fn check_ids(&self, client: &Client, log: &RefCell<AuditLog>) -> Result<(), String> {
        let found = read_final_state(client, log).await.map_err(no_answer)?;
        log.borrow_mut().check(&found).into_result()?;
        for (id, ExpectedId { request, shown }) in &self.ids {
            let state = found.of(*request).map_or(ReservationState::None, |it| it.state);
            if shown.is_some_and(|shown| shown != state) || state == ReservationState::Expired {
                return Err(format!(
                    "wrong: {id} is {state:?}, and the server has shown {shown:?}"
                ));
            }
        }
        Ok(())
    }

    /// Sends the requests with the highest ids again, if they are known to have had an effect.
    async fn check_retries(
        &self,
        client: &Client,
        log: Rc<RefCell<AuditLog>>,
    ) -> Result<(), String> {
        use ReservationState::{Applied, Cancelled, Confirmed, Held};
        let recording = RecordingClient::new(client.clone(), Rc::clone(&log));
        let has_effect =
            |it: &&ExpectedId| matches!(it.shown, Some(Held | Confirmed | Cancelled | Applied));
        for ExpectedId { request, shown } in
            self.ids.values().rev().filter(has_effect).take(RETRIES)
        {
            if *shown == Some(Cancelled) {
                let late_copy = log.borrow_mut().begin_hold(*request).revision(1);
                match client.hold_cart(&late_copy).await.map_err(no_answer)?.outcome {
                    CartOutcome::Changed { .. } => continue,
                    other => return Err(format!("wrong: a late copy gets {other:?}")),
                }
            }
            let claim = recording.retry(*request).await;
            let repeated = match claim {
                Some(OutcomeClaim::Held { first: false, .. }) => Some(Held),
                Some(OutcomeClaim::Sold { first: false, .. }) => Some(Confirmed),
                Some(OutcomeClaim::Applied { first: false, .. }) => Some(Applied),
                _ => None,
            };
            if repeated != *shown {
                return Err(format!("wrong: the state was {shown:?}, but a retry gets {claim:?}"));
            }
        }
        Ok(())
    }

    fn record_request(&mut self, request: &RequestItem) {
        match request {
            &RequestItem::Hold { id, name, buyer, product, quantity } => {
                let cart = self.record_id(id, |log| log.add_cart(name, product, buyer, quantity));
                let _ = self.reservations.begin_hold(cart);
            }
            RequestItem::Restock(item) => self.record_stock_change(item, RequestPurpose::Restock),
            RequestItem::WriteOff(item) => self.record_stock_change(item, RequestPurpose::WriteOff),
            RequestItem::Pay(id) => {
                let cart = self.allow_end_of_hold(*id);
                self.reservations.begin_payment(cart);
            }
            RequestItem::Empty(id) => {
                let cart = self.allow_end_of_hold(*id);
                let _ = self.reservations.begin_emptying(cart);
            }
            RequestItem::Put(item) => {
                let expected = self.products.entry(item.product()).or_default();
                expected.stock = item.stock().unwrap_or(expected.stock);
                expected.hold_ms_max = expected.hold_ms_max.max(item.terms().hold_ms);
                expected.puts_open.push(item.terms().hold_ms);
            }
            RequestItem::Checkout(order, step) => {
                self.checkouts.record_sent(order, step);
            }
            RequestItem::Query(_) | RequestItem::Other => {}
        }
    }

    fn record_stock_change(&mut self, item: &StockChangeItem, purpose: RequestPurpose) {
        self.record_id(item.id(), |log| {
            log.add_stock_change(item.id(), item.product(), item.quantity(), purpose)
        });
    }

    /// A request that is sent again stays one request.
    fn record_id(
        &mut self,
        id: ReservationId,
        add: impl FnOnce(&mut AuditLog) -> RequestIndex,
    ) -> RequestIndex {
        let new = || ExpectedId { request: add(&mut self.reservations), shown: None };
        self.ids.entry(id).or_insert_with(new).request
    }

    fn allow_end_of_hold(&mut self, id: ReservationId) -> RequestIndex {
        let expected = self.ids.get_mut(&id).expect("each id begins with its first request");
        expected.shown.take_if(|shown| *shown == ReservationState::Held);
        expected.request
    }

    fn record_answer(&mut self, request: &RequestItem, answer: &Answer) {
        let status = answer.status().expect("the status is known in this version");
        let id = match request {
            RequestItem::Put(item) => return self.record_put_answer(item, answer),
            _ if SAY_NOTHING.contains(&status) => return,
            RequestItem::Restock(item) | RequestItem::WriteOff(item) => item.id(),
            RequestItem::Hold { id, .. }
            | RequestItem::Empty(id)
            | RequestItem::Pay(id)
            | RequestItem::Query(id) => *id,
            RequestItem::Checkout(order, step) => {
                let is_done = status != Status::UnknownReservation
                    && state_in(status, answer).is_some_and(|it| !it.took_nothing());
                let result = if is_done { StepResult::Done } else { StepResult::Refused };
                return self.checkouts.record_result(order, step, result, None);
            }
            RequestItem::Other => return,
        };
        let expected = self.ids.get_mut(&id).expect("each answer follows its request");
        let is_read = matches!(request, RequestItem::Query(_));
        let shown = if is_read { Some(answer.state()) } else { state_in(status, answer) };
        assert!(
            expected.shown.is_none() || shown.is_none() || expected.shown == shown,
            "{id}: the answer {answer:?} contradicts {expected:?}"
        );
        expected.shown = shown;
        if is_read {
            return;
        }
        let claim = claim_in(status, answer);
        if matches!(request, RequestItem::Hold { .. }) && !claim.claims_effect() {
            self.reservations.record_no_hold(expected.request, claim, answer.as_of());
        } else {
            self.reservations.record_answer(expected.request, claim, answer.as_of());
        }
    }

    /// Answers can arrive in any order. Their sequences show which put was the last.
    fn record_put_answer(&mut self, item: &PutProductItem, answer: &Answer) {
        let expected =
            self.products.get_mut(&item.product()).expect("each answer follows its request");
        let hold_ms = item.terms().hold_ms;
        if let Some(at) = expected.puts_open.iter().position(|open| *open == hold_ms) {
            expected.puts_open.swap_remove(at);
        }
        if answer.status() == Some(Status::Done) {
            expected.answered = expected.answered.max(Some((answer.sequence(), hold_ms)));
        }
    }
}

impl ExpectedProduct {
    fn check(&self, id: ProductId, found: Option<&Product>) -> Result<(), String> {
        let hold_ms = found.map(|product| product.terms.hold_ms);
        let answered_ms = self.answered.map(|(_, hold_ms)| hold_ms);
        if hold_ms == answered_ms || hold_ms.is_some_and(|it| self.puts_open.contains(&it)) {
            return Ok(());
        }
        Err(format!("lost: product {id} has the hold time {hold_ms:?}, and not {answered_ms:?}"))
    }
}

/// The state that the answer to a change shows. `None` for a refusal, which the server may forget.
fn state_in(status: Status, answer: &Answer) -> Option<ReservationState> {
    match status {
        Status::Reserved => Some(ReservationState::Held),
        Status::Confirmed => Some(ReservationState::Confirmed),
        Status::Cancelled => Some(ReservationState::Cancelled),
        Status::Done => Some(ReservationState::Applied),
        Status::UnknownReservation => Some(ReservationState::None),
        Status::Already => Some(answer.state()),
        _ => None,
    }
}

fn claim_in(status: Status, answer: &Answer) -> OutcomeClaim {
    let sequence = answer.sequence();
    let first = status != Status::Already;
    match state_in(status, answer) {
        // For a first answer, the audit would compare the deadline with a fixed hold time.
        Some(ReservationState::Held) => {
            OutcomeClaim::Held { sequence, deadline_ms: answer.deadline_ms(), first: false }
        }
        Some(ReservationState::Confirmed) => OutcomeClaim::Sold { sequence, first },
        Some(ReservationState::Cancelled) => OutcomeClaim::Released { sequence, first },
        Some(ReservationState::Applied) => OutcomeClaim::Applied { sequence, first },
        _ => {
            let figures = (status == Status::Insufficient).then(|| (answer.free(), answer.held()));
            OutcomeClaim::Refused { status, figures }
        }
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn no_answer(error: Error) -> String {
    format!("no answer: {error}")
}
