//! Computes the client jobs of a run from its seed: the ordinary ones, and those of its features.
//! In a run with slots, their buyers replace five in six ordinary jobs.

use sluice_model::cart_request::RecordedHold;
use sluice_model::checkout_request::RunItem;
use sluice_model::history::RecordedRequest;
use sluice_protocol::cart::{CartStamp, attempt_id};
use sluice_protocol::request::{
    ListProductsItem, PUT_KEEP_CLOSES, PUT_KEEP_HOLD, PUT_KEEP_LIMIT, PUT_KEEP_OPENS,
    ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem, StockChangeItem,
};
use sluice_protocol::{ProductId, UserId};

use super::choices::{SECOND_US, draw_start, edit, new_hold, one, products_for_sale, purchase};
use super::client_job::{ClientJob, JobSteps};
use super::{
    checkout_jobs, drop_jobs, extension_jobs, line_jobs, staff_jobs, text_jobs, ticket_jobs,
    upkeep_jobs,
};
use crate::plan::{RunMode, RunPlan};
use crate::random::SimRng;

/// The users from 1 to this number are bots: they buy much more often than the others.
const BOTS: u64 = 3;

/// Returns all jobs of a run. The first ones create the products. `fault_times_us` are the start
/// times of the faults.
pub(super) fn draw_jobs(plan: &RunPlan, fault_times_us: &[u64]) -> Vec<ClientJob> {
    let mut jobs: Vec<ClientJob> = products_for_sale(plan)
        .into_iter()
        .map(|(product, stock, terms)| {
            let item = PutProductItem::new(ProductId(product), Some(stock), terms);
            ClientJob::with_steps(0, product, vec![(0, RecordedRequest::PutProduct(item))])
        })
        .collect();
    let mut holds: Vec<RecordedHold> = Vec::new();
    let count = plan.scope.jobs.unwrap_or(plan.jobs).min(plan.jobs);
    let ordinary = if plan.has_slots { count / 6 } else { count };
    for number in 0..ordinary {
        let mut random = plan.random("job", number as u64);
        let begins_us = draw_start(&mut random, plan, fault_times_us);
        let client = random.below(plan.clients as u64) as usize;
        // Some frames contain the holds of several jobs, or two copies of one.
        let batch_len = if random.chance(1, 8) { random.between(2, 12) } else { 1 };
        let first_job = jobs.len();
        for position in 0..batch_len {
            let steps = match holds.last() {
                _ if batch_len == 1 => draw_requests(plan, &mut random, &mut holds, begins_us),
                Some(&last) if position > 0 && random.chance(1, 8) => {
                    vec![(0, RecordedRequest::Hold(last))]
                }
                _ => {
                    let hold = draw_hold(plan, &mut random, &mut holds);
                    purchase(hold, &mut random, plan.mode == RunMode::Small)
                }
            };
            let mut job = ClientJob::with_steps(client, begins_us, steps);
            if position > 0 {
                jobs[first_job].batched_jobs.push(first_job + position as usize);
                // This job starts together with the first one.
                job.begins_us = u64::MAX;
            }
            jobs.push(job);
        }
    }
    if plan.mode == RunMode::Small {
        jobs.extend(fault_times_us.iter().copied().map(read_at));
    }
    if plan.has_slots {
        // Such a buyer causes about twice the work of an ordinary job.
        drop_jobs::add_jobs(plan, count / 2, fault_times_us, &mut jobs);
    }
    add_feature_jobs(plan, count, fault_times_us, jobs)
}

/// Each feature gets the share of its jobs that `count` is of the ordinary ones.
fn add_feature_jobs(
    plan: &RunPlan,
    count: usize,
    fault_times_us: &[u64],
    mut jobs: Vec<ClientJob>,
) -> Vec<ClientJob> {
    if plan.ticket_buyers > 0 {
        let buyers = plan.ticket_buyers * count / plan.jobs;
        let operators = staff_jobs::draw_jobs(plan, buyers / 2, fault_times_us);
        let mut busy_times_us = fault_times_us.to_vec();
        busy_times_us.extend(operators.iter().map(|job| job.begins_us));
        jobs.extend(operators);
        jobs.extend(ticket_jobs::draw_jobs(plan, buyers, &busy_times_us));
    }
    if plan.line_users > 0 {
        jobs.extend(line_jobs::draw_jobs(
            plan,
            plan.line_users * count / plan.jobs,
            fault_times_us,
        ));
    }
    jobs.extend(extension_jobs::draw_jobs(plan, count, fault_times_us));
    checkout_jobs::add_jobs(
        plan,
        plan.checkout_jobs * count / plan.jobs,
        fault_times_us,
        &mut jobs,
    );
    if plan.uses_texts {
        jobs.extend(text_jobs::draw_jobs(plan, count, fault_times_us));
    }
    jobs.extend(upkeep_jobs::draw_jobs(plan, plan.upkeep_jobs * count / plan.jobs, fault_times_us));
    jobs
}

/// A job that reads a product when a fault begins, so that the fault interrupts a ReadIndex.
fn read_at(begins_us: u64) -> ClientJob {
    let request = RecordedRequest::QueryProduct(ProductIdItem::new(ProductId(1)));
    ClientJob::with_steps(0, begins_us, vec![(0, request)])
}

/// Creates the hold of a new cart, and adds it to `holds`.
fn draw_hold(plan: &RunPlan, random: &mut SimRng, holds: &mut Vec<RecordedHold>) -> RecordedHold {
    let is_popular = random.chance(1, 2);
    let product = if is_popular { 1 } else { random.between(1, plan.products) };
    let user = if random.chance(1, 4) { random.between(1, BOTS) } else { random.between(1, 300) };
    let quantity = if random.chance(3, 4) { 1 } else { random.between(1, 5) as u32 };
    let mut items = vec![RunItem { quantity, ..one(ProductId(product)) }];
    if random.chance(1, 8) {
        items.push(one(ProductId(random.between(1, plan.products))));
    }
    let hold = new_hold(random, UserId(user), &items);
    holds.push(hold);
    hold
}

/// Chooses the requests of one job. `holds` contains the holds of all earlier jobs.
fn draw_requests(
    plan: &RunPlan,
    random: &mut SimRng,
    holds: &mut Vec<RecordedHold>,
    begins_us: u64,
) -> JobSteps {
    use RecordedRequest::{Cancel, GiveUpAttempt, Hold, QueryProduct, QueryReservation};
    let small = plan.mode == RunMode::Small;
    let product =
        ProductId(if random.chance(1, 30) { 0 } else { random.between(1, plan.products + 1) });
    let quantity = if random.chance(1, 30) { 0 } else { random.between(1, 6) as u32 };
    let change = StockChangeItem::new(plan.new_id(random, begins_us), product, quantity);
    let earlier = (!holds.is_empty()).then(|| *random.pick(holds));
    let soon_us = random.log_uniform(1000, SECOND_US);
    match (random.weighted(&[70, 5, 3, 6, 5, 1, 3, 2, 6, 2]), earlier) {
        (1, Some(other)) => {
            // Another tab edits the cart of an earlier job. Its item can be invalid.
            vec![(0, Hold(edit(other, &[RunItem { product, name: "", quantity }])))]
        }
        (0 | 1, _) => purchase(draw_hold(plan, random, holds), random, small),
        (2, _) => {
            // Staff cancel an order before its hold is sent.
            let hold = draw_hold(plan, random, holds);
            vec![(0, Cancel(ReservationIdItem::with_reason(hold.id, 7))), (soon_us, Hold(hold))]
        }
        (3, _) => vec![(0, RecordedRequest::Restock(change))],
        (4, _) if random.chance(1, 2) => vec![(0, RecordedRequest::WriteOff(change))],
        // The cancel pins a refusal.
        (4, _) => vec![
            (0, RecordedRequest::WriteOff(change)),
            (soon_us, Cancel(ReservationIdItem::new(change.id()))),
        ],
        (5, _) if random.chance(1, 4) => {
            vec![(0, RecordedRequest::Seal(ProductIdItem::new(product)))]
        }
        (5, _) if !small && product.0 > 1 => {
            vec![(0, RecordedRequest::Retire(ProductIdItem::new(product)))]
        }
        (6, _) => vec![(0, RecordedRequest::PutProduct(draw_terms_change(plan, random)))],
        (7, _) => {
            // An attempt arrives after its client has given it up.
            let attempt = random.between(1, u32::MAX.into());
            let stamp = CartStamp::Tagged { attempt: attempt as u32, tag: 0 };
            let hold = RecordedHold { stamp, ..draw_hold(plan, random, holds) };
            vec![
                (0, GiveUpAttempt(ReservationIdItem::new(attempt_id(attempt)))),
                (soon_us, Hold(hold)),
            ]
        }
        (8, _) => {
            let order = ReservationIdItem::new(earlier.map_or(change.id(), |hold| hold.id));
            vec![(0, QueryReservation(order)), (soon_us, QueryProduct(ProductIdItem::new(product)))]
        }
        _ => {
            let item = ListProductsItem::new(ProductId(random.below(3)), random.below(12) as u32);
            vec![(0, RecordedRequest::ListProducts(item))]
        }
    }
}

/// Creates a request that changes the terms of a product.
fn draw_terms_change(plan: &RunPlan, random: &mut SimRng) -> PutProductItem {
    let products = products_for_sale(plan);
    let (product, stock, terms) = *random.pick(&products);
    let hold_ms = random.log_uniform(300, 20_000) as u32;
    let per_user_limit = random.below(5) as u32;
    match random.below(5) {
        // Repeats the current terms. In half of the cases the stock differs, and the request is
        // refused.
        0 => PutProductItem::new(ProductId(product), Some(stock + random.below(2)), terms),
        // Uses an existing or an unknown product.
        1 => PutProductItem::new(ProductId(product + plan.products * random.below(2)), None, terms),
        2 => PutProductItem::new(
            ProductId(product),
            None,
            ProductTerms { hold_ms, per_user_limit, ..terms },
        )
        .with_late_confirms(hold_ms.is_multiple_of(3)),
        // The product keeps its opening and closing time, and sometimes its other terms.
        _ => PutProductItem::new(
            ProductId(product),
            Some(stock),
            ProductTerms { hold_ms, per_user_limit, ..terms },
        )
        .keeping(PUT_KEEP_OPENS | PUT_KEEP_CLOSES | (hold_ms & (PUT_KEEP_LIMIT | PUT_KEEP_HOLD))),
    }
}
