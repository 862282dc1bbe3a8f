//! The comparison of the table of orders with a stock statement, and its repair.

use std::time::Duration;

use sluice_client::Client;
use sluice_protocol::event::PARTITIONS;
use sluice_sink::Shard;
use sluice_sink::reconcile::reconciliation::{compare, wait_for};
use sluice_sink::reconcile::repair::RepairPlan;
use sluice_sink::reconcile::session::OrderDatabase;
use sluice_sink::reconcile::{
    DetailedStatement, Finding, ReconcileReport, RepairCounts, ReturnsReport, StatementTexts,
    StockStatement,
};

use super::error::ReconcileError;
use super::statements::PostgresOrders;
use crate::schema::TableName;
use crate::tables::SinkTables;

/// How long [`Reconciliation::compare`] and [`TableRepair::write`] wait
/// for each answer of the database, and for a standby that lags.
pub const DATABASE_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);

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
        progress: impl FnMut(u64),
    ) -> Result<(), ReconcileError> {
        Ok(wait_for(&self.client, &self.group, sequence, timeout, progress).await?)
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
    /// As [`Self::compare`]. If the database was silent, use a new connection.
    pub async fn compare_within(
        &self,
        db: &mut tokio_postgres::Client,
        statement: StockStatement,
        replica_timeout: Duration,
        answer_timeout: Duration,
        on_finding: impl FnMut(&Finding),
    ) -> Result<ReconcileReport, ReconcileError> {
        let statement = statement.into();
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
        mut on_finding: impl FnMut(&Finding),
    ) -> Result<(ReconcileReport, ReturnsReport), ReconcileError> {
        let databases = &mut [self.database(db, answer_timeout)];
        let reports =
            compare(&self.client, databases, statement, replica_timeout, |_, it| on_finding(it))
                .await?;
        Ok((reports.orders, reports.returns))
    }

    fn database<'a>(
        &self,
        db: &'a mut tokio_postgres::Client,
        timeout: Duration,
    ) -> OrderDatabase<'a> {
        let tables = Box::new(PostgresOrders {
            db,
            tables: self.tables.clone(),
            orders: self.orders.clone(),
        });
        OrderDatabase { tables, shard: Shard::WHOLE, group: self.group.clone(), timeout }
    }
}

/// The rows to write. Pass it each finding with [`TableRepair::add`], then call
/// [`TableRepair::write`].
#[derive(Clone, Debug, Default)]
pub struct TableRepair {
    plan: RepairPlan,
}

impl TableRepair {
    /// Adds a finding. Missing and different rows will be written. Extra rows are ignored.
    pub fn add(&mut self, finding: &Finding) {
        self.plan.add(finding);
    }

    /// Adds the missing and different returns of a report.
    pub fn add_returns(&mut self, report: &ReturnsReport) {
        self.plan.add_returns(report);
    }

    /// Writes all rows in one transaction. `cursors` are those of the
    /// [`ReconcileReport`]. Each wait for the database ends after
    /// [`DATABASE_TIMEOUT_DEFAULT`].
    ///
    /// # Errors
    /// [`ReconcileError::TableChanged`] if the sink has processed events of these orders after
    /// the comparison; [`ReconcileError::Postgres`], [`ReconcileError::Server`].
    pub async fn write(
        self,
        reconcile: &Reconciliation,
        db: &mut tokio_postgres::Client,
        cursors: &[u64; PARTITIONS as usize],
    ) -> Result<RepairCounts, ReconcileError> {
        self.write_within(reconcile, db, cursors, DATABASE_TIMEOUT_DEFAULT).await
    }

    /// Writes as [`Self::write`] does. `timeout` limits the wait for each answer of the database.
    ///
    /// # Errors
    /// As [`Self::write`]. If the database was silent, use a new connection.
    pub async fn write_within(
        self,
        reconcile: &Reconciliation,
        db: &mut tokio_postgres::Client,
        cursors: &[u64; PARTITIONS as usize],
        timeout: Duration,
    ) -> Result<RepairCounts, ReconcileError> {
        let mut database = reconcile.database(db, timeout);
        let texts = StatementTexts::default();
        Ok(self.plan.write(&reconcile.client, &mut database, cursors, &texts, || ()).await?)
    }
}
