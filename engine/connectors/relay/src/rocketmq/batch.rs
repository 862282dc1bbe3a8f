//! The messages for one queue of a topic. A broker stores a batch as a whole, and in its order.

use std::io::Write;

use ring::digest::{SHA256, digest};
use sluice_client::ProductId;

use crate::json::write_event_json;
use crate::message::{Message, PayloadFormat};

/// The characters after the name of a property, and after its value. No value contains a text of a
/// shop or a customer, which could have them.
const AFTER_NAME: u8 = 1;
const AFTER_VALUE: u8 = 2;

/// A message begins with its length, a magic number, a checksum, a flag and the length of its body.
/// The broker fills in the second and the third.
const HEAD_BYTES: usize = 20;

/// The cluster that the messages come from.
#[derive(Debug)]
pub(super) struct MessageSource {
    name: String,
    /// The first half of each message id. The tools of RocketMQ expect 32 hexadecimal digits.
    id_start: String,
}

#[derive(Debug, Default)]
pub(super) struct QueueBatch {
    pub(super) bytes: Vec<u8>,
    /// The position of each message in the relay's queue.
    pub(super) entries: Vec<usize>,
}

impl MessageSource {
    pub(super) fn new(name: String) -> Self {
        let hash = digest(&SHA256, name.as_bytes());
        let id_start = hash.as_ref()[..8].iter().map(|byte| format!("{byte:02X}")).collect();
        Self { name, id_start }
    }
}

/// A gap goes to the first queue. The result must be the same in each release.
pub(super) fn queue_of(message: &Message, queues: usize) -> usize {
    let ProductId(product) = message.event().map_or(ProductId(0), |(event, _)| event.product);
    // Fibonacci hashing spreads numbers such as 10, 20 and 30 too.
    ((u128::from(product.wrapping_mul(0x9e37_79b9_7f4a_7c15)) * queues as u128) >> 64) as usize
}

impl QueueBatch {
    /// Returns `false`, and adds nothing, if the batch would exceed the limit and is not empty.
    pub(super) fn add(
        &mut self,
        entry: usize,
        message: &Message,
        source: &MessageSource,
        bytes_max: usize,
    ) -> bool {
        let start = self.bytes.len();
        encode(message, source, &mut self.bytes);
        let fits = start == 0 || self.bytes.len() <= bytes_max;
        match fits {
            true => self.entries.push(entry),
            false => self.bytes.truncate(start),
        }
        fits
    }
}

fn encode(message: &Message, source: &MessageSource, bytes: &mut Vec<u8>) {
    let start = bytes.len();
    bytes.extend([0; HEAD_BYTES]);
    match message.event() {
        Some((event, texts)) => write_event_json(event, texts, bytes),
        None => bytes.extend(PayloadFormat::Json.encode(message)),
    }
    let body_end = bytes.len();
    bytes.extend([0; 2]);
    encode_properties(message, source, bytes);
    let end = bytes.len();
    let body_len = (body_end - start - HEAD_BYTES) as u32;
    bytes[start..][..4].copy_from_slice(&((end - start) as u32).to_be_bytes());
    bytes[start + HEAD_BYTES - 4..][..4].copy_from_slice(&body_len.to_be_bytes());
    bytes[body_end..][..2].copy_from_slice(&((end - body_end - 2) as u16).to_be_bytes());
}

fn encode_properties(message: &Message, source: &MessageSource, bytes: &mut Vec<u8>) {
    let mut add = |name: &str, value: &str| {
        bytes.extend_from_slice(name.as_bytes());
        bytes.push(AFTER_NAME);
        bytes.extend_from_slice(value.as_bytes());
        bytes.push(AFTER_VALUE);
    };
    add("TAGS", message.kind_name());
    add("KEYS", &message.id(&source.name));
    let product = message.event().map_or(0, |(event, _)| event.product.0);
    add("__SHARDINGKEY", itoa::Buffer::new().format(product));
    message.visit_headers(&source.name, add);
    // A gap has the sequence of an event that may come later, from a restore.
    let number = message.sequence() | u64::from(message.event().is_none()) << 63;
    write!(bytes, "UNIQ_KEY\x01{}{number:016X}\x02", source.id_start).expect("a vector grows");
}
