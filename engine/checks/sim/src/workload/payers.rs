//! The payments of all buyers.
//!
//! A job cannot know a reference in advance. So it has a settle with a *blank* one, which is
//! replaced with the requests of a payment when its turn comes.

use std::collections::BTreeMap;

use sluice_model::checkout_request::{RunItem, RunItems};
use sluice_model::history::RecordedRequest as Request;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::payment::{FAILED_PAYMENT_PREFIX, PayingItem, Reference, SettleItem};
use sluice_protocol::{Answer, ReservationId, Status};

use super::choices::SECOND_US;
use super::client_job::{ClientJob, JobRequest};
use crate::plan::{RunMode, RunPlan};
use crate::random::SimRng;

/// What the shop knows about its carts.
#[derive(Debug)]
pub(super) struct CartPayers {
    random: SimRng,
    /// Whether a payment has at most two requests, as in a small run.
    is_brief: bool,
    /// The references that each cart has got, each with the first item of its request.
    references: BTreeMap<ReservationId, Vec<(Reference, RunItem)>>,
}

/// Pays the cart whose first order has this id.
pub(super) fn blank_payment(cart: ReservationId) -> Request {
    Request::Settle(SettleItem::new(Reference::new(cart, 0, 0, 0), false))
}

/// Each job makes one payment for a reference, and repeats it. A return that keeps the limit says
/// that this payment has failed.
pub(super) fn payment_id(job: usize, request: &Request) -> String {
    let reference = match request {
        Request::Settle(item) => item.reference,
        Request::ReturnPurchase(line, _, reference) if line.keeps_limit() => *reference,
        _ => return String::new(),
    };
    format!("pay-{job}-{}", reference.sequence())
}

/// The id with which a return says that a payment has failed.
pub(super) fn failure_id(request: &Request) -> Option<String> {
    let Request::ReturnPurchase(line, _, reference) = request else { return None };
    line.keeps_limit().then(|| format!("{FAILED_PAYMENT_PREFIX}{reference}"))
}

impl CartPayers {
    pub(super) fn new(plan: &RunPlan) -> Self {
        Self {
            is_brief: plan.mode == RunMode::Small,
            random: plan.random("payers", 0),
            references: BTreeMap::new(),
        }
    }

    pub(super) fn on_answer(&mut self, request: &Request, answer: &Answer) {
        if let Request::Hold(cart) = request
            && matches!(answer.status(), Some(Status::Reserved | Status::Already))
            && let Some(reference) = answer.reference_in(cart.id)
            && let Some(item) = cart.items.iter().next()
        {
            self.references.entry(reference.cart()).or_default().push((reference, item));
        }
    }

    /// Whether a hold of the cart with this first order has succeeded.
    pub(super) fn has_reference(&self, cart: ReservationId) -> bool {
        self.references.contains_key(&cart)
    }

    /// Replaces the next request of a job, if it has a blank reference.
    pub(super) fn fill_in(&mut self, job: &mut ClientJob) {
        while let Some(Request::Settle(item)) = job.requests.front().map(|next| next.request)
            && item.reference.sequence() == 0
        {
            job.requests.pop_front();
            for request in self.draw_payment(item.reference).into_iter().rev() {
                let after_us = self.random.log_uniform(1000, SECOND_US);
                job.requests.push_front(JobRequest { after_us, request });
            }
        }
    }

    /// Half of the buyers pay in their oldest tab. Without a reference, at most a notice is sent.
    fn draw_payment(&mut self, blank: Reference) -> Vec<Request> {
        let random = &mut self.random;
        let Some(known) = self.references.get(&blank.cart()) else {
            let notice = Request::AnnouncePayment(PayingItem::new(blank, false));
            return Vec::from_iter((!self.is_brief && random.chance(1, 4)).then_some(notice));
        };
        let (reference, item) = known[if random.chance(1, 2) { 0 } else { known.len() - 1 }];
        let notice = Request::AnnouncePayment(PayingItem::new(reference, random.chance(2, 3)));
        let settle = Request::Settle(SettleItem::new(reference, false));
        let line = ReturnItem::new(ReservationId(random.next_u64().into()), ReservationId(0), None);
        let back = *random.pick(&[RunItem::default(), RunItem { quantity: 1, ..item }]);
        let send_back = Request::ReturnPurchase(line, RunItems::new(&[back]), reference);
        let all = RunItems::new(&[RunItem::default()]);
        let fail = Request::ReturnPurchase(line.with_terms(false, true), all, reference);
        match random.below(9) {
            0 => vec![settle, settle],
            1 => vec![notice, settle],
            _ if self.is_brief => vec![settle],
            2 => vec![settle, send_back, send_back, settle],
            3 => vec![notice, notice, settle],
            4 => vec![settle, fail, settle],
            _ => vec![settle],
        }
    }
}
