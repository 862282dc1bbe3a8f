//! Rehearses a drop: applies its file to a node in memory, and lets a simulated crowd buy. The node
//! runs the real rules. Its clock jumps from one action to the next, so hours take seconds.
//!
//! - `node`: the node, and the way of a client to it
//! - `round`: what a round offers; `shop`: the pages, tickets and keys that customers get
//! - `customer`: what one customer does, and what has happened to them
//! - `list`: the customers whose carts wait
//! - `arrivals`: creates the customers; `crowd`: lets each act at the right time
//! - `report`: who got what; `findings`: what looks wrong in it
//! - `worker`: runs a rehearsal for the console
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

mod arrivals;
mod crowd;
mod customer;
mod findings;
mod list;
mod node;
mod report;
mod round;
mod shop;
mod worker;

use std::collections::HashSet;

pub use arrivals::{CUSTOMERS_MAX, CrowdSettings};
pub use customer::Disappointment;
pub use findings::RehearsalFinding;
pub use node::MemoryNode;
pub use report::{GroupResult, ProductResult, RehearsalReport, RoundResult};
use sluice_client::{Client, NOT_SCHEDULED, ProductTerms};
use sluice_drop::{DropError, DropPlan, PlanOptions, PlanRemark, SaleReadiness, WantedDrop};
use sluice_protocol::drops::SLOT_SERIES_MAX;
pub use worker::{RehearsalDigest, RehearsalJob, RehearsalState, start_worker, work_if_asked};

use crate::arrivals::{CrowdArrivals, GATHERING_MS};
use crate::crowd::Crowd;
use crate::shop::RehearsalShop;

/// Each slot of the file is rehearsed once, but at least this many rounds are. Only a later round
/// shows what a limit that renews does.
const ROUNDS_MIN: usize = 3;

/// How a rehearsal has ended.
#[derive(Debug)]
pub enum RehearsalResult {
    /// An empty cluster refuses the file, because of these obstacles.
    Refused(Vec<PlanRemark>),
    /// The crowd has gone. The readiness is that of the drop before its start.
    Finished(Box<RehearsalReport>, SaleReadiness),
}

/// Runs the drop. A drop without an opening time begins at `default_ms`. `progress` gets the
/// simulated minutes since the start, and the number of customers who have finished.
///
/// # Errors
/// The node has refused a step that the plan allows.
pub async fn rehearse(
    mut file: WantedDrop,
    settings: &CrowdSettings,
    default_ms: u64,
    mut progress: impl FnMut(u64, usize),
) -> Result<RehearsalResult, DropError> {
    let assumed = HashSet::from_iter(file.products_without_stock());
    let first_ms = file.prepare_rehearsal(default_ms);
    let node = MemoryNode::start(first_ms.saturating_sub(GATHERING_MS));
    let client = node.client()?;
    let readiness = match apply(&client, &file).await? {
        Ok(readiness) => readiness,
        Err(obstacles) => return Ok(RehearsalResult::Refused(obstacles)),
    };
    let shop = RehearsalShop::open(node, client, file.name).await?;
    let count = count_rounds(&shop, settings);
    let mut arrivals = CrowdArrivals::new(&shop, settings, count);
    let mut crowd = Crowd::default();
    let mut rounds = Vec::new();
    let opens_ms = shop.round().opens_ms;
    for nth in 0..count {
        let round = shop.round();
        crowd.add(arrivals.of_round(&shop, &round, nth));
        let tell = |now_ms: u64, done| progress(now_ms.saturating_sub(opens_ms) / 60_000, done);
        crowd.run(&shop, &round, tell).await?;
        if nth + 1 < count {
            shop.node.advance_to(round.closes_ms);
        }
        rounds.push(round);
    }
    crowd.finish(&shop).await?;
    let report = RehearsalReport::new(&shop, &rounds, &crowd.customers, &assumed, &file.zone);
    Ok(RehearsalResult::Finished(Box::new(report), readiness))
}

/// The inner error has the obstacles of the plan.
async fn apply(
    client: &Client,
    file: &WantedDrop,
) -> Result<Result<SaleReadiness, Vec<PlanRemark>>, DropError> {
    // Bundles can contain products that the shop has, and that the file does not list.
    let terms =
        ProductTerms { unlimited: true, opens_ms: NOT_SCHEDULED, ..ProductTerms::default() };
    for part in file.products_without_stock() {
        let _ = client.put_product(part, 0, terms).await?;
    }
    let mut plan = DropPlan::read(client, file, &PlanOptions::default()).await?;
    if !plan.obstacles.is_empty() {
        return Ok(Err(plan.obstacles));
    }
    // This node has no stock to lose, and its crowd needs no order system to hear of an offer.
    plan.doubts.clear();
    plan.apply(client, |_| {}).await?;
    let mut readiness = plan.readiness();
    readiness.problems.retain(|problem| problem.code != "offers_unread");
    Ok(Ok(readiness))
}

fn count_rounds(shop: &RehearsalShop, settings: &CrowdSettings) -> usize {
    let Some(calendar) = shop.slot_calendar() else { return 1 };
    let fitting = settings.customers_max / settings.customers.unwrap_or(1).max(1);
    let mut missing = calendar.slots.clone();
    let mut count = 0;
    for round in calendar.rounds_from(shop.node.now_ms()).take(fitting as usize) {
        if missing.is_empty() && count >= ROUNDS_MIN || count == SLOT_SERIES_MAX {
            break;
        }
        let slot_ms = round.slot_ms;
        missing.retain(|it| it.starts.period_at(slot_ms).is_some_and(|(ms, _)| ms != slot_ms));
        count += 1;
    }
    count.max(1)
}
