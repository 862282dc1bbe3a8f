//! Brings a restored cluster up to date from a [`Record`].
//!
//! Each step can be repeated, and the cluster counts as caught up only after the last one. So the
//! process may be killed at any moment.

use sluice_client::{Client, Error, ProductId, RestoreStatus};
use sluice_protocol::Status;
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::admissions::SavedTiers;
use sluice_protocol::restore::rows::{TakeOverRun, into_runs};

pub use super::catch_up_error::CatchUpError;
pub use super::catch_up_report::CatchUpReport;
use super::catch_up_report::LostSale;
use super::lost_catalogue::{change_runs, implied_draws, lost_secrets};
use super::lost_drops::{check_drops, saved_notices};
use super::lost_products::FoundProducts;
use super::record::Record;
use super::saved_orders::adopt;
use super::session::OrderDatabase;

/// Takes over what the sink has stored, and gives its tables to the restored cluster. A
/// cluster that sells again only gets the tables. `progress` gets the finished and all orders.
///
/// # Errors
/// See [`CatchUpError`].
pub async fn catch_up(
    client: &Client,
    databases: &mut [OrderDatabase<'_>],
    progress: impl FnMut(usize, usize),
) -> Result<(CatchUpReport, RestoreStatus), CatchUpError> {
    let status = client.restore_status().await?.ok_or(CatchUpError::NotRestored)?;
    let cluster = client.cluster_id().ok_or(Error::Unanswered)?;
    let mut record = Record::read_tables(client, databases).await?;
    let cursors = std::mem::take(&mut record.cursors);
    let report = take_over(client, record, progress).await?;
    if report.refused.is_empty() {
        for (database, cursors) in databases.iter_mut().zip(&cursors) {
            let adopted = adopt(database, cursors, cluster, &status, &report.numbers).await;
            if !adopted.map_err(|error| CatchUpError::Database(database.shard, error))? {
                return Err(CatchUpError::StillWritten);
            }
        }
    }
    let status = finish(client, &report).await?;
    Ok((report, status))
}

/// Repeats in the cluster what the record has. It touches no database, and does nothing if the
/// cluster sells again. `progress` gets the finished and all steps.
///
/// # Errors
/// See [`CatchUpError`].
pub async fn take_over(
    client: &Client,
    mut record: Record,
    mut progress: impl FnMut(usize, usize),
) -> Result<CatchUpReport, CatchUpError> {
    let status = client.restore_status().await?.ok_or(CatchUpError::NotRestored)?;
    let mut report = CatchUpReport::default();
    if status.is_selling() {
        return Ok(report);
    }
    report.complete_until_ms = record.complete_until_ms(&status);
    report.doubts.extend(record.doubt(&status));
    report.sales = record.rows.iter().filter_map(|(row, _)| LostSale::of(row, &status)).collect();
    if !status.takes_changes() {
        record.changes.clear();
    }
    let products = FoundProducts::find(client, &status, &mut record).await?;

    let rows = into_runs(record.rows.into_iter().map(|(row, _)| row));
    let mut runs = change_runs(&record.changes, &products, &mut report);
    if status.takes_changes() && !report.doubts.is_empty() {
        runs.extend(implied_draws(&rows, &record.changes, &status));
    }
    let notices = saved_notices(&record.changes, &mut report);
    runs.extend(notices.iter().flat_map(|notice| notice.to_runs(&products)));
    let mut tiers = SavedTiers::of(&record.changes);
    for run in rows {
        let round_len = run.rounds.values().map(|round| round.len() + 1).max();
        let items_max = client.take_over_items_max(round_len.unwrap_or(0));
        // The ledger splits an order that no frame can hold, and still keeps its sold units.
        for items in run.items.chunks(items_max) {
            let mut part = TakeOverRun { items: items.to_vec(), ..run.clone() };
            tiers.add_to(&mut part);
            part.items.truncate(items_max);
            runs.push(part);
        }
    }
    // The sort is stable, so an implied change stays before the order that implies it.
    runs.sort_by_key(|run| run.items[0].sequence());
    let mut done = 0;
    let mut older_holds = Vec::new();
    while done < runs.len() {
        for answer in client.take_over(&runs[done..]).await? {
            let run = &runs[done];
            report.add(run, &answer, &products)?;
            if answer.status() == Some(Status::Done) && run.items[0].version() > 1 {
                let start_ms = record.starts_ms.get(&run.items[0].id());
                older_holds.extend(start_ms.and_then(|start_ms| run.begun_at(*start_ms)));
            }
            done += 1;
        }
        progress(done, runs.len());
    }
    restore_ages(client, &older_holds).await?;

    let FoundProducts { keys, numbers, reused } = products;
    let ids: Vec<ProductId> = keys.keys().copied().collect();
    let added = client.read_restore(&ids).await?.into_iter().map(|row| row.answer.numbers()[0]);
    report.added = keys.into_values().zip(added).filter(|(_, units)| *units > 0).collect();
    report.secrets = lost_secrets(client, &record.changes).await?;
    check_drops(client, &notices, &mut report).await?;
    Ok(CatchUpReport { numbers, reused, ..report })
}

/// Tells the cluster that it has caught up, unless it has refused an order. Returns its status.
///
/// # Errors
/// See [`CatchUpError`].
pub async fn finish(
    client: &Client,
    report: &CatchUpReport,
) -> Result<RestoreStatus, CatchUpError> {
    let status = client.restore_status().await?.ok_or(CatchUpError::NotRestored)?;
    if !report.refused.is_empty() || status.is_selling() {
        return Ok(status);
    }
    let mut item = ResumeItem::caught_up(report.complete_until_ms);
    if report.doubts.is_empty() && status.changes_were_recorded() {
        item = item.with_catalogue();
    }
    if report.has_payments {
        item = item.with_payments();
    }
    client.resume_sales(item).await?;
    client.restore_status().await?.ok_or(CatchUpError::NotRestored)
}

/// Sends changed holds again, with the start of their first version. Their first run needs the time
/// of the change instead, from which the ledger may have to guess a round.
async fn restore_ages(client: &Client, mut holds: &[TakeOverRun]) -> Result<(), Error> {
    while !holds.is_empty() {
        holds = &holds[client.take_over(holds).await?.len()..];
    }
    Ok(())
}
