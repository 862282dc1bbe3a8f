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

use sluice_client::statement::{StatementEntry, StatementReturn};
use sluice_client::{Client, ReservationState, RestoreStatus, Texts};
use sluice_protocol::event::partition_of;

use super::checkout::ReturnsReport;
use super::error::ComparisonError;
use super::finding::{Finding, RepairCounts, order_state};
use super::server_side::last_event_of;
use super::session::{OpenTables, OrderDatabase, find_order, within};
use crate::consistency::PartitionRanges;
use crate::cursors::Cursors;
use crate::orders::{Order, OrderState};

/// The returns in one statement, which must end within the timeout.
const RETURNS_PER_STATEMENT: usize = 1_000;

/// The rows to write. Pass it each finding, then call [`Self::write`] for each database.
#[derive(Clone, Debug, Default)]
pub struct RepairPlan {
    entries: Vec<StatementEntry>,
    returns: Vec<StatementReturn>,
}

impl RepairPlan {
    pub fn add(&mut self, finding: &Finding) {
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

    /// Writes the rows that belong to this database. `cursors` are those of its comparison.
    pub async fn write(
        &self,
        client: &Client,
        database: &mut OrderDatabase<'_>,
        cursors: &Cursors,
    ) -> Result<RepairCounts, ComparisonError> {
        let (shard, timeout) = (database.shard, database.timeout);
        let entries: Vec<_> = self.entries.iter().filter(|it| shard.has_user(it.user)).collect();
        let returns: Vec<_> =
            self.returns.iter().filter(|it| shard.has_user(it.user)).cloned().collect();
        let mut tables = database.lock().await?;
        // The events that the sink has received after the comparison. The ranges of partitions
        // without a row to write stay empty.
        let mut since_comparison = PartitionRanges { after: *cursors, through: *cursors };
        for entry in &entries {
            let partition = partition_of(entry.product) as usize;
            since_comparison.through[partition] = tables.progress.cursors.done_through[partition];
        }
        // A cursor can also move without events, and then the table has not changed.
        if since_comparison.find(client, |event| shard.has_event(event)).await?.is_some() {
            return Err(ComparisonError::TableChanged);
        }
        let (mut counts, restored) = (RepairCounts::default(), client.restore_status().await?);
        for entry in entries {
            match write_row(client, &mut tables, entry, restored).await? {
                true => counts.written += 1,
                false => counts.unavailable += 1,
            }
        }
        for items in returns.chunks(RETURNS_PER_STATEMENT) {
            within(timeout, tables.sql.write_returns(items)).await?;
            counts.written += items.len() as u64;
        }
        within(timeout, tables.sql.commit()).await?;
        Ok(counts)
    }
}

/// Returns whether the row could be written.
async fn write_row(
    client: &Client,
    tables: &mut OpenTables<'_>,
    entry: &StatementEntry,
    restored: Option<RestoreStatus>,
) -> Result<bool, ComparisonError> {
    let Some((time_ms, texts)) = time_and_texts(client, entry, restored).await? else {
        return Ok(false);
    };
    let (stored, stored_texts) =
        within(tables.timeout, find_order(&mut *tables.sql, entry.id)).await?.unzip();
    // An id without a time can be used again, so an older sold row may belong to another order.
    let is_older_sale = |row: Order| row.state == OrderState::Sold && row.sequence < entry.sequence;
    if stored.is_some_and(is_older_sale) && entry.id.created_ms().is_none() {
        return Ok(false);
    }
    let is_held = entry.state == ReservationState::Held;
    let order = Order {
        reservation: entry.id,
        product: entry.product,
        user: entry.user,
        quantity: entry.quantity.into(),
        state: order_state(entry),
        reason: (entry.state == ReservationState::Cancelled).then_some(entry.detail),
        deadline_ms: is_held.then_some(entry.detail).or(stored.and_then(|row| row.deadline_ms)),
        sequence: entry.sequence,
        reserved_ms: is_held.then_some(time_ms).or(stored.and_then(|row| row.reserved_ms)),
        updated_ms: time_ms,
    };
    // The row of a split basket keeps its order, which the ledger does not have.
    let texts = stored_texts.filter(|_| is_taken_over(entry, restored)).unwrap_or(texts);
    within(tables.timeout, tables.sql.write_order(order, &texts)).await?;
    Ok(true)
}

fn is_taken_over(entry: &StatementEntry, restored: Option<RestoreStatus>) -> bool {
    restored.is_some_and(|it| (it.last_known() + 1..=it.gap_end()).contains(&entry.sequence))
}

/// The time and the texts of the event that led to the state of a reservation. If this event was
/// lost with a cluster, they come from the ledger.
async fn time_and_texts(
    client: &Client,
    entry: &StatementEntry,
    restored: Option<RestoreStatus>,
) -> Result<Option<(u64, Texts)>, ComparisonError> {
    let Some(status) = restored.filter(|_| is_taken_over(entry, restored)) else {
        let event = last_event_of(client, entry).await?;
        return Ok(event.map(|(event, texts)| (event.time_ms, texts)));
    };
    let is_sold = entry.state == ReservationState::Confirmed;
    let time_ms = if is_sold { entry.detail } else { status.missing_from_ms() };
    // After a change, the id of an order finds another item.
    let found = client.order(entry.id).await?.filter(|it| it.sequence == entry.sequence);
    Ok(Some((time_ms, found.map(|it| it.texts).unwrap_or_default())))
}
