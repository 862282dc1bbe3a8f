//! What an import from Redis prints. A dry run has the same fields.

use serde_json::{Value as Json, json};

use super::plan::{MovePlan, MoveStep};
use crate::command::output::{CommandOutput, product_json};

/// The most products in the table.
const ROWS_MAX: usize = 1000;

pub(super) fn output(outcome: &'static str, plan: &MovePlan<'_>) -> CommandOutput {
    let open = || plan.steps.iter().filter(|step| !step.is_done);
    let (count, notes) = (plan.steps.len(), plan.notes.lines());
    let kept = count - open().count();
    let sums = json!({
        "sale": plan.target.sale,
        "product_count": count,
        "imported_earlier": kept,
        "units": open().map(|step| u64::from(step.units)).sum::<u64>(),
        "buyers": open().map(|step| step.buyers.units.len()).sum::<usize>(),
    });
    let output = CommandOutput::success(outcome, sums)
        .table("actions", plan.steps.iter().take(ROWS_MAX).map(step_json))
        .json_only(json!({ "actions_omitted": count.saturating_sub(ROWS_MAX), "notes": notes }))
        .note_if(count > ROWS_MAX, format!("The table has the first {ROWS_MAX} products."))
        .note_if(
            kept > 0,
            "Products that were imported earlier keep their stock, terms and buyers. To correct \
            them, close the sale, take the way back to Redis, and import with a new --id.",
        );
    notes.into_iter().fold(output, CommandOutput::note)
}

fn step_json(step: &MoveStep) -> Json {
    let buyers = (!step.is_done).then_some(&step.buyers);
    json!({
        "product": product_json(&step.product),
        "action": match step.known {
            None => "create",
            Some(_) if step.is_done => "keep",
            Some(_) => "load",
        },
        "units": step.units,
        "buyers": buyers.map(|it| it.units.len()),
        "example_buyer": buyers.and_then(|it| it.example.as_ref()).map(ToString::to_string),
    })
}
