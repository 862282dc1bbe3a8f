//! The jobs of the shop's operators: they prepare and change sales, rotate keys, set tiers and rate
//! limits, ban users, and read all of this.
//!
//! Deliberately not here: the buyers (`ticket_jobs`).

use sluice_core::ledger::Ledger;
use sluice_core::ledger::command::SaleCommand;
use sluice_model::access_operation::{AccessOperation, AccessQuery};
use sluice_model::history::RecordedRequest;
use sluice_protocol::ban::{AddBanItem, BanTerms, ListBansItem, UserIdItem};
use sluice_protocol::request::{ProductIdItem, PutProductItem, StockChangeItem};
use sluice_protocol::sale::{
    PutSaleItem, RateLimit, SaleChange, SaleKeyItem, SaleName, SalePageItem, SaleProductItem,
};
use sluice_protocol::tier::{PutTierItem, TierTerms};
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
    let mut random = plan.random("sale setup", 0);
    let mut jobs = Vec::new();
    let sales = if plan.mode == RunMode::Small { 1 } else { 2 };
    for product in [plan.main_product(), 1].into_iter().take(sales) {
        jobs.push(ClientJob::with_steps(0, 0, prepare_sale(plan, &mut random, product)));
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
        jobs.push(ClientJob::with_steps(0, 0, seal_with_set_aside_units(plan)));
    }
    for number in 0..count {
        let mut random = plan.random("sale job", number as u64);
        let begins_us = draw_start(&mut random, plan, fault_times_us);
        let client = random.below(plan.clients as u64) as usize;
        let steps = draw_change(plan, &mut random, begins_us);
        jobs.push(ClientJob::with_steps(client, begins_us, steps));
    }
    jobs
}

/// Returns the requests that let any new user take all free units of this ledger. They open the
/// sales, remove their restrictions, and release the units that are still set aside.
pub(super) fn lift_restrictions(ledger: &Ledger) -> Vec<RecordedRequest> {
    let change = SaleChange {
        opens_ms: Some(0),
        closes_ms: Some(0),
        requires_ticket: Some(false),
        user_rate: Some(RateLimit::NONE),
        sale_rate: Some(RateLimit::NONE),
    };
    let sales = ledger.sales_from(SaleName::NONE);
    let mut requests: Vec<_> = sales.map(|sale| put_sale(sale.name, change)).collect();
    for product in ledger.products_from(ProductId(0)).map(|view| view.product) {
        let tiers = ledger.tiers(product).into_iter().flat_map(|tiers| tiers.views());
        for view in tiers.filter(|view| view.terms.set_aside_until_ms > ledger.now_ms()) {
            let item = PutTierItem::new(product, view.tier, TierTerms::default());
            requests.push(RecordedRequest::Access(AccessOperation::PutTier(item)));
        }
    }
    requests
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

/// Creates the sale of a product, and opens it a little later.
fn prepare_sale(plan: &RunPlan, random: &mut SimRng, product: u64) -> JobSteps {
    let name = usual_sale(plan, product);
    let change = SaleChange {
        requires_ticket: Some(product == plan.main_product()),
        user_rate: Some(draw_rate(random, 1)),
        sale_rate: Some(draw_rate(random, 3)),
        ..SaleChange::default()
    };
    let member = SaleProductItem::new(name, ProductId(product));
    vec![
        (0, put_product(plan, product)),
        (0, put_sale(name, change)),
        (0, add_key(name, 1)),
        (0, sale_request(SaleCommand::AddProduct(member))),
        (random.log_uniform(1000, plan.span_us / 20), sale_request(SaleCommand::Open(name))),
        (0, put_tier(plan, random, ProductId(product), 0)),
    ]
}

/// Sets units of the popular product 1 aside for a tier that no user has, and seals the product. It
/// must not be sold out before these units are released, in the last quarter of the run.
fn seal_with_set_aside_units(plan: &RunPlan) -> JobSteps {
    let (product, set_aside_until_ms) = (ProductId(1), ledger_ms(plan.span_us * 3 / 4));
    let terms = TierTerms { set_aside: 2, set_aside_until_ms, ..TierTerms::default() };
    let put_tier = AccessOperation::PutTier(PutTierItem::new(product, u8::MAX, terms));
    vec![
        (0, put_product(plan, 1)),
        (0, RecordedRequest::Access(put_tier)),
        (plan.span_us / 4, RecordedRequest::Seal(ProductIdItem::new(product))),
    ]
}

/// Creates a product, because the job that creates it may not have succeeded yet.
fn put_product(plan: &RunPlan, product: u64) -> RecordedRequest {
    let (_, stock, terms) = products_for_sale(plan)[product as usize - 1];
    RecordedRequest::PutProduct(PutProductItem::new(ProductId(product), Some(stock), terms))
}

/// Chooses the requests of one job. A job that stops the buyers lets them continue later.
fn draw_change(plan: &RunPlan, random: &mut SimRng, at_us: u64) -> JobSteps {
    let name = sale_names()[random.weighted(&[6, 2, 1])];
    let any_product = random.between(0, plan.products + 1);
    let product = ProductId(if random.chance(2, 3) { plan.main_product() } else { any_product });
    let member = SaleProductItem::new(name, product);
    let user = UserId(random.between(1, SUSPECTS));
    let later_us = random.log_uniform(1000, plan.span_us / 20);
    let soon_ms = ledger_ms(at_us + later_us);
    let (open, unchanged) = (sale_request(SaleCommand::Open(name)), SaleChange::default());
    match random.weighted(&[8, 3, 4, 2, 2, 3, 2, 2, 2, 14, 10, 4, 10]) {
        0 => {
            let user_rate = random.chance(1, 2).then(|| draw_rate(random, 1));
            let sale_rate = random.chance(1, 2).then(|| draw_rate(random, 3));
            vec![(0, put_sale(name, SaleChange { user_rate, sale_rate, ..unchanged }))]
        }
        1 => {
            let requires_ticket = Some(random.chance(1, 2));
            vec![(0, put_sale(name, SaleChange { requires_ticket, ..unchanged }))]
        }
        2 => vec![(0, put_sale(name, SaleChange { opens_ms: Some(soon_ms), ..unchanged }))],
        3 => {
            let change = SaleChange { closes_ms: Some(soon_ms), ..unchanged };
            vec![(0, put_sale(name, change)), (2 * later_us + SECOND_US, open)]
        }
        4 => vec![(0, sale_request(SaleCommand::Close(name))), (later_us, open)],
        5 => vec![(0, sale_request(SaleCommand::AddProduct(member))), (0, open)],
        6 => vec![
            (0, sale_request(SaleCommand::RemoveProduct(member))),
            (later_us, sale_request(SaleCommand::AddProduct(member))),
        ],
        7 => vec![(0, sale_request(SaleCommand::Remove(name)))],
        8 => {
            // This secret is wrong if the id is not 1.
            let item = SaleKeyItem::new(name, random.between(1, 2) as u32, secret(name, 1));
            vec![(0, sale_request(SaleCommand::AddKey(item)))]
        }
        9 => vec![(0, put_tier(plan, random, product, at_us))],
        10 => vec![(0, add_ban(random, user, at_us)), (later_us, remove_ban(user))],
        11 => {
            let (id, units) = (plan.new_id(random, at_us), random.between(1, 40) as u32);
            vec![(0, RecordedRequest::Restock(StockChangeItem::new(id, product, units)))]
        }
        _ => vec![(0, draw_query(random, name, product))],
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
fn put_tier(
    plan: &RunPlan,
    random: &mut SimRng,
    product: ProductId,
    at_us: u64,
) -> RecordedRequest {
    let sets_aside = plan.mode != RunMode::Small && random.chance(3, 4);
    let terms = TierTerms {
        early_ms: random.below(2) * random.log_uniform(500, 60_000),
        per_user_limit: (random.below(2) * random.between(1, 6)) as u32,
        set_aside: if sets_aside { random.log_uniform(1, 120) } else { 0 },
        set_aside_until_ms: ledger_ms(at_us + random.log_uniform(SECOND_US, plan.span_us)),
    };
    let terms = if random.chance(1, 8) { TierTerms::default() } else { terms };
    let tier = random.between(1, TIERS) as u8;
    RecordedRequest::Access(AccessOperation::PutTier(PutTierItem::new(product, tier, terms)))
}

pub(super) fn put_sale(name: SaleName, change: SaleChange) -> RecordedRequest {
    sale_request(SaleCommand::Put(PutSaleItem::new(name, change)))
}

fn add_key(name: SaleName, key_id: u32) -> RecordedRequest {
    sale_request(SaleCommand::AddKey(SaleKeyItem::new(name, key_id, secret(name, key_id))))
}

pub(super) fn sale_request(command: SaleCommand) -> RecordedRequest {
    RecordedRequest::Access(AccessOperation::Sale(command))
}
