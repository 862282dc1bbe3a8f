//! Sends one step of an order through the client, and records its answer.

use std::cell::RefCell;
use std::fmt::Debug;
use std::time::Duration;

use sluice_client::payments::SettleOutcome;
use sluice_client::{
    CancelOutcome, Cart, CartOutcome, Client, Error, ExtendOutcome, LedgerPosition, Return,
    ReturnOutcome,
};
use sluice_protocol::cart::split_cart_order_id;

use super::log::{CheckoutLog, StepAnswer, StepEvent, StepResult};
use super::offers::{ABANDONED_HOLD_MS, HOLD_MS, LIMIT};
use super::order::{EditStamp, OrderContents, OrderStep};

/// The reason code in cancel requests. Its value does not matter.
const REASON: u32 = 5;

/// The inner error is an outcome that the step cannot have.
type StepReply = Result<Result<StepAnswer, String>, Error>;

/// Sends a step for the first time or again, and records it with its result. Returns `None` if the
/// answer is recorded as wrong.
pub async fn send_step(
    client: &Client,
    log: &RefCell<CheckoutLog>,
    order: &str,
    step: &OrderStep,
) -> Result<Option<StepAnswer>, Error> {
    log.borrow_mut().record_sent(order, step);
    let answer = request(client, order, step).await?;
    let mut log = log.borrow_mut();
    match &answer {
        Ok(answer) => {
            let result = answer.event().map_or(StepResult::Refused, |_| StepResult::Done);
            log.record_result(order, step, result, Some(answer.clone()));
        }
        Err(outcome) => log.wrong_answers.push(format!("{order}: {step:?} got {outcome}")),
    }
    Ok(answer.ok())
}

/// The request of a step that [names a cart](OrderStep::names_cart).
pub fn to_cart(order: &str, step: &OrderStep) -> Cart {
    let (name, _) = split_cart_order_id(order.as_bytes()).expect("it is the order of a cart");
    let filled = |OrderContents { user, note, items }: &OrderContents| {
        Cart::new(name, user.as_str()).with_note(note.clone()).items(items.clone())
    };
    let (cart, stamp) = match step {
        OrderStep::Cart { stamp, contents } => (filled(contents), stamp),
        OrderStep::Abandon { stamp, contents } => {
            (filled(contents).hold_for(Duration::from_millis(ABANDONED_HOLD_MS.into())), stamp)
        }
        OrderStep::Empty { stamp, user } => (Cart::new(name, user.as_str()), stamp),
        other => panic!("{other:?} names no cart"),
    };
    match *stamp {
        EditStamp::Revision(revision) => cart.revision(revision),
        EditStamp::Tagged(_) => cart,
    }
}

async fn request(client: &Client, order: &str, step: &OrderStep) -> StepReply {
    match step {
        OrderStep::Cart { .. } | OrderStep::Abandon { .. } | OrderStep::Empty { .. } => {
            hold_cart(client, order, step).await
        }
        OrderStep::Extend { deadline_ms } => {
            match client.extend_order(order, *deadline_ms).await? {
                // The sequence is that of the hold, which has an earlier index.
                ExtendOutcome::Held { sequence, at, .. } => done(sequence, true, at),
                other => wrong(&other),
            }
        }
        OrderStep::Pay { reference } => {
            let payment = format!("pay-{order}");
            let result = client.settle_payment(*reference, &payment, &[], false).await?;
            match result.outcome {
                SettleOutcome::Sold { sequence, repeated, at }
                    if result.order == Some(order.into()) =>
                {
                    done(sequence, repeated, at)
                }
                _ => wrong(&result),
            }
        }
        OrderStep::Cancel => match client.cancel_order(order, REASON).await? {
            CancelOutcome::Cancelled { sequence, repeated, at, .. } => done(sequence, repeated, at),
            other => wrong(&other),
        },
        OrderStep::Return { id, reference, products, writes_off } => {
            let items = products.iter().map(|product| (product.as_str(), 1));
            let request = reference.map_or_else(|| Return::new(order), Return::of_purchase);
            let request = request.with_id(id.as_str()).items(items);
            match client.return_units(&request.write_off(*writes_off)).await?.outcome {
                ReturnOutcome::Done { sequence, at, .. } => done(sequence, false, at),
                ReturnOutcome::Repeated { sequence, at, .. } => done(sequence, true, at),
                other => wrong(&other),
            }
        }
    }
}

async fn hold_cart(client: &Client, order: &str, step: &OrderStep) -> StepReply {
    let result = client.hold_cart(&to_cart(order, step)).await?;
    let is_abandoned = matches!(step, OrderStep::Abandon { .. });
    let is_emptied = matches!(step, OrderStep::Empty { .. });
    match result.outcome {
        CartOutcome::Emptied { sequence, repeated, at, .. } if is_emptied => {
            done(sequence, repeated, at)
        }
        _ if is_emptied => wrong(&result),
        CartOutcome::Reserved { sequence, deadline_ms, repeated, at, .. } => {
            let hold_ms = if is_abandoned { ABANDONED_HOLD_MS } else { HOLD_MS };
            let is_new_hold = result.version == 1 && !repeated;
            if is_new_hold && deadline_ms != at.time_ms + u64::from(hold_ms) {
                return wrong(&result);
            }
            // A short hold can expire before the client repeats its request, which then holds anew.
            match result.order.as_ref().and_then(|id| id.text()).zip(result.reference) {
                Some((id, reference)) if id == order || is_abandoned => Ok(Ok(StepAnswer::Held {
                    event: event(sequence, repeated, at),
                    order: id.to_owned(),
                    reference,
                    deadline_ms,
                })),
                _ => wrong(&result),
            }
        }
        CartOutcome::Insufficient { free, at, .. } => {
            let product = result.failed_items[0].product.to_string();
            Ok(Ok(StepAnswer::TooFewUnits { index: at.index, product, free }))
        }
        CartOutcome::LimitReached { limit, user_units, at, .. } => {
            limit_reached(limit, user_units, at)
        }
        _ => wrong(&result),
    }
}

fn event(sequence: u64, is_repeated: bool, at: LedgerPosition) -> StepEvent {
    StepEvent { sequence, index: (!is_repeated).then_some(at.index) }
}

fn done(sequence: u64, is_repeated: bool, at: LedgerPosition) -> StepReply {
    Ok(Ok(StepAnswer::Done(event(sequence, is_repeated, at))))
}

fn limit_reached(limit: u64, user_units: u64, at: LedgerPosition) -> StepReply {
    if limit != u64::from(LIMIT) {
        return Ok(Err(format!("a refusal for the limit {limit}")));
    }
    Ok(Ok(StepAnswer::LimitReached { index: at.index, user_units }))
}

fn wrong(outcome: &impl Debug) -> StepReply {
    Ok(Err(format!("{outcome:?}")))
}
