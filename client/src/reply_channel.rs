//! The two ends of one call: the caller polls the [`ReplyReceiver`], and the connection keeps the
//! [`ReplySender`].
//!
//! A oneshot channel is not sufficient. When the deadline of a call passes, the caller must know
//! whether the connection may have sent the request. So there is an additional state: the
//! connection *claims* a call just before it writes it, and a cancelled call can no longer be
//! claimed. Both ends share one allocation with a lock, and hold the lock only for a few
//! instructions.
//!
//! Deliberately not here: the queues between the two ends ([`crate::send_queues`]).

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use tokio::time::{Instant, timeout_at};

use crate::call::{CallFailure, CallReply};

type CallResult = Result<CallReply, CallFailure>;

/// Creates the two ends of a call.
pub(crate) fn channel() -> (ReplySender, ReplyReceiver) {
    let slot = Arc::new(ReplySlot(Mutex::new(CallStage::Queued(None))));
    (ReplySender(Arc::clone(&slot)), ReplyReceiver(slot))
}

/// The state of one call, which both ends share.
struct ReplySlot(Mutex<CallStage>);

/// The state of a call. It only moves forward, in the order of the variants.
enum CallStage {
    /// The call is queued and not yet written.
    Queued(Option<Waker>),
    /// The request is written, or is about to be written.
    Sent(Option<Waker>),
    /// The result is available but not yet received.
    Completed(CallResult),
    /// The caller has received the result or has cancelled the call.
    Closed,
}

impl ReplySlot {
    fn lock(&self) -> MutexGuard<'_, CallStage> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The connection's end. If it is dropped without a reply, the call fails: with `InDoubt` if it was
/// claimed, and otherwise with `NotSent`.
pub(crate) struct ReplySender(Arc<ReplySlot>);

impl ReplySender {
    /// Marks the call as sent, just before it is written. Returns `false` if the caller has
    /// cancelled it. Then it must not be written.
    pub(crate) fn claim(&self) -> bool {
        let mut stage = self.0.lock();
        match &mut *stage {
            CallStage::Queued(waker) => {
                *stage = CallStage::Sent(waker.take());
                true
            }
            CallStage::Sent(_) => panic!("a call is claimed only once"),
            CallStage::Completed(_) | CallStage::Closed => false,
        }
    }

    /// Returns whether the caller still waits.
    pub(crate) fn is_awaited(&self) -> bool {
        matches!(*self.0.lock(), CallStage::Queued(_) | CallStage::Sent(_))
    }

    /// Passes the result to the caller, if it still waits.
    pub(crate) fn send(self, result: CallResult) {
        self.complete(|_| result);
    }

    /// Stores the result and wakes the caller. The argument of `make_result` is `true` if the call
    /// was claimed.
    fn complete(&self, make_result: impl FnOnce(bool) -> CallResult) {
        let mut stage = self.0.lock();
        let (waker, is_claimed) = match &mut *stage {
            CallStage::Queued(waker) => (waker.take(), false),
            CallStage::Sent(waker) => (waker.take(), true),
            CallStage::Completed(_) | CallStage::Closed => return,
        };
        *stage = CallStage::Completed(make_result(is_claimed));
        drop(stage);
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}

impl Drop for ReplySender {
    fn drop(&mut self) {
        self.complete(|is_claimed| {
            Err(if is_claimed { CallFailure::InDoubt } else { CallFailure::NotSent })
        });
    }
}

/// The caller's end: a future that returns the reply. Dropping it cancels the call. A request that
/// was not yet written is then never sent.
pub(crate) struct ReplyReceiver(Arc<ReplySlot>);

impl ReplyReceiver {
    /// Waits for the reply. At the deadline, it fails with `NotSent` if the request was never
    /// written, and otherwise with `InDoubt`.
    pub(crate) async fn wait_until(mut self, deadline: Instant) -> CallResult {
        match timeout_at(deadline, &mut self).await {
            Ok(result) => result,
            Err(_) => self.cancel(),
        }
    }

    /// Stops waiting. Returns the reply if it has already arrived. Otherwise fails with `NotSent`
    /// if the request was never written, or with `InDoubt`.
    pub(crate) fn cancel(self) -> CallResult {
        match self.close() {
            CallStage::Queued(_) => Err(CallFailure::NotSent),
            CallStage::Sent(_) => Err(CallFailure::InDoubt),
            CallStage::Completed(result) => result,
            CallStage::Closed => panic!("a call cannot be cancelled after its result was received"),
        }
    }

    /// Closes the call and returns its last state, so that wakers and replies are dropped outside
    /// the lock.
    fn close(&self) -> CallStage {
        std::mem::replace(&mut *self.0.lock(), CallStage::Closed)
    }
}

impl Future for ReplyReceiver {
    type Output = CallResult;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<CallResult> {
        let mut stage = self.0.lock();
        match &mut *stage {
            CallStage::Queued(waker) | CallStage::Sent(waker) => {
                match waker {
                    Some(waker) => waker.clone_from(context.waker()),
                    None => *waker = Some(context.waker().clone()),
                }
                Poll::Pending
            }
            CallStage::Completed(_) => match std::mem::replace(&mut *stage, CallStage::Closed) {
                CallStage::Completed(result) => Poll::Ready(result),
                _ => unreachable!("the state was checked under the same lock"),
            },
            CallStage::Closed => panic!("polled after it was ready"),
        }
    }
}

impl Drop for ReplyReceiver {
    fn drop(&mut self) {
        drop(self.close());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_that_is_cancelled_in_the_queue_cannot_be_claimed() {
        let (sender, receiver) = channel();
        assert!(matches!(receiver.cancel(), Err(CallFailure::NotSent)));
        assert!(!sender.is_awaited());
        assert!(!sender.claim());
    }

    #[test]
    fn a_claimed_call_is_in_doubt_after_its_cancellation() {
        let (sender, receiver) = channel();
        assert!(sender.claim());
        assert!(matches!(receiver.cancel(), Err(CallFailure::InDoubt)));
        sender.send(Ok(CallReply::Pong(std::time::Duration::ZERO)));
    }

    #[test]
    fn a_cancellation_returns_a_reply_that_has_already_arrived() {
        let (sender, receiver) = channel();
        assert!(sender.claim());
        sender.send(Ok(CallReply::Pong(std::time::Duration::ZERO)));
        assert!(matches!(receiver.cancel(), Ok(CallReply::Pong(_))));
    }

    #[test]
    fn dropping_the_sender_reports_whether_the_call_was_claimed() {
        let (sender, receiver) = channel();
        drop(sender);
        assert!(matches!(receiver.cancel(), Err(CallFailure::NotSent)));
        let (sender, receiver) = channel();
        assert!(sender.claim());
        drop(sender);
        assert!(matches!(receiver.cancel(), Err(CallFailure::InDoubt)));
    }

    #[test]
    fn dropping_the_receiver_cancels_the_call() {
        let (sender, receiver) = channel();
        drop(receiver);
        assert!(!sender.is_awaited());
        assert!(!sender.claim());
    }

    #[tokio::test]
    async fn a_reply_wakes_its_caller() {
        let (sender, receiver) = channel();
        let waiting = tokio::spawn(receiver);
        tokio::task::yield_now().await;
        sender.send(Err(CallFailure::NoUsableServer));
        assert!(matches!(waiting.await.unwrap(), Err(CallFailure::NoUsableServer)));
    }
}
