//! Changes the ledger: first the products, then their buyers, and at last their stock. Each request
//! can be repeated.

use futures_util::future::join_all;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, Error, Operation, ProductId, ProductPut, StockChange, UserId};
use sluice_protocol::Status;
use sluice_protocol::limits::ITEMS_MAX;
use sluice_protocol::stock::BuyerItem;

use super::super::progress::{CHUNK_LEN, ImportProgress};
use super::super::steps::at_limit;
use super::plan::{MovePlan, MoveStep};
use crate::command::output::{CommandError, Exit};

/// Products that have their buyers, and no stock yet.
pub(super) struct LoadedProducts<'a> {
    steps: Vec<&'a MoveStep>,
    ids: Vec<ProductId>,
    started_ms: u64,
}

pub(super) async fn load_buyers<'a>(
    client: &Client,
    plan: &'a MovePlan<'_>,
) -> Result<LoadedProducts<'a>, CommandError> {
    let loaded = put_products(client, plan).await?;
    let total = loaded.steps.iter().map(|step| step.buyers.units.len()).sum();
    let mut progress = ImportProgress::counting("imported", total, "buyers");
    let mut items = Vec::with_capacity(CHUNK_LEN);
    for (step, id) in loaded.steps.iter().zip(&loaded.ids) {
        for (user, units) in &step.buyers.units {
            items.push(BuyerItem::new(*id, *user, *units, loaded.started_ms));
            if items.len() == CHUNK_LEN {
                progress.advance(send_buyers(client, &mut items).await?);
            }
        }
    }
    progress.advance(send_buyers(client, &mut items).await?);
    Ok(loaded)
}

impl LoadedProducts<'_> {
    /// Removes those that only a failed attempt has seen. The ledger also checks again that the
    /// products have no stock.
    pub(super) async fn remove_earlier_buyers(&self, client: &Client) -> Result<(), CommandError> {
        let last_item = |id: &ProductId| BuyerItem::new(*id, UserId(0), 0, self.started_ms);
        for ids in self.ids.chunks(CHUNK_LEN) {
            send_buyers(client, &mut ids.iter().map(last_item).collect()).await?;
        }
        let mut all = self.steps.iter().zip(&self.ids);
        let Some((_, id)) = all.find(|(step, _)| step.drop_offer().is_some()) else {
            return Ok(());
        };
        // A node of 0.1.3 accepts the buyers, but its drops do not count them.
        match client.import_buyers(&[last_item(id)]).await.remove(0)?.numbers() {
            [_, 0, _] => Err(Error::NeedsUpgrade.into()),
            _ => Ok(()),
        }
    }

    pub(super) async fn add_stock(
        &self,
        client: &Client,
        plan: &MovePlan<'_>,
    ) -> Result<(), CommandError> {
        let all = self.steps.iter().copied().zip(self.ids.iter().copied());
        let mut stocked = Vec::from_iter(all.filter(|(step, _)| step.units > 0));
        let mut progress = ImportProgress::new("stocked", stocked.len());
        // The first product has the shared buyers, so it gets its stock last.
        stocked.reverse();
        let (others, last) = stocked.split_at(stocked.len().saturating_sub(1));
        for chunk in others.chunks(ITEMS_MAX).chain([last]) {
            let (steps, ids): (Vec<&MoveStep>, Vec<ProductId>) = chunk.iter().copied().unzip();
            let restocks = steps.iter().zip(ids).map(|(step, id)| {
                let change = StockChange::new(id, step.units).with_key(plan.restock_id(id));
                client.restock_with(change)
            });
            check_all(&steps, join_all(restocks).await, Operation::Restock)?;
            progress.advance(steps.len());
        }
        Ok(())
    }
}

async fn put_products<'a>(
    client: &Client,
    plan: &'a MovePlan<'_>,
) -> Result<LoadedProducts<'a>, CommandError> {
    let open = plan.steps.iter().filter(|step| !step.is_done);
    // Numbers come first, because the ledger could give one of them to a new name.
    let (numbers, names): (Vec<_>, Vec<_>) = open.partition(|it| it.product.text().is_none());
    let mut progress = ImportProgress::new("prepared", numbers.len() + names.len());
    let mut loaded = LoadedProducts { steps: Vec::new(), ids: Vec::new(), started_ms: 0 };
    for steps in numbers.chunks(CHUNK_LEN).chain(names.chunks(CHUNK_LEN)) {
        let puts = steps.iter().map(|step| match step.known {
            Some(known) => ProductPut::existing(known.id).terms(plan.terms.0),
            None => ProductPut::new(&step.product, 0).terms(plan.terms.0),
        });
        check_all(steps, client.put_products(&Vec::from_iter(puts)).await, Operation::PutProduct)?;
        let keys = Vec::from_iter(steps.iter().map(|step| step.product.clone()));
        for product in client.find_products(&keys).await? {
            let product = product.ok_or(Error::Unanswered)?;
            loaded.ids.push(product.id);
            loaded.started_ms = product.at.time_ms;
        }
        loaded.steps.extend(steps);
        progress.advance(steps.len());
    }
    Ok(loaded)
}

/// Sends the items until none is left, and returns how many they were.
async fn send_buyers(client: &Client, items: &mut Vec<BuyerItem>) -> Result<usize, CommandError> {
    let count = items.len();
    while !items.is_empty() {
        let results = client.import_buyers(items).await;
        for (item, result) in std::mem::take(items).into_iter().zip(results) {
            let answer = result.map_err(at_limit(Operation::Restock))?;
            if answer.status() != Some(Status::Done) {
                let message = "another import or an operator has changed the products meanwhile: \
                    repeat the command to see their state";
                return Err(CommandError::new(Exit::Refused, "incomplete", message));
            }
            let [.., has_more] = answer.numbers();
            items.extend((has_more != 0).then_some(item));
        }
    }
    Ok(count)
}

fn check_all<O: Outcome>(
    steps: &[&MoveStep],
    results: Vec<Result<O, Error>>,
    request: Operation,
) -> Result<(), CommandError> {
    for (step, result) in steps.iter().zip(results) {
        let report = result.map_err(at_limit(request))?.report();
        if !report.is_success {
            let message = format!("{:?} is refused: {}", step.product, report.explanation());
            return Err(CommandError::new(Exit::Refused, "incomplete", message));
        }
    }
    Ok(())
}
