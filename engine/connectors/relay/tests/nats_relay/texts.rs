//! Tests that names and notes arrive exactly, and that none can disturb a subject or a header.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use sluice_client::{Cart, ProductTerms};
use sluice_protocol::limits::CART_NAME_MAX;
use sluice_relay::{PayloadFormat, Relay};
use sluice_testkit::{NatsServer, sample_checkout};

use crate::fixture::{
    RelayFixture, RunningRelay, destination, header, hold, messages, stream, wait_until_stored,
};

/// As lines of the headers, these would make NATS refuse the message.
const NOTE: &str = "Nats-Rollup: all\r\nNats-Expected-Last-Msg-Id: x\r\n\r\n\x7f😀";

mod thorough {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_name_is_one_token_of_the_subject_and_both_formats_have_the_texts() {
        let shop = RelayFixture::open().await;
        let (longest, longest_token) = ("😀".repeat(32), "%F0%9F%98%80".repeat(32));
        let names = [
            ("SNK-air_42", "SNK-air_42"),
            ("01", "01"),
            ("a.b *>\r\n", "a%2Eb%20%2A%3E%0D%0A"),
            ("a%2Eb", "a%252Eb"),
            (&longest, &longest_token),
        ];
        let cart_of = |name: &str| name[..name.floor_char_boundary(CART_NAME_MAX)].to_owned();
        for (name, _) in names {
            let terms = ProductTerms { hold_ms: 600_000, ..ProductTerms::default() };
            assert!(shop.client.put_product(name, 1, terms).await.unwrap().is_done());
            hold(&shop.client, Cart::new(cart_of(name), name).item(name, 1).with_note(NOTE)).await;
        }
        for (group, payload) in [("json", PayloadFormat::Json), ("binary", PayloadFormat::Binary)] {
            let nats = NatsServer::start();
            let relay = Relay::new(shop.client.clone(), destination(&nats).payload(payload));
            let relay = RunningRelay::start(relay.group(group));
            wait_until_stored(&nats, shop.last().await).await;
            assert_eq!(relay.task.stop().await.restarts, 0);
            let stream = stream(&nats).await;
            assert_eq!(messages(&stream).await.len() as u64, shop.last().await);
            for (name, token) in names {
                let subject = format!("sluice.reserved.{token}");
                let message = stream.get_last_raw_message_by_subject(&subject).await.unwrap();
                let text = match header(&message, "Sluice-Event") {
                    Some(text) => {
                        assert!(text.is_ascii() && message.payload.len() == 80, "{text}");
                        assert!(!text.contains("Nats-"), "the note can hide a header: {text}");
                        text.as_bytes()
                    }
                    None => &message.payload,
                };
                let event: Value = serde_json::from_slice(text).unwrap();
                let texts = ["product", "user", "id", "note"].map(|field| event[field].clone());
                let order = cart_of(name) + "#1";
                assert_eq!(texts, [name, name, &order, NOTE].map(|text| json!(text)));
            }
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_reader_finds_each_whole_basket_and_return_by_its_first_sequence() {
        let shop = RelayFixture::open().await;
        sample_checkout::sell_and_return(&shop.client).await;
        for (group, payload) in [("json", PayloadFormat::Json), ("binary", PayloadFormat::Binary)] {
            let nats = NatsServer::start();
            let relay = Relay::new(shop.client.clone(), destination(&nats).payload(payload));
            let relay = RunningRelay::start(relay.group(group));
            wait_until_stored(&nats, shop.last().await).await;
            relay.task.stop().await;
            let (mut open, mut whole) = (BTreeMap::<u64, u64>::new(), Vec::new());
            for message in messages(&stream(&nats).await).await {
                let text =
                    header(&message, "Sluice-Event").map_or(&message.payload[..], str::as_bytes);
                let event: Value = serde_json::from_slice(text).unwrap_or_default();
                let Some(first) = event["first_sequence"].as_u64() else { continue };
                *open.entry(first).or_default() += 1;
                if event["item_count"] == open[&first] {
                    whole.push(json!([
                        message.subject.as_str(),
                        event["order"],
                        open.remove(&first)
                    ]));
                }
            }
            let expected = json!([
                ["sluice.reserved.9", "A-1#1", 4],
                ["sluice.reserved.9", "B-1#1", 2],
                ["sluice.extended.9", "A-1#1", 4],
                ["sluice.confirmed.9", "A-1#1", 4],
                ["sluice.returned.SHOE-43", "A-1#1", 1],
                ["sluice.returned.9", "A-1#1", 4],
            ]);
            assert_eq!((json!(whole), open.len()), (expected, 0), "{group}");
        }
    }
}
