//! Creates the load of many buyers on a separate thread. The buyers hold carts in a drop through
//! the client crate at a constant rate, and record each answer for an audit.
//!
//! If the outcome of a call is unknown, the buyer empties her cart until the server answers.
//! Deliberately not here: killing nodes.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use serde::Serialize;
use sluice_audit::{
    AuditLog, InitialTerms, OutcomeClaim, RecordingClient, RequestIndex, read_final_state,
};
use sluice_client::{Client, ProductId, ProductTerms};
use tokio::task::{LocalSet, spawn_local};

use crate::error::BenchError;
use crate::workload::{PLENTY, Workload, WorkloadKind};

/// Interval at which due calls are made. This is also the precision of the measured failover time.
const CALL_INTERVAL: Duration = Duration::from_millis(1);

/// Maximum number of concurrent calls. While this many are in flight, further calls are skipped and
/// counted.
const CALLS_MAX: usize = 200_000;

/// The share of the rate at which calls are made while the rate is reduced.
const REDUCED_SHARE: f64 = 0.1;

/// Deadline of a call. It is longer than any acceptable failover.
const DEADLINE: Duration = Duration::from_secs(10);

/// Connections of the client.
const CONNECTIONS: usize = 2;

/// Result of the audit: all recorded answers are compared with the state of the servers.
#[derive(Clone, Debug, Serialize)]
pub struct AuditSummary {
    /// Reservation ids that were used.
    pub ids: usize,
    /// Answers that were recorded.
    pub answers: usize,
    /// Answers that contradict the state of the servers.
    pub contradicted: usize,
    /// Descriptions of the first contradictions.
    pub contradictions: Vec<String>,
    /// Calls that ended with the guarantee that nothing was done.
    pub nothing_done: u64,
    /// Calls that were skipped because too many were in flight.
    pub unsent: u64,
}

/// The buyers and their thread. Call [`start`](Self::start), then
/// [`wait_for_reservation`](Self::wait_for_reservation) after each kill, and
/// [`finish`](Self::finish) for the audit.
#[derive(Debug)]
pub struct Buyers {
    signals: Arc<BuyerSignals>,
    /// Receives the times at which the reported reservations were granted.
    granted: Receiver<Instant>,
    thread: JoinHandle<Result<AuditSummary, BenchError>>,
}

/// Signals from the measurement to the thread of the buyers.
#[derive(Debug, Default)]
struct BuyerSignals {
    /// Whether the buyers must stop making calls.
    must_stop: AtomicBool,
    /// Whether the buyers make calls at only [`REDUCED_SHARE`] of the rate.
    is_rate_reduced: AtomicBool,
    /// If this is set, the thread reports the next granted reservation that was requested at this
    /// time or later, and clears this field.
    report_since: Mutex<Option<Instant>>,
}

impl Buyers {
    /// Puts a product on sale and starts the buyers.
    ///
    /// # Errors
    /// If the server cannot be reached, or refuses the product.
    pub fn start(url: &str, rate: f64) -> Result<Self, BenchError> {
        let (signals, url) = (Arc::new(BuyerSignals::default()), url.to_owned());
        let (granted_sender, granted) = channel();
        let (ready_sender, ready) = channel();
        let thread_signals = Arc::clone(&signals);
        let run = move || run_buyers(&url, rate, thread_signals, granted_sender, &ready_sender);
        let thread = std::thread::Builder::new().name("buyers".to_owned()).spawn(run);
        let thread = thread.map_err(BenchError::io("starting a thread"))?;
        match ready.recv() {
            Ok(()) => Ok(Self { signals, granted, thread }),
            // The thread ended before it was ready. Its result contains the reason.
            Err(_) => Err(thread
                .join()
                .expect("the buyers' thread does not panic")
                .expect_err("the thread ended with an error")),
        }
    }

    /// Waits for a reservation that was requested after `since` and granted. Returns when it was
    /// granted, or `None` after the timeout.
    pub fn wait_for_reservation(&self, since: Instant, timeout: Duration) -> Option<Instant> {
        *self.signals.lock_report_since() = Some(since);
        self.granted.recv_timeout(timeout).ok()
    }

    /// Reduces the rate to the share `REDUCED_SHARE`, or restores it. At the full rate, the buyers
    /// would create many records while a node restarts, and these would increase the measured
    /// restart time.
    pub fn set_rate_reduced(&self, is_rate_reduced: bool) {
        self.signals.is_rate_reduced.store(is_rate_reduced, Ordering::Relaxed);
    }

    /// Stops the buyers, waits for all answers, and compares them with the state of the servers.
    ///
    /// # Errors
    /// If the state of the servers cannot be read.
    ///
    /// # Panics
    /// If the thread of the buyers panicked.
    pub fn finish(self) -> Result<AuditSummary, BenchError> {
        self.signals.must_stop.store(true, Ordering::Relaxed);
        self.thread.join().expect("the buyers' thread does not panic")
    }
}

/// State that all calls share.
struct BuyerContext {
    client: RecordingClient,
    /// The probes use other products.
    product: ProductId,
    signals: Arc<BuyerSignals>,
    granted_sender: Sender<Instant>,
    /// The number of calls that have not ended.
    in_flight: Cell<usize>,
    /// The number of calls that ended with the guarantee that nothing was done.
    nothing_done: Cell<u64>,
}

/// Runs on the thread of the buyers. Sends a message to `ready_sender` when the product is on sale.
fn run_buyers(
    url: &str,
    rate: f64,
    signals: Arc<BuyerSignals>,
    granted_sender: Sender<Instant>,
    ready_sender: &Sender<()>,
) -> Result<AuditSummary, BenchError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(BenchError::io("starting a runtime"))?;
    LocalSet::new().block_on(&runtime, async {
        let builder = Client::builder().name("sluice-bench").connections(CONNECTIONS);
        let client = builder.deadline(DEADLINE).connect(url).await?;
        let audit_log = Rc::new(RefCell::new(AuditLog::default()));
        let product = put_on_sale(&client, &audit_log).await?;
        let context = Rc::new(BuyerContext {
            client: RecordingClient::new(client.clone(), Rc::clone(&audit_log)),
            product,
            signals,
            granted_sender,
            in_flight: Cell::new(0),
            nothing_done: Cell::new(0),
        });
        // Sending fails only if `start` no longer waits for this message.
        let _ = ready_sender.send(());
        let unsent = make_calls(&context, rate).await;
        // The read adds an unused id to each cart.
        let ids = audit_log.borrow().id_count();
        let final_state = read_final_state(&client, &audit_log).await?;
        let findings = audit_log.borrow_mut().check(&final_state);
        Ok(AuditSummary {
            ids,
            answers: findings.answers,
            contradicted: findings.contradiction_count,
            contradictions: findings.contradictions.iter().map(ToString::to_string).collect(),
            nothing_done: context.nothing_done.get(),
            unsent,
        })
    })
}

async fn put_on_sale(
    client: &Client,
    audit_log: &RefCell<AuditLog>,
) -> Result<ProductId, BenchError> {
    let workload = Workload::new(WorkloadKind::Hot);
    let sku = workload.sku();
    let ProductTerms { per_user_limit, hold_ms, .. } = workload.terms();
    workload.open_drop(client).await?;
    let product = client.product(sku).await?;
    let product = product.ok_or(BenchError::CheckFailed("the product was not created"))?.id;
    audit_log.borrow_mut().add_sku(
        product,
        sku,
        InitialTerms { stock: PLENTY, per_user_limit, hold_ms },
    );
    Ok(product)
}

/// Makes calls when they are due, until the load is stopped and all calls have ended. Returns the
/// number of skipped calls.
async fn make_calls(context: &Rc<BuyerContext>, rate: f64) -> u64 {
    let signals = &context.signals;
    let (mut last_tick, mut due_calls, mut user, mut unsent) = (Instant::now(), 0.0, 0, 0);
    let mut interval = tokio::time::interval(CALL_INTERVAL);
    while !signals.must_stop.load(Ordering::Relaxed) || context.in_flight.get() > 0 {
        interval.tick().await;
        if signals.must_stop.load(Ordering::Relaxed) {
            continue;
        }
        let is_rate_reduced = signals.is_rate_reduced.load(Ordering::Relaxed);
        let current_rate = if is_rate_reduced { rate * REDUCED_SHARE } else { rate };
        let now = Instant::now();
        due_calls += now.duration_since(last_tick).as_secs_f64() * current_rate;
        last_tick = now;
        while due_calls >= 1.0 {
            (due_calls, user) = (due_calls - 1.0, user + 1);
            if context.in_flight.get() >= CALLS_MAX {
                unsent += 1;
                continue;
            }
            context.in_flight.set(context.in_flight.get() + 1);
            spawn_local(hold_cart(Rc::clone(context), user));
        }
    }
    unsent
}

/// Holds a cart with one unit for this user. If the outcome is unknown, gives it up.
async fn hold_cart(context: Rc<BuyerContext>, user: u64) {
    let request = context.client.new_cart(context.product, user, 1);
    let requested_at = Instant::now();
    match context.client.hold_cart(request, None).await {
        Some(claim) if claim.is_held() => {
            context.signals.report_granted(requested_at, &context.granted_sender);
        }
        Some(OutcomeClaim::NoEffect) => context.nothing_done.set(context.nothing_done.get() + 1),
        Some(_) => {}
        None => give_up(&context.client, request).await,
    }
    context.in_flight.set(context.in_flight.get() - 1);
}

/// Empties a cart until the server answers.
async fn give_up(client: &RecordingClient, request: RequestIndex) {
    while client.empty_cart(request).await.is_none() {}
}

impl BuyerSignals {
    fn lock_report_since(&self) -> MutexGuard<'_, Option<Instant>> {
        self.report_since.lock().expect("no thread panics while it holds the lock")
    }

    /// Reports that a reservation was granted, if the measurement waits for one and the reservation
    /// was requested late enough.
    fn report_granted(&self, requested_at: Instant, granted_sender: &Sender<Instant>) {
        let mut report_since = self.lock_report_since();
        if report_since.is_some_and(|since| requested_at >= since) {
            *report_since = None;
            // Sending fails only if the receiver is gone.
            let _ = granted_sender.send(Instant::now());
        }
    }
}
