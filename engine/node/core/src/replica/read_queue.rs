//! The reads that wait on this node.
//!
//! Deliberately not here: the answers (`ledger_answers`), and ReadIndex (`read_index`,
//! `follower_reads`).

use std::collections::VecDeque;

use crate::request::{ReplicaOperation, ReplicaRequest};

/// A request that waits for a ReadIndex.
#[derive(Debug)]
pub(super) struct QueuedRead {
    /// The number of the ReadIndex that must be confirmed before the leader answers the request.
    /// Followers do not use it.
    read_index: u64,
    /// The tick at which the request arrived.
    pub(super) since_tick: u64,
    pub(super) request: Box<ReplicaRequest>,
}

/// All waiting requests, in the order of their arrival, which is also the order of their ReadIndex
/// numbers.
#[derive(Debug, Default)]
pub(super) struct ReadQueue {
    waiting: VecDeque<QueuedRead>,
    ticks: u64,
}

impl ReadQueue {
    /// Adds a request that can be answered once `read_index` is confirmed.
    pub(super) fn push(&mut self, read_index: u64, request: Box<ReplicaRequest>) {
        self.waiting.push_back(QueuedRead { read_index, since_tick: self.ticks, request });
    }

    /// Removes and returns the next request whose ReadIndex is confirmed.
    pub(super) fn pop(&mut self, confirmed: u64) -> Option<Box<ReplicaRequest>> {
        self.waiting.pop_front_if(|read| read.read_index <= confirmed).map(|read| read.request)
    }

    /// Removes and returns all requests.
    pub(super) fn take_all(&mut self) -> Vec<QueuedRead> {
        self.waiting.drain(..).collect()
    }

    /// Removes and returns the requests that arrived at or before this tick.
    pub(super) fn take_overdue(&mut self, until: u64) -> Vec<QueuedRead> {
        let count = self.waiting.partition_point(|read| read.since_tick <= until);
        self.waiting.drain(..count).collect()
    }

    /// Removes and returns the holds that wait for a check against the ledger
    /// (`CheckThenPropose`). Only a leader can handle them. Queries stay in the queue.
    pub(super) fn take_ledger_checks(&mut self) -> Vec<Box<ReplicaRequest>> {
        let is_ledger_check = |read: &QueuedRead| {
            matches!(read.request.operation, ReplicaOperation::CheckThenPropose(_))
        };
        if !self.waiting.iter().any(is_ledger_check) {
            return Vec::new();
        }
        let waiting = std::mem::take(&mut self.waiting);
        let (ledger_checks, queries) =
            waiting.into_iter().partition::<Vec<QueuedRead>, _>(is_ledger_check);
        self.waiting = queries.into();
        ledger_checks.into_iter().map(|read| read.request).collect()
    }

    /// Returns requests to the front of the queue. They must be older than all waiting ones.
    pub(super) fn put_back(&mut self, reads: Vec<QueuedRead>) {
        reads.into_iter().rev().for_each(|read| self.waiting.push_front(read));
    }

    /// Advances the time by one tick and returns the tick number.
    pub(super) fn tick(&mut self) -> u64 {
        self.ticks += 1;
        self.ticks
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }
}
