//! How simulated consumers process delivered events. A consumer either records an event in its
//! table (the *effect* of the event) and acknowledges it, or reports a failure.
//!
//! Deliberately not here: when they fetch events (`consumer_requests`).

use std::collections::BTreeMap;

use sluice_core::fault::mutant;
use sluice_model::group_operation::GroupOperation;
use sluice_model::history::RecordedDelivery;
use sluice_protocol::Status;
use sluice_protocol::consumer_request::{AckItem, MemberItem, NakItem};
use sluice_protocol::event::partition_of;

use super::consumers::{SimConsumer, SimConsumers, SimMembership, US_PER_MS};
use crate::coverage::{Coverage, Path};

impl SimConsumers {
    /// Processes the answer to a fetch. Returns the delay until the next action, in microseconds.
    pub(super) fn handle_delivery(
        &mut self,
        index: usize,
        delivery: &RecordedDelivery,
        nodes: &[u64],
        coverage: &mut Coverage,
    ) -> u64 {
        let answer = delivery.head.answer;
        let group = self.consumers[index].group;
        let Some(membership) = self.consumers[index].membership.clone() else { return US_PER_MS };
        match answer.status() {
            Some(Status::Busy | Status::NotLeader | Status::OutcomeUnknown) => {
                return self.handle_rejection(index, &answer, nodes);
            }
            Some(Status::Gap) => {
                coverage.hit(Path::GapReported);
                let [first_stored, ..] = answer.numbers();
                let table =
                    &mut self.groups[group].stores.entry(membership.group).or_default().table;
                table.skippable_upto = table.skippable_upto.max(first_stored - 1);
                if let Some(membership) = &mut self.consumers[index].membership {
                    membership.scanned_upto = first_stored - 1;
                }
                return US_PER_MS;
            }
            Some(Status::Done) => {}
            _ => {
                self.consumers[index].membership = None;
                return 100 * US_PER_MS;
            }
        }
        let [_, last, _] = answer.numbers();
        self.groups[group].last = self.groups[group].last.max(last);
        let (epoch, partitions) = (delivery.head.epoch(), delivery.head.partitions());
        if epoch != membership.epoch {
            coverage.hit(Path::EpochChanged);
            let consumer = &mut self.consumers[index];
            consumer.outbox.clear();
            let new_membership = SimMembership {
                epoch,
                partitions,
                scanned_upto: 0,
                acked: 0,
                last_redrive: 0,
                waiting_partitions: BTreeMap::new(),
                ..membership
            };
            // The answer may come from a lagging node, and be older than what the consumer already
            // knows.
            consumer.membership = (epoch > membership.epoch).then_some(new_membership);
            return US_PER_MS;
        }
        let Some(membership) = self.apply_effects(index, membership, delivery) else {
            coverage.hit(Path::ConsumerFenced);
            self.consumers[index].membership = None;
            self.consumers[index].outbox.clear();
            return US_PER_MS;
        };
        self.consumers[index].membership = Some(membership);
        self.random.log_uniform(1, 200) * US_PER_MS
    }

    /// Applies the effects of events, and decides how each is acknowledged. Returns `None` if a
    /// member with a later epoch has already written to the table.
    fn apply_effects(
        &mut self,
        index: usize,
        mut membership: SimMembership,
        delivery: &RecordedDelivery,
    ) -> Option<SimMembership> {
        let Self { random, groups, consumers, is_healed, .. } = self;
        let consumer = &mut consumers[index];
        let store = groups[consumer.group].stores.entry(membership.group).or_default();
        let (member, epoch) =
            (MemberItem::new(membership.group, consumer.member_id), membership.epoch);
        let fails_one_in = if *is_healed { 0 } else { 30 };
        let mut failed = Vec::new();
        for event in &delivery.events {
            let (sequence, partition) = (event.sequence(), partition_of(event.product()));
            let fails = fails_one_in != 0 && random.chance(1, fails_one_in);
            if membership.waiting_partitions.contains_key(&partition) && !event.is_redriven() {
                continue;
            }
            if fails {
                // The cause is an arbitrary number.
                let cause = 9;
                let nak = NakItem::new(member, epoch, *event, cause);
                let nak = if random.chance(1, 5) { nak.without_retry() } else { nak };
                consumer.outbox.push_back(GroupOperation::Nak(nak));
                if !event.is_redriven() {
                    membership.waiting_partitions.insert(partition, sequence);
                    failed.push((partition, sequence - 1));
                    consumer.fetches_until_retry = random.between(1, 4) as u32;
                }
                continue;
            }
            let (cursor, writer_epoch) =
                store.partitions.get(&partition).copied().unwrap_or((0, 0));
            if writer_epoch > epoch {
                return None;
            }
            if event.is_redriven() {
                store.redriven.insert(sequence);
                store.table.effects.entry(sequence).or_insert(1);
                consumer
                    .outbox
                    .push_back(GroupOperation::Ack(AckItem::new(member, epoch, 0, sequence)));
                store.partitions.insert(partition, (cursor, epoch));
                continue;
            }
            if sequence > cursor {
                store.partitions.insert(partition, (sequence, epoch));
                mutant!(CursorBeforeEffect if random.chance(1, 20) => continue);
                // A redriven dead letter has already had its effect. After a seek, it may be
                // delivered again, together with the other events.
                if !store.redriven.contains(&sequence) {
                    *store.table.effects.entry(sequence).or_default() += 1;
                }
            }
        }
        push_acks(consumer, &mut membership, delivery, failed);
        Some(membership)
    }
}

/// Updates the member's position to the end of the delivery, and queues its acknowledgements.
/// `failed` contains each partition with a failed event, and the sequence before this event.
fn push_acks(
    consumer: &mut SimConsumer,
    membership: &mut SimMembership,
    delivery: &RecordedDelivery,
    failed: Vec<(u32, u64)>,
) {
    let (member, epoch) = (MemberItem::new(membership.group, consumer.member_id), membership.epoch);
    let [upto, ..] = delivery.head.answer.numbers();
    (membership.scanned_upto, membership.last_redrive) = (upto, delivery.head.last_redrive());
    let waiting_partitions =
        membership.waiting_partitions.keys().fold(0_u64, |mask, partition| mask | 1 << partition);
    let partitions = membership.partitions & !waiting_partitions;
    if upto > membership.acked && partitions != 0 {
        consumer
            .outbox
            .push_back(GroupOperation::Ack(AckItem::new(member, epoch, partitions, upto)));
        membership.acked = upto;
    }
    for (partition, sequence_before) in failed {
        let ack = AckItem::new(member, epoch, 1 << partition, sequence_before);
        consumer.outbox.push_back(GroupOperation::Ack(ack));
    }
}
