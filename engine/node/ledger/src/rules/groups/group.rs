//! One consumer group: its partitions and members, its cursors, and its failed deliveries.
//!
//! Only acknowledgements and seeks move a cursor. With a *seek*, an operator sets all cursors of
//! the group. Each partition remembers only its earliest event whose delivery failed. When this
//! event is delivered again, the later events of the partition are delivered again too. A dead
//! letter does not block its partition: a later acknowledgement moves the cursor past it.
//!
//! Deliberately not here: the decision which requests are refused (`commands`), and the log.

use std::collections::BTreeMap;
use std::sync::Arc;

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::ProductId;
use sluice_protocol::consumer_response::GroupView;
use sluice_protocol::event::{EventRecord, partition_of};
use sluice_protocol::group::{GroupName, GroupSettings};

use super::acked_ranges::AckedRanges;
use super::binding::GroupBinding;
use super::dead_letters::{DeadLetterQueue, GroupDeadLetter};
use super::partitions::{
    GroupMember, GroupPartition, PARTITION_COUNT, assign_partitions, partitions_in, partitions_of,
};

/// The state of one consumer group. It belongs to the ledger, and only log entries change it. Net
/// threads read a shared copy to choose events for delivery.
#[derive(Clone, Debug)]
pub struct ConsumerGroup {
    id: u32,
    name: GroupName,
    pub(super) settings: GroupSettings,
    epoch: u64,
    pub(super) partitions: [GroupPartition; PARTITION_COUNT],
    /// In the order in which they joined.
    pub(super) members: Vec<GroupMember>,
    /// The failed delivery of each partition, if there is one.
    pub(super) failing: BTreeMap<u32, FailingDelivery>,
    /// The dead letters are in an [`Arc`], so that copies of the group share them. There can be
    /// many of them, and the group is copied often, because its cursors change often.
    pub(super) dead_letters: Arc<DeadLetterQueue>,
    failed_deliveries: u64,
    /// The lowest cursor of all partitions.
    min_cursor: u64,
    /// Only a pool has them. It has no members, and all its partitions have the same cursor.
    pub(super) acked: Option<AckedRanges>,
    pub(super) binding: GroupBinding,
    pub(super) accepts_replacements: bool,
}

/// The earliest event of a partition whose delivery failed and that is not acknowledged yet. Later
/// events of the partition are not delivered before it.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailingDelivery {
    /// The sequence of the event.
    pub sequence: u64,
    /// Number of failed deliveries of this event.
    pub attempts: u32,
    /// Ledger time of the next attempt, in milliseconds.
    pub retry_at_ms: u64,
}

/// A member of a group, as the list of members shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupMemberView {
    /// The member's id.
    pub id: u64,
    /// The epoch in which it joined.
    pub joined_epoch: u64,
    /// Mask of its partitions.
    pub partitions: u64,
    /// All events up to this sequence are acknowledged in these partitions.
    pub cursor: u64,
}

impl ConsumerGroup {
    /// Creates a group without members. It reads the events after `cursor`.
    pub fn new(id: u32, name: GroupName, settings: GroupSettings, cursor: u64) -> Self {
        let partitions = [GroupPartition { cursor, ..GroupPartition::default() }; PARTITION_COUNT];
        Self::with_partitions(id, name, settings, partitions, 0, 0)
    }

    /// Creates a group from its partitions, without members, failed deliveries or dead letters.
    pub(super) fn with_partitions(
        id: u32,
        name: GroupName,
        settings: GroupSettings,
        partitions: [GroupPartition; PARTITION_COUNT],
        epoch: u64,
        failed_deliveries: u64,
    ) -> Self {
        let mut group = Self {
            id,
            name,
            settings,
            epoch,
            partitions,
            members: Vec::new(),
            failing: BTreeMap::new(),
            dead_letters: Arc::default(),
            failed_deliveries,
            min_cursor: 0,
            acked: None,
            binding: GroupBinding::default(),
            accepts_replacements: false,
        };
        group.update_min_cursor();
        group
    }

    // Reading the state.

    /// The group's id. No other group ever gets the same id.
    pub fn id(&self) -> u32 {
        self.id
    }

    /// The group's name.
    pub fn name(&self) -> GroupName {
        self.name
    }

    /// The settings of the group: which events it reads, and how failed deliveries are retried.
    pub fn settings(&self) -> &GroupSettings {
        &self.settings
    }

    /// A counter that rises with each join, leave and seek. It shows which acknowledgements are
    /// outdated.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Number of failed deliveries since the group was created.
    pub fn failed_deliveries(&self) -> u64 {
        self.failed_deliveries
    }

    /// Mask of the member's partitions. 0 if it is not a member.
    pub fn partitions_of(&self, member: u64) -> u64 {
        partitions_of(&self.partitions, member)
    }

    /// Whether this id belongs to a member.
    pub fn has_member(&self, member: u64) -> bool {
        self.members.iter().any(|existing| existing.id == member)
    }

    /// The members, in the order in which they joined.
    pub fn members(&self) -> impl ExactSizeIterator<Item = GroupMemberView> {
        self.members.iter().map(|member| {
            let partitions = self.partitions_of(member.id);
            let cursor = self.min_cursor_of(partitions).unwrap_or(self.min_cursor);
            GroupMemberView { id: member.id, joined_epoch: member.joined_epoch, partitions, cursor }
        })
    }

    /// All events of this partition up to the returned sequence are acknowledged.
    ///
    /// # Panics
    ///
    /// If there is no such partition. [`ConsumerGroup::failing`] panics too.
    pub fn cursor(&self, partition: u32) -> u64 {
        self.partitions[partition as usize].cursor
    }

    /// All events up to this sequence are acknowledged in every partition.
    pub fn min_cursor(&self) -> u64 {
        self.min_cursor
    }

    /// All events up to this sequence are acknowledged in these partitions. `None` if the mask is
    /// empty.
    pub fn min_cursor_of(&self, partitions: u64) -> Option<u64> {
        partitions_in(partitions).map(|partition| self.cursor(partition)).min()
    }

    /// Whether any worker takes the next event, and acknowledges it alone.
    pub fn is_pool(&self) -> bool {
        self.acked.is_some()
    }

    /// What a pool has acknowledged after its cursor.
    pub fn acked_ranges(&self) -> Option<&AckedRanges> {
        self.acked.as_ref()
    }

    /// The last event that a pool is known to have delivered since its last seek, or 0.
    pub fn delivered_upto(&self) -> u64 {
        self.acked.as_ref().map_or(0, |acked| acked.delivered_upto)
    }

    /// Whether this sequence is in one of these ranges.
    #[inline]
    pub fn is_acked_alone(&self, sequence: u64) -> bool {
        self.acked.as_ref().is_some_and(|it| sequence > 0 && it.end_after(sequence - 1) >= sequence)
    }

    /// The sequence before the first unacknowledged one that is greater than `after`.
    pub fn acked_after(&self, after: u64) -> u64 {
        self.acked.as_ref().map_or(after, |acked| acked.end_after(after)).max(self.min_cursor)
    }

    /// Whether the event must still be delivered to the group in the order of the stream. Redriven
    /// dead letters are delivered separately.
    #[inline]
    pub fn needs_event(&self, event: &EventRecord) -> bool {
        event.sequence() > self.cursor(partition_of(event.product()))
            && self.wants(event)
            && !self.skips_as_dead_letter(event.sequence())
            && !self.is_acked_alone(event.sequence())
    }

    /// Whether the group's settings select this event.
    pub fn wants(&self, event: &EventRecord) -> bool {
        self.settings.selects(event)
    }

    pub(super) fn wants_product(&self, product: ProductId) -> bool {
        self.settings.selects_product(product)
    }

    /// Whether the event is a dead letter, or a removed one that the group still remembers. The
    /// normal delivery skips such an event. The group receives a dead letter again only after a
    /// redrive, and a removed one only after a seek.
    pub fn skips_as_dead_letter(&self, sequence: u64) -> bool {
        self.dead_letters.skips_as_dead_letter(sequence)
    }

    /// The first failed delivery of the partition, if there is one.
    pub fn failing(&self, partition: u32) -> Option<FailingDelivery> {
        assert!((partition as usize) < PARTITION_COUNT, "partition {partition} does not exist");
        self.failing.get(&partition).copied()
    }

    /// The dead letter with this sequence.
    pub fn dead_letter(&self, sequence: u64) -> Option<&GroupDeadLetter> {
        self.dead_letters.get(sequence)
    }

    /// The dead letters from this sequence on, in ascending order.
    pub fn dead_letters_from(&self, sequence: u64) -> impl Iterator<Item = &GroupDeadLetter> {
        self.dead_letters.starting_at(sequence)
    }

    /// Redriven dead letters of some partitions, in the order of their redrives. Only redrives with
    /// a number greater than `after` are returned.
    pub fn redriven_after(
        &self,
        after: u64,
        partitions: u64,
    ) -> impl Iterator<Item = &GroupDeadLetter> {
        let is_wanted = move |dead_letter: &&GroupDeadLetter| {
            partitions >> partition_of(dead_letter.event.product()) & 1 == 1
        };
        self.dead_letters.redriven_after(after).filter(is_wanted)
    }

    /// A summary of the group. The ledger does not store events, so `oldest_unacked_ms` and
    /// `ack_rate_milli` are 0. The caller can fill them in.
    pub fn view(&self) -> GroupView {
        GroupView {
            id: self.id,
            name: self.name,
            settings: self.settings,
            cursor: self.min_cursor,
            epoch: self.epoch,
            members: self.members.len() as u32,
            dead_letters: self.dead_letters.len() as u32,
            failed_deliveries: self.failed_deliveries,
            oldest_unacked_ms: 0,
            ack_rate_milli: 0,
        }
    }

    /// Whether new reservations of this product must wait, because the group lags too much.
    /// `lag` is the result of [`super::ConsumerGroups::lag`].
    pub(super) fn exceeds_lag_limit(&self, product: ProductId, lag: u64) -> bool {
        let lag_max = self.settings.admission_lag_max;
        lag_max != 0 && lag >= lag_max && self.wants_product(product)
    }

    /// Bit mask of the partitions that the member has had without interruption since this epoch.
    /// Its acknowledgements count only for these.
    pub(super) fn partitions_owned_since(&self, member: u64, epoch: u64) -> u64 {
        let was_received_later =
            |partition: &u32| self.partitions[*partition as usize].owned_since > epoch;
        let owned = self.partitions_of(member);
        partitions_in(owned)
            .filter(was_received_later)
            .fold(owned, |mask, partition| mask & !(1 << partition))
    }

    /// Whether an acknowledgement up to this sequence moves the cursor of any of these partitions.
    pub(super) fn would_advance(&self, partitions: u64, upto: u64) -> bool {
        partitions_in(partitions).any(|partition| self.cursor(partition) < upto)
    }

    /// Number of failed deliveries of this event.
    pub(super) fn attempts(&self, partition: u32, sequence: u64) -> u32 {
        self.failing(partition)
            .filter(|failing| failing.sequence == sequence)
            .map_or(0, |failing| failing.attempts)
    }

    // Changing the state.

    /// Adds a member, and assigns partitions to it.
    pub(super) fn add_member(&mut self, member: u64) {
        self.epoch += 1;
        self.members.push(GroupMember { id: member, joined_epoch: self.epoch });
        assign_partitions(&mut self.partitions, &self.members, self.epoch);
    }

    /// Removes a member, and assigns its partitions to the others.
    pub(super) fn remove_member(&mut self, member: u64) {
        self.epoch += 1;
        self.members.retain(|existing| existing.id != member);
        assign_partitions(&mut self.partitions, &self.members, self.epoch);
    }

    /// Sets the cursors of all partitions. Events that were delivered before can no longer be
    /// acknowledged.
    pub(super) fn seek(&mut self, after: u64) {
        self.epoch += 1;
        for partition in &mut self.partitions {
            partition.cursor = after;
            partition.owned_since = self.epoch;
        }
        self.failing.clear();
        self.acked = self.is_pool().then(AckedRanges::default);
        Arc::make_mut(&mut self.dead_letters).forget_removed(u64::MAX);
        self.update_min_cursor();
    }

    /// Acknowledges a range of a pool that ends after the cursor. `None` if there is no space.
    pub(super) fn ack_range(&mut self, range: (u64, u64)) -> Option<()> {
        let cursor = self.acked.as_mut()?.insert(self.min_cursor, range)?;
        self.partitions.iter_mut().for_each(|partition| partition.cursor = cursor);
        self.min_cursor = cursor;
        Some(())
    }

    /// Moves the cursors of some partitions forward.
    pub(super) fn advance_cursors(&mut self, partitions: u64, upto: u64) {
        for number in partitions_in(partitions) {
            let partition = &mut self.partitions[number as usize];
            partition.cursor = partition.cursor.max(upto);
            if self.failing.get(&number).is_some_and(|failing| failing.sequence <= upto) {
                self.failing.remove(&number);
            }
        }
        self.update_min_cursor();
        if self.dead_letters.has_removed_upto(self.min_cursor) {
            Arc::make_mut(&mut self.dead_letters).forget_removed(self.min_cursor);
        }
    }

    /// Counts a failed delivery, and schedules the next attempt. If an earlier event of the
    /// partition has failed too, that one is retried first, and this failure is only counted.
    pub(super) fn record_failure(&mut self, partition: u32, failing: FailingDelivery) {
        self.failed_deliveries += 1;
        if self.failing(partition).is_none_or(|first| first.sequence >= failing.sequence) {
            self.failing.insert(partition, failing);
        }
    }

    /// Counts a failed delivery, and turns its event into a dead letter.
    pub(super) fn park(&mut self, dead_letter: GroupDeadLetter) {
        self.failed_deliveries += 1;
        let sequence = dead_letter.event.sequence();
        // Search all partitions, and not only that of this event. A faulty consumer may have
        // reported the same sequence with another product before, and so for another partition.
        self.failing.retain(|_, failing| failing.sequence != sequence);
        Arc::make_mut(&mut self.dead_letters).park(dead_letter);
    }

    /// Schedules a dead letter for another delivery.
    pub(super) fn redrive(&mut self, sequence: u64) {
        Arc::make_mut(&mut self.dead_letters).redrive(sequence);
    }

    /// Removes an existing dead letter.
    pub(super) fn drop_dead_letter(&mut self, sequence: u64) {
        let dead_letter = self.dead_letter(sequence).expect("the dead letter was found before");
        let cursor = self.cursor(partition_of(dead_letter.event.product()));
        Arc::make_mut(&mut self.dead_letters).remove(sequence, cursor);
    }

    fn update_min_cursor(&mut self) {
        self.min_cursor =
            self.partitions.iter().map(|partition| partition.cursor).min().unwrap_or(0);
    }
}
