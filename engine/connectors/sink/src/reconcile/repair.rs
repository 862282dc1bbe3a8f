//! Writes missing and different rows into the table of orders, in one transaction. It deletes
//! nothing.
//!
//! First it locks all cursors of the group, so the sink cannot write until the transaction ends. If
//! the sink has received events of the orders to write after the comparison, the findings may be
//! out of date, and nothing is written.
//!
//! A return never changes, and the statement has all its columns. So it needs no such check.
//!
//! Deliberately not here: the contents of a row (`repaired_row`).

use std::collections::{BTreeMap, HashSet};

use sluice_client::statement::{Forgettings, StatementEntry, StatementReturn};
use sluice_client::{Client, ProductId};
use sluice_protocol::event::partition_of;

use super::checkout::ReturnsReport;
use super::error::ComparisonError;
use super::finding::{Finding, ReconcileReport, RepairCounts};
use super::forgotten::ForgottenRows;
use super::payments::RefundsReport;
use super::repaired_row::{RepairFacts, RowRepair};
use super::rounds::ROUND_FIELD;
use super::server_side::{StatementTexts, read_forgettings};
use super::session::{OpenTables, OrderDatabase, each_row, within};
use crate::consistency::PartitionRanges;
use crate::cursors::Cursors;
use crate::orders::payments::{RefundRow, has_reference};
use crate::orders::reuse::{assign_returns, separate_purchases};
use crate::orders::rounds::has_round;
use crate::orders::{Order, OrderState};
use crate::shard::Shard;

/// The returns or refunds in one statement, which must end within the timeout.
const RETURNS_PER_STATEMENT: usize = 1_000;

/// The folded sales whose stored rows are in memory at once.
const SALES_PER_CHECK: usize = 1_000;

/// The rows to write. Pass it each finding, then call [`Self::write`] for each database.
#[derive(Clone, Debug, Default)]
pub struct RepairPlan {
    entries: Vec<StatementEntry>,
    returns: Vec<StatementReturn>,
    refunds: Vec<RefundRow>,
    forgotten: ForgottenRows,
    /// The held rows that the servers do not have.
    extra_holds: Vec<Order>,
    /// Those of them that have certainly ended without a sale.
    ended_holds: Vec<Order>,
    /// For each product, the sequence of its last folded sale.
    folded_through: BTreeMap<ProductId, u64>,
    has_wrong_round: bool,
}

impl RepairPlan {
    pub fn add(&mut self, finding: &Finding) {
        if let Finding::Differs(_, columns) = finding {
            self.has_wrong_round |= columns.iter().any(|it| it.field == ROUND_FIELD);
        }
        match finding {
            Finding::Missing(entry) | Finding::Differs(entry, _) => self.entries.push(*entry),
            Finding::Extra(row) if row.state == OrderState::Held => self.extra_holds.push(*row),
            Finding::Extra(_) => {}
        }
    }

    /// Adds the missing and different returns of a report.
    pub fn add_returns(&mut self, report: &ReturnsReport) {
        let on_server = report.findings.iter().filter(|finding| finding.name != "extra");
        self.returns.extend(on_server.map(|finding| finding.item.clone()));
    }

    pub fn add_refunds(&mut self, report: &RefundsReport) {
        let missing = report.missing.iter().cloned();
        self.refunds.extend(missing.map(|refund| RefundRow { refund, decided_ms: None }));
    }

    /// Adds what the statement has only as sums, and the holds whose end was in a gap. Call it
    /// after the last finding.
    pub fn add_forgotten(&mut self, mut rows: ForgottenRows, report: &ReconcileReport) {
        let sold: HashSet<_> = rows.sales.values().map(|(sale, _)| sale.reservation).collect();
        let last_gap = report.gaps.iter().map(|gap| gap.to).max().unwrap_or(0);
        for hold in std::mem::take(&mut self.extra_holds) {
            let may_be_sold = sold.contains(&hold.reservation)
                || rows.lost.contains_key(&hold.product)
                || report.folded_not_compared.contains(&hold.product);
            if hold.sequence < last_gap && !may_be_sold {
                self.ended_holds.push(hold);
            }
        }
        // An event has more than the purchase record of a finding.
        self.entries.retain(|entry| !rows.sales.contains_key(&(entry.sequence, entry.id)));
        self.returns.append(&mut rows.returns);
        self.forgotten = rows;
        for (product, sums) in &report.folded {
            self.folded_through.insert(*product, sums.server.last_sequence);
        }
    }

    /// The number of orders to write, in all databases.
    pub fn orders(&self) -> usize {
        self.entries.len() + self.forgotten.sales.len() + self.ended_holds.len()
    }

    /// Writes the rows that belong to this database. `cursors` are those of its comparison.
    /// `on_order` is called after each order.
    pub async fn write(
        &self,
        client: &Client,
        database: &mut OrderDatabase<'_>,
        cursors: &Cursors,
        texts: &StatementTexts,
        mut on_order: impl FnMut(),
    ) -> Result<RepairCounts, ComparisonError> {
        let shard = database.shard;
        let timeout = database.timeout;
        self.add_columns(database, texts).await?;
        let mut tables = database.lock().await?;
        self.check_unchanged(client, shard, cursors, &tables.progress.cursors.done_through).await?;
        let mut counts = RepairCounts::default();
        let forgettings = self.forgettings(client, &mut tables, texts).await?;
        let facts =
            RepairFacts { texts, forgettings: &forgettings, folded_through: &self.folded_through };
        let mut rows = RowRepair::new(client, &mut tables, facts).await?;
        let mut count = |is_written: bool| {
            counts.written += u64::from(is_written);
            counts.unavailable += u64::from(!is_written);
            on_order();
        };
        for entry in self.entries.iter().filter(|it| shard.has_user(it.user)) {
            count(rows.write_entry(entry).await?);
        }
        for (sale, texts) in self.forgotten.sales.values().filter(|it| shard.has_user(it.0.user)) {
            count(rows.write_folded(sale, texts).await?);
        }
        for hold in self.ended_holds.iter().filter(|it| shard.has_user(it.user)) {
            count(rows.end_hold(hold).await?);
        }
        let sales = rows.into_folded_sales();
        let mut returns: Vec<_> =
            self.returns.iter().filter(|it| shard.has_user(it.user)).cloned().collect();
        for item in returns.iter_mut().filter(|it| forgettings.covers_user(it.user, it.sequence)) {
            item.texts = item.texts.fields().without_person().into();
        }
        for items in returns.chunks(RETURNS_PER_STATEMENT) {
            within(timeout, tables.sql.write_returns(items)).await?;
            counts.written += items.len() as u64;
        }
        for rows in self.refunds.chunks(RETURNS_PER_STATEMENT).filter(|_| shard.index() == 0) {
            within(timeout, tables.sql.write_refunds(rows)).await?;
            counts.written += rows.len() as u64;
        }
        // An item of an earlier purchase can have an id that the later order does not use.
        for sales in sales.chunks(SALES_PER_CHECK) {
            separate_purchases(&mut tables, sales.to_vec()).await?;
        }
        let users: Vec<_> = sales
            .iter()
            .map(|(sale, _)| sale.user)
            .chain(returns.iter().map(|it| it.user))
            .collect();
        assign_returns(&mut tables, &users).await?;
        within(timeout, tables.sql.commit()).await?;
        Ok(counts)
    }

    async fn add_columns(
        &self,
        database: &mut OrderDatabase<'_>,
        texts: &StatementTexts,
    ) -> Result<(), ComparisonError> {
        let sales = &self.forgotten.sales;
        if texts.has_keys() || sales.values().any(|(_, it)| !it.fields().keys.is_empty()) {
            within(database.timeout, database.tables.prepare_keys()).await?;
        }
        if self.has_wrong_round
            || texts.has_rounds
            || sales.values().any(|(_, it)| has_round(it))
            || self.returns.iter().any(|it| has_round(&it.texts))
        {
            within(database.timeout, database.tables.prepare_rounds()).await?;
        }
        if !self.refunds.is_empty()
            || texts.has_references()
            || sales.values().any(|(_, it)| has_reference(it))
            || self.returns.iter().any(|it| has_reference(&it.texts))
        {
            within(database.timeout, database.tables.prepare_payments()).await?;
        }
        Ok(())
    }

    /// The forgettings that the sources of the rows may not show. The sink applies later ones.
    async fn forgettings(
        &self,
        client: &Client,
        tables: &mut OpenTables<'_>,
        texts: &StatementTexts,
    ) -> Result<Forgettings, ComparisonError> {
        let mut all = self.forgotten.forgettings.clone();
        let stored = tables.sql.changes("");
        each_row(tables.timeout, stored, |it| all.add_definition(it.sequence, &it.definition))
            .await?;
        let last = tables.progress.cursors.max_done_through();
        if (1..last).contains(&texts.through) {
            read_forgettings(client, texts.through, last, &mut all).await?;
        }
        Ok(all)
    }

    /// Fails if an order to write has an event between the cursors of the comparison and `now`.
    async fn check_unchanged(
        &self,
        client: &Client,
        shard: Shard,
        compared: &Cursors,
        now: &Cursors,
    ) -> Result<(), ComparisonError> {
        // The ranges of partitions without a row to write stay empty.
        let mut since_comparison = PartitionRanges { after: *compared, through: *compared };
        let mut ids = HashSet::new();
        for entry in self.entries.iter().filter(|it| shard.has_user(it.user)) {
            let partition = partition_of(entry.product) as usize;
            since_comparison.through[partition] = now[partition];
            ids.insert(entry.id);
        }
        match since_comparison.find(client, |event, _| ids.contains(&event.id)).await? {
            Some(_) => Err(ComparisonError::TableChanged),
            None => Ok(()),
        }
    }
}
