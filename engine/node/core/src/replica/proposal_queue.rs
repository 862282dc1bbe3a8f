//! Stores the requests that the replica has not proposed yet, and builds log entries from them.
//!
//! An entry contains whole requests in the order of their arrival, up to [`ENTRY_BYTES_MAX`].
//! Consecutive commands of the same kind share a batch. Deliberately not here: when to propose an
//! entry.

use std::collections::VecDeque;

use sluice_ledger::Ledger;
use sluice_ledger::command::{ReserveCommand, TicketVerdict};

use crate::ledger::command::CommandBatch;
use crate::ledger::command::log_entry::ENTRY_BYTES_MAX;
use crate::request::{ENTRY_OVERHEAD_BYTES, ReplicaOperation, ReplicaRequest};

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

/// The bytes that a request needs in an entry.
fn encoded_len(request: &ReplicaRequest) -> usize {
    let commands_len = command_batch(request).encoded_len();
    if request.texts.is_empty() {
        return commands_len;
    }
    let texts_len: usize = request.encoded_texts().map(<[u8]>::len).sum();
    commands_len + CommandBatch::Texts(Vec::new()).encoded_len() + texts_len
}

/// Adds the commands of a request to an entry. Their texts are a batch before them.
fn append(batches: &mut Vec<CommandBatch>, request: &ReplicaRequest) {
    let commands = command_batch(request);
    let has_texts = !request.texts.is_empty();
    let last_has_texts = matches!(batches[..], [.., CommandBatch::Texts(_), _]);
    if has_texts != last_has_texts || !batches.last_mut().is_some_and(|it| it.try_append(commands))
    {
        if has_texts {
            batches.push(CommandBatch::Texts(Vec::new()));
        }
        batches.push(commands.clone());
    }
    if let [.., CommandBatch::Texts(bytes), _] = &mut batches[..] {
        request.encoded_texts().for_each(|entries| bytes.extend_from_slice(entries));
    }
}

impl ProposalQueue {
    pub(super) fn push(&mut self, request: Box<ReplicaRequest>) {
        self.bytes += encoded_len(&request);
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
                    // A buyer cancels her hold with an empty cart.
                    CommandBatch::Cart(all)
                        if all.iter().all(|it| it.item.reserve.quantity == 0) =>
                    {
                        self.held_cancels.push(request);
                    }
                    _ => self.push(request),
                }
            }
        } else {
            while let Some(request) = self.held_cancels.pop() {
                self.bytes += encoded_len(&request);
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
        self.remove_where(|request| command_batch(request).format_min() > format)
    }

    /// Removes the requests with a ticket whose product may belong to another sale at this time.
    pub(super) fn remove_outdated_tickets(
        &mut self,
        ledger: &Ledger,
        clock_ms: u64,
    ) -> VecDeque<Box<ReplicaRequest>> {
        self.remove_where(|request| {
            let is_outdated = |command: &ReserveCommand| {
                command.ticket != TicketVerdict::Absent
                    && ledger.may_change_sale(command.product, request.verified_ms, clock_ms)
            };
            match command_batch(request) {
                _ if !ledger.advances_drops(request.verified_ms, clock_ms) => false,
                CommandBatch::Cart(items) => items.iter().any(|it| is_outdated(&it.item.reserve)),
                _ => false,
            }
        })
    }

    fn remove_where(
        &mut self,
        leaves: impl Fn(&ReplicaRequest) -> bool,
    ) -> VecDeque<Box<ReplicaRequest>> {
        if !self.requests.iter().any(|request| leaves(request)) {
            return VecDeque::new();
        }
        let (removed, others): (VecDeque<_>, VecDeque<_>) =
            self.drain().partition(|request| leaves(request));
        others.into_iter().for_each(|request| self.push(request));
        removed
    }

    /// Returns the commands of the next entry, and the requests to which they belong.
    pub(super) fn next_entry(&mut self) -> (Vec<CommandBatch>, Vec<Box<ReplicaRequest>>) {
        let mut batches: Vec<CommandBatch> = Vec::new();
        let mut requests = Vec::new();
        let mut bytes = ENTRY_OVERHEAD_BYTES;
        while let Some(request) = self.requests.front() {
            let request_bytes = encoded_len(request);
            // The first request always fits, because the protocol limits the items of a frame.
            if bytes + request_bytes > ENTRY_BYTES_MAX && !requests.is_empty() {
                break;
            }
            let request = self.requests.pop_front().expect("the queue is not empty");
            bytes += request_bytes;
            self.bytes -= request_bytes;
            append(&mut batches, &request);
            requests.push(request);
        }
        (batches, requests)
    }
}
