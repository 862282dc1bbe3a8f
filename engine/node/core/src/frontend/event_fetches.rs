//! Fetches that wait for events, and queries about the stream. A *fetch* is a consumer's request
//! for the next events. Net threads process both without the replica thread. They read the newest
//! events from memory, and request older ones from the event files.
//!
//! Deliberately not here: the choice of events for a member (`stream`), and file access.

use std::collections::VecDeque;
use std::sync::Arc;

use sluice_protocol::consumer_request::{DeadLetterItem, FetchItem, QueryStreamItem};
use sluice_protocol::event::partition_of;
use sluice_protocol::pool::TakeItem;
use sluice_protocol::text::TextList;
use sluice_protocol::{Answer, RefusedField, Status};

use super::{BUSY_RETRY_MS, FrameReply, Frontend, ReplyTarget};
use crate::request::ReplyItems;
use crate::stream::{
    EventBlock, EventFetch, FetchProgress, QueuePositions, SelectedEvents, WorkerName,
};
use crate::time::Moment;

/// The maximum number of fetches that wait in one frontend at the same time. Further ones are
/// answered with `Busy`.
pub(super) const FETCHES_MAX: usize = 1024;

/// The maximum number of events that one read of the event files returns.
pub const EVENTS_PER_FILE_READ_MAX: usize = 4096;

/// The maximum number of reads of the event files that one frontend has in progress.
pub const FILE_READS_MAX: usize = 64;

/// The maximum number of event blocks from files that one frontend keeps in memory. The oldest is
/// dropped first.
const FILE_BLOCKS_MAX: usize = 16;

/// A read of the event files that a frontend requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventFileRead {
    /// Read events from this sequence on, at most [`EVENTS_PER_FILE_READ_MAX`].
    Events(u64),
    /// Find the sequence of the first event at or after this ledger time, in milliseconds.
    Time(u64),
}

/// Why a read of the event files returned no events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventFileReadFailure {
    /// The files cannot be read now. A later read may succeed.
    Busy,
    /// This node does not have the events, and is fetching them from other nodes.
    Absent {
        /// The first sequence after the missing events. This node may have the events from there
        /// on.
        next: u64,
    },
    /// No node of the cluster has the events.
    Lost {
        /// The first sequence after the lost events. Some node may have the events from there on.
        next: u64,
    },
}

/// The result of an [`EventFileRead`].
#[derive(Clone, Debug)]
pub enum EventFileReadResult {
    /// The requested first sequence, and the events from there on.
    Events(u64, Result<Arc<EventBlock>, EventFileReadFailure>),
    /// The requested time, and the sequence of the first event at or after it. `None` means that
    /// the read failed.
    Time(u64, Option<u64>),
}

/// A fetch that waits for events.
#[derive(Debug)]
struct WaitingFetch {
    target: ReplyTarget,
    fetch: EventFetch,
    deadline_ms: u64,
    /// The first sequence that the fetch needs from the event files. `None` if it waits for new
    /// events.
    file_sequence: Option<u64>,
}

/// A request of a pool's worker that waits for new events.
#[derive(Debug)]
pub(super) struct WaitingTake {
    pub(super) target: ReplyTarget,
    pub(super) item: TakeItem,
    pub(super) worker: WorkerName,
    pub(super) deadline_ms: u64,
    /// The last sequence of the stream and the time at the last attempt.
    pub(super) tried_at: (u64, u64),
}

/// The fetches and time lookups of one frontend that are not answered yet, and the events that were
/// read from files for them.
#[derive(Debug, Default)]
pub(super) struct EventFetches {
    waiting: Vec<WaitingFetch>,
    pub(super) takes: Vec<WaitingTake>,
    /// Lookups of the sequence at a ledger time. Each has the target of the reply, the ledger time,
    /// and the deadline.
    time_lookups: Vec<(ReplyTarget, u64, u64)>,
    /// Event blocks read from files, oldest first.
    pub(super) file_blocks: VecDeque<Arc<EventBlock>>,
    /// Reads that the caller has not taken yet.
    new_file_reads: Vec<EventFileRead>,
    /// All reads that are not completed yet, including the new ones.
    file_reads_in_flight: Vec<EventFileRead>,
    /// The version of the consumer groups at the last check.
    groups_version: u64,
}

impl EventFetches {
    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.takes.is_empty() && self.time_lookups.is_empty()
    }

    pub(super) fn request_file_read(&mut self, read: EventFileRead) {
        // If too many reads are in progress, this read is not requested now. A fetch requests it
        // again when it is tried again. A time lookup is answered with `Busy` at its deadline.
        if !self.file_reads_in_flight.contains(&read)
            && self.file_reads_in_flight.len() < FILE_READS_MAX
        {
            self.file_reads_in_flight.push(read);
            self.new_file_reads.push(read);
        }
    }
}

impl Frontend {
    /// Returns the reads of event files that the caller must execute. It returns each result
    /// through [`Frontend::complete_file_read`].
    pub fn drain_file_reads(&mut self) -> std::vec::Drain<'_, EventFileRead> {
        self.event_fetches.new_file_reads.drain(..)
    }

    /// Takes the result of a read, and answers the fetches that waited for it.
    pub fn complete_file_read(&mut self, result: EventFileReadResult, now: Moment) {
        match result {
            EventFileReadResult::Events(from, block) => {
                self.event_fetches
                    .file_reads_in_flight
                    .retain(|read| *read != EventFileRead::Events(from));
                match block {
                    Ok(block) => {
                        if self.event_fetches.file_blocks.len() == FILE_BLOCKS_MAX {
                            self.event_fetches.file_blocks.pop_front();
                        }
                        self.event_fetches.file_blocks.push_back(block);
                        self.retry_fetches(now, true);
                    }
                    Err(failure) => {
                        self.fail_file_fetches(from, failure);
                        self.retry_takes(now, true, Some((from, failure)));
                    }
                }
            }
            EventFileReadResult::Time(time_ms, sequence) => {
                self.event_fetches
                    .file_reads_in_flight
                    .retain(|read| *read != EventFileRead::Time(time_ms));
                let completed = self
                    .event_fetches
                    .time_lookups
                    .extract_if(.., |(_, lookup_ms, _)| *lookup_ms == time_ms);
                for (target, ..) in completed.collect::<Vec<_>>() {
                    let answer = match sequence {
                        Some(sequence) => self.stream_bounds(sequence),
                        None => Answer::busy(BUSY_RETRY_MS),
                    };
                    self.reply_all(target, 1, answer);
                }
            }
        }
    }

    /// Answers a fetch, or lets it wait for events until its deadline.
    pub(super) fn submit_fetch(&mut self, target: ReplyTarget, item: &FetchItem, now: Moment) {
        let fetch = EventFetch::new(item);
        if let Some(answer) = fetch.invalid_field_answer(self.published.applied()) {
            return self.reply_all(target, 1, answer);
        }
        let (group, member) = fetch.member();
        self.published.stream.member_heartbeats.record(group, member, now.mono_ms);
        if self.event_fetches.waiting.len() >= FETCHES_MAX {
            return self.reply_all(target, 1, Answer::busy(BUSY_RETRY_MS));
        }
        let deadline_ms = now.mono_ms + u64::from(fetch.wait_ms());
        let waiting = WaitingFetch { target, fetch, deadline_ms, file_sequence: None };
        if let Some(waiting) = self.try_fetch(waiting, now) {
            self.event_fetches.waiting.push(waiting);
        }
    }

    /// Answers with the first and last sequence of the stream, and with the sequence at the
    /// requested time.
    pub(super) fn answer_stream_query(
        &mut self,
        target: ReplyTarget,
        item: &QueryStreamItem,
        deadline_ms: u64,
    ) {
        let time_ms = item.time_ms();
        let recent = &self.published.stream.recent;
        let bounds = recent.range();
        let sequence = match time_ms {
            0 => Some(0),
            _ if bounds.first > bounds.last => Some(bounds.last + 1),
            _ => recent.first_at_or_after(time_ms),
        };
        match sequence {
            Some(sequence) => {
                let answer = self.stream_bounds(sequence);
                self.reply_all(target, 1, answer);
            }
            None => {
                self.event_fetches.request_file_read(EventFileRead::Time(time_ms));
                self.event_fetches.time_lookups.push((target, time_ms, deadline_ms));
            }
        }
    }

    /// Answers each item with the number of events that the consumer group must process before the
    /// item's event.
    pub(super) fn answer_queue_positions(&mut self, target: ReplyTarget, items: &[DeadLetterItem]) {
        let stream = &self.published.stream;
        let at = self.published.applied();
        let groups = stream.groups();
        let last = stream.recent.last();
        let mut positions = QueuePositions::new(&stream.recent);
        let answer_item = |item: &DeadLetterItem| {
            let Some(group) = groups.get(item.group_id()) else {
                return Answer::status_only(at, Status::UnknownGroup);
            };
            let sequence = item.sequence();
            if sequence > last {
                return Answer::invalid(at, RefusedField::Sequence, sequence, 0, last);
            }
            let cursor = group.cursor(partition_of(item.product()));
            if sequence <= cursor || group.is_acked_alone(sequence) {
                return Answer::queue_position(at, 0, 0, cursor);
            }
            let distance = groups.events_between(group.min_cursor(), sequence);
            let distance = distance.min(groups.lag(group, last));
            let events_ahead = positions.events_before(group, sequence).min(distance);
            Answer::queue_position(
                at,
                events_ahead,
                stream.ack_rates.eta_ms(group.id(), distance),
                cursor,
            )
        };
        let answers = items.iter().map(answer_item).collect();
        self.reply_answers(target, answers);
    }

    /// Tries waiting fetches again if new events may have arrived for them. Tries all of them if a
    /// block of events was read from files, or if the consumer groups have changed.
    pub(super) fn retry_fetches(&mut self, now: Moment, has_new_block: bool) {
        self.retry_takes(now, has_new_block, None);
        let last = self.published.stream.recent.last();
        let gate_shut_answer = self.gate.is_none().then(|| self.published.gate_shut_answer());
        let groups_version = self.published.stream.groups().version();
        let must_try_all = has_new_block
            || std::mem::replace(&mut self.event_fetches.groups_version, groups_version)
                != groups_version;
        for waiting in std::mem::take(&mut self.event_fetches.waiting) {
            // Only the leader answers fetches of a consumer group. A fetch without a group has the
            // group id 0, and any node answers it.
            if let Some(answer) = gate_shut_answer
                && waiting.fetch.member().0 != 0
            {
                self.reply_all(waiting.target, 1, answer);
                continue;
            }
            let is_due = waiting.deadline_ms <= now.mono_ms;
            if !is_due && !must_try_all && !waiting.fetch.has_unscanned(last) {
                self.event_fetches.waiting.push(waiting);
                continue;
            }
            if let Some(waiting) = self.try_fetch(waiting, now) {
                self.event_fetches.waiting.push(waiting);
            }
        }
    }

    /// Answers a fetch if events are available or its deadline has passed. Otherwise returns it, so
    /// that it waits.
    fn try_fetch(&mut self, mut waiting: WaitingFetch, now: Moment) -> Option<WaitingFetch> {
        let at = self.published.applied();
        let stream = &self.published.stream;
        let file_blocks = self.event_fetches.file_blocks.make_contiguous();
        let (head, mut events) = match waiting.fetch.try_complete(stream, file_blocks, at) {
            FetchProgress::Ready(head, events) => (head, events),
            FetchProgress::NoEvents if waiting.deadline_ms <= now.mono_ms => {
                (waiting.fetch.empty_delivery(stream, at), SelectedEvents::default())
            }
            FetchProgress::NoEvents => {
                waiting.file_sequence = None;
                return Some(waiting);
            }
            FetchProgress::NeedsFiles(from) => {
                waiting.file_sequence = Some(from);
                self.event_fetches.request_file_read(EventFileRead::Events(from));
                return Some(waiting);
            }
        };
        // Nodes fill the gaps in their files with the same bytes.
        if !waiting.fetch.requires_local_events() {
            stream.forgotten.hide(&mut events, waiting.fetch.member().0);
        }
        self.counts.delivered_events += events.records.len() as u64;
        let items = ReplyItems::Delivery(head, events.records, events.texts);
        self.replies.push(FrameReply { target: waiting.target, items });
        None
    }

    /// Answers the fetches whose events could not be read from the files.
    fn fail_file_fetches(&mut self, from: u64, failure: EventFileReadFailure) {
        let failed = self
            .event_fetches
            .waiting
            .extract_if(.., |waiting| waiting.file_sequence == Some(from));
        let at = self.published.applied();
        for waiting in failed.collect::<Vec<_>>() {
            let stream = &self.published.stream;
            let head = match failure {
                EventFileReadFailure::Absent { next } | EventFileReadFailure::Lost { next }
                    if waiting.fetch.requires_local_events() =>
                {
                    waiting.fetch.missing_event_delivery(stream, at, next)
                }
                EventFileReadFailure::Lost { next } => {
                    waiting.fetch.delivery_header(stream, Answer::gap(at, next))
                }
                EventFileReadFailure::Absent { .. } | EventFileReadFailure::Busy => {
                    self.reply_all(waiting.target, 1, Answer::busy(BUSY_RETRY_MS));
                    continue;
                }
            };
            let items = ReplyItems::Delivery(head, Vec::new(), TextList::new());
            self.replies.push(FrameReply { target: waiting.target, items });
        }
    }

    /// Answers the time lookups whose deadline has passed.
    pub(super) fn expire_time_lookups(&mut self, now: Moment) {
        let expired = self
            .event_fetches
            .time_lookups
            .extract_if(.., |(.., deadline_ms)| *deadline_ms <= now.mono_ms);
        for (target, ..) in expired.collect::<Vec<_>>() {
            self.reply_all(target, 1, Answer::busy(BUSY_RETRY_MS));
        }
    }

    /// The answer to a stream query: the first and last sequence of the stream, and `sequence`,
    /// which is the sequence at the requested time.
    fn stream_bounds(&self, sequence: u64) -> Answer {
        let bounds = self.published.stream.recent.range();
        Answer::delivery(self.published.applied(), bounds.first, bounds.last, sequence)
    }
}
