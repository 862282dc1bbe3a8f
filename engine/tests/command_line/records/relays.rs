//! A shop catches up from what its relay has sent, and the relay then continues.

use serde_json::{Value, json};
use sluice_client::Cart;
use sluice_testkit::harness::run;
use sluice_testkit::{NatsServer, WEBHOOK_SECRET, WebhookReceiver, wait_for};

use super::shop::LostShop;
use crate::carts::{connect, hold_all};

/// More than one page of a stream, or one batch of a webhook.
const HOLDS: u64 = 270;

/// The shop sells a phone before its backup, and a phone and new products after it.
fn sell_around_backup(shop: &LostShop) {
    shop.ok("buy A-1 PHONE --user ann; backup backup");
    shop.ok("product put FLYER --unlimited");
    run(async {
        let carts = (0..HOLDS).map(|user| Cart::new(format!("of-{user}"), user).item("FLYER", 1));
        assert_eq!(hold_all(&connect(&shop.node.url).await, carts).await as u64, HOLDS);
    });
    shop.ok("product put CASE --stock 2; buy B-1 PHONE CASE --user bob");
}

fn repeat_and_sell_on(shop: &LostShop) {
    shop.sell_again("");
    assert_eq!(shop.units("FLYER")[1], HOLDS);
    assert_eq!(["PHONE", "CASE"].map(|it| shop.units(it)), [json!([1, 0, 2]), json!([1, 0, 1])]);
    assert_eq!(shop.ok("pay B-1")["repeated"], true);
    assert_eq!(shop.run("cart hold c1 PHONE --user bob").1["outcome"], "limit_reached");
    shop.ok("buy C-1 PHONE --user cy");
}

/// The users of the confirmed events, without the copies of an event.
fn buyers(events: &[Value]) -> Vec<String> {
    let confirmed = events.iter().filter(|event| event["kind"] == "confirmed");
    let mut sales: Vec<_> = confirmed.map(|it| (it["sequence"].as_u64(), &it["user"])).collect();
    sales.sort_by_key(|(sequence, _)| *sequence);
    sales.dedup();
    sales.iter().map(|(_, user)| user.as_str().unwrap().to_owned()).collect()
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn the_bodies_that_a_webhook_has_received_are_enough() {
    let (mut shop, receiver) = (LostShop::start(), WebhookReceiver::start());
    shop.write("secret", WEBHOOK_SECRET);
    let line =
        format!("relay --webhook {} --webhook-secret-file {}", receiver.url(), shop.path("secret"));
    let received = || {
        let bodies = receiver.requests().into_iter().map(|request| request.body);
        let batches = bodies.map(|body| serde_json::from_slice::<Value>(&body).unwrap());
        let events = batches.flat_map(|batch| batch["data"].as_array().unwrap().clone());
        buyers(&events.collect::<Vec<_>>())
    };
    shop.ok("product put PHONE --stock 3 --per-user-limit 1");
    let mut relay = shop.spawn(&line);
    wait_for(|| !receiver.requests().is_empty());
    sell_around_backup(&shop);
    wait_for(|| received().len() == 3);
    relay.stop();
    shop.lose_and_restore("backup", &[]);

    std::fs::create_dir(shop.path("bodies")).unwrap();
    for (nth, request) in receiver.requests().iter().enumerate() {
        shop.write(&format!("bodies/{nth}.json"), &request.body);
    }
    assert_eq!(shop.ok("reconcile --catch-up --messages bodies")["holes"], 0);
    let _relay = shop.spawn(&line);
    repeat_and_sell_on(&shop);
    wait_for(|| received().contains(&"cy".to_owned()));
    assert_eq!(received(), ["ann", "bob", "bob", "cy"]);
}

/// The events in the stream, and the number of its consumers.
pub(super) fn stream_contents(nats: &NatsServer) -> Option<(Vec<Value>, usize)> {
    run(async {
        let context = async_nats::jetstream::new(async_nats::connect(nats.url()).await.unwrap());
        let stream = context.get_stream("SLUICE").await.ok()?;
        let (state, mut events) = (&stream.cached_info().state, Vec::new());
        for position in 1..=state.last_sequence {
            let message = stream.get_raw_message(position).await.unwrap();
            let header = message.headers.get("Sluice-Event").map(|it| it.as_str().as_bytes());
            events.extend(serde_json::from_slice(header.unwrap_or(&message.payload)).ok());
        }
        Some((events, state.consumer_count))
    })
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs NATS: .ci/run only tools"]
    fn the_stream_in_nats_is_read_and_stays_as_it_is() {
        for payload in ["json", "binary"] {
            let (mut shop, nats) = (LostShop::start(), NatsServer::start());
            let line = format!("relay --nats {} --payload {payload}", nats.url());
            let stored = || buyers(&stream_contents(&nats).unwrap_or_default().0);
            shop.ok("product put PHONE --stock 3 --per-user-limit 1");
            let mut relay = shop.spawn(&line);
            wait_for(|| stream_contents(&nats).is_some_and(|(events, _)| !events.is_empty()));
            sell_around_backup(&shop);
            wait_for(|| stored().len() == 3);
            relay.stop();
            shop.lose_and_restore("backup", &[]);

            let (before, flags) = (stream_contents(&nats), format!("--nats {}", nats.url()));
            assert!(
                shop.refuses(&format!("{flags} --stream OTHER"), "bad_messages").contains("OTHER")
            );
            assert_eq!(shop.ok(&format!("reconcile --catch-up {flags}"))["holes"], 0);
            assert_eq!(stream_contents(&nats), before);
            let _relay = shop.spawn(&line);
            repeat_and_sell_on(&shop);
            wait_for(|| stored().contains(&"cy".to_owned()));
            assert_eq!(stored(), ["ann", "bob", "bob", "cy"]);
        }
    }
}
