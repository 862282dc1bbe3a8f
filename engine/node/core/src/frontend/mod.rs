//! The frontend of a net thread. It takes whole frames of requests, and answers as many requests as
//! possible from published state. It sends the other requests to the replica, keeps those that it
//! must defer, and puts the answers of each frame together.
//!
//! - `hold_requests`: takes frames of holds; `deferred`: the holds that cannot be decided yet
//! - `hold_attempt`: one hold until it is decided; `hold_decision`: decides it
//! - `hold_tickets`, `room_passage`: its tickets, and what their rooms say
//! - `access`: checks a ticket, the ban of its user, and the rate limits
//! - `published_view`: what the rule of admission sees of the published state
//! - `seen_products`: what a decision reads; `crowds`: the holds that share one refusal
//! - `join_requests`: decides which joins reach the log
//! - `line_requests`: places, and claims of tickets; `door_requests`: bulletins of doors
//! - `event_fetches`: fetches that wait for events
//! - `pool_requests`: the requests of the workers of pools
//! - `staff_requests`: the requests of the console
//! - `older`: what only a ledger of an earlier release needs
//! - `pending_frames`: frames that wait for answers
//! - `operations`: what the frontend does with each kind of request
//! - [`mod@fair_queue`]: connections that wait for capacity, and their order
//! - [`buffer_budget`]: memory that connections use for buffers
//! - `load`: the limits and the counters of a frontend
//! - `routing`: sends the decided holds of a frame to the replica
//!
//! The caller has these duties:
//!
//! 1. Call [`Frontend::submit`] for each request for which [`Frontend::has_capacity`] returns true.
//! 2. Send the requests from [`Frontend::drain_outgoing`] to the replica. If its queue does not
//!    accept a request, pass the request to [`Frontend::return_unsent`]. Pass each request that the
//!    replica has answered to [`Frontend::complete`].
//! 3. Pass the replies from [`Frontend::drain_replies`] to the sessions.
//! 4. Execute the reads from [`Frontend::drain_file_reads`] on the event files, and pass the
//!    results to [`Frontend::complete_file_read`].
//! 5. While [`Frontend::needs_recheck`] returns true, call [`Frontend::recheck`] after each apply
//!    of the replica. While [`Frontend::has_deferred`] returns true, also call it when a ReadIndex
//!    is confirmed, and every few milliseconds.
//! 6. Call [`Frontend::expire`] regularly, so that frames end at their deadlines.
//!
//! The frontend relies on the published state and the gate in it. Deliberately not here: sockets,
//! queues, threads.

mod access;
pub mod buffer_budget;
mod crowds;
mod deferred;
mod door_requests;
mod event_fetches;
pub mod fair_queue;
mod hold_attempt;
mod hold_decision;
mod hold_requests;
mod hold_tickets;
mod join_requests;
mod line_requests;
mod load;
mod memory_limit;
mod older;
mod operations;
mod pending_frames;
mod pool_requests;
mod published_view;
mod room_passage;
mod routing;
mod seen_products;
mod staff_requests;

use std::collections::VecDeque;
use std::sync::Arc;

use slab::Slab;
use sluice_protocol::InvalidCause;
use sluice_protocol::consumer_response::GroupReply;
use sluice_protocol::operation::{Effect, Operation};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::TextList;
use sluice_protocol::{Answer, Status};

use self::crowds::SharedRefusals;
use self::deferred::DeferredRequest;
use self::event_fetches::EventFetches;
pub use self::event_fetches::{
    EVENTS_PER_FILE_READ_MAX, EventFileRead, EventFileReadFailure, EventFileReadResult,
    FILE_READS_MAX,
};
use self::hold_decision::HoldScratch;
pub use self::load::{FrontendCounts, FrontendLimits};
use self::operations::{leads_to_sales, must_await_resume};
pub use self::pending_frames::{FrameReply, ReplyTarget};
use self::pending_frames::{NewFrame, PendingFrame};
use crate::gate::{Gate, LentTokens};
use crate::ledger::key_reader::KeyReader;
use crate::ledger::settings::FULL_RETRY_MS;
use crate::published::{MemoryLevel, PublishedState, RefusalCounter};
use crate::request::{
    BATCH_LEN_MAX, FrameTexts, ReplicaOperation, ReplicaRequest, ReplyItems, RequestOrigin,
    rows_mut,
};
use crate::session::RequestItems;
use crate::time::Moment;

/// How long clients should wait before they try again when the server is busy, in milliseconds.
pub const BUSY_RETRY_MS: u32 = 5;

/// How long clients should wait before they try again when the disk has too little space for their
/// request, in milliseconds.
const DISK_FULL_RETRY_MS: u32 = Answer::DISK_FULL_RETRY_MS;

/// Decides the requests of one net thread, which owns it. The module documentation lists the duties
/// of the caller.
#[derive(Debug)]
pub struct Frontend {
    thread: u16,
    limits: FrontendLimits,
    published: Arc<PublishedState>,
    /// It exists while `gate` does.
    keys: Option<KeyReader>,
    pending_frames: Slab<PendingFrame>,
    deferred: VecDeque<DeferredRequest>,
    deferred_items: usize,
    hold_scratch: HoldScratch,
    shared_refusals: SharedRefusals,
    /// Whether the replica knows that the first deferred request has waited long.
    has_long_wait: bool,
    event_fetches: EventFetches,
    outgoing: Vec<Box<ReplicaRequest>>,
    replies: Vec<FrameReply>,
    /// The number of requests that are at the replica.
    in_flight: usize,
    /// The number of items in these requests.
    items_in_flight: usize,
    counts: FrontendCounts,
    refusal_counter: RefusalCounter,
    deal_refusal_counter: RefusalCounter,
    /// The gate of the current Raft term. `None` while the gate is shut: this node does not lead,
    /// or it leads but cannot admit requests.
    gate: Option<Arc<Gate>>,
    /// The serial number of the last pending frame. The keys of `pending_frames` are reused, so
    /// this number shows whether an answer belongs to the current frame with its key.
    serial: u32,
}

impl Frontend {
    /// Creates the frontend of net thread `thread`.
    pub fn new(thread: u16, published: Arc<PublishedState>, limits: FrontendLimits) -> Self {
        Self {
            thread,
            limits,
            keys: None,
            published,
            pending_frames: Slab::new(),
            deferred: VecDeque::new(),
            deferred_items: 0,
            hold_scratch: HoldScratch::default(),
            shared_refusals: SharedRefusals::default(),
            has_long_wait: false,
            refusal_counter: RefusalCounter::new(false),
            deal_refusal_counter: RefusalCounter::new(true),
            event_fetches: EventFetches::default(),
            outgoing: Vec::new(),
            replies: Vec::new(),
            in_flight: 0,
            items_in_flight: 0,
            counts: FrontendCounts::default(),
            gate: None,
            serial: 0,
        }
    }

    /// Takes one frame of requests. `budget_ms` is its time limit. 0 means the default.
    pub fn submit(
        &mut self,
        target: ReplyTarget,
        request: RequestItems<'_>,
        budget_ms: u32,
        now: Moment,
    ) {
        self.submit_with_texts(target, (request, FrameTexts::default()), budget_ms, now);
    }

    /// Like [`Frontend::submit`], for a frame that may have texts.
    pub fn submit_with_texts(
        &mut self,
        target: ReplyTarget,
        (request, texts): (RequestItems<'_>, FrameTexts),
        budget_ms: u32,
        now: Moment,
    ) {
        self.refresh_gate();
        if self.gate.is_none() && !self.can_answer_without_gate(request) {
            let answer = self.published.gate_shut_answer();
            self.reply_all(target, request.len(), answer);
            return;
        }
        if self.published.is_paused() && must_await_resume(request) {
            return self.reply_all(target, request.len(), Answer::busy(Answer::RESTORED_RETRY_MS));
        }
        if self.published.is_fenced() && leads_to_sales(request.operation()) {
            return self.reply_all(target, request.len(), Answer::busy(Answer::FENCED_RETRY_MS));
        }
        let is_full = self.in_flight >= self.limits.requests_in_flight_max
            || self.items_in_flight >= self.limits.items_in_flight_max;
        if self.published.write_level() < request.write_level() {
            self.reply_all(target, request.len(), Answer::busy(DISK_FULL_RETRY_MS));
            return;
        }
        let memory = self.published.memory_level();
        if memory != MemoryLevel::Enough && self.lacks_memory_for(request, memory) {
            let answer = Answer::full(self.published.applied(), FULL_RETRY_MS);
            return self.reply_all(target, request.len(), answer);
        }
        if is_full {
            self.reply_all(target, request.len(), Answer::busy(BUSY_RETRY_MS));
            return;
        }
        let deadline_ms = now.mono_ms + u64::from(self.budget_ms(budget_ms));
        let route = if texts.is_empty() { Self::route } else { Self::route_texts };
        route(self, NewFrame { target, deadline_ms, texts }, request, now);
    }

    /// Whether there is capacity for a request of `items` items. If not, [`Frontend::submit`] may
    /// answer `Busy`. An idle frontend accepts a request of any size.
    pub fn has_capacity(&self, items: usize) -> bool {
        let fits = |used: usize, more: usize, max: usize| used == 0 || used + more <= max;
        // A frame can need two requests to the replica: one with the items to propose, and one with
        // the items that the replica must first check against the ledger.
        fits(self.in_flight, 2, self.limits.requests_in_flight_max)
            && fits(self.items_in_flight, items, self.limits.items_in_flight_max)
            && fits(self.deferred_items, items, self.limits.deferred_max)
    }

    /// Answers `Busy` to a frame that was not submitted. Nothing was done for it.
    pub fn reject(&mut self, target: ReplyTarget, items: usize) {
        self.reply_all(target, items, Answer::busy(BUSY_RETRY_MS));
    }

    /// Answers `Forbidden` to a frame that was not submitted. Nothing was done for it.
    pub fn forbid(&mut self, target: ReplyTarget, items: usize) {
        self.reply_all(
            target,
            items,
            Answer::status_only(LedgerPosition::default(), Status::Forbidden),
        );
    }

    /// The time limit of a frame that asks for `budget_ms`, in milliseconds.
    pub fn budget_ms(&self, budget_ms: u32) -> u32 {
        let requested_ms = if budget_ms == 0 { self.limits.budget_default_ms } else { budget_ms };
        requested_ms.min(self.limits.budget_max_ms)
    }

    /// Takes back a request that the replica has answered. If all items of its frame have answers
    /// now, sends the reply.
    ///
    /// # Panics
    ///
    /// If the request does not belong to this frontend, or has no answers.
    pub fn complete(&mut self, mut request: Box<ReplicaRequest>) {
        self.in_flight = self
            .in_flight
            .checked_sub(1)
            .expect("the replica returned more requests than were sent");
        self.items_in_flight = self
            .items_in_flight
            .checked_sub(request.initial_len())
            .expect("the replica returned more items than were sent");
        let key = request.origin.frame as usize;
        if self.pending_frames.get(key).is_none_or(|frame| frame.serial != request.origin.serial) {
            // The frame has expired, and its client has already got an answer.
            return;
        }
        let operation = self.pending_frames[key].target.operation;
        if line_requests::has_signed_replies(operation) {
            return self.complete_line_frame(key, &request);
        }
        match std::mem::take(&mut request.reply_items) {
            ReplyItems::Answers(answers)
                if request.item_indexes.is_empty() && request.answered_early.is_empty() =>
            {
                // The replica has rejected a read, for example with `NotLeader`. Such a request is
                // always a whole frame, and has one answer for each item.
                let frame = self.pending_frames.remove(key);
                self.reply_answers(frame.target, answers);
            }
            ReplyItems::Answers(answers) => {
                assert_eq!(
                    answers.len(),
                    request.item_indexes.len(),
                    "the number of answers differs from the number of items"
                );
                let frame = &mut self.pending_frames[key];
                frame.rounds.merge(request.rounds);
                for (item_index, answer) in
                    request.item_indexes.into_iter().zip(answers).chain(request.answered_early)
                {
                    frame.set_answer(item_index, answer);
                }
                self.finish_frame(key);
            }
            mut items => {
                if let (Operation::ListGroups, ReplyItems::Rows { bytes, .. }) =
                    (operation, &mut items)
                {
                    for row in rows_mut::<GroupReply>(bytes) {
                        row.record = self.published.stream.with_leader_stats(row.record);
                    }
                }
                let target = self.pending_frames.remove(key).target;
                self.replies.push(FrameReply { target, items });
            }
        }
    }

    /// Takes back a request that the replica's queue did not accept. Its items are answered with
    /// `Busy`, because nothing was done.
    pub fn return_unsent(&mut self, mut request: Box<ReplicaRequest>) {
        request.return_tokens(usize::from(self.thread));
        request.answer_all(Answer::busy(BUSY_RETRY_MS));
        self.complete(request);
    }

    /// Answers the frames whose deadline has passed. The answers to deferred requests and to reads
    /// say that nothing was done. The outcome of requests that may be in the log is unknown.
    pub fn expire(&mut self, now: Moment) {
        self.recheck(now);
        self.expire_time_lookups(now);
        let is_expired = |frame: &PendingFrame| frame.deadline_ms <= now.mono_ms;
        let keys: Vec<usize> = self
            .pending_frames
            .iter()
            .filter(|(_, frame)| is_expired(frame))
            .map(|(key, _)| key)
            .collect();
        for key in keys {
            let rounds = std::mem::take(&mut self.pending_frames[key].rounds);
            let (target, mut answers) = self.pending_frames.remove(key).into_parts();
            if target.operation.declaration().effect == Effect::Read {
                answers.fill(match self.published.leader() {
                    0 => Answer::not_leader(0),
                    _ => Answer::busy(BUSY_RETRY_MS),
                });
            }
            self.replies.push(FrameReply::with_rounds(target, answers, rounds));
        }
    }

    /// Whether the caller must call [`Frontend::recheck`] after each apply, because requests are
    /// deferred or fetches wait for events.
    pub fn needs_recheck(&self) -> bool {
        self.has_deferred() || !self.event_fetches.is_empty()
    }

    /// Whether requests are deferred. Then the caller must also call [`Frontend::recheck`] when a
    /// ReadIndex is confirmed and as time passes.
    pub fn has_deferred(&self) -> bool {
        !self.deferred.is_empty()
    }

    /// Whether no frame and no fetch waits for an answer, so that no deadline is pending.
    pub fn is_idle(&self) -> bool {
        self.pending_frames.is_empty() && self.event_fetches.is_empty()
    }

    /// Whether no frame waits for an answer. Waiting fetches do not count, because they hold no
    /// units.
    pub fn is_drained(&self) -> bool {
        self.pending_frames.is_empty()
    }

    /// Number of requests that are at the replica.
    pub fn in_flight(&self) -> usize {
        self.in_flight
    }

    /// The current counters.
    pub fn counts(&self) -> FrontendCounts {
        let items_in_flight = self.items_in_flight as u64;
        FrontendCounts { deferred_now: self.deferred_items as u64, items_in_flight, ..self.counts }
    }

    /// Returns the requests that the caller must send to the replica, in this order.
    pub fn drain_outgoing(&mut self) -> std::vec::Drain<'_, Box<ReplicaRequest>> {
        self.outgoing.drain(..)
    }

    /// Returns the replies that the caller must pass to the sessions.
    pub fn drain_replies(&mut self) -> std::vec::Drain<'_, FrameReply> {
        self.replies.drain(..)
    }

    /// Whether a node that does not lead can answer the request.
    fn can_answer_without_gate(&self, request: RequestItems<'_>) -> bool {
        match request {
            // These read only the committed events of this node, so they need no leader.
            RequestItems::Fetch(item) => item.member.group_id() == 0,
            RequestItems::QueryStream(_) => true,
            // The replica gets a ReadIndex from the leader first.
            _ => {
                request.operation().declaration().effect == Effect::Read
                    && self.published.leader() != 0
            }
        }
    }

    /// Sends a whole frame to the replica.
    fn send_to_replica(&mut self, frame: NewFrame, operation: ReplicaOperation) {
        let item_indexes = match &operation {
            ReplicaOperation::Commands(batch) | ReplicaOperation::CheckThenPropose(batch) => {
                (0..batch.len() as u16).collect()
            }
            _ => Vec::new(),
        };
        self.send_items_to_replica(frame, operation, item_indexes, Vec::new());
    }

    /// Sends the items of a frame to the replica, except those that are `answered_early`.
    fn send_items_to_replica(
        &mut self,
        frame: NewFrame,
        operation: ReplicaOperation,
        item_indexes: Vec<u16>,
        answered_early: Vec<(u16, Answer)>,
    ) {
        // The largest frames of takeovers and of exchanges leave no room for the head of an entry.
        if let ReplicaOperation::Commands(batch) = &operation
            && batch.encoded_len() > BATCH_LEN_MAX
        {
            let items = batch.len() + answered_early.len();
            let invalid = InvalidCause::Items.answer(self.published.applied(), items as u64);
            return self.reply_all(frame.target, items, invalid);
        }
        let mut request = Box::new(ReplicaRequest {
            verified_ms: 0,
            origin: RequestOrigin::default(),
            operation,
            texts: frame.texts.clone(),
            item_indexes,
            lent_tokens: LentTokens::default(),
            answered_early,
            rounds: TextList::new(),
            reply_items: ReplyItems::default(),
        });
        let item_count = request.initial_len();
        let serial = self.next_serial();
        let key = self.pending_frames.insert(PendingFrame::new(frame, serial, item_count));
        request.origin = RequestOrigin { thread: self.thread, frame: key as u32, serial };
        self.in_flight += 1;
        self.items_in_flight += item_count;
        self.outgoing.push(request);
    }

    /// Sends the reply of a frame if all its items have answers.
    fn finish_frame(&mut self, key: usize) {
        if self.pending_frames.get(key).is_some_and(PendingFrame::is_complete) {
            let frame = self.pending_frames.remove(key);
            self.reply_frame(frame);
        }
    }

    fn reply_all(&mut self, target: ReplyTarget, item_count: usize, answer: Answer) {
        self.reply_answers(target, vec![answer; item_count]);
    }

    fn reply_answers(&mut self, target: ReplyTarget, answers: Vec<Answer>) {
        self.replies.push(FrameReply { target, items: ReplyItems::Answers(answers) });
    }

    fn next_serial(&mut self) -> u32 {
        self.serial = self.serial.wrapping_add(1);
        self.serial
    }

    /// Loads the gate of the current term.
    fn refresh_gate(&mut self) {
        let gate = self.published.gate();
        let is_same = match (&gate, &self.gate) {
            (Some(new), Some(old)) => Arc::ptr_eq(new, old),
            (None, None) => true,
            _ => false,
        };
        if !is_same {
            self.hold_scratch = HoldScratch::default();
            self.shared_refusals = SharedRefusals::default();
            self.keys = gate.as_ref().and_then(|_| self.published.key_reader());
            self.gate = gate;
        }
    }
}
