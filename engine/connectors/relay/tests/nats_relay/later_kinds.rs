//! Tests how NATS stores an event whose kind version 1 lacks, with events that the test makes.

use serde_json::{Value, json};
use sluice_client::{Event, EventKind, EventType, EventView};
use sluice_protocol::event::EventRecord;
use sluice_relay::{Destination, PayloadFormat, TrueMessage};
use sluice_testkit::NatsServer;
use zerocopy::IntoBytes;

use crate::fixture::{destination, header, messages, stream};

fn extension(sequence: u64) -> Event {
    let view = EventView {
        sequence,
        index: 9,
        time_ms: 1_000,
        kind: EventKind::Reserved,
        product: 7.into(),
        user: 42.into(),
        quantity: 2,
        id: 0xab.into(),
        detail: 90_000,
    };
    Event::from(view).with_kind(EventType::Extended)
}

mod thorough {
    use super::*;

    #[tokio::test]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn extensions_and_their_stand_ins_continue_each_other_in_both_formats() {
        let nats = NatsServer::start();
        let (json, binary) = (PayloadFormat::Json, PayloadFormat::Binary);
        for (sequence, (payload, is_true)) in
            (1..).zip([(json, false), (json, true), (binary, true), (binary, false)])
        {
            let mut destination = destination(&nats).payload(payload);
            assert_eq!(destination.resume().await.unwrap().unwrap_or(0), sequence - 1);
            let message = TrueMessage::from(extension(sequence));
            match is_true {
                true => destination.publish_true(&message).await.unwrap(),
                false => destination.publish(message.stand_in()).await.unwrap(),
            }
            assert_eq!(destination.wait_stored().await.unwrap(), sequence);
        }
        let stored = messages(&stream(&nats).await).await;
        let subjects: Vec<_> = stored.iter().map(|message| message.subject.as_str()).collect();
        let (stand_in, extended) = ("sluice.terms_changed.7", "sluice.extended.7");
        assert_eq!(subjects, [stand_in, extended, extended, stand_in]);
        let has_header = |nth: usize| header(&stored[nth], "Sluice-Event").is_some();
        assert_eq!([0, 1, 2, 3].map(has_header), [false, false, true, false]);

        assert_eq!(stored[2].payload, EventRecord::from(extension(3).stand_in()).as_bytes());
        let in_header = header(&stored[2], "Sluice-Event").unwrap().as_bytes();
        for (sequence, text) in [(2, &stored[1].payload[..]), (3, in_header)] {
            let expected = json!({
                "sequence": sequence, "index": 9, "time": "1970-01-01T00:00:01.000Z", "time_ms": 1_000,
                "kind": "extended", "product": 7, "product_str": "7", "user": 42, "user_str": "42",
                "id": format!("{:032x}", 0xab), "quantity": 2, "deadline_ms": 90_000,
            });
            assert_eq!(serde_json::from_slice::<Value>(text).unwrap(), expected);
        }
    }
}
