//! The worker of the group `stock-line`, which keeps the stock in words for the page.
//!
//! The worker does not count units. An event only tells it to read the counters of the engine
//! again. So a repeated event cannot make the words wrong.

use std::collections::BTreeMap;

use sluice_client::{Client, Delivery, EventKind, Product};

use crate::database::Database;
use crate::settings::ShopError;

/// The events that can change the words. `TermsChanged` also reports a new product.
pub(super) const KINDS: [EventKind; 7] = [
    EventKind::Reserved,
    EventKind::Confirmed,
    EventKind::Cancelled,
    EventKind::Expired,
    EventKind::Restocked,
    EventKind::WrittenOff,
    EventKind::TermsChanged,
];

/// Stores words that are at least as new as these events.
pub(super) async fn process(
    deliveries: &[Delivery],
    client: &Client,
    database: &Database,
) -> Result<(), ShopError> {
    let newest: BTreeMap<_, _> =
        deliveries.iter().map(Delivery::event).map(|event| (event.product, event.index)).collect();
    for (id, index) in newest {
        let Some(product) = client.product(id).await? else { continue };
        if index > product.at.index {
            return Err("the node that answered has not applied the events yet".into());
        }
        database.write_stock_line(id, words(&product), product.at.index).await?;
    }
    Ok(())
}

fn words(product: &Product) -> &'static str {
    match (product.free, product.held) {
        _ if product.terms.unlimited => "plenty",
        (0, 0) => "gone",
        // Units return if their buyers do not pay.
        (0, _) => "held",
        (free, _) if free <= 5 || free <= product.stock / 5 => "few",
        _ => "plenty",
    }
}
