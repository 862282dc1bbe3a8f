//! Encoded messages on their way to the worker.
//!
//! They share one buffer, and the worker makes the headers. Memory that one thread allocates and
//! another frees would cost more time than the encoding.

use std::io::Write;
use std::rc::Rc;

use rdkafka::message::{Header, OwnedHeaders};

use crate::json::write_event_json;
use crate::message::{Message, PayloadFormat, RelayEntry};

/// The worker gets up to this many records at once, so that it wakes less often.
pub(super) const JOB_RECORDS_MAX: usize = 256;

/// About the most that the headers and the lengths add to a record.
const OVERHEAD_BYTES: usize = 200;

/// The records of one job.
#[derive(Default)]
pub(super) struct KafkaRecords {
    /// Each message with the start of its key, the start of its payload, and its end in `bytes`.
    messages: Vec<(RelayEntry, [usize; 3])>,
    bytes: Vec<u8>,
}

/// The records of a job that the worker has not taken yet.
#[derive(Default)]
pub(super) struct RecordQueue {
    job: Rc<KafkaRecords>,
    next: usize,
}

/// An encoded event or gap, or events that were left out.
#[derive(Clone)]
pub(super) struct KafkaRecord {
    job: Rc<KafkaRecords>,
    at: usize,
}

impl KafkaRecords {
    pub(super) fn push(&mut self, entry: RelayEntry) {
        let bytes = &mut self.bytes;
        let start = bytes.len();
        let mut middle = bytes.len();
        if let Some(message) = entry.message() {
            if let Some((event, texts)) = message.event() {
                write!(bytes, "{}", texts.product_key(event.product)).expect("a vector grows");
                middle = bytes.len();
                write_event_json(event, texts, bytes);
            } else {
                bytes.extend_from_slice(&PayloadFormat::Json.encode(message));
            }
        }
        self.messages.push((entry, [start, middle, bytes.len()]));
    }

    /// Takes all records, and leaves room for as many.
    pub(super) fn take(&mut self) -> Self {
        let bytes = Vec::with_capacity(self.bytes.len() * 9 / 8);
        std::mem::replace(self, Self { messages: Vec::with_capacity(self.len()), bytes })
    }

    pub(super) fn len(&self) -> usize {
        self.messages.len()
    }
}

impl From<KafkaRecords> for RecordQueue {
    fn from(job: KafkaRecords) -> Self {
        Self { job: Rc::new(job), next: 0 }
    }
}

impl RecordQueue {
    pub(super) fn pop(&mut self) -> Option<KafkaRecord> {
        if self.is_empty() {
            return None;
        }
        self.next += 1;
        Some(KafkaRecord { job: Rc::clone(&self.job), at: self.next - 1 })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.next == self.job.len()
    }

    pub(super) fn first_sequence(&self) -> Option<u64> {
        self.job.messages.get(self.next).map(|(message, _)| message.sequence())
    }
}

impl KafkaRecord {
    pub(super) fn entry(&self) -> &RelayEntry {
        &self.job.messages[self.at].0
    }

    pub(super) fn first_sequence(&self) -> u64 {
        match self.entry() {
            RelayEntry::Message(Message::Event(event, _)) => event.sequence,
            RelayEntry::Message(Message::Gap { from, .. }) => *from,
            RelayEntry::LeftOut(sequences) => *sequences.start(),
        }
    }

    /// The product. A gap has none, and goes to each partition.
    pub(super) fn key(&self) -> Option<&[u8]> {
        let (entry, [start, middle, _]) = &self.job.messages[self.at];
        entry.message()?.event().map(|_| &self.job.bytes[*start..*middle])
    }

    pub(super) fn payload(&self) -> &[u8] {
        let [_, middle, end] = self.job.messages[self.at].1;
        &self.job.bytes[middle..end]
    }

    /// An estimate of its size in a batch.
    pub(super) fn batch_bytes(&self) -> usize {
        let [start, _, end] = self.job.messages[self.at].1;
        end - start + OVERHEAD_BYTES
    }

    pub(super) fn headers(&self, source: &str) -> Option<OwnedHeaders> {
        let mut headers = Some(OwnedHeaders::new_with_capacity(6));
        self.entry().message()?.visit_headers(source, |key, value| {
            headers = headers.take().map(|all| all.insert(Header { key, value: Some(value) }));
        });
        headers
    }
}
