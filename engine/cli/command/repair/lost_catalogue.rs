//! What a catch-up says about products, sales and bans, and how `sluice resume` refuses while they
//! may differ from those of the lost cluster.

use serde_json::{Value as Json, json};
use sluice_client::{Client, Error, RestoreStatus};
use sluice_sink::reconcile::catch_up_report::{CatalogueDoubt, CatchUpReport, LostSecret};

use super::restore_output::missing_from;
use super::uncounted::uncounted;
use crate::command::output::CommandOutput;

const DECIDE: &str = "Repeat the changes of products, draws, limits, drops and bans since the \
    backup. Close each product that was retired, and seal or retire it after the pause. Then add \
    --accept-catalogue to `sluice resume`.";

const DECIDE_DROPS: &str = "Before you resume, also apply the drop files, and repeat each pause, \
    postponement and calling off. The draws that are still to come get new commitments.";

/// The rows for the table of findings.
pub(super) fn findings(report: &CatchUpReport) -> Vec<Json> {
    let row = |finding: &str, of: String, detail: &str| json!({ "finding": finding, "of": of, "detail": detail });
    let mut rows = Vec::new();
    for (product, status) in &report.unchanged {
        rows.push(row("not_changed", product.to_string(), status.name()));
    }
    for product in &report.reused {
        rows.push(row("name_reused", product.to_string(), "no units"));
    }
    for drop in &report.outdated_drops {
        rows.push(row("drop_outdated", drop.to_string(), ""));
    }
    for secret in &report.secrets {
        rows.push(match secret {
            LostSecret::Key(sale, id) => row("needs_key", sale.to_string(), &format!("key {id}")),
            LostSecret::Draws(drop) => row("needs_apply", drop.to_string(), ""),
            LostSecret::Line(sale) => row("needs_line", sale.to_string(), ""),
        });
    }
    rows
}

/// Adds what has come back, the explanation of each finding, and what the operator has to decide.
pub(super) fn describe(
    output: CommandOutput,
    report: &CatchUpReport,
    status: &RestoreStatus,
) -> CommandOutput {
    let lacks_key = report.secrets.iter().any(|secret| matches!(secret, LostSecret::Key(..)));
    let lacks_line = report.secrets.iter().any(|secret| matches!(secret, LostSecret::Line(_)));
    let mut output = output
        .field("catalogue", if status.has_catalogue() { "restored" } else { "unknown" })
        .field("catalogue_changes", report.catalogue_changes)
        .field("stock_changes", report.stock_changes)
        .note_if(
            report.stock_changes > 0,
            "The restocks and write-offs of the record have come back. Do not repeat them.",
        )
        .note_if(
            !report.unchanged.is_empty(),
            "not_changed: the ledger could not repeat a change of this product. Check it.",
        )
        .note_if(
            !report.reused.is_empty(),
            "name_reused: this product was retired, and a new one has taken its name. The new \
             one has the terms of the old one now. Check them, and count its units.",
        )
        .note_if(
            lacks_key,
            "needs_key: events have no secrets, so this drop accepts no ticket of this key. \
             Repeat `sluice drop key add` with the key of the gateway.",
        )
        .note_if(
            lacks_line,
            "needs_line: this stored sale had a waiting room. `sluice door on` gives it a new one, \
             with the default settings. Its buyers must join again.",
        );
    output = describe_drops(output, report, status);
    if status.has_log() {
        // The log has had all changes, up to a moment before the last orders.
        let counts = [
            ("catalogue_changes", report.catalogue_changes),
            ("stock_changes", report.stock_changes),
        ];
        let zeros = counts.into_iter().filter(|(_, count)| *count == 0).map(|(name, _)| name);
        return output.hide(&zeros.chain(["catalogue"]).collect::<Vec<_>>());
    }
    if status.has_catalogue() {
        return output;
    }
    for doubt in &report.doubts {
        output = output.note(format!("The catalogue may be out of date: {}.", reason(*doubt)));
    }
    output.note(DECIDE).note_if(report.has_drops, DECIDE_DROPS)
}

fn describe_drops(
    mut output: CommandOutput,
    report: &CatchUpReport,
    status: &RestoreStatus,
) -> CommandOutput {
    if report.has_lists && !status.has_log() {
        output = output.field("ended_waits", report.ended_waits).note(
            "Carts that have entered a raffle or a waiting list since the backup, or have changed \
             there, have not come back. Send them again after `sluice resume`. If their raffle \
             has closed by then, they go to the end of the list.",
        );
    }
    if report.guessed_rounds > 0 {
        output = output.field("guessed_rounds", report.guessed_rounds).note(
            "guessed rounds: the record does not name the drop of these orders. Each counts in the \
             round that offered its product at its time, or now if it has no time. Compare \
             `sluice drop results` with your orders.",
        );
    }
    output
        .note_if(
            !report.outdated_drops.is_empty(),
            "drop_outdated: a change of this drop has not come back. Apply its file, and read the \
             plan: the change of the stock may have come back already.",
        )
        .note_if(
            report.secrets.iter().any(|secret| matches!(secret, LostSecret::Draws(_))),
            "needs_apply: this drop lacks the secret of its draws, and admits nobody. Apply its \
             file, or the one from `sluice drop export`. Its buyers must join again, so postpone \
             a start that has passed, or the fastest are served first.",
        )
}

fn reason(doubt: CatalogueDoubt) -> &'static str {
    match doubt {
        CatalogueDoubt::OnlyOrders => {
            "the record lacks its changes. A file of orders has none. Neither has a group that \
             selects events, an older connector, or a sink that may not create sluice_changes"
        }
        CatalogueDoubt::NotRecorded => {
            "events describe its changes only after a sink, a relay or a following backup of \
             this version has started, and the backup is older than that"
        }
        CatalogueDoubt::OlderThanBackup => "the record ends before the backup",
        CatalogueDoubt::Holes => "the record lacks some events after the backup",
        CatalogueDoubt::UnevenEnd => {
            "the tables do not show that they have all events before their last order. A part of \
             the sink has lagged, or was killed before it could note its position"
        }
        CatalogueDoubt::BrokenSpan => {
            "sluice_changes does not show that it was written ever since the backup. An older \
             sink has run, or one of several sinks was killed"
        }
        CatalogueDoubt::ShorterThanOther => "the record ends before that of an earlier catch-up",
        CatalogueDoubt::ManyBans => "some bans have no events, as when a long list is added",
        CatalogueDoubt::ImportedBuyers => "buyers were imported, and no event has them",
        CatalogueDoubt::Unreadable => "a change is damaged, or is from a newer version",
        CatalogueDoubt::OutdatedDrop => "a change of a drop is missing or incomplete",
        CatalogueDoubt::Refused => "the ledger has refused a change",
    }
}

/// The refusal of `sluice resume` while the operator has not decided about the catalogue. Without
/// any catch-up, `--skip-catch-up` is this decision.
pub(super) async fn refusal(
    client: &Client,
    accepts_risk: bool,
) -> Result<Option<CommandOutput>, Error> {
    let Some(status) = client.restore_status().await? else { return Ok(None) };
    if status.is_selling() || status.is_lossless() || status.has_log() || !status.is_caught_up() {
        return Ok(None);
    }
    if !status.has_catalogue() {
        let refusal = CommandOutput::refusal("catalogue_unknown", missing_from(&status)).note(
            "The catch-up could not bring back all changes of the catalogue. So a buyer could \
             exceed a limit, evade a ban, or get a product that is no longer for sale.",
        );
        return Ok(Some(refusal.note(DECIDE)));
    }
    // The ledger asks for the counts first.
    if accepts_risk || !uncounted(client, &status).await?.is_empty() {
        return Ok(None);
    }
    // No record shows whether it has ended with its cluster, or long before.
    Ok(Some(CommandOutput::refusal("catalogue_not_accepted", missing_from(&status)).note(
        "The catalogue is as it was at the time above, when the record ends. If products, limits, \
         drops or bans were changed after that, repeat these changes. Then add --accept-catalogue.",
    )))
}
