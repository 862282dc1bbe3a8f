//! The comparison of the table of orders with a stock statement.

use std::collections::HashSet;
use std::pin::pin;
use std::time::{Duration, Instant};

use futures_util::TryStreamExt;
use sluice_client::statement::StatementEntry;
use sluice_client::{Client, Group, ReservationState};

use super::checkout::ReturnsReport;
use super::compare::OrderComparison;
use super::error::ReconcileError;
use super::finding::{Finding, ReconcileReport};
use super::names::{product_names, text_differences};
use super::server_side::{DetailedStatement, StockStatement, entries_as_of, last_event_of};
use crate::orders::Order;
use crate::schema::TableName;
use crate::snapshot::{DatabaseSnapshot, read_snapshot};
use crate::tables::{Cursors, SinkTables};
use sluice_sink::consistency::{PartitionRanges, receives};

/// How long [`Reconciliation::compare`] and [`TableRepair::write`](super::TableRepair::write) wait
/// for each answer of the database, and for a standby that lags.
pub const DATABASE_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);

/// How often the progress of the sink or of a standby is read.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The two sides of a comparison. Call [`Reconciliation::wait_for`] with the sequence of the stock
/// statement, then [`Reconciliation::compare`].
#[derive(Clone, Debug)]
pub struct Reconciliation {
    /// A client of the cluster.
    pub client: Client,
    /// The consumer group whose sink writes the table.
    pub group: String,
    /// The sink's own tables.
    pub tables: SinkTables,
    /// The table of orders.
    pub orders: TableName,
}

impl Reconciliation {
    /// Waits until the sink has processed all events up to a sequence. `progress` is called every
    /// 200 ms with the sequence that the sink has reached.
    ///
    /// # Errors
    /// [`ReconcileError::SinkBehind`] if the sink does not reach the sequence in time;
    /// [`ReconcileError::UnknownGroup`], [`ReconcileError::Server`].
    pub async fn wait_for(
        &self,
        sequence: u64,
        timeout: Duration,
        mut progress: impl FnMut(u64),
    ) -> Result<(), ReconcileError> {
        let started_at = Instant::now();
        loop {
            let sink_sequence = self.sink_group().await?.cursor;
            progress(sink_sequence);
            if sink_sequence >= sequence {
                return Ok(());
            }
            if started_at.elapsed() >= timeout {
                return Err(ReconcileError::SinkBehind { sequence, sink_sequence, timeout });
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Compares both sides, and changes nothing. `on_finding` is called for each finding, in the
    /// order of reservation ids. Each wait for the database ends after
    /// [`DATABASE_TIMEOUT_DEFAULT`]. Baskets and returns need [`Self::compare_detailed`].
    ///
    /// # Errors
    /// [`ReconcileError`] if the comparison could not be completed. The findings that were reported
    /// before the error are valid.
    pub async fn compare(
        &self,
        db: &mut tokio_postgres::Client,
        statement: StockStatement,
        on_finding: impl FnMut(&Finding),
    ) -> Result<ReconcileReport, ReconcileError> {
        let timeout = DATABASE_TIMEOUT_DEFAULT;
        self.compare_within(db, statement, timeout, timeout, on_finding).await
    }

    /// Compares as [`Self::compare`] does. `replica_timeout` limits the wait for a standby that
    /// lags, and `answer_timeout` the wait for each answer of the database.
    ///
    /// # Errors
    /// As [`Self::compare`]. After [`ReconcileError::DatabaseSilent`], use a new connection.
    pub async fn compare_within(
        &self,
        db: &mut tokio_postgres::Client,
        statement: StockStatement,
        replica_timeout: Duration,
        answer_timeout: Duration,
        on_finding: impl FnMut(&Finding),
    ) -> Result<ReconcileReport, ReconcileError> {
        let statement = DetailedStatement { stock: statement, checkout: None };
        Ok(self
            .compare_detailed(db, statement, replica_timeout, answer_timeout, on_finding)
            .await?
            .0)
    }

    /// Like [`Self::compare_within`], and also compares the basket of each row, and the returns.
    /// The database is correct only if both reports are equal.
    ///
    /// # Errors
    /// As [`Self::compare_within`].
    pub async fn compare_detailed(
        &self,
        db: &mut tokio_postgres::Client,
        statement: DetailedStatement,
        replica_timeout: Duration,
        answer_timeout: Duration,
        on_finding: impl FnMut(&Finding),
    ) -> Result<(ReconcileReport, ReturnsReport), ReconcileError> {
        let (sequence, started_at) = (statement.stock.header.sequence, Instant::now());
        let (snapshot, table_cursors) = loop {
            // Read the group's cursor before the table. The sink acknowledges an event only after
            // its transaction has committed, so the primary then has all events up to the cursor.
            let group_cursor = self.sink_group().await?.cursor;
            let read = read_snapshot(db, &self.tables, &self.orders, &self.group);
            let snapshot = answer_within(answer_timeout, read).await?;
            // The server ends a wait for a lock soon after this side has given up.
            let lifting = snapshot.allow_long_read(answer_timeout.saturating_mul(2));
            answer_within(answer_timeout, lifting).await?;
            let table_cursors =
                self.table_cursors(&snapshot, &statement.stock, group_cursor).await?;
            let lag = self.replica_lag(&snapshot, &table_cursors, answer_timeout).await?;
            let Some(missing) = lag else { break (snapshot, table_cursors) };
            if started_at.elapsed() >= replica_timeout {
                return Err(ReconcileError::ReplicaBehind {
                    sequence,
                    replica_sequence: missing.min(sequence).saturating_sub(1),
                    timeout: replica_timeout,
                });
            }
            drop(snapshot);
            tokio::time::sleep(POLL_INTERVAL).await;
        };
        self.compare_snapshot(snapshot, statement, &table_cursors, answer_timeout, on_finding).await
    }

    async fn compare_snapshot(
        &self,
        snapshot: DatabaseSnapshot<'_>,
        DetailedStatement { stock, mut checkout }: DetailedStatement,
        table_cursors: &Cursors,
        answer_timeout: Duration,
        on_finding: impl FnMut(&Finding),
    ) -> Result<(ReconcileReport, ReturnsReport), ReconcileError> {
        let sequence = stock.header.sequence;
        let (server_entries, totals) =
            entries_as_of(&self.client, stock, checkout.as_mut(), table_cursors).await?;
        let is_unicode = answer_within(answer_timeout, snapshot.stores_unicode()).await?;
        let names = product_names(&self.client, &server_entries).await?;
        let restored = self.client.restore_status().await?;
        let taken_over = restored.map_or(0..0, |it| it.last_known() + 1..it.gap_end() + 1);
        let mut comparison =
            OrderComparison::new(server_entries, sequence, snapshot.began_after, on_finding);
        totals
            .products
            .iter()
            .for_each(|totals| comparison.add_folded(totals.product, totals.folded));
        let mut orders = answer_within(answer_timeout, snapshot.orders()).await?;
        while let Some((mut order, texts)) =
            answer_within(answer_timeout, async { orders.next_with_texts().await.transpose() })
                .await?
        {
            let mut in_texts = Vec::new();
            if let Some(entry) = comparison.advance_to(&order) {
                if self.lacks_extension(&order, &entry).await? {
                    order.deadline_ms = Some(entry.detail);
                }
                in_texts = text_differences(&self.client, names.as_ref(), &entry, &texts).await?;
                // A takeover stores the items of an incomplete basket without their order.
                if let Some(checkout) = &checkout
                    && (checkout.has_link(entry.id) || !taken_over.contains(&entry.sequence))
                {
                    in_texts.extend(checkout.basket_difference(entry.id, &texts, is_unicode));
                }
            }
            comparison.add_row(&order, in_texts);
        }
        let (mut report, mut returns) = (comparison.finish(), ReturnsReport::default());
        if let Some(mut checkout) = checkout {
            let mut rows = pin!(answer_within(answer_timeout, snapshot.returns()).await?);
            while let Some(row) = answer_within(answer_timeout, rows.try_next()).await? {
                checkout.add_row(row, is_unicode);
            }
            returns = checkout.finish(&snapshot.began_after);
        }
        report.began_after = snapshot.began_after.into_iter().max().unwrap_or(0);
        report.cursors = snapshot.done_through;
        report.skipped = snapshot.skipped;
        report.gaps = snapshot.gaps;
        Ok((report, returns))
    }

    /// Returns whether an extension explains why the row has an earlier deadline than the hold.
    /// That is no difference: an older sink, a handler without `apply_true_events` and a group that
    /// does not select the kind all keep a correct table without extensions.
    async fn lacks_extension(
        &self,
        row: &Order,
        entry: &StatementEntry,
    ) -> Result<bool, ReconcileError> {
        let is_held = entry.state == ReservationState::Held;
        let earlier = row.deadline_ms.filter(|deadline_ms| is_held && *deadline_ms < entry.detail);
        let Some(deadline_ms) = earlier else { return Ok(false) };
        // Only this event has the first deadline. If it is deleted, nothing shows an error.
        let reserved = last_event_of(&self.client, entry).await?;
        Ok(reserved.is_none_or(|(reserved, _)| reserved.detail <= deadline_ms))
    }

    /// Returns for each partition the sequence as of which the table is compared. It is at least
    /// that of the stock statement.
    async fn table_cursors(
        &self,
        snapshot: &DatabaseSnapshot<'_>,
        statement: &StockStatement,
        group_cursor: u64,
    ) -> Result<Cursors, ReconcileError> {
        let (sequence, statement_cluster) = (statement.header.sequence, statement.header.cluster);
        let client_cluster = self.client.cluster_id().unwrap_or(snapshot.cluster);
        if snapshot.cluster != statement_cluster || client_cluster != statement_cluster {
            return Err(ReconcileError::DifferentClusters {
                table: snapshot.cluster,
                statement: statement_cluster,
                client: client_cluster,
            });
        }
        let last = self.sink_group().await?.last;
        let stored = snapshot.done_through.into_iter().max().unwrap_or(0);
        if stored > last {
            return Err(ReconcileError::DatabaseAhead { stored, last });
        }
        // For each partition, the sink has processed the events after the sequence `began_after`,
        // up to and including the sequence `done_through`.
        let at_least = |sequence| snapshot.done_through.map(|cursor| cursor.max(sequence));
        let sink_sequence = at_least(group_cursor).into_iter().min().unwrap_or(0);
        if sink_sequence < sequence {
            let timeout = Duration::ZERO;
            return Err(ReconcileError::SinkBehind { sequence, sink_sequence, timeout });
        }
        // The group's cursor says nothing about a replica.
        Ok(at_least(if snapshot.is_replica { sequence } else { group_cursor }))
    }

    /// Returns the sequence of an event that a replica lacks and its primary may have. Returns
    /// `None` if the table can be compared as of `table_cursors`.
    async fn replica_lag(
        &self,
        snapshot: &DatabaseSnapshot<'_>,
        table_cursors: &Cursors,
        answer_timeout: Duration,
    ) -> Result<Option<u64>, ReconcileError> {
        if !snapshot.is_replica {
            return Ok(None);
        }
        // A cursor may be lower where its partition has no events.
        let settings = self.sink_group().await?.settings;
        let lag = PartitionRanges { after: snapshot.done_through, through: *table_cursors };
        let missing = lag.find(&self.client, |event| receives(&settings, event)).await?;
        if missing.is_some() || snapshot.skipped.is_empty() {
            return Ok(missing);
        }
        // No cursor moves when a skipped event takes effect. Only a dead letter certainly has not.
        let skipped = answer_within(answer_timeout, snapshot.skipped_with_old_order()).await?;
        let dead_letters = self.client.dead_letters(&self.group, 0).await?.unwrap_or_default();
        let dead: HashSet<u64> = dead_letters.iter().map(|letter| letter.sequence).collect();
        Ok(skipped.into_iter().filter(|sequence| !dead.contains(sequence)).min())
    }

    /// Returns the group. The sink acknowledges an event only after its PostgreSQL transaction has
    /// committed.
    async fn sink_group(&self) -> Result<Group, ReconcileError> {
        let group = self.client.group(&self.group).await?;
        group.ok_or_else(|| ReconcileError::UnknownGroup { group: self.group.clone() })
    }
}

/// Waits for an answer of the database.
pub(super) async fn answer_within<T, E: Into<ReconcileError>>(
    timeout: Duration,
    request: impl Future<Output = Result<T, E>>,
) -> Result<T, ReconcileError> {
    let answer = tokio::time::timeout(timeout, request).await;
    answer.map_err(|_| ReconcileError::DatabaseSilent { timeout })?.map_err(Into::into)
}
