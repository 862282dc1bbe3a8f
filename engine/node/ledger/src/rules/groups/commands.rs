//! Executes the commands for consumer groups, and returns their answers.
//!
//! Put, remove, seek and join commands contain the name of the group. All other commands contain
//! its id, which a put or a join returns. If a group is removed and created again, the new group
//! has another id.
//!
//! Clients may repeat a command whose answer was lost. Only three repetitions have a visible
//! effect: a second nak counts the failed delivery twice, a second redrive moves the event to the
//! end of the redrive queue, and a second seek raises the epoch again. A *seek* sets all cursors of
//! a group.
//!
//! Deliberately not here: permissions, and session timeouts. When the session of a member times
//! out, the leader proposes the same leave command that the member itself would send.

use std::sync::Arc;

use sluice_protocol::event::{Event, EventKind, EventRecord, partition_of};
use sluice_protocol::group::{GROUP_MUST_EXIST, GroupName, GroupSettings, GroupSettingsChange};
use sluice_protocol::limits::{GROUP_MEMBERS_MAX, RETRY_DELAY_MS_MAX};
use sluice_protocol::text::{TextFields, Texts};
use sluice_protocol::{InvalidCause, RefusedField};

use super::acked_ranges::AckedRanges;
use super::dead_letters::GroupDeadLetter;
use super::group::{ConsumerGroup, FailingDelivery};
use super::{ConsumerGroups, Consumers, settings_rules};
use crate::vocabulary::command::{
    AckCommand, ArchivedAckCommand, ArchivedConsumerGroupCommand, ArchivedNakCommand,
    ArchivedPoolAckCommand, ArchivedPutGroupCommand, GroupById, NakCommand, PoolAckCommand, native,
};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_range, check_ranges, ensure};

impl Consumers<'_, '_> {
    pub(crate) fn apply_group_command(
        &mut self,
        command: &ArchivedConsumerGroupCommand,
        texts: &TextFields<'_>,
    ) -> Decision {
        use ArchivedConsumerGroupCommand as Command;
        match command {
            Command::PutGroup(put) => self.put_group(put),
            Command::RemoveGroup(it) => {
                self.groups.remove(self.groups.id_of(it.name.into())?);
                Ok(Outcome::Done { sequence: 0 })
            }
            Command::SeekGroup(it) => self.seek_group(it.name.into(), it.argument.into()),
            Command::JoinGroup(it) => self.groups.join(it.name.into(), it.argument.into()),
            Command::LeaveGroup(it) => self.groups.leave(it.group_id.into(), it.argument.into()),
            Command::Ack(ack) => self.ack(ack),
            Command::Nak(nak) => self.nak(nak, texts),
            Command::Redrive(it) => {
                self.groups.change_dead_letter(native(it), ConsumerGroup::redrive)
            }
            Command::DropDeadLetter(it) => {
                self.groups.change_dead_letter(native(it), ConsumerGroup::drop_dead_letter)
            }
        }
    }

    /// The mask of the kinds of events that every reader of this entry knows.
    fn known_kinds(&self) -> u32 {
        let unknown = if self.log.rules().all_event_types { 0 } else { EventKind::later_bits() };
        EventKind::all_bits() & !unknown
    }

    fn put_group(&mut self, put: &ArchivedPutGroupCommand) -> Decision {
        let name = GroupName::from(put.name);
        let requested = GroupSettings::from(&put.settings);
        ensure(name.is_valid(), Refusal::out_of_range(RefusedField::GroupName, 0, 0, 0))?;
        let keep = u32::from(put.keep.to_native());
        let existing = self.groups.by_name(name).map(|group| (group.id(), *group.settings()));
        let settings = match &existing {
            Some((_, old_settings)) => {
                GroupSettingsChange::new(&requested, keep).settings(old_settings)
            }
            None if keep & GROUP_MUST_EXIST != 0 => return Err(Refusal::UnknownGroup),
            None => requested,
        };
        mutant!(TermsReset => let settings = requested);
        check_ranges(settings_rules::first_out_of_range(&settings, self.known_kinds()))?;
        let groups = &mut self.groups;
        let id = match existing {
            Some((id, old_settings)) => {
                if old_settings != settings {
                    groups.get_mut(id).settings = settings;
                    groups.update_has_lag_limit();
                }
                id
            }
            None => {
                let id = groups.next_id().ok_or(Refusal::Full)?;
                let cursor = put.start_after.to_native().min(self.log.sequence());
                groups.insert(ConsumerGroup::new(id, name, settings, cursor));
                id
            }
        };
        self.groups.group_outcome(id)
    }

    pub(crate) fn create_pool(&mut self, put: &ArchivedPutGroupCommand) -> Decision {
        let name = GroupName::from(put.name);
        ensure(self.groups.by_name(name).is_none(), Refusal::IdConflict)?;
        let decision = self.put_group(put);
        if let Some(id) = self.groups.by_name(name).map(|group| group.id()) {
            self.groups.get_mut(id).acked = Some(AckedRanges::default());
        }
        decision
    }

    pub(crate) fn ack_in_pool(&mut self, command: &ArchivedPoolAckCommand) -> Decision {
        let PoolAckCommand { group_id: id, epoch, sequence, after, last } = native(command);
        let group = self.groups.get(id).ok_or(Refusal::UnknownGroup)?;
        ensure(group.is_pool(), Refusal::NotAPool)?;
        check_range(RefusedField::Sequence, last, 0, self.log.sequence())?;
        if group.epoch() != epoch {
            return Ok(Outcome::Done { sequence: 0 });
        }
        self.record_delivery(id, sequence);
        let group = self.groups.existing(id);
        if group.acked_after(after) >= last {
            return Ok(Outcome::Done { sequence: 0 });
        }
        let is_new = sequence > group.min_cursor() && !group.is_acked_alone(sequence);
        self.groups.get_mut(id).ack_range((after, last)).ok_or(Refusal::Full)?;
        Ok(Outcome::AckedInPool { is_new })
    }

    /// Remembers that a pool has delivered this event, and therefore all earlier ones.
    fn record_delivery(&mut self, id: u32, sequence: u64) {
        let known = self.groups.existing(id).delivered_upto();
        if self.log.rules().pool_deliveries
            && known < sequence
            && sequence <= self.log.sequence()
            && let Some(acked) = &mut self.groups.get_mut(id).acked
        {
            acked.delivered_upto = sequence;
        }
    }

    fn seek_group(&mut self, name: GroupName, after: u64) -> Decision {
        let id = self.groups.id_of(name)?;
        check_range(RefusedField::Sequence, after, 0, self.log.sequence())?;
        self.groups.get_mut(id).seek(after);
        self.groups.group_outcome(id)
    }

    fn ack(&mut self, command: &ArchivedAckCommand) -> Decision {
        let AckCommand { group_id: id, member_id, epoch, partitions, upto } = native(command);
        let group = self.groups.get(id).ok_or(Refusal::UnknownGroup)?;
        check_range(RefusedField::Sequence, upto, 0, self.log.sequence())?;
        let owned = group.partitions_owned_since(member_id, epoch);
        if partitions == 0 {
            return self.groups.ack_dead_letter(id, member_id, owned, upto);
        }
        // If the member has lost some of the partitions, the answer says so. Its acknowledgement of
        // the other partitions counts nevertheless.
        let decision = if partitions & !owned == 0 {
            Ok(Outcome::Done { sequence: 0 })
        } else {
            Err(not_member(group, member_id))
        };
        let acknowledged = partitions & owned;
        // `get_mut` may copy the group, so call it only if a cursor moves.
        if group.would_advance(acknowledged, upto) {
            self.groups.get_mut(id).advance_cursors(acknowledged, upto);
        }
        decision
    }

    /// Handles a failed delivery: the event is delivered again later, or becomes a dead letter.
    fn nak(&mut self, command: &ArchivedNakCommand, texts: &TextFields<'_>) -> Decision {
        let NakCommand { group_id: id, member_id: member, epoch, cause, .. } = native(command);
        let group = self.groups.get(id).ok_or(Refusal::UnknownGroup)?;
        let event: EventRecord = zerocopy::transmute!(command.event);
        let sequence = event.sequence();
        let last = self.log.sequence();
        let is_possible =
            (1..=last).contains(&sequence) && event.kind_bit() & self.known_kinds() != 0;
        let Some(reported) = event.event().filter(|_| is_possible) else {
            return Err(Refusal::out_of_range(RefusedField::Event, sequence, 1, last));
        };
        let dead_letter = group.dead_letter(sequence);
        // If the event is already a dead letter, use the stored event. The bytes from the consumer
        // do not replace it.
        let event =
            dead_letter.map_or(EventRecord::from(reported), |dead_letter| dead_letter.event);
        let partition = partition_of(event.product());
        if group.partitions_owned_since(member, epoch) >> partition & 1 == 0 {
            return Err(not_member(group, member));
        }
        // A redrive is a single attempt: if it fails, the event is parked again.
        if let Some(dead_letter) = dead_letter.filter(|dead_letter| dead_letter.redrive != 0) {
            return self.park_event(
                id,
                &event,
                dead_letter.attempts.saturating_add(1),
                cause,
                texts,
            );
        }
        if sequence <= group.cursor(partition) {
            return Ok(Outcome::Done { sequence: 0 });
        }
        // If the event is already parked, or is a removed dead letter, the nak changes nothing.
        if group.skips_as_dead_letter(sequence) {
            let parked = dead_letter.map(|it| Outcome::Parked { attempts: it.attempts });
            return Ok(parked.unwrap_or(Outcome::Done { sequence: 0 }));
        }
        let attempts = group.attempts(partition, sequence).saturating_add(1);
        let attempts_max = group.settings().attempts_max;
        let becomes_dead_letter =
            command.is_permanent || (attempts_max != 0 && attempts >= attempts_max);
        if becomes_dead_letter && group.dead_letters.has_capacity() {
            return self.park_event(id, &event, attempts, cause, texts);
        }
        let delay_ms = match command.delay_ms.to_native() {
            0 => settings_rules::backoff_ms(group.settings(), attempts),
            delay_ms => u64::from(delay_ms.min(RETRY_DELAY_MS_MAX)),
        };
        let retry_at_ms = self.log.at_ms().saturating_add(delay_ms);
        self.groups
            .get_mut(id)
            .record_failure(partition, FailingDelivery { sequence, attempts, retry_at_ms });
        Ok(Outcome::Retried { attempts, retry_at_ms })
    }

    /// Turns an event into a dead letter. If the group's settings say so, also cancels its
    /// reservation.
    fn park_event(
        &mut self,
        id: u32,
        event: &EventRecord,
        attempts: u32,
        cause: u32,
        texts: &TextFields<'_>,
    ) -> Decision {
        let dead_letter = GroupDeadLetter {
            event: *event,
            texts: self.dead_letter_texts(id, event, texts),
            attempts,
            parked_ms: self.log.at_ms(),
            cause,
            redrive: 0,
        };
        let group = self.groups.get_mut(id);
        group.park(dead_letter);
        let reason = group.settings().dead_letter_cancel_reason;
        if let (Some(reason), Some(event)) = (reason, event.event()) {
            self.cancel_for_dead_letter(&event, reason);
        }
        Ok(Outcome::Parked { attempts })
    }

    /// The texts of an event that is parked: those of its dead letter, or else those that the
    /// member has sent back. A member of version 1 has none, so then they come from the ledger.
    fn dead_letter_texts(
        &self,
        id: u32,
        event: &EventRecord,
        texts: &TextFields<'_>,
    ) -> Arc<Texts> {
        if let Some(dead_letter) = self.groups.existing(id).dead_letter(event.sequence()) {
            return Arc::clone(&dead_letter.texts);
        }
        let remembered = || TextFields {
            product: self.stock.product_name(event.product()),
            ..event.event().map_or(TextFields::NONE, |it| self.book().reservation_texts(it.id))
        };
        let texts = if texts.is_empty() { remembered() } else { *texts };
        let is_forgotten = self.log.rules().forgets_in_dead_letters
            && event.event().is_some_and(|event| {
                self.orders.was_forgotten_since(&event, texts)
                    || self.lists.may_be_forgotten(&event, self.log.rules())
            });
        Arc::new(if is_forgotten { texts.without_person() } else { texts }.into())
    }

    /// Cancels the reservation of an event, as a client would, if it is still held.
    fn cancel_for_dead_letter(&mut self, event: &Event, reason: u32) {
        if event.kind != EventKind::Reserved || self.log.is_paused() {
            return;
        }
        let Some(slot) = self.orders.find(event.id.0) else { return };
        let record = self.orders.get(slot);
        if !record.is_held_at(self.log.cutoff_ms()) {
            return;
        }
        let product = self.stock.get(record.product).id;
        // The event comes from the consumer, and the id may belong to another reservation now. So
        // compare all fields.
        let reported = (event.sequence, event.product.0, event.user.0, event.quantity);
        if reported == (record.sequence, product, record.user, u64::from(record.quantity)) {
            self.holds().cancel_hold(slot, reason);
        }
    }
}

impl ConsumerGroups {
    fn join(&mut self, name: GroupName, member: u64) -> Decision {
        let id = self.id_of(name)?;
        ensure(member != 0, Refusal::missing(RefusedField::Member))?;
        let group = self.existing(id);
        ensure(!group.is_pool(), Refusal::invalid(InvalidCause::MemberOfPool, member))?;
        if !group.has_member(member) {
            ensure(group.members().len() != GROUP_MEMBERS_MAX, Refusal::Full)?;
            self.get_mut(id).add_member(member);
        }
        let group = self.existing(id);
        Ok(Outcome::JoinedGroup {
            group: id,
            epoch: group.epoch(),
            partitions: group.partitions_of(member),
        })
    }

    fn leave(&mut self, id: u32, member: u64) -> Decision {
        let group = self.get(id).ok_or(Refusal::UnknownGroup)?;
        if group.has_member(member) {
            self.get_mut(id).remove_member(member);
        }
        Ok(Outcome::Done { sequence: 0 })
    }

    /// Acknowledges a redriven dead letter, which removes it.
    fn ack_dead_letter(&mut self, id: u32, member: u64, owned: u64, sequence: u64) -> Decision {
        let group = self.existing(id);
        let redriven = group.dead_letter(sequence).filter(|dead_letter| dead_letter.redrive != 0);
        let dead_letter = redriven.ok_or(Refusal::UnknownDeadLetter)?;
        if owned >> partition_of(dead_letter.event.product()) & 1 == 0 {
            return Err(not_member(group, member));
        }
        self.get_mut(id).drop_dead_letter(sequence);
        Ok(Outcome::Done { sequence: 0 })
    }

    /// Applies a change to a dead letter.
    fn change_dead_letter(
        &mut self,
        command: GroupById,
        change: fn(&mut ConsumerGroup, u64),
    ) -> Decision {
        let GroupById { group_id: id, argument: sequence } = command;
        let group = self.get(id).ok_or(Refusal::UnknownGroup)?;
        ensure(group.dead_letter(sequence).is_some(), Refusal::UnknownDeadLetter)?;
        change(self.get_mut(id), sequence);
        Ok(Outcome::Done { sequence: 0 })
    }

    /// Returns the group with this id. The caller has already checked that it exists.
    fn existing(&self, id: u32) -> &ConsumerGroup {
        self.get(id).expect("the group was found before")
    }

    /// The answer after a group was created or changed, or after its cursors were set.
    fn group_outcome(&self, id: u32) -> Decision {
        Ok(Outcome::GroupStored { group: id, cursor: self.existing(id).min_cursor() })
    }

    pub(super) fn id_of(&self, name: GroupName) -> Result<u32, Refusal> {
        Ok(self.by_name(name).ok_or(Refusal::UnknownGroup)?.id())
    }
}

fn not_member(group: &ConsumerGroup, member: u64) -> Refusal {
    Refusal::NotMember { epoch: group.epoch(), partitions: group.partitions_of(member) }
}
