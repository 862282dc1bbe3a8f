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

/// So few that only the retention keeps the events. It also tells a later leader which groups were
/// limited here, so it is no number that an operator would choose.
const ABANDONED_BACKLOG: u64 = 13;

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
    cursors: CursorMoves,
}

/// For the id of each group, its cursor, and when this node last saw it move. An old backlog alone
/// does not show that a group is abandoned: its consumer may be catching up.
#[derive(Default)]
struct CursorMoves(HashMap<u32, (u64, Option<Instant>)>);

impl CursorMoves {
    fn observe(&mut self, cursors: impl IntoIterator<Item = (u32, u64)>, now: Instant) {
        let earlier = std::mem::take(&mut self.0);
        for (group, cursor) in cursors {
            let moved = match earlier.get(&group) {
                Some(&(last, moved)) if last == cursor => moved,
                Some(_) => Some(now),
                None => None,
            };
            self.0.insert(group, (cursor, moved));
        }
    }

    fn has_moved_within(&self, group: u32, period: Duration, now: Instant) -> bool {
        let moved = self.0.get(&group).and_then(|(_, moved)| *moved);
        moved.is_some_and(|moved| now.duration_since(moved) < period)
    }
}

impl AbandonedGroups {
    pub(super) fn of(config: &Config) -> Option<Self> {
        (!config.stream.abandoned_after.is_zero()).then(|| Self {
            abandoned_after: config.stream.abandoned_after,
            retention_bytes: config.stream.retention_bytes,
            silent_since: HashMap::new(),
            cursors: CursorMoves::default(),
        })
    }

    pub(super) async fn check(
        &mut self,
        shared: &NodeShared,
        adapter: &AdapterHandle,
    ) -> Result<(), Error> {
        let now = Instant::now();
        let groups = shared.published.stream.groups();
        self.cursors.observe(groups.iter().map(|group| (group.id(), group.min_cursor())), now);
        let earlier = std::mem::take(&mut self.silent_since);
        let is_short = self.is_space_short(&shared.metrics);
        if shared.published.gate().is_none() || !(is_short || has_abandoned_group(shared)) {
            return Ok(());
        }
        let client = adapter.client();
        let now_ms = shared.published.ledger_clock_ms(shared.clock.now());
        for group in client.groups().await? {
            let backlog_max = group.settings.backlog_max;
            if self.is_read(client, &group).await? {
                if backlog_max == ABANDONED_BACKLOG && set_backlog(client, &group, 0).await? {
                    tracing::info!(target: AUDIT_TARGET, group = %group.name, "a group is read again");
                }
                continue;
            }
            let since = earlier.get(&group.id).copied().unwrap_or(now);
            self.silent_since.insert(group.id, since);
            if is_short
                && backlog_max == 0
                && since.elapsed() >= self.silence()
                && !self.cursors.has_moved_within(group.id, self.abandoned_after, now)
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

    async fn is_read(&self, client: &Client, group: &Group) -> Result<bool, Error> {
        if !group.is_pool {
            return Ok(group.members > 0);
        }
        let info = client.pool(group.name.as_str())?.info().await;
        let workers = info.map_err(|_| Error::Unanswered)?.workers;
        let idle_max = self.abandoned_after.max(SILENCE_MIN);
        Ok(workers.iter().any(|worker| Duration::from_millis(worker.idle_ms) < idle_max))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_that_catches_up_counts_as_read_for_the_whole_period() {
        let start = Instant::now();
        let day = Duration::from_hours(24);
        let mut cursors = CursorMoves::default();
        cursors.observe([(1, 10), (2, 10)], start);
        cursors.observe([(1, 10), (2, 11)], start + day);
        cursors.observe([(1, 10), (2, 11)], start + 2 * day);
        assert!(!cursors.has_moved_within(1, 7 * day, start + 2 * day));
        assert!(cursors.has_moved_within(2, 7 * day, start + 7 * day));
        assert!(!cursors.has_moved_within(2, 7 * day, start + 8 * day));
    }
}
