//! Handles the replies to fetches: new events, moved partitions, and events that retention has
//! deleted.
//!
//! After partitions have moved, the consumer reads the stream again from the group's cursor. In the
//! partitions that it keeps, it skips the events that the application already has. It forgets the
//! fetched events that the application has not seen yet, because the server sends them again.

use sluice_protocol::Status;
use sluice_protocol::consumer_request::{FetchItem, MemberItem};
use sluice_protocol::consumer_response::DeliveryHeader;
use sluice_protocol::event::EventRecord;
use sluice_protocol::text::TextList;

use super::{ConsumerNotice, DeliveryTracker, PARTITION_COUNT, partition_index};
use crate::consume::delivery_states::{DeliveryEvent, DeliveryState};
use crate::consume::error::ConsumeError;
use crate::outcome::InvalidField;

/// A fetch without a reply yet, and the state at the time when it was sent.
#[derive(Clone, Debug)]
pub(crate) struct PendingFetch {
    number: u64,
    scanned_upto: u64,
    is_heartbeat: bool,
    acked_upto: [u64; PARTITION_COUNT],
}

/// What the consumer does after a fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FetchAction {
    /// Send the next fetch.
    Continue,
    /// Join the group again, because it has removed this member.
    Rejoin,
    /// Wait before the next fetch, for example because an event was damaged.
    RetryLater,
    /// End the consumer. A retry would fail too.
    End,
}

impl DeliveryTracker {
    /// Returns the identity of this member, as requests contain it.
    pub(crate) fn member_item(&self) -> MemberItem {
        MemberItem::new(self.assignment.group, self.assignment.member)
    }

    /// Returns the next fetch. It requests either the following events or, as a heartbeat, only the
    /// assignment of partitions.
    pub(crate) fn next_fetch(
        &mut self,
        is_heartbeat: bool,
        events_max: u32,
        wait_ms: u32,
    ) -> (FetchItem, PendingFetch) {
        self.fetch_count += 1;
        let acked_upto = std::array::from_fn(|partition| self.partitions[partition].acked_upto);
        let pending_fetch = PendingFetch {
            number: self.fetch_count,
            scanned_upto: self.scanned_upto,
            is_heartbeat,
            acked_upto,
        };
        // A heartbeat has epoch 0. This differs from the epoch of the group, so the server answers
        // at once and without events.
        let (epoch, wait_ms) = if is_heartbeat { (0, 0) } else { (self.assignment.epoch, wait_ms) };
        let item = FetchItem::new(self.member_item(), epoch)
            .starting_after(self.scanned_upto, self.redriven_upto)
            .with_events_max(events_max)
            .with_wait_ms(wait_ms);
        (item, pending_fetch)
    }

    /// Handles the reply to a fetch. `texts` are those of its rows, of which the header is one.
    pub(crate) fn handle_fetch_reply(
        &mut self,
        header: &DeliveryHeader,
        events: &[EventRecord],
        texts: &TextList,
        pending_fetch: &PendingFetch,
    ) -> FetchAction {
        // The status determines the meaning of the numbers.
        let numbers = header.answer.numbers();
        match header.answer.status() {
            Some(Status::Done) => {}
            Some(Status::Gap) => {
                let [first_retained, ..] = numbers;
                let is_passed = self.passes_restores && header.answer.is_gap_of_restore();
                return self.skip_gap(first_retained, is_passed, pending_fetch);
            }
            Some(Status::NotMember) => {
                let [epoch, partitions, _] = numbers;
                if partitions == 0 {
                    return FetchAction::Rejoin;
                }
                self.apply_assignment(epoch, partitions);
                return FetchAction::Continue;
            }
            Some(Status::UnknownGroup) => return FetchAction::End,
            Some(Status::Invalid) => {
                let error = InvalidField::from_answer(&header.answer)
                    .map(ConsumeError::InvalidGroupSettings);
                self.notices.extend(error.map(ConsumerNotice::Error));
                return FetchAction::End;
            }
            _ => return FetchAction::RetryLater,
        }
        self.is_assignment_stale = false;
        if (header.epoch(), header.partitions())
            != (self.assignment.epoch, self.assignment.partitions)
        {
            self.apply_assignment(header.epoch(), header.partitions());
            return FetchAction::Continue;
        }
        if pending_fetch.is_heartbeat {
            return FetchAction::Continue;
        }
        let [scanned_upto, ..] = numbers;
        self.accept_events(header, scanned_upto, events, texts, pending_fetch)
    }

    /// Stores the received events. The server has read the stream up to `scanned_upto`.
    fn accept_events(
        &mut self,
        header: &DeliveryHeader,
        scanned_upto: u64,
        events: &[EventRecord],
        texts: &TextList,
        pending_fetch: &PendingFetch,
    ) -> FetchAction {
        for (record, row) in events.iter().zip(1..) {
            let Some(event) = DeliveryEvent::from_record(record, texts.get(row)) else {
                return self.handle_damaged();
            };
            if event.is_redriven {
                self.accept_redriven(event, pending_fetch);
            } else if event.content.sequence > self.scanned_upto {
                self.accept_event(event, pending_fetch);
                self.scanned_upto = record.sequence();
            }
        }
        self.scanned_upto = self.scanned_upto.max(scanned_upto);
        self.redriven_upto = header.last_redrive();
        self.redriven_acked.retain(|(_, fetch)| *fetch >= pending_fetch.number);
        self.damaged_after = None;
        self.wake();
        FetchAction::Continue
    }

    /// Stores an event for delivery, unless the application has already received it.
    fn accept_event(&mut self, event: DeliveryEvent, pending_fetch: &PendingFetch) {
        let partition = partition_index(&event);
        let sequence = event.content.sequence;
        if self.assignment.partitions & (1 << partition) == 0 {
            return;
        }
        if sequence <= self.partitions[partition].delivered_upto {
            if sequence > pending_fetch.acked_upto[partition] {
                return;
            }
            // The server has sent an event that was already acknowledged before this fetch was
            // sent. This means that an operator has moved the group back.
            self.revoke_partition(partition);
        }
        self.partitions[partition].add_ready(sequence);
        self.ready.push_back(event);
    }

    /// Stores a redriven dead letter for delivery, unless it is already stored, delivered or
    /// acknowledged.
    fn accept_redriven(&mut self, event: DeliveryEvent, pending_fetch: &PendingFetch) {
        let sequence = event.content.sequence;
        let is_known = self.redriven.iter().any(|delivery| delivery.sequence() == sequence)
            || self.redriven_ready.iter().any(|event| event.content.sequence == sequence);
        let is_acked = self
            .redriven_acked
            .iter()
            .any(|(acked, fetch)| *acked == sequence && *fetch >= pending_fetch.number);
        if !is_known && !is_acked {
            self.redriven_ready.push_back(event);
        }
    }

    /// Skips the events before `first_retained`, which retention has deleted. A gap that is passed
    /// gets no notice.
    fn skip_gap(
        &mut self,
        first_retained: u64,
        is_passed: bool,
        pending_fetch: &PendingFetch,
    ) -> FetchAction {
        self.is_assignment_stale = false;
        let to = first_retained.saturating_sub(1);
        // The gap starts after the last event that this consumer has read in this epoch. If it has
        // not read any, the gap starts after the group's cursor at the time when the consumer was
        // opened. If this cursor is after the gap, the group was moved back to an unknown position.
        // The reported gap then starts at the first event of the stream.
        let start_cursor = if self.initial_cursor < to { self.initial_cursor } else { 0 };
        let from = pending_fetch.scanned_upto.max(start_cursor) + 1;
        if from <= to && to > self.scanned_upto && !is_passed {
            self.gaps += 1;
            if let Some(open_gaps) = &mut self.open_gaps {
                open_gaps.push((from, to));
            }
            self.push_notice(ConsumerNotice::Gap { from, to });
        }
        self.scanned_upto = self.scanned_upto.max(to);
        self.wake();
        FetchAction::Continue
    }

    /// Handles a damaged event. The consumer requests it again at once. If it is still damaged, the
    /// application gets one error.
    fn handle_damaged(&mut self) -> FetchAction {
        let after = self.scanned_upto;
        match self.damaged_after {
            Some((sequence, is_reported)) if sequence == after => {
                self.damaged_after = Some((after, true));
                if !is_reported {
                    self.push_notice(ConsumerNotice::Error(ConsumeError::Damaged { after }));
                }
                self.wake();
                FetchAction::RetryLater
            }
            _ => {
                self.damaged_after = Some((after, false));
                self.wake();
                FetchAction::Continue
            }
        }
    }

    /// Applies a new assignment: the group has a new epoch, in which this member has these
    /// partitions.
    pub(crate) fn apply_assignment(&mut self, epoch: u64, partitions: u64) {
        self.collect_done();
        for index in 0..PARTITION_COUNT {
            if partitions & (1 << index) == 0 {
                self.revoke_partition(index);
            } else {
                self.outstanding -= self.partitions[index].discard_undelivered();
                self.partitions[index].acked_in_epoch = 0;
            }
        }
        self.revoke_redriven(partitions);
        self.ready.clear();
        self.assignment.epoch = epoch;
        self.assignment.partitions = partitions;
        self.scanned_upto = 0;
        self.is_assignment_stale = false;
        self.damaged_after = None;
        self.ack_counter.flush_progress.notify_waiters();
        self.wake();
    }

    /// Revokes the redriven dead letters whose partition has moved. Also forgets those that the
    /// application has not received, because the next fetch returns them again.
    fn revoke_redriven(&mut self, partitions: u64) {
        let mut revoked = 0;
        let mut has_lost_acks = false;
        let mut has_revoked_deliveries = false;
        self.redriven.retain(|delivery| {
            let is_kept = partitions & (1 << partition_index(delivery.event())) != 0;
            let was_received =
                !delivery.is_in(DeliveryState::Undelivered) || delivery.nak_stage.is_some();
            if is_kept && was_received {
                return true;
            }
            revoked += 1;
            has_lost_acks |= delivery.is_in(DeliveryState::Done);
            has_revoked_deliveries |= delivery.revoke();
            false
        });
        self.outstanding -= revoked;
        self.has_lost_acks |= has_lost_acks;
        self.has_revoked_deliveries |= has_revoked_deliveries;
        self.redriven_ready.clear();
        self.redriven_upto = 0;
    }

    /// Revokes the deliveries of a partition, because it moves to another member or restarts at an
    /// earlier event.
    fn revoke_partition(&mut self, index: usize) {
        let partition = std::mem::take(&mut self.partitions[index]);
        self.outstanding -= partition.outstanding.len();
        self.has_lost_acks |= partition.has_unconfirmed_ack()
            || partition.outstanding.iter().any(|delivery| delivery.is_in(DeliveryState::Done));
        for delivery in &partition.outstanding {
            self.has_revoked_deliveries |= delivery.revoke();
        }
    }
}
