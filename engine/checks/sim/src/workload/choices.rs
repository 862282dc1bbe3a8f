//! The random choices that all kinds of jobs share.

use sluice_model::cart_request::RecordedHold;
use sluice_model::checkout_request::{RunItem, RunItems};
use sluice_model::history::RecordedRequest;
use sluice_protocol::cart::CartStamp;
use sluice_protocol::request::{ProductTerms, ReservationIdItem};
use sluice_protocol::{ProductId, UserId};

use super::client_job::JobSteps;
use super::payers::blank_payment;
use super::vocabulary::name_of;
use crate::clock::START_MS;
use crate::plan::{RunMode, RunPlan};
use crate::random::SimRng;

pub(super) const SECOND_US: u64 = 1_000_000;

/// Returns the products for sale: the id, the stock at creation and the terms.
pub(super) fn products_for_sale(plan: &RunPlan) -> Vec<(u64, u64, ProductTerms)> {
    let small = plan.mode == RunMode::Small;
    (1..=plan.products)
        .map(|product| {
            let mut random = plan.random("goods", product);
            let unlimited = !small && product > 2 && random.chance(1, 6);
            let stock = match (small, product) {
                (true, _) => random.between(1, 4),
                (false, 1) => random.between(5, 60),
                // The buyers with tickets need units during the whole run.
                (false, 2) if plan.ticket_buyers > 0 => random.between(50, 400),
                (false, _) => random.log_uniform(3, 2000),
            };
            let span_ms = plan.span_us / 1000;
            let has_opening = !small && product > 1 && random.chance(1, 4);
            let has_closing = !small && product > 1 && random.chance(1, 5);
            let opens_ms = if has_opening { START_MS + random.below(span_ms / 2) } else { 0 };
            let closes_ms = if has_closing {
                START_MS + span_ms / 2 + random.below(span_ms / 2 + 1)
            } else {
                0
            };
            let per_user_limit = (random.below(2) * random.between(1, 4)) as u32;
            let terms = ProductTerms {
                opens_ms,
                closes_ms,
                per_user_limit,
                hold_ms: random.log_uniform(300, 20_000) as u32,
                unlimited,
            };
            (product, if unlimited { 0 } else { stock }, terms)
        })
        .collect()
}

/// Chooses when a job starts. About half of the jobs start near a fault, because faults matter most
/// while requests are in flight.
pub(super) fn draw_start(random: &mut SimRng, plan: &RunPlan, fault_times_us: &[u64]) -> u64 {
    let random_us = random.below(plan.span_us);
    if fault_times_us.is_empty() || random.chance(1, 2) {
        return random_us;
    }
    let at_us = *random.pick(fault_times_us);
    (at_us + random.below(4 * SECOND_US)).saturating_sub(SECOND_US).min(plan.span_us)
}

/// One unit of a product.
pub(super) fn one(product: ProductId) -> RunItem {
    RunItem { product, name: name_of(product), quantity: 1 }
}

/// The first hold of a new cart. Its shop follows the tags of its carts, counts their revisions, or
/// does neither. Each attempt gets its number when it is sent.
pub(super) fn new_hold(random: &mut SimRng, user: UserId, items: &[RunItem]) -> RecordedHold {
    let stamps =
        [CartStamp::Tagged { attempt: 0, tag: 0 }, CartStamp::Revision(1), CartStamp::None];
    let stamp = stamps[random.weighted(&[2, 2, 1])];
    RecordedHold { stamp, ..RecordedHold::new(random.next_u64(), user, items) }
}

/// The next hold of a cart, which has these items.
pub(super) fn edit(hold: RecordedHold, items: &[RunItem]) -> RecordedHold {
    let stamp = match hold.stamp {
        CartStamp::Revision(revision) => CartStamp::Revision(revision + 1),
        other => other,
    };
    let empty = [RunItem::default()];
    RecordedHold {
        stamp,
        items: RunItems::new(if items.is_empty() { &empty } else { items }),
        ..hold
    }
}

/// Chooses the requests that follow a hold, each with its delay in microseconds.
pub(super) fn follow_up_requests(hold: RecordedHold, random: &mut SimRng, small: bool) -> JobSteps {
    let (order, payment) = (ReservationIdItem::new(hold.id), blank_payment(hold.id));
    let (cancel, query) =
        (RecordedRequest::Cancel(order), RecordedRequest::QueryReservation(order));
    let longest_us = if small { 2 * SECOND_US } else { 20 * SECOND_US };
    let later_us = random.log_uniform(1000, longest_us);
    let soon_us = random.log_uniform(100, 200_000);
    match random.weighted(&[35, 20, 10, 6, 6, 6, 5, 5, 5, 4]) {
        0 => vec![(later_us, payment)],
        // The user never pays, so the hold expires.
        1 => Vec::new(),
        2 => vec![(later_us, RecordedRequest::Hold(edit(hold, &[])))],
        3 => vec![(later_us, cancel)],
        4 => vec![(later_us, payment), (soon_us, cancel)],
        5 => vec![(later_us, cancel), (soon_us, payment)],
        6 => vec![(soon_us, RecordedRequest::Hold(hold)), (later_us, query)],
        // The user pays near the deadline.
        7 => vec![(longest_us, payment), (soon_us, query)],
        // Staff sell the hold, perhaps after they have cancelled it.
        8 => vec![(later_us, RecordedRequest::Confirm(order)), (soon_us, payment)],
        _ => vec![(later_us, cancel), (soon_us, RecordedRequest::Confirm(order))],
    }
}

/// A hold, and the requests that follow it.
pub(super) fn purchase(hold: RecordedHold, random: &mut SimRng, small: bool) -> JobSteps {
    [vec![(0, RecordedRequest::Hold(hold))], follow_up_requests(hold, random, small)].concat()
}
