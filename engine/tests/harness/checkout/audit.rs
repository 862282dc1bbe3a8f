//! Compares a log of checkouts with the state of a server.
//!
//! Each order must be whole, and in a state that its answers allow. The counters of each product
//! must be the sums of these orders. A return that is sent again must not take units back twice.

use std::cell::RefCell;
use std::collections::BTreeMap;

use futures_util::future::join_all;
use sluice_client::{Client, ReservationState};

use super::customer::{StepAnswer, send_step};
use super::log::{CheckoutLog, StepResult};
use super::order::{OrderState, OrderStep};

/// The orders that are read at once.
const READS_MAX: usize = 500;

/// The returns that are sent again.
const REPEATS_MAX: usize = 24;

/// The counters of a product.
#[derive(Debug, Default, PartialEq, Eq)]
struct ProductUnits {
    stock: u64,
    held: u64,
    sold: u64,
    returned: u64,
}

/// Sends all steps again whose result is unknown. Afterwards a delayed request changes nothing.
pub async fn repeat_unanswered(client: &Client, log: &RefCell<CheckoutLog>) -> Result<(), String> {
    let unanswered = log.borrow().steps_with(StepResult::Unknown);
    for (order, step) in unanswered {
        let answer = send_step(client, log, &order, &step).await;
        answer.map_err(|error| format!("{order}: {step:?} gets no answer: {error}"))?;
    }
    Ok(())
}

/// No request of the log may still be on its way. The error describes the first difference.
pub async fn audit(client: &Client, log: &CheckoutLog) -> Result<(), String> {
    if let Some(answer) = log.wrong_answers.first() {
        return Err(format!("wrong: {answer}"));
    }
    let names: Vec<&String> = log.orders.keys().collect();
    let mut orders = Vec::new();
    for names in names.chunks(READS_MAX) {
        for order in join_all(names.iter().map(|name| read_order(client, log, name))).await {
            orders.extend(order?);
        }
    }
    repeat_returns(client, log).await?;
    for (product, expected) in add_up(log, &orders) {
        check_product(client, product, &expected).await?;
    }
    Ok(())
}

/// Returns the allowed state that the server has.
async fn read_order(
    client: &Client,
    log: &CheckoutLog,
    name: &str,
) -> Result<Option<OrderState>, String> {
    let found = client.whole_order(name).await;
    let found = found.map_err(|error| format!("cannot read the order {name}: {error}"))?;
    for state in log.possible_states(name) {
        match (&state, &found) {
            (None, None) => return Ok(None),
            (Some(expected), Some(found)) if expected.matches(found) => return Ok(state),
            _ => {}
        }
    }
    let steps = &log.orders[name];
    match found {
        None => Err(format!("lost: the order {name} is unknown after {steps:?}")),
        Some(found) => Err(format!("wrong: the order {name} is {found:?} after {steps:?}")),
    }
}

async fn repeat_returns(client: &Client, log: &CheckoutLog) -> Result<(), String> {
    let mut returns = log.steps_with(StepResult::Done);
    returns.retain(|(_, step)| matches!(step, OrderStep::Return { .. }));
    let repeats = RefCell::default();
    let repeat =
        async |(order, step): &(String, OrderStep)| match send_step(client, &repeats, order, step)
            .await
        {
            Ok(StepAnswer::Repeated) => Ok(()),
            other => Err(format!("wrong: {step:?} was done, but a repeat gets {other:?}")),
        };
    join_all(returns.iter().rev().take(REPEATS_MAX).map(repeat)).await.into_iter().collect()
}

fn add_up<'a>(log: &'a CheckoutLog, orders: &[OrderState]) -> BTreeMap<&'a str, ProductUnits> {
    let mut products = BTreeMap::new();
    for (product, stock) in &log.products {
        products.insert(product.as_str(), ProductUnits { stock: *stock, ..Default::default() });
    }
    for order in orders {
        for line in &order.lines {
            let units = products.get_mut(line.product.as_str()).expect("the log has the product");
            match order.state {
                ReservationState::Held => units.held += u64::from(line.quantity),
                ReservationState::Confirmed => {
                    units.sold += u64::from(line.quantity - line.returned);
                }
                _ => {}
            }
            units.returned += u64::from(line.returned);
            units.stock -= u64::from(line.written_off);
        }
    }
    products
}

async fn check_product(client: &Client, name: &str, expected: &ProductUnits) -> Result<(), String> {
    let product = client.product(name).await;
    let product = product.map_err(|error| format!("cannot read the product {name}: {error}"))?;
    let Some(product) = product else {
        // The power can fail before a product is created.
        let is_unused = expected.held + expected.sold + expected.returned == 0;
        return if is_unused { Ok(()) } else { Err(format!("lost: the product {name}")) };
    };
    let sluice_client::Product { stock, free, held, sold, returned, .. } = product;
    if (ProductUnits { stock, held, sold, returned }) != *expected || free + held + sold != stock {
        return Err(format!("wrong: the orders add up to {expected:?}, but {name} is {product:?}"));
    }
    Ok(())
}
