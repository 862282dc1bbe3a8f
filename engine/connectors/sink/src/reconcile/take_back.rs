//! Gives tables back to their cluster, after a catch-up has given them to a restored copy of it.
//!
//! The sequences of a restored cluster are far greater than those of the cluster that it has
//! replaced. So what its sink has written is all that lies beyond the last event of this cluster.
//! Each database changes in one transaction, and a second run continues with the others.

use sluice_client::{Client, ClusterId, Error, RestoreStatus};

use super::database::SinkTable;
use super::error::ComparisonError;
use super::live_sinks::refuse_live_sinks;
use super::session::{OrderDatabase, assert_complete, each_row, within};
use crate::cursors::PartitionProgress;
use crate::database::SinkDatabase;
use crate::failure::SinkFailure;
use crate::shard::origin_row;

/// How [`take_back`] has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TakeBackOutcome {
    /// All tables belong to this cluster. So many orders and returned items were deleted.
    Done { deleted: u64 },
    /// Nothing was changed, because the other cluster has made so many orders and returned items.
    HasForeignOrders { rows: u64 },
    /// Nothing was changed: the tables belong to this cluster, which is no restored copy of ours.
    Unrelated(ClusterId),
}

/// Gives all tables to the cluster of `client`, and deletes what the other cluster has written.
///
/// # Errors
/// [`ComparisonError::SinkIsLive`], and the errors of the servers and the databases.
pub async fn take_back(
    client: &Client,
    databases: &mut [OrderDatabase<'_>],
    may_delete_orders: bool,
) -> Result<TakeBackOutcome, ComparisonError> {
    assert_complete(databases);
    let status = client.restore_status().await?;
    let last = client.stream_bounds().await?.last;
    let cluster = client.cluster_id().ok_or(Error::Unanswered)?;
    refuse_live_sinks(databases, cluster).await?;
    let mut rows = 0;
    for database in &mut *databases {
        let shard = database.shard;
        let failed = |error: ComparisonError| error.in_shard(shard);
        let mut tables = database.read().await.map_err(failed)?;
        if tables.cluster == cluster {
            continue;
        }
        if !is_copy_of(cluster, status, tables.cluster, tables.origin) {
            return Ok(TakeBackOutcome::Unrelated(tables.cluster));
        }
        let sql = &mut tables.sql;
        let timeout = tables.timeout;
        let foreign = format!("WHERE sequence > {last}");
        let with_units = format!("{foreign} AND state IN ('held', 'sold')");
        each_row(timeout, sql.orders(&with_units), |_| rows += 1).await.map_err(failed)?;
        each_row(timeout, sql.returns(&foreign), |_| rows += 1).await.map_err(failed)?;
        each_row(timeout, sql.refunds(&foreign), |_| rows += 1).await.map_err(failed)?;
    }
    if rows > 0 && !may_delete_orders {
        return Ok(TakeBackOutcome::HasForeignOrders { rows });
    }
    for database in databases {
        let shard = database.shard;
        give_back(client, database, cluster, last).await.map_err(|error| error.in_shard(shard))?;
    }
    Ok(TakeBackOutcome::Done { deleted: rows })
}

/// Whether [`take_back`] applies to a sink that has ended because its tables belong to another
/// cluster. `db` must still be connected.
pub async fn can_take_back(
    client: &Client,
    db: &mut dyn SinkDatabase,
    group: &str,
) -> Result<bool, SinkFailure> {
    let mut transaction = db.begin().await?;
    let groups = transaction.groups().await?;
    transaction.rollback().await?;
    let find = |wanted: &str| groups.iter().find(|(name, _)| name == wanted)?.1;
    let Some(owner) = find(group) else { return Ok(false) };
    let status = client.restore_status().await?;
    let cluster = client.cluster_id().ok_or(Error::Unanswered)?;
    Ok(is_copy_of(cluster, status, owner, find(&origin_row(group))))
}

/// Whether `owner` was restored from the same series of clusters as one that sells, and is not its
/// predecessor. `status` is that of `cluster`, and `origin` that of `owner`.
fn is_copy_of(
    cluster: ClusterId,
    status: Option<RestoreStatus>,
    owner: ClusterId,
    origin: Option<ClusterId>,
) -> bool {
    let Some(status) = status else { return origin == Some(cluster) };
    status.is_selling() && owner != status.previous() && origin == Some(status.origin())
}

async fn give_back(
    client: &Client,
    database: &mut OrderDatabase<'_>,
    cluster: ClusterId,
    last: u64,
) -> Result<(), ComparisonError> {
    let name = database.group.clone();
    let timeout = database.timeout;
    let acknowledged = match client.group(&name).await? {
        Some(group) => client.partition_cursors(&group).await?,
        None => None,
    };
    let mut tables = database.lock().await?;
    if tables.cluster == cluster {
        return within(timeout, tables.sql.commit()).await;
    }
    let PartitionProgress { began_after, done_through } = &mut tables.progress.cursors;
    for (partition, cursor) in done_through.iter_mut().enumerate().filter(|(_, it)| **it > last) {
        // The sink of this cluster had stored at least what its group has acknowledged.
        *cursor = acknowledged.map_or(0, |all| all[partition]).max(began_after[partition]);
    }
    let sql = &mut tables.sql;
    within(timeout, sql.write_cursors(&name, &tables.progress.cursors.done_through)).await?;
    for table in SinkTable::ALL {
        within(timeout, sql.delete_after(table, &name, last)).await?;
    }
    within(timeout, sql.write_group(&name, cluster)).await?;
    within(timeout, tables.sql.commit()).await
}
