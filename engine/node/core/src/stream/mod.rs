//! The event stream: the changes of the ledger, for consumers.
//!
//! All replicas apply the same entries, so all of them produce the same events. The newest events
//! are in memory, in blocks of consecutive events. The core does no I/O. So its caller (the server
//! or the simulator) writes all events to the event files, and reads older events from there.
//!
//! - `event_block`: consecutive events, for example of entries that were applied together
//! - `recent_events`: the newest blocks; the replica thread writes them, and net threads read them
//! - `event_counts`: the number of events of each kind
//! - `queue_position`: how many events a group must process before a given one, and how fast it
//!   processes them
//! - `fetch`: selects the events for a member of a group
//! - `forgotten`: removes the texts of forgotten customers from them
//! - `member_heartbeats`: when members last sent a request
//! - `pools`, `pool_deliveries`: which worker of a pool has which event
//!
//! The caller must apply [`crate::replica::ReplicaActions::event_log_steps`] to the event files, in
//! their order. It calls [`RecentEvents::set_stored_upto`] to report the last event that can be
//! read from the files, and [`RecentEvents::set_first_stored`] to report the first one.
//!
//! Deliberately not here: cursors, which belong to the ledger.

mod event_block;
mod event_counts;
mod fetch;
mod forgotten;
mod member_heartbeats;
mod pool_deliveries;
mod pools;
mod queue_position;
mod recent_events;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use arc_swap::ArcSwap;
use sluice_protocol::consumer_response::{GroupRecord, GroupView};
use sluice_protocol::event::EventRecord;

pub use self::event_block::EventBlock;
pub(crate) use self::fetch::{EventFetch, FetchProgress, SelectedEvents};
use self::forgotten::ForgottenUsers;
pub use self::forgotten::visible_texts;
pub(crate) use self::member_heartbeats::MemberHeartbeats;
pub(crate) use self::pool_deliveries::{PoolDeliveries, PoolShortage, WorkerName};
use self::pools::LeaderPools;
use self::queue_position::AckRates;
pub(crate) use self::queue_position::QueuePositions;
pub use self::recent_events::{RecentEvents, StreamRange};
use crate::hash_key::HashKey;
use crate::ledger::groups::ConsumerGroups;

/// A change of the event files. The caller must apply these in order.
#[derive(Clone, Debug)]
pub enum EventLogStep {
    /// Append these events. Their sequences follow the last event in the files.
    Append(Arc<EventBlock>),
    /// Start again at this sequence, because a snapshot has replaced the state. This node does not
    /// know the events before it.
    Reset(u64),
}

/// The events and consumer groups that net threads can see. It is part of
/// [`PublishedState`](crate::published::PublishedState).
#[derive(Debug)]
pub struct EventStream {
    /// The newest events.
    pub recent: RecentEvents,
    groups: ArcSwap<ConsumerGroups>,
    pub(crate) member_heartbeats: MemberHeartbeats,
    pub(crate) ack_rates: AckRates,
    pub(crate) forgotten: ForgottenUsers,
    pools: LeaderPools,
}

impl EventStream {
    /// Creates a stream without events or groups.
    pub(crate) fn new(recent: RecentEvents, hash_key: HashKey) -> Self {
        Self {
            recent,
            groups: ArcSwap::from_pointee(ConsumerGroups::default()),
            member_heartbeats: MemberHeartbeats::new(hash_key),
            ack_rates: AckRates::default(),
            forgotten: ForgottenUsers::new(hash_key),
            pools: LeaderPools::default(),
        }
    }

    /// The consumer groups at the applied index.
    pub fn groups(&self) -> Arc<ConsumerGroups> {
        self.groups.load_full()
    }

    /// The first sequence that any consumer group still needs. Retention may delete all events
    /// before it. If a group has set `backlog_max`, it needs at most the newest `backlog_max`
    /// events, even if it has not acknowledged older ones.
    pub fn first_needed(&self) -> u64 {
        let last = self.recent.last();
        self.groups.load().last_unneeded(last) + 1
    }

    /// The number of events by which the group with this id lags.
    pub fn lag_of(&self, id: u32) -> u64 {
        let groups = self.groups();
        groups.get(id).map_or(0, |group| groups.lag(group, self.recent.last()))
    }

    /// Appends the next events, and removes old ones that all groups have acknowledged from memory.
    /// Only the replica thread calls it.
    pub(crate) fn push(&self, block: Arc<EventBlock>) {
        self.recent.push(block);
        let acked_upto = self.groups.load().iter().map(|group| group.min_cursor()).min();
        self.recent.release(acked_upto.unwrap_or(u64::MAX));
    }

    /// Publishes the groups of a ledger that has replaced another one. Unlike [`Self::set_groups`],
    /// it does not compare the version counters, because different groups of two ledgers can have
    /// the same version. Only the replica thread calls it.
    pub(crate) fn replace_groups(&self, groups: &ConsumerGroups) {
        self.groups.store(Arc::new(groups.clone()));
    }

    /// Publishes the groups if they have changed. Only the replica thread calls it.
    pub(crate) fn set_groups(&self, groups: &ConsumerGroups) {
        if self.groups.load().version() != groups.version() {
            self.groups.store(Arc::new(groups.clone()));
        }
    }

    /// Returns the state of all groups. Only the leader knows their acknowledgement rates.
    pub fn group_views(&self) -> Vec<GroupView> {
        self.groups().iter().map(|group| self.view_with_progress_stats(group.view())).collect()
    }

    /// Completes the record of a group with two values that the ledger does not contain. The time
    /// of the oldest unacknowledged event is known if this event is in memory. The rate at which
    /// the group acknowledges events is known only on the leader.
    pub(crate) fn with_leader_stats(&self, record: GroupRecord) -> GroupRecord {
        self.view_with_progress_stats(record.into()).into()
    }

    /// Adds the same two values as [`Self::with_leader_stats`], but to a view. Any node can call
    /// it. A value that this node does not know is 0.
    fn view_with_progress_stats(&self, view: GroupView) -> GroupView {
        let oldest_blocks = self.recent.blocks_from(view.cursor + 1, 1).unwrap_or_default();
        let oldest_ms = oldest_blocks
            .first()
            .and_then(|block| block.events_from(view.cursor + 1).first())
            .map_or(0, EventRecord::time_ms);
        GroupView {
            oldest_unacked_ms: oldest_ms,
            ack_rate_milli: self.ack_rates.rate_milli(view.id),
            ..view
        }
    }
}
