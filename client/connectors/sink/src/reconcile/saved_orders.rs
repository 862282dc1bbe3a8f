//! The two steps of a catch-up that use a database: it is read, and then given to the cluster.

use std::collections::BTreeMap;

use sluice_client::statement::StatementReturn;
use sluice_client::{ClusterId, ReservationState, RestoreStatus, Texts};
use sluice_protocol::limits::NAME_MAX;
use sluice_protocol::restore::rows::SavedRow;
use sluice_protocol::text::TextFields;

use super::database::{NewNumbers, RecordedCount};
use super::error::ComparisonError;
use super::session::{OpenTables, OrderDatabase, each_row, origin_row, within};
use crate::cursors::Cursors;
use crate::orders::{Order, OrderState};

/// What all databases together have.
#[derive(Default)]
pub(super) struct SavedContents {
    /// The cursors with which each database was read.
    pub(super) cursors: Vec<Cursors>,
    /// The first and the last sequence of each range in which events may not be stored: before the
    /// start of the sink, skipped, in a gap, or after the lowest cursor.
    pub(super) unstored: Vec<(u64, u64)>,
    /// All holds, and from the events after the backup all orders, all returns and the last count
    /// of each product. Each has the time of its last event.
    pub(super) rows: Vec<(SavedRow, u64)>,
}

impl SavedContents {
    pub(super) async fn add(
        &mut self,
        mut tables: OpenTables<'_>,
        status: &RestoreStatus,
    ) -> Result<(), ComparisonError> {
        let (progress, unstored) = (&tables.progress, &mut self.unstored);
        unstored.extend(progress.gaps.iter().map(|gap| (gap.from, gap.to)));
        unstored.extend(progress.skipped.iter().map(|event| (event.sequence, event.sequence)));
        unstored.extend(progress.cursors.began_after.map(|sequence| (1, sequence)));
        unstored.extend(progress.cursors.done_through.map(|sequence| (sequence + 1, u64::MAX)));
        self.cursors.push(progress.cursors.done_through);
        if !status.is_selling() {
            self.add_rows(&mut tables, status).await?;
        }
        within(tables.timeout, tables.sql.commit()).await
    }

    async fn add_rows(
        &mut self,
        tables: &mut OpenTables<'_>,
        status: &RestoreStatus,
    ) -> Result<(), ComparisonError> {
        let (sql, timeout, rows) = (&mut tables.sql, tables.timeout, &mut self.rows);
        let newer = format!("WHERE sequence > {}", status.last_known());
        let lost = format!("{newer} AND sequence <= {} ORDER BY sequence", status.gap_end());
        let mut newest = BTreeMap::new();
        let add = |count: RecordedCount| {
            newest.insert((count.product.id(), count.product.text().map(str::to_owned)), count);
        };
        each_row(timeout, sql.counts(&lost), add).await?;
        rows.extend(newest.values().map(|count| (saved_count(count), count.applied_ms)));
        // An extension does not change the sequence of a hold.
        let newer_or_held = format!("{newer} OR state = 'held'");
        let add =
            |(order, texts): (Order, _)| rows.push((saved_order(&order, texts), order.updated_ms));
        each_row(timeout, sql.orders(&newer_or_held), add).await?;
        each_row(timeout, sql.returns(&newer), |item| {
            rows.push((saved_return(&item), item.time_ms));
        })
        .await
    }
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
    let (group, timeout) = (database.group.clone(), database.timeout);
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
        OrderState::Expired => (ReservationState::Expired, order.updated_ms, 0),
    };
    let Order { reservation: id, product, user, sequence, .. } = *order;
    let [quantity, detail] = [order.quantity, detail].map(|it| it.try_into().unwrap_or(u32::MAX));
    SavedRow { id, product, user, quantity, state, sequence, time_ms, detail, texts }
}

fn saved_return(line: &StatementReturn) -> SavedRow {
    SavedRow {
        id: line.id,
        product: line.product,
        user: line.user,
        quantity: line.quantity.try_into().unwrap_or(u32::MAX),
        state: ReservationState::Applied,
        sequence: line.sequence,
        time_ms: line.time_ms,
        detail: u32::from(line.is_written_off) | u32::from(line.keeps_limit) << 1,
        texts: line.texts.clone(),
    }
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
