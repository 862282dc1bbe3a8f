//! Clients that create load on a server while strace records its system calls.
//!
//! Each client waits for an answer before it sends a request that depends on it. It stores the
//! outcomes that it receives, so that the test can look for them in the recorded system calls.
//! Deliberately not here: the recording.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use fastrand::Rng;
use sluice_audit::buyer_name;
use sluice_client::{
    Cart, Client, ProductTerms, ReservationId, ReservationState, StockChange, TermsChange,
};
use sluice_testkit::harness::checkout::customer::Customer;
use sluice_testkit::harness::checkout::log::{CheckoutLog, StepCounts};
use sluice_testkit::harness::checkout::offers::create_drop;
use tokio::task::JoinSet;

/// The products: id and stock. The last one has few units, so that it sells out.
pub const PRODUCTS: [(u64, u64); 3] = [(1, 1_000_000), (2, 50_000), (3, 12)];

/// The lowest hold time of a product, in milliseconds. It is longer than the test. Each change of a
/// product sets a longer hold time than the last change, so that the changes can be distinguished.
pub const HOLD_MS: u32 = 86_400_000;

/// The name of the drop in which the customers buy.
pub const DROP: &str = "shop";

const CUSTOMERS: u64 = 5;

/// The clients that buy outside of the drop, in addition to the customers.
const CLIENTS: u64 = 2;

/// The order of a customer has about this many times the requests of another order.
const CHECKOUT_WEIGHT: usize = 2;

/// What the clients do in one run of the server.
#[derive(Clone, Debug)]
pub struct ClientScript {
    pub seed: u64,
    /// The ids of stock changes start after this number. The names of carts are made from them.
    pub ids_from: u128,
    /// Number of orders of each client.
    pub orders: usize,
    /// Number of frames that only change terms. They make the log grow.
    pub puts: usize,
    /// The hold time of the first product change.
    pub hold_ms_from: u32,
    /// Ids that the clients query at the start. A state that a query has reported must also survive
    /// a power loss.
    pub ids_to_read: Vec<ReservationId>,
}

/// The outcomes that clients received. After each of them, `on_outcome` is called with the number
/// of outcomes so far.
#[derive(Clone)]
pub struct ReceivedOutcomes {
    outcomes: Rc<RefCell<Vec<(ReservationId, ReservationState)>>>,
    on_outcome: Rc<dyn Fn(usize)>,
}

impl ReceivedOutcomes {
    pub fn new(on_outcome: impl Fn(usize) + 'static) -> Self {
        Self { outcomes: Rc::default(), on_outcome: Rc::new(on_outcome) }
    }

    fn push(&self, id: ReservationId, state: ReservationState) {
        self.outcomes.borrow_mut().push((id, state));
        (self.on_outcome)(self.outcomes.borrow().len());
    }

    pub fn take(&self) -> Vec<(ReservationId, ReservationState)> {
        self.outcomes.take()
    }
}

#[derive(Clone)]
struct ScriptedClient {
    client: Client,
    received: ReceivedOutcomes,
    rng: Rng,
    next_id: u128,
}

fn terms(hold_ms: u32) -> ProductTerms {
    ProductTerms { opens_ms: 0, closes_ms: 0, per_user_limit: 0, hold_ms, unlimited: false }
}

/// Runs the clients until they have finished or the server has ended.
pub async fn run(url: &str, load: &ClientScript, received: &ReceivedOutcomes) {
    let client = Client::builder()
        .connections(2)
        .deadline(Duration::from_secs(20))
        .connect(url)
        .await
        .unwrap();
    for (number, (product, stock)) in (0..).zip(PRODUCTS) {
        let hold_ms = load.hold_ms_from + number;
        if client.put_product(product, stock, terms(hold_ms)).await.is_err() {
            return;
        }
    }
    for id in &load.ids_to_read {
        let _ = client.reservation(*id).await;
    }
    let checkouts = Rc::new(RefCell::new(CheckoutLog::new(DROP)));
    if create_drop(&client, DROP).await.is_err() {
        return;
    }
    let mut tasks = JoinSet::new();
    for number in 0..CUSTOMERS {
        let name = format!("user-{:x}-{number}", load.ids_from);
        let customer = Customer::new(name, !load.seed ^ number, client.clone(), checkouts.clone());
        tasks.spawn_local(check_out(customer, load.orders / CHECKOUT_WEIGHT, checkouts.clone()));
    }
    let scripted_client = ScriptedClient {
        client,
        received: received.clone(),
        rng: Rng::with_seed(load.seed),
        next_id: load.ids_from,
    };
    for number in 0..CLIENTS {
        let mut scripted_client = scripted_client.clone();
        scripted_client.rng = Rng::with_seed(load.seed + number);
        scripted_client.next_id += u128::from(number) << 32;
        let orders = load.orders;
        tasks.spawn_local(async move {
            for _ in 0..orders {
                if scripted_client.order().await.is_none() {
                    break;
                }
            }
        });
    }
    let (puts, from) = (load.puts, load.hold_ms_from + PRODUCTS.len() as u32);
    tasks.spawn_local(async move { scripted_client.put(puts, from).await });
    while let Some(task) = tasks.join_next().await {
        task.unwrap();
    }
}

/// Places at least this many orders, and goes on until a step of each kind was answered. Returns
/// early if the server has ended.
async fn check_out(mut customer: Customer, orders: usize, log: Rc<RefCell<CheckoutLog>>) {
    let has_each_kind = || log.borrow().counts.has_each_kind_since(StepCounts::default());
    let mut placed = 0;
    while placed < orders || !has_each_kind() {
        if customer.check_out().await.is_err() {
            return;
        }
        let wrong_answers = &log.borrow().wrong_answers;
        assert!(wrong_answers.is_empty(), "{wrong_answers:?}");
        placed += 1;
    }
}

impl ScriptedClient {
    /// Holds a cart, and then pays it, empties it, or leaves it held. One call in eight
    /// changes the stock instead. Returns `None` if the server has ended.
    async fn order(&mut self) -> Option<()> {
        self.next_id += 1;
        let id = ReservationId(self.next_id);
        let (product, _) = PRODUCTS[self.rng.usize(..PRODUCTS.len())];
        let quantity = 1 + self.rng.u32(..3);
        if self.rng.usize(..8) == 0 {
            return self.change_stock(id, product, quantity).await;
        }
        let name = format!("cart-{}", (id.0 >> 64) as u64 ^ id.0 as u64);
        let empty = Cart::new(&name, buyer_name(self.rng.u64(..1000)));
        let filled = empty.clone().item(product, quantity).revision(1);
        let Some(reference) = self.client.hold_cart(&filled).await.ok()?.reference else {
            return Some(());
        };
        let state = match self.rng.usize(..3) {
            0 => ReservationState::Held,
            1 => {
                let paid = self.client.settle_payment(reference, "paid", &[], false).await.ok()?;
                assert!(paid.order.is_some(), "{paid:?}");
                ReservationState::Confirmed
            }
            _ => {
                let _ = self.client.hold_cart(&empty.revision(2)).await.ok()?;
                ReservationState::Cancelled
            }
        };
        self.received.push(filled.first_id(), state);
        Some(())
    }

    async fn change_stock(&mut self, id: ReservationId, product: u64, quantity: u32) -> Option<()> {
        let change = StockChange::new(product, quantity).with_new_id(id);
        let outcome = match self.rng.usize(..2) {
            0 => self.client.restock_with(change).await,
            _ => self.client.write_off_with(change).await,
        };
        if outcome.ok()?.is_done() {
            self.received.push(id, ReservationState::Applied);
        }
        Some(())
    }

    /// Sends frames full of changes of terms.
    async fn put(&self, frames: usize, mut hold_ms: u32) {
        const ITEMS: u32 = 900;
        for _ in 0..frames {
            let mut puts = JoinSet::new();
            for _ in 0..ITEMS {
                hold_ms += 1;
                let client = self.client.clone();
                let hold = TermsChange { hold_ms: Some(hold_ms), ..TermsChange::default() };
                puts.spawn_local(async move { client.change_terms(1, hold).await.is_ok() });
            }
            while let Some(done) = puts.join_next().await {
                if !done.unwrap() {
                    return;
                }
            }
        }
    }
}
