//! Stores messages directly after the last one of this relay: one message, or one atomic batch.
//!
//! Each attempt names the position that it must follow. So an attempt can be repeated without
//! knowing the result of the previous one: NATS stores at most one of them.

use std::error::Error;

use async_nats::header::{
    HeaderMap, NATS_EXPECTED_LAST_SEQUENCE, NATS_EXPECTED_STREAM, NATS_MESSAGE_ID,
};
use async_nats::jetstream::context::{PublishError, PublishErrorKind};
use async_nats::jetstream::message::PublishMessage;
use async_nats::jetstream::publish::PublishAck;
use async_nats::jetstream::{self, Context, ErrorCode};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::time::timeout;

use super::connection::REQUEST_TIMEOUT;
use super::error::NatsError;
use super::settings::StreamSettings;
use super::stream::{
    HEADER_EVENT, HEADER_INDEX, HEADER_SEQUENCE, HEADER_SOURCE, HEADER_TIME, StreamReader,
};
use crate::json::event_json_text;
use crate::message::{PayloadFormat, TrueMessage};

/// NATS 2.11 and later: a message with this id was sent before, and is not stored.
const DUPLICATE_IN_PROCESS: ErrorCode = ErrorCode(10158);

/// The most messages of other publishers that one call skips. If there are more, the relay reports
/// them and starts again, so that it does not stand still without a message.
const SKIPPED_MAX: u64 = 1_000;

/// The bytes of a name that a subject has in escaped form. They include `.`, `*`, `>` and `%`, so
/// a name is one token, and no two names have the same token.
const ESCAPED_IN_SUBJECT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');

/// The result of [`Publisher::store`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StoreOutcome {
    /// All messages are stored.
    Stored,
    /// NATS has refused the batch as a whole. It may accept the messages one by one, for example if
    /// it remembers one of their ids or limits the size of batches.
    BatchRefused,
}

/// The writer of a stream. It is created when the end of the stream is known, and must be dropped
/// after an error.
#[derive(Debug)]
pub(super) struct Publisher {
    pub(super) context: Context,
    pub(super) settings: StreamSettings,
    /// The position of the last message in the stream. JetStream calls this number a sequence, but
    /// it is not the sequence of a Sluice event.
    pub(super) last_position: u64,
}

impl Publisher {
    /// Stores the messages. More than one message needs a stream that allows atomic batches.
    pub(super) async fn store(
        &mut self,
        messages: &[TrueMessage],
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
                }
                Err(error) => return Err(NatsError::Publish(error)),
                Ok(ack) => return self.record(messages, &ack),
            }
        }
    }

    /// Stores each message before it sends the next.
    pub(super) async fn store_one_by_one(
        &mut self,
        messages: &[TrueMessage],
    ) -> Result<StoreOutcome, NatsError> {
        for message in messages.chunks(1) {
            self.store(message).await?;
        }
        Ok(StoreOutcome::Stored)
    }

    /// Sends the messages, and waits for the answer to the last one.
    async fn send(
        &self,
        messages: &[TrueMessage],
        suffix: &str,
    ) -> Result<PublishAck, PublishError> {
        let client = self.context.client();
        let batch_id = random_name();
        let headers = |index: usize| {
            let mut headers = self.headers(&messages[index], suffix);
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
            let payload = self.settings.payload.encode_true(message);
            let sent = client.publish_with_headers(self.subject(message), headers(index), payload);
            let broken = |error| PublishError::with_source(PublishErrorKind::BrokenPipe, error);
            sent.await.map_err(broken)?;
        }
        let payload = self.settings.payload.encode_true(last);
        let publish = PublishMessage::build().headers(headers(others.len())).payload(payload);
        self.context.send_publish(self.subject(last), publish).await?.await
    }

    /// Checks that NATS has stored the messages at their positions, and moves to the last one.
    fn record(
        &mut self,
        stored: &[TrueMessage],
        ack: &PublishAck,
    ) -> Result<StoreOutcome, NatsError> {
        let expected = self.last_position + stored.len() as u64;
        if ack.stream != self.settings.stream || ack.sequence != expected || ack.duplicate {
            let sequence = stored.last().map_or(0, TrueMessage::sequence);
            return Err(NatsError::WrongPosition { sequence, position: ack.sequence, expected });
        }
        self.last_position = expected;
        Ok(StoreOutcome::Stored)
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

    fn subject(&self, message: &TrueMessage) -> String {
        let prefix = &self.settings.subject_prefix;
        let Some(event) = message.event() else { return format!("{prefix}.gap") };
        let kind = event.kind.name();
        match message.texts().product() {
            Some(name) => {
                format!("{prefix}.{kind}.{}", utf8_percent_encode(name, ESCAPED_IN_SUBJECT))
            }
            None => format!("{prefix}.{kind}.{}", event.product),
        }
    }

    fn headers(&self, message: &TrueMessage, id_suffix: &str) -> HeaderMap {
        let source = self.settings.source.as_str();
        let sequence = message.sequence();
        let mut headers = HeaderMap::new();
        headers.insert(NATS_EXPECTED_STREAM, self.settings.stream.as_str());
        headers.insert(HEADER_SOURCE, source);
        headers.insert(HEADER_SEQUENCE, sequence.to_string());
        if let Some(event) = message.event() {
            headers.insert(HEADER_INDEX, event.index.to_string());
            headers.insert(HEADER_TIME, event.time_ms.to_string());
            let has_texts = !message.texts().fields().without_trace().is_empty();
            let is_whole = event.kind.in_version_1().is_some() && !has_texts;
            if !is_whole && self.settings.payload == PayloadFormat::Binary {
                let json = event_json_text(event, message.texts());
                headers.insert(HEADER_EVENT, json_for_header(&json));
            }
        }
        if let Some(trace) = message.texts().traceparent() {
            headers.insert("traceparent", trace.to_string());
        }
        headers.insert(NATS_MESSAGE_ID, message.id(source) + id_suffix);
        headers
    }
}

/// Returns the same JSON in printable ASCII, and without `Nats-`. NATS 2.9 looks only at the first
/// place where the name of a header occurs. So a note such as `Nats-Expected-Last-Sequence` would
/// hide that header, and NATS would store the message at any position.
fn json_for_header(json: &str) -> String {
    let mut ascii = String::with_capacity(json.len());
    for unit in json.encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte @ b' '..=b'~') => ascii.push(byte.into()),
            _ => ascii += &format!("\\u{unit:04x}"),
        }
    }
    ascii.replace("Nats-", "Nats\\u002d")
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
