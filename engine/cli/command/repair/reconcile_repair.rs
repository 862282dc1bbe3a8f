//! The part of `sluice reconcile --repair` that follows the comparison.
//!
//! Deliberately not here: what is written ([`sluice_sink::reconcile::repair`]).

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use sluice_client::statement::StatementPurchase;
use sluice_client::{Client, ProductId, ProductKey};
use sluice_sink::reconcile::forgotten::{ForgottenRows, LostOrders};
use sluice_sink::reconcile::reconciliation::{ComparisonReports, compare};
use sluice_sink::reconcile::repair::RepairPlan;
use sluice_sink::reconcile::session::OrderDatabase;
use sluice_sink::reconcile::{RepairCounts, StatementTexts};

use super::reconcile_databases::{OrderTargets, in_shard};
use super::statement_source::StatementSource;
use crate::command::output::layout::wrap;
use crate::command::output::{CommandError, count_of, grouped, printable, printer, product_json};

/// A repair with more orders prints a line for each tenth of them.
const SILENT_ORDERS_MAX: usize = 4096;

/// A repair with all that it needs from the comparison.
pub(super) struct RepairRun<'a> {
    pub(super) client: &'a Client,
    pub(super) reports: &'a ComparisonReports,
    pub(super) plan: RepairPlan,
    /// The sequence of the statement.
    pub(super) sequence: u64,
    pub(super) texts: &'a StatementTexts,
    pub(super) purchases: &'a [StatementPurchase],
    pub(super) accepts_lost: bool,
}

impl RepairRun<'_> {
    /// Writes the rows, and prints the result.
    pub(super) async fn run(
        mut self,
        databases: &mut [OrderDatabase<'_>],
        as_json: bool,
    ) -> Result<(), CommandError> {
        let (counts, lost) = self.repair(databases).await?;
        printer::try_print(&if as_json { json_text(counts, &lost) } else { text(counts, &lost) })?;
        if self.accepts_lost {
            self.accept_lost(&mut databases[0], counts, as_json).await?;
        }
        Ok(())
    }

    /// Also returns the orders that nothing can rebuild.
    async fn repair(
        &mut self,
        databases: &mut [OrderDatabase<'_>],
    ) -> Result<(RepairCounts, Vec<(ProductKey, LostOrders)>), CommandError> {
        let Self { client, reports, sequence, .. } = *self;
        let rows =
            ForgottenRows::find(client, databases, reports, sequence, self.purchases).await?;
        let lost = with_names(client, &rows.lost).await;
        self.plan.add_forgotten(rows, &reports.orders);
        Ok((self.write(databases).await?, lost))
    }

    /// A written or deleted row changes the sums, so the comparison must have found no single row.
    async fn accept_lost(
        &self,
        database: &mut OrderDatabase<'_>,
        counts: RepairCounts,
        as_json: bool,
    ) -> Result<(), CommandError> {
        let ComparisonReports { orders, sums, .. } = self.reports;
        let is_final = counts == RepairCounts::default() && orders.extra == 0;
        let accepted = if is_final { sums.accept(orders, database).await? } else { 0 };
        printer::try_print(&if as_json {
            printer::json_line(json!({ "accepted_differences": accepted }))
        } else if is_final {
            format!("accepted: {} of sums\n", count_of(accepted as u64, "difference"))
        } else {
            "accepted nothing yet: repeat this command when it lists no single order\n".to_owned()
        })?;
        Ok(())
    }

    async fn write(
        &self,
        databases: &mut [OrderDatabase<'_>],
    ) -> Result<RepairCounts, CommandError> {
        let all = self.plan.orders();
        let mut done = 0;
        let mut total = RepairCounts::default();
        let mut on_order = || {
            done += 1;
            if all > SILENT_ORDERS_MAX && done * 10 / all > (done - 1) * 10 / all {
                let [done, all] = [done, all].map(|count| grouped(count as u64));
                printer::report(&format!("wrote {done} of {all} orders"));
            }
        };
        for (database, cursors) in databases.iter_mut().zip(&self.reports.cursors) {
            let written =
                self.plan.write(self.client, database, cursors, self.texts, &mut on_order);
            let counts = written.await.map_err(|error| {
                let error = in_shard(database.shard, error);
                match total.written {
                    0 => error,
                    _ => error.with_advice("The repairs in the databases before it remain"),
                }
            })?;
            total.written += counts.written;
            total.unavailable += counts.unavailable;
        }
        Ok(total)
    }
}

/// Compares and repairs without a line for each difference. Returns the written rows, and the
/// differences that are left.
pub(super) async fn repair_quietly(
    client: &Client,
    source: &StatementSource<'_>,
    targets: &OrderTargets,
    databases: &mut [OrderDatabase<'_>],
) -> Result<(u64, u64), CommandError> {
    let (statement, texts) = source.fetch(None, u64::MAX)?;
    let sequence = statement.stock.header.sequence;
    source.await_sinks(client, targets, sequence).await?;
    let mut plan = RepairPlan::default();
    let reports = &compare(client, databases, statement, source.wait, |_, it| plan.add(it)).await?;
    plan.add_returns(&reports.returns);
    plan.add_refunds(&reports.refunds);
    let purchases = texts.purchases();
    let mut run = RepairRun {
        client,
        reports,
        plan,
        sequence,
        texts: &texts,
        purchases,
        accepts_lost: false,
    };
    let (counts, lost) = run.repair(databases).await?;
    let lost: u64 = lost.iter().map(|(_, lost)| lost.orders).sum();
    Ok((counts.written, counts.unavailable + reports.orders.extra + lost))
}

/// A product keeps its number if its name cannot be read.
async fn with_names(
    client: &Client,
    lost: &BTreeMap<ProductId, LostOrders>,
) -> Vec<(ProductKey, LostOrders)> {
    let mut named = Vec::new();
    for (number, orders) in lost {
        let product = client.product(*number).await.ok().flatten();
        named.push((product.map_or((*number).into(), |it| it.key()), *orders));
    }
    named
}

fn text(counts: RepairCounts, lost: &[(ProductKey, LostOrders)]) -> String {
    let RepairCounts { written, unavailable } = counts;
    let mut text = String::new();
    for (product, lost) in lost {
        text += &format!(
            "LOST: {} with {} of product {}. The servers have neither their events nor their \
             purchase records: use a backup of the table, or add --accept-lost\n",
            count_of(lost.orders, "folded order"),
            count_of(lost.units, "unit"),
            printable(product)
        );
    }
    if unavailable > 0 {
        text += "left: another order may have the same id, or has changed meanwhile. If it stays, \
                 copy its row to a table of your own, and delete it\n";
    }
    text += &format!("repaired: {written} written, {unavailable} left; compare again to verify\n");
    wrap(&text)
}

fn json_text(counts: RepairCounts, lost: &[(ProductKey, LostOrders)]) -> String {
    let mut repaired = json!({ "written": counts.written, "left": counts.unavailable });
    let row = |(product, lost): &(ProductKey, LostOrders)| json!({ "product": product_json(product), "orders": lost.orders, "units": lost.units });
    if !lost.is_empty() {
        repaired["lost"] = lost.iter().map(row).collect::<Json>();
    }
    printer::json_line(json!({ "repaired": repaired }))
}
