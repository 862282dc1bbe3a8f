//! Loads, plans and saves a sale. The ledger knows no revision of a sale, and changes it in many
//! requests. So a save locks it, makes the plan again, and stops unless the person has seen this.

use std::cell::Cell;
use std::collections::HashSet;
use std::time::Duration;

use serde_json::{Value as Json, json};
use sluice_client::outcome::Outcome;
use sluice_client::{Client, Count, Product, ProductKey, Sale, SaleName, StockChange};
use sluice_drop::{
    PlanRemark, PlanSubject, SaleCatalogue, SalePlan, StockLoss, WantedSale, read_sale_text,
    write_sale_file,
};
use sluice_protocol::staff::{SALE_LOCK_MS_MAX, SaleLockItem};
use sluice_protocol::stock::CountItem;

use super::form::{EditedDrop, LoadedDrop, TypedDelivery, UploadedCount, form_of, read_form};
use super::review::{
    CHANGED_MEANWHILE, ReviewedPlan, SavedDrop, check_reviewed, name_is_taken, review_blocks,
    review_problem,
};
use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};

/// A new leader has no locks, so a holder renews its lock often.
const RENEWAL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) async fn load(desk: &StaffDesk<'_>, sale: &Sale) -> ConsoleResult<LoadedDrop> {
    let mut catalogue = SaleCatalogue::read(desk.client, sale).await?;
    let revision = catalogue.revision();
    let unfinished = catalogue.take_unfinished();
    let ordered = catalogue.ordered_units().filter(|(_, units)| *units > 0);
    Ok(LoadedDrop {
        form: form_of(&write_sale_file(&catalogue, &desk.zone)?),
        revision,
        unfinished: unfinished.len(),
        ordered: ordered.map(|(key, units)| (key.to_string(), units)).collect(),
        has_ended: sale.settings.schedule().has_closed(sale.at.time_ms),
    })
}

pub(super) async fn plan(desk: &StaffDesk<'_>, edited: &EditedDrop) -> ConsoleResult<ReviewedPlan> {
    let wanted = read_wanted(desk.client, edited).await?;
    let mut plan = SalePlan::read(desk.client, &wanted, &edited.options()).await?;
    if edited.loaded.is_none() && plan.sale_revision().is_some() {
        return Err(name_is_taken("sale"));
    }
    // These warn that a file undoes the work of staff. Here, staff make the change themselves.
    plan.warnings.clear();
    let mut loss = StockLoss::default();
    plan_counts(desk.client, edited, &mut plan, &mut loss).await?;
    plan_deliveries(edited, &mut plan);
    Ok(ReviewedPlan {
        planned: plan.revision(),
        is_outdated: edited.loaded != plan.sale_revision(),
        pauses_buyers: plan.pauses_buyers(),
        opens_now: plan.opens_now(),
        closes_now: plan.closes_now(),
        effects: Vec::from_iter(loss.sentence()),
        large_loss: loss.is_large().then_some(loss.units),
        changes: review_blocks(&plan.changes),
        notes: review_blocks(&plan.notes),
        warnings: review_blocks(&plan.warnings),
        obstacles: review_blocks(&plan.obstacles),
        problems: plan.readiness().problems.iter().map(review_problem).collect(),
    })
}

pub(super) async fn save(desk: &StaffDesk<'_>, edited: &EditedDrop) -> ConsoleResult<SavedDrop> {
    let wanted = read_wanted(desk.client, edited).await?;
    let lock = DropLock::take(desk.client, wanted.sale).await?;
    let result = tokio::select! {
        result = save_locked(desk, edited, &wanted) => result,
        never = lock.renew() => match never {},
    };
    let is_alone = lock.end().await;
    Ok(SavedDrop { matches: result? && is_alone })
}

/// Returns whether the cluster matches the form afterwards.
async fn save_locked(
    desk: &StaffDesk<'_>,
    edited: &EditedDrop,
    wanted: &WantedSale,
) -> ConsoleResult<bool> {
    let options = edited.options();
    let mut plan = SalePlan::read(desk.client, wanted, &options).await?;
    let counts = plan_counts(desk.client, edited, &mut plan, &mut StockLoss::default()).await?;
    plan_deliveries(edited, &mut plan);
    check_reviewed(edited, &plan.revision(), &plan.obstacles)?;
    let changes = json!(review_blocks(&plan.changes));
    let apply = async {
        // The counts come first, because the plan may open the sale.
        for result in desk.client.set_counts(&counts).await {
            let report = result.map_err(interrupted)?.report();
            if !report.is_success {
                return Err(interrupted(report.explanation()));
            }
        }
        for TypedDelivery { product, units, .. } in &edited.deliveries {
            let result = desk.client.restock_with(StockChange::new(product, *units)).await;
            let report = result.map_err(interrupted)?.report();
            if !report.is_success {
                return Err(interrupted(report.explanation()));
            }
        }
        plan.apply(desk.client, |_| {}).await.map_err(interrupted)
    };
    desk.audited(&format_args!("SaveDrop {{ sale: {}, changes: {changes} }}", wanted.sale), apply)
        .await?;
    let wanted = read_wanted(desk.client, edited).await?;
    Ok(SalePlan::read(desk.client, &wanted, &options).await?.changes.is_empty())
}

/// The file of a sale needs each total. A product without one keeps its stock in the plan, and so
/// does a counted one, because its count changes it.
async fn read_wanted(client: &Client, edited: &EditedDrop) -> ConsoleResult<WantedSale> {
    let mut form = edited.form.clone();
    let counted: HashSet<_> = edited.counts.iter().map(|count| &count.product).collect();
    let products = form.get_mut("products").and_then(Json::as_object_mut).into_iter().flatten();
    let (keys, tables): (Vec<ProductKey>, Vec<_>) = products
        .filter_map(|(sku, table)| Some((sku.parse().ok()?, table.as_object_mut()?)))
        .filter(|(key, table)| !table.contains_key("stock") || counted.contains(key))
        .unzip();
    for (table, product) in tables.into_iter().zip(client.find_products(&keys).await?) {
        let Some(product) = product else { continue };
        let stock = match product.terms.unlimited {
            true => "unlimited".to_owned(),
            false => (product.stock - product.shortfall).to_string(),
        };
        table.insert("stock".to_owned(), stock.into());
    }
    read_form(&form, read_sale_text)
}

fn plan_deliveries(edited: &EditedDrop, plan: &mut SalePlan) {
    plan.obstacles.extend(edited.check_deliveries(&plan.sale_revision().unwrap_or_default()));
    for TypedDelivery { product, units, .. } in &edited.deliveries {
        let subject = PlanSubject::Product(product.clone());
        plan.changes.push(PlanRemark { subject, text: format!("delivery: {units}") });
    }
}

/// The counts of the products that exist. A new product gets its units from the form.
async fn existing_counts<'a>(
    client: &Client,
    edited: &'a EditedDrop,
) -> ConsoleResult<Vec<(&'a UploadedCount, Product)>> {
    let keys: Vec<_> = edited.counts.iter().map(|count| count.product.clone()).collect();
    let found = edited.counts.iter().zip(client.find_products(&keys).await?);
    Ok(found.filter_map(|(count, product)| Some((count, product?))).collect())
}

/// The file of a sale has no counts, so this adds their effects to its plan. Returns those to send.
async fn plan_counts(
    client: &Client,
    edited: &EditedDrop,
    plan: &mut SalePlan,
    loss: &mut StockLoss,
) -> ConsoleResult<Vec<Count>> {
    let known = existing_counts(client, edited).await?;
    let previews =
        known.iter().map(|(it, product)| CountItem::preview(product.id, it.units, it.taken_ms));
    let previews = client.preview_counts(&previews.collect::<Vec<_>>()).await;
    let mut counts = Vec::new();
    for ((count, product), preview) in known.into_iter().zip(previews) {
        let preview = preview?;
        let remark = |text| PlanRemark { subject: PlanSubject::Product(product.key()), text };
        let Some(effect) = preview.effect else {
            plan.obstacles.push(remark(preview.report().explanation().to_owned()));
            continue;
        };
        loss.add_count(&product, effect);
        if effect.change() != 0 {
            plan.changes
                .push(remark(format!("free units: {} → {}", effect.free_before, effect.free)));
            counts.push(Count::new(product.id, count.units).taken_at(count.taken_ms));
        }
        if effect.may_be_sold(product.sold) > 0 {
            let text = "gets more units. Check that the count has none that are sold already";
            plan.warnings.push(remark(text.to_owned()));
        }
    }
    Ok(counts)
}

fn interrupted(cause: impl std::fmt::Display) -> ConsoleError {
    ConsoleError::unavailable(format_args!(
        "Only a part may be saved, and products with incomplete terms stay closed. Review and save \
         again to finish. The cause: {cause}"
    ))
}

/// The lock of a sale in the memory of the leader.
struct DropLock<'a> {
    client: &'a Client,
    sale: SaleName,
    holder: u64,
    /// Whether another console has had the lock meanwhile, after a change of the leader.
    was_lost: Cell<bool>,
}

impl<'a> DropLock<'a> {
    async fn take(client: &'a Client, sale: SaleName) -> ConsoleResult<Self> {
        let holder = getrandom::u64().expect("the operating system provides random bytes");
        match client.lock_sale(&SaleLockItem::new(sale, holder, SALE_LOCK_MS_MAX)).await? {
            true => Ok(Self { client, sale, holder, was_lost: Cell::new(false) }),
            false => Err(ConsoleError::refused(CHANGED_MEANWHILE)),
        }
    }

    async fn renew(&self) -> std::convert::Infallible {
        loop {
            tokio::time::sleep(RENEWAL_INTERVAL).await;
            self.send(SALE_LOCK_MS_MAX).await;
        }
    }

    /// Returns whether nobody else was seen to have the lock.
    async fn end(self) -> bool {
        self.send(0).await;
        !self.was_lost.get()
    }

    async fn send(&self, lock_ms: u32) {
        let item = SaleLockItem::new(self.sale, self.holder, lock_ms);
        if self.client.lock_sale(&item).await == Ok(false) {
            self.was_lost.set(true);
        }
    }
}
