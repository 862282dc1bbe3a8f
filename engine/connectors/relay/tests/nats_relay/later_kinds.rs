//! Tests how NATS stores an event whose kind version 1 lacks, with events that the test makes.

use serde_json::{Value, json};
use sluice_client::{Event, EventKind};
use sluice_protocol::event::EventRecord;
use sluice_relay::{Destination, Message, PayloadFormat};
use sluice_testkit::NatsServer;
use zerocopy::IntoBytes;

use crate::fixture::{destination, header, messages, stream};

fn extension(sequence: u64) -> Event {
    Event {
        sequence,
        index: 9,
        time_ms: 1_000,
        kind: EventKind::Extended,
        product: 7.into(),
        user: 42.into(),
        quantity: 2,
        id: 0xab.into(),
        detail: 90_000,
    }
}

mod thorough {
    use super::*;

    #[tokio::test]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_binary_payload_has_a_later_kind_only_in_its_header() {
        let nats = NatsServer::start();
        for (sequence, payload) in (1..).zip([PayloadFormat::Json, PayloadFormat::Binary]) {
            let mut destination = destination(&nats).payload(payload);
            assert_eq!(destination.resume().await.unwrap().unwrap_or(0), sequence - 1);
            let message = Message::Event(extension(sequence), Default::default());
            destination.publish(&message).await.unwrap();
            assert_eq!(destination.wait_stored().await.unwrap(), sequence);
        }
        let stored = messages(&stream(&nats).await).await;
        let subjects: Vec<_> = stored.iter().map(|message| message.subject.as_str()).collect();
        assert_eq!(subjects, ["sluice.extended.7"; 2]);
        assert_eq!(header(&stored[0], "Sluice-Event"), None);

        let (kind, user, id) = (EventKind::TermsChanged, 0.into(), 0.into());
        let binary = Event { kind, user, id, quantity: 0, detail: 0, ..extension(2) };
        assert_eq!(stored[1].payload, EventRecord::from(binary).as_bytes());
        let in_header = header(&stored[1], "Sluice-Event").unwrap().as_bytes();
        for (sequence, text) in [(1, &stored[0].payload[..]), (2, in_header)] {
            let expected = json!({
                "sequence": sequence, "index": 9, "time": "1970-01-01T00:00:01.000Z", "time_ms": 1_000,
                "kind": "extended", "product": 7, "product_str": "7", "user": 42, "user_str": "42",
                "id": format!("{:032x}", 0xab), "quantity": 2, "deadline_ms": 90_000,
            });
            assert_eq!(serde_json::from_slice::<Value>(text).unwrap(), expected);
        }
    }
}
