//! The jobs of the staff in a run with tickets: they make and change drops, rotate keys, set tiers
//! and rate limits, ban users, and read all of this. The other jobs share their requests.
//!
//! Deliberately not here: the buyers (`ticket_jobs`).

use sluice_core::ledger::command::SaleCommand;
use sluice_model::access_operation::{AccessOperation, AccessQuery};
use sluice_model::history::RecordedRequest;
use sluice_model::model::Timeline;
use sluice_protocol::ban::{AddBanItem, BanTerms, ListBansItem, UserIdItem};
use sluice_protocol::drops::{
    ChangeHead, CommitDropItem, DropCalendar, DropChange, DropPartItem, DropTerms, NEVER, NO_QUOTA,
    OfferTerms, OfferTier, SteerAction, SteerSaleItem,
};
use sluice_protocol::request::{ProductIdItem, PutProductItem, StockChangeItem};
use sluice_protocol::sale::{
    PutSaleItem, RateLimit, SaleChange, SaleKeyItem, SaleName, SalePageItem, SaleProductItem,
};
use sluice_protocol::{ProductId, UserId};

use super::choices::{SECOND_US, draw_start, products_for_sale};
use super::client_job::{ClientJob, JobSteps};
use super::gateway::{KEYS, TIERS, key_begins_us, ledger_ms, sale_names, secret, usual_sale};
use crate::plan::{RunMode, RunPlan};
use crate::random::SimRng;

/// Bans have reasons from this number on. Clients cancel with lower ones.
pub(super) const BAN_REASON_FIRST: u32 = 1000;

/// The users from 1 to this number are banned often, and buy often.
pub(super) const SUSPECTS: u64 = 6;

/// Returns the jobs of the operators. `count` of them make random changes or reads.
pub(super) fn draw_jobs(plan: &RunPlan, count: usize, fault_times_us: &[u64]) -> Vec<ClientJob> {
    let mut random = plan.random("staff setup", 0);
    let mut jobs = Vec::new();
    let drops = if plan.mode == RunMode::Small { 1 } else { 2 };
    for product in [plan.main_product(), 1].into_iter().take(drops) {
        jobs.push(ClientJob::persistent(0, prepare_drop(plan, &mut random, product)));
        for key_id in 2..=KEYS {
            let (name, lead_us) = (usual_sale(plan, product), random.log_uniform(100, SECOND_US));
            let overlap_us = random.log_uniform(SECOND_US / 10, plan.span_us / 8);
            let old_key = SaleKeyItem::without_secret(name, key_id - 1);
            let steps = vec![
                (0, add_key(name, key_id)),
                (overlap_us, sale_request(SaleCommand::RemoveKey(old_key))),
            ];
            let begins_us = key_begins_us(plan, key_id).saturating_sub(lead_us);
            jobs.push(ClientJob::with_steps(0, begins_us, steps));
        }
    }
    if plan.mode != RunMode::Small && random.chance(1, 2) {
        let seal = RecordedRequest::Seal(ProductIdItem::new(ProductId(1)));
        jobs.push(ClientJob::with_steps(0, plan.span_us / 4, vec![(0, seal)]));
    }
    for number in 0..count {
        let mut random = plan.random("sale job", number as u64);
        let begins_us = draw_start(&mut random, plan, fault_times_us);
        let client = random.below(plan.clients as u64) as usize;
        let steps = draw_change(plan, &mut random, begins_us);
        jobs.push(ClientJob::with_steps(client, begins_us, steps));
    }
    if plan.mode != RunMode::Small {
        // A drop refuses this. The random jobs send it too rarely for a short run.
        let open = sale_request(SaleCommand::Open(sale_names()[0]));
        jobs.push(ClientJob::with_steps(0, plan.span_us / 2, vec![(0, open)]));
    }
    jobs
}

/// The requests that end the drops of the ordinary products, if the run has any.
pub(super) fn end_drops() -> impl Iterator<Item = RecordedRequest> {
    sale_names().into_iter().take(2).map(|name| sale_request(SaleCommand::Close(name)))
}

/// Stages and commits a change. It gets its revision when it is sent.
pub(super) fn commit(name: SaleName, change: &DropChange, random: &mut SimRng) -> JobSteps {
    let (number, bytes) = (random.next_u64(), ChangeHead::of(change).pack_change(change));
    let item = CommitDropItem::new(name, 0, number, bytes.len(), secret(name, 2));
    let parts = DropPartItem::split(number, &bytes).into_iter().map(AccessOperation::StageDrop);
    let operations = parts.chain([AccessOperation::CommitDrop(item)]);
    operations.map(|operation| (0, RecordedRequest::Access(operation))).collect()
}

/// The commit with the revision that its drop has now.
pub(super) fn with_revision(item: &CommitDropItem, timeline: &Timeline) -> CommitDropItem {
    let revision = timeline.drop_revision(item.name).unwrap_or(0);
    CommitDropItem::new(item.name, revision, item.change(), item.size() as usize, item.secret)
}

/// Whether the request changes the settings of a drop that staff cannot see yet.
pub(super) fn edits_unknown_drop(request: &RecordedRequest, timeline: &Timeline) -> bool {
    matches!(request, RecordedRequest::Access(AccessOperation::Sale(SaleCommand::Put(item)))
        if timeline.drop_revision(item.name).is_none())
}

pub(super) fn steer(name: SaleName, action: &SteerAction) -> RecordedRequest {
    let item = SteerSaleItem::new(name, action).expect("the action is valid");
    RecordedRequest::Access(AccessOperation::SteerSale(item))
}

pub(super) fn pause(name: SaleName, length_us: u64) -> JobSteps {
    let pause = steer(name, &SteerAction::Pause { message: "Back soon".to_owned() });
    vec![(0, pause), (length_us, steer(name, &SteerAction::Resume))]
}

/// Bans a user. A third of the bans never end, and a few have ended before they arrive.
pub(super) fn add_ban(random: &mut SimRng, user: UserId, at_us: u64) -> RecordedRequest {
    let until_ms = ledger_ms(at_us) + random.log_uniform(100, 60_000);
    let terms = BanTerms {
        until_ms: if random.chance(1, 3) { 0 } else { until_ms },
        reason: BAN_REASON_FIRST + random.below(3) as u32,
        cancels_holds: random.chance(1, 2),
    };
    RecordedRequest::Access(AccessOperation::AddBan(AddBanItem::new(user, terms)))
}

pub(super) fn remove_ban(user: UserId) -> RecordedRequest {
    RecordedRequest::Access(AccessOperation::RemoveBan(UserIdItem::new(user)))
}

/// Creates the drop of a product, with its first key.
fn prepare_drop(plan: &RunPlan, random: &mut SimRng, product: u64) -> JobSteps {
    let name = usual_sale(plan, product);
    let mut steps = vec![(0, put_product(plan, product))];
    steps.extend(commit(name, &draw_drop(plan, random, product), random));
    steps.push((0, add_key(name, 1)));
    steps
}

/// The drop of one product. It opens soon after the start of the run, and has no end.
fn draw_drop(plan: &RunPlan, random: &mut SimRng, product: u64) -> DropChange {
    let opens_us = plan.random("opening", product).log_uniform(1000, plan.span_us / 10);
    let mut terms = DropTerms::new(DropCalendar::once(ledger_ms(opens_us), NEVER));
    terms.needs_ticket = product == plan.main_product();
    (terms.user_rate, terms.sale_rate) = (draw_rate(random, 1), draw_rate(random, 3));
    let mut offer = OfferTerms::new(NO_QUOTA);
    offer.limit = (random.below(2) * random.between(1, 4)) as u32;
    offer.hold_ms = random.log_uniform(300, 20_000) as u32;
    for tier in 1..=TIERS as u8 {
        offer.tiers.extend(random.chance(3, 4).then(|| (tier, draw_tier(plan, random))));
    }
    if product == 1 && plan.mode != RunMode::Small {
        // No user has this tier. If the product is sealed, it must not be sold out before these
        // units are released, in the last quarter of the run.
        let set_aside_ms = Some(plan.span_us * 3 / 4000);
        offer
            .tiers
            .insert(u8::MAX, OfferTier { set_aside: 2, set_aside_ms, ..OfferTier::default() });
    }
    let mut change = DropChange::from(terms);
    change.offers.push((ProductId(product).into(), Some(offer)));
    change
}

/// Creates a product, because the job that creates it may not have succeeded yet.
fn put_product(plan: &RunPlan, product: u64) -> RecordedRequest {
    let (_, stock, terms) = products_for_sale(plan)[product as usize - 1];
    RecordedRequest::PutProduct(PutProductItem::new(ProductId(product), Some(stock), terms))
}

/// Chooses the requests of one job. A job that stops the buyers lets them continue later.
fn draw_change(plan: &RunPlan, random: &mut SimRng, at_us: u64) -> JobSteps {
    let is_main = plan.mode == RunMode::Small || random.chance(3, 4);
    let product = if is_main { plan.main_product() } else { 1 };
    let (name, spare) = (usual_sale(plan, product), sale_names()[2]);
    let user = UserId(random.between(1, SUSPECTS));
    let later_us = random.log_uniform(1000, plan.span_us / 20);
    let unchanged = SaleChange::default();
    match random.weighted(&[8, 3, 10, 8, 2, 2, 3, 2, 10, 4, 10]) {
        0 => {
            let user_rate = random.chance(1, 2).then(|| draw_rate(random, 1));
            let sale_rate = random.chance(1, 2).then(|| draw_rate(random, 3));
            vec![(0, put_sale(name, SaleChange { user_rate, sale_rate, ..unchanged }))]
        }
        1 => {
            let requires_ticket = Some(random.chance(1, 2));
            vec![(0, put_sale(name, SaleChange { requires_ticket, ..unchanged }))]
        }
        2 => commit(name, &draw_drop(plan, random, product), random),
        3 => {
            // The offer opens later, closes soon, or is withdrawn. Then it comes back.
            let mut change = draw_drop(plan, random, product);
            let soon_ms =
                ledger_ms(at_us + later_us).saturating_sub(change.terms.calendar.opens_ms);
            match (random.below(3), &mut change.offers[0].1) {
                (0, Some(offer)) => offer.opens_after_ms = soon_ms,
                (1, Some(offer)) => offer.closes_after_ms = Some(soon_ms + 1),
                (_, offer) => *offer = None,
            }
            let mut again = commit(name, &draw_drop(plan, random, product), random);
            again[0].0 = 2 * later_us;
            [commit(name, &change, random), again].concat()
        }
        4 => pause(name, later_us),
        5 => {
            let unscheduled = DropTerms::new(DropCalendar::once(NEVER, NEVER));
            let mut steps = commit(spare, &unscheduled.into(), random);
            steps.push((later_us, sale_request(SaleCommand::Remove(spare))));
            steps
        }
        // A running drop refuses each of these.
        6 => {
            let member = SaleProductItem::new(name, ProductId(product));
            let commands = [
                SaleCommand::Open(name),
                SaleCommand::RemoveProduct(member),
                SaleCommand::Remove(name),
            ];
            vec![(0, sale_request(*random.pick(&commands)))]
        }
        7 => {
            // This secret is wrong if the id is not 1.
            let item = SaleKeyItem::new(name, random.between(1, 2) as u32, secret(name, 1));
            vec![(0, sale_request(SaleCommand::AddKey(item)))]
        }
        8 => vec![(0, add_ban(random, user, at_us)), (later_us, remove_ban(user))],
        9 => {
            let (id, units) = (plan.new_id(random, at_us), random.between(1, 40) as u32);
            vec![(0, RecordedRequest::Restock(StockChangeItem::new(id, ProductId(product), units)))]
        }
        _ => {
            let name = *random.pick(&sale_names());
            let product = ProductId(random.between(0, plan.products + 1));
            vec![(0, draw_query(random, name, product))]
        }
    }
}

fn draw_query(random: &mut SimRng, name: SaleName, product: ProductId) -> RecordedRequest {
    let limit = random.below(8) as u32;
    let page = SalePageItem::new(name, ProductId(random.below(3)), limit);
    RecordedRequest::AccessQuery(match random.below(4) {
        0 => AccessQuery::Sales(page),
        1 => AccessQuery::SaleProducts(page),
        2 => AccessQuery::Tiers(ProductIdItem::new(product)),
        _ => AccessQuery::Bans(ListBansItem::new(UserId(random.below(SUSPECTS)), limit)),
    })
}

/// Chooses a limit that a dozen requests can reach. `scale` multiplies its numbers.
fn draw_rate(random: &mut SimRng, scale: u64) -> RateLimit {
    let limit = RateLimit {
        requests: random.between(scale, 3 * scale) as u32,
        period_ms: random.between(300, 2000) as u32,
        burst: random.between(1, 2 * scale) as u32,
    };
    if random.chance(1, 4) { RateLimit::NONE } else { limit }
}

/// Small runs set no units aside, because the search for an order of the calls does not support it.
fn draw_tier(plan: &RunPlan, random: &mut SimRng) -> OfferTier {
    let sets_aside = plan.mode != RunMode::Small && random.chance(3, 4);
    OfferTier {
        early_ms: random.below(2) * random.log_uniform(500, 60_000),
        limit: (random.below(2) * random.between(1, 6)) as u32,
        set_aside: if sets_aside { random.log_uniform(1, 120) } else { 0 },
        set_aside_ms: Some(random.log_uniform(1000, plan.span_us / 1000)),
    }
}

fn put_sale(name: SaleName, change: SaleChange) -> RecordedRequest {
    sale_request(SaleCommand::Put(PutSaleItem::new(name, change)))
}

fn add_key(name: SaleName, key_id: u32) -> RecordedRequest {
    sale_request(SaleCommand::AddKey(SaleKeyItem::new(name, key_id, secret(name, key_id))))
}

pub(super) fn sale_request(command: SaleCommand) -> RecordedRequest {
    RecordedRequest::Access(AccessOperation::Sale(command))
}
