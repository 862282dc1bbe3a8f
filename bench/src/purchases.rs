//! Holds carts and settles them through the client crate, as a shop does.

use std::ops::Range;

use sluice_client::shop::{HoldResult, Settlement};
use sluice_client::{Cart, Reference, Shop};
use tokio::task::JoinSet;

use crate::error::BenchError;

/// The buyers who wait at once. With fewer, the frames of the client are not full.
const CALLERS: u64 = 4_096;

/// Fails unless the cart is held.
pub(crate) async fn hold(shop: &Shop, cart: Cart) -> Result<Reference, BenchError> {
    match shop.hold(cart).await? {
        HoldResult::Held { reference, .. } => Ok(reference),
        other => Err(BenchError::Protocol(format!("a cart was not held: {other:?}"))),
    }
}

/// Fails unless the payment buys its cart.
pub(crate) async fn settle(shop: &Shop, reference: Reference) -> Result<(), BenchError> {
    match shop.settle(reference, &format!("pay-{reference}")).await? {
        Settlement::Sold { .. } => Ok(()),
        other => Err(BenchError::Protocol(format!("a cart was not sold: {other:?}"))),
    }
}

/// Holds the cart of each number, with many callers at once.
pub(crate) async fn hold_all(
    shop: &Shop,
    numbers: Range<u64>,
    cart_of: impl Fn(u64) -> Cart + Clone + Send + 'static,
) -> Result<(), BenchError> {
    let mut callers = JoinSet::new();
    for first in numbers.clone().take(CALLERS as usize) {
        let (shop, cart_of) = (shop.clone(), cart_of.clone());
        let own_numbers = (first..numbers.end).step_by(CALLERS as usize);
        callers.spawn(async move {
            for number in own_numbers {
                hold(&shop, cart_of(number)).await?;
            }
            Ok(())
        });
    }
    callers.join_all().await.into_iter().collect()
}
