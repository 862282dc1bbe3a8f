//! What an import prints: its sums, the products of a dry run, and the remarks about rows.

use serde_json::{Value as Json, json};
use sluice_protocol::report::NumberOrText;
use sluice_stock_file::{RowRemarks, StockFile};

use super::attempt::{AttemptOrigin, ImportAttempt};
use super::changes::{ChangeSums, with_actions};
use super::plan::{ImportPlan, ProductStep};
use super::steps::ImportResult;
use crate::command::input::file::usage_error;
use crate::command::output::{CommandError, CommandOutput, count_of, grouped};
use crate::command::stock::open_products::warn_of;

/// A dry run lists unchanged products until it has this many rows, as text and as JSON.
const TEXT_PRODUCTS_MAX: usize = 100;
const JSON_PRODUCTS_MAX: usize = 10_000;

/// The most different remarks in a text, and the most rows that it names for one of them.
const TEXT_REMARKS_MAX: usize = 20;

/// Names the products that the import opens, although it has no time for them.
pub(super) fn warn_of_open_products(plan: &ImportPlan<'_>, now_ms: u64) {
    if plan.terms.0.opens_ms.is_some_and(|time_ms| time_ms > 0) {
        return;
    }
    let opens = |step: &&ProductStep<'_>| {
        let before = step.known.map(|product| product.terms);
        let after = plan.terms.after(&before.unwrap_or_default());
        let was_open = before.is_some_and(|terms| terms.schedule().is_open(now_ms));
        !was_open && after.schedule().is_open(now_ms) && step.units != Some(0)
    };
    warn_of(plan.steps.iter().filter(opens).map(|step| &step.row.product));
}

/// The error for rows that prevent an import.
pub(super) fn refusal(
    name: &str,
    rows: &RowRemarks,
    attempt: Option<&ImportAttempt>,
) -> CommandError {
    let mut text = format!("{name} has {}; nothing was done", count_of(rows.count, "wrong row"));
    remark_lines(rows).iter().for_each(|line| text.extend(["\n  ", line]));
    if let Some(attempt) = attempt.filter(|attempt| attempt.origin == AttemptOrigin::Resumed) {
        let flags = attempt.flags();
        let anew = attempt.way_to_start_anew();
        text += &format!("\nThis continues an import. With a changed file, add {flags}. {anew}");
    }
    usage_error(text).field("wrong_rows", rows.count).field("rows", remarks_json(rows))
}

/// The error of an import that has stopped after it may have changed some products.
pub(super) fn interruption(error: CommandError, attempt: &ImportAttempt) -> CommandError {
    let progress = format!("the import {} is not complete", attempt.flags());
    error.after_progress(&progress).fields(identity(attempt))
}

pub(super) fn dry_run(
    file: &StockFile,
    plan: &ImportPlan<'_>,
    attempt: &ImportAttempt,
    is_json: bool,
) -> CommandOutput {
    let mut output = CommandOutput::success("dry_run", sums(file, plan));
    if attempt.origin != AttemptOrigin::New {
        output = output.fields(identity(attempt));
    }
    let rows_max = if is_json { JSON_PRODUCTS_MAX } else { TEXT_PRODUCTS_MAX };
    let has_unlimited = plan.steps.iter().any(|step| step.row.supply.units().is_none());
    let columns = ["row", "product", "action", "units", "unlimited"];
    let output = with_actions(
        output,
        &plan.steps,
        |step| plan.change(step).is_change(),
        |step| step_json(plan, step),
        (&columns[..columns.len() - usize::from(!has_unlimited)], rows_max),
    );
    with_notes(output, plan).note("Nothing was changed.")
}

pub(super) fn applied(
    file: &StockFile,
    plan: &ImportPlan<'_>,
    attempt: &ImportAttempt,
    result: &ImportResult,
) -> CommandOutput {
    let ImportResult { repeated, refused } = result;
    let output = match refused.count {
        0 => CommandOutput::success("done", identity(attempt)),
        _ => CommandOutput::refusal("incomplete", identity(attempt)),
    };
    let changed = plan.steps.iter().filter(|step| plan.change(step).is_change()).count();
    let output =
        output.fields(sums(file, plan)).field("changed_products", changed).json_only(json!({
            "counted_earlier": repeated, "refused": refused.count, "rows": remarks_json(refused),
        }));
    let output = with_notes(output.show((*repeated > 0).then_some("counted_earlier")), plan);
    let growing = plan.steps.iter().filter(|step| plan.change(step).may_be_sold() > 0);
    let growing: Json = growing.map(|step| step_json(plan, step)).collect();
    let output = output.json_only(json!({ "may_be_sold_products": growing }));
    if refused.count == 0 {
        return output;
    }
    remark_lines(refused).into_iter().fold(output.show(["refused"]), CommandOutput::note).note(
        format!(
            "All other products are imported. To import a corrected file without bringing back \
            what was sold meanwhile, add {}.",
            attempt.flags()
        ),
    )
}

fn identity(attempt: &ImportAttempt) -> Json {
    json!({
        "id": attempt.id, "taken_ms": attempt.moment_ms,
        "resumed": attempt.origin == AttemptOrigin::Resumed,
    })
}

fn sums(file: &StockFile, plan: &ImportPlan<'_>) -> Json {
    let count =
        |is_wanted: fn(&&ProductStep<'_>) -> bool| plan.steps.iter().filter(is_wanted).count();
    let units = plan.steps.iter().filter_map(|step| step.units).map(u64::from);
    json!({
        "format": file.format,
        "key_columns": file.key_columns,
        "count_columns": file.count_columns,
        "locations": file.locations,
        "product_count": plan.steps.len(),
        "new_products": count(|step| step.known.is_none()),
        "unlimited_products": count(|step| step.row.supply.units().is_none()),
        "units": units.sum::<u64>(),
    })
}

fn change_sums(plan: &ImportPlan<'_>) -> ChangeSums {
    ChangeSums::of(plan.steps.iter().map(|step| plan.change(step)))
}

fn step_json(plan: &ImportPlan<'_>, step: &ProductStep<'_>) -> Json {
    let key = &step.row.product;
    let is_unlimited = step.row.supply.units().is_none();
    plan.change(step).add_to(json!({
        "row": step.row.row,
        "product": NumberOrText::new(key.id().0, key.text()),
        "action": match (step.known, step.units) {
            (None, _) => "create",
            (Some(_), Some(_)) => "count",
            (Some(_), None) => "keep",
        },
        "unsold_now": step.known.filter(|_| !is_unlimited).map(|product| product.unsold),
        "units": step.units,
        "unlimited": is_unlimited,
    }))
}

fn with_notes(output: CommandOutput, plan: &ImportPlan<'_>) -> CommandOutput {
    let output = output
        .json_only(json!({ "note_count": plan.notes.count, "notes": remarks_json(&plan.notes) }));
    let output = remark_lines(&plan.notes).into_iter().fold(output, CommandOutput::note);
    change_sums(plan).add_to(output)
}

fn remarks_json(remarks: &RowRemarks) -> Json {
    remarks.first.iter().map(|(row, text)| json!({ "row": row, "message": text })).collect()
}

/// One line for each different remark, with its rows.
fn remark_lines(remarks: &RowRemarks) -> Vec<String> {
    let mut groups: Vec<(&str, Vec<String>)> = Vec::new();
    for (row, text) in &remarks.first {
        match groups.iter().position(|(other, _)| other == text) {
            Some(index) => groups[index].1.push(row.to_string()),
            None if groups.len() < TEXT_REMARKS_MAX => groups.push((text, vec![row.to_string()])),
            None => {}
        }
    }
    let line = |(text, rows): &(&str, Vec<String>)| match rows.split_at_checked(TEXT_REMARKS_MAX) {
        _ if rows.len() == 1 => format!("row {}: {text}", rows[0]),
        Some((shown, rest @ [_, ..])) => {
            format!("rows {} and {} more: {text}", shown.join(", "), rest.len())
        }
        _ => format!("rows {}: {text}", rows.join(", ")),
    };
    let omitted = remarks.count - groups.iter().map(|(_, rows)| rows.len() as u64).sum::<u64>();
    let last = (omitted > 0).then(|| format!("and {} more; --json has more", grouped(omitted)));
    groups.iter().map(line).chain(last).collect()
}
