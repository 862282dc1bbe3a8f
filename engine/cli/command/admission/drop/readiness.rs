//! `sluice drop check`, and what is missing in a drop in the output of other commands.

use std::collections::HashSet;

use serde_json::{Value as Json, json};
use sluice_client::{Client, ProductKey};
use sluice_drop::{ProblemSeverity, SaleProblem, SaleReadiness};

use super::DropNameArgs;
use super::state::{state_fields, state_of_sale};
use crate::command::output::{CommandError, CommandOutput, printable, product_json};

/// The number of products that a message names. The JSON format lists all of them.
const PRODUCTS_NAMED_MAX: usize = 5;

/// The end of `sluice drop check --help`.
pub(super) const CHECK_EXIT_CODES: &str = "\
Exit codes:
   0  there is no error, but there may be hints
   1  there is an error, or the drop does not exist
   3  no server answered";

pub(super) async fn check(
    client: &Client,
    args: &DropNameArgs,
) -> Result<CommandOutput, CommandError> {
    let Some(drop) = client.sale(&args.name).await? else { return Ok(args.unknown()) };
    let readiness = SaleReadiness::read(client, &drop).await?;
    let Some((is_drop, state)) = state_of_sale(client, &drop).await? else {
        return Ok(args.unknown());
    };
    let fields = state_fields(is_drop, &state);
    let mut output = match readiness.is_ready() {
        true => CommandOutput::success("ready", fields),
        false => CommandOutput::refusal("not_ready", fields),
    };
    if let Some(message) = state.pause_message {
        output = output.field("message", message);
    }
    let output = output.json_only(readiness_json(&readiness)).at(drop.at);
    Ok(readiness_lines(&readiness).into_iter().fold(output, CommandOutput::note))
}

pub(super) fn readiness_json(readiness: &SaleReadiness) -> Json {
    let problems: Json = readiness.problems.iter().map(problem_json).collect();
    json!({ "ready": readiness.is_ready(), "problems": problems })
}

pub(super) fn readiness_lines(readiness: &SaleReadiness) -> Vec<String> {
    let summary = match (readiness.knows_groups, readiness.problems.is_empty()) {
        (false, _) => Some("Checking the consumer groups needs the role observe."),
        (true, true) => Some("Nothing is missing."),
        (true, false) => None,
    };
    summary
        .map(str::to_owned)
        .into_iter()
        .chain(readiness.problems.iter().map(problem_text))
        .collect()
}

fn severity_word(problem: &SaleProblem) -> &'static str {
    match problem.severity {
        ProblemSeverity::Error => "error",
        ProblemSeverity::Hint => "hint",
    }
}

pub(super) fn problem_text(problem: &SaleProblem) -> String {
    format!("{}: {}", severity_word(problem), problem_sentences(problem))
}

/// The products of a problem, and its message.
pub(crate) fn problem_sentences(problem: &SaleProblem) -> String {
    let name = |(product, source): &(ProductKey, Option<ProductKey>)| match source {
        Some(source) => printable(format_args!("{product} (draws on {source})")),
        None => printable(product),
    };
    let named: Vec<String> = problem.products.iter().take(PRODUCTS_NAMED_MAX).map(name).collect();
    let subject = match (problem.products.len(), named.join(", ")) {
        (0, _) => String::new(),
        (1, id) => format!("product {id}: "),
        (..=PRODUCTS_NAMED_MAX, ids) => format!("each of the products {ids}: "),
        (len, ids) => format!("each of the products {ids} and {} more: ", len - named.len()),
    };
    format!("{subject}{}", problem.message)
}

pub(crate) fn problem_json(problem: &SaleProblem) -> Json {
    let all = problem.products.iter().flat_map(|(own, source)| [own].into_iter().chain(source));
    let mut seen = HashSet::new();
    let products: Json = all.filter(|key| seen.insert(*key)).map(product_json).collect();
    json!({
        "severity": severity_word(problem), "code": problem.code, "message": problem.message,
        "products": products,
    })
}
