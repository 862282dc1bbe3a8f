//! Consumer groups: their members, how far each group has read the events, and which deliveries
//! failed.
//!
//! Only log entries change this state, so an acknowledged cursor survives a change of leader. If
//! two members claim the same partition, the epoch shows which of them owns it. Each group is
//! stored in an [`Arc`]. Images and net threads can share a group, which costs one pointer. If a
//! shared group must change, the ledger copies it first.
//!
//! The modules, in the order of reading:
//!
//! - `commands`: executes the commands for groups
//! - `group`: one group
//! - `settings_rules`: checks the settings of a group, and computes retry delays
//! - `partitions`: assigns partitions to members
//! - `acked_ranges`: the single acknowledgements of a pool
//! - `binding`: the destination of a group
//! - `consent`: whether a group understands exchanges and transfers
//! - `offer_readers`: the groups for which the offers of a list wait
//! - `dead_letters`: dead letters
//! - `image_section`: encodes groups for images, and decodes them
//!
//! Deliberately not here: events. The ledger only counts them. Net threads deliver them, and ask
//! the group which ones it needs.

mod acked_ranges;
mod binding;
mod commands;
mod consent;
mod dead_letters;
mod group;
mod image_section;
mod offer_readers;
mod partitions;
mod settings_rules;

use std::sync::Arc;

use sluice_protocol::ProductId;
use sluice_protocol::event::partition_of;
use sluice_protocol::group::GroupName;
use sluice_protocol::limits::GROUPS_MAX;

use crate::borrower::borrower;
use crate::rules::holds::Holds;
use crate::views::book::OrderBook;

pub(crate) use self::image_section::ArchivedGroupSection;
pub use acked_ranges::AckedRanges;
pub use dead_letters::GroupDeadLetter;
pub use group::{ConsumerGroup, FailingDelivery, GroupMemberView};

/// Maximum number of dead letters in a group, including the removed ones that it still remembers.
/// While a group has this many, no further event becomes a dead letter. A failing event is then
/// retried even after its last attempt.
pub const DEAD_LETTERS_MAX: usize = 10_000;

/// Before format 7, each group had this many attempts by default.
const OLD_ATTEMPTS_MAX: u32 = 5;
/// Before format 7, a leader could give this backlog to a group that nobody had read for a week.
const OLD_ABANDONED_BACKLOG: u64 = 13;

/// All groups, in the order of their ids.
#[derive(Clone, Debug, Default)]
pub struct ConsumerGroups {
    rows: Vec<Arc<ConsumerGroup>>,
    /// The last assigned id. No id is assigned twice.
    last_id: u32,
    version: u64,
    /// Whether any group has a lag limit (`admission_lag_max`). If none has, a reservation need not
    /// check the groups.
    has_lag_limit: bool,
    /// A copy of the ledger's list, for the net threads.
    skipped: Vec<(u64, u64)>,
}

impl ConsumerGroups {
    /// The group with this id.
    pub fn get(&self, id: u32) -> Option<&Arc<ConsumerGroup>> {
        self.index_of(id).map(|index| &self.rows[index])
    }

    /// The group with this name.
    pub fn by_name(&self, name: GroupName) -> Option<&Arc<ConsumerGroup>> {
        self.iter().find(|group| group.name() == name)
    }

    /// All groups, in the order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<ConsumerGroup>> {
        self.rows.iter()
    }

    /// Removes the limits that no operator has chosen, so that each group keeps all its events.
    pub(crate) fn lift_old_defaults(&mut self) {
        for id in self.iter().map(|group| group.id()).collect::<Vec<_>>() {
            let settings = &mut self.get_mut(id).settings;
            if settings.attempts_max == OLD_ATTEMPTS_MAX {
                settings.attempts_max = 0;
            }
            if settings.backlog_max == OLD_ABANDONED_BACKLOG {
                settings.backlog_max = 0;
            }
        }
    }

    /// The id of the newest group that has ever existed.
    pub(crate) fn last_id(&self) -> u32 {
        self.last_id
    }

    /// Number of groups.
    pub(crate) fn len(&self) -> u32 {
        self.rows.len() as u32
    }

    /// A counter that rises with each change of any group. It is not part of the replicated state,
    /// and starts at 0 again after an image is loaded.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Whether new reservations of this product must wait, because a group lags too much.
    /// `sequence` is the sequence of the last event in the stream.
    #[inline]
    pub(super) fn any_exceeds_lag_limit(&self, product: ProductId, sequence: u64) -> bool {
        self.has_lag_limit && self.any_lags(product, sequence)
    }

    #[inline(never)]
    fn any_lags(&self, product: ProductId, last: u64) -> bool {
        self.iter().any(|it| it.exceeds_lag_limit(product, self.lag(it, last)))
    }

    /// The events after the lowest cursor of a group, except those that a pool has acknowledged.
    pub fn lag(&self, group: &ConsumerGroup, last: u64) -> u64 {
        self.events_between(group.min_cursor(), last).saturating_sub(self.acked_after_cursor(group))
    }

    /// The number of events after its cursor that a pool has acknowledged. 0 for other groups.
    pub fn acked_after_cursor(&self, group: &ConsumerGroup) -> u64 {
        let Some(acked) = &group.acked else { return 0 };
        let passed = self.skipped.iter().filter(|(from, to)| acked.end_after(from - 1) >= *to);
        acked.sequences() - passed.map(|(from, to)| to + 1 - from).sum::<u64>()
    }

    /// The first and the last sequence that each restore has skipped, in ascending order.
    pub fn skipped(&self) -> &[(u64, u64)] {
        &self.skipped
    }

    /// The number of events after `after`, up to and including `last`.
    pub fn events_between(&self, after: u64, last: u64) -> u64 {
        let within = |(from, to): &(u64, u64)| last.min(*to).saturating_sub(after.max(from - 1));
        last.saturating_sub(after) - self.skipped.iter().map(within).sum::<u64>()
    }

    /// The sequence after which there are this many events, up to and including `last`.
    fn before_last(&self, events: u64, last: u64) -> u64 {
        let gaps = self.skipped.iter().rev().filter(|(_, to)| *to <= last);
        gaps.fold(last.saturating_sub(events), |after, (from, to)| {
            if after < *to { after.saturating_sub(to + 1 - from) } else { after }
        })
    }

    pub(crate) fn set_skipped(&mut self, skipped: &[(u64, u64)]) {
        self.skipped = skipped.to_vec();
    }

    pub(crate) fn remove_all_members(&mut self) {
        self.version += 1;
        for group in self.rows.iter_mut().map(Arc::make_mut) {
            while let Some(member) = group.members.last() {
                group.remove_member(member.id);
            }
        }
    }

    /// The sequence up to which no group needs the events. `last` is the sequence of the last event
    /// in the stream.
    pub fn last_unneeded(&self, last: u64) -> u64 {
        let last_processed = self.iter().map(|group| match group.settings().backlog_max {
            0 => group.min_cursor(),
            backlog_max => group.min_cursor().max(self.before_last(backlog_max, last)),
        });
        last_processed.min().unwrap_or(last)
    }

    /// The id of the first group that selects the product, and has not acknowledged the product's
    /// event with this sequence.
    pub(super) fn first_without_ack(&self, product: ProductId, sequence: u64) -> Option<u32> {
        let mut groups = self.iter().filter(|group| group.wants_product(product));
        groups.find(|group| group.cursor(partition_of(product)) < sequence).map(|group| group.id())
    }

    fn index_of(&self, id: u32) -> Option<usize> {
        self.rows.binary_search_by_key(&id, |group| group.id()).ok()
    }

    /// Returns an existing group, so that the caller can change it.
    fn get_mut(&mut self, id: u32) -> &mut ConsumerGroup {
        self.version += 1;
        let index = self.index_of(id).expect("the group was found before");
        Arc::make_mut(&mut self.rows[index])
    }

    /// The id for a new group. `None` if there are too many groups.
    fn next_id(&self) -> Option<u32> {
        if self.rows.len() >= GROUPS_MAX {
            return None;
        }
        self.last_id.checked_add(1)
    }

    /// Adds a group, whose id comes from [`ConsumerGroups::next_id`].
    fn insert(&mut self, group: ConsumerGroup) {
        self.version += 1;
        self.last_id = group.id();
        self.rows.push(Arc::new(group));
        self.update_has_lag_limit();
    }

    fn remove(&mut self, id: u32) {
        self.version += 1;
        self.rows.retain(|group| group.id() != id);
        self.update_has_lag_limit();
    }

    /// Call it after the settings of any group have changed, or a group was added or removed.
    fn update_has_lag_limit(&mut self) {
        self.has_lag_limit = self.rows.iter().any(|group| group.settings().admission_lag_max != 0);
    }
}

borrower! {
    /// Executes the commands of consumer groups. A dead letter can cancel its hold.
    Consumers<'e> as consumers changes [log, stock, orders, deadlines, sales, drops, limits, groups]
        reads [lists] calls [OrderBook, Holds]
}
