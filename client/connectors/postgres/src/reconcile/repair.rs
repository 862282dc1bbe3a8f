//! Writes missing and different rows into the table of orders, in one transaction. It deletes
//! nothing.
//!
//! First it locks all cursors of the group, so the sink cannot write until the transaction ends.
//! Then it checks the partitions whose rows it will write. If the sink has received events of these
//! partitions after the comparison, the findings may be out of date, and nothing is written. Each
//! row is built from the last event of its reservation, with its texts. Columns that this event
//! does not contain, such as the reservation time of a sold order, keep their values.
//!
//! A return never changes, and the statement has all its columns. So it needs neither this check
//! nor its event.

use std::collections::HashSet;
use std::time::Duration;

use sluice_client::statement::{StatementEntry, StatementReturn};
use sluice_client::{ReservationId, ReservationState, RestoreStatus, Texts};
use sluice_protocol::event::{PARTITIONS, partition_of};
use tokio_postgres::Transaction;
use tokio_postgres::types::{ToSql, Type};

use super::checkout::ReturnsReport;
use super::error::ReconcileError;
use super::finding::{Finding, order_state};
use super::reconciliation::{DATABASE_TIMEOUT_DEFAULT, Reconciliation, answer_within};
use super::server_side::last_event_of;
use crate::connection::transaction_settings_sql;
use crate::orders::texts::{
    TEXT_COLUMNS, TEXT_PARAMETERS, TextArrays, has_text_columns, link_of, stores_unicode,
};
use crate::orders::upgrade::{ensure_items_and_returns, ensure_text_columns};
use crate::orders::{COLUMNS, returns};
use crate::schema::TableName;
use crate::values::{Numeric, TimeMs, Uuid, bigint};
use sluice_sink::consistency::PartitionRanges;

/// The returns in one statement, which must end within the timeout.
const RETURNS_PER_STATEMENT: usize = 1_000;

/// The rows to write. Pass it each finding with [`TableRepair::add`], then call
/// [`TableRepair::write`].
#[derive(Clone, Debug, Default)]
pub struct TableRepair {
    entries: Vec<StatementEntry>,
    /// Those among them that have a row.
    present: HashSet<ReservationId>,
    returns: Vec<StatementReturn>,
}

/// The result of a repair.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RepairCounts {
    /// The number of rows that were written.
    pub written: u64,
    /// The number of rows that were not written. There are two possible reasons:
    ///
    /// - Retention has deleted the last event of the reservation.
    /// - The table has an older sold row with this id, and the id is not a UUID of version 7. Such
    ///   an id can be used again, so the row may belong to another order and is not overwritten.
    pub unavailable: u64,
}

impl TableRepair {
    /// Adds a finding. Missing and different rows will be written. Extra rows are ignored.
    pub fn add(&mut self, finding: &Finding) {
        if let Finding::Differs(entry, _) = finding {
            self.present.insert(entry.id);
        }
        match finding {
            Finding::Missing(entry) | Finding::Differs(entry, _) => self.entries.push(*entry),
            Finding::Extra(_) => {}
        }
    }

    /// Adds the missing and different returns of a report.
    pub fn add_returns(&mut self, report: &ReturnsReport) {
        let on_server = report.findings.iter().filter(|finding| finding.name != "extra");
        self.returns.extend(on_server.map(|finding| finding.item.clone()));
    }

    /// Writes all rows in one transaction. `cursors` are those of the
    /// [`ReconcileReport`](super::ReconcileReport). Each wait for the database ends after
    /// [`DATABASE_TIMEOUT_DEFAULT`].
    ///
    /// # Errors
    /// [`ReconcileError::TableChanged`] if the sink has processed events of these partitions after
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
    /// As [`Self::write`]. After [`ReconcileError::DatabaseSilent`], use a new connection.
    pub async fn write_within(
        self,
        reconcile: &Reconciliation,
        db: &mut tokio_postgres::Client,
        cursors: &[u64; PARTITIONS as usize],
        timeout: Duration,
    ) -> Result<RepairCounts, ReconcileError> {
        let transaction = answer_within(timeout, db.transaction()).await?;
        let settings = transaction_settings_sql(timeout);
        answer_within(timeout, transaction.batch_execute(&settings)).await?;
        let lock_cursors = format!(
            "SELECT partition, done_through FROM {} WHERE group_name = $1 ORDER BY partition FOR UPDATE",
            reconcile.tables.cursors
        );
        let mut current_cursors = [0; PARTITIONS as usize];
        let locking = async {
            transaction.query_typed(&lock_cursors, &[(&reconcile.group, Type::TEXT)]).await
        };
        for row in answer_within(timeout, locking).await? {
            let (partition, sequence): (i16, i64) = (row.try_get(0)?, row.try_get(1)?);
            let index = usize::try_from(partition).ok();
            if let Some(cursor) = index.and_then(|index| current_cursors.get_mut(index)) {
                *cursor = u64::try_from(sequence).unwrap_or(0);
            }
        }
        // The events that the sink has received after the comparison. The ranges of partitions
        // without a row to write stay empty.
        let mut since_comparison = PartitionRanges { after: *cursors, through: *cursors };
        for entry in &self.entries {
            let partition = partition_of(entry.product) as usize;
            since_comparison.through[partition] = current_cursors[partition];
        }
        // A cursor can also move without events, and then the table has not changed.
        if since_comparison.find(&reconcile.client, |_| true).await?.is_some() {
            return Err(ReconcileError::TableChanged);
        }
        let counts = self.write_rows(reconcile, &transaction, timeout).await?;
        answer_within(timeout, transaction.commit()).await?;
        Ok(counts)
    }

    async fn write_rows(
        &self,
        reconcile: &Reconciliation,
        transaction: &Transaction<'_>,
        timeout: Duration,
    ) -> Result<RepairCounts, ReconcileError> {
        let (orders, mut counts) = (&reconcile.orders, RepairCounts::default());
        let mut has_texts = answer_within(timeout, has_text_columns(transaction, orders)).await?;
        let is_unicode = answer_within(timeout, stores_unicode(transaction)).await?;
        let mut has_links = !self.returns.is_empty();
        let restored = reconcile.client.restore_status().await?;
        for entry in &self.entries {
            let Some((time_ms, texts)) = time_and_texts(reconcile, entry, restored).await? else {
                counts.unavailable += 1;
                continue;
            };
            if !has_texts && !texts.is_empty() {
                answer_within(timeout, ensure_text_columns(transaction, orders)).await?;
                has_texts = true;
            }
            has_links |= link_of(&texts).is_some();
            // The row of a split basket keeps its order, which the ledger does not have.
            let keeps_texts = is_taken_over(entry, restored) && self.present.contains(&entry.id);
            let texts = (has_texts && !keeps_texts).then(|| TextArrays::new([&texts], is_unicode));
            let writing = write_row(transaction, orders, entry, time_ms, texts);
            let written = answer_within(timeout, writing).await?;
            counts.written += written;
            counts.unavailable += 1 - written;
        }
        if has_links {
            answer_within(timeout, ensure_text_columns(transaction, orders)).await?;
            answer_within(timeout, ensure_items_and_returns(transaction, orders)).await?;
        }
        for lines in self.returns.chunks(RETURNS_PER_STATEMENT) {
            answer_within(timeout, returns::write(transaction, orders, lines, is_unicode)).await?;
            counts.written += lines.len() as u64;
        }
        Ok(counts)
    }
}

/// Returns the statement that writes one row.
///
/// An id that is not a UUID of version 7 contains no time, and can be used again. An older sold row
/// with such an id may belong to another order, so it is not overwritten. The 15th character of a
/// UUID's text is its version.
fn upsert_sql(orders: &TableName, has_texts: bool) -> String {
    let (columns, values, set_texts) = match has_texts {
        true => {
            let values = TEXT_PARAMETERS.replace(',', "[1],") + "[1]";
            (
                format!(", {TEXT_COLUMNS}"),
                format!(", {values}"),
                format!(", ({TEXT_COLUMNS}) = ({values})"),
            )
        }
        false => Default::default(),
    };
    format!(
        "INSERT INTO {orders} AS o ({COLUMNS}{columns}) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10{values}) \
         ON CONFLICT (reservation) DO UPDATE SET product = excluded.product, user_id = excluded.user_id, \
         quantity = excluded.quantity, state = excluded.state, reason = excluded.reason, \
         sequence = excluded.sequence, updated_at = excluded.updated_at, \
         deadline = coalesce(excluded.deadline, o.deadline), \
         reserved_at = coalesce(excluded.reserved_at, o.reserved_at){set_texts} \
         WHERE o.state <> 'sold' OR o.sequence >= excluded.sequence \
         OR substr(o.reservation::text, 15, 1) = '7'"
    )
}

fn is_taken_over(entry: &StatementEntry, restored: Option<RestoreStatus>) -> bool {
    restored.is_some_and(|it| (it.last_known() + 1..=it.gap_end()).contains(&entry.sequence))
}

/// The time and the texts of the event that led to the state of a reservation. If this event was
/// lost with a cluster, they come from the ledger.
async fn time_and_texts(
    reconcile: &Reconciliation,
    entry: &StatementEntry,
    restored: Option<RestoreStatus>,
) -> Result<Option<(u64, Texts)>, ReconcileError> {
    let Some(status) = restored.filter(|_| is_taken_over(entry, restored)) else {
        let event = last_event_of(&reconcile.client, entry).await?;
        return Ok(event.map(|(event, texts)| (event.time_ms, texts)));
    };
    let is_sold = entry.state == ReservationState::Confirmed;
    let time_ms = if is_sold { entry.detail } else { status.missing_from_ms() };
    // After a change, the id of an order finds another item.
    let found = reconcile.client.order(entry.id).await?.filter(|it| it.sequence == entry.sequence);
    Ok(Some((time_ms, found.map(|it| it.texts).unwrap_or_default())))
}

/// Writes the row of a reservation that has had its state since `time_ms`. `texts` is `None` if the
/// columns for them are missing, or stay as they are.
async fn write_row(
    transaction: &Transaction<'_>,
    orders: &TableName,
    entry: &StatementEntry,
    time_ms: u64,
    texts: Option<TextArrays<'_>>,
) -> Result<u64, tokio_postgres::Error> {
    let reason = (entry.state == ReservationState::Cancelled).then(|| bigint(entry.detail));
    let is_held = entry.state == ReservationState::Held;
    let deadline = is_held.then_some(TimeMs(entry.detail));
    let reserved_at = is_held.then_some(TimeMs(time_ms));
    let numbers: [(&(dyn ToSql + Sync), Type); 10] = [
        (&Uuid(entry.id.0), Type::UUID),
        (&Numeric(entry.product.0), Type::NUMERIC),
        (&Numeric(entry.user.0), Type::NUMERIC),
        (&Numeric(u64::from(entry.quantity)), Type::NUMERIC),
        (&order_state(entry).as_str(), Type::TEXT),
        (&reason, Type::INT8),
        (&deadline, Type::TIMESTAMPTZ),
        (&bigint(entry.sequence), Type::INT8),
        (&reserved_at, Type::TIMESTAMPTZ),
        (&TimeMs(time_ms), Type::TIMESTAMPTZ),
    ];
    let mut parameters = numbers.to_vec();
    parameters.extend(texts.iter().flat_map(TextArrays::parameters));
    transaction.execute_typed(&upsert_sql(orders, texts.is_some()), &parameters).await
}
