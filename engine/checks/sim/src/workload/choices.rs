//! The random choices that all kinds of jobs share.

use sluice_model::history::RecordedRequest;
use sluice_protocol::ReservationId;
use sluice_protocol::request::{ProductTerms, ReservationIdItem};

use super::client_job::JobSteps;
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

/// Chooses the requests that follow a reservation, each with its delay in microseconds.
pub(super) fn follow_up_requests(id: ReservationId, random: &mut SimRng, small: bool) -> JobSteps {
    let item = ReservationIdItem::new(id);
    let longest_us = if small { 2 * SECOND_US } else { 20 * SECOND_US };
    let later_us = random.log_uniform(1000, longest_us);
    let soon_us = random.log_uniform(100, 200_000);
    match random.weighted(&[35, 20, 15, 8, 6, 6, 5, 5]) {
        0 => vec![(later_us, RecordedRequest::Confirm(item))],
        // The user never pays, so the hold expires.
        1 => Vec::new(),
        2 => vec![(later_us, RecordedRequest::Cancel(item))],
        3 => vec![
            (later_us, RecordedRequest::Confirm(item)),
            (soon_us, RecordedRequest::Confirm(item)),
        ],
        4 => vec![
            (later_us, RecordedRequest::Confirm(item)),
            (soon_us, RecordedRequest::Cancel(item)),
        ],
        5 => vec![
            (later_us, RecordedRequest::Cancel(item)),
            (soon_us, RecordedRequest::Confirm(item)),
        ],
        6 => vec![
            (soon_us, RecordedRequest::Resolve(item)),
            (later_us, RecordedRequest::QueryReservation(item)),
        ],
        // The user pays near the deadline.
        _ => vec![
            (longest_us, RecordedRequest::Confirm(item)),
            (soon_us, RecordedRequest::QueryReservation(item)),
        ],
    }
}
