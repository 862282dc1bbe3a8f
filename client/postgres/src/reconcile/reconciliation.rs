//! The comparison of the table of orders with a stock statement.
//!
//! Deliberately not here: the comparison of single rows ([`super::compare`]).

use std::time::{Duration, Instant};

use sluice_client::Client;

use super::compare::OrderComparison;
use super::error::ReconcileError;
use super::finding::{Finding, ReconcileReport};
use super::server_side::{StockStatement, entries_as_of};
use crate::schema::TableName;
use crate::snapshot::read_snapshot;
use crate::tables::SinkTables;

/// How often [`Reconciliation::wait_for`] asks the servers for the progress of the sink.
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
            let sink_sequence = self.sink_cursor().await?;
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
    /// order of reservation ids.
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
        let sequence = statement.header.sequence;
        // Read the group's cursor before the table. The sink acknowledges an event only after its
        // PostgreSQL transaction has committed, so the table then has all events up to the cursor.
        let group_cursor = self.sink_cursor().await?;
        let snapshot = read_snapshot(db, &self.tables, &self.orders, &self.group).await?;
        let statement_cluster = statement.header.cluster;
        let client_cluster = self.client.cluster_id().unwrap_or(snapshot.cluster);
        if snapshot.cluster != statement_cluster || client_cluster != statement_cluster {
            return Err(ReconcileError::DifferentClusters {
                table: snapshot.cluster,
                statement: statement_cluster,
                client: client_cluster,
            });
        }
        // For each partition, the sink has processed the events after the sequence `began_after`,
        // up to and including the sequence `done_through`.
        let table_cursors = snapshot.done_through.map(|cursor| cursor.max(group_cursor));
        let sink_sequence = table_cursors.into_iter().min().unwrap_or(0);
        if sink_sequence < sequence {
            return Err(ReconcileError::SinkBehind {
                sequence,
                sink_sequence,
                timeout: Duration::ZERO,
            });
        }
        let (server_entries, totals) =
            entries_as_of(&self.client, statement, &table_cursors).await?;
        let mut comparison =
            OrderComparison::new(server_entries, sequence, snapshot.began_after, on_finding);
        totals
            .products
            .iter()
            .for_each(|totals| comparison.add_folded(totals.product, totals.folded));
        let mut orders = snapshot.orders().await?;
        while let Some(order) = orders.next().await {
            comparison.add_row(&order?);
        }
        let mut report = comparison.finish();
        report.began_after = snapshot.began_after.into_iter().max().unwrap_or(0);
        report.cursors = snapshot.done_through;
        report.skipped = snapshot.skipped;
        report.gaps = snapshot.gaps;
        Ok(report)
    }

    /// Returns the sequence up to which the group has acknowledged all events. The sink
    /// acknowledges an event only after its PostgreSQL transaction has committed.
    async fn sink_cursor(&self) -> Result<u64, ReconcileError> {
        let group = self.client.group(&self.group).await?;
        group
            .map(|group| group.cursor)
            .ok_or_else(|| ReconcileError::UnknownGroup { group: self.group.clone() })
    }
}
