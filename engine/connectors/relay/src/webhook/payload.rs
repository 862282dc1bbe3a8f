//! The body and the id of a request.
//!
//! Two requests have the same id exactly if they have the same events. So a receiver that drops
//! repeated ids loses nothing, however the batches are cut.

use std::time::{Duration, UNIX_EPOCH};

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use bytes::Bytes;
use ring::digest::{SHA256, digest};
use sluice_client::{TraceParent, Utc};

use crate::json::event_json_text;
use crate::message::Message;

pub(super) struct WebhookPayload {
    pub(super) id: String,
    pub(super) body: Bytes,
    /// The trace of the events, unless they have none or several.
    pub(super) trace: Option<TraceParent>,
}

impl WebhookPayload {
    /// `messages` are events, or one gap, or none for a probe.
    pub(super) fn new(source: &str, messages: &[&Message]) -> Self {
        let now_ms = time_since_1970().as_millis() as u64;
        let (kind, time_ms, gap) = match messages.first() {
            Some(Message::Gap { from, to }) => {
                ("gap", now_ms, format!(r#","gap":{{"from":{from},"to":{to}}}"#))
            }
            Some(Message::Event(event, _)) => ("events", event.time_ms, String::new()),
            None => ("events", now_ms, String::new()),
        };
        let events = messages
            .iter()
            .filter_map(|it| it.event())
            .map(|(it, texts)| event_json_text(it, texts));
        let time = Utc(time_ms);
        let data = events.collect::<Vec<_>>().join(",");
        // A source has no character that JSON escapes.
        let head = format!(r#""type":"sluice.{kind}","timestamp":"{time}","source":"{source}""#);
        let mut traces = messages.iter().filter_map(|message| message.traceparent());
        Self {
            // The signed text separates its parts with dots.
            id: request_id(&source.replace('.', "~"), messages),
            body: format!(r#"{{{head},"data":[{data}]{gap}}}"#).into(),
            trace: traces.next().filter(|first| traces.all(|trace| trace == *first)),
        }
    }
}

pub(super) fn time_since_1970() -> Duration {
    UNIX_EPOCH.elapsed().unwrap_or_default()
}

fn request_id(source: &str, messages: &[&Message]) -> String {
    match messages {
        [] => {
            let random = getrandom::u64().expect("the operating system has random numbers");
            format!("{source}-probe-{random:016x}")
        }
        [message] => message.id(source),
        // Other kinds and dead letters leave holes, so a range would not identify the batch.
        [first, ..] => {
            let sequences = messages.iter().flat_map(|message| message.sequence().to_le_bytes());
            let hash = digest(&SHA256, &sequences.collect::<Vec<u8>>());
            format!("{}-{}", first.id(source), BASE64_URL_SAFE_NO_PAD.encode(&hash.as_ref()[..12]))
        }
    }
}
