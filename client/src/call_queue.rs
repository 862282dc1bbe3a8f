//! The calls of one connection that are not written yet. They wait in a common queue first. Then
//! they are sorted into one queue for each frame kind, because only calls of the same kind can
//! share a frame.
//!
//! The calls survive reconnects and wait until their own deadlines. Deliberately not here: writing
//! them.

use sluice_protocol::limits::ITEMS_MAX;
use tokio::sync::mpsc;

use crate::call::CallFailure;
use crate::send_queues::{QueuedCall, SendQueues};

/// The capacity of the common queue. Further callers wait for a free place.
const QUEUE_MAX: usize = 4 * ITEMS_MAX;

/// The maximum number of calls in the queues by kind. It is enough to fill a few frames of each
/// kind.
const SEND_QUEUES_MAX: usize = 4 * ITEMS_MAX;

/// The waiting calls of one connection. The connection loop owns it and writes the calls from
/// `send_queues`.
pub(crate) struct CallQueue {
    queue: mpsc::Receiver<QueuedCall>,
    pub(crate) send_queues: SendQueues,
    /// A buffer for calls on their way from `queue` to `send_queues`. It is a field so that its
    /// memory is reused.
    received: Vec<QueuedCall>,
}

impl CallQueue {
    pub(crate) fn new() -> (mpsc::Sender<QueuedCall>, Self) {
        let (sender, queue) = mpsc::channel(QUEUE_MAX);
        (sender, Self { queue, send_queues: SendQueues::default(), received: Vec::new() })
    }

    /// Returns whether any caller still waits for an answer.
    pub(crate) fn has_waiting_calls(&mut self) -> bool {
        self.sort_received();
        self.send_queues.drop_abandoned();
        !self.send_queues.is_empty()
    }

    /// Waits for the next call. Returns `false` if all clients were dropped.
    pub(crate) async fn wait_for_call(&mut self) -> bool {
        match self.queue.recv().await {
            Some(call) => self.send_queues.push(call),
            None => return false,
        }
        true
    }

    /// Returns whether more calls may be taken from the queue.
    pub(crate) fn has_capacity(&self) -> bool {
        self.capacity() > 0
    }

    /// Waits for more calls and takes them from the queue. Returns `false` if all clients were
    /// dropped.
    pub(crate) async fn receive_calls(&mut self) -> bool {
        let capacity = self.capacity();
        self.queue.recv_many(&mut self.received, capacity).await > 0
    }

    /// Moves the received calls to the queues by kind. Then does the same with the calls that still
    /// wait in the common queue, up to the capacity of `send_queues`.
    pub(crate) fn sort_received(&mut self) {
        self.received.drain(..).for_each(|call| self.send_queues.push(call));
        while self.send_queues.len() < SEND_QUEUES_MAX {
            let Ok(call) = self.queue.try_recv() else { return };
            self.send_queues.push(call);
        }
    }

    /// Ends all waiting calls with the same failure.
    pub(crate) fn fail_all(&mut self, failure: CallFailure) {
        self.sort_received();
        self.send_queues.fail_all(failure);
    }

    fn capacity(&self) -> usize {
        SEND_QUEUES_MAX.saturating_sub(self.send_queues.len())
    }
}
