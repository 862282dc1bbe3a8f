//! The subject, the headers and the payload of a message, as [`super`] specifies them.

use async_nats::header::{HeaderMap, HeaderName, NATS_EXPECTED_STREAM, NATS_MESSAGE_ID};
use bytes::Bytes;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;

use super::settings::StreamSettings;
use super::stream::{
    HEADER_EVENT, HEADER_INDEX, HEADER_KINDS, HEADER_LEFT_OUT, HEADER_SEQUENCE, HEADER_SOURCE,
    HEADER_TIME,
};
use crate::json::event_json_text;
use crate::message::{PayloadFormat, RelayEntry, binary_form};

/// The bytes of a name that a subject has in escaped form. They include `.`, `*`, `>` and `%`, so
/// a name is one token, and no two names have the same token.
const ESCAPED_IN_SUBJECT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');

impl StreamSettings {
    pub(super) fn body(&self, entry: &RelayEntry) -> Bytes {
        match (entry.message(), self.payload) {
            (Some(message), format) => format.encode(message),
            (None, PayloadFormat::Json) => {
                json!({ "position": entry.sequence() }).to_string().into()
            }
            (None, PayloadFormat::Binary) => Bytes::new(),
        }
    }

    pub(super) fn subject(&self, entry: &RelayEntry) -> String {
        let prefix = &self.subject_prefix;
        let Some(message) = entry.message() else { return format!("{prefix}.position") };
        let Some((event, texts)) = message.event() else { return format!("{prefix}.gap") };
        let kind = event.kind.name();
        match texts.product() {
            Some(name) => {
                format!("{prefix}.{kind}.{}", utf8_percent_encode(name, ESCAPED_IN_SUBJECT))
            }
            None => format!("{prefix}.{kind}.{}", event.product),
        }
    }

    pub(super) fn headers(&self, entry: &RelayEntry, id_suffix: &str) -> HeaderMap {
        let source = self.source.as_str();
        let sequence = entry.sequence();
        let mut headers = HeaderMap::new();
        headers.insert(NATS_EXPECTED_STREAM, self.stream.as_str());
        headers.insert(const { HeaderName::from_static(HEADER_SOURCE) }, source);
        headers.insert(const { HeaderName::from_static(HEADER_SEQUENCE) }, sequence.to_string());
        if let Some(kinds) = &self.kinds {
            headers.insert(const { HeaderName::from_static(HEADER_KINDS) }, kinds.as_str());
        }
        let message = match entry {
            RelayEntry::Message(message) => message,
            RelayEntry::LeftOut(sequences) => {
                headers.insert(HEADER_LEFT_OUT, sequences.start().to_string());
                return headers;
            }
        };
        if let Some((event, texts)) = message.event() {
            headers
                .insert(const { HeaderName::from_static(HEADER_INDEX) }, event.index.to_string());
            headers
                .insert(const { HeaderName::from_static(HEADER_TIME) }, event.time_ms.to_string());
            let has_texts = !texts.fields().without_trace().is_empty();
            let is_whole = binary_form(event) == *event && !has_texts;
            if !is_whole && self.payload == PayloadFormat::Binary {
                let json = event_json_text(event, texts);
                headers.insert(HEADER_EVENT, json_for_header(&json));
            }
        }
        if let Some(trace) = message.traceparent() {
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
