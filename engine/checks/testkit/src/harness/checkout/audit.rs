//! Compares a log of checkouts with the state of a server.
//!
//! Each order must be whole, in its drop, and in a state that its answers allow. A payment or a
//! return that is sent again and the late copy of a cart must change nothing. The results of the
//! drop must agree with its products. The rules about units are those of each sale (`history`).

use std::cell::RefCell;

use futures_util::future::join_all;
use sluice_client::{CartOutcome, Client, DropSales, Product, ReservationState, WholeOrder};

use super::history::{CheckedCarts, check_history};
use super::log::{CheckoutLog, SentStep, StepAnswer, StepEvent, StepResult};
use super::offers::{CheckoutOffer, OFFERS};
use super::order::{EditStamp, OrderState, OrderStep, next_order};
use super::request::{send_step, to_cart};

/// The orders that are read at once.
const READS_MAX: usize = 500;

/// So many payments, returns and carts are each sent again.
const REPEATS_MAX: usize = 24;

/// An order that a server has, and that the log allows.
#[derive(Clone, Debug)]
pub(super) struct AuditedOrder {
    /// An expired hold counts as held until the server has freed its units.
    pub(super) order: OrderState,
    /// The event that has led to its state.
    pub(super) sequence: u64,
    /// Whether it is the hold of an abandoned cart that no answer has named.
    pub(super) is_unanswered: bool,
}

/// Sends all steps again whose result is unknown. Afterwards a delayed request changes nothing.
pub async fn repeat_unanswered(client: &Client, log: &RefCell<CheckoutLog>) -> Result<(), String> {
    let owned = |(order, step): (&String, &OrderStep)| (order.clone(), step.clone());
    let unanswered: Vec<_> = log.borrow().steps_with(StepResult::Unknown).map(owned).collect();
    for (order, step) in unanswered {
        let answer = send_step(client, log, &order, &step).await;
        answer.map_err(|error| format!("{order}: {step:?} gets no answer: {error}"))?;
    }
    Ok(())
}

/// No request of the log may still be on its way. The error describes the first difference.
pub async fn audit(client: &Client, log: &CheckoutLog) -> Result<CheckedCarts, String> {
    if let Some(answer) = log.wrong_answers.first() {
        return Err(format!("wrong: {answer}"));
    }
    let (abandoned, others): (Vec<_>, Vec<_>) = log
        .orders
        .keys()
        .partition(|it| matches!(log.orders[*it][0].step, OrderStep::Abandon { .. }));
    let mut orders = read_each(&others, async |name| read_order(client, log, name).await).await?;
    repeat_steps(client, log, |step| matches!(step, OrderStep::Pay { .. })).await?;
    repeat_steps(client, log, |step| matches!(step, OrderStep::Return { .. })).await?;
    send_late_copies(client, log).await?;
    // Abandoned carts expire meanwhile. Each that does so changes the results.
    let (results, products) = loop {
        let results = read_results(client, &log.drop).await?;
        let holds = read_each(&abandoned, async |it| read_abandoned(client, log, it).await).await?;
        let products = read_products(client, &log.drop).await?;
        if results == read_results(client, &log.drop).await? {
            orders.extend(holds);
            break (results, products);
        }
    };
    let checked = check_history(log, &orders, &products)?;
    for (offer, product) in OFFERS.iter().zip(&products) {
        check_results(&offer.product_in(&log.drop), &orders, product, &results)?;
    }
    if !results.rounds.iter().map(|round| round.units).eq([results.units]) {
        return Err(format!("wrong: the only round lacks the sums of its products: {results:?}"));
    }
    Ok(checked)
}

/// The products of a drop, in the order of [`OFFERS`].
pub async fn read_products(client: &Client, drop: &str) -> Result<Vec<Product>, String> {
    let read = async |offer: &CheckoutOffer| {
        let name = offer.product_in(drop);
        let product = client.product(name.as_str()).await;
        let product =
            product.map_err(|error| format!("cannot read the product {name}: {error}"))?;
        product.ok_or(format!("lost: the product {name}"))
    };
    join_all(OFFERS.iter().map(read)).await.into_iter().collect()
}

async fn read_results(client: &Client, drop: &str) -> Result<DropSales, String> {
    let results = client.drop_results(drop, None).await;
    let results = results.map_err(|error| format!("cannot read the drop {drop}: {error}"))?;
    results.ok_or(format!("lost: the drop {drop}"))
}

async fn read_each<Orders: IntoIterator<Item = AuditedOrder>>(
    names: &[&String],
    read: impl AsyncFn(&str) -> Result<Orders, String>,
) -> Result<Vec<AuditedOrder>, String> {
    let mut orders = Vec::new();
    for names in names.chunks(READS_MAX) {
        for found in join_all(names.iter().map(|name| read(name))).await {
            orders.extend(found?);
        }
    }
    Ok(orders)
}

async fn find_order(client: &Client, name: &str) -> Result<Option<WholeOrder>, String> {
    client.whole_order(name).await.map_err(|error| format!("cannot read the order {name}: {error}"))
}

/// Returns the allowed state that the server has.
async fn read_order(
    client: &Client,
    log: &CheckoutLog,
    name: &str,
) -> Result<Option<AuditedOrder>, String> {
    let found = find_order(client, name).await?;
    for state in log.possible_states(name) {
        match (state, &found) {
            (None, None) => return Ok(None),
            (Some(order), Some(found)) if order.matches(&log.drop, found) => {
                let sequence = found.items[0].sequence;
                return Ok(Some(AuditedOrder { order, sequence, is_unanswered: false }));
            }
            _ => {}
        }
    }
    let steps = &log.orders[name];
    match found {
        None => Err(format!("lost: the order {name} is unknown after {steps:?}")),
        Some(found) => Err(format!("wrong: the order {name} is {found:?} after {steps:?}")),
    }
}

/// Returns the holds of an abandoned cart. Each attempt whose answer was lost can have left one,
/// which has expired before the next attempt.
async fn read_abandoned(
    client: &Client,
    log: &CheckoutLog,
    first: &str,
) -> Result<Vec<AuditedOrder>, String> {
    let sent = &log.orders[first][0];
    let mut holds: Vec<AuditedOrder> = Vec::new();
    let mut name = first.to_owned();
    while let Some(found) = find_order(client, &name).await? {
        let mut order = sent.step.apply(None).expect("it is the first step");
        let is_answered = match &sent.answer {
            Some(StepAnswer::Held { order: named, deadline_ms, .. }) if *named == name => {
                order.deadline_ms = Some(*deadline_ms);
                true
            }
            Some(_) => false,
            None => sent.result == StepResult::Done,
        };
        let may_be_held = is_answered || sent.result == StepResult::Unknown;
        if !may_be_held || found.state == ReservationState::Expired {
            order.state = ReservationState::Expired;
        }
        if !order.matches(&log.drop, &found) {
            return Err(format!("wrong: the order {name} is {found:?} after {sent:?}"));
        }
        let sequence = found.items[0].sequence;
        if sequence == 0 {
            order.state = ReservationState::Held;
        }
        holds.push(AuditedOrder { order, sequence, is_unanswered: !is_answered });
        name = next_order(&name);
    }
    if sent.result == StepResult::Done && holds.iter().all(|hold| hold.is_unanswered) {
        return Err(format!("lost: the order {name} is unknown after {sent:?}"));
    }
    Ok(holds)
}

async fn repeat_steps(
    client: &Client,
    log: &CheckoutLog,
    is_selected: fn(&OrderStep) -> bool,
) -> Result<(), String> {
    let steps = log.steps_with(StepResult::Done).filter(|(_, step)| is_selected(step));
    let repeats = RefCell::default();
    let repeat = async |(order, step): (&String, &OrderStep)| {
        let answer = send_step(client, &repeats, order, step).await;
        match answer {
            Ok(Some(StepAnswer::Done(StepEvent { index: None, .. }))) => Ok(()),
            other => Err(format!("wrong: {step:?} was done, but a repeat gets {other:?}")),
        }
    };
    join_all(steps.take(REPEATS_MAX).map(repeat)).await.into_iter().collect()
}

/// Sends the first request again for carts that have accepted a newer one.
async fn send_late_copies(client: &Client, log: &CheckoutLog) -> Result<(), String> {
    use CartOutcome::{AlreadyConfirmed, Changed, Confirmed, OtherTag, Reserved};
    let is_edit = |sent: &SentStep| sent.step.names_cart() && sent.result == StepResult::Done;
    let edited = log.orders.iter().filter(|(_, steps)| steps[1..].iter().any(is_edit));
    let send = async |(order, steps): (&String, &Vec<SentStep>)| {
        let mut copy = to_cart(order, &steps[0].step);
        // Each call without a revision begins with this tag, and nobody repeats a late copy.
        copy.set_tag(0);
        let is_tagged =
            matches!(steps[0].step, OrderStep::Cart { stamp: EditStamp::Tagged(_), .. });
        match client.hold_cart(&copy).await.map(|result| result.outcome) {
            Ok(OtherTag { .. } | Reserved { repeated: true, .. }) if is_tagged => Ok(()),
            Ok(Changed { .. } | Confirmed { .. } | AlreadyConfirmed { .. }) => Ok(()),
            other => Err(format!("wrong: a late copy for {order} gets {other:?} after {steps:?}")),
        }
    };
    join_all(edited.take(REPEATS_MAX).map(send)).await.into_iter().collect()
}

fn check_results(
    name: &str,
    orders: &[AuditedOrder],
    product: &Product,
    results: &DropSales,
) -> Result<(), String> {
    let lines = orders.iter().flat_map(|it| &it.order.lines).filter(|line| line.product == name);
    let returned = lines.map(|line| u64::from(line.returned)).sum();
    if product.returned != returned {
        return Err(format!("wrong: {returned} units have come back, but {name} is {product:?}"));
    }
    let offer = results.products.iter().find(|offer| offer.product.text() == Some(name));
    let is_right = offer.is_some_and(|offer| {
        let units = offer.units;
        offer.quota == CheckoutOffer::of_product(name).quota
            && (units.held, units.sold, units.returned) == (product.held, product.sold, returned)
    });
    if !is_right {
        return Err(format!("wrong: {name} is {product:?}, but its results are {offer:?}"));
    }
    Ok(())
}
