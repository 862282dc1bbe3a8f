//! A customer who takes an order through its steps, one at a time, and records them.

use std::cell::RefCell;
use std::rc::Rc;

use fastrand::Rng;
use sluice_client::{
    Basket, CancelOutcome, Client, ConfirmOutcome, Error, ExtendOutcome, MoveOutcome, ProductTerms,
    ReserveOutcome, Return, ReturnOutcome,
};

use super::log::{CheckoutLog, StepResult};
use super::order::OrderStep;

/// The products with their stock. The last one sells out, so that whole baskets are refused.
const PRODUCTS: [(&str, u64); 4] =
    [("shoe", 1_000_000), ("laces", 1_000_000), ("größe 42", 1_000_000), ("medal", 9)];

/// No hold expires during a test.
const HOLD_MS: u32 = 86_400_000;

/// The reason code in cancel requests. Its value does not matter.
const REASON: u32 = 5;

/// The products of one sale, with their stock.
pub fn products_of(sale: &str) -> Vec<(String, u64)> {
    PRODUCTS.map(|(name, stock)| (format!("{sale}/{name}"), stock)).into()
}

/// Creates the products of a log, unless they exist.
pub async fn put_products(client: &Client, log: &RefCell<CheckoutLog>) -> Result<(), Error> {
    let products = log.borrow().products.clone();
    for (product, stock) in products {
        let terms = ProductTerms { hold_ms: HOLD_MS, ..ProductTerms::default() };
        let put = client.put_product(product.as_str(), stock, terms).await?;
        assert!(put.is_done(), "{product}: {put:?}");
    }
    Ok(())
}

pub struct Customer {
    client: Client,
    log: Rc<RefCell<CheckoutLog>>,
    rng: Rng,
    name: String,
    orders: u64,
}

/// What a server has answered to a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepAnswer {
    /// The order is held until this deadline.
    Held(u64),
    /// The step has ended the hold, or has taken units back.
    Done,
    /// An earlier request has taken the units back.
    Repeated,
    Refused,
    /// The answer is recorded as wrong.
    Wrong,
}

impl Customer {
    /// No other customer of the server may have this name, because its order numbers contain it.
    pub fn new(name: String, seed: u64, client: Client, log: Rc<RefCell<CheckoutLog>>) -> Self {
        Self { client, log, rng: Rng::with_seed(seed), name, orders: 0 }
    }

    /// Places a new order. Most orders are extended, changed, paid and partly returned, and some
    /// move to an account. The others
    /// stop earlier, so that a server has orders in each state.
    ///
    /// # Errors
    /// A step has got no answer. Its result stays unknown.
    pub async fn check_out(&mut self) -> Result<(), Error> {
        self.orders += 1;
        let order = format!("{}-{}", self.name, self.orders);
        let mut items = self.random_items();
        let mut version = 1;
        let StepAnswer::Held(deadline_ms) =
            self.send(&order, self.basket(&self.name, 1, &items)).await?
        else {
            return Ok(());
        };
        if self.is_leaving() {
            return Ok(());
        }
        self.send(&order, OrderStep::Extend { deadline_ms: deadline_ms + 1_000 }).await?;
        let mut user = self.name.clone();
        if self.rng.bool() {
            user += "@example.org";
            self.send(&order, OrderStep::Move { user: user.clone() }).await?;
            version += 1;
        }
        let new_items = self.random_items();
        let change = self.basket(&user, version + 1, &new_items);
        if let StepAnswer::Held(_) = self.send(&order, change).await? {
            (version, items) = (version + 1, new_items);
        }
        if self.is_leaving() {
            return Ok(());
        }
        if self.is_leaving() {
            return self.send(&order, OrderStep::Cancel).await.map(drop);
        }
        self.send(&order, OrderStep::Confirm { version }).await?;
        while !items.is_empty() && !self.is_leaving() {
            let id = format!("{order}-return-{}", items.len());
            let returned = items.split_off(self.rng.usize(..items.len()));
            let products = returned.into_iter().map(|(product, _)| product).collect();
            let step = OrderStep::Return { id, products, writes_off: self.rng.bool() };
            self.send(&order, step).await?;
        }
        Ok(())
    }

    fn is_leaving(&mut self) -> bool {
        self.rng.u8(..8) == 0
    }

    fn random_items(&mut self) -> Vec<(String, u32)> {
        let mut products: Vec<String> = self.log.borrow().products.keys().cloned().collect();
        self.rng.shuffle(&mut products);
        products.truncate(self.rng.usize(1..=2) + usize::from(self.rng.u8(..4) == 0));
        products.into_iter().map(|product| (product, self.rng.u32(1..=3))).collect()
    }

    fn basket(&self, user: &str, version: u16, items: &[(String, u32)]) -> OrderStep {
        let note = format!("gift {} of {version}", self.orders).into_bytes();
        OrderStep::Basket { version, user: user.to_owned(), note, items: items.to_vec() }
    }

    async fn send(&self, order: &str, step: OrderStep) -> Result<StepAnswer, Error> {
        send_step(&self.client, &self.log, order, &step).await
    }
}

/// Sends a step for the first time or again, and records it with its result.
pub async fn send_step(
    client: &Client,
    log: &RefCell<CheckoutLog>,
    order: &str,
    step: &OrderStep,
) -> Result<StepAnswer, Error> {
    let is_new = log.borrow_mut().record_sent(order, step);
    let answer = request(client, order, step, is_new).await?;
    let mut log = log.borrow_mut();
    match answer {
        Ok(StepAnswer::Refused) => log.record_result(order, step, StepResult::Refused),
        Ok(_) => log.record_result(order, step, StepResult::Done),
        Err(ref outcome) => log.wrong_answers.push(format!("{order}: {step:?} got {outcome}")),
    }
    Ok(answer.unwrap_or(StepAnswer::Wrong))
}

/// The inner error is an outcome that this step cannot have.
async fn request(
    client: &Client,
    order: &str,
    step: &OrderStep,
    is_new: bool,
) -> Result<Result<StepAnswer, String>, Error> {
    Ok(match step {
        OrderStep::Basket { version, user, note, items } => {
            let items = items.iter().map(|(product, quantity)| (product.as_str(), *quantity));
            let basket = Basket::new(user.as_str()).version(*version).with_note(note.clone());
            let basket = if is_new { basket.with_new_id(order) } else { basket.with_id(order) };
            match client.reserve_basket(&basket.items(items)).await?.outcome {
                ReserveOutcome::Reserved { deadline_ms, .. } => Ok(StepAnswer::Held(deadline_ms)),
                ReserveOutcome::Insufficient { .. }
                | ReserveOutcome::RefusedEarlier { .. }
                | ReserveOutcome::Tombstone { .. } => Ok(StepAnswer::Refused),
                other => Err(format!("{other:?}")),
            }
        }
        OrderStep::Extend { deadline_ms } => {
            match client.extend_order(order, *deadline_ms).await? {
                ExtendOutcome::Held { deadline_ms, .. } => Ok(StepAnswer::Held(deadline_ms)),
                other => Err(format!("{other:?}")),
            }
        }
        OrderStep::Move { user } => {
            let guest = user.split('@').next().unwrap_or_default();
            match client.move_hold(order, guest, user).await? {
                MoveOutcome::Moved { deadline_ms, .. } => Ok(StepAnswer::Held(deadline_ms)),
                other => Err(format!("{other:?}")),
            }
        }
        OrderStep::Confirm { version } => match client.confirm_version(order, *version).await? {
            ConfirmOutcome::Confirmed { .. } => Ok(StepAnswer::Done),
            other => Err(format!("{other:?}")),
        },
        OrderStep::Cancel => match client.cancel_order(order, REASON).await? {
            CancelOutcome::Cancelled { .. } => Ok(StepAnswer::Done),
            other => Err(format!("{other:?}")),
        },
        OrderStep::Return { id, products, writes_off } => {
            let items = products.iter().map(|product| (product.as_str(), 1));
            let request = Return::new(order).with_id(id.as_str()).items(items);
            match client.return_units(&request.write_off(*writes_off)).await?.outcome {
                ReturnOutcome::Done { .. } => Ok(StepAnswer::Done),
                ReturnOutcome::Repeated { .. } => Ok(StepAnswer::Repeated),
                ReturnOutcome::Tombstone { .. } => Ok(StepAnswer::Refused),
                other => Err(format!("{other:?}")),
            }
        }
    })
}
