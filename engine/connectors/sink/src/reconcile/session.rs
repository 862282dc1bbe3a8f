//! One database in a reconciliation. Each wait for it has a limit.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::TryStreamExt;
use sluice_client::statement::StatementReturn;
use sluice_client::{Client, ClusterId, ReservationId, Texts};

use super::accepted::stored_hashes;
use super::database::{OrderTransaction, RecordedCount, SavedOrders, SavedProgress, SqlRows};
use super::error::ComparisonError;
use super::finding::Finding;
use super::server_side::{StatementTexts, last_event_of};
use crate::cursors::PartitionProgress;
use crate::orders::Order;
use crate::orders::stored::{RowTable, StoredRows};
use crate::shard::{SHARD_ROW, Shard, origin_row};

/// A database with the group whose sink writes to it. Do not use it after an error.
pub struct OrderDatabase<'a> {
    pub tables: Box<dyn SavedOrders + 'a>,
    pub shard: Shard,
    pub group: String,
    /// The limit for each answer.
    pub timeout: Duration,
}

/// A transaction on tables that hold the expected shard.
pub(super) struct OpenTables<'a> {
    pub(super) sql: Box<dyn OrderTransaction + 'a>,
    pub(super) shard: Shard,
    pub(super) timeout: Duration,
    pub(super) cluster: ClusterId,
    /// The first cluster in the series of restores, which a catch-up records. So the tables are
    /// also recognised if the same backup is restored a second time.
    pub(super) origin: Option<ClusterId>,
    pub(super) progress: SavedProgress,
    /// The hashes of the accepted differences.
    pub(super) accepted: BTreeSet<u128>,
}

impl OrderDatabase<'_> {
    /// Returns the texts of the order in a finding: those of its last event or of the statement, or
    /// else of its row.
    pub async fn texts_of(
        &mut self,
        client: &Client,
        finding: &Finding,
        in_statement: &StatementTexts,
    ) -> Result<Texts, ComparisonError> {
        if let Finding::Missing(entry) | Finding::Differs(entry, _) = finding {
            let in_event = last_event_of(client, entry).await?.map(|(_, texts)| texts);
            if let Some(texts) = in_statement.present_texts(entry, in_event) {
                return Ok(texts);
            }
        }
        let mut sql = within(self.timeout, self.tables.read(self.timeout)).await?;
        let row = within(self.timeout, find_order(&mut *sql, finding.reservation())).await?;
        Ok(row.map(|(_, texts)| texts).unwrap_or_default())
    }

    /// Returns the last `limit` counts up to a sequence, oldest first, and the number of all.
    pub async fn counts(
        &mut self,
        through: u64,
        limit: u64,
    ) -> Result<(Vec<RecordedCount>, u64), ComparisonError> {
        let all = format!("WHERE sequence BETWEEN 1 AND {through}");
        let mut sql = within(self.timeout, self.tables.read(self.timeout)).await?;
        let total = within(self.timeout, sql.number_of_counts(&all)).await?;
        let last = format!("{all} ORDER BY sequence DESC LIMIT {}", limit.min(total));
        let mut counts = Vec::new();
        each_row(self.timeout, sql.counts(&last), |count| counts.push(count)).await?;
        counts.reverse();
        Ok((counts, total))
    }

    /// Returns the cluster that the tables belong to, and their cursors.
    pub(super) async fn owner_and_cursors(
        &mut self,
    ) -> Result<(ClusterId, PartitionProgress), ComparisonError> {
        let tables = self.read().await?;
        within(tables.timeout, tables.sql.commit()).await?;
        Ok((tables.cluster, tables.progress.cursors))
    }

    pub(super) async fn read(&mut self) -> Result<OpenTables<'_>, ComparisonError> {
        let sql = within(self.timeout, self.tables.read(self.timeout)).await?;
        open(sql, self.shard, &self.group, self.timeout).await
    }

    pub(super) async fn lock(&mut self) -> Result<OpenTables<'_>, ComparisonError> {
        let sql = within(self.timeout, self.tables.lock(&self.group, self.timeout)).await?;
        open(sql, self.shard, &self.group, self.timeout).await
    }
}

impl StoredRows for OpenTables<'_> {
    type Error = ComparisonError;

    fn id_literal(&self, id: ReservationId) -> String {
        self.sql.id_literal(id)
    }

    async fn orders(&mut self, clauses: &str) -> Result<Vec<(Order, Texts)>, ComparisonError> {
        let mut rows = Vec::new();
        if self.sql.has_texts() {
            each_row(self.timeout, self.sql.orders(clauses), |row| rows.push(row)).await?;
        }
        Ok(rows)
    }

    async fn returns(&mut self, clauses: &str) -> Result<Vec<StatementReturn>, ComparisonError> {
        let mut items = Vec::new();
        each_row(self.timeout, self.sql.returns(clauses), |item| items.push(item)).await?;
        Ok(items)
    }

    async fn update(&mut self, table: RowTable, clauses: &str) -> Result<(), ComparisonError> {
        within(self.timeout, self.sql.update(table, clauses)).await
    }
}

/// Each database says which shard it holds. So with this check, none can be left out.
pub(super) fn assert_complete(databases: &[OrderDatabase<'_>]) {
    let count = databases.len() as u32;
    let mut numbered = (0..).zip(databases);
    let is_complete = numbered.all(|(index, it)| Shard::new(index, count) == Some(it.shard));
    assert!(count > 0 && is_complete, "each shard has one database");
}

pub(super) async fn find_order(
    sql: &mut (dyn OrderTransaction + '_),
    id: ReservationId,
) -> Result<Option<(Order, Texts)>, ComparisonError> {
    let condition = format!("WHERE reservation = {}", sql.id_literal(id));
    sql.orders(&condition).try_next().await
}

pub(super) async fn each_row<T>(
    timeout: Duration,
    mut rows: SqlRows<'_, T>,
    mut on_row: impl FnMut(T),
) -> Result<(), ComparisonError> {
    while let Some(row) = within(timeout, rows.try_next()).await? {
        on_row(row);
    }
    Ok(())
}

pub(super) async fn within<T>(
    timeout: Duration,
    request: impl Future<Output = Result<T, ComparisonError>>,
) -> Result<T, ComparisonError> {
    let answer = tokio::time::timeout(timeout, request).await;
    answer.map_err(|_| ComparisonError::DatabaseSilent { timeout })?
}

async fn open<'a>(
    mut sql: Box<dyn OrderTransaction + 'a>,
    shard: Shard,
    group: &str,
    timeout: Duration,
) -> Result<OpenTables<'a>, ComparisonError> {
    let groups = within(timeout, sql.groups()).await?;
    let stored = Shard::from_row(groups.get(SHARD_ROW).copied());
    if stored != shard && !groups.is_empty() {
        return Err(ComparisonError::OtherShard { stored, given: shard });
    }
    let Some(&cluster) = groups.get(group) else {
        return Err(ComparisonError::NoData { group: group.to_owned() });
    };
    let origin = groups.get(&origin_row(group)).copied();
    let progress = within(timeout, sql.progress(group)).await?;
    Ok(OpenTables {
        sql,
        shard,
        timeout,
        cluster,
        origin,
        progress,
        accepted: stored_hashes(&groups),
    })
}
