//! Connects the replica with peers and operators: it passes received messages to the replica, and
//! sends the messages that the replica returns.
//!
//! Deliberately not here: reading and writing snapshot files, which the snapshot thread does.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use sluice_core::ledger::command::EntryError;
use sluice_core::replica::peer::Rejection;
use sluice_core::replica::{
    CHUNK_LEN, ReadIndexProgress, Replica, ReplicaActions, SnapshotChunkRead,
};
use sluice_core::time::Moment;

use super::cluster_status;
use super::operators::OperatorRequests;
use crate::peers::{NodeReport, PeerOutbox, RateLimiter};
use crate::shared::NodeShared;

/// Maximum messages that the replica receives in one iteration. Without this limit, a burst of
/// messages would delay the answers to the first ones.
const MESSAGES_PER_ITERATION: usize = 4096;

/// Poll interval while chunks of snapshots wait for the rate limiter, in milliseconds.
const RATE_LIMIT_POLL_MS: u64 = 1;

/// The part of the replica thread that handles peers and operators. In each iteration, the thread
/// calls `receive` before it drives the replica, and `send` afterwards.
pub(super) struct PeerDriver {
    shared: Arc<NodeShared>,
    /// `None` on a single node without a peer port.
    outbox: Option<PeerOutbox>,
    /// When the next messages that the replica holds back are due.
    paced_due_ms: Option<u64>,
    operators: OperatorRequests,
    /// Requested chunks of snapshots that wait for the rate limiter, at most one for each peer.
    queued_reads: VecDeque<SnapshotChunkRead>,
    rate_limiter: RateLimiter,
    /// The numbers of the ReadIndex requests in progress, and their start times.
    read_indexes: VecDeque<(u64, Instant)>,
    rejection_log: RejectionLog,
}

/// Limits the log messages about rejected peer messages, so that a faulty peer cannot fill the log.
#[derive(Debug, Default)]
struct RejectionLog {
    /// Time of the last log message.
    last_logged: Option<Instant>,
    /// Number of rejections since then that were not logged.
    unlogged: u64,
    /// The last rejection of an entry with a newer format, and its time.
    unreadable: Option<(Instant, Rejection)>,
    /// The index of the last received snapshot with a newer format, and the error.
    unreadable_snapshot: Option<(u64, String)>,
}

/// Minimum interval between log messages about rejected peer messages.
const REJECTION_LOG_INTERVAL: Duration = Duration::from_secs(1);

/// How long an unreadable entry is reported. The leader repeats the entry at much shorter
/// intervals, so the report lasts as long as the problem.
const UNREADABLE_REPORT_TIME: Duration = Duration::from_secs(5);

impl RejectionLog {
    fn report(&mut self, node: u64, rejection: &Rejection) {
        if matches!(
            rejection,
            Rejection::Entry { error: EntryError::Newer { .. } | EntryError::UnknownSetting, .. }
        ) {
            self.unreadable = Some((Instant::now(), *rejection));
        }
        if self.last_logged.is_some_and(|time| time.elapsed() < REJECTION_LOG_INTERVAL) {
            self.unlogged += 1;
            return;
        }
        self.last_logged = Some(Instant::now());
        let unlogged = std::mem::take(&mut self.unlogged);
        tracing::warn!(node, unlogged, "peer message rejected: {rejection}");
    }

    /// Describes the entry or snapshot that this version cannot read, if there is one. An
    /// unreadable snapshot is reported until the node has applied the index of this snapshot, for
    /// example from log entries. A time limit would not work, because the transfer of the next
    /// snapshot can take minutes.
    fn upgrade_reason(&self, applied_index: u64) -> Option<String> {
        if let Some((time, rejection)) = self.unreadable
            && time.elapsed() < UNREADABLE_REPORT_TIME
        {
            return Some(rejection.to_string());
        }
        if let Some((index, reason)) = &self.unreadable_snapshot
            && applied_index < *index
        {
            return Some(reason.clone());
        }
        None
    }
}

impl PeerDriver {
    pub(super) fn new(
        shared: Arc<NodeShared>,
        outbox: Option<PeerOutbox>,
        rate_limiter: RateLimiter,
    ) -> Self {
        Self {
            shared,
            outbox,
            paced_due_ms: None,
            operators: OperatorRequests::default(),
            queued_reads: VecDeque::new(),
            rate_limiter,
            read_indexes: VecDeque::new(),
            rejection_log: RejectionLog::default(),
        }
    }

    /// Passes received messages and operator requests to the replica. Messages above
    /// [`MESSAGES_PER_ITERATION`] wait for the next call. Returns whether there was any input.
    pub(super) fn receive(&mut self, replica: &mut Replica) -> bool {
        let (Some(inbox), Some(outbox)) = (&self.shared.peer_inbox, &mut self.outbox) else {
            return false;
        };
        outbox.connect_new_peers();
        let mut had_input = false;
        for node in outbox.take_failed_peers() {
            replica.report_unreachable(node);
        }
        for message in std::iter::from_fn(|| inbox.next_message()).take(MESSAGES_PER_ITERATION) {
            had_input = true;
            let node = message.envelope.from.node;
            if let Err(rejection) = replica.receive(message.envelope) {
                self.rejection_log.report(node, &rejection);
            }
        }
        while let Some(request) = inbox.next_operator_request() {
            had_input = true;
            let now_ms = self.shared.clock.now().system_ms;
            self.operators.handle(request, replica, outbox, inbox, now_ms);
        }
        had_input
    }

    /// The last report of a connected peer.
    pub(super) fn report_of(&self, node: u64) -> Option<NodeReport> {
        self.outbox.as_ref()?.connection_status(node)?.report
    }

    pub(super) fn is_connected(&self, node: u64) -> bool {
        let status = self.outbox.as_ref().and_then(|outbox| outbox.connection_status(node));
        status.is_some_and(|status| status.is_connected)
    }

    /// The reason why this node cannot follow the leader until it is upgraded.
    pub(super) fn upgrade_reason(&self, applied_index: u64) -> Option<String> {
        self.rejection_log.upgrade_reason(applied_index)
    }

    /// Records that the snapshot at `index`, which a peer has sent, has a newer format.
    pub(super) fn report_unreadable_snapshot(&mut self, index: u64, reason: String) {
        self.rejection_log.unreadable_snapshot = Some((index, reason));
    }

    /// Sends the messages of the replica, answers operators whose membership change has ended, and
    /// queues the chunks of snapshots to read.
    pub(super) fn send(&mut self, actions: &mut ReplicaActions, replica: &mut Replica) {
        self.send_messages(actions, replica);
        if let Some(inbox) = &self.shared.peer_inbox {
            for (ticket, result) in actions.change_results.drain(..) {
                self.operators.complete_change(ticket, result, replica, inbox);
            }
        }
        for read in actions.chunk_reads.drain(..) {
            self.queued_reads.retain(|queued| queued.to != read.to);
            self.queued_reads.push_back(read);
        }
        self.measure_read_indexes(std::mem::take(&mut actions.read_indexes));
    }

    /// Sends the messages that are due.
    pub(super) fn send_messages(&mut self, actions: &mut ReplicaActions, replica: &mut Replica) {
        match &mut self.outbox {
            Some(outbox) => {
                self.paced_due_ms =
                    replica.pace_messages(self.shared.clock.now(), &mut actions.messages);
                actions.messages.drain(..).for_each(|envelope| outbox.send(envelope));
                outbox.flush();
            }
            None => actions.messages.clear(),
        }
    }

    /// Returns the next chunk of a snapshot to read, if the rate limiter allows it now.
    pub(super) fn next_read(&mut self) -> Option<SnapshotChunkRead> {
        self.queued_reads.front()?;
        if self.rate_limiter.try_take(CHUNK_LEN as u64, Instant::now()) {
            self.queued_reads.pop_front()
        } else {
            None
        }
    }

    /// When a message or a chunk of a snapshot may be due, in milliseconds of the node's clock.
    pub(super) fn next_work_ms(&self, now: Moment) -> u64 {
        let poll_ms = self.queued_reads.front().map(|_| now.mono_ms + RATE_LIMIT_POLL_MS);
        poll_ms.into_iter().chain(self.paced_due_ms).min().unwrap_or(u64::MAX)
    }

    /// Measures how long ReadIndex requests take, and counts abandoned ones.
    fn measure_read_indexes(&mut self, progress: ReadIndexProgress) {
        let metrics = &self.shared.metrics;
        if progress.last_started > 0 {
            self.read_indexes.push_back((progress.last_started, Instant::now()));
        }
        while let Some((_, started)) =
            self.read_indexes.pop_front_if(|(number, _)| *number <= progress.confirmed)
        {
            metrics.read_index_duration.record(started.elapsed());
        }
        while self.read_indexes.pop_front_if(|(number, _)| *number <= progress.abandoned).is_some()
        {
            metrics.read_indexes_abandoned.inc();
        }
    }

    /// Updates the status of the members. Removes a learner that has never connected, and deletes
    /// the queues and addresses of removed members that have disconnected.
    pub(super) fn update_members(&mut self, replica: &mut Replica) {
        if let Some(inbox) = &self.shared.peer_inbox {
            replica.greet_until_joined(inbox.addresses().nodes());
            // Each node announces its addresses when it first connects, and the other nodes store
            // them. So a node whose addresses are known has connected before.
            let has_connected = |node| inbox.node_addresses(node).is_some();
            if let Some(node) =
                replica.remove_absent_learner(self.shared.clock.now(), has_connected)
            {
                tracing::warn!(node, "removing a learner that has not connected since it joined");
            }
        }
        if let Some(identity) = self.shared.metrics.identity.get() {
            let outbox = self.outbox.as_ref();
            let inbox = self.shared.peer_inbox.as_deref();
            self.shared
                .metrics
                .members
                .set(cluster_status::cluster_status(replica, *identity, outbox, inbox));
        }
        if let Some(outbox) = &mut self.outbox {
            outbox.remove_peers(&replica.membership().removed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unreadable_snapshot_is_reported_until_its_index_is_applied() {
        let unreadable_snapshot = Some((40, "newer".to_owned()));
        let log = RejectionLog { unreadable_snapshot, ..RejectionLog::default() };
        assert_eq!(log.upgrade_reason(39).as_deref(), Some("newer"));
        assert_eq!(log.upgrade_reason(40), None);
    }
}
