//! The steps of a buyer and of a merchant, through the Rust client. Each panics if it is refused.
//!
//! Deliberately not here: the same steps through the command line ([`crate::site`]).

use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_util::future::join_all;
use sluice_client::payments::SettleOutcome;
use sluice_client::{
    Cart, CartOutcome, Client, ProductKey, Reference, ReservationId, ReservationKey, UserKey,
};
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropTerms, NEVER, NO_QUOTA, OfferTerms, ProductChange, StockChange,
};

use crate::TIMEOUT;

const ANSWERS: &str = "the server answers";

/// What a shop keeps of a hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeldCart {
    /// What a payment names.
    pub reference: Reference,
    /// The order, such as `A#1`.
    pub order: ReservationKey,
    /// The id of this order in events.
    pub id: ReservationId,
    /// The sequence of the hold's first event.
    pub sequence: u64,
    /// When the hold expires.
    pub deadline_ms: u64,
}

/// A drop that has begun an hour ago, and never ends. Describe it, and then [apply](Self::apply)
/// it.
#[derive(Clone, Debug)]
#[must_use = "a drop does nothing until it is applied"]
pub struct TestDrop {
    name: String,
    /// What is sent.
    pub change: DropChange,
}

impl TestDrop {
    /// A drop without products and without limits.
    pub fn new(name: &str) -> Self {
        let opens = SystemTime::now().duration_since(UNIX_EPOCH).unwrap() - Duration::from_hours(1);
        let calendar = DropCalendar::once(opens.as_millis() as u64, NEVER);
        Self { name: name.to_owned(), change: DropTerms::new(calendar).into() }
    }

    /// Creates a product that only drops sell, and offers its whole stock.
    pub fn product(mut self, product: impl Into<ProductKey>, stock: u64) -> Self {
        let product = product.into();
        self.change.products.push(ProductChange {
            product: product.clone(),
            stock: Some(StockChange::Create(Some(stock))),
            contains: None,
            is_capacity: None,
        });
        self.offer(product, OfferTerms::new(NO_QUOTA))
    }

    /// Offers a product, or replaces the terms of its offer.
    pub fn offer(mut self, product: impl Into<ProductKey>, terms: OfferTerms) -> Self {
        let product = product.into();
        self.change.offers.retain(|(offered, _)| *offered != product);
        self.change.offers.push((product, Some(terms)));
        self
    }

    /// Changes the terms of the whole drop.
    pub fn terms(mut self, change: impl FnOnce(&mut DropTerms)) -> Self {
        change(&mut self.change.terms);
        self
    }

    /// Creates the drop, or changes the one with its name.
    pub async fn apply(&self, client: &Client) {
        let calls = client.drop_calls(&self.name).unwrap();
        let revision = calls.status().await.expect(ANSWERS).map_or(0, |(it, _)| it.revision);
        let applied = calls.change(revision, &self.change).await.expect(ANSWERS);
        assert!(applied.is_ok(), "the drop {}: {applied:?}", self.name);
    }
}

/// A cart with one item, and with a name that no other cart has.
pub fn new_cart(product: impl Into<ProductKey>, user: impl Into<UserKey>, quantity: u32) -> Cart {
    // The checkers know a cart by the number in its name.
    Cart::new(format!("cart-{}", fastrand::u64(..)), user).item(product, quantity)
}

/// Holds a cart.
pub async fn hold(client: &Client, cart: &Cart) -> HeldCart {
    let result = client.hold_cart(cart).await.expect(ANSWERS);
    let CartOutcome::Reserved { sequence, deadline_ms, .. } = result.outcome else {
        panic!("{cart:?}: {result:?}");
    };
    let order = result.order.expect("a hold has an order");
    let reference = result.reference.expect("a hold has a reference");
    HeldCart { reference, id: order.id(), order, sequence, deadline_ms }
}

/// Holds the carts at once, so that their requests share frames.
pub async fn hold_all(client: &Client, carts: &[Cart]) -> Vec<HeldCart> {
    join_all(carts.iter().map(|cart| hold(client, cart))).await
}

/// Settles the payment `pay-REFERENCE`, which must buy the cart. Returns the sequence of the sale.
pub async fn pay(client: &Client, held: &HeldCart) -> u64 {
    let payment = format!("pay-{}", held.reference);
    let result = client.settle_payment(held.reference, &payment, &[], false).await.expect(ANSWERS);
    let SettleOutcome::Sold { sequence, .. } = result.outcome else {
        panic!("{held:?}: {result:?}");
    };
    sequence
}

/// Pays the carts at once.
pub async fn pay_all(client: &Client, held: &[HeldCart]) {
    join_all(held.iter().map(|held| pay(client, held))).await;
}

/// Holds a cart, and pays it.
pub async fn buy(client: &Client, cart: &Cart) -> HeldCart {
    let held = hold(client, cart).await;
    pay(client, &held).await;
    held
}

/// Connects, makes any calls, and blocks until they have ended, also in an asynchronous test.
pub fn call<T: Send>(url: &str, calls: impl AsyncFnOnce(&Client) -> T + Send) -> T {
    let connect_and_call = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            calls(&Client::builder().deadline(TIMEOUT / 2).connect(url).await.unwrap()).await
        })
    };
    thread::scope(|scope| scope.spawn(connect_and_call).join().unwrap())
}
