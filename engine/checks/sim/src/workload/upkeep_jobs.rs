//! The jobs of the programs around a shop: imports of buyers, workers of a pool, connectors, and
//! operators who raise limits or catch up after a restore.

use std::ops::Range;

use sluice_model::cart_request::RecordedHold;
use sluice_model::group_operation::GroupOperation;
use sluice_model::history::{RecordedReply, RecordedRequest as Request};
use sluice_protocol::binding::{BindGroupItem, DestinationRecord};
use sluice_protocol::cart::CartStamp;
use sluice_protocol::event::EventKind;
use sluice_protocol::group::{GroupName, GroupSettings};
use sluice_protocol::limits_request::RaiseLimitsItem;
use sluice_protocol::pool::{
    PoolAckItem, PoolChange, PoolChangeItem, SelectionItem, TAKE_PENDING, TakeItem,
};
use sluice_protocol::request::{ProductTerms, PutProductItem, ReservationIdItem, StockChangeItem};
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::listed::ListedHead;
use sluice_protocol::stock::BuyerItem;
use sluice_protocol::{ProductId, ReservationState, UserId};

use super::choices::{SECOND_US, draw_start, edit, new_hold, one};
use super::client_job::{ClientJob, JobRequest, JobSteps};
use super::drop_jobs::{CAP, SHOE};
use super::gateway::ledger_ms;
use super::payers::blank_payment;
use crate::plan::RunPlan;
use crate::random::SimRng;

/// Each import has a product of its own, from this number on.
const IMPORTED_PRODUCT_FIRST: u64 = 401;

/// The carts that a lost cluster has held in a drop. The user of each has the same number.
pub(super) const LOST_CARTS: Range<u64> = 2000..2008;

/// Returns `count` jobs, and those of the workers of a pool.
pub(super) fn draw_jobs(plan: &RunPlan, count: usize, fault_times_us: &[u64]) -> Vec<ClientJob> {
    let mut jobs = Vec::new();
    for number in 0..count as u64 {
        let mut random = plan.random("upkeep job", number);
        let at_us = draw_start(&mut random, plan, fault_times_us);
        let mut program = ShopProgram { plan, random, at_us };
        let all_steps = match number % 6 {
            0 => vec![program.import(ProductId(IMPORTED_PRODUCT_FIRST + number))],
            1 => vec![program.start_connector()],
            2 => vec![program.raise_limits()],
            3 => vec![program.catch_up(), program.resume(true)],
            _ => vec![program.work(true), program.work(false)],
        };
        for steps in all_steps {
            let client = program.random.below(plan.clients as u64) as usize;
            jobs.push(ClientJob::with_steps(client, at_us, steps));
        }
    }
    if plan.gap_end.is_some() {
        jobs.extend(end_pause(plan, fault_times_us));
    }
    jobs
}

/// A restored cluster catches up soon after its start, around its first fault if that is early.
fn end_pause(plan: &RunPlan, fault_times_us: &[u64]) -> Vec<ClientJob> {
    let first_fault_us = fault_times_us.iter().copied().min().unwrap_or(0);
    let at_us = first_fault_us.clamp(3 * SECOND_US, 3 * SECOND_US + plan.span_us / 10) - 10_000;
    let mut program = ShopProgram { plan, random: plan.random("catch-up", 0), at_us };
    let mut jobs = vec![
        ClientJob::with_steps(0, at_us, program.catch_up()),
        ClientJob::with_steps(1, at_us + SECOND_US / 2, program.resume(false)),
        ClientJob::with_steps(2, at_us + 3 * SECOND_US, program.resume(true)),
    ];
    if plan.has_slots {
        jobs.iter_mut().for_each(|job| job.is_persistent = true);
        jobs.extend(LOST_CARTS.flat_map(|cart| program.recover_cart(cart)));
    }
    jobs
}

/// Lets a worker confirm its receipt, and acknowledge the events that it has got. It starts with
/// the last one, so that the leader must leave gaps. It forgets the first of four or more.
pub(super) fn follow_reply(job: &mut ClientJob, reply: &RecordedReply) {
    let RecordedReply::PoolEvents(answer, events) = reply else { return };
    let [receipt, ..] = answer.numbers();
    let mut requests = Vec::new();
    if receipt != 0 && !events.is_empty() {
        let confirm = PoolChangeItem::new(pool_name(), PoolChange::Confirm, receipt);
        requests.push(Request::ChangePool(confirm));
    }
    for event in events.iter().skip(usize::from(events.len() >= 4)).rev() {
        let sequence = event.sequence().into();
        requests.push(Request::AckEvent(PoolAckItem { name: pool_name(), sequence }));
    }
    for (position, request) in (1..).zip(requests) {
        job.requests.insert(position, JobRequest { after_us: 1000, request });
    }
}

/// Chooses the requests of one job, which starts at `at_us`.
struct ShopProgram<'a> {
    plan: &'a RunPlan,
    random: SimRng,
    at_us: u64,
}

impl ShopProgram<'_> {
    /// Two imports name buyers of a product with a limit. Then it gets units and an order.
    fn import(&mut self, product: ProductId) -> JobSteps {
        let Self { plan, random, at_us } = self;
        let terms = ProductTerms {
            opens_ms: 0,
            closes_ms: 0,
            per_user_limit: 2,
            hold_ms: 500,
            unlimited: false,
        };
        let mut requests = vec![Request::PutProduct(PutProductItem::new(product, Some(0), terms))];
        for age_ms in [2000, 1000] {
            let started_ms = ledger_ms(*at_us) - age_ms;
            for units in [random.between(1, 3) as u32, 2, 0] {
                let user = UserId(random.between(1, 3));
                requests
                    .push(Request::ImportBuyer(BuyerItem::new(product, user, units, started_ms)));
            }
        }
        let restock = plan.new_id(random, *at_us);
        requests.push(Request::Restock(StockChangeItem::new(restock, product, 5)));
        let user = UserId(random.between(1, 3));
        requests.push(Request::Hold(new_hold(random, user, &[one(product)])));
        at_once(requests)
    }

    fn start_connector(&mut self) -> JobSteps {
        let name = GroupName::new("orders").expect("the name is valid");
        let destination = DestinationRecord::new(self.random.between(1, 3), "a table");
        let bind = BindGroupItem::new(name, self.random.below(2), destination);
        let bind = if self.random.chance(1, 3) { bind.if_idle() } else { bind };
        at_once(vec![Request::RecordCatalogue, Request::Group(GroupOperation::Bind(bind))])
    }

    /// The limits stay near those of the plan, on which the other jobs rely.
    fn raise_limits(&mut self) -> JobSteps {
        let records_max = u64::from(self.plan.settings.records_max) + self.random.below(8);
        let retention_ms = self.plan.settings.retention_ms + self.random.below(100);
        at_once(vec![Request::RaiseLimits(RaiseLimitsItem::new(records_max, retention_ms))])
    }

    /// Only in a pause does the ledger take these orders over. It may get a sale first as a hold.
    fn catch_up(&mut self) -> JobSteps {
        use ReservationState::{Cancelled, Confirmed, Held};
        let Self { plan, random, at_us } = self;
        let mut requests = Vec::new();
        for _ in 0..6 {
            let (id, user) = (plan.new_id(random, *at_us), UserId(random.next_u64()));
            let line = (ProductId(random.between(1, plan.products)), 1, false);
            let states: [&[_]; 4] = [&[Confirmed], &[Held], &[Held, Confirmed], &[Held, Cancelled]];
            for state in *random.pick(&states) {
                requests
                    .push(Request::TakeOver(ListedHead::new(id, user, *state).items(&[line])[0]));
            }
        }
        requests.push(Request::Resume(ResumeItem::caught_up(ledger_ms(*at_us))));
        at_once(requests)
    }

    /// The list has the second revision of a cart. Late copies of both revisions and the sale
    /// arrive in any order, during the pause or after it.
    fn recover_cart(&mut self, cart: u64) -> Vec<ClientJob> {
        use ReservationState::{Confirmed, Expired, Held};
        let state = *self.random.pick(&[Held, Held, Confirmed, Expired]);
        let first = RecordedHold::new(cart, UserId(cart), &[one(SHOE)]);
        let first = RecordedHold { stamp: CartStamp::Revision(1), ..first };
        let head = ListedHead::new(first.id, UserId(cart), state);
        let listed = Request::TakeOver(head.items(&[(CAP, 1, false)])[0]);
        let mut jobs = vec![ClientJob::with_steps(0, self.at_us, vec![(0, listed)])];
        // The list has no references. So staff sell its hold, unless the buyer gets a new one.
        let sales = [Request::Confirm(ReservationIdItem::new(first.id)), blank_payment(first.id)];
        let sale = *self.random.pick(&sales);
        for request in [Request::Hold(first), Request::Hold(edit(first, &[one(CAP)])), sale] {
            let at_us = self.at_us + self.random.below(6 * SECOND_US);
            jobs.push(ClientJob::with_steps(1, at_us, vec![(0, request)]));
        }
        jobs
    }

    /// The grace period covers that of an outage in the pause.
    fn resume(&self, skips_catch_up: bool) -> JobSteps {
        let item = ResumeItem::new(self.plan.outage_rules.grace_ms, skips_catch_up, true);
        at_once(vec![Request::Resume(item)])
    }

    /// Takes events several times. The owner creates the pool first, and removes it at the end.
    fn work(&mut self, is_owner: bool) -> JobSteps {
        let kinds = if self.random.chance(1, 2) { EventKind::Reserved.bit() } else { 0 };
        let settings =
            GroupSettings { kinds, session_timeout_ms: 1000, ..GroupSettings::default() };
        let create = GroupOperation::CreatePool(pool_name(), u64::MAX, settings, 0);
        let mut steps = Vec::from_iter(is_owner.then_some((0, Request::Group(create))));
        for _ in 0..4 {
            let selection = SelectionItem::new(pool_name(), self.random.between(1, 5) as u32);
            let flags = if self.random.chance(1, 4) { TAKE_PENDING } else { 0 };
            let take = Request::TakeEvents(TakeItem::new(selection, flags));
            steps.push((self.random.between(SECOND_US / 10, 2 * SECOND_US), take));
        }
        if is_owner {
            steps.push((SECOND_US, Request::Group(GroupOperation::Remove(pool_name()))));
        }
        steps
    }
}

fn pool_name() -> GroupName {
    GroupName::new("packers").expect("the name is valid")
}

fn at_once(requests: Vec<Request>) -> JobSteps {
    requests.into_iter().map(|request| (0, request)).collect()
}
