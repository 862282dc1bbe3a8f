//! Lets a sink continue on tables that are older than the backup of its cluster, or new.
//!
//! The group has acknowledged events that such tables lack. The sink gets those again that the
//! servers have, and records the others as a gap. A repair then fills the gap from the ledger.

use std::time::Duration;

use sluice_client::{Client, ClusterId};
use sluice_protocol::event::PARTITIONS;

use super::error::ComparisonError;
use super::session::{OrderDatabase, within};
use crate::consistency::{PartitionRanges, receives};
use crate::database::SinkDatabase;
use crate::failure::{self, SinkFailure};
use crate::shard::Shard;
use crate::transaction::{CursorAdvance, TransactionContext, TransactionJob, run_transaction};

impl OrderDatabase<'_> {
    /// Whether no sink has used this database, for whichever group.
    pub async fn is_unused(&mut self) -> Result<bool, ComparisonError> {
        let mut sql = within(self.timeout, self.tables.read(self.timeout)).await?;
        let groups = within(self.timeout, sql.groups()).await?;
        // In MySQL, an open transaction would keep another connection from creating the tables.
        within(self.timeout, sql.commit()).await?;
        Ok(groups.is_empty())
    }

    /// Moves the group back, if it has acknowledged events that the tables lack. Tables of another
    /// cluster do not count.
    pub async fn rewind_group(&mut self, client: &Client) -> Result<(), ComparisonError> {
        let Some(group) = client.group(&self.group).await? else { return Ok(()) };
        // A sink commits before it acknowledges, so the group must be read before the tables.
        let Some(acknowledged) = client.partition_cursors(&group).await? else { return Ok(()) };
        let (owner, stored) = self.owner_and_cursors().await?;
        if client.cluster_id() != Some(owner) {
            return Ok(());
        }
        let lacking = PartitionRanges { after: stored.done_through, through: acknowledged };
        let is_for_tables = |event: &_, texts: &_| {
            receives(&group.settings, event) && self.shard.takes(event, texts)
        };
        if lacking.find(client, is_for_tables).await?.is_none() {
            return Ok(());
        }
        let after = stored.min_done_through().min(group.cursor).max(stored.began_after());
        if client.seek_group(&self.group, after).await?.is_done() {
            Ok(())
        } else {
            Err(ComparisonError::UnknownGroup { group: self.group.clone() })
        }
    }
}

/// Creates the tables of a sink that has started before the first event, and has stored none yet.
pub async fn create_tables(
    db: &mut dyn SinkDatabase,
    (shard, group): (Shard, &str),
    cluster: ClusterId,
    timeout: Duration,
) -> Result<(), SinkFailure> {
    let zeros = [0; PARTITIONS as usize];
    let start = CursorAdvance { new_group_of: Some(cluster), ..CursorAdvance::new(zeros, zeros) };
    let context = TransactionContext {
        shard,
        group,
        acknowledged: &zeros,
        recent_gaps: &[],
        found_through: u64::MAX,
    };
    db.connect(false).await?;
    failure::within(timeout, db.prepare()).await?;
    let started = run_transaction(db, context, TransactionJob::Advance(&start));
    failure::within(timeout, started).await.map(drop)
}
