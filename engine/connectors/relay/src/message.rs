//! The messages that a destination stores: an event, or a gap in the events.

use bytes::Bytes;
use serde_json::json;
use sluice_client::{Event, EventKind, ReservationId, Texts, TraceParent, UserId};
use sluice_protocol::event::EventRecord;
use zerocopy::IntoBytes;

use crate::json::event_json_text;

/// A message to publish. The destination must store it directly after the message before it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// An event with its names and its note.
    Event(Event, Texts),
    /// The servers have deleted these events, and the destination does not have them.
    Gap {
        /// The first missing sequence.
        from: u64,
        /// The last missing sequence.
        to: u64,
    },
}

impl Message {
    /// Returns the last sequence that this message covers. Once the message is stored, the
    /// destination has a complete copy up to this sequence.
    pub fn sequence(&self) -> u64 {
        match self {
            Self::Event(event, _) => event.sequence,
            Self::Gap { to, .. } => *to,
        }
    }

    /// The event with its texts, or `None` for a gap.
    pub fn event(&self) -> Option<(&Event, &Texts)> {
        match self {
            Self::Event(event, texts) => Some((event, texts)),
            Self::Gap { .. } => None,
        }
    }

    /// The trace of the request that has caused the event.
    pub fn traceparent(&self) -> Option<TraceParent> {
        self.event()?.1.traceparent()
    }

    /// The kind of the event, or `gap`.
    pub fn kind_name(&self) -> &'static str {
        self.event().map_or("gap", |(event, _)| event.kind.name())
    }

    /// The id that all copies of this message share. `source` names the cluster.
    pub fn id(&self, source: &str) -> String {
        match self {
            Self::Event(event, _) => format!("{source}-{}", event.sequence),
            Self::Gap { to, .. } => format!("{source}-gap-{to}"),
        }
    }

    /// The names and values of the headers that the message has in RabbitMQ, RocketMQ and Kafka.
    pub fn headers(&self, source: &str) -> Vec<(&'static str, String)> {
        let mut headers = Vec::with_capacity(6);
        self.visit_headers(source, |name, value| headers.push((name, value.to_owned())));
        headers
    }

    /// The same without an allocation for each value.
    pub(crate) fn visit_headers(&self, source: &str, mut visit: impl FnMut(&'static str, &str)) {
        let mut digits = itoa::Buffer::new();
        visit("Sluice-Source", source);
        visit("Sluice-Sequence", digits.format(self.sequence()));
        visit("Sluice-Kind", self.kind_name());
        if let Self::Event(event, _) = self {
            visit("Sluice-Index", digits.format(event.index));
            visit("Sluice-Time", digits.format(event.time_ms));
        }
        if let Some(trace) = self.traceparent() {
            visit("traceparent", &trace.to_string());
        }
    }
}

/// What the destinations of a [`crate::Relay`] have in their queues.
#[cfg(any(feature = "kafka", feature = "nats"))]
#[derive(Clone, Debug)]
pub(crate) enum RelayEntry {
    Message(Message),
    /// The sequences of events that the relay has left out.
    LeftOut(std::ops::RangeInclusive<u64>),
}

#[cfg(any(feature = "kafka", feature = "nats"))]
impl RelayEntry {
    pub(crate) fn message(&self) -> Option<&Message> {
        match self {
            Self::Message(message) => Some(message),
            Self::LeftOut(_) => None,
        }
    }

    /// See [`Message::sequence`].
    pub(crate) fn sequence(&self) -> u64 {
        match self {
            Self::Message(message) => message.sequence(),
            Self::LeftOut(sequences) => *sequences.end(),
        }
    }
}

/// The encoding of a message's payload.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PayloadFormat {
    /// One JSON object, as `sluice tail --json` prints it.
    #[default]
    Json,
    /// The 80 bytes of the event as on the wire. A gap is encoded as its two sequences, 8 bytes
    /// each, little-endian.
    Binary,
}

impl PayloadFormat {
    /// Encodes the payload of a message.
    pub fn encode(self, message: &Message) -> Bytes {
        match (self, message) {
            (Self::Json, Message::Event(event, texts)) => event_json_text(event, texts).into(),
            (Self::Json, Message::Gap { from, to }) => {
                json!({ "gap": { "from": from, "to": to } }).to_string().into()
            }
            (Self::Binary, Message::Event(event, _)) => {
                Bytes::copy_from_slice(EventRecord::from(binary_form(event)).as_bytes())
            }
            (Self::Binary, Message::Gap { from, to }) => {
                Bytes::from_owner([from.to_le_bytes(), to.to_le_bytes()].concat())
            }
        }
    }
}

/// The event as a binary payload has it. Its readers know only the kinds up to `Joined`.
pub(crate) fn binary_form(event: &Event) -> Event {
    if event.kind.bit() & EventKind::later_bits() == 0 {
        return *event;
    }
    let kind = EventKind::TermsChanged;
    let user = UserId(0);
    let id = ReservationId(0);
    Event { kind, user, id, quantity: 0, detail: 0, ..*event }
}

#[cfg(test)]
mod tests {
    use sluice_client::ProductId;

    use super::*;

    const EVENT: Event = Event {
        sequence: 17,
        index: 9,
        time_ms: 1_000_000_000,
        kind: EventKind::Reserved,
        product: ProductId(7),
        user: UserId(42),
        quantity: 2,
        id: ReservationId(0xab),
        detail: 3,
    };

    #[test]
    fn an_event_is_read_back_from_its_bytes() {
        let bytes = PayloadFormat::Binary.encode(&Message::Event(EVENT, Texts::default()));
        let record: &EventRecord = zerocopy::FromBytes::ref_from_bytes(&bytes).unwrap();
        assert_eq!((bytes.len(), record.event()), (80, Some(EVENT)));
    }

    #[test]
    fn a_gap_has_two_sequences_in_both_formats() {
        let gap = Message::Gap { from: 3, to: 258 };
        assert_eq!(PayloadFormat::Json.encode(&gap), r#"{"gap":{"from":3,"to":258}}"#);
        assert_eq!(
            &PayloadFormat::Binary.encode(&gap)[..],
            [3, 0, 0, 0, 0, 0, 0, 0, 2, 1, 0, 0, 0, 0, 0, 0]
        );
        assert_eq!(gap.sequence(), 258);
    }
}
