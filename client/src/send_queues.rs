//! The calls that wait to be written, in one queue per kind, because a frame contains only one
//! kind.
//!
//! Calls of one kind keep their order. The kinds are served round-robin, so that many calls of one
//! kind cannot starve the others. Deliberately not here: a limit for the number of calls
//! ([`crate::call_queue`]).

use std::collections::VecDeque;

use sluice_protocol::operation::Operation;
use tokio::time::Instant;

use crate::call::{CallFailure, CallRequest};
use crate::reply_channel::ReplySender;

/// The kinds of calls. Each has a queue.
const KINDS: &[Operation] = Operation::ALL;

/// A call in the queue of a connection.
pub(crate) struct QueuedCall {
    pub(crate) request: CallRequest,
    /// When the caller stops waiting.
    pub(crate) deadline: Instant,
    pub(crate) reply_sender: ReplySender,
}

/// One queue for each kind of call.
pub(crate) struct SendQueues {
    /// The queues, in the order of `KINDS`.
    queues: [VecDeque<QueuedCall>; KINDS.len()],
    /// The number of calls in all queues.
    len: usize,
    /// The number of their items.
    items: usize,
    /// The queue at which the next search for a waiting call starts.
    next_queue: usize,
}

impl Default for SendQueues {
    fn default() -> Self {
        Self { queues: std::array::from_fn(|_| VecDeque::new()), len: 0, items: 0, next_queue: 0 }
    }
}

impl SendQueues {
    /// Returns the number of waiting calls.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Returns the number of items in the waiting calls.
    pub(crate) fn items(&self) -> usize {
        self.items
    }

    /// Returns whether no call waits.
    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Appends a call to the queue of its kind.
    pub(crate) fn push(&mut self, call: QueuedCall) {
        let index = KINDS
            .iter()
            .position(|kind| *kind == call.request.operation)
            .expect("each call has one of these kinds");
        self.items += call.request.item_count();
        self.queues[index].push_back(call);
        self.len += 1;
    }

    /// Returns the kind to write next, or `None` if no call waits. The next search starts at the
    /// following kind.
    pub(crate) fn next_kind(&mut self) -> Option<Operation> {
        if self.len == 0 {
            return None;
        }
        let index = (0..KINDS.len())
            .map(|offset| (self.next_queue + offset) % KINDS.len())
            .find(|index| !self.queues[*index].is_empty())
            .expect("at least one queue is not empty");
        self.next_queue = (index + 1) % KINDS.len();
        Some(KINDS[index])
    }

    /// Removes and returns the first call of a kind if `accepts` returns `true` for it.
    pub(crate) fn pop_if(
        &mut self,
        kind: Operation,
        accepts: impl FnOnce(&QueuedCall) -> bool,
    ) -> Option<QueuedCall> {
        let index = KINDS.iter().position(|other| *other == kind)?;
        let call = self.queues[index].pop_front_if(|call| accepts(call))?;
        self.len -= 1;
        self.items -= call.request.item_count();
        Some(call)
    }

    /// Removes calls whose callers no longer wait.
    pub(crate) fn drop_abandoned(&mut self) {
        for queue in &mut self.queues {
            queue.retain(|call| call.reply_sender.is_awaited());
        }
        self.len = self.queues.iter().map(VecDeque::len).sum();
        self.items = self.queues.iter().flatten().map(|call| call.request.item_count()).sum();
    }

    /// Ends all waiting calls with the same failure.
    pub(crate) fn fail_all(&mut self, failure: CallFailure) {
        for queue in &mut self.queues {
            queue.drain(..).for_each(|call| call.reply_sender.send(Err(failure)));
        }
        self.len = 0;
        self.items = 0;
    }
}
