//! Checks that an order system gets the orders of each product, and that the readers of orders and
//! offers run. Any consumer group can be one.

use sluice_client::{Client, EventKind, Group, ProductId, SaleName};
use sluice_drop::DropDemand;
use sluice_server::metrics::services::{ServiceKind, ServiceStats};
use sluice_support::{read_lists, read_status};

use super::report::{DropFinding, some_names};
use crate::command::input::time::HumanDuration;
use crate::command::output::{CommandError, Exit};

/// The workers of a pool have no session. One that has not read for this long may have ended.
const WORKER_SILENCE_MS: u64 = 60_000;

const START_ADVICE: &str = "Start `sluice postgres-sink`, a relay, or your own consumer.";

pub(super) async fn check(
    client: &Client,
    drop: SaleName,
    demand: &DropDemand,
    services: &[ServiceStats],
) -> Result<Vec<DropFinding>, CommandError> {
    let status = read_status(client, drop).await?;
    let has_list = !read_lists(client, status.as_ref()).await?.is_empty();
    let groups = client.groups().await?;
    let products = || demand.products.iter().map(|(id, _)| *id);
    let has_orders = |group: &Group| products().any(|id| gets_orders(group, id));
    let has_offers =
        |group: &Group| has_list && products().any(|id| gets_offers(group, id, services));
    let mut findings = Vec::new();
    for group in groups.iter().filter(|group| has_orders(group) || has_offers(group)) {
        findings.push(if group.is_pool {
            check_pool(client, group).await?
        } else {
            check_group(group, services)
        });
    }
    let is_covered = |id| groups.iter().any(|group| gets_orders(group, id));
    let uncovered: Vec<_> =
        demand.products.iter().filter(|(id, _)| !is_covered(*id)).map(|(_, key)| key).collect();
    if !groups.iter().any(has_orders) {
        let text = format!("No consumer group gets its orders. {START_ADVICE}");
        findings.push(DropFinding::error("no_sink", text));
    } else if !uncovered.is_empty() {
        let names = some_names(&uncovered);
        let text = format!("No consumer group gets the orders of {names}. {START_ADVICE}");
        findings.push(DropFinding::error("sink_misses_products", text));
    }
    Ok(findings)
}

/// An order system starts an order either at the hold or at the payment.
fn gets_orders(group: &Group, product: ProductId) -> bool {
    let kinds = EventKind::Reserved.bit() | EventKind::Confirmed.bit();
    group.settings.selected_kinds() & kinds != 0 && selects(group, product)
}

/// A sink only keeps a table, which tells no winner.
fn gets_offers(group: &Group, product: ProductId, services: &[ServiceStats]) -> bool {
    let mut readers = services.iter().filter(|service| service.group == group.name.as_str());
    group.settings.selected_kinds() & EventKind::Joined.bit() != 0
        && selects(group, product)
        && !readers.any(|service| service.kind == ServiceKind::Sink.name())
}

fn selects(group: &Group, product: ProductId) -> bool {
    let products = &group.settings.products;
    products.contains(&product) || products.iter().all(|id| id.0 == 0)
}

fn check_group(group: &Group, services: &[ServiceStats]) -> DropFinding {
    if group.members == 0 {
        return stopped(group);
    }
    let name = group.name.as_str();
    if services.iter().any(|service| service.is_up && service.group == name) {
        return DropFinding::ok(format!("{name} runs, and reaches its destination."));
    }
    seen_within(group, group.settings.session_timeout_ms.into())
}

async fn check_pool(client: &Client, group: &Group) -> Result<DropFinding, CommandError> {
    let name = group.name.as_str();
    let info = client.pool(name)?.info().await;
    let info =
        info.map_err(|why| CommandError::new(Exit::Unavailable, "unavailable", why.to_string()))?;
    Ok(match info.workers.iter().map(|worker| worker.idle_ms).min() {
        None => stopped(group),
        Some(..=WORKER_SILENCE_MS) => seen_within(group, WORKER_SILENCE_MS),
        Some(ms) => {
            let time = HumanDuration { ms };
            let text =
                format!("No worker has read the pool {name} for {time}. Check that one runs.");
            DropFinding::unknown("pool_silent", text)
        }
    })
}

fn seen_within(group: &Group, ms: u64) -> DropFinding {
    let text = format!(
        "{} was running within the last {}, but no report says that it can store orders. Check \
         this yourself.",
        group.name,
        HumanDuration { ms }
    );
    DropFinding::hint("no_report", text)
}

fn stopped(group: &Group) -> DropFinding {
    let name = group.name;
    let text = format!(
        "Nothing reads the group {name}. Start its consumer, or read its log. If you no longer need \
        it, run `sluice group remove {name}`."
    );
    DropFinding::error("sink_stopped", text)
}
