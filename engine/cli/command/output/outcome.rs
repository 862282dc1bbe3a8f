//! Converts the report of an outcome to the output of a command. So a new outcome gets its word,
//! its fields, its exit code and an explanation from its declaration.

use serde_json::{Value as Json, json};
use sluice_json::released::outcome_word;
use sluice_json::unmet;
use sluice_protocol::report::{Report, ReportStatus as Is, StatusClass, refusal};

use super::command_output::{CommandOutput, merged};
use super::exit::Exit;
use super::printer::CommandError;
use crate::command::input::time::HumanDuration;

/// The fields of a report that only programs need.
const NOT_IN_TEXT: &[&str] =
    &["changed", "detail", "folded", "group_id", "opens_in_ms", "scheduled", "status"];

/// A status, a subject, and what a user of the command line can do. The subject is the command, or
/// the fault, the field or the phase in the report. An empty one matches all.
const ADVICE: &[(Is, &str, &str)] = &[
    (
        Is::BadMoment,
        "",
        "The count is older than the last one or than the ledger remembers, or lies in the future. \
        Count again, or correct --taken-at.",
    ),
    (Is::BadTicket, "too_many_units", "Ask for fewer units."),
    (Is::Folded, "", "The ledger may have forgotten the order. Name its items, and add --user."),
    (Is::Insufficient, "transfer", "Too few units are free. A new attempt needs a new --id."),
    (Is::Invalid, "records_max", "A limit can only be raised."),
    (Is::Invalid, "retention_ms", "A limit can only be raised."),
    (Is::Invalid, "sale_keys", "Use `sluice drop key remove`."),
    (Is::Invalid, "sales", "Use `sluice drop remove`."),
    (Is::Retired, "", "To sell the goods again, use a new product id."),
    (Is::StockDiffers, "", "No term was changed. To change only terms, use --keep-stock."),
    (Is::StockDiffers, "", "To set the unsold units, use `sluice product count`."),
    (
        Is::TooLong,
        "",
        "The product limits the age of a hold: see `sluice product put --max-hold-age`.",
    ),
    (Is::UnknownGroup, "", "`sluice group list` lists all groups."),
    (
        Is::UnknownLine,
        "",
        "The drop does not exist, or has no waiting room. Add `[waiting_room]` to its file.",
    ),
    (
        Is::Unverifiable,
        "",
        "The ledger has no record of this order, and the product forbids unverified returns. To \
        allow them, use `sluice product returns PRODUCT --unverified allow`.",
    ),
    (Is::WrongPhase, "awaiting_draw", "The early list has closed."),
    (Is::WrongPhase, "gathering", "The early list is still open."),
];

const CANCEL_FIRST: &str = "A late payment may still buy the units. Refund a payment only if \
    `sluice find` says so, or after you have cancelled this order.";

const SHORTFALL: &str =
    "A count has not found the units of this hold, so it is cancelled. Refund any payment.";

const REUSE_NAME: &str = "To sell the goods again, give the name to a new product with `sluice product put --reuse-name`.";

impl CommandOutput {
    /// The output of a command such as `product seal`. `request` has the fields that say what was
    /// asked for. A report that is no final answer becomes an error.
    pub(crate) fn of(command: &str, request: Json, report: &Report) -> Result<Self, CommandError> {
        match exit_of(report) {
            exit @ (Exit::Done | Exit::Refused) => Ok(Self::answer(exit, command, request, report)),
            exit => Err(CommandError::of(exit, report).fields(request)),
        }
    }

    /// Like [`Self::of`], for a change of settings. A refusal omits them, because they do not hold.
    pub(crate) fn of_settings(
        command: &str,
        subject: Json,
        settings: Json,
        report: &Report,
    ) -> Result<Self, CommandError> {
        let request = if report.is_success { merged([subject, settings]) } else { subject };
        Self::of(command, request, report)
    }

    /// Replaces the general advice for the outcome.
    pub(crate) fn only_note(mut self, note: String) -> Self {
        self.text.notes = vec![note];
        self
    }

    /// The refusal of a read that has found nothing.
    pub(crate) fn missing(status: Is, request: Json) -> Self {
        Self::answer(Exit::Refused, "", request, &refusal(status))
    }

    fn answer(exit: Exit, command: &str, request: Json, report: &Report) -> Self {
        // The request has the id as its shop names it, and the report has only the hash.
        let has_id = request["id"].is_string();
        let has_name = request["product"].is_string();
        let mut output = Self::success(outcome_word(command, report), request);
        if let Some(id) = report.id
            && !has_id
        {
            output = output.field("id", id.to_string());
        }
        output = output.fields(json!(report));
        output
            .text
            .fields
            .retain(|name| !NOT_IN_TEXT.contains(&&**name) && !is_filler(name, report));
        if let Some(items) = &report.failed_items {
            // The numbers of the report are those of the first row.
            output = output.hide(&["failed_items", "free", "limit", "returnable"]);
            output = output.table("failed_items", items.iter().map(|item| json!(item)));
            let has_draw = items.iter().any(|item| item.drawn_product.is_some());
            output = output.columns(match command {
                "return" => &["item", "product", "status", "returnable"],
                _ if has_draw => &["item", "product", "status", "free", "limit", "drawn_product"],
                _ => &["item", "product", "status", "free", "limit"],
            });
        }
        output.text.notes = notes(command, report);
        if report.status == Is::Retired && has_name && report.drawn_product.is_none() {
            output = output.json_only(json!({ "hint": REUSE_NAME }));
            output.text.notes = vec![REUSE_NAME.to_owned()];
        }
        Self { exit, at: report.at, ..output }
    }
}

impl CommandError {
    fn of(exit: Exit, report: &Report) -> Self {
        let message = match (report.scope.zip(report.retry_after_ms), report.id) {
            (Some((scope, ms)), _) => {
                // The text omits fractions of a second, so the time is rounded up.
                let ms = u64::from(ms);
                let wait =
                    HumanDuration { ms: if ms < 1000 { ms } else { ms.next_multiple_of(1000) } };
                format!(
                    "the rate limit of the {scope} is reached: nothing was done. Repeat the \
                    command in {wait}"
                )
            }
            (None, Some(id)) if report.status == Is::Queueing => format!(
                "an order system lags too much, so the server accepts no new orders: nothing \
                was done. Try again later with --id {id}"
            ),
            (None, _) => report.explanation().to_owned(),
        };
        let error = Self::new(exit, report.status.name(), message);
        error.fields(json!(report)).field("retryable", exit == Exit::Unavailable)
    }
}

/// Whether a field has a number that tells people nothing.
fn is_filler(name: &str, report: &Report) -> bool {
    match name {
        "sequence" => report.sequence == Some(0),
        // The field `cause` has the name of a reason that the ledger has chosen.
        "reason" => report.reason.unwrap_or(0) == 0 || report.cause.is_some(),
        "opens_ms" => report.paused.is_some(),
        "limit" | "user_units" => report.unpaid_holds.is_some(),
        "value" | "min" | "max" => {
            (report.max == Some(0) && report.detail.is_some()) || is_about_drop(report)
        }
        _ => false,
    }
}

/// Whether a change was refused because only the file of a drop can make it.
fn is_about_drop(report: &Report) -> bool {
    report.field.as_deref() == Some("sale_name") && report.explanation().contains("sluice apply")
}

fn exit_of(report: &Report) -> Exit {
    match report.status.class() {
        StatusClass::Decided if report.is_success => Exit::Done,
        StatusClass::Decided | StatusClass::Missing | StatusClass::Rejected => Exit::Refused,
        StatusClass::Later | StatusClass::Unanswered => Exit::Unavailable,
        StatusClass::Unauthenticated | StatusClass::Forbidden => Exit::Usage,
    }
}

/// The detail of the report and the advice. A refusal without them gets the meaning of its status.
fn notes(command: &str, report: &Report) -> Vec<String> {
    let subjects = [Some(""), Some(command), report.fault, report.field.as_deref(), report.phase];
    let advice = ADVICE.iter().filter(|(status, subject, _)| {
        // Units of a retired product cannot come back to a new one.
        let is_about_sold_goods = (*status, command) == (Is::Retired, "return");
        *status == report.status && subjects.contains(&Some(subject)) && !is_about_sold_goods
    });
    // This detail is about a field that the text omits.
    let detail = report
        .detail
        .as_deref()
        .filter(|_| report.scheduled != Some(false) || report.paused.is_some());
    let mut notes: Vec<&str> = detail.into_iter().chain(advice.map(|(.., text)| *text)).collect();
    if report.status == Is::Expired && report.is_final == Some(false) {
        notes.push(CANCEL_FIRST);
    }
    if report.cause == Some("shortfall") {
        // The detail says the same, but has no advice.
        notes = vec![SHORTFALL];
    }
    if notes.is_empty() && !report.is_success && report.status.class() == StatusClass::Decided {
        notes.push(match report.detail {
            None => unmet::explanation(report),
            Some(_) => report.status.description(),
        });
    }
    notes.into_iter().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests;
