//! Stores the requests that the replica has not proposed yet, and builds log entries from them.
//!
//! An entry contains whole requests in the order of their arrival, up to [`ENTRY_BYTES_MAX`].
//! Consecutive commands of the same kind share a batch. Deliberately not here: when to propose an
//! entry.

use std::collections::VecDeque;

use crate::ledger::command::CommandBatch;
use crate::ledger::log_entry::ENTRY_BYTES_MAX;
use crate::request::{ReplicaOperation, ReplicaRequest};

/// The size of an entry without its command batches, rounded up.
const ENTRY_OVERHEAD_BYTES: usize = 64;

/// The queue of requests that must be written to the log. The replica adds requests with
/// [`Self::push`]. When the log can accept an entry, the replica builds it with
/// [`Self::next_entry`].
#[derive(Debug, Default)]
pub(super) struct ProposalQueue {
    requests: VecDeque<Box<ReplicaRequest>>,
    /// The encoded size of all commands in `requests`.
    bytes: usize,
    /// Cancels that must not be proposed yet (see `return_pause`).
    held_cancels: Vec<Box<ReplicaRequest>>,
}

/// The commands of a request.
fn command_batch(request: &ReplicaRequest) -> &CommandBatch {
    match &request.operation {
        ReplicaOperation::Commands(batch) => batch,
        other => unreachable!("only commands are written to the log, not {other:?}"),
    }
}

impl ProposalQueue {
    pub(super) fn push(&mut self, request: Box<ReplicaRequest>) {
        self.bytes += command_batch(&request).encoded_len();
        self.requests.push_back(request);
    }

    /// The encoded size of all waiting commands in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn len(&self) -> usize {
        self.requests.len() + self.held_cancels.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn has_next_entry(&self) -> bool {
        !self.requests.is_empty()
    }

    /// Sets the waiting cancels aside, or puts them back at the front of the queue.
    pub(super) fn hold_cancels(&mut self, holds: bool) {
        if holds {
            self.bytes = 0;
            for request in std::mem::take(&mut self.requests) {
                match command_batch(&request) {
                    CommandBatch::Cancel(_) => self.held_cancels.push(request),
                    _ => self.push(request),
                }
            }
        } else {
            while let Some(request) = self.held_cancels.pop() {
                self.bytes += command_batch(&request).encoded_len();
                self.requests.push_front(request);
            }
        }
    }

    /// Removes all requests, which the caller then answers without the log.
    pub(super) fn drain(&mut self) -> impl Iterator<Item = Box<ReplicaRequest>> + '_ {
        self.bytes = 0;
        self.held_cancels.drain(..).chain(self.requests.drain(..))
    }

    /// Removes the requests that an entry of this format cannot contain.
    pub(super) fn remove_newer_than(&mut self, format: u8) -> VecDeque<Box<ReplicaRequest>> {
        let is_newer = |request: &ReplicaRequest| command_batch(request).format_min() > format;
        if !self.requests.iter().any(|request| is_newer(request)) {
            return VecDeque::new();
        }
        let (newer, others): (VecDeque<_>, VecDeque<_>) =
            self.drain().partition(|request| is_newer(request));
        others.into_iter().for_each(|request| self.push(request));
        newer
    }

    /// Returns the commands of the next entry, and the requests to which they belong.
    pub(super) fn next_entry(&mut self) -> (Vec<CommandBatch>, Vec<Box<ReplicaRequest>>) {
        let mut batches: Vec<CommandBatch> = Vec::new();
        let mut requests = Vec::new();
        let mut bytes = ENTRY_OVERHEAD_BYTES;
        while let Some(request) = self.requests.front() {
            let request_bytes = command_batch(request).encoded_len();
            // The first request always fits, because the protocol limits the items of a frame.
            if bytes + request_bytes > ENTRY_BYTES_MAX && !requests.is_empty() {
                break;
            }
            let request = self.requests.pop_front().expect("the queue is not empty");
            bytes += request_bytes;
            self.bytes -= request_bytes;
            let commands = command_batch(&request);
            if !batches.last_mut().is_some_and(|last| last.try_append(commands)) {
                batches.push(commands.clone());
            }
            requests.push(request);
        }
        (batches, requests)
    }
}
