//! Computes the client jobs of a run from its seed: the ordinary ones, and those of its features.
//! In a run with drops, their buyers replace five in six ordinary jobs.

use std::collections::VecDeque;

use sluice_model::history::RecordedRequest;
use sluice_protocol::request::{
    ListProductsItem, PUT_KEEP_CLOSES, PUT_KEEP_HOLD, PUT_KEEP_LIMIT, PUT_KEEP_OPENS,
    ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem, ReserveItem, StockChangeItem,
};
use sluice_protocol::{ProductId, ReservationId, UserId};

use super::choices::{SECOND_US, draw_start, follow_up_requests, products_for_sale};
use super::client_job::{ClientJob, JobRequest};
use super::{
    checkout_jobs, copy_jobs, drop_jobs, extension_jobs, line_jobs, sale_jobs, text_jobs,
    ticket_jobs, upkeep_jobs,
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
            ClientJob::new(
                0,
                product,
                VecDeque::from([JobRequest {
                    after_us: 0,
                    request: RecordedRequest::PutProduct(item),
                }]),
            )
        })
        .collect();
    let mut reservations: Vec<ReserveItem> = Vec::new();
    let count = plan.scope.jobs.unwrap_or(plan.jobs).min(plan.jobs);
    let ordinary = if plan.has_drops { count / 6 } else { count };
    for number in 0..ordinary {
        let mut random = plan.random("job", number as u64);
        let begins_us = draw_start(&mut random, plan, fault_times_us);
        let client = random.below(plan.clients as u64) as usize;
        // Some frames contain the reservations of several jobs.
        let batch_len = if random.chance(1, 8) { random.between(2, 12) } else { 1 };
        let first_job = jobs.len();
        for position in 0..batch_len {
            let requests =
                draw_requests(plan, &mut random, &mut reservations, batch_len > 1, begins_us);
            let mut job = ClientJob::new(client, begins_us, requests);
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
    if plan.has_drops {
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
        let operators = sale_jobs::draw_jobs(plan, buyers / 2, fault_times_us);
        let mut busy_times_us = fault_times_us.to_vec();
        busy_times_us.extend(operators.iter().map(|job| job.begins_us));
        jobs.extend(operators);
        jobs.extend(ticket_jobs::draw_jobs(plan, buyers, &busy_times_us));
    }
    let repeating_buyers = plan.repeating_buyers * count / plan.jobs;
    copy_jobs::add_jobs(plan, repeating_buyers, fault_times_us, &mut jobs);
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
    ClientJob::new(0, begins_us, [JobRequest { after_us: 0, request }].into())
}

/// Creates a reservation with a new id.
fn draw_reservation(plan: &RunPlan, random: &mut SimRng, id: ReservationId) -> ReserveItem {
    let is_popular = random.chance(1, 2);
    let product = if is_popular { 1 } else { random.between(1, plan.products) };
    let user = if random.chance(1, 4) { random.between(1, BOTS) } else { random.between(1, 300) };
    let quantity = if random.chance(3, 4) { 1 } else { random.between(1, 5) as u32 };
    ReserveItem::new(id, ProductId(product), UserId(user), quantity)
}

/// Chooses the requests of one job. If `must_reserve` is true, the job starts with a reservation.
/// `reservations` contains the reservations of all earlier jobs.
fn draw_requests(
    plan: &RunPlan,
    random: &mut SimRng,
    reservations: &mut Vec<ReserveItem>,
    must_reserve: bool,
    begins_us: u64,
) -> VecDeque<JobRequest> {
    let short_delay_us = |random: &mut SimRng| random.log_uniform(1000, SECOND_US);
    let small = plan.mode == RunMode::Small;
    let kind = if must_reserve { 0 } else { random.weighted(&[70, 4, 3, 6, 5, 1, 3, 2, 6, 2]) };
    let known_id = |random: &mut SimRng, reservations: &[ReserveItem]| match reservations.is_empty()
    {
        true => ReservationId(random.next_u64().into()),
        false => random.pick(reservations).id(),
    };
    let product =
        ProductId(if random.chance(1, 30) { 0 } else { random.between(1, plan.products + 1) });
    let id = plan.new_id(random, begins_us);
    let quantity = if random.chance(1, 30) { 0 } else { random.between(1, 6) as u32 };
    let requests = match kind {
        0 => {
            let item = draw_reservation(plan, random, id);
            reservations.push(item);
            let mut requests = vec![(0, RecordedRequest::Reserve(item))];
            requests.extend(follow_up_requests(item.id(), random, small));
            requests
        }
        1 if !reservations.is_empty() => {
            // Uses the id of another reservation with different fields. The id is resolved first,
            // so that it has a final outcome.
            let other = *random.pick(reservations);
            let product = ProductId(random.between(1, plan.products));
            let item = ReserveItem::new(other.id(), product, other.user(), other.quantity() + 1);
            let resolve = RecordedRequest::Resolve(ReservationIdItem::new(other.id()));
            vec![(0, resolve), (0, RecordedRequest::Reserve(item))]
        }
        2 => {
            // Cancels an id before its reservation is sent.
            let item = draw_reservation(plan, random, id);
            reservations.push(item);
            let cancel = RecordedRequest::Cancel(ReservationIdItem::with_reason(item.id(), 7));
            vec![(0, cancel), (short_delay_us(random), RecordedRequest::Reserve(item))]
        }
        3 => vec![(0, RecordedRequest::Restock(StockChangeItem::new(id, product, quantity)))],
        4 => vec![(0, RecordedRequest::WriteOff(StockChangeItem::new(id, product, quantity)))],
        5 if random.chance(1, 4) => vec![(0, RecordedRequest::Seal(ProductIdItem::new(product)))],
        5 if !small && product.0 > 1 => {
            vec![(0, RecordedRequest::Retire(ProductIdItem::new(product)))]
        }
        6 => vec![(0, RecordedRequest::PutProduct(draw_terms_change(plan, random)))],
        7 => {
            let known = ReservationIdItem::new(known_id(random, reservations));
            vec![(0, RecordedRequest::Resolve(known))]
        }
        8 => {
            let known = ReservationIdItem::new(known_id(random, reservations));
            let product = RecordedRequest::QueryProduct(ProductIdItem::new(product));
            vec![(0, RecordedRequest::QueryReservation(known)), (short_delay_us(random), product)]
        }
        _ => {
            let limit = random.below(12) as u32;
            let item = ListProductsItem::new(ProductId(random.below(3)), limit);
            vec![(0, RecordedRequest::ListProducts(item))]
        }
    };
    requests.into_iter().map(|(after_us, request)| JobRequest { after_us, request }).collect()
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
