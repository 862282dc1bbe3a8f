//! Keeps a consumer group that nobody reads from stopping the sale.
//!
//! Such a group keeps its events on the disk, and their sold orders in the ledger. When either gets
//! short, the leader limits the backlog of the group. It neither moves nor removes the group, so a
//! consumer that returns gets a gap for exactly the deleted events. Then the limit is lifted.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use sluice_access::AUDIT_TARGET;
use sluice_adapter::AdapterHandle;
use sluice_client::{Client, Error, Group, GroupSettingsChange, Start};

use crate::config::Config;
use crate::metrics::Metrics;
use crate::shared::NodeShared;

/// With this limit, only the retention keeps the events. It also tells a later leader which groups
/// were limited here.
const ABANDONED_BACKLOG: u64 = 1;

/// How long a leader must have seen no reader. A consumer that catches up may just be restarting.
const SILENCE_MIN: Duration = Duration::from_mins(1);

/// From this share of the ledger or of the memory on, a node also warns.
const SHORT_RATIO: f64 = 0.8;

/// Call [`Self::check`] at intervals.
pub(super) struct AbandonedGroups {
    abandoned_after: Duration,
    retention_bytes: u64,
    /// For the id of each group, since when all checks have found no reader.
    silent_since: HashMap<u32, Instant>,
}

impl AbandonedGroups {
    pub(super) fn of(config: &Config) -> Option<Self> {
        (!config.stream.abandoned_after.is_zero()).then(|| Self {
            abandoned_after: config.stream.abandoned_after,
            retention_bytes: config.stream.retention_bytes,
            silent_since: HashMap::new(),
        })
    }

    pub(super) async fn check(
        &mut self,
        shared: &NodeShared,
        adapter: &AdapterHandle,
    ) -> Result<(), Error> {
        let earlier = std::mem::take(&mut self.silent_since);
        let is_short = self.is_space_short(&shared.metrics);
        if shared.published.gate().is_none() || !(is_short || has_abandoned_group(shared)) {
            return Ok(());
        }
        let client = adapter.client();
        let now_ms = shared.published.ledger_clock_ms(shared.clock.now());
        for group in client.groups().await? {
            let backlog_max = group.settings.backlog_max;
            if Self::is_read(client, &group).await? {
                if backlog_max == ABANDONED_BACKLOG && set_backlog(client, &group, 0).await? {
                    tracing::info!(target: AUDIT_TARGET, group = %group.name, "a group is read again");
                }
                continue;
            }
            let since = earlier.get(&group.id).copied().unwrap_or_else(Instant::now);
            self.silent_since.insert(group.id, since);
            if is_short
                && backlog_max == 0
                && since.elapsed() >= self.silence()
                && age_of_backlog(client, &group, now_ms).await? >= self.abandoned_after
                && set_backlog(client, &group, ABANDONED_BACKLOG).await?
            {
                tracing::warn!(
                    target: AUDIT_TARGET,
                    group = %group.name,
                    "space is short, and nobody has read this group within stream.abandoned_after, \
                     so its old events are no longer kept. Start its consumer, or remove the group"
                );
            }
        }
        Ok(())
    }

    fn silence(&self) -> Duration {
        self.abandoned_after.min(SILENCE_MIN)
    }

    fn is_space_short(&self, metrics: &Metrics) -> bool {
        metrics.event_disk_bytes.get() > self.retention_bytes.min(metrics.disk_free_bytes.get())
            || metrics.stopped_by_disks.get() > 0
            || metrics.ledger_fill_ratio.get() >= SHORT_RATIO
            || metrics.memory_fill_ratio.get() >= SHORT_RATIO
    }

    async fn is_read(client: &Client, group: &Group) -> Result<bool, Error> {
        if !group.is_pool {
            return Ok(group.members > 0);
        }
        let info = client.pool(group.name.as_str())?.info().await;
        let workers = info.map_err(|_| Error::Unanswered)?.workers;
        Ok(workers.iter().any(|worker| Duration::from_millis(worker.idle_ms) < SILENCE_MIN))
    }
}

fn has_abandoned_group(shared: &NodeShared) -> bool {
    shared.published.stream.groups().iter().any(|it| it.settings().backlog_max == ABANDONED_BACKLOG)
}

/// The age of the first stored event after the cursor, which a change of the leader does not reset.
async fn age_of_backlog(client: &Client, group: &Group, now_ms: u64) -> Result<Duration, Error> {
    let mut tail = client.tail(Start::After(group.cursor)).await?.batch_max(1);
    loop {
        let read = tail.next_true_events(Duration::ZERO).await?;
        if let Some(event) = read.events.first() {
            return Ok(Duration::from_millis(now_ms.saturating_sub(event.time_ms)));
        }
        if read.gap.is_none() {
            return Ok(Duration::ZERO);
        }
    }
}

async fn set_backlog(client: &Client, group: &Group, events: u64) -> Result<bool, Error> {
    let change = GroupSettingsChange { backlog_max: Some(events), ..Default::default() };
    Ok(client.change_group(group.name.as_str(), &change).await?.is_done())
}
