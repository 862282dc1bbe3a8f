//! Callers that send all kinds of requests at random, until they are stopped or aborted. All
//! answers are recorded for the audit, except the answers to reads. Most callers are the customers
//! of [`super::checkout`].

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use sluice_audit::{OutcomeClaim, RecordingClient, RequestIndex};
use sluice_client::{Client, ProductId, UserId};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::timeout;

use super::checkout::log::CheckoutLog;
use super::{SaleLog, TIMEOUT};

/// Number of concurrent callers.
const CALLERS: u64 = 48;

/// So many of them are customers of the drop. The others send single reservations.
const CUSTOMERS: u64 = 42;

/// Maximum number of reservations in one call.
const BATCH_MAX: u64 = 32;

/// Number of users. It is small, so that users reach their limits.
const USERS: u64 = 50;

/// Maximum time until a caller aborts a call, in microseconds.
const ABORT_US_MAX: u64 = 3_000;

/// The reason code in cancel requests. Its value does not matter.
const REASON: u32 = 4;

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
    /// Ids that were used. Callers use them again.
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
    /// changed, paid, emptied, abandoned and refused, and each older kind of step has succeeded.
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
            5..45 => self.reserve_one().await,
            45..60 => self.reserve_batch().await,
            60..70 => self.abort_reserve().await,
            70..80 => self.repeat_request().await,
            80..90 => self.end_earlier_hold().await,
            90..94 => self.cancel_before_reserve().await,
            94..98 => {
                self.client.restock(self.random_product(), self.random_quantity()).await;
            }
            _ => {
                self.client.write_off(self.random_product(), self.random_quantity()).await;
            }
        }
    }

    /// Reads a product and ignores the result, because the audit does not check reads. If the test
    /// uses a `TrafficRecorder`, the checkers find the read in the recorded traffic and check it.
    async fn read_product(&self) {
        let _ = self.client.client().product(self.random_product()).await;
    }

    async fn reserve_one(&self) {
        let request = self.new_request();
        if let Some(outcome) = self.client.reserve(request).await {
            self.used.borrow_mut().push(request);
            if outcome.is_held() {
                self.confirm_or_cancel(request).await;
            }
        }
    }

    async fn reserve_batch(&self) {
        let requests: Vec<RequestIndex> =
            (0..1 + self.rng.below(BATCH_MAX)).map(|_| self.new_request()).collect();
        let outcomes = self.client.reserve_many(&requests).await;
        let held = |(request, outcome): (&RequestIndex, Option<OutcomeClaim>)| {
            outcome.is_some_and(OutcomeClaim::is_held).then_some(*request)
        };
        let mut held: Vec<RequestIndex> = requests.iter().zip(outcomes).filter_map(held).collect();
        self.used.borrow_mut().extend_from_slice(&held);
        held.truncate(held.len() / 2);
        if self.rng.below(2) == 0 {
            self.client.confirm_many(&held).await;
        } else {
            for request in held {
                self.client.cancel(request, REASON).await;
            }
        }
    }

    /// Aborts a reserve call before its answer arrives. Afterwards the caller resolves the id,
    /// repeats the request, or does nothing.
    async fn abort_reserve(&self) {
        let request = self.new_request();
        let wait = Duration::from_micros(self.rng.below(ABORT_US_MAX));
        if timeout(wait, self.client.reserve(request)).await.is_ok() {
            return;
        }
        match self.rng.below(3) {
            0 => drop(self.client.resolve(request).await),
            1 => drop(self.client.retry(request).await),
            _ => {}
        }
    }

    /// Repeats an earlier request. The answer must be the same.
    async fn repeat_request(&self) {
        let Some(request) = self.random_used_request() else { return };
        // A client must not send a reservation again after it was refused, and the audit relies on
        // this rule. So a refused id is only resolved.
        let was_refused = self.client.log().was_refused(request);
        if self.rng.below(2) == 0 || was_refused {
            self.client.resolve(request).await;
        } else {
            self.client.retry(request).await;
        }
    }

    async fn end_earlier_hold(&self) {
        if let Some(request) = self.random_used_request() {
            self.confirm_or_cancel(request).await;
        }
    }

    /// Cancels an id before it is used. A later reservation with this id must fail.
    async fn cancel_before_reserve(&self) {
        let request = self.new_request();
        self.client.cancel(request, REASON).await;
        self.client.retry(request).await;
    }

    async fn confirm_or_cancel(&self, request: RequestIndex) {
        match self.rng.below(10) {
            0..4 => drop(self.client.confirm(request).await),
            4..6 => drop(self.client.cancel(request, REASON).await),
            _ => {}
        }
    }

    fn new_request(&self) -> RequestIndex {
        let user = UserId(1 + self.rng.below(USERS));
        self.client.new_reservation(self.random_product(), user, self.random_quantity())
    }

    fn random_product(&self) -> ProductId {
        self.products[self.rng.below(self.products.len() as u64) as usize]
    }

    fn random_used_request(&self) -> Option<RequestIndex> {
        let used = self.used.borrow();
        let nth = self.rng.below(used.len().max(1) as u64) as usize;
        used.get(nth).copied()
    }

    fn random_quantity(&self) -> u32 {
        1 + self.rng.below(3) as u32
    }
}
