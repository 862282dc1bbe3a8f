//! `sluice reconcile --catch-up`: a restored cluster takes over the orders that it lacks.
//!
//! Deliberately not here: the steps of a catch-up ([`sluice_sink::reconcile::catch_up`]).

use serde_json::{Value as Json, json};
use sluice_client::{Client, Operation, ReservationKey, RestoreStatus, Status};
use sluice_sink::reconcile::catch_up::{CatchUpError, CatchUpReport, catch_up, finish, take_over};
use sluice_sink::reconcile::record::Record;
use sluice_sink::reconcile::session::OrderDatabase;

use super::last_instant::{self, CheckedList};
use super::lost_catalogue;
use super::reconcile_databases::in_shard;
use super::record_files::SavedRecords;
use super::records::messages;
use super::restore_output::{missing_from, not_restored};
use crate::command::ops_client::OpsClient;
use crate::command::output::{CommandError, CommandOutput, Exit, grouped, printer, product_json};

/// A catch-up with more orders prints a line for each tenth of them.
const SILENT_ORDERS_MAX: usize = 4096;

const PLAN_NOTE: &str = "The payments are a plan, which `sluice resume` carries out. Until then, a \
    newer list or a return changes it. Run this command again to see how.";

const AFTER_LOG_NOTE: &str = "Changes of staff from the time above on may be missing. If no sale is, \
    run `sluice resume --accept-risk`. If you are not sure, count the products instead.";

/// Catches up from the tables, or else from the record in `saved`, and then from its payments.
/// Lists at most `limit` findings.
pub(crate) async fn run(
    (client, ops): (&Client, &OpsClient<'_>),
    databases: Option<&mut [OrderDatabase<'_>]>,
    saved: SavedRecords,
    limit: usize,
) -> Result<CommandOutput, CommandError> {
    let is_paused = !client.restore_status().await?.ok_or_else(not_restored)?.is_selling();
    let list = saved.payments.as_ref().filter(|_| is_paused);
    let list = list.map(|list| CheckedList::new(list, ops, client)).transpose()?;
    let taken = match databases {
        Some(databases) => catch_up(client, databases, progress()).await.map(|(it, _)| it),
        None => {
            let record = saved.record.unwrap_or_else(|| Record::from_rows(Vec::new()));
            take_over(client, record, progress()).await
        }
    };
    let mut report = match taken {
        Ok(report) => report,
        Err(error) => return failure(error),
    };
    // A list comes last, because the other records are more exact, and may create its products.
    let plan = match list {
        Some(list) => Some(list.enter(client, &mut report).await?),
        None => None,
    };
    let status = match finish(client, &report).await {
        Ok(status) => status,
        Err(error) => return failure(error),
    };
    let sales = last_instant::sales_to_check(&report.sales, plan.as_ref());
    let payment_findings = plan.as_ref().map_or(0, |plan| plan.findings().len());
    let mut output = summary(&report, &status, (payment_findings, !sales.is_empty()), limit);
    if let Some(fields) = saved.message_fields {
        output = messages::describe(output, &fields);
    }
    if let Some(plan) = plan {
        output = plan.describe(output, limit).note(PLAN_NOTE);
    }
    Ok(last_instant::describe(output, sales, limit))
}

fn progress() -> impl FnMut(usize, usize) {
    let mut tenths = 0;
    move |done: usize, all: usize| {
        if all > SILENT_ORDERS_MAX && done * 10 / all > tenths {
            tenths = done * 10 / all;
            let [done, all] = [done, all].map(|count| grouped(count as u64));
            printer::report(&format!("sent {done} of {all} orders"));
        }
    }
}

pub(super) fn failure(error: CatchUpError) -> Result<CommandOutput, CommandError> {
    match error {
        CatchUpError::MissingProducts(products) => {
            let rows = products.iter().map(|key| json!({ "product": product_json(key) }));
            Ok(CommandOutput::refusal("missing_products", json!({})).table("products", rows).note(
                "Nothing was changed. The backup lacks these products, and the record does not \
                 describe them. Create each with its first stock, its terms, its draws and its \
                 drop, and run the command again.",
            ))
        }
        CatchUpError::NotRestored => Err(not_restored()),
        CatchUpError::OtherCluster(shard, cluster) => {
            let message = format!(
                "nothing was changed: the table belongs to cluster {cluster}, which is not \
                 related to the backup, or was restored later. Check the database and --server"
            );
            Err(in_shard(shard, CommandError::new(Exit::Usage, "clusters", message)))
        }
        CatchUpError::StillWritten => {
            let message = "a sink of the old cluster still writes to the table. Stop the old \
                           nodes and their sinks, and run the command again";
            Err(CommandError::new(Exit::Unavailable, "moved", message))
        }
        CatchUpError::Server(error) => {
            Err(CommandError::from(error).naming_limit(Operation::Restock))
        }
        CatchUpError::Database(shard, error) => Err(in_shard(shard, error)),
    }
}

/// It says "no findings" only if the payments have none either, and no sale must be checked.
fn summary(
    report: &CatchUpReport,
    status: &RestoreStatus,
    (payment_findings, has_sales): (usize, bool),
    limit: usize,
) -> CommandOutput {
    let CatchUpReport { taken_over, known, split, refused, left_out, added, .. } = report;
    let fields = missing_from(status);
    let is_done = status.is_caught_up() && refused.is_empty();
    if status.is_selling() {
        return CommandOutput::refusal("already_selling", fields).note(
            "A cluster that sells takes no orders over. A sink can continue with its table, and \
             `sluice reconcile` lists the orders that only the table has. For a list of payments, \
             use `sluice payment decide`.",
        );
    }
    let failed = |finding: &str, (id, status): &(ReservationKey, Status)| {
        row(finding, id, if *status == Status::Gap { "incomplete" } else { status.name() })
    };
    let mut rows: Vec<Json> = refused.iter().map(|it| failed("refused", it)).collect();
    rows.extend(left_out.iter().map(|it| failed("left_out", it)));
    rows.extend(split.iter().map(|id| row("split", id, "incomplete")));
    rows.extend(added.iter().map(|(key, units)| row("stock_raised", key, &format!("+{units}"))));
    rows.extend(lost_catalogue::findings(report));
    let all_findings = rows.len() + payment_findings;
    let output = match (is_done, all_findings) {
        (true, 0) => CommandOutput::success("caught_up", fields),
        (true, _) => CommandOutput::refusal("caught_up", fields),
        (false, _) => CommandOutput::refusal("not_caught_up", fields),
    };
    let output = output
        .fields(json!({ "taken_over": taken_over, "known": known, "all_findings": all_findings }));
    let output = output.field("refunds", report.refunds);
    let output = if report.refunds == 0 { output.hide(&["refunds"]) } else { output };
    let output = lost_catalogue::describe(output, report, status);
    let output = match rows.is_empty() && (payment_findings > 0 || has_sales) {
        true => output.json_only(json!({ "findings": [] })),
        false => output.table("findings", rows.into_iter().take(limit)),
    };
    output
        .note_if(!refused.is_empty(), "refused: correct the row, and run the command again.")
        .note_if(
            !left_out.is_empty(),
            "left_out: send this return, count, restock or write-off again.",
        )
        .note_if(
            !split.is_empty(),
            "split: the record has only a part of this order. Sold items stay sold, and held ones \
             are cancelled.",
        )
        .note_if(
            !added.is_empty(),
            "stock_raised: the record lacks a restock of this product. Count it.",
        )
        .note_if(is_done && status.has_log(), AFTER_LOG_NOTE)
        .note_if(
            is_done && !status.has_log(),
            "Sales and all other changes from the time above on may be missing. Start the sink \
             or the relay. Then count the products, and run `sluice resume`.",
        )
}

fn row(finding: &str, of: impl std::fmt::Display, detail: &str) -> Json {
    json!({ "finding": finding, "of": of.to_string(), "detail": detail })
}
