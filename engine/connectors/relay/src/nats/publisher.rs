//! Stores messages directly after the last one of this relay: one message, or a batch.
//!
//! Each attempt names the position that it must follow. So an attempt can be repeated without
//! knowing the result of the previous one: NATS stores at most one of them.

use std::error::Error;
use std::time::Duration;

use async_nats::header::NATS_EXPECTED_LAST_SEQUENCE;
use async_nats::jetstream::context::{PublishError, PublishErrorKind};
use async_nats::jetstream::message::PublishMessage;
use async_nats::jetstream::publish::PublishAck;
use async_nats::jetstream::{self, Context, ErrorCode};
use tokio::time::{Instant, timeout};

use super::batch_trial::{BatchChoice, BatchTrial};
use super::connection::REQUEST_TIMEOUT;
use super::error::NatsError;
use super::fast_batch::{FastBatch, FastProgress};
use super::settings::StreamSettings;
use super::stream::{HEADER_SOURCE, StreamEnd, StreamReader};
use crate::message::RelayEntry;

/// NATS 2.11 and later: a message with this id was sent before, and is not stored.
const DUPLICATE_IN_PROCESS: ErrorCode = ErrorCode(10158);

/// The most messages of other publishers that one call skips. If there are more, the relay reports
/// them and starts again, so that it does not stand still without a message.
const SKIPPED_MAX: u64 = 1_000;

/// How long the relay starts no fast batch after one has ended early. Each message of another
/// publisher ends one, and the messages in flight are then sent in vain.
const FAST_PAUSE: Duration = Duration::from_secs(1);

/// The result of [`Publisher::store`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StoreOutcome {
    /// This many further messages are stored.
    Stored(usize),
    /// NATS has refused the batch as a whole. It may accept the messages one by one, for example if
    /// it remembers one of their ids or limits the size of batches.
    BatchRefused,
}

/// The writer of a stream. It is created when the end of the stream is known, and must be dropped
/// after an error.
#[derive(Debug)]
pub(super) struct Publisher {
    context: Context,
    settings: StreamSettings,
    /// The position of the last message in the stream. JetStream calls this number a sequence, but
    /// it is not the sequence of a Sluice event.
    last_position: u64,
    duplicate_window: Duration,
    /// No fast batch starts before this time.
    fast_from: Instant,
    pub(super) fast_batch: Option<FastBatch>,
    trial: BatchTrial,
}

impl Publisher {
    pub(super) fn new(context: Context, settings: StreamSettings, end: &StreamEnd) -> Self {
        let mut publisher = Self {
            context,
            settings,
            last_position: end.last_position,
            duplicate_window: end.duplicate_window,
            fast_from: Instant::now(),
            fast_batch: None,
            trial: BatchTrial::new(end.allows_batches, Instant::now()),
        };
        if end.may_remember_deleted {
            publisher.outlast_remembered_ids();
        }
        publisher
    }

    pub(super) fn may_start_fast_batch(&self) -> bool {
        self.fast_from <= Instant::now()
    }

    pub(super) fn batch_choice(&self) -> BatchChoice {
        self.trial.choice(Instant::now())
    }

    /// Stores the messages as the next batch of the trial.
    pub(super) async fn store_timed(
        &mut self,
        messages: &[RelayEntry],
    ) -> Result<StoreOutcome, NatsError> {
        let began = Instant::now();
        if self.trial.choice(began) == BatchChoice::TryAtomic {
            let outcome = self.store(messages).await?;
            let is_refused = outcome == StoreOutcome::BatchRefused;
            self.trial.record(began, if is_refused { REQUEST_TIMEOUT } else { began.elapsed() });
            return Ok(outcome);
        }
        let before = self.last_position;
        self.store_fast(messages, true).await?;
        while self.fast_batch.is_some() {
            self.store_fast(&[], true).await?;
        }
        let count = (self.last_position - before) as usize;
        if count == messages.len() {
            self.trial.record(began, began.elapsed());
        }
        Ok(StoreOutcome::Stored(count))
    }

    /// Appends the messages to the fast batch, and waits until NATS has stored some of those in
    /// flight. `is_end` ends the batch with them, so that NATS reports the rest too.
    pub(super) async fn store_fast(
        &mut self,
        messages: &[RelayEntry],
        is_end: bool,
    ) -> Result<StoreOutcome, NatsError> {
        let sent = timeout(self.trial.fast_timeout(), self.send_fast(messages, is_end)).await;
        let result = sent.unwrap_or_else(|_| Err(PublishErrorKind::TimedOut.into()));
        let count = result.map_err(NatsError::Publish)?;
        self.last_position += count as u64;
        Ok(StoreOutcome::Stored(count))
    }

    /// Stores the messages. More than one message needs a stream that allows atomic batches.
    pub(super) async fn store(
        &mut self,
        messages: &[RelayEntry],
    ) -> Result<StoreOutcome, NatsError> {
        let skip_until = self.last_position + SKIPPED_MAX;
        let mut id_suffix = String::new();
        let mut is_id_unused = false;
        loop {
            let sent = timeout(REQUEST_TIMEOUT, self.send(messages, &id_suffix)).await;
            match sent.unwrap_or_else(|_| Err(PublishErrorKind::TimedOut.into())) {
                Err(error) if error.kind() == PublishErrorKind::WrongLastSequence => {
                    if !self.skip_foreign_messages(skip_until).await? {
                        return Err(NatsError::Publish(error));
                    }
                    is_id_unused = false;
                }
                Err(error) if messages.len() > 1 && error_code(&error).is_some() => {
                    return Ok(StoreOutcome::BatchRefused);
                }
                // NATS also remembers the ids of deleted messages, and 2.10 those of refused ones.
                // Only the position tells whether the event is in the stream.
                result if is_duplicate(&result) && !is_id_unused => {
                    id_suffix = format!("-r{}", random_name());
                    is_id_unused = true;
                    self.outlast_remembered_ids();
                }
                Err(error) => return Err(NatsError::Publish(error)),
                Ok(ack) => return self.record(messages, &ack),
            }
        }
    }

    /// Stores each message before it sends the next.
    pub(super) async fn store_one_by_one(
        &mut self,
        messages: &[RelayEntry],
    ) -> Result<StoreOutcome, NatsError> {
        for message in messages.chunks(1) {
            self.store(message).await?;
        }
        Ok(StoreOutcome::Stored(messages.len()))
    }

    /// NATS forgets ids with a timer, which can be late.
    fn outlast_remembered_ids(&mut self) {
        self.fast_from = Instant::now() + self.duplicate_window + REQUEST_TIMEOUT;
    }

    async fn send_fast(
        &mut self,
        messages: &[RelayEntry],
        is_end: bool,
    ) -> Result<usize, PublishError> {
        let client = self.context.client();
        let mut batch = match self.fast_batch.take() {
            Some(batch) => batch,
            None => FastBatch::open(&client, &random_name(), self.last_position).await?,
        };
        for (index, message) in messages.iter().enumerate() {
            let subject = self.settings.subject(message);
            let payload = self.settings.body(message);
            let mut headers = self.settings.headers(message, "");
            headers.insert(NATS_EXPECTED_LAST_SEQUENCE, batch.last_position().to_string());
            let reply = batch.next_reply(is_end && index + 1 == messages.len());
            let sent = client.publish_with_reply_and_headers(subject, reply, headers, payload);
            sent.await.map_err(send_error)?;
        }
        match batch.await_progress().await? {
            FastProgress::Continues(count) => {
                self.fast_batch = Some(batch);
                Ok(count)
            }
            FastProgress::Ended(count) => {
                if batch.in_flight() > 0 {
                    self.fast_from = Instant::now() + FAST_PAUSE;
                }
                Ok(count)
            }
        }
    }

    /// Sends the messages, and waits for the answer to the last one.
    async fn send(
        &self,
        messages: &[RelayEntry],
        suffix: &str,
    ) -> Result<PublishAck, PublishError> {
        let client = self.context.client();
        let batch_id = random_name();
        let headers = |index: usize| {
            let mut headers = self.settings.headers(&messages[index], suffix);
            if index == 0 {
                headers.insert(NATS_EXPECTED_LAST_SEQUENCE, self.last_position.to_string());
            }
            if messages.len() > 1 {
                headers.insert("Nats-Batch-Id", batch_id.as_str());
                headers.insert("Nats-Batch-Sequence", (index + 1).to_string());
                if index + 1 == messages.len() {
                    headers.insert("Nats-Batch-Commit", "1");
                }
            }
            headers
        };
        let (last, others) = messages.split_last().expect("a batch is not empty");
        for (index, message) in others.iter().enumerate() {
            let payload = self.settings.body(message);
            let sent = client.publish_with_headers(
                self.settings.subject(message),
                headers(index),
                payload,
            );
            sent.await.map_err(send_error)?;
        }
        let payload = self.settings.body(last);
        let publish = PublishMessage::build().headers(headers(others.len())).payload(payload);
        self.context.send_publish(self.settings.subject(last), publish).await?.await
    }

    /// Checks that NATS has stored the messages at their positions, and moves to the last one.
    fn record(
        &mut self,
        stored: &[RelayEntry],
        ack: &PublishAck,
    ) -> Result<StoreOutcome, NatsError> {
        let expected = self.last_position + stored.len() as u64;
        if ack.stream != self.settings.stream || ack.sequence != expected || ack.duplicate {
            let sequence = stored.last().map_or(0, RelayEntry::sequence);
            return Err(NatsError::WrongPosition { sequence, position: ack.sequence, expected });
        }
        self.last_position = expected;
        Ok(StoreOutcome::Stored(stored.len()))
    }

    /// Moves past the messages that other publishers have appended. Returns whether there were
    /// some, and no message of a relay among them.
    async fn skip_foreign_messages(&mut self, until: u64) -> Result<bool, NatsError> {
        let reader = StreamReader::new(&self.context, &self.settings).await?;
        let before = self.last_position;
        while let Some(message) = reader.at(self.last_position + 1).await? {
            if message.headers.get(HEADER_SOURCE).is_some() || self.last_position >= until {
                return Ok(false);
            }
            self.last_position += 1;
        }
        Ok(self.last_position > before)
    }
}

fn send_error(error: async_nats::PublishError) -> PublishError {
    PublishError::with_source(PublishErrorKind::BrokenPipe, error)
}

/// Returns the code with which JetStream has refused a message, or `None` if it has not answered.
fn error_code(error: &PublishError) -> Option<ErrorCode> {
    error.source()?.downcast_ref().map(jetstream::Error::error_code)
}

/// Returns whether NATS has refused a message because it remembers the id.
fn is_duplicate(result: &Result<PublishAck, PublishError>) -> bool {
    match result {
        Ok(ack) => ack.duplicate,
        Err(error) => error_code(error) == Some(DUPLICATE_IN_PROCESS),
    }
}

fn random_name() -> String {
    format!("{:016x}", getrandom::u64().expect("the operating system has random numbers"))
}
