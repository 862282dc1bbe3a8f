//! What an import from Redis prints. A dry run has the same fields.

use serde_json::{Value as Json, json};
use sluice_drop::{CountAge, CountClaim, StockReview};

use super::super::changes::{ChangeSums, with_actions};
use super::plan::{MovePlan, MoveStep};
use crate::command::output::{CommandOutput, product_json};

/// The table lists unchanged products until it has this many rows.
const ROWS_MAX: usize = 1000;

const COLUMNS: &[&str] = &["product", "action", "units", "buyers", "example_buyer"];

/// The stock in Redis is right only if the sales of Sluice were subtracted there.
pub(super) fn review(plan: &MovePlan<'_>) -> StockReview {
    let mut review = StockReview::default();
    let claim = CountClaim { age: CountAge::Now, is_net: false };
    for change in plan.steps.iter().map(|step| plan.change(step)) {
        if let Some((known, effect)) = change.known.zip(change.effect) {
            review.add_count(change.key, known.stock(), effect, claim);
        }
    }
    review
}

pub(super) fn output(outcome: &'static str, plan: &MovePlan<'_>) -> CommandOutput {
    let open = || plan.steps.iter().filter(|step| !step.is_done);
    let count = plan.steps.len();
    let notes = plan.notes.lines();
    let kept = count - open().count();
    let sums = json!({
        "product_count": count,
        "imported_earlier": kept,
        "units": open().map(|step| u64::from(step.units)).sum::<u64>(),
        "buyers": open().map(|step| step.buyers.units.len()).sum::<usize>(),
    });
    let has_buyers = |step: &MoveStep| !step.is_done && !step.buyers.units.is_empty();
    let output = with_actions(
        CommandOutput::success(outcome, sums),
        &plan.steps,
        |step| has_buyers(step) || plan.change(step).is_change(),
        |step| plan.change(step).add_to(step_json(step)),
        (COLUMNS, ROWS_MAX),
    );
    let output = change_sums(plan).add_to(output).json_only(json!({ "notes": notes })).note_if(
        kept > 0,
        "Products that were imported earlier keep their stock, terms and buyers. To correct \
            them, take the way back to Redis, and import with a new --id.",
    );
    notes.into_iter().fold(output, CommandOutput::note)
}

fn change_sums(plan: &MovePlan<'_>) -> ChangeSums {
    ChangeSums::of(plan.steps.iter().map(|step| plan.change(step)))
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
