//! A simple model of consumer groups. It stores the partitions of a group in a list, and searches
//! the whole list whenever it needs a partition.
//!
//! Deliberately not here: the commands (`group_commands`), and the check of deliveries
//! (`checkers::groups`).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use sluice_ledger::groups as real;
use sluice_protocol::binding::DestinationRecord;
use sluice_protocol::event::{Event, EventKind, PARTITIONS, partition_of};
use sluice_protocol::group::{GroupName, GroupSettings};
use sluice_protocol::{ProductId, Texts};

use super::restore_state::EventStream;

/// One partition of a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ModelPartition {
    /// All events up to this sequence are acknowledged.
    pub cursor: u64,
    /// The owner. 0 if the partition is not assigned.
    pub member: u64,
    /// The epoch at which the owner received the partition.
    pub owned_since_epoch: u64,
}

/// A dead letter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ModelDeadLetter {
    /// The event.
    pub event: Event,
    /// The texts of the event.
    pub texts: Texts,
    /// The number of failed deliveries.
    pub attempts: u32,
    /// The ledger time at which it last became a dead letter.
    pub parked_ms: u64,
    /// The cause that the consumer reported.
    pub cause: u32,
    /// The number of its last redrive. 0 while it is parked.
    pub redrive: u64,
}

/// What only a pool has. All its partitions have the same cursor.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ModelPool {
    /// The acknowledged sequences after the cursor, as ascending ranges that do not touch. Each is
    /// the sequence before it, and its last one.
    pub(super) acked: Vec<(u64, u64)>,
    /// The last event that is known to be delivered.
    pub(super) delivered_upto: u64,
}

/// One consumer group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ModelGroup {
    /// The group id.
    pub id: u32,
    /// The name.
    pub name: GroupName,
    /// The group's settings.
    pub settings: GroupSettings,
    /// The epoch. It increases whenever partitions are reassigned, and with each seek.
    pub epoch: u64,
    /// All partitions of the group.
    pub partitions: Vec<ModelPartition>,
    /// The id of each member and the epoch at which it joined, in the order of joining.
    pub members: Vec<(u64, u64)>,
    /// The first failing event of each partition: sequence, failed deliveries, and time of the next
    /// attempt.
    pub failing: BTreeMap<u32, (u64, u32, u64)>,
    /// The dead letters by sequence.
    pub dead_letters: BTreeMap<u64, ModelDeadLetter>,
    /// The sequences of dead letters that were removed before the cursor of their partition had
    /// passed them. They are kept until all cursors have passed them, so that their events are not
    /// delivered again.
    pub removed_dead_letters: BTreeSet<u64>,
    /// The number of the last redrive.
    pub redrives: u64,
    /// The total number of failed deliveries.
    pub failed_deliveries: u64,
    /// The sequence after which the group started. The real group does not store it.
    pub start: u64,
    /// The sequences of all events that have ever been dead letters. The real group does not store
    /// them either.
    pub all_dead_letters: BTreeSet<u64>,
    pub(super) pool: Option<ModelPool>,
    pub(super) destination: DestinationRecord,
    /// How often the destination has changed.
    pub(super) binding_version: u64,
    pub(super) accepts_replacements: bool,
}

impl ModelGroup {
    pub(super) fn new(id: u32, name: GroupName, settings: GroupSettings, cursor: u64) -> Self {
        Self {
            id,
            name,
            settings,
            epoch: 0,
            partitions: vec![
                ModelPartition { cursor, ..ModelPartition::default() };
                PARTITIONS as usize
            ],
            members: Vec::new(),
            failing: BTreeMap::new(),
            dead_letters: BTreeMap::new(),
            removed_dead_letters: BTreeSet::new(),
            redrives: 0,
            failed_deliveries: 0,
            start: cursor,
            all_dead_letters: BTreeSet::new(),
            pool: None,
            destination: DestinationRecord::default(),
            binding_version: 0,
            accepts_replacements: false,
        }
    }

    /// The lowest cursor of all partitions.
    pub fn cursor(&self) -> u64 {
        self.partitions.iter().map(|partition| partition.cursor).min().unwrap_or(0)
    }

    /// The partitions of a member as a bit mask.
    pub fn partitions_of(&self, member: u64) -> u64 {
        let owned = (0..PARTITIONS).filter(|partition| {
            member != 0 && self.partitions[*partition as usize].member == member
        });
        owned.fold(0, |mask, partition| mask | 1 << partition)
    }

    /// Whether this member belongs to the group.
    pub fn has_member(&self, member: u64) -> bool {
        self.members.iter().any(|(id, _)| *id == member)
    }

    /// Whether a member may acknowledge events of this partition with this epoch.
    pub(super) fn is_current(&self, member: u64, epoch: u64, partition: u32) -> bool {
        let partition = self.partitions[partition as usize];
        member != 0 && partition.member == member && partition.owned_since_epoch <= epoch
    }

    /// Whether the group selects events of this product.
    pub(super) fn wants_product(&self, product: ProductId) -> bool {
        let mut selected =
            self.settings.products.iter().filter(|selected| selected.0 != 0).peekable();
        selected.peek().is_none() || selected.any(|selected| *selected == product)
    }

    /// Whether the group lags so much that the buyers of this product must wait.
    pub(super) fn delays_buyers(&self, product: u64, stream: EventStream<'_>) -> bool {
        let lag_max = self.settings.admission_lag_max;
        lag_max > 0 && self.lag(stream) >= lag_max && self.wants_product(product.into())
    }

    /// The number of events after the lowest cursor, without those that a pool has acknowledged.
    fn lag(&self, stream: EventStream<'_>) -> u64 {
        let acked = self.acked_ranges().iter().map(|(after, last)| stream.count(*after, *last));
        stream.count(self.cursor(), stream.last) - acked.sum::<u64>()
    }

    /// Whether any worker takes the next event, and acknowledges it alone.
    pub fn is_pool(&self) -> bool {
        self.pool.is_some()
    }

    /// Whether a pool has acknowledged this sequence.
    pub fn has_acked(&self, sequence: u64) -> bool {
        let contains = |(after, last): &(u64, u64)| *after < sequence && sequence <= *last;
        sequence <= self.cursor() || self.acked_ranges().iter().any(contains)
    }

    fn acked_ranges(&self) -> &[(u64, u64)] {
        self.pool.as_ref().map_or(&[], |pool| &pool.acked)
    }

    /// Whether the group selects this event, by its kind, as a later kind, or as a forgetting.
    pub fn wants(&self, event: &Event) -> bool {
        let is_later = event.kind.bit() > EventKind::Joined.bit();
        let bits = event.kind.bit() | if is_later { EventKind::TermsChanged.bit() } else { 0 };
        let is_told = event.last_told_group().is_some() && self.settings.gets_users();
        (self.settings.kinds == 0 || self.settings.kinds & bits != 0 || is_told)
            && self.wants_product(event.product)
    }

    /// Whether the event is a dead letter, or is in `removed_dead_letters`. The normal delivery, in
    /// the order of the stream, skips such an event.
    pub fn skips_as_dead_letter(&self, sequence: u64) -> bool {
        self.dead_letters.contains_key(&sequence) || self.removed_dead_letters.contains(&sequence)
    }

    /// Whether the owner of these partitions must receive the event in order. Redriven dead letters
    /// are delivered separately.
    pub fn delivers(&self, event: &Event, partitions: u64) -> bool {
        let partition = partition_of(event.product);
        partitions >> partition & 1 == 1
            && event.sequence > self.partitions[partition as usize].cursor
            && self.wants(event)
            && !self.skips_as_dead_letter(event.sequence)
    }

    /// Adds a member if `joins` is true, and removes it otherwise. Then reassigns the partitions.
    /// The numbers of partitions differ by at most one between members. If some members get one
    /// partition more, these are the members that had the most partitions before, and among equals
    /// those that joined first. A member that loses partitions keeps those with the lowest numbers.
    pub(super) fn rebalance(&mut self, member: u64, joins: bool) {
        self.epoch += 1;
        match joins {
            true => self.members.push((member, self.epoch)),
            false => self.members.retain(|(id, _)| *id != member),
        }
        let member_count = self.members.len();
        let owned: Vec<Vec<u32>> =
            self.members.iter().map(|(id, _)| self.partition_list(*id)).collect();
        let mut order: Vec<usize> = (0..member_count).collect();
        order.sort_by_key(|member_index| (usize::MAX - owned[*member_index].len(), *member_index));
        let mut owners = [0; PARTITIONS as usize];
        let mut missing = vec![0; member_count];
        for (rank, member_index) in order.into_iter().enumerate() {
            missing[member_index] = PARTITIONS as usize / member_count
                + usize::from(rank < PARTITIONS as usize % member_count);
            for partition in owned[member_index].iter().take(missing[member_index]) {
                owners[*partition as usize] = self.members[member_index].0;
                missing[member_index] -= 1;
            }
        }
        for ((member, _), missing) in self.members.iter().zip(missing) {
            let free = owners.iter_mut().filter(|owner| **owner == 0);
            free.take(missing).for_each(|owner| *owner = *member);
        }
        for (partition, owner) in self.partitions.iter_mut().zip(owners) {
            if partition.member != owner {
                (partition.member, partition.owned_since_epoch) = (owner, self.epoch);
            }
        }
    }

    fn partition_list(&self, member: u64) -> Vec<u32> {
        (0..PARTITIONS)
            .filter(|partition| self.partitions[*partition as usize].member == member)
            .collect()
    }

    pub(super) fn redrive(&mut self, sequence: u64) {
        self.redrives += 1;
        self.dead_letters.get_mut(&sequence).expect("the dead letter exists").redrive =
            self.redrives;
    }

    pub(super) fn remove_dead_letter(&mut self, sequence: u64) {
        let dead_letter = self.dead_letters.remove(&sequence).expect("the dead letter exists");
        if self.partitions[partition_of(dead_letter.event.product) as usize].cursor < sequence {
            self.removed_dead_letters.insert(sequence);
        }
    }

    /// The first event that retention must keep for the group. If the settings limit the backlog,
    /// only the newest events must be kept.
    pub(super) fn first_needed(&self, stream: EventStream<'_>) -> u64 {
        let cursor = self.cursor();
        match self.settings.backlog_max {
            0 => cursor + 1,
            backlog_max => cursor.max(stream.before_newest(backlog_max)) + 1,
        }
    }

    /// Compares a real group with this model.
    ///
    /// # Errors
    /// A description of the first difference.
    pub fn compare(&self, actual: &real::ConsumerGroup) -> Result<(), String> {
        let view = actual.view();
        self.check(
            "the description",
            &(actual.id(), actual.name(), *actual.settings()),
            &(self.id, self.name, self.settings),
        )?;
        self.check(
            "(cursor, epoch, failed deliveries)",
            &(view.cursor, view.epoch, view.failed_deliveries),
            &(self.cursor(), self.epoch, self.failed_deliveries),
        )?;
        self.check(
            "the number of members and dead letters",
            &(view.members as usize, view.dead_letters as usize),
            &(self.members.len(), self.dead_letters.len()),
        )?;
        let pool = actual.acked_ranges().map(|acked| ModelPool {
            acked: acked.ranges().to_vec(),
            delivered_upto: actual.delivered_upto(),
        });
        self.check("the pool", &pool, &self.pool)?;
        self.compare_members(actual)?;
        self.compare_partitions(actual)?;
        self.compare_dead_letters(actual)
    }

    fn compare_members(&self, actual: &real::ConsumerGroup) -> Result<(), String> {
        let members = actual
            .members()
            .map(|member| (member.id, member.joined_epoch, member.partitions, Some(member.cursor)));
        let expected = self.members.iter().map(|(id, joined_epoch)| {
            let owned = self.partitions.iter().filter(|partition| partition.member == *id);
            let cursor = owned.map(|partition| partition.cursor).min();
            (*id, *joined_epoch, self.partitions_of(*id), cursor)
        });
        self.check("the member list", &members.collect::<Vec<_>>(), &expected.collect())?;
        for (member, _) in &self.members {
            let partitions = actual.partitions_of(*member);
            self.check("the partition assignment", &partitions, &self.partitions_of(*member))?;
        }
        Ok(())
    }

    fn compare_partitions(&self, actual: &real::ConsumerGroup) -> Result<(), String> {
        let cursors = (0..PARTITIONS).map(|partition| actual.cursor(partition));
        let expected = self.partitions.iter().map(|partition| partition.cursor);
        self.check("the cursor list", &cursors.collect::<Vec<_>>(), &expected.collect())?;
        for partition in 0..PARTITIONS {
            let failing = actual
                .failing(partition)
                .map(|delivery| (delivery.sequence, delivery.attempts, delivery.retry_at_ms));
            self.check("the failing event", &failing, &self.failing.get(&partition).copied())?;
        }
        Ok(())
    }

    fn compare_dead_letters(&self, actual: &real::ConsumerGroup) -> Result<(), String> {
        let dead_letters = actual.dead_letters_from(0).map(|stored| {
            let fields = (stored.attempts, stored.parked_ms, stored.cause, stored.redrive);
            (stored.event.event(), stored.texts.fields(), fields)
        });
        let expected = self.dead_letters.values().map(|stored| {
            let fields = (stored.attempts, stored.parked_ms, stored.cause, stored.redrive);
            (Some(stored.event), stored.texts.fields(), fields)
        });
        self.check("the dead letter list", &dead_letters.collect::<Vec<_>>(), &expected.collect())?;
        let redrives = actual.redriven_after(0, u64::MAX).map(|stored| stored.redrive);
        let expected: BTreeSet<u64> =
            self.dead_letters.values().map(|stored| stored.redrive).filter(|it| *it > 0).collect();
        self.check(
            "the order of redrives",
            &redrives.collect::<Vec<_>>(),
            &expected.into_iter().collect(),
        )?;
        // Of all events that were ever dead letters, both groups must still skip the same ones.
        let sequences = self.all_dead_letters.iter().copied();
        self.check(
            "the list of skipped events",
            &sequences.clone().filter(|at| actual.skips_as_dead_letter(*at)).collect::<Vec<_>>(),
            &sequences.filter(|at| self.skips_as_dead_letter(*at)).collect(),
        )
    }

    /// Returns an error if the real group differs from this model in a property.
    fn check<T: PartialEq + Debug>(
        &self,
        property: &str,
        actual: &T,
        expected: &T,
    ) -> Result<(), String> {
        if actual == expected {
            return Ok(());
        }
        Err(format!("{property} of group {} is {actual:?}, expected {expected:?}", self.id))
    }
}
