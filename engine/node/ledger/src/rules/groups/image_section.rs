//! Encodes and restores consumer groups in an image.
//!
//! Each section contains one group, so its size is limited by the dead letters of one group. The
//! decoder checks all values, as in the rest of the image. It only accepts a group that commands
//! could have created.
//!
//! Deliberately not here: the framing of sections (`image`, `image::loader`).

use std::sync::Arc;

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::event::{EVENT_LEN, EventKind, EventRecord};
use sluice_protocol::group::{GroupName, GroupSettings};
use sluice_protocol::limits::{GROUP_MEMBERS_MAX, GROUP_NAME_MAX, GROUPS_MAX, RETRY_DELAY_MS_MAX};
use sluice_protocol::text::{TextFields, TextList};
use zerocopy::FromBytes;

use super::acked_ranges::AckedRanges;
use super::binding::GroupBinding;
use super::consent::CONSENT_MARK;
use super::dead_letters::{DeadLetterQueue, GroupDeadLetter};
use super::group::{ConsumerGroup, FailingDelivery};
use super::partitions::{GroupMember, GroupPartition, NO_OWNER, PARTITION_COUNT, partitions_of};
use super::{ConsumerGroups, settings_rules};
use crate::state::applied_log::AppliedLog;
use crate::vocabulary::command::{StoredGroupSettings, native};
use crate::vocabulary::image_parts::ImageError::{self, Damaged};
use crate::vocabulary::image_parts::{IMAGE_COUNTER_MAX, check_section_position, damaged_if};

/// A section of an image, which contains one group. An image without groups has a single section
/// without a group, so that `last_id` is still stored.
#[derive(Archive, Serialize)]
pub(crate) struct GroupSection {
    /// The log index of the image.
    index: u64,
    /// The number of groups in the earlier sections.
    first: u32,
    /// The number of groups in the image.
    len: u32,
    /// The last group id that was assigned.
    last_id: u32,
    rows: Vec<StoredGroup>,
}

/// A consumer group, as an image stores it.
#[derive(Archive, Serialize, Deserialize)]
struct StoredGroup {
    id: u32,
    name: [u8; GROUP_NAME_MAX],
    settings: StoredGroupSettings,
    epoch: u64,
    partitions: [GroupPartition; PARTITION_COUNT],
    members: Vec<GroupMember>,
    failing: Vec<StoredFailing>,
    dead_letters: Vec<StoredDeadLetter>,
    /// The sequences of removed dead letters that some cursor of the group has not passed yet.
    removed: Vec<u64>,
    last_redrive: u64,
    failed_deliveries: u64,
}

/// The failed delivery of one partition, as an image stores it.
#[derive(Archive, Serialize, Deserialize)]
struct StoredFailing {
    partition: u32,
    failing: FailingDelivery,
}

/// A dead letter, as an image stores it.
#[derive(Archive, Serialize, Deserialize)]
struct StoredDeadLetter {
    event: [u8; EVENT_LEN],
    attempts: u32,
    parked_ms: u64,
    cause: u32,
    redrive: u64,
}

impl ConsumerGroups {
    /// The group sections of the image, each with its appendix: one for each group.
    /// Without groups, one section stores the last id, because no id is used again.
    pub(crate) fn sections(
        self,
        index: u64,
    ) -> impl Iterator<Item = (GroupSection, Vec<u8>)> + Send + 'static {
        (0..self.rows.len().max(1)).map(move |position| {
            let group = self.rows.get(position);
            let mut appendix = Vec::new();
            if let Some(group) = group {
                group.binding.encode(&mut appendix);
                if group.accepts_replacements {
                    appendix.extend_from_slice(CONSENT_MARK);
                }
            }
            let letters = || group.into_iter().flat_map(|group| group.dead_letters_from(0));
            if letters().any(|letter| !letter.texts.is_empty()) {
                letters().for_each(|letter| letter.texts.fields().encode(&mut appendix));
            }
            if let Some(acked) = group.and_then(|group| group.acked_ranges()) {
                acked.encode(&mut appendix);
            }
            let rows = group.map(|group| StoredGroup::from(&**group)).into_iter().collect();
            let first = position as u32;
            let len = self.rows.len() as u32;
            (GroupSection { index, first, len, last_id: self.last_id, rows }, appendix)
        })
    }

    /// Adds the group of a section.
    pub(crate) fn load(
        &mut self,
        section: &ArchivedGroupSection,
        appendix: &[u8],
        log: &AppliedLog,
    ) -> Result<(), ImageError> {
        section.check_position(log.index(), self.len())?;
        let len = section.len.to_native() as usize;
        let last_id = section.last_id.to_native();
        if len > GROUPS_MAX || (!self.rows.is_empty() && self.last_id != last_id) {
            return Err(Damaged("the group sections contradict each other"));
        }
        // Each section contains one group. Only if there are no groups, one section is empty.
        if section.rows.len() != len.min(1) || self.rows.len() + section.rows.len() > len {
            return Err(Damaged("a section has an unexpected number of groups"));
        }
        self.last_id = last_id;
        let binding = GroupBinding::decode(appendix).filter(|_| len != 0 || appendix.is_empty());
        let (binding, appendix) = binding.ok_or(Damaged("the binding of a group is invalid"))?;
        let after_consent = appendix.strip_prefix(CONSENT_MARK);
        let appendix = after_consent.unwrap_or(appendix);
        let letters = section.rows.iter().map(|row| row.dead_letters.len()).sum();
        // A pool has no dead letters, so its appendix has no texts.
        let may_be_pool = letters == 0 && len != 0;
        let (appendix, ranges) = appendix.split_at(if may_be_pool { 0 } else { appendix.len() });
        let texts = TextList::decode(appendix, letters).ok();
        let texts = texts.filter(|texts| texts.is_empty() == appendix.is_empty());
        let texts = texts.ok_or(Damaged("the texts of dead letters are invalid"))?;
        for row in section.rows.iter() {
            let mut group = native::<StoredGroup>(row).restore(&texts, log)?;
            group.binding = binding;
            group.accepts_replacements = after_consent.is_some();
            if !ranges.is_empty() {
                let acked = AckedRanges::decode(ranges, group.min_cursor(), log.sequence());
                let acked = acked.filter(|_| group.has_form_of_pool());
                group.acked = Some(acked.ok_or(Damaged("a pool has an invalid state"))?);
            }
            let is_next = self.rows.last().is_none_or(|last| last.id() < group.id());
            if !is_next
                || !(1..=last_id).contains(&group.id())
                || self.by_name(group.name()).is_some()
            {
                return Err(Damaged("duplicate group name, or invalid group id"));
            }
            self.rows.push(Arc::new(group));
        }
        self.update_has_lag_limit();
        Ok(())
    }
}

impl ArchivedGroupSection {
    pub(crate) fn check_position(&self, index: u64, len: u32) -> Result<(), ImageError> {
        check_section_position(index, len, self.index.into(), self.first.into())
    }

    /// The number of groups in the whole image.
    pub(crate) fn len(&self) -> u32 {
        self.len.to_native()
    }

    /// The number of groups in this section: 1, or 0 if the image contains no groups.
    pub(crate) fn group_count(&self) -> u32 {
        self.rows.len() as u32
    }
}

impl From<&ConsumerGroup> for StoredGroup {
    fn from(group: &ConsumerGroup) -> Self {
        let failing = group.failing.iter();
        Self {
            id: group.id(),
            name: group.name().bytes(),
            settings: StoredGroupSettings::from(group.settings()),
            epoch: group.epoch(),
            partitions: group.partitions,
            members: group.members.clone(),
            failing: failing
                .map(|(&partition, &failing)| StoredFailing { partition, failing })
                .collect(),
            dead_letters: group.dead_letters_from(0).map(StoredDeadLetter::from).collect(),
            removed: group.dead_letters.removed().collect(),
            last_redrive: group.dead_letters.last_redrive(),
            failed_deliveries: group.failed_deliveries(),
        }
    }
}

impl From<&GroupDeadLetter> for StoredDeadLetter {
    fn from(dead_letter: &GroupDeadLetter) -> Self {
        let event = zerocopy::transmute!(dead_letter.event);
        let GroupDeadLetter { attempts, parked_ms, cause, redrive, .. } = *dead_letter;
        Self { event, attempts, parked_ms, cause, redrive }
    }
}

impl StoredGroup {
    /// Restores the group if its state is valid, which means that a sequence of commands can
    /// produce it.
    fn restore(&self, texts: &TextList, log: &AppliedLog) -> Result<ConsumerGroup, ImageError> {
        let name = GroupName::from(self.name);
        let settings = GroupSettings::from(&self.settings);
        if !name.is_valid()
            || settings_rules::first_out_of_range(&settings, EventKind::all_bits()).is_some()
            || (!self.settings.cancels_held && self.settings.cancel_reason != 0)
        {
            return Err(Damaged("a group's name or settings are out of range"));
        }
        let Self { id, epoch, failed_deliveries, partitions, last_redrive, .. } = *self;
        let highest = epoch.max(failed_deliveries).max(last_redrive);
        damaged_if(highest > IMAGE_COUNTER_MAX, "a counter of a group is too large")?;
        let mut group = ConsumerGroup::with_partitions(
            id,
            name,
            settings,
            partitions,
            epoch,
            failed_deliveries,
        );
        group.members.clone_from(&self.members);
        if !group.has_valid_assignment()
            || partitions.iter().any(|partition| partition.cursor > log.sequence())
        {
            return Err(Damaged("a group has an invalid partition assignment"));
        }
        self.restore_dead_letters(&mut group, texts, log)?;
        self.restore_failing(&mut group, log)?;
        Ok(group)
    }

    fn restore_dead_letters(
        &self,
        group: &mut ConsumerGroup,
        texts: &TextList,
        log: &AppliedLog,
    ) -> Result<(), ImageError> {
        let error = Damaged("a group has invalid dead letters");
        let mut dead_letters = Vec::with_capacity(self.dead_letters.len());
        for (nth, dead_letter) in self.dead_letters.iter().enumerate() {
            dead_letters.push(dead_letter.restore(texts.get(nth), log).ok_or(error)?);
        }
        let dead_letters = DeadLetterQueue::restore(dead_letters, &self.removed, self.last_redrive);
        group.dead_letters = Arc::new(dead_letters.ok_or(error)?);
        let cursor = group.min_cursor();
        if self.removed.iter().any(|&sequence| sequence <= cursor || sequence > log.sequence()) {
            return Err(error);
        }
        Ok(())
    }

    fn restore_failing(
        &self,
        group: &mut ConsumerGroup,
        log: &AppliedLog,
    ) -> Result<(), ImageError> {
        let latest_ms = log.now_ms().saturating_add(u64::from(RETRY_DELAY_MS_MAX));
        for &StoredFailing { partition, failing } in &self.failing {
            let is_next = group.failing.last_key_value().is_none_or(|(last, _)| *last < partition);
            let is_unacknowledged = (partition as usize) < PARTITION_COUNT
                && (group.cursor(partition) + 1..=log.sequence()).contains(&failing.sequence)
                && !group.skips_as_dead_letter(failing.sequence);
            if !is_next
                || !is_unacknowledged
                || failing.attempts == 0
                || failing.retry_at_ms > latest_ms
            {
                return Err(Damaged("a group has invalid failing deliveries"));
            }
            group.failing.insert(partition, failing);
        }
        Ok(())
    }
}

impl StoredDeadLetter {
    fn restore(&self, texts: TextFields<'_>, log: &AppliedLog) -> Option<GroupDeadLetter> {
        let event = EventRecord::read_from_bytes(&self.event).ok()?;
        // Only the fields of the event itself may be set. The other fields of the record belong to
        // a single delivery.
        let has_only_event_fields =
            event.event().is_some_and(|fields| EventRecord::from(fields) == event);
        let Self { attempts, parked_ms, cause, redrive, .. } = *self;
        let texts = Arc::new(texts.into());
        let is_past = (1..=log.sequence()).contains(&event.sequence()) && parked_ms <= log.now_ms();
        (has_only_event_fields && is_past && attempts != 0).then_some(GroupDeadLetter {
            event,
            texts,
            attempts,
            parked_ms,
            cause,
            redrive,
        })
    }
}

impl ConsumerGroup {
    fn has_form_of_pool(&self) -> bool {
        self.members.is_empty()
            && self.failing.is_empty()
            && self.dead_letters.removed().next().is_none()
            && self.partitions.iter().all(|partition| partition.cursor == self.min_cursor())
    }

    /// Whether a sequence of joins and leaves can produce these members and this assignment of the
    /// partitions.
    fn has_valid_assignment(&self) -> bool {
        let members = &self.members;
        let partition_counts =
            || members.iter().map(|member| partitions_of(&self.partitions, member.id).count_ones());
        let is_valid =
            |member: &GroupMember| member.id != NO_OWNER && member.joined_epoch <= self.epoch();
        let owner_joined = |partition: &GroupPartition| {
            let owner = members.iter().find(|member| member.id == partition.owner);
            owner.map_or(0, |owner| owner.joined_epoch)
        };
        members.len() <= GROUP_MEMBERS_MAX
            && members.iter().all(is_valid)
            && members.is_sorted_by(|member, next| member.joined_epoch < next.joined_epoch)
            && members.first().is_none_or(|first| first.joined_epoch != 0)
            && members.iter().enumerate().all(|(position, member)| {
                members[..position].iter().all(|other| other.id != member.id)
            })
            && partition_counts().sum::<u32>()
                == if members.is_empty() { 0 } else { PARTITION_COUNT as u32 }
            && partition_counts().max().unwrap_or(0) - partition_counts().min().unwrap_or(0) <= 1
            && self.partitions.iter().all(|partition| {
                (owner_joined(partition)..=self.epoch()).contains(&partition.owned_since)
            })
            && (!members.is_empty()
                || self.partitions.iter().all(|partition| partition.owner == NO_OWNER))
    }
}
