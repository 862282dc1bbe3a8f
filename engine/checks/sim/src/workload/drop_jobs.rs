//! The jobs in a run with slots. One drop has time slots and a presale. A second one sells the same
//! products afterwards, and is called off. Staff change, try and pause them meanwhile.

use std::time::Duration;

use sluice_core::ledger::command::SaleCommand;
use sluice_model::checkout_request::RunItem;
use sluice_model::history::RecordedRequest as Request;
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropTerms, ListTerms, NEVER, OfferTerms, OfferTier, ProductChange,
    SlotSeries, SteerAction,
};
use sluice_protocol::key_limit::{KeyLimit, Renewal};
use sluice_protocol::request::{ProductTerms, PutProductItem};
use sluice_protocol::sale::{SaleKeyItem, SaleName};
use sluice_protocol::text::KeyKind;
use sluice_protocol::ticket::{Ticket, TicketClaims};
use sluice_protocol::{ProductId, UserId};

use super::checkout_jobs::CheckoutUser;
use super::choices::{SECOND_US, draw_start, new_hold, one, purchase};
use super::client_job::{ClientJob, JobSteps};
use super::gateway::{ledger_ms, secret, sign};
use super::staff_jobs::{commit, pause, sale_request, steer};
use crate::plan::RunPlan;
use crate::random::SimRng;

/// It is also on sale between the rounds.
pub(super) const SHOE: ProductId = ProductId(701);
pub(super) const CAP: ProductId = ProductId(702);
/// It has a quota, but no stock.
const DOWNLOAD: ProductId = ProductId(703);
/// Both bundles contain a cap. No drop offers the gift.
const OUTFIT: ProductId = ProductId(704);
const GIFT: ProductId = ProductId(705);

/// The slots repeat after this part of a run.
const PERIODS: u64 = 6;

/// Whether the drops of a run have the settings of deals, and turns.
pub(super) fn has_deals(plan: &RunPlan) -> bool {
    plan.has_slots && plan.seed.is_multiple_of(2)
}

/// Adds the jobs of the staff, and those of `count` buyers.
pub(super) fn add_jobs(
    plan: &RunPlan,
    count: usize,
    fault_times_us: &[u64],
    jobs: &mut Vec<ClientJob>,
) {
    let mut random = plan.random("drop setup", 0);
    jobs.push(ClientJob::persistent(0, plan_drops(plan, &mut random)));
    let period_us = period_us(plan);
    let mut busy_times_us = fault_times_us.to_vec();
    for nth in 1..PERIODS {
        let name = drop_at(plan, nth * period_us);
        let steps = pause(name, period_us / 12);
        jobs.push(ClientJob::persistent(nth * period_us + random.below(period_us), steps));
        let testers = (1..=4).map(UserId).collect();
        let trial =
            SteerAction::BeginTrial { testers, wait_ms: 0, length_ms: (period_us / 8000) as u32 };
        jobs.push(ClientJob::with_steps(
            0,
            nth * period_us - period_us / 3,
            vec![(0, steer(name, &trial))],
        ));
        busy_times_us.extend([nth * period_us, nth * period_us + period_us * 3 / 5]);
    }
    let call_off = steer(drop_at(plan, NEVER), &SteerAction::CallOff);
    jobs.push(ClientJob::with_steps(0, plan.span_us - period_us / 2, vec![(0, call_off)]));

    for number in 0..count as u64 {
        let mut random = plan.random("drop job", number);
        let at_us = draw_start(&mut random, plan, &busy_times_us);
        let mut buyer = CheckoutUser { plan, random, at_us, jobs, is_in_drop: true };
        match buyer.random.weighted(&[2, 1, 9]) {
            0 => buyer.buy_at_once(),
            1 => buyer.buy(),
            _ if has_lists(plan) && number % 2 == 1 => buyer.wait_with_cart(),
            _ => buyer.fill_cart(),
        }
    }
}

impl CheckoutUser<'_> {
    /// A few items are ordinary products, for which the other jobs compete.
    pub(super) fn draw_drop_item(&mut self) -> RunItem {
        let ordinary = ProductId(self.random.between(1, self.plan.products));
        let products = [SHOE, CAP, DOWNLOAD, OUTFIT, GIFT, ordinary];
        let product = products[self.random.weighted(&[5, 4, 3, 2, 1, 1])];
        RunItem { quantity: 1 + u32::from(self.random.chance(1, 5)), ..one(product) }
    }

    /// One in three buyers is a member, whose ticket opens the presale.
    pub(super) fn draw_member_ticket(&mut self, user: UserId) -> Option<Ticket> {
        let sale = drop_at(self.plan, self.at_us);
        let claims = TicketClaims {
            sale,
            user,
            tier: 1,
            earliest_ms: 0,
            latest_ms: NEVER,
            reservation: None,
        };
        self.random.chance(1, 3).then(|| sign(1, &claims))
    }

    /// These buyers are few, so that they meet their limits and are the testers of a trial.
    fn buy_at_once(&mut self) {
        let (user, item) = (UserId(self.random.log_uniform(1, 12)), self.draw_drop_item());
        let mut hold = new_hold(&mut self.random, user, &[item]);
        hold.ticket = self.draw_member_ticket(user);
        let steps = purchase(hold, &mut self.random, false);
        self.add_job(0, steps);
    }
}

/// Whether carts can wait for the slots.
fn has_lists(plan: &RunPlan) -> bool {
    plan.seed % 5 < 2
}

/// A slot cannot repeat more than once a second.
fn period_us(plan: &RunPlan) -> u64 {
    (plan.span_us / PERIODS).max(SECOND_US)
}

/// The drop that runs at this time, or is next.
fn drop_at(plan: &RunPlan, at_us: u64) -> SaleName {
    let name = if at_us < (PERIODS - 1) * period_us(plan) { "slots" } else { "final" };
    SaleName::new(name).expect("the name is valid")
}

/// Creates the products and both drops. Later it gives the slots other offers.
fn plan_drops(plan: &RunPlan, random: &mut SimRng) -> JobSteps {
    let mut steps = JobSteps::new();
    for product in [SHOE, CAP, DOWNLOAD, OUTFIT, GIFT] {
        let is_everyday = [SHOE, GIFT].contains(&product) || (product == CAP && has_deals(plan));
        let opens_ms = if is_everyday { 0 } else { NEVER };
        let unlimited = product == DOWNLOAD;
        let terms = ProductTerms { opens_ms, unlimited, hold_ms: 5000, ..ProductTerms::default() };
        let stock = if unlimited { 0 } else { random.between(10, 100) };
        steps.push((0, Request::PutProduct(PutProductItem::new(product, Some(stock), terms))));
    }
    let period_ms = period_us(plan) / 1000;
    let every = |period_ms, after_ms| {
        let period = Duration::from_millis(period_ms);
        Renewal::new("", period, [ledger_ms(0) + after_ms]).expect("the period is long enough")
    };
    let final_ms = ledger_ms(0) + (PERIODS - 1) * period_ms;
    let mut slots = DropTerms::new(DropCalendar::once(ledger_ms(0), final_ms));
    let ends = every(period_ms, period_ms * 3 / 5);
    slots.calendar.slots.push(SlotSeries { starts: every(period_ms, 0), ends });
    slots.limit = *random.pick(&[0, 3]);
    slots.unpaid_holds = *random.pick(&[0, 1, 2]);
    slots.added.payment_hold_ms = 4000;
    slots.added.slow_payment_hold_ms = 15_000;
    if has_lists(plan) {
        let answer_ms = (period_ms / 8).min(5000) as u32;
        let size = *random.pick(&[4, 60]);
        slots.added.list =
            ListTerms { size, answer_ms, opens_lead_ms: period_ms / 3, ..ListTerms::default() };
    }
    let daily = KeyLimit::new(KeyKind::USER, 4).renewing(every(2 * period_ms, 0));
    slots.key_limits.extend(random.chance(1, 2).then_some(daily));

    let [first, second] = [0, NEVER].map(|at_us| drop_at(plan, at_us));
    let mut once = DropTerms::new(DropCalendar::once(final_ms, NEVER));
    if has_deals(plan) {
        slots.added.limit_in_all_slots = *random.pick(&[0, 3]);
        slots.calendar.added.skipped_ms = vec![final_ms - 2 * period_ms, final_ms - period_ms];
        for added in [&mut slots.added, &mut once.added] {
            added.has_usual_orders = random.chance(2, 3);
            added.keeps_back = random.chance(1, 2);
            added.shared_quota = *random.pick(&[0, 4, 12]);
            added.shared_presale = added.shared_quota / 4;
        }
    }
    for (name, terms) in [(first, &slots), (second, &once)] {
        steps.extend(commit(name, &draw_change(terms, period_ms, random), random));
        steps.push((
            0,
            sale_request(SaleCommand::AddKey(SaleKeyItem::new(name, 1, secret(name, 1)))),
        ));
    }
    // The job may start only after the faults, and must then end in time.
    for _ in 0..2 {
        let mut later = commit(first, &draw_change(&slots, period_ms, random), random);
        later[0].0 = random.below(period_us(plan).min(20 * SECOND_US) * 2);
        steps.extend(later);
    }
    steps
}

fn draw_change(terms: &DropTerms, period_ms: u64, random: &mut SimRng) -> DropChange {
    let mut change = DropChange::from(terms.clone());
    for product in [SHOE, CAP, DOWNLOAD, OUTFIT] {
        let mut offer = OfferTerms::new(random.log_uniform(2, 30));
        offer.presale = Some(random.between(1, 3));
        offer.limit = random.below(3) as u32;
        offer.hold_ms = random.log_uniform(300, 20_000) as u32;
        let tier = OfferTier {
            early_ms: period_ms / 8,
            set_aside: random.below(2) * u64::from(terms.added.shared_quota == 0),
            ..OfferTier::default()
        };
        offer.tiers.insert(1, tier);
        change.offers.push((product.into(), Some(offer)));
    }
    for bundle in [OUTFIT, GIFT] {
        let contains = Some(vec![(CAP.into(), 1)]);
        change.products.push(ProductChange {
            product: bundle.into(),
            stock: None,
            contains,
            is_capacity: None,
        });
    }
    change
}
