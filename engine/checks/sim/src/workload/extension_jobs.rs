//! The jobs of buyers whose holds staff extend, and of operators who limit the age of holds.

use sluice_model::history::RecordedRequest;
use sluice_protocol::hold::{ExtendItem, HoldAgePutItem};
use sluice_protocol::request::{PUT_KEEP_TERMS, PutProductItem};
use sluice_protocol::{ProductId, UserId};

use super::choices::{draw_start, follow_up_requests, new_hold, one, products_for_sale};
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
        let user = UserId(random.between(1, 300));
        let mut hold = new_hold(&mut random, user, &[one(product)]);
        match random.weighted(&[6, 3, 1]) {
            0 => {}
            1 => hold.hold_ms = duration_ms,
            _ => {
                let put = PutProductItem::new(product, None, terms).keeping(PUT_KEEP_TERMS);
                let request = RecordedRequest::PutHoldAge(HoldAgePutItem::new(put, duration_ms));
                return ClientJob::with_steps(client, at_us, vec![(0, request)]);
            }
        }
        let mut steps = vec![(0, RecordedRequest::Hold(hold))];
        // Some deadlines are earlier than the last one, and some are too late.
        for _ in 0..random.between(1, 3) {
            let deadline_ms = ledger_ms(at_us) + random.between(hold_ms, 7 * hold_ms / 3);
            let request = RecordedRequest::Extend(ExtendItem::new(hold.id, deadline_ms));
            steps.push((random.log_uniform(1000, 1000 * hold_ms), request));
        }
        steps.extend(follow_up_requests(hold, &mut random, plan.mode == RunMode::Small));
        ClientJob::with_steps(client, at_us, steps)
    };
    (0..count).map(draw).collect()
}
