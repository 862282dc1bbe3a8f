//! Reads on a node that does not lead. The node gets a ReadIndex from the leader first, so its
//! answers are as current as those of the leader.
//!
//! While reads wait and no request is in flight, the node asks the leader for a ReadIndex. All
//! reads that are waiting at this time share this request. Later reads wait for the next request.
//! After the request has arrived, the leader notes its commit index, confirms with a majority that
//! it still leads, and returns this index. The node answers the reads from its own ledger as soon
//! as it has applied this index.
//!
//! If there is no response in time, the node sends a new request with another id to the current
//! leader. Ids are never reused, and responses to an earlier process of the node are ignored.
//!
//! Deliberately not here: reads on the leader (`answer_reads`). A node that does not lead uses
//! its published product states only for display.

use std::collections::VecDeque;

use sluice_protocol::Answer;

use super::applied_ledger::AppliedLedger;
use super::ledger_answers;
use super::outbox::ReplicaOutbox;
use super::peer::PeerMessage;
use super::read_queue::{QueuedRead, ReadQueue};
use super::ticks::{ELECTION_TICKS, ticks_for_ms};
use crate::frontend::BUSY_RETRY_MS;
use crate::request::ReplicaRequest;

/// Ticks after which a request is repeated. This is the election timeout. A leader that cannot
/// confirm a ReadIndex within this time has probably lost contact with a majority.
const RETRY_TICKS: u32 = ELECTION_TICKS as u32;

/// Ticks after which a waiting read is answered with an error. Normally, the budget of the request
/// has ended earlier, and the frontend has already answered the client.
const READ_TIMEOUT_TICKS: u64 = ticks_for_ms(2_000) as u64;

/// Counters of ReadIndex requests between nodes, since the start of the process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FollowerReadCounts {
    /// Reads that this node answered with a ReadIndex of the leader.
    pub answered: u64,
    /// Requests that were repeated because no response arrived in time.
    pub retried: u64,
    /// Requests that were in flight when another node became the leader.
    pub redirected: u64,
    /// Requests of other nodes that this node has answered as the leader.
    pub served_to_followers: u64,
}

/// A request that was sent to the leader.
#[derive(Debug)]
struct ReadIndexRequest {
    id: u64,
    leader: u64,
    ticks: u32,
    /// The reads that wait for the response.
    reads: Vec<QueuedRead>,
}

/// The reads for which this node has asked the leader, and the request that is in flight.
///
/// At most one request is in flight. A read is always in one place: in the [`ReadQueue`], in the
/// request in flight, or in a list that waits for an applied index. If a request fails, its reads
/// return to the front of the queue, so they keep their order.
#[derive(Debug, Default)]
pub(super) struct FollowerReads {
    /// The id of the last request.
    last_request_id: u64,
    in_flight: Option<ReadIndexRequest>,
    /// Reads that can be answered when the given index is applied.
    awaiting_apply: VecDeque<(u64, Vec<QueuedRead>)>,
    /// Reads that have waited too long. They already have their answers.
    timed_out: Vec<Box<ReplicaRequest>>,
    counts: FollowerReadCounts,
}

impl FollowerReads {
    /// Whether no read is waiting here.
    pub(super) fn is_empty(&self) -> bool {
        self.in_flight.is_none() && self.awaiting_apply.is_empty() && self.timed_out.is_empty()
    }

    pub(super) fn counts(&self) -> FollowerReadCounts {
        self.counts
    }

    /// Moves the reads that are answered to `completed`: those that have waited too long, and those
    /// whose index is applied.
    pub(super) fn answer_applied(
        &mut self,
        state: &mut AppliedLedger,
        completed: &mut Vec<Box<ReplicaRequest>>,
    ) {
        completed.append(&mut self.timed_out);
        let applied = state.ledger().index();
        while let Some((_, due)) = self.awaiting_apply.pop_front_if(|(index, _)| *index <= applied)
        {
            for mut read in due {
                ledger_answers::answer_query(state, &mut read.request);
                self.counts.answered += 1;
                completed.push(read.request);
            }
        }
    }

    /// Asks the leader for a ReadIndex, if reads wait in the queue and no request is in flight. A
    /// request to an earlier leader is given up.
    pub(super) fn ask_leader(
        &mut self,
        leader: u64,
        queue: &mut ReadQueue,
        outbox: &mut ReplicaOutbox,
    ) {
        if let Some(request) = self.in_flight.take_if(|request| request.leader != leader) {
            self.counts.redirected += 1;
            queue.put_back(request.reads);
        }
        if self.in_flight.is_none() && !queue.is_empty() {
            self.last_request_id += 1;
            let request_id = self.last_request_id;
            let reads = queue.take_all();
            self.in_flight = Some(ReadIndexRequest { id: request_id, leader, ticks: 0, reads });
            outbox.send(leader, PeerMessage::ReadIndexRequest { request_id });
        }
    }

    /// Handles the leader's response to the request with this id.
    pub(super) fn handle_response(&mut self, leader: u64, request_id: u64, index: u64) {
        if let Some(request) =
            self.in_flight.take_if(|request| (request.leader, request.id) == (leader, request_id))
        {
            self.queue_until_applied(index, request.reads);
        }
    }

    /// Adds reads that can be answered when this index is applied.
    fn queue_until_applied(&mut self, index: u64, reads: Vec<QueuedRead>) {
        self.awaiting_apply.push_back((index, reads));
    }

    /// Returns all waiting reads to the queue, because this node now leads.
    pub(super) fn return_to(&mut self, queue: &mut ReadQueue) {
        queue.put_back(self.take_waiting());
    }

    /// Removes and returns all reads, so that the caller can answer them with an error.
    pub(super) fn drain(&mut self) -> Vec<Box<ReplicaRequest>> {
        let mut requests = std::mem::take(&mut self.timed_out);
        requests.extend(self.take_waiting().into_iter().map(|read| read.request));
        requests
    }

    /// Handles one tick on a node that does not lead: repeats a request without response, and ends
    /// reads that have waited too long. `leader` is 0 if it is unknown.
    pub(super) fn tick(&mut self, now_tick: u64, leader: u64, queue: &mut ReadQueue) {
        if let Some(until) = now_tick.checked_sub(READ_TIMEOUT_TICKS) {
            let mut overdue = self.take_overdue(until);
            overdue.extend(queue.take_overdue(until));
            for mut read in overdue {
                read.request.answer_all(match leader {
                    0 => Answer::not_leader(0),
                    _ => Answer::busy(BUSY_RETRY_MS),
                });
                self.timed_out.push(read.request);
            }
        }
        let Some(request) = &mut self.in_flight else { return };
        request.ticks += 1;
        if let Some(request) = self.in_flight.take_if(|request| request.ticks >= RETRY_TICKS) {
            self.counts.retried += 1;
            queue.put_back(request.reads);
        }
    }

    /// Removes and returns all waiting reads, in the order in which they arrived.
    fn take_waiting(&mut self) -> Vec<QueuedRead> {
        let due = std::mem::take(&mut self.awaiting_apply).into_iter().flat_map(|(_, reads)| reads);
        due.chain(self.in_flight.take().into_iter().flat_map(|request| request.reads)).collect()
    }

    /// Removes and returns the reads that arrived at tick `until` or earlier.
    fn take_overdue(&mut self, until: u64) -> Vec<QueuedRead> {
        let lists = self.awaiting_apply.iter_mut().map(|(_, reads)| reads);
        let lists = lists.chain(self.in_flight.as_mut().map(|request| &mut request.reads));
        let overdue: Vec<QueuedRead> =
            lists.flat_map(|reads| reads.extract_if(.., |read| read.since_tick <= until)).collect();
        self.awaiting_apply.retain(|(_, reads)| !reads.is_empty());
        self.in_flight.take_if(|request| request.reads.is_empty());
        overdue
    }
}
