//! The jobs in a run with a line: its operator, and the joins of its users.
//!
//! The line is the waiting room of a drop, which has products of its own.
//!
//! Deliberately not here: what users do with their places and tickets (`line_users`).

use sluice_core::ledger::command::LineCommand;
use sluice_model::access_operation::AccessOperation;
use sluice_model::history::RecordedRequest;
use sluice_model::line_request::LineRequest;
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::drops::{
    AddedRoom, BeaconTerms, DropCalendar, DropChange, DropTerms, NEVER, OfferTerms, OfferTier,
    RoomTerms, SteerAction,
};
use sluice_protocol::line::order::Bytes32;
use sluice_protocol::line::{
    BeaconSource, BeaconValueItem, JoinLineItem, LineChange, OutageItem, PutLineItem,
};
use sluice_protocol::request::{ProductTerms, PutProductItem, StockChangeItem};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{ProductId, UserId};

use super::choices::{SECOND_US, draw_start};
use super::client_job::{ClientJob, JobSteps};
use super::drop_jobs::has_deals;
use super::gateway::ledger_ms;
use super::staff_jobs::{BAN_REASON_FIRST, commit, pause, steer};
use crate::plan::RunPlan;
use crate::random::SimRng;

/// The first product of the drop. No other job uses it.
pub(super) const LINE_PRODUCT: ProductId = ProductId(100);

/// The products that users can name. In half of the runs there are none, and the drop has only
/// [`LINE_PRODUCT`].
pub(crate) fn line_sizes(plan: &RunPlan) -> Vec<ProductId> {
    let count = *plan.random("line sizes", 0).pick(&[0, 0, 0, 1, 2, 3]);
    (0..count).map(|nth: u64| ProductId(LINE_PRODUCT.0 + nth)).collect()
}

/// The length of a turn. 0 = none.
pub(super) fn turn_ms(plan: &RunPlan) -> u32 {
    if has_deals(plan) { plan.random("turn", 0).log_uniform(2000, 30_000) as u32 } else { 0 }
}

/// The first user of the line. No other job uses these users.
const USER_FIRST: u64 = 10_000;

/// The name of the drop that has the line.
pub(super) fn line_sale() -> SaleName {
    SaleName::new("line").expect("the name is valid")
}

/// The virtual time at which the drop opens.
pub(super) fn line_start_us(plan: &RunPlan) -> u64 {
    plan.span_us / 10 + 3 * SECOND_US
}

/// Returns the jobs of the operator, and the joins of about `users` users.
pub(super) fn draw_jobs(plan: &RunPlan, users: usize, fault_times_us: &[u64]) -> Vec<ClientJob> {
    let (mut random, start_us) = (plan.random("line setup", 0), line_start_us(plan));
    let mut jobs = vec![ClientJob::persistent(0, prepare_room(plan, &mut random))];
    // The value of the beacon comes too early, in time, and too late.
    let before_presale_us = start_us - presale_us(plan) - SECOND_US;
    let times_us =
        [start_us / 3, before_presale_us, start_us - SECOND_US, start_us + 2 * SECOND_US];
    for at_us in times_us {
        let item = BeaconValueItem { name: line_sale(), value: Bytes32(draw_bytes(&mut random)) };
        let steps = vec![(0, change_line(LineCommand::BeaconValue(item)))];
        jobs.push(ClientJob::with_steps(0, at_us, steps));
    }
    // Users come in groups, so that they compete for the tickets of a wave.
    for group in 0..users as u64 / 4 {
        let mut random = plan.random("line job", group);
        let at_us = match random.chance(1, 4) {
            true => random.below(start_us),
            false => draw_start(&mut random, plan, fault_times_us),
        };
        for _ in 0..random.between(1, 7) {
            let user = UserId(USER_FIRST + random.below(2 * users as u64));
            let item = JoinLineItem::new(line_sale(), user, u8::from(user.0.is_multiple_of(5)));
            let steps = vec![(0, RecordedRequest::Line(LineRequest::Join(item)))];
            let client = random.below(plan.clients as u64) as usize;
            jobs.push(ClientJob::with_steps(client, at_us + random.below(SECOND_US / 2), steps));
        }
        let at_us = at_us + random.below(4 * SECOND_US);
        jobs.push(ClientJob::with_steps(0, at_us, draw_change(plan, &mut random, at_us, users)));
    }
    // Absences end within the run, and the shop is down for a moment.
    let absence = SteerAction::SetAbsence { absence_ms: random.log_uniform(500, 60_000) as u32 };
    jobs.push(ClientJob::with_steps(0, start_us / 2, vec![(0, steer(line_sale(), &absence))]));
    let outage = LineCommand::Outage(OutageItem::new(line_sale(), random.below(3000) as u32));
    jobs.push(ClientJob::with_steps(0, random.below(plan.span_us), vec![(0, change_line(outage))]));
    // The operator pauses the drop when only tier 1 may have access.
    jobs.push(ClientJob::with_steps(0, start_us - SECOND_US / 4, pause(line_sale(), 0)));
    jobs
}

/// Creates the products and the drop. If tier 1 starts earlier, it has a draw of its own.
fn prepare_room(plan: &RunPlan, random: &mut SimRng) -> JobSteps {
    let opens_ms = ledger_ms(line_start_us(plan));
    let beacon = BeaconTerms {
        source: BeaconSource::new("beacon").expect("the name is valid"),
        round: 1,
        time_ms: ledger_ms(0),
        period_ms: 500,
        gap_ms: 1000,
        is_required: false,
    };
    let mut terms = DropTerms::new(DropCalendar::once(opens_ms, NEVER));
    terms.limit = *random.pick(&[0, 0, 2, 4]);
    terms.room = Some(RoomTerms {
        rate_per_minute: random.log_uniform(40, 1200) as u32,
        wave_ms: random.between(500, 3000) as u32,
        ticket_ms: random.log_uniform(1000, 15_000) as u32,
        list_lead_ms: 2500,
        beacon: random.chance(2, 3).then_some(beacon),
        added: AddedRoom { turn_ms: turn_ms(plan), ..AddedRoom::default() },
        ..RoomTerms::default()
    });
    let early_ms = random.below(2) * presale_us(plan) / 1000;
    let mut change = DropChange::from(terms);
    let mut steps = JobSteps::new();
    for product in [LINE_PRODUCT].into_iter().chain(line_sizes(plan).into_iter().skip(1)) {
        let units_max = if product == LINE_PRODUCT { 40 } else { 4 };
        let closed = ProductTerms { opens_ms: NEVER, ..ProductTerms::default() };
        let item = PutProductItem::new(product, Some(random.log_uniform(2, units_max)), closed);
        steps.push((0, RecordedRequest::PutProduct(item)));
        let mut offer = OfferTerms::new(random.between(2, units_max));
        offer.hold_ms = random.log_uniform(300, 20_000) as u32;
        offer
            .tiers
            .insert(1, OfferTier { early_ms, set_aside: random.below(2), ..OfferTier::default() });
        change.offers.push((product.into(), Some(offer)));
    }
    // Half of the drops get their final start only with a second change.
    if random.chance(1, 2) {
        let mut later = change.clone();
        later.terms.calendar = DropCalendar::once(opens_ms + 60_000, NEVER);
        steps.extend(commit(line_sale(), &later, random));
    }
    steps.extend(commit(line_sale(), &change, random));
    steps
}

/// Chooses the requests of one job of the operator.
fn draw_change(plan: &RunPlan, random: &mut SimRng, at_us: u64, users: usize) -> JobSteps {
    let (id, units) = (plan.new_id(random, at_us), random.between(1, 6) as u32);
    let stock_change = StockChangeItem::new(id, LINE_PRODUCT, units);
    let request = match random.weighted(&[50, 8, 6, 8, 30, 4, 5]) {
        0 => RecordedRequest::Restock(stock_change),
        1 => RecordedRequest::WriteOff(stock_change),
        2 => put_line(random),
        3 => {
            let user = UserId(USER_FIRST + random.below(2 * users as u64));
            let until_ms = ledger_ms(at_us) + random.log_uniform(1000, 60_000);
            let terms = BanTerms { until_ms, reason: BAN_REASON_FIRST, cancels_holds: false };
            RecordedRequest::Access(AccessOperation::AddBan(AddBanItem::new(user, terms)))
        }
        4 => RecordedRequest::Line(LineRequest::Query(line_sale())),
        5 => return pause(line_sale(), random.below(4 * SECOND_US)),
        // The next line would give no turns.
        _ if turn_ms(plan) > 0 && at_us < plan.span_us => put_line(random),
        _ => {
            let remove = change_line(LineCommand::Remove(line_sale()));
            return vec![(0, remove), (random.below(SECOND_US), put_line(random))];
        }
    };
    vec![(0, request)]
}

fn presale_us(plan: &RunPlan) -> u64 {
    line_start_us(plan) / 4
}

fn put_line(random: &mut SimRng) -> RecordedRequest {
    let change = LineChange {
        rate_per_minute: Some(random.log_uniform(40, 1200) as u32),
        wave_ms: Some(random.between(500, 3000) as u32),
        ticket_ms: Some(random.log_uniform(1000, 15_000) as u32),
        announcement: None,
    };
    let [signing_key, ordering_key] = [(); 2].map(|()| KeySecret(draw_bytes(random)));
    change_line(LineCommand::Put(PutLineItem::new(line_sale(), change, signing_key, ordering_key)))
}

fn change_line(command: LineCommand) -> RecordedRequest {
    RecordedRequest::Line(LineRequest::Change(command))
}

fn draw_bytes(random: &mut SimRng) -> [u8; 32] {
    std::array::from_fn(|_| random.next_u64() as u8)
}
