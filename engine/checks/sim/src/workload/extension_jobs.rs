//! The jobs of buyers whose payment takes long, and of operators who limit the age of holds.

use sluice_model::history::RecordedRequest;
use sluice_protocol::hold::{ExtendItem, HoldAgePutItem, ReserveForItem};
use sluice_protocol::request::{PUT_KEEP_TERMS, PutProductItem, ReserveItem};
use sluice_protocol::{ProductId, UserId};

use super::choices::{draw_start, follow_up_requests, products_for_sale};
use super::client_job::ClientJob;
use super::gateway::ledger_ms;
use crate::plan::{RunMode, RunPlan};

/// Returns one such job for every eight of the `count` ordinary ones, in half of the runs.
pub(super) fn draw_jobs(plan: &RunPlan, count: usize, fault_times_us: &[u64]) -> Vec<ClientJob> {
    let count = plan.random("extensions", 0).below(2) * count.div_ceil(8) as u64;
    let products = products_for_sale(plan);
    let draw = |number| {
        let mut random = plan.random("extension job", number);
        let at_us = draw_start(&mut random, plan, fault_times_us);
        let client = random.below(plan.clients as u64) as usize;
        let (product, _, terms) = *random.pick(&products);
        let (product, hold_ms) = (ProductId(product), u64::from(terms.hold_ms));
        let duration_ms = random.below(3 * hold_ms) as u32;
        let id = plan.new_id(&mut random, at_us);
        let item = ReserveItem::new(id, product, UserId(random.between(1, 300)), 1);
        let first = match random.weighted(&[6, 3, 1]) {
            0 => RecordedRequest::Reserve(item),
            1 => RecordedRequest::ReserveFor(ReserveForItem::new(item, duration_ms, None)),
            _ => {
                let put = PutProductItem::new(product, None, terms).keeping(PUT_KEEP_TERMS);
                let request = RecordedRequest::PutHoldAge(HoldAgePutItem::new(put, duration_ms));
                return ClientJob::with_steps(client, at_us, vec![(0, request)]);
            }
        };
        let mut steps = vec![(0, first)];
        // Some deadlines are earlier than the last one, and some are too late.
        for _ in 0..random.between(1, 3) {
            let deadline_ms = ledger_ms(at_us) + random.between(hold_ms, 7 * hold_ms / 3);
            let request = RecordedRequest::Extend(ExtendItem::new(id, deadline_ms));
            steps.push((random.log_uniform(1000, 1000 * hold_ms), request));
        }
        steps.extend(follow_up_requests(id, &mut random, plan.mode == RunMode::Small));
        ClientJob::with_steps(client, at_us, steps)
    };
    (0..count).map(draw).collect()
}
