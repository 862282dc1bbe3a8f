//! Checks deliveries to consumer groups, and their effects. An event *takes effect* when a consumer
//! stores the result of processing it. A delivery must contain exactly the events that the group
//! has for this member at the index of the delivery. At the end, each selected event must have
//! taken effect exactly once.
//!
//! The expected partitions, epochs, cursors and dead letters come from the model. The model is
//! compared with the real group when entries are applied. Deliberately not here: checks of the
//! content of an event (`stream`).

use std::collections::BTreeMap;

use sluice_model::history::RecordedDelivery;
use sluice_model::model::{ModelGroup, Timeline};
use sluice_model::violation::Violation;
use sluice_protocol::Status;
use sluice_protocol::event::{EventRecord, PARTITIONS, partition_of};

use super::setup::violation;
use super::stream;

/// The effects that the consumers of a group have recorded in their own storage.
#[derive(Clone, Debug, Default)]
pub struct EffectTable {
    /// For each sequence, how often its event has taken effect.
    pub effects: BTreeMap<u64, u32>,
    /// Events up to this sequence may be missing, because an operator moved the cursors of the
    /// group, or a node reported a gap.
    pub skippable_upto: u64,
}

/// Checks each delivery, and the recorded effects at the end.
#[derive(Debug, Default)]
pub struct GroupChecker {
    /// The number of checked deliveries and effects.
    pub checks: u64,
}

impl GroupChecker {
    /// Checks a node's answer to a fetch.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_delivery(
        &mut self,
        node: u64,
        delivery: &RecordedDelivery,
        stream: &mut stream::StreamChecker,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        self.checks += 1;
        let RecordedDelivery { item, head, events } = delivery;
        let (member, status, at) = (item.member, head.answer.status(), head.answer.as_of());
        // `Busy` and all statuses with a higher number say nothing about the group.
        if head.answer.status_byte() >= Status::Busy as u8 {
            return Ok(());
        }
        if at.index > timeline.last_index() || timeline.at(at.index) != at {
            return violation!(
                "groups",
                "node {node} delivers as of {at:?}, which is not a position of the log"
            );
        }
        events
            .iter()
            .try_for_each(|event| stream.check_event(node, "delivers", event, timeline))?;
        let group = match member.group_id() {
            0 => None,
            id => match timeline.group(id, at.index) {
                None if status == Some(Status::UnknownGroup) => return Ok(()),
                None => {
                    return violation!("groups", "node {node}: {head:?} for unknown group {id}");
                }
                Some(group) => Some(&**group),
            },
        };
        let is_member = group.is_none_or(|group| group.has_member(member.member_id()));
        if !is_member || status == Some(Status::NotMember) {
            return if is_member == (status != Some(Status::NotMember)) {
                Ok(())
            } else {
                violation!("groups", "node {node}: {head:?} to {item:?}, is a member: {is_member}")
            };
        }
        let (epoch, partitions) = group
            .map_or((0, u64::MAX), |group| (group.epoch, group.partitions_of(member.member_id())));
        if (head.epoch(), head.partitions()) != (epoch, partitions) {
            return violation!(
                "groups",
                "node {node}: {head:?} to {item:?}, expected epoch {epoch} and partitions \
                 {partitions:x}"
            );
        }
        // `Done` contains the last scanned sequence, the last sequence of the stream, and the first
        // stored sequence. `Gap` contains only the first stored sequence.
        let [upto_or_first_stored, last, first_stored] = head.answer.numbers();
        if status == Some(Status::Gap) {
            return stream.check_first_event(node, upto_or_first_stored);
        }
        stream.check_first_event(node, first_stored)?;
        let last_event = timeline.sequence_at(at.index);
        // The scanned sequence may exceed `last` if the consumer has read further on another node.
        if last > last_event || upto_or_first_stored > last.max(item.scanned_upto()) {
            return violation!(
                "groups",
                "node {node}: {head:?}, but the last event was {last_event}"
            );
        }
        if epoch != item.epoch() {
            return check_empty(node, delivery);
        }
        check_complete(node, delivery, group, partitions, timeline)
    }

    /// Checks that each acknowledged event has taken effect exactly once. Call this when no request
    /// is in flight.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_idle<'a>(
        &mut self,
        tables: impl Iterator<Item = (u32, &'a EffectTable)>,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        for (id, table) in tables {
            if let Some((sequence, count)) = table.effects.iter().find(|(_, count)| **count != 1) {
                return violation!(
                    "groups",
                    "event {sequence} took effect {count} times in group {id}"
                );
            }
            let Some(group) = timeline.group(id, timeline.last_index()) else { continue };
            let from = table.skippable_upto.max(group.start) + 1;
            for event in
                (from..=timeline.last_event()).filter_map(|sequence| timeline.event(sequence))
            {
                self.checks += 1;
                let must_take_effect =
                    group.wants(event) && !group.all_dead_letters.contains(&event.sequence);
                let cursor = group.partitions[partition_of(event.product) as usize].cursor;
                if !must_take_effect
                    || event.sequence > cursor
                    || table.effects.contains_key(&event.sequence)
                {
                    continue;
                }
                return violation!(
                    "groups",
                    "event {} is acknowledged in group {id}, but never took effect",
                    event.sequence
                );
            }
        }
        Ok(())
    }
}

/// Checks that a delivery to a member with an old epoch contains no events.
fn check_empty(node: u64, delivery: &RecordedDelivery) -> Result<(), Violation> {
    let RecordedDelivery { item, head, events } = delivery;
    match events.is_empty() {
        true => Ok(()),
        false => violation!(
            "groups",
            "node {node} delivers events to epoch {}, which is not the current one: {head:?}",
            item.epoch()
        ),
    }
}

/// Checks that a delivery contains all events that the member must receive, and no others.
fn check_complete(
    node: u64,
    delivery: &RecordedDelivery,
    group: Option<&ModelGroup>,
    partitions: u64,
    timeline: &Timeline,
) -> Result<(), Violation> {
    let RecordedDelivery { item, head, events } = delivery;
    let own_partitions = (0..PARTITIONS).filter(|partition| partitions >> partition & 1 == 1);
    let cursor = group.map_or(0, |group| {
        own_partitions
            .map(|partition| group.partitions[partition as usize].cursor)
            .min()
            .unwrap_or(0)
    });
    let (after, [upto, ..]) = (item.scanned_upto().max(cursor), head.answer.numbers());
    let (redriven, regular): (Vec<&EventRecord>, Vec<&EventRecord>) =
        events.iter().partition(|event| event.is_redriven());
    let expected: Vec<u64> = (after + 1..=upto)
        .filter_map(|sequence| timeline.event(sequence))
        .filter(|event| group.is_none_or(|group| group.delivers(event, partitions)))
        .map(|event| event.sequence)
        .collect();
    let delivered: Vec<u64> = regular.iter().map(|event| event.sequence()).collect();
    if delivered != expected {
        return violation!(
            "groups",
            "node {node} delivers {delivered:?} between {after} and {upto}, expected {expected:?}: \
             {item:?}"
        );
    }
    let Some(group) = group else { return Ok(()) };
    let failed_deliveries = |event: &EventRecord| match group.dead_letters.get(&event.sequence()) {
        Some(dead_letter) => dead_letter.attempts,
        None => {
            let failing = group.failing.get(&partition_of(event.product()));
            failing
                .filter(|(sequence, ..)| *sequence == event.sequence())
                .map_or(0, |(_, attempts, _)| *attempts)
        }
    };
    if let Some(event) =
        events.iter().find(|event| u32::from(event.attempts()) != failed_deliveries(event).min(255))
    {
        return violation!(
            "groups",
            "node {node} reports event {} with {} failed deliveries, expected {}",
            event.sequence(),
            event.attempts(),
            failed_deliveries(event).min(255)
        );
    }
    let is_not_redriven = |event: &&&EventRecord| {
        let dead_letter = group.dead_letters.get(&event.sequence());
        dead_letter.is_none_or(|dead_letter| {
            dead_letter.redrive <= item.last_redrive() || dead_letter.redrive > head.last_redrive()
        })
    };
    match redriven.iter().find(is_not_redriven) {
        None => Ok(()),
        Some(event) => {
            violation!(
                "groups",
                "node {node} redelivers event {}, but it was not redriven",
                event.sequence()
            )
        }
    }
}
