//! Gives the events and the refusals of the checkouts to the rules of [`sluice_audit`]. There, the
//! number of a product is its position in [`OFFERS`].
//!
//! Only the answers say when a step has taken effect. If the log lacks one, the rules get just the
//! last state of each order.

use sluice_audit::{BookedUnits, ClaimedRefusal, Findings, RefusalFigures, SaleEvents, UnitLevels};
use sluice_client::ReservationState::{Cancelled, Expired, Held};
use sluice_client::{Product, ProductId, ReservationKey, UserKey};

use super::audit::AuditedOrder;
use super::log::{CheckoutLog, SentStep, StepAnswer, StepEvent};
use super::offers::{CheckoutOffer, LIMIT, OFFERS};
use super::order::{OrderLine, OrderState};

/// What a checked history has contained.
#[derive(Debug, Default)]
pub struct CheckedCarts {
    pub expired: usize,
    pub refused_by_quota: usize,
    pub refused_by_limit: usize,
}

/// `orders` and `products` are those that the server has.
pub(super) fn check_history(
    log: &CheckoutLog,
    orders: &[AuditedOrder],
    products: &[Product],
) -> Result<CheckedCarts, String> {
    let numbers: Vec<_> = (0..OFFERS.len() as u64).map(ProductId).collect();
    let mut events = SaleEvents::default();
    for (number, offer) in numbers.iter().zip(&OFFERS) {
        events.add_product(*number, offer.stock, offer.quota);
    }
    events.add_limit(&numbers, LIMIT);
    let mut refusals = Vec::new();
    if log.orders.values().flatten().all(|sent| sent.answer.is_some()) {
        for (name, steps) in &log.orders {
            refusals.extend(add_steps(name, steps, &mut events));
        }
        orders.iter().for_each(|order| add_end(order, &mut events));
    } else {
        orders.iter().for_each(|it| add_units(SaleEvents::START, &it.order, units_of, &mut events));
    }
    let audit = events.replay();
    let mut findings = Findings::default();
    let counters = numbers.into_iter().zip(products.iter().map(BookedUnits::from));
    audit.check_counters(&counters.collect(), &mut findings);
    audit.check_events(&mut findings);
    let expired = orders.iter().filter(|it| it.order.state == Expired).count();
    let mut checked = CheckedCarts { expired, ..CheckedCarts::default() };
    for (sent, refusal) in refusals {
        audit.check_refusal(&refusal, sent, &mut findings);
        checked.count_refusal(sent);
    }
    findings.into_result()?;
    Ok(checked)
}

impl CheckedCarts {
    fn count_refusal(&mut self, sent: &SentStep) {
        let carts = usize::from(sent.step.names_cart());
        match &sent.answer {
            Some(StepAnswer::LimitReached { .. }) => self.refused_by_limit += carts,
            Some(StepAnswer::TooFewUnits { product, .. })
                if CheckoutOffer::of_product(product).quota.is_some() =>
            {
                self.refused_by_quota += carts;
            }
            _ => {}
        }
    }
}

/// Adds the steps of one order, except a cancellation. Returns the refusals that have figures.
fn add_steps<'a>(
    name: &str,
    steps: &'a [SentStep],
    events: &mut SaleEvents,
) -> Vec<(&'a SentStep, ClaimedRefusal)> {
    let mut refusals = Vec::new();
    let mut before = None;
    for sent in steps {
        let Some(StepEvent { sequence, index }) = sent.answer.as_ref().and_then(StepAnswer::event)
        else {
            refusals.extend(refusal_in(name, sent, before.as_ref()).map(|refusal| (sent, refusal)));
            continue;
        };
        // A repeated answer can name the event of an earlier step.
        if index.is_some() {
            events.add_event(ReservationKey::from(name).id(), sequence, index);
        }
        let after = sent.step.apply(before.as_ref()).expect("the audit has allowed the step");
        if after.state != Cancelled {
            if let Some(before) = &before {
                let remove = |order: &_, line: &_| UnitLevels::NONE - units_of(order, line);
                add_units(sequence, before, remove, events);
            }
            add_units(sequence, &after, units_of, events);
        }
        before = Some(after);
    }
    refusals
}

/// Adds what the answers do not say: when a hold was cancelled or has expired, and a hold that no
/// answer has named.
fn add_end(
    AuditedOrder { order, sequence, is_unanswered }: &AuditedOrder,
    events: &mut SaleEvents,
) {
    if *is_unanswered {
        let uncertain = |_: &_, line: &OrderLine| UnitLevels::uncertain(line.quantity.into());
        add_units(SaleEvents::START, order, uncertain, events);
        // An expiry that is not yet written follows all events.
        let end = if *sequence == 0 { u64::MAX } else { *sequence };
        add_units(end, order, |order, line| units_of(order, line) - uncertain(order, line), events);
    } else if matches!(order.state, Cancelled | Expired) {
        let release =
            |_: &_, line: &OrderLine| UnitLevels::reserved(Held, -i64::from(line.quantity));
        add_units(*sequence, order, release, events);
    }
}

fn add_units(
    sequence: u64,
    order: &OrderState,
    change: impl Fn(&OrderState, &OrderLine) -> UnitLevels,
    events: &mut SaleEvents,
) {
    let user = UserKey::from(order.user.as_str()).id();
    for line in &order.lines {
        events.add_change(
            sequence,
            CheckoutOffer::number_of(&line.product),
            user,
            change(order, line),
        );
    }
}

/// What a line contributes to the units of its product.
fn units_of(order: &OrderState, line: &OrderLine) -> UnitLevels {
    let kept = line.quantity - line.returned;
    UnitLevels::reserved(order.state, kept.into()) - UnitLevels::stocked(line.written_off.into())
}

/// `before` is the hold that the step would have replaced, so its units were free for this step.
fn refusal_in(name: &str, sent: &SentStep, before: Option<&OrderState>) -> Option<ClaimedRefusal> {
    let after = sent.step.apply(before).expect("a customer sends possible steps");
    let (index, product, wanted, figures) = match sent.answer.as_ref()? {
        StepAnswer::TooFewUnits { index, product, free } => {
            let own = before.map_or(0, |order| order.quantity_of(product));
            let free = free.cast_signed() - own;
            let wanted = after.quantity_of(product) - own;
            (*index, product, wanted, RefusalFigures::TooFewUnits { free, held: None })
        }
        StepAnswer::LimitReached { index, user_units } => {
            let own = before.filter(|order| order.user == after.user).map_or(0, OrderState::units);
            let user_units = user_units.cast_signed();
            let figures = RefusalFigures::LimitReached { limit: LIMIT.into(), user_units };
            (*index, &after.lines[0].product, after.units() - own, figures)
        }
        _ => return None,
    };
    let id = ReservationKey::from(name).id();
    let user = UserKey::from(after.user.as_str()).id();
    Some(ClaimedRefusal {
        id,
        index,
        product: CheckoutOffer::number_of(product),
        user,
        wanted,
        figures,
    })
}
