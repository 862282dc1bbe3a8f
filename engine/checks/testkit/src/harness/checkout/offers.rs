//! The drop in which the customers buy. A server can have many, and each has its own products.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use sluice_client::{Client, Error, ProductId};
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropFault, DropTerms, NEVER, NO_QUOTA, OfferTerms, ProductChange,
    StockChange,
};

/// The most units of one user. A customer reaches it with about her third order.
pub const LIMIT: u32 = 8;

/// Only abandoned carts expire during a test.
pub const HOLD_MS: u32 = 86_400_000;
pub const ABANDONED_HOLD_MS: u32 = 40;

/// The third runs out of its quota, and the last out of its stock.
pub const OFFERS: [CheckoutOffer; 4] = [
    CheckoutOffer { name: "shoe", stock: 2_000_000, quota: Some(1_000_000), percent: 50 },
    CheckoutOffer { name: "laces", stock: 1_000_000, quota: None, percent: 40 },
    CheckoutOffer { name: "größe 42", stock: 1_000_000, quota: Some(20), percent: 20 },
    CheckoutOffer { name: "medal", stock: 9, quota: None, percent: 8 },
];

pub struct CheckoutOffer {
    name: &'static str,
    pub stock: u64,
    pub quota: Option<u64>,
    /// The share of the orders that want it.
    pub percent: u8,
}

impl CheckoutOffer {
    pub fn of_product(product: &str) -> &'static Self {
        &OFFERS[Self::number_of(product).0 as usize]
    }

    /// The position of a product in [`OFFERS`].
    pub fn number_of(product: &str) -> ProductId {
        let position = OFFERS.iter().position(|offer| product.ends_with(offer.name));
        ProductId(position.expect("a drop offers it") as u64)
    }

    pub fn product_in(&self, drop: &str) -> String {
        format!("{drop}/{}", self.name)
    }
}

/// Creates a running drop with its products, unless it exists.
pub async fn create_drop(client: &Client, name: &str) -> Result<(), Error> {
    let opens = SystemTime::now().duration_since(UNIX_EPOCH).unwrap() - Duration::from_hours(1);
    let calendar = DropCalendar::once(opens.as_millis() as u64, NEVER);
    let mut change = DropChange::from(DropTerms { limit: LIMIT, ..DropTerms::new(calendar) });
    for offer in &OFFERS {
        let terms =
            OfferTerms { hold_ms: HOLD_MS, ..OfferTerms::new(offer.quota.unwrap_or(NO_QUOTA)) };
        change.offers.push((offer.product_in(name).into(), Some(terms)));
        change.products.push(ProductChange {
            product: offer.product_in(name).into(),
            stock: Some(StockChange::Create(Some(offer.stock))),
            contains: None,
            is_capacity: None,
        });
    }
    if let Err(refusal) = client.drop_calls(name)?.change(0, &change).await? {
        assert_eq!(refusal.fault, DropFault::Outdated, "the drop {name} is refused");
    }
    Ok(())
}
