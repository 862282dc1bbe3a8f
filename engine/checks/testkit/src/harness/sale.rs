//! A sale for tests: the URL for clients, the products, the callers, and the audit of their
//! answers.
//!
//! It works with one server and with a cluster. Deliberately not here: server processes.

use std::cell::{Cell, RefCell};
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use sluice_audit::{
    AuditLog, FinalState, Findings, InitialTerms, RecordingClient, read_final_state,
};
use sluice_client::{Builder, Client, Product, ProductId, ProductTerms, ReadFrom};
use sluice_launcher::cluster::log_tail;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::checkout::audit;
use super::checkout::customer::Customer;
use super::checkout::history::CheckedCarts;
use super::checkout::log::CheckoutLog;
use super::checkout::offers::create_drop;
use super::{RandomCallers, SeededRng, TIMEOUT};
use crate::buying;

/// Interval between two reads of the stock in `stock_after_short_holds`.
const POLL: Duration = Duration::from_millis(20);

/// A test waits for the holds that end within this time.
const SHORT_HOLD_MS: u64 = 10_000;

/// The step of a checkout counts as this many answers. It has several lines with texts, and costs
/// the servers and the audit about as much as so many carts with one item in a batch.
const STEP_WEIGHT: usize = 4;

/// The requests and answers of one sale.
#[derive(Clone)]
pub struct SaleLog {
    /// The carts outside of the drop, and the changes of the stock.
    pub reservations: Rc<RefCell<AuditLog>>,
    /// The carts in the drop.
    pub checkouts: Rc<RefCell<CheckoutLog>>,
}

impl SaleLog {
    /// The products outside of the drop.
    pub fn products(&self) -> Vec<ProductId> {
        self.reservations.borrow().products()
    }

    /// The answers so far, weighted by `STEP_WEIGHT`.
    pub fn answer_count(&self) -> usize {
        self.reservations.borrow().answer_count() + STEP_WEIGHT * self.checkouts.borrow().counts.all
    }

    pub fn has_drop(&self) -> bool {
        !self.checkouts.borrow().drop.is_empty()
    }

    /// A customer of the drop who records her steps in this log. Each needs her own number.
    pub fn customer(&self, number: u64, seed: u64, client: Client) -> Customer {
        let name = format!("{}-user-{number}", self.checkouts.borrow().drop);
        Customer::new(name, seed, client, Rc::clone(&self.checkouts))
    }

    /// A client that records its calls for these products in this log.
    pub fn recording(&self, client: Client) -> RecordingClient {
        RecordingClient::new(client, Rc::clone(&self.reservations))
    }
}

/// The sale of one test. It creates clients and products, and shows the servers' logs when
/// something fails.
pub struct SaleHarness {
    pub seed: u64,
    pub rng: SeededRng,
    pub url: String,
    /// The settings with which each client starts. They contain its token and its TLS settings.
    pub client_settings: Builder,
    /// The log files of the servers.
    logs: Vec<PathBuf>,
    /// Number of lines from the end of each log that are shown when a test fails.
    lines: usize,
    /// The id of the last product that was created.
    products: Cell<u64>,
    checked_carts: RefCell<Vec<CheckedCarts>>,
}

impl SaleHarness {
    pub fn new(seed: u64, logs: Vec<PathBuf>, lines: usize) -> Self {
        Self {
            seed,
            rng: SeededRng::new(seed),
            url: String::new(),
            client_settings: Client::builder(),
            logs,
            lines,
            products: Cell::new(0),
            checked_carts: RefCell::default(),
        }
    }

    pub async fn client(&self) -> Client {
        self.client_reading(ReadFrom::Leader).await
    }

    async fn client_reading(&self, from: ReadFrom) -> Client {
        let builder = self.client_settings.clone().deadline(TIMEOUT);
        builder
            .connections(2)
            .read_from(from)
            .connect(&self.url)
            .await
            .unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()))
    }

    /// Waits until `check` returns a value.
    pub async fn wait_until<T>(&self, what: &str, check: impl Fn() -> Option<T>) -> T {
        let polling = async {
            loop {
                match check() {
                    Some(value) => return value,
                    None => tokio::time::sleep(POLL).await,
                }
            }
        };
        self.wait(what, polling).await
    }

    /// The seed, and the last lines of the servers' logs.
    pub fn log_output(&self) -> String {
        let logs: Vec<String> = self.logs.iter().map(|log| log_tail(log, self.lines)).collect();
        format!("seed {}\n{}", self.seed, logs.join("\n\n"))
    }

    /// Waits for a future. Panics with the servers' logs if it takes longer than [`TIMEOUT`].
    pub async fn wait<T>(&self, what: &str, future: impl Future<Output = T>) -> T {
        match timeout(TIMEOUT, future).await {
            Ok(output) => output,
            Err(_) => panic!("timed out waiting for {what}\n{}", self.log_output()),
        }
    }

    /// Puts new products on sale and returns an audit log that records the answers.
    pub async fn open_sale(&self, client: &Client, initial_terms: &[InitialTerms]) -> SaleLog {
        let mut audit_log = AuditLog::default();
        for initial in initial_terms {
            self.products.set(self.products.get() + 1);
            let product = ProductId(self.products.get());
            let InitialTerms { stock, per_user_limit, hold_ms } = *initial;
            let terms = ProductTerms {
                opens_ms: 0,
                closes_ms: 0,
                per_user_limit,
                hold_ms,
                unlimited: false,
            };
            let put = client.put_product(product, stock, terms).await;
            let put = put.unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()));
            assert!(put.is_done(), "{put:?}\n{}", self.log_output());
            audit_log.add_product(product, *initial);
        }
        SaleLog { reservations: Rc::new(RefCell::new(audit_log)), checkouts: Rc::default() }
    }

    /// Adds a drop to the sale that was opened last.
    pub async fn open_drop(&self, client: &Client, audit_log: &SaleLog) {
        let name = format!("drop-{}", self.products.get());
        let created = create_drop(client, &name).await;
        created.unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()));
        audit_log.checkouts.replace(CheckoutLog::new(&name));
    }

    /// Starts a drop with customers, and a few random callers who buy products with these terms.
    /// All read from any node.
    pub async fn start_sale(&self, initial_terms: &[InitialTerms]) -> RunningSale {
        let client = self.client_reading(ReadFrom::Any).await;
        let audit_log = self.open_sale(&client, initial_terms).await;
        self.open_drop(&client, &audit_log).await;
        let callers = RandomCallers::new(self.rng.next(), client, &audit_log);
        let tasks = callers.start();
        RunningSale { audit_log, callers, tasks }
    }

    /// Starts a sale without a drop. So all callers buy the products with these terms.
    pub async fn start_sale_without_drop(&self, initial_terms: &[InitialTerms]) -> RunningSale {
        let client = self.client_reading(ReadFrom::Any).await;
        let audit_log = self.open_sale(&client, initial_terms).await;
        let callers = RandomCallers::new(self.rng.next(), client, &audit_log);
        let tasks = callers.start();
        RunningSale { audit_log, callers, tasks }
    }

    /// Sells a new product in large frames until `is_done` returns true. This fills the log much
    /// faster than callers do.
    pub async fn fill_log_until(&self, mut is_done: impl FnMut() -> bool) {
        let client = self.client().await;
        let terms = InitialTerms { stock: 10_000_000, per_user_limit: 0, hold_ms: 600_000 };
        let product = self.open_sale(&client, &[terms]).await.products()[0];
        while !is_done() {
            let carts: Vec<_> = (1..=500).map(|user| buying::new_cart(product, user, 1)).collect();
            buying::hold_all(&client, &carts).await;
        }
    }

    /// Reads the current state of all ids and products in an audit log.
    pub async fn read_final_state(&self, audit_log: &SaleLog) -> FinalState {
        let final_state = read_final_state(&self.client().await, &audit_log.reservations).await;
        final_state.unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()))
    }

    /// Waits until all short holds have ended. Returns the products and the sequence of the last
    /// event at that time.
    pub async fn stock_after_short_holds(
        &self,
        client: &Client,
        audit_log: &SaleLog,
    ) -> (Vec<Product>, u64) {
        let products = audit_log.products();
        let drop = audit_log.checkouts.borrow().drop.clone();
        let settled = async {
            loop {
                let before = client.stream_bounds().await.unwrap().last;
                let mut stock = Vec::new();
                for product in &products {
                    stock.extend(client.product(*product).await.unwrap());
                }
                if audit_log.has_drop() {
                    stock.extend(audit::read_products(client, &drop).await.unwrap());
                }
                let ends_soon = |product: &Product| {
                    let soon_ms = product.at.time_ms + SHORT_HOLD_MS;
                    product.held > 0 && product.earliest_return_ms < soon_ms
                };
                let last = client.stream_bounds().await.unwrap().last;
                if last == before && !stock.iter().any(ends_soon) {
                    return (stock, last);
                }
                tokio::time::sleep(POLL).await;
            }
        };
        self.wait("short holds to end", settled).await
    }

    /// Compares all answers in an audit log with the state of the servers. Panics with the details
    /// if an answer was wrong.
    pub async fn audit(&self, audit_log: &SaleLog) -> Findings {
        let final_state = self.read_final_state(audit_log).await;
        let findings = audit_log.reservations.borrow_mut().check(&final_state);
        let findings = findings.into_result();
        let findings = findings.unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()));
        self.audit_checkouts(&audit_log.checkouts).await;
        findings
    }

    /// Panics unless the audits have checked carts that have expired, and carts that the quota and
    /// the limit have refused. [`RandomCallers::wait_for_answers`] makes sure of the other steps.
    pub fn assert_carts_were_checked(&self) {
        let checked = self.checked_carts.borrow();
        eprintln!("{checked:?}");
        assert!(checked.iter().any(|carts| carts.expired > 0));
        assert!(checked.iter().any(|carts| carts.refused_by_quota > 0));
        assert!(checked.iter().any(|carts| carts.refused_by_limit > 0));
    }

    async fn audit_checkouts(&self, log: &RefCell<CheckoutLog>) {
        if log.borrow().orders.is_empty() {
            return;
        }
        let client = self.client().await;
        let audited = async {
            audit::repeat_unanswered(&client, log).await?;
            let log = log.borrow().clone();
            audit::audit(&client, &log).await
        };
        let checked =
            audited.await.unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()));
        self.checked_carts.borrow_mut().push(checked);
    }

    /// Aborts all callers, as if their process had been killed. Then another client gives up half
    /// of the unanswered calls, repeats a quarter, and ignores the rest.
    pub async fn abort_callers(&self, load: RunningSale) -> SaleLog {
        let audit_log = load.abort().await;
        let client = audit_log.recording(self.client().await);
        let unanswered = audit_log.reservations.borrow().unanswered();
        for (nth, request) in unanswered.into_iter().enumerate() {
            match nth % 4 {
                0 | 1 => drop(client.give_up(request).await),
                2 => drop(client.retry(request).await),
                _ => {}
            }
        }
        audit_log
    }
}

/// A running sale.
pub struct RunningSale {
    pub audit_log: SaleLog,
    pub callers: Rc<RandomCallers>,
    tasks: Vec<JoinHandle<()>>,
}

impl RunningSale {
    /// Stops the callers and waits for their current calls.
    pub async fn finish(self) -> SaleLog {
        self.callers.stop();
        for task in self.tasks {
            task.await.unwrap();
        }
        self.audit_log
    }

    /// Aborts the callers during their calls.
    pub async fn abort(self) -> SaleLog {
        for task in self.tasks {
            task.abort();
            let _ = task.await;
        }
        self.audit_log
    }
}
