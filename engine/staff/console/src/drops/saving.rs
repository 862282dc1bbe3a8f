//! Loads a drop into the editor, shows the plan for a changed one, and saves it.
//!
//! Nobody overwrites a change unnoticed. A plan says whether the drop has changed since the editor
//! loaded it. A save is one change, which the ledger makes only at the revision of the review.

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::json;
use sluice_client::SaleName;
use sluice_drop::{DropCatalogue, DropPlan, PlanOptions, read_drop_text, write_drop_file};

use super::figures::ShownDrop;
use super::form::{EditedDrop, LoadedDrop, form_of, read_form};
use super::overview::DropName;
use super::review::{
    ReviewedPlan, SavedDrop, check_reviewed, name_is_taken, review_blocks, review_problem,
};
use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};
use crate::wording::shown_doubts;

const NOT_A_DROP: &str = "This is a stored sale of an earlier release. It cannot be edited, \
    repeated or rehearsed. Create a new drop with its products.";

#[derive(Serialize, JsonSchema)]
pub(crate) struct ExportedDrop {
    file: String,
}

pub(crate) async fn load(desk: &StaffDesk<'_>, name: DropName) -> ConsoleResult<LoadedDrop> {
    let shown = ShownDrop::read(desk.client, name.read(desk.client).await?, None).await?;
    let catalogue = read_catalogue(desk, shown.sale.name).await?;
    Ok(LoadedDrop {
        form: form_of(&write_drop_file(&catalogue)),
        revision: catalogue.revision().to_string(),
        has_ended: shown.is_over(),
    })
}

pub(crate) async fn export(desk: &StaffDesk<'_>, name: DropName) -> ConsoleResult<ExportedDrop> {
    let catalogue = read_catalogue(desk, name.read(desk.client).await?.name).await?;
    Ok(ExportedDrop { file: write_drop_file(&catalogue) })
}

pub(crate) async fn plan(desk: &StaffDesk<'_>, edited: EditedDrop) -> ConsoleResult<ReviewedPlan> {
    let (name, plan) = read_plan(desk, &edited).await?;
    if edited.loaded.is_none() && desk.client.sale(name.as_str()).await?.is_some() {
        return Err(name_is_taken());
    }
    Ok(ReviewedPlan {
        planned: plan.revision(),
        is_outdated: edited.loaded.as_deref().unwrap_or("0") != plan.drop_revision().to_string(),
        opens_now: plan.opens_now(),
        closes_now: plan.closes_now(),
        effects: plan.effects.iter().map(|effect| effect.text.clone()).collect(),
        doubts: shown_doubts(plan.doubts.clone()),
        changes: review_blocks(&plan.changes),
        notes: review_blocks(&plan.notes),
        warnings: review_blocks(&plan.warnings),
        obstacles: review_blocks(&plan.obstacles),
        problems: plan.readiness().problems.iter().map(review_problem).collect(),
    })
}

pub(crate) async fn save(desk: &StaffDesk<'_>, edited: EditedDrop) -> ConsoleResult<SavedDrop> {
    let (name, plan) = read_plan(desk, &edited).await?;
    check_reviewed(&edited, &plan)?;
    let changes = json!(review_blocks(&plan.changes));
    let apply = async { Ok(plan.apply(desk.client, |_| {}).await?) };
    desk.audited(&format_args!("SaveDrop {{ sale: {name}, changes: {changes} }}"), apply).await?;
    Ok(SavedDrop {})
}

async fn read_plan(
    desk: &StaffDesk<'_>,
    edited: &EditedDrop,
) -> ConsoleResult<(SaleName, DropPlan)> {
    let mut wanted = read_form(&edited.form, read_drop_text)?;
    for count in &edited.counts {
        wanted.set_count(&count.product, count.units, count.taken_ms, count.claim());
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
    catalogue.ok_or_else(|| ConsoleError::refused(NOT_A_DROP))
}
