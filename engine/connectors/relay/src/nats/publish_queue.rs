//! The messages that wait to be stored, in order. Only one message, or one batch, is in flight
//! at a time: [`super`] says why.

use std::collections::VecDeque;
use std::fmt;
use std::future::pending;
use std::pin::Pin;

use super::batch_trial::{BatchChoice, TRIAL_MESSAGES};
use super::error::NatsError;
use super::fast_batch::{FastBatch, IN_FLIGHT_MAX};
use super::publisher::{Publisher, StoreOutcome};
use super::stream::StreamEnd;
use crate::message::RelayEntry;

/// The largest atomic batch that NATS accepts by default.
const BATCH_MAX: usize = 1_000;

/// The most messages that are stored one by one before the relay learns of it. With fewer, it would
/// send more acknowledgements to Sluice, and each of them is a log entry there.
const SINGLES_MAX: usize = 64;

/// A call that stores messages. It owns the publisher, and returns it with the result.
type StoreFuture =
    Pin<Box<dyn Future<Output = (Publisher, Result<StoreOutcome, NatsError>)> + Send>>;

/// The queue of messages that are not stored yet. [`NatsDestination`](super::NatsDestination)
/// appends to it, sends with [`Self::wait_stored`], and drops it after an error.
pub(super) struct PublishQueue {
    messages: VecDeque<RelayEntry>,
    /// `None` while a call is in flight.
    publisher: Option<Publisher>,
    /// The number of messages at the front of the queue that are being stored, and their call.
    in_flight: Option<(usize, StoreFuture)>,
    allows_batches: bool,
    allows_fast_batches: bool,
    /// This many messages are sent one by one, usually because NATS has refused them as a batch.
    singles: usize,
}

impl PublishQueue {
    pub(super) fn new(publisher: Publisher, end: &StreamEnd) -> Self {
        let publisher = Some(publisher);
        Self {
            messages: VecDeque::new(),
            publisher,
            in_flight: None,
            allows_batches: end.allows_batches,
            allows_fast_batches: end.allows_fast_batches,
            // Unlike a fast batch, a single message shows whether NATS remembers its id.
            singles: end.allows_fast_batches.into(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.messages.len()
    }

    pub(super) fn push(&mut self, message: RelayEntry) {
        self.messages.push_back(message);
    }

    /// Stores the first messages and returns the last stored sequence. Never returns while the
    /// queue is empty. Cancel safe: the next call waits for the same messages.
    pub(super) async fn wait_stored(&mut self) -> Result<u64, NatsError> {
        loop {
            if self.in_flight.is_none() && !self.messages.is_empty() {
                self.in_flight = Some(self.start());
            }
            let Some((count, call)) = &mut self.in_flight else { return pending().await };
            let count = *count;
            let (publisher, outcome) = call.await;
            self.publisher = Some(publisher);
            self.in_flight = None;
            match outcome? {
                StoreOutcome::BatchRefused => self.singles = count,
                StoreOutcome::Stored(0) => {}
                StoreOutcome::Stored(count) => {
                    let sequence = self.messages[count - 1].sequence();
                    // A position has no id, so it shows nothing about the memory of NATS.
                    let with_ids = self.messages.drain(..count).filter(|it| it.message().is_some());
                    self.singles = self.singles.saturating_sub(with_ids.count());
                    return Ok(sequence);
                }
            }
        }
    }

    fn start(&mut self) -> (usize, StoreFuture) {
        let mut publisher = self.publisher.take().expect("no call is in flight");
        let is_fast = self.allows_fast_batches && self.singles == 0 && self.len() > 1;
        if publisher.fast_batch.is_some() {
            return self.start_fast(publisher);
        }
        if is_fast && publisher.may_start_fast_batch() {
            match publisher.batch_choice() {
                BatchChoice::Atomic => {}
                BatchChoice::TryFast | BatchChoice::TryAtomic if self.len() >= TRIAL_MESSAGES => {
                    return self.start_timed(publisher);
                }
                _ => return self.start_fast(publisher),
            }
        }
        let is_batch = self.allows_batches && self.singles == 0;
        let count = self.len().min(if is_batch { BATCH_MAX } else { SINGLES_MAX });
        let messages: Vec<RelayEntry> = self.messages.range(..count).cloned().collect();
        let call = async move {
            let outcome = if is_batch {
                publisher.store(&messages).await
            } else {
                publisher.store_one_by_one(&messages).await
            };
            (publisher, outcome)
        };
        (count, Box::pin(call))
    }

    fn start_timed(&self, mut publisher: Publisher) -> (usize, StoreFuture) {
        let messages: Vec<RelayEntry> = self.messages.range(..TRIAL_MESSAGES).cloned().collect();
        let call = async move {
            let outcome = publisher.store_timed(&messages).await;
            (publisher, outcome)
        };
        (TRIAL_MESSAGES, Box::pin(call))
    }

    /// The batch stays open for as long as further messages wait, or until the next trial.
    fn start_fast(&self, mut publisher: Publisher) -> (usize, StoreFuture) {
        let batch = publisher.fast_batch.as_ref();
        let sent = batch.map_or(0, FastBatch::in_flight);
        let is_ending = batch.is_some_and(|batch| batch.has_last_message);
        let count = if is_ending { sent } else { self.len().min(IN_FLIGHT_MAX) };
        let is_end = count == self.len() || publisher.batch_choice() != BatchChoice::Fast;
        let messages: Vec<RelayEntry> = self.messages.range(sent..count).cloned().collect();
        let call = async move {
            let outcome = publisher.store_fast(&messages, is_end).await;
            (publisher, outcome)
        };
        (count, Box::pin(call))
    }
}

impl fmt::Debug for PublishQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PublishQueue").field("len", &self.len()).finish_non_exhaustive()
    }
}
