//! Executes the commands about consumer groups.

use std::sync::Arc;

use sluice_ledger::groups::DEAD_LETTERS_MAX;
use sluice_ledger::settings::FULL_RETRY_MS;
use sluice_protocol::binding::{BIND_IF_IDLE, BindGroupItem};
use sluice_protocol::consumer_request::{AckItem, NakItem};
use sluice_protocol::event::{Event, EventKind, PARTITIONS, partition_of};
use sluice_protocol::group::{GroupName, GroupSettings};
use sluice_protocol::limits::{
    GROUP_MEMBERS_MAX, GROUPS_MAX, RETRY_DELAY_MS_MAX, SESSION_TIMEOUT_MS_MAX,
    SESSION_TIMEOUT_MS_MIN,
};
use sluice_protocol::response::RefusedField;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ReservationState, Status, Texts, pool};

use super::applier::ModelApplier;
use super::groups::{ModelDeadLetter, ModelGroup, ModelPool};
use crate::group_operation::GroupOperation;

impl ModelApplier<'_> {
    /// Executes a command about a group. `Err` contains a refusal.
    pub(super) fn apply_group_operation(
        &mut self,
        operation: &GroupOperation,
    ) -> Result<Answer, Answer> {
        match *operation {
            GroupOperation::Put(name, after, settings, keep) => {
                Ok(self.put_group(name, after, settings, keep))
            }
            GroupOperation::CreatePool(name, after, settings, keep) => {
                Ok(self.create_pool(name, after, settings, keep))
            }
            GroupOperation::Bind(item) => {
                self.named_group(item.name).map(|id| self.bind(id, &item))
            }
            GroupOperation::Accept(item) => self.named_group(item.name).map(|id| {
                self.group(id).accepts_replacements = item.accepts();
                Answer::done(self.at, 0)
            }),
            GroupOperation::Remove(name) => self.named_group(name).map(|id| self.remove_group(id)),
            GroupOperation::Seek(name, to) => self.named_group(name).map(|id| self.seek(id, to)),
            GroupOperation::Join(name, member) => {
                self.named_group(name).map(|id| self.join(id, member))
            }
            GroupOperation::Leave(id, member) => {
                self.known_group(id).map(|id| self.leave(id, member))
            }
            GroupOperation::Ack(item) => {
                self.known_group(item.member.group_id()).map(|id| self.ack(id, &item))
            }
            GroupOperation::Nak(item) => {
                self.known_group(item.member.group_id()).map(|id| self.nak(id, &item))
            }
            GroupOperation::Redrive(id, sequence) => {
                self.group_with_dead_letter(id, sequence)?.redrive(sequence);
                Ok(Answer::done(self.at, 0))
            }
            GroupOperation::Drop(id, sequence) => {
                self.group_with_dead_letter(id, sequence)?.remove_dead_letter(sequence);
                Ok(Answer::done(self.at, 0))
            }
        }
    }

    /// Returns the id if a group has it, and otherwise the refusal.
    pub(super) fn known_group(&self, id: u32) -> Result<u32, Answer> {
        let group = self.state.groups.get(&id);
        group.map(|group| group.id).ok_or(Answer::status_only(self.at, Status::UnknownGroup))
    }

    /// Returns the id of the group with this name, or the refusal.
    pub(super) fn named_group(&self, name: GroupName) -> Result<u32, Answer> {
        let group = self.state.groups.values().find(|group| group.name == name);
        group.map(|group| group.id).ok_or(Answer::status_only(self.at, Status::UnknownGroup))
    }

    pub(super) fn group(&mut self, id: u32) -> &mut ModelGroup {
        self.changed.groups.insert(id);
        Arc::make_mut(self.state.groups.get_mut(&id).expect("the group must exist"))
    }

    fn group_with_dead_letter(
        &mut self,
        id: u32,
        sequence: u64,
    ) -> Result<&mut ModelGroup, Answer> {
        self.known_group(id)?;
        if !self.state.groups[&id].dead_letters.contains_key(&sequence) {
            return Err(Answer::status_only(self.at, Status::UnknownDeadLetter));
        }
        Ok(self.group(id))
    }

    fn remove_group(&mut self, id: u32) -> Answer {
        self.changed.groups.insert(id);
        self.state.groups.remove(&id);
        Answer::done(self.at, 0)
    }

    fn leave(&mut self, id: u32, member: u64) -> Answer {
        let group = self.group(id);
        if group.has_member(member) {
            group.rebalance(member, false);
        }
        Answer::done(self.at, 0)
    }

    fn bind(&mut self, id: u32, item: &BindGroupItem) -> Answer {
        let (at, group) = (self.at, self.group(id));
        if group.destination == item.destination {
            return Answer::done(at, 0);
        }
        if group.binding_version != item.version.get() {
            return Answer::status_only(at, Status::IdConflict);
        }
        if item.flags.get() & BIND_IF_IDLE != 0 && !group.members.is_empty() {
            return Answer::status_only(at, Status::InUse);
        }
        group.destination = item.destination;
        group.binding_version += 1;
        Answer::done(at, 0)
    }

    pub(super) fn put_group(
        &mut self,
        name: GroupName,
        after: u64,
        mut settings: GroupSettings,
        kept_settings: u32,
    ) -> Answer {
        if !name.is_valid() {
            return Answer::invalid(self.at, RefusedField::GroupName, 0, 0, 0);
        }
        let existing = self.named_group(name).ok();
        match existing {
            Some(id) => {
                keep_settings(&mut settings, &self.state.groups[&id].settings, kept_settings);
            }
            // Bit 9 says that the group must exist.
            None if kept_settings & 1 << 9 != 0 => {
                return Answer::status_only(self.at, Status::UnknownGroup);
            }
            None => {}
        }
        if let Some((field, value, lowest, highest)) = invalid_setting(&settings) {
            return Answer::invalid(self.at, field, value, lowest, highest);
        }
        let id = match existing {
            Some(id) => {
                self.group(id).settings = settings;
                id
            }
            None if self.state.groups.len() == GROUPS_MAX => {
                return Answer::full(self.at, FULL_RETRY_MS);
            }
            None => {
                self.state.last_group += 1;
                let id = self.state.last_group;
                let cursor = after.min(self.state.sequence);
                self.state.groups.insert(id, Arc::new(ModelGroup::new(id, name, settings, cursor)));
                id
            }
        };
        self.changed.groups.insert(id);
        Answer::group_info(self.at, id, self.state.groups[&id].cursor(), 0)
    }

    fn seek(&mut self, id: u32, after: u64) -> Answer {
        if after > self.state.sequence {
            return Answer::invalid(self.at, RefusedField::Sequence, after, 0, self.state.sequence);
        }
        let group = self.group(id);
        group.epoch += 1;
        let epoch = group.epoch;
        group
            .partitions
            .iter_mut()
            .for_each(|partition| (partition.cursor, partition.owned_since_epoch) = (after, epoch));
        group.failing.clear();
        if let Some(pool) = &mut group.pool {
            *pool = ModelPool::default();
        }
        group.removed_dead_letters.clear();
        Answer::group_info(self.at, id, after, 0)
    }

    fn join(&mut self, id: u32, member: u64) -> Answer {
        if member == 0 {
            return Answer::invalid(self.at, RefusedField::Member, 0, 1, u64::MAX);
        }
        if self.state.groups[&id].is_pool() {
            return pool::has_no_members(self.at, member);
        }
        let group = self.group(id);
        if !group.has_member(member) {
            if group.members.len() == GROUP_MEMBERS_MAX {
                return Answer::full(self.at, FULL_RETRY_MS);
            }
            group.rebalance(member, true);
        }
        let (epoch, partitions) = (group.epoch, group.partitions_of(member));
        Answer::group_info(self.at, id, epoch, partitions)
    }

    fn ack(&mut self, id: u32, item: &AckItem) -> Answer {
        let (at, last) = (self.at, self.state.sequence);
        let (member, epoch, upto) = (item.member.member_id(), item.epoch(), item.upto());
        if upto > last {
            return Answer::invalid(at, RefusedField::Sequence, upto, 0, last);
        }
        let group = self.group(id);
        let not_member = Answer::not_member(at, group.epoch, group.partitions_of(member));
        // Without partitions, the request acknowledges a single dead letter that was redriven.
        if item.partitions() == 0 {
            let dead_letter =
                group.dead_letters.get(&upto).filter(|dead_letter| dead_letter.redrive > 0);
            let Some(dead_letter) = dead_letter else {
                return Answer::status_only(at, Status::UnknownDeadLetter);
            };
            if !group.is_current(member, epoch, partition_of(dead_letter.event.product)) {
                return not_member;
            }
            group.remove_dead_letter(upto);
            return Answer::done(at, 0);
        }
        let mut answer = Answer::done(at, 0);
        for partition in (0..PARTITIONS).filter(|partition| item.partitions() >> partition & 1 == 1)
        {
            if !group.is_current(member, epoch, partition) {
                answer = not_member;
                continue;
            }
            let cursor = &mut group.partitions[partition as usize].cursor;
            *cursor = upto.max(*cursor);
            if group.failing.get(&partition).is_some_and(|(sequence, ..)| *sequence <= upto) {
                group.failing.remove(&partition);
            }
        }
        let cursor = group.cursor();
        group.removed_dead_letters.retain(|sequence| *sequence > cursor);
        answer
    }

    /// The event in a nak, if it is intact, and the stream can contain it.
    fn reported_event(&self, item: &NakItem) -> Option<Event> {
        let event = item.event.event()?;
        let is_known = event.kind.bit() & KNOWN_KINDS != 0;
        (is_known && (1..=self.state.sequence).contains(&event.sequence)).then_some(event)
    }

    /// The texts in a nak. If it has none, those that the ledger still knows for its event.
    fn reported_texts(&self, event: &Event) -> Texts {
        let record = self.state.records.get(&event.id.0);
        let texts = record.map_or(TextFields::NONE, |record| self.state.texts(record.texts));
        if !self.texts.is_empty() {
            let is_own = event.kind.has_user() && record.is_some_and(|it| it.user == event.user.0);
            let sent = self.texts.fields();
            let has_words = |it: TextFields<'_>| !it.user.is_empty() || !it.note.is_empty();
            let is_bare = texts.keys.is_empty() || has_words(sent);
            let is_forgotten =
                (is_own && !has_words(texts) && is_bare) || self.is_forgotten_join(event);
            return if is_forgotten { sent.without_person() } else { sent }.into();
        }
        TextFields { product: self.state.product_name(event.product.0), ..texts }.into()
    }

    /// Handles a failed delivery: the event is delivered again later, or becomes a dead letter.
    fn nak(&mut self, id: u32, item: &NakItem) -> Answer {
        let (at, last) = (self.at, self.state.sequence);
        let (member, sequence) = (item.member.member_id(), item.event.sequence());
        let Some(reported) = self.reported_event(item) else {
            return Answer::invalid(at, RefusedField::Event, sequence, 1, last);
        };
        let dead_letter = self.state.groups[&id].dead_letters.get(&sequence).cloned();
        let dead_letter = dead_letter.as_ref();
        // The stored event of a dead letter is used, and not the one in the request.
        let event = dead_letter.map_or(reported, |dead_letter| dead_letter.event);
        let texts = dead_letter.map_or(self.reported_texts(&event), |it| it.texts.clone());
        let group = self.group(id);
        let partition = partition_of(event.product);
        if !group.is_current(member, item.epoch(), partition) {
            return Answer::not_member(at, group.epoch, group.partitions_of(member));
        }
        let is_redriven = dead_letter.is_some_and(|dead_letter| dead_letter.redrive > 0);
        // The event is already acknowledged, or its dead letter was removed.
        if !is_redriven
            && (sequence <= group.partitions[partition as usize].cursor
                || group.removed_dead_letters.contains(&sequence))
        {
            return Answer::done(at, 0);
        }
        // The event is already a dead letter, and waits for the operator.
        if let Some(dead_letter) = dead_letter.filter(|_| !is_redriven) {
            return Answer::parked(at, dead_letter.attempts);
        }
        let earlier_attempts = match dead_letter {
            Some(dead_letter) => dead_letter.attempts,
            None => group
                .failing
                .get(&partition)
                .filter(|(failing, ..)| *failing == sequence)
                .map_or(0, |(_, attempts, _)| *attempts),
        };
        group.failed_deliveries += 1;
        let attempts = earlier_attempts + 1;
        // If `attempts_max` is 0, there is no limit.
        let is_last = item.is_permanent() || (1..=attempts).contains(&group.settings.attempts_max);
        // A redriven event is parked again after one failure. Any other event is parked after its
        // last attempt if the group has space for another dead letter, and is retried otherwise.
        if is_redriven
            || (is_last
                && group.dead_letters.len() + group.removed_dead_letters.len() < DEAD_LETTERS_MAX)
        {
            let (parked_ms, cause) = (at.time_ms, item.cause());
            let dead_letter =
                ModelDeadLetter { event, texts, attempts, parked_ms, cause, redrive: 0 };
            group.dead_letters.insert(sequence, dead_letter);
            group.all_dead_letters.insert(sequence);
            group.failing.retain(|_, (failing, ..)| *failing != sequence);
            if let Some(reason) = group.settings.dead_letter_cancel_reason {
                self.cancel_dead_letter(&event, reason);
            }
            return Answer::parked(at, attempts);
        }
        let delay_ms = match item.delay_ms() {
            0 => retry_delay_ms(&group.settings, attempts),
            delay_ms => u64::from(delay_ms.min(RETRY_DELAY_MS_MAX)),
        };
        let retry_ms = at.time_ms + delay_ms;
        // Only the first failing event of a partition is stored.
        if group.failing.get(&partition).is_none_or(|(first, ..)| *first >= sequence) {
            group.failing.insert(partition, (sequence, attempts, retry_ms));
        }
        Answer::retried(at, attempts, retry_ms)
    }

    /// Cancels the reservation that a dead letter reports, if it is still held exactly as the event
    /// says. In a pause, no hold ends.
    fn cancel_dead_letter(&mut self, event: &Event, reason: u32) {
        if self.state.restore.is_paused {
            return;
        }
        let Some(record) = self.state.records.get(&event.id.0) else { return };
        let event_fields = (event.sequence, event.product.0, event.user.0, event.quantity);
        let record_fields =
            (record.sequence, record.product, record.user, u64::from(record.quantity));
        let is_held =
            record.state == ReservationState::Held && !record.is_due(self.state.cutoff_ms);
        if event.kind == EventKind::Reserved && is_held && event_fields == record_fields {
            self.end_hold(event.id.0, ReservationState::Cancelled, reason);
        }
    }

    /// Returns whether new reservations of this product must wait because a consumer group lags
    /// too much.
    pub(super) fn has_to_wait(&self, product: u64) -> bool {
        self.state.groups.values().any(|group| group.delays_buyers(product, self.state.stream()))
    }
}

/// The delay before an event is delivered again. It doubles with each failed delivery, up to the
/// maximum in the settings.
fn retry_delay_ms(settings: &GroupSettings, attempts: u32) -> u64 {
    (1..attempts.min(64)).fold(u64::from(settings.retry_delay_ms), |delay_ms, _| {
        (2 * delay_ms).min(u64::from(settings.retry_delay_ms_max))
    })
}

/// Replaces the settings that an existing group keeps by their existing values. `kept_settings` is
/// the bit mask of these settings, as in the protocol.
fn keep_settings(settings: &mut GroupSettings, existing: &GroupSettings, kept_settings: u32) {
    for bit in (0..9).filter(|bit| kept_settings & 1 << bit != 0) {
        match bit {
            0 => settings.kinds = existing.kinds,
            1 => settings.products = existing.products,
            2 => settings.attempts_max = existing.attempts_max,
            3 => settings.retry_delay_ms = existing.retry_delay_ms,
            4 => settings.retry_delay_ms_max = existing.retry_delay_ms_max,
            5 => settings.session_timeout_ms = existing.session_timeout_ms,
            6 => settings.dead_letter_cancel_reason = existing.dead_letter_cancel_reason,
            7 => settings.backlog_max = existing.backlog_max,
            _ => settings.admission_lag_max = existing.admission_lag_max,
        }
    }
}

/// The mask of the kinds of events.
const KNOWN_KINDS: u32 = 0x3ffe;

/// Returns the first invalid setting: the field, its value, and the lowest and highest allowed
/// values.
fn invalid_setting(settings: &GroupSettings) -> Option<(RefusedField, u64, u64, u64)> {
    if settings.kinds & !KNOWN_KINDS != 0 {
        return Some((RefusedField::EventKinds, u64::from(settings.kinds), 0, KNOWN_KINDS.into()));
    }
    let ranges = [
        (
            RefusedField::SessionTimeoutMs,
            settings.session_timeout_ms,
            SESSION_TIMEOUT_MS_MIN,
            SESSION_TIMEOUT_MS_MAX,
        ),
        (RefusedField::RetryDelayMs, settings.retry_delay_ms, 1, RETRY_DELAY_MS_MAX),
        (
            RefusedField::RetryDelayMs,
            settings.retry_delay_ms_max,
            settings.retry_delay_ms,
            RETRY_DELAY_MS_MAX,
        ),
    ];
    let invalid =
        ranges.into_iter().find(|(_, value, lowest, highest)| value < lowest || value > highest)?;
    Some((invalid.0, u64::from(invalid.1), u64::from(invalid.2), u64::from(invalid.3)))
}
