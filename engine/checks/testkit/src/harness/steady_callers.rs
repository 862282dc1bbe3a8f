//! Callers for tests in which no call may fail: each call must get its outcome before its deadline.
//!
//! All answers are recorded for the audit. Deliberately not here: calls that are aborted or
//! repeated ([`super::random_callers`]).

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use sluice_audit::{InitialTerms, OutcomeClaim, RecordingClient, RequestIndex, RequestPurpose};
use sluice_client::{Client, ProductId};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, spawn_local};

use super::checkout::customer::Customer;
use super::checkout::log::StepCounts;
use super::{SaleHarness, SaleLog, SeededRng};

/// Number of concurrent callers.
const CALLERS: u64 = 24;

/// So many of them are customers of a drop. The others buy outside of it, with one item.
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
        let builder = Client::builder().deadline(DEADLINE).connections(2);
        let client = builder.connect(&sale.url).await.unwrap();
        let audit_log = sale.open_sale(&client, &PRODUCTS).await;
        sale.open_drop(&client, &audit_log).await;
        let shared = Rc::new(SteadyCallers {
            rng: SeededRng::new(sale.rng.next()),
            client: audit_log.recording(client.clone()),
            products: audit_log.products(),
            failed: RefCell::default(),
            stopping: Cell::new(false),
            answered: Notify::new(),
        });
        let call_repeatedly = |number| {
            let mut customer = (number < CUSTOMERS)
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
        while log.answer_count() < target || !has_each_kind() {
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
        let buyer = 1 + self.rng.below(USERS);
        let cart = self.client.new_cart(product, buyer, 1 + self.rng.below(3) as u32);
        let outcome = self.client.hold_cart(cart, None).await;
        self.check_outcome("hold", outcome);
        if outcome.is_some_and(OutcomeClaim::is_held) {
            self.pay_or_empty(cart).await;
        }
        if self.rng.below(8) == 0 {
            let read = self.client.client().product(product).await;
            if !matches!(read, Ok(Some(_))) {
                self.failed.borrow_mut().push("product");
            }
        }
        if self.rng.below(16) == 0 {
            let restock = self.client.new_stock_change(product, 1, RequestPurpose::Restock);
            self.check_outcome("restock", self.client.change_stock(restock).await);
        }
    }

    async fn pay_or_empty(&self, cart: RequestIndex) {
        match self.rng.below(3) {
            0 => self.check_outcome("settle", self.client.settle_cart(cart).await),
            1 => self.check_outcome("release", self.client.empty_cart(cart).await),
            _ => {}
        }
    }

    fn check_outcome(&self, call: &'static str, outcome: Option<OutcomeClaim>) {
        if matches!(outcome, None | Some(OutcomeClaim::NoEffect | OutcomeClaim::Tombstoned)) {
            self.failed.borrow_mut().push(call);
        }
    }
}
