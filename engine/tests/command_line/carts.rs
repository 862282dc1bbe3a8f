//! Holds and pays carts with the Rust client, where the command line would be too slow.

use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::{StreamExt, stream};
use sluice_client::shop::{HoldResult, Settlement};
use sluice_client::{Cart, Client, Reference, ReservationKey, Shop};
use sluice_testkit::TIMEOUT;

/// The calls of a crowd that are under way at once.
const CALLERS: usize = 1000;

/// A client that waits for a busy machine.
pub async fn connect(url: &str) -> Client {
    Client::builder().deadline(TIMEOUT / 2).connect(url).await.unwrap()
}

/// A name that no other cart has.
pub fn new_cart_name() -> String {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    format!("cart-{}", COUNT.fetch_add(1, Ordering::Relaxed))
}

/// Returns the id of the order, and its reference. Panics after a refusal.
pub async fn hold(client: &Client, cart: Cart) -> (ReservationKey, Reference) {
    match Shop::new(client.clone()).hold(cart).await.unwrap() {
        HoldResult::Held { order, reference, .. } => (order, reference),
        other => panic!("{other:?}"),
    }
}

/// Panics unless the payment buys its cart.
pub async fn settle(client: &Client, reference: Reference) {
    let settled = Shop::new(client.clone()).settle(reference, &format!("pay-{reference}")).await;
    assert!(matches!(settled, Ok(Settlement::Sold { .. })), "{settled:?}");
}

/// Returns the number of the carts that are held.
pub async fn hold_all(client: &Client, carts: impl IntoIterator<Item = Cart>) -> usize {
    references(client, carts).await.len()
}

/// Pays each cart that is held. Returns their number.
pub async fn buy_all(client: &Client, carts: impl IntoIterator<Item = Cart>) -> usize {
    let payments = references(client, carts).await.into_iter().map(|it| settle(client, it));
    stream::iter(payments).buffer_unordered(CALLERS).count().await
}

async fn references(client: &Client, carts: impl IntoIterator<Item = Cart>) -> Vec<Reference> {
    let shop = Shop::new(client.clone());
    let mut results = stream::iter(carts).map(|cart| shop.hold(cart)).buffer_unordered(CALLERS);
    let mut references = Vec::new();
    while let Some(result) = results.next().await {
        match result.unwrap() {
            HoldResult::Held { reference, .. } => references.push(reference),
            HoldResult::Refused(_) => {}
            other => panic!("{other:?}"),
        }
    }
    references
}
