//! The two steps of a catch-up that use a database: it is read, and then given to the cluster.

use std::collections::HashSet;

use futures_util::TryStreamExt;
use sluice_client::{
    Client, ClusterId, Error, EventKind, GroupSettings, ReservationState, RestoreStatus, Texts,
};
use sluice_protocol::basket::REASON_CHANGED;
use sluice_protocol::limits::NAME_MAX;
use sluice_protocol::restore::rows::{SavedChange, SavedRow, UNKNOWN_DEADLINE};
use sluice_protocol::text::TextFields;

use super::catch_up_error::CatchUpError;
use super::database::{NewNumbers, RecordedCount};
use super::error::ComparisonError;
use super::record::{Record, saved_refund, saved_return};
use super::session::{OpenTables, OrderDatabase, assert_complete, each_row, within};
use crate::cursors::{Cursors, PartitionProgress};
use crate::orders::changes::ChangeSpan;
use crate::orders::earlier::{original_order, original_return};
use crate::orders::{Order, OrderState};
use crate::shard::origin_row;

/// The kinds of events that can have a definition.
const CHANGE_KINDS: [EventKind; 5] = [
    EventKind::TermsChanged,
    EventKind::Restocked,
    EventKind::WrittenOff,
    EventKind::Sealed,
    EventKind::Retired,
];

impl Record {
    /// Reads all databases of a sink, and changes nothing. The record has all holds, and everything
    /// from the events after the backup. It is empty if the cluster sells again.
    ///
    /// # Errors
    /// See [`CatchUpError`].
    pub async fn read_tables(
        client: &Client,
        databases: &mut [OrderDatabase<'_>],
    ) -> Result<Self, CatchUpError> {
        assert_complete(databases);
        let status = client.restore_status().await?.ok_or(CatchUpError::NotRestored)?;
        let cluster = client.cluster_id().ok_or(Error::Unanswered)?;
        let mut record = Self { has_changes: true, ..Self::default() };
        let mut coverage = ChangeCoverage::default();
        for database in databases {
            if let Some(group) = client.group(&database.group).await? {
                record.apply_filter(&group.settings);
            }
            let shard = database.shard;
            let failed = |error| CatchUpError::Database(shard, error);
            let tables = database.read().await.map_err(failed)?;
            if tables.cluster != cluster && !is_from_lost_cluster(&tables, &status) {
                return Err(CatchUpError::OtherCluster(shard, tables.cluster));
            }
            record.add_tables(tables, &status, &mut coverage).await.map_err(failed)?;
        }
        if !coverage.is_complete_after(status.last_known()) {
            record.has_changes &= coverage.first_recorded.is_some();
            record.has_broken_span = true;
        }
        Ok(record)
    }

    /// A group that selects events leaves the others out of its tables.
    fn apply_filter(&mut self, settings: &GroupSettings) {
        let selects = |kind: EventKind| settings.selected_kinds() & kind.bit() != 0;
        let has_all_products = settings.products.iter().all(|product| product.0 == 0);
        if !has_all_products || !selects(EventKind::Confirmed) {
            self.unstored.push((1, u64::MAX));
        }
        if !has_all_products || !CHANGE_KINDS.into_iter().all(selects) {
            self.has_changes = false;
        }
    }

    async fn add_tables(
        &mut self,
        mut tables: OpenTables<'_>,
        status: &RestoreStatus,
        coverage: &mut ChangeCoverage,
    ) -> Result<(), ComparisonError> {
        let progress = &tables.progress;
        let unstored = &mut self.unstored;
        unstored.extend(progress.gaps.iter().map(|gap| (gap.from, gap.to)));
        unstored.extend(progress.skipped.iter().map(|event| (event.sequence, event.sequence)));
        unstored.extend(progress.cursors.began_after.map(|sequence| (1, sequence)));
        self.cursors.push(progress.cursors.done_through);
        if !status.is_selling() {
            self.add_rows(&mut tables, status).await?;
            self.add_changes(&mut tables, status, coverage).await?;
        }
        within(tables.timeout, tables.sql.commit()).await
    }

    async fn add_rows(
        &mut self,
        tables: &mut OpenTables<'_>,
        status: &RestoreStatus,
    ) -> Result<(), ComparisonError> {
        let sql = &mut tables.sql;
        let timeout = tables.timeout;
        let rows = &mut self.rows;
        let newer = format!("WHERE sequence > {}", status.last_known());
        let lost = format!("{newer} AND sequence <= {}", status.gap_end());
        let add = |count: RecordedCount| rows.push((saved_count(&count), count.applied_ms));
        each_row(timeout, sql.counts(&lost), add).await?;
        // An extension does not change the sequence of a hold.
        let needed = format!("{newer} OR state = 'held' OR reason = {REASON_CHANGED}");
        let starts_ms = &mut self.starts_ms;
        let add = |(order, texts): (Order, _)| {
            let is_replaced = order.reason == Some(REASON_CHANGED.into());
            if let Some(reserved_ms) = order.reserved_ms.filter(|_| is_replaced) {
                // Of two uses of an id, only the later one can still be held.
                let start_ms = starts_ms.entry(order.reservation).or_default();
                *start_ms = reserved_ms.max(*start_ms);
            }
            if !is_replaced || order.sequence > status.last_known() {
                rows.push((saved_order(&order, texts), order.updated_ms));
            }
        };
        each_row(timeout, Box::pin(sql.orders(&needed).map_ok(original_order)), add).await?;
        each_row(timeout, sql.returns(&newer), |item| {
            rows.push((saved_return(&original_return(item.clone())), item.time_ms));
        })
        .await
    }

    async fn add_changes(
        &mut self,
        tables: &mut OpenTables<'_>,
        status: &RestoreStatus,
        coverage: &mut ChangeCoverage,
    ) -> Result<(), ComparisonError> {
        let first = status.last_known() + 1;
        let last = status.gap_end();
        let lost = format!("WHERE sequence = 0 OR sequence BETWEEN {first} AND {last}");
        let mut span = None;
        let add = |change: SavedChange| match change.sequence {
            0 => span = Some(ChangeSpan::of_row(&change)),
            _ => self.changes.push(change),
        };
        each_row(tables.timeout, tables.sql.changes(&lost), add).await?;
        // A change also has the period of its refund, but a sink can work without that table.
        let known: HashSet<u64> = self.changes.iter().map(|change| change.sequence).collect();
        each_row(tables.timeout, tables.sql.refunds(&lost), |refund| {
            if !known.contains(&refund.sequence) {
                self.changes.push(saved_refund(&refund));
            }
        })
        .await?;
        let through = complete_through(&tables.progress.cursors, span, status.last_known());
        self.unstored.push((through + 1, u64::MAX));
        coverage.last_recorded = coverage.last_recorded.max(span.map_or(0, |span| span.last));
        // The first database gets all events without a user.
        if tables.shard.index() == 0 {
            coverage.first_recorded = span.map(|span| span.first);
            coverage.last_passed = tables.progress.cursors.max_done_through();
            self.changes_through = Some(through);
        }
        Ok(())
    }
}

/// Which events were handled by a sink that stores changes. An older sink only moves the cursors.
#[derive(Default)]
struct ChangeCoverage {
    /// The first one in the first database.
    first_recorded: Option<u64>,
    /// The last one in any database.
    last_recorded: u64,
    /// The greatest cursor of the first database.
    last_passed: u64,
}

impl ChangeCoverage {
    fn is_complete_after(&self, last_known: u64) -> bool {
        if self.last_passed <= last_known {
            return true;
        }
        self.first_recorded.is_some_and(|first| first <= last_known + 1)
            && self.last_passed <= self.last_recorded
    }
}

/// The sequence up to which a database and the backup have all events. It is less than `last_known`
/// if the database ends before the backup. The cursors of idle partitions move only now and then.
fn complete_through(cursors: &PartitionProgress, span: Option<ChangeSpan>, last_known: u64) -> u64 {
    let mut through = cursors.min_done_through().max(last_known);
    if let Some((after, last)) = span.and_then(|span| span.consecutive)
        && after <= through
    {
        through = through.max(last);
    }
    through.min(cursors.max_done_through())
}

fn is_from_lost_cluster(tables: &OpenTables<'_>, status: &RestoreStatus) -> bool {
    let is_related = [status.origin(), status.previous()].contains(&tables.cluster)
        || tables.origin == Some(status.origin());
    is_related && tables.progress.cursors.max_done_through() <= status.gap_end()
}

/// In one transaction, gives the tables to `cluster`, records its origin, and replaces numbers
/// of products in the rows that the backup lacks. Returns `false`, and changes nothing, if a
/// sink of the lost cluster has written since the tables were read with `cursors`.
pub(super) async fn adopt(
    database: &mut OrderDatabase<'_>,
    cursors: &Cursors,
    cluster: ClusterId,
    status: &RestoreStatus,
    numbers: &NewNumbers,
) -> Result<bool, ComparisonError> {
    let group = database.group.clone();
    let timeout = database.timeout;
    let mut tables = database.lock().await?;
    if tables.progress.cursors.done_through != *cursors && tables.cluster != cluster {
        return Ok(false);
    }
    within(timeout, tables.sql.write_group(&group, cluster)).await?;
    within(timeout, tables.sql.write_group(&origin_row(&group), status.origin())).await?;
    if !numbers.is_empty() {
        within(timeout, tables.sql.replace_numbers(numbers, status.last_known())).await?;
    }
    within(timeout, tables.sql.commit()).await?;
    Ok(true)
}

fn saved_order(order: &Order, texts: Texts) -> SavedRow {
    let (state, time_ms, detail) = match order.state {
        OrderState::Held => {
            let deadline_ms = order.deadline_ms.unwrap_or(order.updated_ms);
            let began_ms = order.reserved_ms.unwrap_or(order.updated_ms);
            (ReservationState::Held, deadline_ms, deadline_ms.saturating_sub(began_ms))
        }
        OrderState::Sold => (ReservationState::Confirmed, order.updated_ms, 0),
        OrderState::Cancelled => {
            (ReservationState::Cancelled, order.updated_ms, order.reason.unwrap_or(0))
        }
        // A hold ends at its deadline. Its event has the time at which the ledger noticed that.
        OrderState::Expired => match order.deadline_ms {
            Some(deadline_ms) => (ReservationState::Expired, deadline_ms.min(order.updated_ms), 0),
            None => (ReservationState::Expired, order.updated_ms, UNKNOWN_DEADLINE.into()),
        },
    };
    let Order { reservation: id, product, user, sequence, .. } = *order;
    let [quantity, detail] = [order.quantity, detail].map(|it| it.try_into().unwrap_or(u32::MAX));
    SavedRow { id, product, user, quantity, state, sequence, time_ms, detail, texts }
}

fn saved_count(count: &RecordedCount) -> SavedRow {
    let names = [count.product.text(), count.id.text()];
    let [product, id] =
        names.map(|it| it.filter(|it| it.len() <= NAME_MAX).unwrap_or_default().as_bytes());
    SavedRow {
        id: count.id.id(),
        product: count.product.id(),
        user: count.taken_ms.into(),
        quantity: count.units.try_into().unwrap_or(u32::MAX),
        state: ReservationState::Applied,
        sequence: count.sequence,
        time_ms: count.applied_ms,
        detail: 0,
        texts: TextFields { product, id, ..TextFields::NONE }.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hold_has_ended_at_its_deadline_if_the_table_has_that() {
        let ended_ms = |deadline_ms| {
            let order = Order {
                reservation: 1.into(),
                product: 2.into(),
                user: 3.into(),
                quantity: 1,
                state: OrderState::Expired,
                reason: None,
                deadline_ms,
                sequence: 4,
                reserved_ms: None,
                updated_ms: 700,
            };
            saved_order(&order, TextFields::NONE.into()).time_ms
        };
        // A repair can have ended a row before its deadline.
        assert_eq!([Some(600), None, Some(800)].map(ended_ms), [600, 700, 700]);
    }
}
