//! `sluice reconcile --catch-up`: a restored cluster takes over the orders that it lacks.
//!
//! Deliberately not here: the steps of a catch-up ([`sluice_sink::reconcile::catch_up`]).

use serde_json::{Value as Json, json};
use sluice_client::{Client, Operation, ReservationKey, RestoreStatus, Status};
use sluice_sink::reconcile::catch_up::{CatchUpError, CatchUpReport, catch_up, finish, take_over};
use sluice_sink::reconcile::catch_up_report::CatalogueDoubt;
use sluice_sink::reconcile::record::Record;
use sluice_sink::reconcile::session::OrderDatabase;

use super::last_instant;
use super::lost_catalogue;
use super::reconcile_databases::in_shard;
use super::record_files::SavedRecords;
use super::records::messages;
use super::restore_output::{missing_from, not_restored};
use crate::command::output::{CommandError, CommandOutput, Exit, grouped, printer, product_json};

/// A catch-up with more orders prints a line for each tenth of them.
const SILENT_ORDERS_MAX: usize = 4096;

const AFTER_LOG_NOTE: &str = "Changes of staff from the time above on may be missing. If no sale is, \
    run `sluice resume --accept-risk`. If you are not sure, count the products instead.";

/// Catches up from the tables, and then from a list of orders. Lists at most `limit` findings.
pub(super) async fn run(
    client: &Client,
    databases: &mut [OrderDatabase<'_>],
    saved: SavedRecords<'_>,
    limit: usize,
) -> Result<CommandOutput, CommandError> {
    match catch_up(client, databases, progress()).await {
        Ok((report, _)) => complete(client, report, saved, limit).await,
        Err(error) => failure(error),
    }
}

/// Like [`run`], from the record in `saved`. It writes only to the cluster.
pub(crate) async fn run_without_tables(
    client: &Client,
    mut saved: SavedRecords<'_>,
    limit: usize,
) -> Result<CommandOutput, CommandError> {
    let record = saved.record.take().unwrap_or_else(|| Record::from_rows(Vec::new()));
    match take_over(client, record, progress()).await {
        Ok(report) => complete(client, report, saved, limit).await,
        Err(error) => failure(error),
    }
}

/// A list comes last, because the other records are more exact, and may create its products.
async fn complete(
    client: &Client,
    mut report: CatchUpReport,
    saved: SavedRecords<'_>,
    limit: usize,
) -> Result<CommandOutput, CommandError> {
    let status = client.restore_status().await?.ok_or_else(not_restored)?;
    let mut listed = None;
    if let Some(list) = saved.list
        && !status.is_selling()
    {
        let taken_before = report.taken_over;
        let result = list.take_over(client, &status, &mut report).await;
        if report.taken_over > taken_before {
            // The other records end before the list, so they can lack changes of that time too.
            report.doubts.insert(CatalogueDoubt::OnlyOrders);
        }
        listed = Some(result.map_err(|error| error.naming_limit(Operation::Restock))?);
    }
    let mut payments = None;
    if let Some(list) = saved.payments.filter(|_| !status.is_selling()) {
        let decided = last_instant::decide_payments(&list, client, &status, &mut report).await;
        payments =
            Some(decided.map_err(|it| CommandError::from(it).naming_limit(Operation::Restock))?);
    }
    let status = match finish(client, &report).await {
        Ok(status) => status,
        Err(error) => return failure(error),
    };
    let different = listed.as_ref().map_or(&[][..], |listed| &listed.different);
    let mut output = summary(&report, &status, different, limit);
    if let Some(fields) = saved.message_fields {
        output = messages::describe(output, &fields);
    }
    output = last_instant::describe(output, &report.sales, payments, limit);
    Ok(match listed {
        Some(listed) => listed.describe(output),
        None => output,
    })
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

/// `different` has the sold orders about which a list says something else.
fn summary(
    report: &CatchUpReport,
    status: &RestoreStatus,
    different: &[String],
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
    rows.extend(different.iter().map(|id| row("different", id, "stays sold")));
    rows.extend(lost_catalogue::findings(report));
    let output = if is_done {
        CommandOutput::success("caught_up", fields)
    } else {
        CommandOutput::refusal("not_caught_up", fields)
    };
    let output = output
        .fields(json!({ "taken_over": taken_over, "known": known, "all_findings": rows.len() }));
    let output = output.field("refunds", report.refunds);
    let output = if report.refunds == 0 { output.hide(&["refunds"]) } else { output };
    lost_catalogue::describe(output, report, status)
        .table("findings", rows.into_iter().take(limit))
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
        .note_if(!added.is_empty(), "stock_raised: the record lacks a restock of this product.")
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
