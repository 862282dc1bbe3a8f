//! Callers for tests in which no call may fail: each call must get its outcome before its deadline.
//!
//! All answers are recorded for the audit. Deliberately not here: calls that are aborted or
//! repeated ([`super::random_callers`]).

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use sluice_audit::{InitialTerms, OutcomeClaim, RecordingClient, RequestIndex};
use sluice_client::{Client, ProductId, UserId};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, spawn_local};

use super::checkout::customer::Customer;
use super::checkout::log::StepCounts;
use super::{SaleHarness, SaleLog, SeededRng};

/// Number of concurrent callers.
const CALLERS: u64 = 24;

/// So many of them are customers of a drop. The others send single reservations.
const CUSTOMERS: u64 = 18;

/// Deadline of a call. A new leader must be elected and found within this time.
pub const DEADLINE: Duration = Duration::from_secs(5);

/// The first product never sells out, users reach their limit on the second, and the third sells
/// out.
const PRODUCTS: [InitialTerms; 3] = [
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
    InitialTerms { stock: 1_000_000, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 50, per_user_limit: 0, hold_ms: 200 },
];

const USERS: u64 = 300;

/// State that the callers share.
pub struct SteadyCallers {
    rng: SeededRng,
    client: RecordingClient,
    products: Vec<ProductId>,
    /// The kinds of the calls that got no outcome.
    failed: RefCell<Vec<&'static str>>,
    stopping: Cell<bool>,
    answered: Notify,
}

/// Running callers.
pub struct RunningCallers {
    pub shared: Rc<SteadyCallers>,
    pub audit_log: SaleLog,
    tasks: Vec<JoinHandle<()>>,
}

impl RunningCallers {
    pub async fn start(sale: &SaleHarness) -> Self {
        Self::start_with_customers(sale, CUSTOMERS).await
    }

    /// Without customers, the callers send only requests that each release knows.
    pub async fn start_with_customers(sale: &SaleHarness, customers: u64) -> Self {
        let builder = Client::builder().deadline(DEADLINE).connections(2);
        let client = builder.connect(&sale.url).await.unwrap();
        let audit_log = sale.open_sale(&client, &PRODUCTS).await;
        if customers > 0 {
            sale.open_drop(&client, &audit_log).await;
        }
        let shared = Rc::new(SteadyCallers {
            rng: SeededRng::new(sale.rng.next()),
            client: audit_log.recording(client.clone()),
            products: audit_log.products(),
            failed: RefCell::default(),
            stopping: Cell::new(false),
            answered: Notify::new(),
        });
        let call_repeatedly = |number| {
            let mut customer = (number < customers)
                .then(|| audit_log.customer(number, sale.rng.next(), client.clone()));
            let shared = Rc::clone(&shared);
            spawn_local(async move {
                while !shared.stopping.get() {
                    match &mut customer {
                        Some(customer) => shared.check_out(customer).await,
                        None => shared.call().await,
                    }
                    shared.answered.notify_one();
                }
            })
        };
        Self { tasks: (0..CALLERS).map(call_repeatedly).collect(), shared, audit_log }
    }

    /// Waits until the callers have received `more` answers, and the customers have had each kind
    /// of step at least once.
    pub async fn wait_for_answers(&self, more: usize) {
        let log = &self.audit_log;
        let target = log.answer_count() + more;
        let has_each_kind =
            || log.checkouts.borrow().counts.has_each_kind_since(StepCounts::default());
        while log.answer_count() < target || (log.has_drop() && !has_each_kind()) {
            self.shared.answered.notified().await;
        }
    }

    /// Stops the callers after their current calls. Panics if any call failed.
    pub async fn finish(self, sale: &SaleHarness) -> SaleLog {
        self.shared.stopping.set(true);
        for task in self.tasks {
            task.await.unwrap();
        }
        let failed = self.shared.failed.borrow();
        assert!(
            failed.is_empty(),
            "{} calls failed: {failed:?}\n{}",
            failed.len(),
            sale.log_output()
        );
        self.audit_log
    }
}

impl SteadyCallers {
    async fn check_out(&self, customer: &mut Customer) {
        if customer.check_out().await.is_err() {
            self.failed.borrow_mut().push("checkout");
        }
    }

    async fn call(&self) {
        let product = self.products[self.rng.below(self.products.len() as u64) as usize];
        let user = UserId(1 + self.rng.below(USERS));
        let request = self.client.new_reservation(product, user, 1 + self.rng.below(3) as u32);
        let outcome = self.client.reserve(request).await;
        self.check_outcome("reserve", outcome);
        if outcome.is_some_and(OutcomeClaim::is_held) {
            self.confirm_or_cancel(request).await;
        }
        if self.rng.below(8) == 0 {
            let read = self.client.client().product(product).await;
            if !matches!(read, Ok(Some(_))) {
                self.failed.borrow_mut().push("product");
            }
        }
        if self.rng.below(16) == 0 {
            self.check_outcome("restock", self.client.restock(product, 1).await);
        }
    }

    async fn confirm_or_cancel(&self, request: RequestIndex) {
        match self.rng.below(3) {
            0 => self.check_outcome("confirm", self.client.confirm(request).await),
            1 => self.check_outcome("cancel", self.client.cancel(request, 1).await),
            _ => {}
        }
    }

    fn check_outcome(&self, call: &'static str, outcome: Option<OutcomeClaim>) {
        if matches!(outcome, None | Some(OutcomeClaim::NoEffect | OutcomeClaim::Tombstoned)) {
            self.failed.borrow_mut().push(call);
        }
    }
}
