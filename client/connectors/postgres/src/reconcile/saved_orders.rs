//! The SQL of a catch-up. [`sluice_connector_base::catch_up`] has its steps.
//!
//! The table of groups gets a second row, which has the first cluster in the series of restores.
//! So the tables are also recognised if the same backup is restored a second time.

use std::pin::pin;
use std::time::Duration;

use futures_util::TryStreamExt;
use sluice_client::{ClusterId, ReservationState, RestoreStatus, Texts};
use sluice_connector_base::catch_up::{NewNumbers, SavedContents, SavedOrders};
use sluice_protocol::restore::rows::SavedRow;
use tokio_postgres::Transaction;
use tokio_postgres::types::Type;

use super::error::ReconcileError;
use super::reconciliation::{Reconciliation, answer_within};
use crate::connection::transaction_settings_sql;
use crate::orders::{Order, OrderState, counts, returns};
use crate::snapshot::{DatabaseSnapshot, read_snapshot};
use crate::tables::Cursors;
use crate::values::{Numeric, Uuid};

/// The tables of a sink on the primary.
pub struct PostgresOrders<'a> {
    sides: &'a Reconciliation,
    db: tokio_postgres::Client,
    /// The limit for each answer of the database.
    timeout: Duration,
    /// The cursors with which the rows were read.
    cursors: Option<Cursors>,
}

impl<'a> PostgresOrders<'a> {
    /// Sends no request.
    pub fn new(sides: &'a Reconciliation, db: tokio_postgres::Client, timeout: Duration) -> Self {
        Self { sides, db, timeout, cursors: None }
    }
}

impl SavedOrders for PostgresOrders<'_> {
    type Error = ReconcileError;

    async fn read(&mut self, status: &RestoreStatus) -> Result<SavedContents, ReconcileError> {
        let (Reconciliation { tables, orders, group, .. }, timeout) = (self.sides, self.timeout);
        let reading = read_snapshot(&mut self.db, tables, orders, group);
        let snapshot = answer_within(timeout, reading).await?;
        answer_within(timeout, snapshot.allow_long_read(timeout.saturating_mul(2))).await?;
        let origin_row = origin_row(group);
        let origin =
            answer_within(timeout, tables.cluster(&snapshot.transaction, &origin_row)).await?;
        let mut unstored: Vec<_> = snapshot.gaps.iter().map(|gap| (gap.from, gap.to)).collect();
        unstored.extend(snapshot.skipped.iter().map(|event| (event.sequence, event.sequence)));
        unstored.extend(snapshot.began_after.map(|sequence| (1, sequence)));
        unstored.extend(snapshot.done_through.map(|sequence| (sequence + 1, u64::MAX)));
        self.cursors = Some(snapshot.done_through);
        let rows = match status.is_selling() {
            true => Vec::new(),
            false => read_rows(&snapshot, status, timeout).await?,
        };
        let last_sequence = snapshot.done_through.into_iter().max().unwrap_or(0);
        Ok(SavedContents { cluster: snapshot.cluster, origin, last_sequence, unstored, rows })
    }

    async fn adopt(
        &mut self,
        cluster: ClusterId,
        status: &RestoreStatus,
        numbers: &NewNumbers,
    ) -> Result<bool, ReconcileError> {
        let (Reconciliation { tables, group, .. }, timeout) = (self.sides, self.timeout);
        let adoption = async {
            let db = self.db.transaction().await?;
            db.batch_execute(&transaction_settings_sql(timeout)).await?;
            let lock = format!(
                "SELECT FROM {} WHERE group_name = $1 ORDER BY partition FOR UPDATE",
                tables.cursors
            );
            db.execute_typed(&lock, &[(group, Type::TEXT)]).await?;
            let progress = tables.partition_progress(&db, group).await?.flatten();
            if progress.map(|it| it.done_through) != self.cursors
                && tables.cluster(&db, group).await? != Some(cluster)
            {
                return Ok(false);
            }
            let upsert = format!(
                "INSERT INTO {} (group_name, cluster) VALUES ($1, $2) \
                 ON CONFLICT (group_name) DO UPDATE SET cluster = $2, noted_at = now()",
                tables.groups
            );
            for (name, id) in [(group.clone(), cluster), (origin_row(group), status.origin())] {
                db.execute_typed(&upsert, &[(&name, Type::TEXT), (&Uuid(id.0), Type::UUID)])
                    .await?;
            }
            if !numbers.is_empty() {
                replace_numbers(&db, self.sides, status, numbers).await?;
            }
            db.commit().await?;
            Ok::<_, ReconcileError>(true)
        };
        answer_within(timeout, adoption).await
    }
}

/// No group has a space in its name.
fn origin_row(group: &str) -> String {
    format!("origin of {group}")
}

async fn read_rows(
    snapshot: &DatabaseSnapshot<'_>,
    status: &RestoreStatus,
    timeout: Duration,
) -> Result<Vec<(SavedRow, u64)>, ReconcileError> {
    let (db, table, after) = (&snapshot.transaction, &snapshot.orders, status.last_known());
    let mut rows = Vec::new();
    if answer_within(timeout, counts::exists(db, table)).await? {
        let newest = counts::read_newest(db, table, after, status.gap_end());
        rows = answer_within(timeout, newest).await?;
    }
    // An extension does not change the sequence of a hold.
    let condition = format!("WHERE sequence > {after} OR state = 'held'");
    let mut orders = answer_within(timeout, snapshot.select_orders(&condition)).await?;
    while let Some((order, texts)) =
        answer_within(timeout, async { orders.next_with_texts().await.transpose() }).await?
    {
        rows.push((saved_order(&order, texts), order.updated_ms));
    }
    let mut lines = pin!(answer_within(timeout, snapshot.returns()).await?);
    while let Some(line) = answer_within(timeout, lines.try_next()).await? {
        let row = SavedRow {
            id: line.id,
            product: line.product,
            user: line.user,
            quantity: line.quantity.try_into().unwrap_or(u32::MAX),
            state: ReservationState::Applied,
            sequence: line.sequence,
            time_ms: line.time_ms,
            detail: u32::from(line.is_written_off) | u32::from(line.keeps_limit) << 1,
            texts: line.texts,
        };
        rows.extend((line.sequence > after).then_some((row, line.time_ms)));
    }
    Ok(rows)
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

async fn replace_numbers(
    db: &Transaction<'_>,
    Reconciliation { orders, .. }: &Reconciliation,
    status: &RestoreStatus,
    numbers: &NewNumbers,
) -> Result<(), ReconcileError> {
    let (old, names): (Vec<_>, Vec<_>) =
        numbers.keys().map(|(number, name)| (Numeric(number.0), name)).unzip();
    let new: Vec<_> = numbers.values().map(|number| Numeric(number.0)).collect();
    let mut tables = vec![orders.clone()];
    tables.extend(counts::exists(db, orders).await?.then(|| counts::counts_table(orders)));
    tables.extend(returns::exists(db, orders).await?.then(|| returns::returns_table(orders)));
    for table in tables {
        let update = format!(
            "UPDATE {table} AS t SET product = n.present \
             FROM unnest($1, $2, $3) AS n(lost, sku, present) \
             WHERE t.product = n.lost AND t.product_text = n.sku AND t.sequence > {}",
            status.last_known()
        );
        db.execute_typed(
            &update,
            &[(&old, Type::NUMERIC_ARRAY), (&names, Type::TEXT_ARRAY), (&new, Type::NUMERIC_ARRAY)],
        )
        .await?;
    }
    Ok(())
}
