//! Loads a drop into the editor, shows the plan for a changed one, and saves it.
//!
//! Nobody overwrites a change unnoticed. A plan has the form as it is now, which the editor
//! compares with the one that it has loaded. A save is one change, which the ledger makes only in
//! the state of the review.

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Map, json};
use sluice_client::SaleName;
use sluice_drop::{DropCatalogue, DropPlan, PlanOptions, read_drop_text, write_drop_file};

use super::figures::ShownDrop;
use super::form::{DropForm, EditedDrop, FormSource, LoadedDrop, form_of, merge, read_form};
use super::overview::DropName;
use super::review::{
    CHANGED_MEANWHILE, ReviewedPlan, SavedDrop, check_reviewed, name_is_taken, review_blocks,
    review_problem,
};
use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};
use crate::products::recount::doubt_about_deliveries;
use crate::wording::shown_doubts;

const NOT_A_DROP: &str = "This is a stored sale of an earlier release. It cannot be edited, \
    repeated or rehearsed. Create a new drop with its products.";

#[derive(Serialize, JsonSchema)]
pub(crate) struct ExportedDrop {
    file: String,
}

/// A plan, and the state that a save must name.
struct PlannedEdit {
    name: SaleName,
    plan: DropPlan,
    state: String,
    current: Option<DropForm>,
}

pub(crate) async fn load(desk: &StaffDesk<'_>, source: FormSource) -> ConsoleResult<LoadedDrop> {
    let sale = DropName { sale: source.sale.clone() }.read(desk.client).await?;
    let has_ended = ShownDrop::read(desk.client, sale, None).await?.is_over();
    let (form, _) = read_source(desk, &source).await?;
    Ok(LoadedDrop { form, has_ended })
}

pub(crate) async fn export(desk: &StaffDesk<'_>, name: DropName) -> ConsoleResult<ExportedDrop> {
    let catalogue = read_catalogue(desk, name.read(desk.client).await?.name).await?;
    Ok(ExportedDrop { file: write_drop_file(&catalogue) })
}

pub(crate) async fn plan(desk: &StaffDesk<'_>, edited: EditedDrop) -> ConsoleResult<ReviewedPlan> {
    let PlannedEdit { plan, state, current, .. } = read_plan(desk, &edited).await?;
    Ok(ReviewedPlan {
        planned: state,
        current,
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
    let PlannedEdit { name, plan, state, .. } = read_plan(desk, &edited).await?;
    check_reviewed(&edited, &plan, &state)?;
    let changes = json!(review_blocks(&plan.changes));
    let apply = async { Ok(plan.apply(desk.client, |_| {}).await?) };
    desk.audited(&format_args!("SaveDrop {{ sale: {name}, changes: {changes} }}"), apply).await?;
    Ok(SavedDrop {})
}

async fn read_plan(desk: &StaffDesk<'_>, edited: &EditedDrop) -> ConsoleResult<PlannedEdit> {
    let (current, revision) = match &edited.source {
        Some(source) => Some(read_source(desk, source).await?),
        None => None,
    }
    .unzip();
    let mut form =
        current.as_ref().and_then(|it| it.0.as_object()).map_or_else(Map::new, Map::clone);
    merge(&mut form, &edited.form);
    let mut wanted = read_form(&form, read_drop_text)?;
    for count in &edited.counts {
        wanted.set_count(&count.product, count.units, count.taken_ms, count.claim());
    }
    for delivery in &edited.deliveries {
        wanted.add_delivery(&delivery.product, delivery.units, delivery.id.clone());
    }
    let options = PlanOptions { author: desk.account.name.clone(), ..edited.options() };
    let mut plan = DropPlan::read(desk.client, &wanted, &options).await?;
    let name = wanted.name;
    if edited.source.as_ref().is_some_and(|it| !it.is_copy && it.sale == name.as_str()) {
        if revision != Some(plan.drop_revision()) {
            return Err(ConsoleError::refused(CHANGED_MEANWHILE));
        }
    } else if desk.client.sale(name.as_str()).await?.is_some() {
        // Without a change, this is the repeat of a save whose answer was lost.
        if plan.drop_revision() == 0 || !plan.changes.is_empty() {
            return Err(name_is_taken());
        }
    }
    let dated = edited.counts.iter().filter(|count| count.is_dated);
    let typed = edited.deliveries.iter().filter_map(|it| Some((it.product.clone(), it.seen_ms?)));
    let moments = dated.map(|count| (count.product.clone(), count.taken_ms)).chain(typed).collect();
    plan.doubts.extend(doubt_about_deliveries(desk, moments, &edited.agreed).await?);
    let state = format!("{}-{}", revision.unwrap_or(0), plan.revision());
    Ok(PlannedEdit { name, plan, state, current })
}

/// Also returns the revision of the drop.
async fn read_source(desk: &StaffDesk<'_>, source: &FormSource) -> ConsoleResult<(DropForm, u64)> {
    let sale = DropName { sale: source.sale.clone() }.read(desk.client).await?;
    let mut catalogue = read_catalogue(desk, sale.name).await?;
    if source.is_copy {
        catalogue.restore_planned_times(desk.client).await?;
    }
    Ok((form_of(&write_drop_file(&catalogue)), catalogue.revision()))
}

pub(super) async fn read_catalogue(
    desk: &StaffDesk<'_>,
    name: SaleName,
) -> ConsoleResult<DropCatalogue> {
    let catalogue = DropCatalogue::read(desk.client, name).await?;
    catalogue.ok_or_else(|| ConsoleError::refused(NOT_A_DROP))
}
