//! Loads a drop into the editor, shows the plan for a changed one, and saves it.
//!
//! Nobody overwrites a change unnoticed. A plan says whether the drop has changed since the editor
//! loaded it. A save is one change, which the ledger makes only at the revision of the review.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use sluice_client::SaleName;
use sluice_drop::{
    DropCatalogue, DropPlan, PlanOptions, SaleCatalogue, convert_sale_text, read_drop_text,
    write_drop_file, write_sale_file,
};

use super::figures::ShownDrop;
use super::form::{EditedDrop, LoadedDrop, form_of, read_form};
use super::overview::DropName;
use super::review::{
    ReviewedPlan, SavedDrop, check_reviewed, name_is_taken, review_blocks, review_problem,
};
use super::sale_saving;
use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};

#[derive(Deserialize)]
pub(crate) struct FormQuery {
    #[serde(flatten)]
    name: DropName,
    /// The copy of a sale is a drop.
    #[serde(default)]
    is_copy: bool,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct ExportedDrop {
    file: String,
}

pub(crate) async fn load(desk: &StaffDesk<'_>, query: FormQuery) -> ConsoleResult<LoadedDrop> {
    let shown = ShownDrop::read(desk.client, query.name.read(desk.client).await?, None).await?;
    if !shown.is_drop() {
        let mut loaded = sale_saving::load(desk, &shown.sale).await?;
        if query.is_copy {
            loaded.form = form_of(&convert_sale_text(&sale_file(desk, &shown).await?)?.text);
        }
        return Ok(loaded);
    }
    let catalogue = read_catalogue(desk, shown.sale.name).await?;
    let products = shown.calls(desk.client).products(None).await?;
    let ordered = products.iter().filter_map(|it| Some((it, it.stock?.saturating_sub(it.free))));
    let ordered = ordered.filter(|(_, units)| *units > 0);
    Ok(LoadedDrop {
        form: form_of(&write_drop_file(&catalogue)),
        revision: catalogue.revision().to_string(),
        unfinished: 0,
        ordered: ordered.map(|(it, units)| (it.product.to_string(), units)).collect(),
        has_ended: shown.is_over(),
    })
}

pub(crate) async fn export(desk: &StaffDesk<'_>, name: DropName) -> ConsoleResult<ExportedDrop> {
    let shown = ShownDrop::read(desk.client, name.read(desk.client).await?, None).await?;
    let file = match shown.is_drop() {
        true => write_drop_file(&read_catalogue(desk, shown.sale.name).await?),
        false => sale_file(desk, &shown).await?,
    };
    Ok(ExportedDrop { file })
}

pub(crate) async fn plan(desk: &StaffDesk<'_>, edited: EditedDrop) -> ConsoleResult<ReviewedPlan> {
    if edited.is_sale() {
        return sale_saving::plan(desk, &edited).await;
    }
    let (name, plan) = read_plan(desk, &edited).await?;
    if edited.loaded.is_none() && desk.client.sale(name.as_str()).await?.is_some() {
        return Err(name_is_taken("drop"));
    }
    Ok(ReviewedPlan {
        planned: plan.revision(),
        is_outdated: edited.loaded.as_deref().unwrap_or("0") != plan.drop_revision().to_string(),
        pauses_buyers: false,
        opens_now: plan.opens_now(),
        closes_now: plan.closes_now(),
        effects: plan.effects.iter().map(|effect| effect.text.clone()).collect(),
        large_loss: plan.loss.is_large().then_some(plan.loss.units),
        changes: review_blocks(&plan.changes),
        notes: review_blocks(&plan.notes),
        warnings: review_blocks(&plan.warnings),
        obstacles: review_blocks(&plan.obstacles),
        problems: plan.readiness().problems.iter().map(review_problem).collect(),
    })
}

pub(crate) async fn save(desk: &StaffDesk<'_>, edited: EditedDrop) -> ConsoleResult<SavedDrop> {
    if edited.is_sale() {
        return sale_saving::save(desk, &edited).await;
    }
    let (name, plan) = read_plan(desk, &edited).await?;
    check_reviewed(&edited, &plan.revision(), &plan.obstacles)?;
    let changes = json!(review_blocks(&plan.changes));
    let apply = async { Ok(plan.apply(desk.client, |_| {}).await?) };
    desk.audited(&format_args!("SaveDrop {{ sale: {name}, changes: {changes} }}"), apply).await?;
    Ok(SavedDrop { matches: true })
}

async fn read_plan(
    desk: &StaffDesk<'_>,
    edited: &EditedDrop,
) -> ConsoleResult<(SaleName, DropPlan)> {
    let mut wanted = read_form(&edited.form, read_drop_text)?;
    for count in &edited.counts {
        wanted.set_count(&count.product, count.units, Some(count.taken_ms));
    }
    for delivery in &edited.deliveries {
        let id =
            delivery.id.as_deref().map(str::parse).transpose().map_err(ConsoleError::invalid)?;
        wanted.set_delivery(&delivery.product, delivery.units, id);
    }
    let options = PlanOptions { author: desk.account.name.clone(), ..edited.options() };
    let mut plan = DropPlan::read(desk.client, &wanted, &options).await?;
    plan.obstacles.extend(edited.check_deliveries(&plan.drop_revision().to_string()));
    Ok((wanted.name, plan))
}

pub(super) async fn read_catalogue(
    desk: &StaffDesk<'_>,
    name: SaleName,
) -> ConsoleResult<DropCatalogue> {
    let catalogue = DropCatalogue::read(desk.client, name).await?;
    catalogue.ok_or_else(|| ConsoleError::not_found("The drop no longer exists."))
}

async fn sale_file(desk: &StaffDesk<'_>, shown: &ShownDrop) -> ConsoleResult<String> {
    let catalogue = SaleCatalogue::read(desk.client, &shown.sale).await?;
    Ok(write_sale_file(&catalogue, &desk.zone)?)
}
