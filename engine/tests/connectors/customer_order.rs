//! The order of one customer, from its hold to its payment. It is a purchase, or an order without a
//! reference, whose events an upgraded ledger still has and still makes.

use sluice_client::shop::{HoldResult, ReleaseResult, Settlement};
use sluice_client::{Basket, BuyerKey, Cart, Client, Reference, ReserveOutcome, Shop};

use crate::shop::ABANDONED_SKU;

/// One of this many orders has no reference.
const OLDER_EVERY: u64 = 7;

type Items = [(&'static str, u32)];

/// Each call fails the test unless it has its effect.
pub(crate) struct CustomerOrder {
    client: Client,
    /// The name of the cart, or the id of an older order.
    name: String,
    user: String,
    items: Box<Items>,
    note: &'static str,
    form: OrderForm,
}

enum OrderForm {
    Purchase { reference: Option<Reference> },
    Older { version: u16 },
}

impl CustomerOrder {
    pub(crate) fn id_of(customer: u64) -> String {
        name_of(customer) + if customer.is_multiple_of(OLDER_EVERY) { "" } else { "#1" }
    }

    pub(crate) async fn hold(
        client: &Client,
        customer: u64,
        user: &str,
        items: &Items,
        note: &'static str,
    ) -> Self {
        let form = match customer % OLDER_EVERY {
            0 => OrderForm::Older { version: 0 },
            _ => OrderForm::Purchase { reference: None },
        };
        let (client, name, user) = (client.clone(), name_of(customer), user.to_owned());
        let mut order = Self { client, name, user, items: items.into(), note, form };
        order.send().await;
        order
    }

    pub(crate) async fn change(&mut self, items: &Items) {
        self.items = items.into();
        self.send().await;
    }

    pub(crate) async fn move_to(&mut self, user: &str) {
        let earlier = std::mem::replace(&mut self.user, user.to_owned());
        match self.form {
            OrderForm::Purchase { .. } => self.send().await,
            OrderForm::Older { .. } => {
                let moved = self.client.move_hold(&*self.name, earlier, user).await.unwrap();
                assert!(moved.is_moved(), "{moved:?}");
            }
        }
    }

    pub(crate) async fn release(self) {
        match self.form {
            OrderForm::Purchase { .. } => {
                let cart = Cart::new(self.name, self.user);
                let result = Shop::new(self.client).release(cart).await.unwrap();
                assert!(matches!(result, ReleaseResult::Released { .. }), "{result:?}");
            }
            OrderForm::Older { .. } => {
                assert!(self.client.cancel_order(self.name, 7).await.unwrap().is_released());
            }
        }
    }

    pub(crate) async fn pay(self, keys: &[BuyerKey]) {
        match self.form {
            OrderForm::Purchase { reference } => {
                let (shop, payment) = (Shop::new(self.client), format!("pay-{}", self.name));
                let result = shop.settle_with_keys(reference.unwrap(), &payment, keys).await;
                assert!(matches!(result, Ok(Settlement::Sold { .. })), "{result:?}");
            }
            OrderForm::Older { .. } => {
                let outcome = self.client.confirm_with_keys(self.name, None, keys).await.unwrap();
                assert!(outcome.is_confirmed(), "{outcome:?}");
            }
        }
    }

    async fn send(&mut self) {
        let (name, user, items) = (&*self.name, &*self.user, self.items.to_vec());
        match &mut self.form {
            OrderForm::Purchase { reference } => {
                let cart = Cart::new(name, user).items(items).with_note(self.note);
                match Shop::new(self.client.clone()).hold(cart).await.unwrap() {
                    HoldResult::Held { reference: newest, .. } => *reference = Some(newest),
                    other => panic!("{name}: {other:?}"),
                }
            }
            OrderForm::Older { version } => {
                *version += 1;
                let basket = Basket::new(user).with_id(name).version(*version).items(items);
                let result = self.client.reserve_basket(&basket.with_note(self.note)).await;
                let outcome = result.unwrap().outcome;
                // A short hold can expire before the client has repeated its request to a new
                // leader.
                let has_expired = self.items[0].0 == ABANDONED_SKU
                    && matches!(outcome, ReserveOutcome::HoldEnded { .. });
                assert!(outcome.is_reserved() || has_expired, "{name}: {outcome:?}");
            }
        }
    }
}

fn name_of(customer: u64) -> String {
    format!("2026-{customer:06}")
}
