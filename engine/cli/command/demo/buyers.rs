//! The buyers of the demo: all that each of them does, from the first attempt until the cart is
//! paid or emptied.
//!
//! A [`RecordingClient`] records every call.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::{Duration, Instant};

use sluice_audit::{OutcomeClaim, RecordingClient, RequestIndex};
use sluice_client::{Error, Product, Ticket};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{sleep, timeout};

use super::funnel::DemoFunnel;
use super::measurements::DemoMeasurements;
use super::sale::{DemoSale, SKU};
use super::workload::{BuyerAttempt, BuyerDecision, DemoWorkload, SendPattern};

/// Maximum number of buyers that wait for an answer at the same time.
const BUYERS_IN_FLIGHT: u64 = 1024;

/// Maximum number of buyers from the waiting queue that send a request at the same time. The
/// *waiting queue* consists of new buyers. They buy the units that are left after the planned
/// attempts.
const QUEUED_BUYERS_IN_FLIGHT: u64 = 256;

/// Interval at which the waiting queue checks for free units.
const QUEUE_POLL: Duration = Duration::from_millis(20);

/// The clients through which the buyers call.
#[derive(Debug)]
pub(super) struct DemoClients {
    /// The client of the buyers that wait for their answers.
    pub(super) waiting: RecordingClient,
    /// The client of the buyers that do not wait: their calls are dropped before the answer.
    pub(super) abandoning: RecordingClient,
}

/// Runs the buyers and measures their calls. One thread uses it. Call [`DemoBuyers::run_attempts`],
/// then [`DemoBuyers::sell_remaining`], then [`DemoBuyers::wait_for_decisions`].
#[derive(Debug)]
pub(super) struct DemoBuyers {
    pub(super) workload: DemoWorkload,
    pub(super) measurements: RefCell<DemoMeasurements>,
    pub(super) funnel: RefCell<DemoFunnel>,
    sale: DemoSale,
    clients: DemoClients,
    next_attempt: Cell<u64>,
    next_queued_buyer: Cell<u64>,
    /// The tasks of buyers that hold units and have not yet paid or cancelled.
    pending_decisions: RefCell<Vec<JoinHandle<()>>>,
    /// Notified when half of the units are taken or half of the attempts are made.
    halfway: Notify,
    halfway_notified: Cell<bool>,
}

impl DemoBuyers {
    pub(super) fn new(workload: DemoWorkload, sale: DemoSale, clients: DemoClients) -> Self {
        Self {
            workload,
            measurements: RefCell::default(),
            funnel: RefCell::default(),
            sale,
            clients,
            next_attempt: Cell::new(0),
            next_queued_buyer: Cell::new(0),
            pending_decisions: RefCell::default(),
            halfway: Notify::new(),
            halfway_notified: Cell::new(false),
        }
    }

    /// Waits until the sale is halfway.
    pub(super) async fn wait_until_halfway(&self) {
        self.halfway.notified().await;
    }

    /// Makes all planned attempts.
    pub(super) async fn run_attempts(self: &Rc<Self>) {
        self.measurements.borrow_mut().opened = Some(Instant::now());
        let start_worker = |_| {
            let buyers = Rc::clone(self);
            spawn_local(async move {
                while let Some(attempt) = buyers.take_next_attempt() {
                    buyers.run_attempt(attempt).await;
                    buyers.measurements.borrow_mut().counts.attempts += 1;
                    buyers.notify_halfway();
                }
            })
        };
        let workers: Vec<_> = (0..BUYERS_IN_FLIGHT).map(start_worker).collect();
        for worker in workers {
            worker.await.expect("buyers do not panic");
        }
        self.measurements.borrow_mut().rush_ended = Some(Instant::now());
    }

    /// Lets buyers from the waiting queue buy the remaining units, including returned ones. Returns
    /// when all units are sold.
    pub(super) async fn sell_remaining(self: &Rc<Self>) -> Result<(), Error> {
        while let Some(product) = self.clients.waiting.client().product(SKU).await? {
            if product.sold >= self.workload.units {
                break;
            }
            if product.free == 0 {
                sleep(QUEUE_POLL).await;
                continue;
            }
            let purchases = (0..product.free.min(QUEUED_BUYERS_IN_FLIGHT)).map(|_| {
                let buyers = Rc::clone(self);
                let client = self.clients.waiting.clone();
                spawn_local(async move { buyers.buy_and_pay(&client).await })
            });
            for purchase in purchases.collect::<Vec<_>>() {
                purchase.await.expect("buyers do not panic");
            }
        }
        Ok(())
    }

    /// Waits until every buyer that wants to pay or to cancel has done so.
    pub(super) async fn wait_for_decisions(&self) {
        loop {
            let Some(decision) = self.pending_decisions.borrow_mut().pop() else { return };
            decision.await.expect("buyers do not panic");
        }
    }

    /// Lets one new buyer hold a cart and pay at once. Returns `false` if the call failed
    /// without an effect. Then the caller should try again.
    pub(super) async fn buy_and_pay(self: &Rc<Self>, client: &RecordingClient) -> bool {
        let number = self.next_queued_buyer.replace(self.next_queued_buyer.get() + 1);
        let user = self.workload.queued_user(number);
        self.funnel.borrow_mut().asked += 1;
        let cart = client.new_cart(self.sale.product, user, 1);
        let claim = self.hold_and_wait(client, cart, self.sale.ticket(user, None)).await;
        self.funnel.borrow_mut().record_end(claim, false);
        if claim.is_held() {
            let payment = Rc::clone(self).pay(client.clone(), cart);
            self.pending_decisions.borrow_mut().push(spawn_local(payment));
        }
        claim != OutcomeClaim::NoEffect
    }

    /// Reads the product, if the server answers within `deadline`.
    pub(super) async fn fetch_product(&self, deadline: Duration) -> Option<Product> {
        self.clients.waiting.client().with_deadline(deadline).product(SKU).await.ok().flatten()
    }

    fn take_next_attempt(&self) -> Option<BuyerAttempt> {
        let number = self.next_attempt.get();
        if number >= self.workload.attempts {
            return None;
        }
        self.next_attempt.set(number + 1);
        Some(self.workload.attempt(number))
    }

    fn notify_halfway(&self) {
        let counts = self.measurements.borrow().counts;
        let half = counts.granted * 2 >= self.workload.units
            || counts.attempts * 2 >= self.workload.attempts;
        if half && !self.halfway_notified.replace(true) {
            self.halfway.notify_one();
        }
    }

    /// Makes one attempt and returns after its answer. If units are held, a separate task pays or
    /// cancels later.
    async fn run_attempt(self: &Rc<Self>, attempt: BuyerAttempt) {
        self.funnel.borrow_mut().asked += 1;
        let ticket = self.sale.ticket(attempt.user, attempt.bot);
        // If a call had no effect, the buyer tries again. It uses a new cart, because the audit
        // checks that the old one never takes units.
        let (cart, claim) = loop {
            let cart = self.clients.waiting.new_cart(self.sale.product, attempt.user, 1);
            let claim = self.send_cart(cart, ticket, attempt.send_pattern).await;
            if claim != OutcomeClaim::NoEffect {
                break (cart, claim);
            }
        };
        self.funnel.borrow_mut().record_end(claim, attempt.bot.is_some());
        if attempt.send_pattern == SendPattern::SendTwice && claim.is_held() {
            // The audit compares the two answers.
            self.clients.waiting.hold_cart(cart, ticket).await;
        }
        if claim.is_held() {
            let decision = Rc::clone(self).carry_out_decision(cart, attempt.decision);
            self.pending_decisions.borrow_mut().push(spawn_local(decision));
        }
    }

    async fn carry_out_decision(self: Rc<Self>, cart: RequestIndex, decision: BuyerDecision) {
        let client = self.clients.waiting.clone();
        match decision {
            BuyerDecision::Pay(after) => {
                sleep(after).await;
                self.pay(client, cart).await;
            }
            BuyerDecision::Cancel(after) => {
                sleep(after).await;
                give_up(&client, cart).await;
            }
            BuyerDecision::PayLate(after) => {
                sleep(self.workload.hold + after).await;
                self.pay(client, cart).await;
            }
            BuyerDecision::LetExpire => {}
        }
    }

    /// Settles the payment until this is answered.
    async fn pay(self: Rc<Self>, client: RecordingClient, cart: RequestIndex) {
        loop {
            if let Some(claim) = client.settle_cart(cart).await {
                let is_paid = matches!(claim, OutcomeClaim::Sold { .. });
                self.funnel.borrow_mut().paid += u64::from(is_paid);
                return;
            }
        }
    }

    async fn send_cart(
        &self,
        cart: RequestIndex,
        ticket: Option<Ticket>,
        pattern: SendPattern,
    ) -> OutcomeClaim {
        let DemoClients { waiting, abandoning } = &self.clients;
        let (SendPattern::AbandonThenEmpty(wait) | SendPattern::AbandonThenRetry(wait)) = pattern
        else {
            return self.hold_and_wait(waiting, cart, ticket).await;
        };
        let sent_at = Instant::now();
        let answer = match timeout(wait, abandoning.hold_cart(cart, ticket)).await {
            Ok(answer) => {
                self.measurements.borrow_mut().record_answer(sent_at, answer);
                answer
            }
            Err(_) if pattern == SendPattern::AbandonThenEmpty(wait) => None,
            Err(_) => waiting.hold_cart(cart, ticket).await,
        };
        match answer {
            Some(claim) => claim,
            None => give_up(waiting, cart).await,
        }
    }

    async fn hold_and_wait(
        &self,
        client: &RecordingClient,
        cart: RequestIndex,
        ticket: Option<Ticket>,
    ) -> OutcomeClaim {
        let sent_at = Instant::now();
        let answer = client.hold_cart(cart, ticket).await;
        self.measurements.borrow_mut().record_answer(sent_at, answer);
        match answer {
            Some(claim) => claim,
            None => give_up(client, cart).await,
        }
    }
}

/// Empties a cart until this is answered.
async fn give_up(client: &RecordingClient, cart: RequestIndex) -> OutcomeClaim {
    loop {
        if let Some(claim) = client.empty_cart(cart).await {
            return claim;
        }
    }
}
