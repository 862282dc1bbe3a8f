//! Callers that send all kinds of requests at random, until they are stopped or aborted. All
//! answers are recorded for the audit, except the answers to reads. Most callers are the customers
//! of [`super::checkout`].

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::join_all;
use sluice_audit::{OutcomeClaim, RecordingClient, RequestIndex, RequestPurpose};
use sluice_client::{Client, ProductId};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::timeout;

use super::checkout::log::CheckoutLog;
use super::{SaleLog, TIMEOUT};

/// Number of concurrent callers.
const CALLERS: u64 = 48;

/// So many of them are customers of the drop. The others buy outside of it, with one item.
const CUSTOMERS: u64 = 42;

/// Maximum number of carts that a caller holds at once.
const BATCH_MAX: u64 = 32;

/// Number of users. It is small, so that users reach their limits.
const USERS: u64 = 50;

/// Maximum time until a caller aborts a call, in microseconds.
const ABORT_US_MAX: u64 = 3_000;

/// Random numbers that the tasks of one thread share. The same seed gives the same numbers.
#[derive(Debug)]
pub struct SeededRng(RefCell<fastrand::Rng>);

impl SeededRng {
    pub fn new(seed: u64) -> Self {
        Self(RefCell::new(fastrand::Rng::with_seed(seed)))
    }

    pub fn next(&self) -> u64 {
        self.0.borrow_mut().u64(..)
    }

    pub fn below(&self, bound: u64) -> u64 {
        self.0.borrow_mut().u64(..bound)
    }
}

/// The callers and their shared state. Call [`start`](Self::start) once, wait with
/// [`wait_for_answers`](Self::wait_for_answers), and end with [`stop`](Self::stop).
pub struct RandomCallers {
    rng: SeededRng,
    client: RecordingClient,
    products: Vec<ProductId>,
    log: SaleLog,
    /// Carts whose last call was answered. A caller takes one out while it uses it again.
    used: RefCell<Vec<RequestIndex>>,
    stopping: Cell<bool>,
    /// `reached` is notified when this number of answers is reached.
    notify_at: Cell<usize>,
    reached: Notify,
}

impl RandomCallers {
    pub fn new(seed: u64, client: Client, log: &SaleLog) -> Rc<Self> {
        Rc::new(Self {
            rng: SeededRng::new(seed),
            client: log.recording(client),
            products: log.products(),
            log: log.clone(),
            used: RefCell::default(),
            stopping: Cell::new(false),
            notify_at: Cell::new(usize::MAX),
            reached: Notify::new(),
        })
    }

    pub fn start(self: &Rc<Self>) -> Vec<JoinHandle<()>> {
        let call_repeatedly = |number| {
            let mut customer = (self.log.has_drop() && number < CUSTOMERS)
                .then(|| self.log.customer(number, self.rng.next(), self.client.client().clone()));
            let callers = Rc::clone(self);
            spawn_local(async move {
                while !callers.stopping.get() {
                    match &mut customer {
                        // The audit sends a step without an answer again.
                        Some(customer) => _ = customer.check_out().await,
                        None => callers.send_random_request().await,
                    }
                    if callers.log.answer_count() >= callers.notify_at.get() {
                        callers.reached.notify_one();
                    }
                }
            })
        };
        (0..CALLERS).map(call_repeatedly).collect()
    }

    /// Waits until the callers have received `more` answers. It also waits until carts were held,
    /// changed, paid, emptied, abandoned and refused, and holds were extended and units returned.
    /// So a fault after it has these to lose.
    pub async fn wait_for_answers(&self, more: usize) {
        let earlier = self.log.checkouts.borrow().counts;
        let target = self.log.answer_count() + more;
        self.notify_at.set(target);
        // A notification for an earlier target may still be pending, so the count is checked again.
        while self.log.answer_count() < target {
            self.reached.notified().await;
        }
        if !self.log.has_drop() {
            return;
        }
        let check_out = async {
            while !self.log.checkouts.borrow().counts.has_each_kind_since(earlier) {
                self.reached.notified().await;
            }
        };
        if timeout(TIMEOUT, check_out).await.is_err() {
            let CheckoutLog { counts, wrong_answers, .. } = &*self.log.checkouts.borrow();
            panic!("checkouts do not succeed: {earlier:?}, then {counts:?}; {wrong_answers:?}");
        }
    }

    pub fn stop(&self) {
        self.stopping.set(true);
    }

    async fn send_random_request(&self) {
        match self.rng.below(100) {
            0..5 => self.read_product().await,
            5..45 => self.buy(self.new_cart()).await,
            45..60 => self.buy_many().await,
            60..70 => self.abort_hold().await,
            70..80 => self.hold_earlier_cart().await,
            80..90 => self.end_earlier_cart().await,
            90..92 => self.empty_before_hold().await,
            92..94 => self.give_up_restock().await,
            94..98 => self.change_stock(RequestPurpose::Restock).await,
            _ => self.change_stock(RequestPurpose::WriteOff).await,
        }
    }

    /// Reads a product and ignores the result, because the audit does not check reads. If the test
    /// uses a `TrafficRecorder`, the checkers find the read in the recorded traffic and check it.
    async fn read_product(&self) {
        let _ = self.client.client().product(self.random_product()).await;
    }

    async fn buy(&self, cart: RequestIndex) {
        match self.client.hold_cart(cart, None).await {
            Some(claim) if claim.is_held() => self.pay_or_empty(cart).await,
            answer => self.keep(cart, answer),
        }
    }

    /// The requests share their frames.
    async fn buy_many(&self) {
        join_all((0..=self.rng.below(BATCH_MAX)).map(|_| self.buy(self.new_cart()))).await;
    }

    /// Aborts a hold before its answer arrives. Afterwards the caller empties the cart, holds it
    /// again, or does nothing.
    async fn abort_hold(&self) {
        let cart = self.new_cart();
        let wait = Duration::from_micros(self.rng.below(ABORT_US_MAX));
        if timeout(wait, self.client.hold_cart(cart, None)).await.is_ok() {
            return;
        }
        match self.rng.below(3) {
            0 => drop(self.client.empty_cart(cart).await),
            1 => self.buy(cart).await,
            _ => {}
        }
    }

    /// The cart may be held or paid, its hold may have ended, or it may have been refused.
    async fn hold_earlier_cart(&self) {
        if let Some(cart) = self.take_used_cart() {
            self.keep(cart, self.client.hold_cart(cart, None).await);
        }
    }

    /// Many of these payments are late, or are repeated.
    async fn end_earlier_cart(&self) {
        if let Some(cart) = self.take_used_cart() {
            self.pay_or_empty(cart).await;
        }
    }

    async fn empty_before_hold(&self) {
        let cart = self.new_cart();
        self.client.empty_cart(cart).await;
        self.buy(cart).await;
    }

    /// Gives an id up before it is used. The restock with this id must then have no effect.
    async fn give_up_restock(&self) {
        let restock = self.new_stock_change(RequestPurpose::Restock);
        self.client.give_up(restock).await;
        self.client.retry(restock).await;
    }

    /// A change that has had an effect is sometimes repeated. The answer must be the same.
    async fn change_stock(&self, purpose: RequestPurpose) {
        let change = self.new_stock_change(purpose);
        let answer = self.client.change_stock(change).await;
        if answer.is_none_or(OutcomeClaim::claims_effect) && self.rng.below(4) == 0 {
            self.client.retry(change).await;
        }
    }

    async fn pay_or_empty(&self, cart: RequestIndex) {
        let has_reference = self.client.log().has_reference(cart);
        match self.rng.below(10) {
            0..4 if has_reference => self.keep(cart, self.client.settle_cart(cart).await),
            4..6 => self.keep(cart, self.client.empty_cart(cart).await),
            _ => self.used.borrow_mut().push(cart),
        }
    }

    fn keep(&self, cart: RequestIndex, answer: Option<OutcomeClaim>) {
        self.used.borrow_mut().extend(answer.and(Some(cart)));
    }

    fn take_used_cart(&self) -> Option<RequestIndex> {
        let mut used = self.used.borrow_mut();
        let count = used.len() as u64;
        (count > 0).then(|| used.swap_remove(self.rng.below(count) as usize))
    }

    fn new_cart(&self) -> RequestIndex {
        let buyer = 1 + self.rng.below(USERS);
        self.client.new_cart(self.random_product(), buyer, self.random_quantity())
    }

    fn new_stock_change(&self, purpose: RequestPurpose) -> RequestIndex {
        self.client.new_stock_change(self.random_product(), self.random_quantity(), purpose)
    }

    fn random_product(&self) -> ProductId {
        self.products[self.rng.below(self.products.len() as u64) as usize]
    }

    fn random_quantity(&self) -> u32 {
        1 + self.rng.below(3) as u32
    }
}
