//! A customer who takes an order through its steps, one at a time, and records them.

use std::cell::RefCell;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::rc::Rc;

use fastrand::Rng;
use sluice_client::{Client, Error, Reference};

use super::log::{CheckoutLog, StepAnswer};
use super::offers::OFFERS;
use super::order::{EditStamp, OrderContents, OrderStep, next_order};
use super::request::send_step;

/// After so many orders a customer takes another name. Otherwise the limit would refuse all.
const ORDERS_PER_USER: u64 = 4;

pub struct Customer {
    client: Client,
    log: Rc<RefCell<CheckoutLog>>,
    rng: Rng,
    name: String,
    orders: u64,
    /// That of her last request for a cart.
    stamp: EditStamp,
}

/// What a customer knows about her hold.
struct CustomerHold {
    order: String,
    reference: Reference,
    deadline_ms: u64,
    contents: OrderContents,
}

impl Customer {
    /// No other customer of the server may have this name, because her ids are made from it.
    pub fn new(name: String, seed: u64, client: Client, log: Rc<RefCell<CheckoutLog>>) -> Self {
        Self {
            client,
            log,
            rng: Rng::with_seed(seed),
            name,
            orders: 0,
            stamp: EditStamp::Revision(0),
        }
    }

    /// Places a new order. She can leave after each step, so a server has orders in each state.
    ///
    /// # Errors
    /// A step has got no answer. Its result stays unknown.
    pub async fn check_out(&mut self) -> Result<(), Error> {
        self.orders += 1;
        let order = format!("{}-{}", self.name, self.orders);
        let contents = self.random_contents(self.guest());
        // The checkers know a cart by the number in its name.
        let number = BuildHasherDefault::<DefaultHasher>::new().hash_one(order);
        let order = format!("cart-{number}#1");
        self.stamp = if self.rng.bool() { EditStamp::Revision(0) } else { EditStamp::Tagged(0) };
        if self.is_one_in(6) {
            let stamp = self.next_stamp();
            return self.send(&order, OrderStep::Abandon { stamp, contents }).await;
        }
        self.buy_cart(order, contents).await
    }

    async fn buy_cart(&mut self, mut order: String, contents: OrderContents) -> Result<(), Error> {
        while let Some(mut hold) = self.hold_cart(&order, contents.clone()).await? {
            // She clicks twice.
            if self.is_one_in(6) {
                hold = self.hold_cart(&order, contents.clone()).await?.unwrap_or(hold);
            }
            if self.is_one_in(5) {
                let deadline_ms = hold.deadline_ms + 1_000;
                self.send(&order, OrderStep::Extend { deadline_ms }).await?;
            }
            if self.rng.bool() {
                let user = if self.is_one_in(3) { self.account() } else { self.guest() };
                let changed = self.random_contents(user);
                hold = self.hold_cart(&order, changed).await?.unwrap_or(hold);
            }
            // A delayed copy with the cart's revision would hold it anew after a cancel.
            if matches!(self.stamp, EditStamp::Tagged(_)) && self.is_one_in(12) {
                return self.send(&order, OrderStep::Cancel).await;
            }
            if !self.is_one_in(3) {
                return self.pay(hold).await;
            }
            let stamp = self.next_stamp();
            self.send(&order, OrderStep::Empty { stamp, user: hold.contents.user }).await?;
            if self.rng.bool() {
                break;
            }
            order = next_order(&order);
        }
        Ok(())
    }

    /// Pays for the version that the last answer has named, and may return some units.
    async fn pay(&mut self, hold: CustomerHold) -> Result<(), Error> {
        let CustomerHold { order, reference, contents, .. } = hold;
        let mut items = contents.items;
        if self.is_leaving() {
            return Ok(());
        }
        self.send(&order, OrderStep::Pay { reference }).await?;
        while !items.is_empty() && self.is_one_in(3) {
            let id = format!("{order}-return-{}", items.len());
            let returned = items.split_off(self.rng.usize(..items.len()));
            let products = returned.into_iter().map(|(product, _)| product).collect();
            let reference = self.rng.bool().then_some(reference);
            let step = OrderStep::Return { id, reference, products, writes_off: self.rng.bool() };
            self.send(&order, step).await?;
        }
        Ok(())
    }

    fn is_leaving(&mut self) -> bool {
        self.is_one_in(8)
    }

    fn is_one_in(&mut self, cases: u8) -> bool {
        self.rng.u8(..cases) == 0
    }

    fn guest(&self) -> String {
        format!("{}.{}", self.name, (self.orders - 1) / ORDERS_PER_USER)
    }

    fn account(&self) -> String {
        self.guest() + "@example.org"
    }

    fn random_contents(&mut self, user: String) -> OrderContents {
        let mut items = Vec::new();
        while items.is_empty() {
            for offer in &OFFERS {
                if self.rng.u8(..100) < offer.percent {
                    items.push((offer.product_in(&self.log.borrow().drop), self.rng.u32(1..=3)));
                }
            }
        }
        self.rng.shuffle(&mut items);
        // Long notes fill the log, so that a short test has snapshots.
        let note = format!("gift {:08x} ", self.rng.u32(..)).repeat(self.rng.usize(8..=18));
        OrderContents { user, note, items }
    }

    fn next_stamp(&mut self) -> EditStamp {
        let (EditStamp::Revision(number) | EditStamp::Tagged(number)) = &mut self.stamp;
        *number += 1;
        self.stamp
    }

    /// Gives the cart these contents. `None` if it is refused.
    async fn hold_cart(
        &mut self,
        order: &str,
        contents: OrderContents,
    ) -> Result<Option<CustomerHold>, Error> {
        let step = OrderStep::Cart { stamp: self.next_stamp(), contents: contents.clone() };
        Ok(match send_step(&self.client, &self.log, order, &step).await? {
            Some(StepAnswer::Held { order, reference, deadline_ms, .. }) => {
                Some(CustomerHold { order, reference, deadline_ms, contents })
            }
            _ => None,
        })
    }

    async fn send(&self, order: &str, step: OrderStep) -> Result<(), Error> {
        send_step(&self.client, &self.log, order, &step).await.map(drop)
    }
}
