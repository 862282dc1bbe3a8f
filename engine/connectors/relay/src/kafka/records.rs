//! Encoded messages on their way to the worker.
//!
//! They share one buffer, and the worker makes the headers. Memory that one thread allocates and
//! another frees would cost more time than the encoding.

use std::collections::VecDeque;
use std::io::Write;

use rdkafka::message::{Header, OwnedHeaders};

use crate::json::write_event_json;
use crate::message::{PayloadFormat, TrueMessage};

/// The worker gets up to this many records at once, so that it wakes less often.
pub(super) const JOB_RECORDS_MAX: usize = 256;

/// A queue that is filled once, and then emptied.
#[derive(Default)]
pub(super) struct KafkaRecords {
    /// Each message with the start of its key, the start of its payload, and its end in `bytes`.
    messages: VecDeque<(TrueMessage, [usize; 3])>,
    bytes: Vec<u8>,
}

/// An encoded event or gap.
pub(super) struct KafkaRecord<'a> {
    pub(super) message: TrueMessage,
    /// The product. A gap has none, and goes to each partition.
    pub(super) key: Option<&'a [u8]>,
    pub(super) payload: &'a [u8],
}

impl KafkaRecords {
    pub(super) fn push(&mut self, message: &TrueMessage) {
        let bytes = &mut self.bytes;
        let texts = message.texts();
        let start = bytes.len();
        let mut middle = bytes.len();
        if let Some(event) = message.event() {
            write!(bytes, "{}", texts.product_key(event.product)).expect("a vector grows");
            middle = bytes.len();
            write_event_json(event, texts, bytes);
        } else {
            bytes.extend_from_slice(&PayloadFormat::Json.encode_true(message));
        }
        self.messages.push_back((message.clone(), [start, middle, bytes.len()]));
    }

    /// Takes all records, and leaves room for as many.
    pub(super) fn take(&mut self) -> Self {
        let bytes = Vec::with_capacity(self.bytes.len() * 9 / 8);
        std::mem::replace(self, Self { messages: VecDeque::with_capacity(self.len()), bytes })
    }

    pub(super) fn pop(&mut self) -> Option<KafkaRecord<'_>> {
        let (message, [start, middle, end]) = self.messages.pop_front()?;
        let key = message.event().map(|_| &self.bytes[start..middle]);
        Some(KafkaRecord { message, key, payload: &self.bytes[middle..end] })
    }

    pub(super) fn len(&self) -> usize {
        self.messages.len()
    }

    pub(super) fn first_sequence(&self) -> Option<u64> {
        self.messages.front().map(|(message, _)| message.sequence())
    }
}

impl KafkaRecord<'_> {
    pub(super) fn headers(&self, source: &str) -> Option<OwnedHeaders> {
        let mut headers = Some(OwnedHeaders::new_with_capacity(6));
        self.message.visit_headers(source, |key, value| {
            headers = headers.take().map(|all| all.insert(Header { key, value: Some(value) }));
        });
        headers
    }
}
