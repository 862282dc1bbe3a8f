//! The requests of one net thread. They go to its frontend, and from there to the replica and to
//! the thread that reads event files. Their answers return through the queues of the net thread.
//!
//! Deliberately not here: connections, and the decisions of the frontend.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use prometheus_client::metrics::counter::Counter;
use sluice_access::accounts::{Accounts, Login};
use sluice_adapter::ports::PortFrontend;
use sluice_core::frontend::{
    EVENTS_PER_FILE_READ_MAX, EventFileRead, EventFileReadFailure, EventFileReadResult, FrameReply,
    Frontend, FrontendCounts, FrontendLimits, ReplyTarget,
};
use sluice_core::published::PublishedState;
use sluice_core::request::{FrameTexts, ReplyItems};
use sluice_core::session::RequestItems;
use sluice_protocol::NodeId;
use sluice_protocol::operation::Operation;
use sluice_protocol::retired::{RetiredRequest, UPGRADE_STEP};
use sluice_protocol::service::ServiceItem;
use sluice_protocol::text::TextList;
use sluice_storage::failpoint::{self, Point};

use super::audit::ChangeAudit;
use super::mistakes::refuse_mistakes;
use super::permissions::{FrameVerdict, check_frame};
use crate::config::LimitsConfig;
use crate::events::read_queue::EventReadRequest;
use crate::metrics::Metrics;
use crate::metrics::labels::GateOutcome;
use crate::metrics::services::ServiceReport;
use crate::shared::{NetHandle, NodeShared};

/// Interval at which the frontend checks deferred requests again. It also checks them after each
/// applied entry.
const RECHECK_INTERVAL: Duration = Duration::from_millis(2);

/// The frontend of one net thread, connected to the queues of the node. Connections pass their
/// requests to [`Self::submit`]. In each turn, the event loop calls [`Self::collect`] and
/// [`Self::flush`].
pub(super) struct RequestExchange {
    index: usize,
    shared: Arc<NodeShared>,
    frontend: Frontend,
    /// The replies to frames that have not reached the frontend, since the last flush.
    own_replies: Vec<FrameReply>,
    /// `None` if the node has no accounts, so that there is no name to log.
    audit: Option<ChangeAudit>,
    /// The number of items that were submitted since the last flush.
    unflushed_items: usize,
    /// When deferred requests were last checked.
    last_recheck: Instant,
    /// The counts of the frontend that the metrics already contain.
    reported_counts: FrontendCounts,
    /// The counters of requests that the gate did not admit: refused, deferred, and sent to the
    /// ledger. They are stored here, because each lookup in the metrics takes a lock.
    gate_not_admitted: [Counter; 3],
    /// The retired requests of which this thread has warned.
    logged_retired: Vec<RetiredRequest>,
}

impl RequestExchange {
    pub(super) fn new(
        index: usize,
        limits: &LimitsConfig,
        shared: Arc<NodeShared>,
        now: Instant,
    ) -> Self {
        let millis = |budget: Duration| {
            u32::try_from(budget.as_millis()).expect("the settings limit budgets to BUDGET_MS_MAX")
        };
        let frontend_limits = FrontendLimits {
            requests_in_flight_max: limits.replica_frames_max,
            items_in_flight_max: limits.replica_items_max,
            deferred_max: limits.deferred_requests_max,
            budget_default_ms: millis(limits.request_budget_default),
            budget_max_ms: millis(limits.request_budget_max),
        };
        let outcomes = [GateOutcome::Refused, GateOutcome::Deferred, GateOutcome::SentToLedger];
        Self {
            index,
            frontend: Frontend::new(index as u16, Arc::clone(&shared.published), frontend_limits),
            own_replies: Vec::new(),
            audit: (!shared.access.accounts.is_open()).then(ChangeAudit::default),
            unflushed_items: 0,
            logged_retired: Vec::new(),
            last_recheck: now,
            reported_counts: FrontendCounts::default(),
            gate_not_admitted: outcomes
                .map(|outcome| shared.metrics.gate_not_admitted.get_or_create_owned(&outcome)),
            shared,
        }
    }

    pub(super) fn frontend(&self) -> &Frontend {
        &self.frontend
    }

    pub(super) fn metrics(&self) -> &Metrics {
        &self.shared.metrics
    }

    pub(super) fn accounts(&self) -> &Accounts {
        &self.shared.access.accounts
    }

    pub(super) fn published(&self) -> &PublishedState {
        &self.shared.published
    }

    pub(super) fn now_us(&self) -> u64 {
        self.shared.clock.mono_us()
    }

    /// Returns the address at which clients reach another node. It is empty if the address is
    /// unknown, or if the node is this one.
    pub(super) fn client_address(&self, node: NodeId) -> String {
        if node == self.published().node() || node.0 == 0 {
            return String::new();
        }
        let Some(peer_inbox) = &self.shared.peer_inbox else { return String::new() };
        let Some(addresses) = peer_inbox.node_addresses(node.0) else { return String::new() };
        addresses.client_address
    }

    /// The answer to a retired request has no text, so the log names the upgrade step.
    #[cold]
    pub(super) fn count_retired(&mut self, request: RetiredRequest, items: usize) {
        self.shared.metrics.requests_forbidden.inc_by(items as u64);
        if !self.logged_retired.contains(&request) {
            self.logged_retired.push(request);
            let name = request.name();
            tracing::warn!("a client has sent {name}, which Sluice no longer has: {UPGRADE_STEP}");
        }
    }

    /// Passes a frame to the frontend, if the account may send it. The frame has already waited in
    /// a queue for `waited_ms`, which counts towards its time budget.
    pub(super) fn submit(
        &mut self,
        login: &Login,
        target: ReplyTarget,
        (items, texts): (RequestItems<'_>, FrameTexts),
        budget_ms: u32,
        waited_ms: u64,
    ) {
        self.count_frame(items.len());
        let metrics = &self.shared.metrics;
        let account = login.account();
        match check_frame(account, items, &texts, &self.shared.published) {
            FrameVerdict::Allowed => {}
            FrameVerdict::Forbidden => {
                let request = target.operation;
                tracing::debug!(account = account.name, ?request, "request forbidden");
                metrics.requests_forbidden.inc_by(items.len() as u64);
                return self.frontend.forbid(target, items.len());
            }
            FrameVerdict::UnknownGroup(answers) => {
                let items = ReplyItems::Answers(answers);
                return self.own_replies.push(FrameReply { target, items });
            }
        }
        if let Some(answers) = refuse_mistakes(items, &self.shared.published) {
            let items = ReplyItems::Answers(answers);
            return self.own_replies.push(FrameReply { target, items });
        }
        // The Redis port and the HTTP port log their changes themselves, with the real account.
        if let Some(audit) = self.audit.as_mut()
            && !login.is_node()
        {
            audit.record_request(account, target, items, &texts);
        }
        if let RequestItems::ReportHealth(item) = items {
            self.record_health(item);
        }
        // The history of a drop shows the author. Only the console and the ports may name another.
        let items = match items {
            RequestItems::CommitDrop(item) if !login.is_node() => {
                RequestItems::CommitDrop(&item.with_author(&account.name))
            }
            RequestItems::SteerSale(item) if !login.is_node() => {
                RequestItems::SteerSale(&item.with_author(&account.name))
            }
            _ => items,
        };
        let remaining_ms = u64::from(self.frontend.budget_ms(budget_ms)).saturating_sub(waited_ms);
        match remaining_ms {
            0 => self.frontend.reject(target, items.len()),
            _ => {
                let now = self.shared.clock.now();
                self.frontend.submit_with_texts(target, (items, texts), remaining_ms as u32, now);
            }
        }
    }

    /// The number of items that were submitted since the last flush.
    pub(super) fn unflushed_items(&self) -> usize {
        self.unflushed_items
    }

    /// The time at which deferred requests must be checked again. The event loop must call
    /// [`Self::collect`] at this time, even if no other thread wakes it.
    pub(super) fn next_recheck(&self) -> Option<Instant> {
        self.frontend.has_deferred().then(|| self.last_recheck + RECHECK_INTERVAL)
    }

    /// Passes the answers of other threads to the frontend, and lets it check the deferred requests
    /// again. Does nothing unless the thread was woken or such a check is due.
    pub(super) fn collect(&mut self, is_woken: bool, now: Instant) {
        if !is_woken && self.next_recheck().is_none_or(|due| now < due) {
            return;
        }
        let handle = &self.shared.nets[self.index];
        let moment = self.shared.clock.now();
        while let Some(request) = handle.completed.pop() {
            self.frontend.complete(request);
        }
        while let Some(result) = handle.event_read_results.pop() {
            self.frontend.complete_file_read(result, moment);
        }
        self.frontend.recheck(moment);
        self.last_recheck = now;
    }

    /// Answers the frames whose deadline has passed.
    pub(super) fn expire(&mut self) {
        self.frontend.expire(self.shared.clock.now());
    }

    /// Passes the requests of the frontend to the other threads, and appends its replies to
    /// `replies`. Returns whether the replica has new work.
    pub(super) fn flush(&mut self, replies: &mut Vec<FrameReply>) -> bool {
        self.unflushed_items = 0;
        let mut is_sent = false;
        let mut rejected = Vec::new();
        for request in self.frontend.drain_outgoing() {
            failpoint::reach(Point::FrontendAdmitted);
            match self.shared.replica_requests.push(request) {
                Ok(()) => {
                    failpoint::reach(Point::FrontendQueued);
                    is_sent = true;
                }
                Err(request) => rejected.push(request),
            }
        }
        rejected.into_iter().for_each(|request| self.frontend.return_unsent(request));
        let reads: Vec<_> = self.frontend.drain_file_reads().collect();
        reads.into_iter().for_each(|read| self.read_from_files(read));
        let needs_recheck = self.frontend.needs_recheck();
        let needed_recheck = self.own_handle().needs_recheck.swap(needs_recheck, Ordering::SeqCst);
        if needs_recheck && !needed_recheck {
            // The replica may already have applied the entry for which the requests wait. In this
            // case it did not wake this thread, because the flag was not set yet. So the thread
            // wakes itself.
            self.own_handle().waker.wake();
        }
        replies.extend(self.frontend.drain_replies());
        replies.append(&mut self.own_replies);
        if let Some(audit) = &mut self.audit {
            replies.iter().for_each(|reply| audit.record_reply(reply));
        }
        let now_us = self.now_us();
        replies.iter().for_each(|reply| self.count_reply(reply, now_us));
        self.update_counts();
        // The frontend may have requested a ReadIndex for its deferred requests.
        is_sent || self.frontend.has_deferred()
    }

    /// This comes before the limits of the frontend, so that an overload makes no service silent.
    #[cold]
    fn record_health(&self, item: &ServiceItem) {
        if let Some((gate, report)) = self.published().gate().zip(ServiceReport::from_item(item)) {
            self.metrics().services.record(report, gate.term(), self.shared.clock.now().system_ms);
        }
    }

    fn count_frame(&mut self, items: usize) {
        let metrics = &self.shared.metrics;
        metrics.frames.inc();
        metrics.items.inc_by(items as u64);
        metrics.frame_items.record(items as u64);
        self.unflushed_items += items;
    }

    fn own_handle(&self) -> &NetHandle {
        &self.shared.nets[self.index]
    }

    /// Requests older events from the thread that reads event files. That thread puts the result
    /// into the queue `event_read_results`.
    fn read_from_files(&self, read: EventFileRead) {
        let shared = Arc::clone(&self.shared);
        let index = self.index;
        let return_result = move |result: EventFileReadResult| {
            let handle = &shared.nets[index];
            handle
                .event_read_results
                .push(result)
                .expect("a frontend has no more reads in progress than the queue holds");
            handle.waker.wake();
        };
        // The result if the queue of the reading thread is full.
        let queue_full_result = match read {
            EventFileRead::Events(from) => {
                EventFileReadResult::Events(from, Err(EventFileReadFailure::Busy))
            }
            EventFileRead::Time(time_ms) => EventFileReadResult::Time(time_ms, None),
        };
        let return_queue_full = return_result.clone();
        let request = match read {
            EventFileRead::Events(from) => EventReadRequest::Read {
                from,
                max: EVENTS_PER_FILE_READ_MAX,
                reply: Box::new(move |result| {
                    let block = match result {
                        // The event is committed, but not written to a file yet.
                        Ok(None) => Err(EventFileReadFailure::Busy),
                        Ok(Some(block)) => Ok(Arc::new(block)),
                        Err(error) => Err(error.to_read_failure()),
                    };
                    return_result(EventFileReadResult::Events(from, block));
                }),
            },
            EventFileRead::Time(time_ms) => EventReadRequest::FindTime {
                time_ms,
                reply: Box::new(move |result| {
                    return_result(EventFileReadResult::Time(time_ms, result.ok()));
                }),
            },
        };
        if self.shared.event_read_queue.enqueue(request).is_err() {
            return_queue_full(queue_full_result);
        }
    }

    fn count_reply(&self, reply: &FrameReply, now_us: u64) {
        let metrics = self.metrics();
        let ReplyTarget { operation, arrived_us, .. } = reply.target;
        let mut items = 0;
        reply.items.visit_answers(|answers| {
            metrics.count_answers(operation, answers);
            items += answers.len();
        });
        if matches!(operation, Operation::Fetch | Operation::TakeEvents) {
            // A fetch may have waited for new events, so its duration says nothing about the
            // server.
            return;
        }
        let duration = Duration::from_micros(now_us.saturating_sub(arrived_us));
        metrics.request_duration.record_many(duration, items as u64);
    }

    /// Adds the changes of the frontend's counts to those of the node.
    fn update_counts(&mut self) {
        let now = self.frontend.counts();
        let before = std::mem::replace(&mut self.reported_counts, now);
        let change = now.items_in_flight.wrapping_sub(before.items_in_flight);
        self.shared.replica_items.fetch_add(change, Ordering::Relaxed);
        let metrics = self.metrics();
        metrics.gate_admitted.inc_by(now.admitted - before.admitted);
        let [refused, deferred, sent_to_ledger] = &self.gate_not_admitted;
        refused.inc_by(now.refused - before.refused);
        deferred.inc_by(now.deferred - before.deferred);
        sent_to_ledger.inc_by(now.sent_to_ledger - before.sent_to_ledger);
        metrics.events_delivered.inc_by(now.delivered_events - before.delivered_events);
        metrics.deferred_requests.inc_by(now.deferred_now as i64 - before.deferred_now as i64);
    }
}

impl PortFrontend for RequestExchange {
    fn has_capacity(&self, items: usize) -> bool {
        self.frontend.has_capacity(items)
    }

    fn submit(&mut self, number: u64, items: RequestItems<'_>, texts: TextList, budget_ms: u32) {
        self.count_frame(items.len());
        let operation = items.operation();
        let arrived_us = self.now_us();
        let target = ReplyTarget {
            connection: ReplyTarget::SHARED,
            correlation: number,
            operation,
            arrived_us,
        };
        let now = self.shared.clock.now();
        self.frontend.submit_with_texts(target, (items, texts.into()), budget_ms, now);
    }
}
