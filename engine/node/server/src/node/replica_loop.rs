//! The turns of the replica: each passes inputs to the replica, and carries out the actions that
//! the replica returns.
//!
//! Deliberately not here: decisions, which `sluice-core` makes, and which thread runs a turn
//! (`scheduler`).

mod log_queue;
mod samples;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use sluice_core::replica::{Divergence, Replica, ReplicaActions};
use sluice_core::stream::EventLogStep;
use sluice_core::time::Moment;
use sluice_storage::failpoint::{self, Point};

use self::log_queue::LogQueue;
use super::clock_monitor::{ClockMonitor, log_jump};
use super::drain::Resignation;
use super::peer_driver::PeerDriver;
use super::resources::ResourceMonitor;
use super::snapshot_worker::{CHUNKS_IN_PROGRESS_MAX, SnapshotJob};
use crate::metrics::groups::GroupLagMonitor;
use crate::shared::{NodeShared, SnapshotChunkResult, StorageReport, exit_for};

/// Interval at which the thread samples expensive metrics and checks the free disk space, in
/// milliseconds.
const METRICS_INTERVAL_MS: u64 = 500;
/// Maximum number of items in the client requests that the thread takes from its queue in one
/// iteration. A burst must not delay requests that are already proposed.
const ITEMS_PER_ITERATION: usize = 8192;
/// A follower with more entries to apply is catching up.
const UNAPPLIED_ENTRIES_MAX: u64 = 128;
/// Maximum time to finish the requests in flight when the node stops, in milliseconds. The limit is
/// needed because the disk may have failed.
const STOP_TIMEOUT_MS: u64 = 10_000;

/// When the log thread learns of new log steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LogWake {
    /// The turn wakes the log thread.
    Now,
    /// The caller writes the steps itself, or wakes the log thread.
    Deferred,
}

/// The replica with its queues. The replica thread calls `run_turn` until the node stops, and then
/// `finish`. Other threads may call `run_borrowed_turn` between its turns.
pub(super) struct ReplicaLoop {
    shared: Arc<NodeShared>,
    replica: Replica,
    actions: ReplicaActions,
    jobs: SyncSender<SnapshotJob>,
    /// Number of chunks of snapshot files that are being read or written.
    chunks_in_progress: usize,
    log_queue: LogQueue,
    /// Net threads that must be woken to fetch completed requests.
    nets_to_wake: Vec<bool>,
    resources: ResourceMonitor,
    peer_driver: PeerDriver,
    groups: GroupLagMonitor,
    clocks: ClockMonitor,
    resignation: Resignation,
    /// The leadership that was last logged: whether this node accepts requests, and the id of the
    /// leader.
    reported_leadership: (bool, u64),
    /// The times of the next tick and of the next sample, in milliseconds of the node's clock.
    next_tick_ms: u64,
    next_sample_ms: u64,
    next_totals_ms: u64,
    /// The time at which the replica thread ends its sleep without being woken.
    next_turn_ms: u64,
    /// When the replica thread ends at the latest. `None` until the node stops.
    stop_deadline_ms: Option<u64>,
}

fn enqueue(jobs: &SyncSender<SnapshotJob>, job: SnapshotJob) {
    jobs.try_send(job)
        .expect("the snapshot thread outlives this one, and its queue holds all possible jobs");
}

/// Passes new events to the thread that writes them. This must be the first action. A later action
/// may save a snapshot of the state after these events. Before the snapshot thread does this, it
/// waits until these events are durable.
fn forward_events(shared: &NodeShared, actions: &mut ReplicaActions) {
    for step in actions.event_log_steps.drain(..) {
        match step {
            EventLogStep::Append(block) => shared.event_writer.push(block),
            EventLogStep::Reset(next) => shared.reset_events(next - 1),
        }
    }
}

impl ReplicaLoop {
    pub(super) fn new(
        shared: Arc<NodeShared>,
        replica: Replica,
        jobs: SyncSender<SnapshotJob>,
        resources: ResourceMonitor,
        peer_driver: PeerDriver,
        lag_alarm_age_ms: u64,
    ) -> Self {
        Self {
            nets_to_wake: vec![false; shared.nets.len()],
            shared,
            replica,
            actions: ReplicaActions::default(),
            jobs,
            chunks_in_progress: 0,
            log_queue: LogQueue::default(),
            resources,
            peer_driver,
            groups: GroupLagMonitor::new(lag_alarm_age_ms),
            clocks: ClockMonitor::default(),
            resignation: Resignation::default(),
            reported_leadership: (false, 0),
            next_tick_ms: 0,
            next_sample_ms: 0,
            next_totals_ms: 0,
            next_turn_ms: 0,
            stop_deadline_ms: None,
        }
    }

    /// Runs a turn of the replica thread. Returns how long the thread may sleep, or `None` if the
    /// node has stopped and all requests in flight are answered.
    pub(super) fn run_turn(&mut self) -> Option<Duration> {
        let mut had_work = self.process_inputs();
        let now = self.shared.clock.now();
        if now.mono_ms >= self.next_tick_ms {
            self.next_tick_ms = now.mono_ms + self.replica.tick_ms();
            self.replica.tick();
        }
        if now.mono_ms >= self.next_sample_ms {
            self.next_sample_ms = now.mono_ms + METRICS_INTERVAL_MS;
            self.sample_metrics();
        } else if self.resources.is_due(&self.shared, now.mono_ms) {
            self.resources.check(&self.shared, &mut self.replica, &self.peer_driver);
        }
        let must_stop = self.resignation.step(&self.shared, &mut self.replica, now.mono_ms);
        if self.stop_deadline_ms.is_none() && must_stop {
            self.stop_deadline_ms = Some(now.mono_ms + STOP_TIMEOUT_MS);
            self.replica.begin_shutdown();
            self.replica.request_snapshot();
        }
        self.drive(now, LogWake::Now);
        had_work |= self.run_actions(LogWake::Now);
        self.clocks.check_wait(&mut self.replica);
        self.answer_freeze_requests();
        self.report_leadership();
        // Log steps that are still queued do not delay the end of this thread. The log thread
        // writes them before it ends.
        let is_done = self.replica.has_no_waiters() && self.shared.replica_requests.is_empty();
        if self.stop_deadline_ms.is_some_and(|deadline_ms| is_done || now.mono_ms >= deadline_ms) {
            return None;
        }
        self.next_turn_ms = if had_work { now.mono_ms } else { self.next_work_ms(now) };
        Some(Duration::from_millis(self.next_turn_ms.saturating_sub(now.mono_ms)))
    }

    /// Runs a turn on another thread, which *borrows* the replica for this time.
    /// Ticks, metrics and the shutdown are left to the replica thread. Returns whether there are
    /// new log steps.
    pub(super) fn run_borrowed_turn(&mut self, log_wake: LogWake) -> bool {
        self.process_inputs();
        let now = self.shared.clock.now();
        self.drive(now, log_wake);
        let has_log_steps = !self.actions.log_steps.is_empty();
        self.run_actions(log_wake);
        let has_work = self.next_work_ms(now) < self.next_turn_ms
            || !self.has_short_turns()
            || self.leadership() != self.reported_leadership
            || self.resources.memory.needs_totals(&self.shared.metrics)
            || !self.shared.replica_requests.is_empty();
        if has_work {
            self.shared.replica.wake();
        }
        has_log_steps
    }

    /// Whether this node sells, or follows closely. Otherwise a turn can take long, for example to
    /// install a snapshot, and only the replica thread may run it.
    pub(super) fn has_short_turns(&self) -> bool {
        self.replica.is_gate_open() || self.replica.follows_within(UNAPPLIED_ENTRIES_MAX)
    }

    /// Whether this node is the only member of its cluster.
    pub(super) fn is_alone(&self) -> bool {
        self.replica.membership().is_only_member(self.shared.published.node().0)
    }

    /// Tells the other threads that the replica has ended.
    pub(super) fn finish(self) {
        failpoint::reach(Point::StopDrained);
        self.shared.log_done.store(true, Ordering::Release);
        self.shared.log_writer.wake();
        self.shared.all_answered.store(true, Ordering::Release);
        self.shared.nets.iter().for_each(|net| net.waker.wake());
    }

    fn drive(&mut self, now: Moment, log_wake: LogWake) {
        self.replica.drive_with(now, &mut self.actions, &mut |replica, actions| {
            if log_wake == LogWake::Now {
                self.log_queue.push_steps(&self.shared, &self.jobs, actions, log_wake);
            }
            self.peer_driver.send_messages(actions, replica);
        });
        if self.actions.applied_entries > 0 {
            self.replica
                .record_apply_time(self.shared.clock.now().mono_ms.saturating_sub(now.mono_ms));
        }
    }

    /// The next time at which the replica has work even if no input arrives, in milliseconds of the
    /// node's clock.
    fn next_work_ms(&self, now: Moment) -> u64 {
        let action_ms = now.mono_ms + self.replica.next_action_in_ms(now);
        action_ms.min(self.peer_driver.next_work_ms(now)).min(self.next_tick_ms)
    }

    /// Freezes the ledger for each thread that has requested its current state, and sends the image
    /// to this thread.
    fn answer_freeze_requests(&mut self) {
        while let Some(requester) = self.shared.freeze_requests.pop() {
            // The caller may have disconnected. Then it no longer needs the state.
            let _ = requester.try_send(self.replica.freeze_ledger());
        }
    }

    /// Passes all received inputs to the replica. Returns whether there were any.
    fn process_inputs(&mut self) -> bool {
        let mut had_input = false;
        while let Some(report) = self.shared.reports.pop() {
            had_input = true;
            match report {
                StorageReport::Persisted(number) => {
                    self.log_queue.record_durable(&self.shared, &self.jobs, number);
                    self.replica.persisted(number);
                }
                StorageReport::Chunk(result) => self.process_snapshot_chunk(result),
                StorageReport::Digest(index, digest) => self.replica.complete_digest(index, digest),
                StorageReport::Snapshot(true) => self.replica.snapshot_saved(),
                StorageReport::Snapshot(false) => self.replica.snapshot_failed(),
            }
        }
        // Messages of peers come before requests of clients, so that many requests cannot stop the
        // cluster.
        had_input |= self.peer_driver.receive(&mut self.replica);
        let mut item_count = 0;
        while item_count < ITEMS_PER_ITERATION {
            let Some(request) = self.shared.replica_requests.pop() else { break };
            had_input = true;
            item_count += request.len();
            failpoint::reach(Point::ReplicaReceived);
            self.resources.old_nodes.submit(request, &mut self.replica);
        }
        let completed = &mut self.actions.completed;
        self.resources.old_nodes.drive(&self.shared, &mut self.replica, completed);
        had_input
    }

    fn process_snapshot_chunk(&mut self, result: SnapshotChunkResult) {
        self.chunks_in_progress -= 1;
        match result {
            SnapshotChunkResult::Read(request, chunk) => {
                self.replica.complete_chunk_read(request, chunk.map(|chunk| *chunk));
            }
            SnapshotChunkResult::Stored(file, stored_bytes) => {
                self.replica.complete_chunk_write(file, stored_bytes);
            }
            SnapshotChunkResult::Received(file, loaded) => {
                let (meta, ledger) = *loaded;
                self.replica.complete_incoming(file, meta, ledger);
            }
            SnapshotChunkResult::Failed(file) => self.replica.fail_chunk_write(file),
            SnapshotChunkResult::NewerFormat(file, reason) => {
                self.peer_driver.report_unreadable_snapshot(file.index, reason);
                self.replica.fail_chunk_write(file);
            }
        }
    }

    /// Carries out the actions for peers and for snapshot transfers.
    fn run_peer_actions(&mut self) {
        self.peer_driver.send(&mut self.actions, &mut self.replica);
        while self.chunks_in_progress < CHUNKS_IN_PROGRESS_MAX
            && let Some(read) = self.peer_driver.next_read()
        {
            self.chunks_in_progress += 1;
            enqueue(&self.jobs, SnapshotJob::ReadChunk(read));
        }
        for chunk in self.actions.chunk_writes.drain(..) {
            // A chunk that is dropped here will be sent again by the peer.
            if self.chunks_in_progress < CHUNKS_IN_PROGRESS_MAX {
                self.chunks_in_progress += 1;
                enqueue(&self.jobs, SnapshotJob::WriteChunk(chunk));
            }
        }
        if let Some(reason) = self.actions.stop_reason {
            exit_for(&self.shared, reason);
        }
    }

    /// Carries out all actions of the replica. Returns whether there were any.
    fn run_actions(&mut self, log_wake: LogWake) -> bool {
        let shared = &*self.shared;
        let actions = &mut self.actions;
        forward_events(shared, actions);
        let had_actions = !actions.log_steps.is_empty()
            || !actions.completed.is_empty()
            || actions.applied_entries > 0;
        self.log_queue.push_steps(shared, &self.jobs, actions, log_wake);
        for (items, bytes) in actions.proposed_sizes.drain(..) {
            shared.metrics.batch_items.record(items as u64);
            shared.metrics.batch_bytes.record(bytes as u64);
        }
        for request in actions.completed.drain(..) {
            failpoint::reach(Point::ReplyAnswered);
            let thread = usize::from(request.origin.thread);
            shared.nets[thread]
                .completed
                .push(request)
                .expect("the queue has space for all requests of its frontend");
            self.nets_to_wake[thread] = true;
        }
        let has_published =
            std::mem::take(&mut actions.applied_entries) > 0 || actions.read_indexes.confirmed > 0;
        for (net, has_completed) in shared.nets.iter().zip(&mut self.nets_to_wake) {
            let needs_recheck = has_published && net.needs_recheck.load(Ordering::SeqCst);
            if std::mem::take(has_completed) || needs_recheck {
                net.waker.wake();
            }
        }
        if let Some((meta, image)) = actions.snapshot.take() {
            failpoint::reach(Point::SnapshotFrozen);
            enqueue(&self.jobs, SnapshotJob::Save(meta, image));
        }
        if let Some((index, image)) = actions.digest_image.take() {
            enqueue(&self.jobs, SnapshotJob::Digest(index, image));
        }
        if let Some(Divergence { index, node, own_digest, peer_digest }) = actions.divergence.take()
        {
            shared.metrics.digest_mismatches.inc();
            tracing::error!(
                index,
                node,
                "THE STATE OF ANOTHER REPLICA DIFFERS ({own_digest:016x} here, {peer_digest:016x} there): stop \
                selling, keep all data, and report this"
            );
        }
        actions.time_jump.take().into_iter().for_each(log_jump);
        self.run_peer_actions();
        had_actions
    }

    fn leadership(&self) -> (bool, u64) {
        (self.replica.is_gate_open(), self.shared.published.leader())
    }

    /// If the leadership has changed, logs it and samples the metrics at once. So when the node
    /// reports that it is ready, its metrics are up to date too.
    fn report_leadership(&mut self) {
        let (is_gate_open, leader) = self.leadership();
        if self.reported_leadership != (is_gate_open, leader) {
            self.reported_leadership = (is_gate_open, leader);
            tracing::info!(
                leader,
                term = self.replica.status().term,
                is_gate_open,
                "the leadership has changed"
            );
            self.sample_metrics();
        }
    }
}
