//! Makes the data that programs of earlier releases have stored: sales, and orders without a
//! reference.
//!
//! It is only for tests whose subject is such data. Each other test holds and settles.

use std::thread;

use sluice_client::{Basket, Client, NamedReserve, SaleChange};

use crate::TIMEOUT;
use crate::harness::run;

/// A program of an earlier release, with the URL of its node. Each method blocks, also in an
/// asynchronous test, and panics if it is refused. Items are written as `TEE=2 CAP`.
pub struct OlderProgram {
    url: String,
}

impl OlderProgram {
    /// Each call makes its own connection.
    pub fn new(url: &str) -> Self {
        Self { url: url.to_owned() }
    }

    /// Creates a sale of these existing products, and opens it.
    pub fn open_sale(&self, name: &str, products: &[&str]) {
        self.call(async |client| {
            assert!(client.put_sale(name, SaleChange::default()).await.unwrap().is_done());
            for product in products {
                let id = client.product_id(*product).await.unwrap().expect("the product exists");
                assert!(client.add_sale_products(name, &[id]).await.remove(0).unwrap().is_done());
            }
            assert!(client.open_sale(name).await.unwrap().is_done());
        });
    }

    /// Holds the units of one product.
    pub fn reserve(&self, id: &str, user: &str, item: &str) {
        let (product, units) = parse_item(item);
        let order = NamedReserve::new(product, user, units).with_id(id);
        let outcome = self.call(async |client| client.reserve_order(&order).await.unwrap());
        assert!(outcome.is_reserved(), "{id}: {outcome:?}");
    }

    /// Holds a basket.
    pub fn basket(&self, id: &str, user: &str, items: &str) {
        self.change(id, 1, user, items);
    }

    /// Gives a basket this version, with these items.
    pub fn change(&self, id: &str, version: u16, user: &str, items: &str) {
        let basket = Basket::new(user).with_id(id).version(version).items(parse_items(items));
        let outcome = self.call(async |client| client.reserve_basket(&basket).await.unwrap());
        assert!(outcome.is_reserved(), "{id}: {outcome:?}");
    }

    /// Sells a hold.
    pub fn confirm(&self, id: &str) {
        let outcome = self.call(async |client| client.confirm_order(id).await.unwrap());
        assert!(outcome.is_confirmed(), "{id}: {outcome:?}");
    }

    /// Sells a basket in one step.
    pub fn buy(&self, id: &str, user: &str, items: &str) {
        let basket = Basket::new(user).with_id(id).items(parse_items(items)).confirm_at_once(true);
        let outcome = self.call(async |client| client.reserve_basket(&basket).await.unwrap());
        let is_sold = matches!(*outcome, sluice_client::ReserveOutcome::Confirmed { .. });
        assert!(is_sold, "{id}: {outcome:?}");
    }

    /// Makes any other call. The caller checks its outcome.
    pub fn call<T: Send>(&self, call: impl AsyncFnOnce(&Client) -> T + Send) -> T {
        let connect_and_call = || {
            run(async {
                call(&Client::builder().deadline(TIMEOUT / 2).connect(&self.url).await.unwrap())
                    .await
            })
        };
        thread::scope(|scope| scope.spawn(connect_and_call).join().unwrap())
    }
}

fn parse_items(items: &str) -> impl Iterator<Item = (&str, u32)> {
    items.split(' ').map(parse_item)
}

fn parse_item(item: &str) -> (&str, u32) {
    item.split_once('=').map_or((item, 1), |(product, units)| (product, units.parse().unwrap()))
}
