//! The comparison of the tables of orders with a stock statement. Call [`wait_for`] for each group,
//! then [`compare`].

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::TryStreamExt;
use sluice_client::statement::StatementEntry;
use sluice_client::statement::encoding::StatementHeader;
use sluice_client::{Client, ClusterId, Group, ReservationState, Texts};

use super::accepted::SumDifferences;
use super::checkout::{CheckoutComparison, ReturnsReport};
use super::compare::OrderComparison;
use super::database::SavedProgress;
use super::error::ComparisonError;
use super::finding::{Finding, ReconcileReport};
use super::folded::PurchaseComparison;
use super::names::{product_names, text_differences};
use super::payments::RefundsReport;
use super::server_side::{DetailedStatement, entries_as_of, last_event_of};
use super::session::{OpenTables, OrderDatabase, assert_complete, each_row, find_order, within};
use crate::consistency::{PartitionRanges, receives};
use crate::cursors::Cursors;
use crate::orders::Order;
use crate::orders::earlier::{all_earlier, is_earlier, original_order};
use crate::orders::stored::StoredRows;
use crate::shard::Shard;

/// How often the progress of the sink or of a standby is read.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The result of [`compare`].
pub struct ComparisonReports {
    pub orders: ReconcileReport,
    pub returns: ReturnsReport,
    pub refunds: RefundsReport,
    pub sums: SumDifferences,
    /// The cursors of each database, for a repair.
    pub cursors: Vec<Cursors>,
}

/// Waits until the sink has processed all events up to a sequence.
pub async fn wait_for(
    client: &Client,
    group: &str,
    sequence: u64,
    timeout: Duration,
    mut progress: impl FnMut(u64),
) -> Result<(), ComparisonError> {
    let started_at = Instant::now();
    loop {
        let sink_sequence = sink_group(client, group).await?.cursor;
        progress(sink_sequence);
        if sink_sequence >= sequence {
            return Ok(());
        }
        if started_at.elapsed() >= timeout {
            return Err(ComparisonError::SinkBehind { sequence, sink_sequence, timeout });
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Compares both sides, and changes nothing. `replica_timeout` limits the wait for each replica
/// that lags. The findings before an error are valid.
pub async fn compare(
    client: &Client,
    databases: &mut [OrderDatabase<'_>],
    statement: DetailedStatement,
    replica_timeout: Duration,
    on_finding: impl FnMut(Shard, &Finding),
) -> Result<ComparisonReports, ComparisonError> {
    assert_complete(databases);
    let sequence = statement.stock.header.sequence;
    let orders = OrderComparison::new(sequence, on_finding);
    let sales = statement.checkout.as_ref().map(|it| Arc::clone(&it.buyers.sales));
    let purchases = PurchaseComparison::new(sales.unwrap_or_default());
    let mut run = ComparisonRun {
        client,
        orders,
        purchases,
        accepted: BTreeSet::new(),
        checkout: None,
        refunds: RefundsReport::default(),
    };
    let mut cursors = Vec::new();
    for (index, statement) in std::iter::repeat_n(statement, databases.len()).enumerate() {
        let added = run.add_database(&mut databases[index], statement, replica_timeout).await;
        added.map_err(|error| error.in_shard(databases[index].shard))?;
        // The cursor of an idle partition can lag, also by a gap.
        cursors.push(run.orders.report.cursors.map(|cursor| cursor.max(sequence)));
    }
    let mut returns =
        run.checkout.map(|it| it.finish(&run.orders.earliest_start)).unwrap_or_default();
    run.purchases.explain(&mut run.orders);
    let sums = SumDifferences::find(&run.accepted, &mut run.orders, &mut returns);
    let mut orders = run.orders.finish();
    orders.skipped.sort_by_key(|event| event.sequence);
    orders.gaps.sort_by_key(|gap| (gap.from, gap.to));
    orders.gaps.dedup();
    Ok(ComparisonReports { orders, returns, refunds: run.refunds, sums, cursors })
}

struct ComparisonRun<'a, F> {
    client: &'a Client,
    orders: OrderComparison<F>,
    purchases: PurchaseComparison,
    accepted: BTreeSet<u128>,
    refunds: RefundsReport,
    /// That of the last database.
    checkout: Option<CheckoutComparison>,
}

impl<F: FnMut(Shard, &Finding)> ComparisonRun<'_, F> {
    async fn add_database(
        &mut self,
        database: &mut OrderDatabase<'_>,
        mut statement: DetailedStatement,
        replica_timeout: Duration,
    ) -> Result<(), ComparisonError> {
        let client = self.client;
        let name = database.group.clone();
        let started_at = Instant::now();
        loop {
            // Read the group's cursor before the table. The sink acknowledges an event only after
            // its transaction has committed, so the primary then has all events up to the cursor.
            let group_cursor = sink_group(client, &name).await?.cursor;
            let mut tables = database.read().await?;
            let header = &statement.stock.header;
            let group = sink_group(client, &name).await?;
            check_clusters(client, header, tables.cluster)?;
            let cursors =
                table_cursors(&tables.progress, header.sequence, group_cursor, group.last)?;
            let Some(missing) = replica_lag(client, &name, &mut tables, &cursors).await? else {
                if let Some(checkout) = &mut statement.checkout {
                    checkout.buyers.is_unicode = tables.progress.is_unicode;
                    if tables.shard.index() == 0 {
                        let refunds = &checkout.buyers.sales.refunds;
                        self.refunds = RefundsReport::compare(refunds, &mut tables).await?;
                    }
                }
                self.add_rows(&mut tables, statement, &cursors).await?;
                let report = &mut self.orders.report;
                report.cursors = tables.progress.cursors.done_through;
                report.skipped.extend(tables.progress.skipped);
                report.gaps.extend(tables.progress.gaps);
                self.accepted.extend(tables.accepted);
                return within(tables.timeout, tables.sql.commit()).await;
            };
            if started_at.elapsed() >= replica_timeout {
                return Err(ComparisonError::ReplicaBehind {
                    sequence: header.sequence,
                    replica_sequence: missing.min(header.sequence).saturating_sub(1),
                    timeout: replica_timeout,
                });
            }
            drop(tables);
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn add_rows(
        &mut self,
        tables: &mut OpenTables<'_>,
        DetailedStatement { stock, mut checkout }: DetailedStatement,
        cursors: &Cursors,
    ) -> Result<(), ComparisonError> {
        let client = self.client;
        let shard = tables.shard;
        let timeout = tables.timeout;
        let began_after = tables.progress.cursors.began_after;
        let is_unicode = tables.progress.is_unicode;
        let (mut entries, totals) =
            entries_as_of(client, stock, checkout.as_mut(), cursors).await?;
        let names = product_names(client, &entries).await?;
        let restored = client.restore_status().await?;
        let taken_over = restored.map_or(0..0, |it| it.last_known() + 1..it.gap_end() + 1);
        let earlier = take_earlier_rows(tables, &mut entries).await?;
        self.orders.seats.extend(checkout.iter().flat_map(|it| &it.seats));
        self.orders.begin(shard, entries, began_after);
        self.purchases.begin(shard, began_after);
        if shard.index() == 0 {
            totals.products.iter().for_each(|it| self.orders.add_folded(it.product, it.folded));
        }
        for (order, texts, entry) in earlier {
            self.orders.add_earlier_row(&order, entry);
            self.compare_folded(checkout.as_ref(), &order, &texts);
        }
        let mut rows = tables.sql.orders("ORDER BY reservation");
        while let Some((mut order, texts)) = within(timeout, rows.try_next()).await? {
            if is_earlier(&order) {
                continue;
            }
            let mut in_texts = Vec::new();
            if let Some(entry) = self.orders.advance_to(&order) {
                if lacks_extension(client, &order, &entry).await? {
                    order.deadline_ms = Some(entry.detail);
                }
                in_texts = text_differences(client, names.as_ref(), &entry, &texts).await?;
                // A takeover stores the items of an incomplete basket without their order.
                if let Some(checkout) = &checkout
                    && (checkout.has_link(entry.id) || !taken_over.contains(&entry.sequence))
                {
                    in_texts.extend(checkout.basket_difference(entry.id, &texts, is_unicode));
                }
                if let Some(checkout) = &checkout {
                    let of_buyer = checkout.buyers.differences(&entry, &order, &texts);
                    in_texts.retain(|name| of_buyer.iter().all(|other| other.field != name.field));
                    in_texts.extend(of_buyer);
                }
            } else {
                self.compare_folded(checkout.as_ref(), &order, &texts);
            }
            self.orders.add_row(&order, in_texts);
        }
        drop(rows);
        let Some(mut checkout) = checkout else { return Ok(()) };
        if let Some(earlier) = self.checkout.take() {
            checkout.report = earlier.report;
        }
        let rows = tables.sql.returns("ORDER BY sequence");
        each_row(timeout, rows, |row| checkout.add_row(shard, row, is_unicode)).await?;
        checkout.add_rest(shard, &began_after);
        self.checkout = Some(checkout);
        Ok(())
    }

    fn compare_folded(
        &mut self,
        checkout: Option<&CheckoutComparison>,
        row: &Order,
        texts: &Texts,
    ) {
        self.purchases.add_row(row);
        let found = checkout.and_then(|it| it.buyers.folded_differences(row, texts));
        if let Some((entry, differences)) = found {
            self.orders.add_different(entry, differences);
        }
    }
}

/// Reads the rows of earlier purchases, and takes their entries out of the sorted list.
async fn take_earlier_rows(
    tables: &mut OpenTables<'_>,
    entries: &mut Vec<StatementEntry>,
) -> Result<Vec<(Order, Texts, Option<StatementEntry>)>, ComparisonError> {
    let clauses = format!("WHERE {}", all_earlier(|id| tables.id_literal(id)));
    let stored = tables.orders(&clauses).await?;
    let mut rows = Vec::new();
    let mut taken = HashSet::new();
    for (row, texts) in stored.into_iter().filter(|(row, _)| is_earlier(row)).map(original_order) {
        let found = entries.binary_search_by_key(&row.reservation, |entry| entry.id).ok();
        let entry = found.map(|nth| entries[nth]).filter(|entry| entry.sequence == row.sequence);
        taken.extend(entry.map(|entry| entry.id));
        rows.push((row, texts, entry));
    }
    entries.retain(|entry| !taken.contains(&entry.id));
    Ok(rows)
}

/// Returns whether an extension explains why the row has an earlier deadline than the hold.
/// That is no difference: an older sink, a handler of an earlier release and a group that
/// does not select the kind all keep a correct table without extensions.
async fn lacks_extension(
    client: &Client,
    row: &Order,
    entry: &StatementEntry,
) -> Result<bool, ComparisonError> {
    let is_held = entry.state == ReservationState::Held;
    let earlier = row.deadline_ms.filter(|deadline_ms| is_held && *deadline_ms < entry.detail);
    let Some(deadline_ms) = earlier else { return Ok(false) };
    // Only this event has the first deadline. If it is deleted, nothing shows an error.
    let reserved = last_event_of(client, entry).await?;
    Ok(reserved.is_none_or(|(reserved, _)| reserved.detail <= deadline_ms))
}

fn check_clusters(
    client: &Client,
    header: &StatementHeader,
    table: ClusterId,
) -> Result<(), ComparisonError> {
    let statement = header.cluster;
    let client = client.cluster_id().unwrap_or(table);
    if table == statement && client == statement {
        Ok(())
    } else {
        Err(ComparisonError::DifferentClusters { table, statement, client })
    }
}

/// Returns for each partition the sequence as of which the table is compared. It is at least
/// that of the stock statement.
fn table_cursors(
    progress: &SavedProgress,
    sequence: u64,
    group_cursor: u64,
    last: u64,
) -> Result<Cursors, ComparisonError> {
    let stored = progress.cursors.max_done_through();
    if stored > last {
        return Err(ComparisonError::DatabaseAhead { stored, last });
    }
    // For each partition, the sink has processed the events after the sequence `began_after`,
    // up to and including the sequence `done_through`.
    let at_least = |sequence| progress.cursors.done_through.map(|cursor| cursor.max(sequence));
    let sink_sequence = at_least(group_cursor).into_iter().min().unwrap_or(0);
    if sink_sequence < sequence {
        let timeout = Duration::ZERO;
        return Err(ComparisonError::SinkBehind { sequence, sink_sequence, timeout });
    }
    // The group's cursor says nothing about a replica.
    Ok(at_least(if progress.is_replica { sequence } else { group_cursor }))
}

/// Returns the sequence of an event that a replica lacks and its primary may have. Returns
/// `None` if the table can be compared as of `table_cursors`.
async fn replica_lag(
    client: &Client,
    group: &str,
    tables: &mut OpenTables<'_>,
    table_cursors: &Cursors,
) -> Result<Option<u64>, ComparisonError> {
    let progress = &tables.progress;
    let shard = tables.shard;
    let timeout = tables.timeout;
    if !progress.is_replica {
        return Ok(None);
    }
    // A cursor may be lower where its partition has no events.
    let settings = sink_group(client, group).await?.settings;
    let lag = PartitionRanges { after: progress.cursors.done_through, through: *table_cursors };
    let missing = lag
        .find(client, |event, texts| receives(&settings, event) && shard.takes(event, texts))
        .await?;
    if missing.is_some() || progress.skipped.is_empty() {
        return Ok(missing);
    }
    // No cursor moves when a skipped event takes effect. Only a dead letter certainly has not.
    let dead_letters = client.dead_letters(group, 0).await?.unwrap_or_default();
    let dead: HashSet<u64> = dead_letters.iter().map(|letter| letter.sequence).collect();
    for event in &progress.skipped {
        if dead.contains(&event.sequence) {
            continue;
        }
        let row = within(timeout, find_order(&mut *tables.sql, event.reservation)).await?;
        let condition = format!("WHERE sequence = {}", event.sequence);
        if row.is_none_or(|(order, _)| order.sequence < event.sequence)
            && within(timeout, tables.sql.returns(&condition).try_next()).await?.is_none()
            && within(timeout, tables.sql.refunds(&condition).try_next()).await?.is_none()
        {
            return Ok(Some(event.sequence));
        }
    }
    Ok(None)
}

async fn sink_group(client: &Client, name: &str) -> Result<Group, ComparisonError> {
    client
        .group(name)
        .await?
        .ok_or_else(|| ComparisonError::UnknownGroup { group: name.to_owned() })
}
