//! Tests relays between real servers. After each failure, the JetStream stream must become an exact
//! copy of the events.
//!
//! The streams remember message ids for only 0.1 s, so the deduplication of NATS does not hide
//! repeated messages. Deliberately not here: relays whose process is killed or paused. The tests of
//! `sluice-engine` do this.

use sluice_client::{ConsumerMessage, GroupOutcome};
use sluice_relay::{GROUP_DEFAULT, PayloadFormat, Relay};
use sluice_testkit::{NatsServer, until};

use crate::fixture::{
    FOREIGN_SUBJECT, RelayFixture, RunningRelay, assert_is_copy, destination, header, jetstream,
    messages, stream, wait_until_stored,
};

mod thorough {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn each_event_is_published_once_and_acknowledged() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        let relay = RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)));
        shop.sell(700).await;
        let last = shop.last().await;
        wait_until_stored(&nats, last).await;
        let counts = relay.task.stop().await;
        assert_eq!(
            (counts.events, counts.duplicates, counts.gaps, counts.restarts, counts.stored_upto),
            (last, 0, 0, 0, last)
        );
        assert_eq!(shop.cursor(GROUP_DEFAULT).await, last);
        let messages = messages(&stream(&nats).await).await;
        assert_is_copy(&messages, &shop.events().await);
        assert!(
            messages.iter().all(|message| !header(message, "Nats-Msg-Id").unwrap().contains("-r"))
        );
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_binary_payload_has_the_bytes_of_the_protocol() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        let relay = RunningRelay::start(Relay::new(
            shop.client.clone(),
            destination(&nats).payload(PayloadFormat::Binary),
        ));
        shop.sell(10).await;
        wait_until_stored(&nats, shop.last().await).await;
        relay.task.stop().await;
        let messages = messages(&stream(&nats).await).await;
        for (message, event) in messages.iter().zip(shop.events().await) {
            let record: &sluice_protocol::event::EventRecord =
                zerocopy::FromBytes::ref_from_bytes(&message.payload).unwrap();
            assert_eq!(record.event(), Some(event.view));
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_relay_repeats_nothing_that_a_crashed_one_has_published() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        for _ in 0..5 {
            let before = shop.last().await;
            let relay = RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)));
            tokio::join!(shop.sell(200), wait_until_stored(&nats, before + 40));
            relay.task.abort().await;
            // Move the group back, as if nothing had ever been acknowledged.
            assert!(matches!(
                shop.client.seek_group(GROUP_DEFAULT, 0).await.unwrap(),
                GroupOutcome::Done { .. }
            ));
        }
        let relay = RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)));
        until("everything to be acknowledged", async || {
            shop.cursor(GROUP_DEFAULT).await == shop.last().await
        })
        .await;
        relay.task.stop().await;
        assert_is_copy(&messages(&stream(&nats).await).await, &shop.events().await);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_second_relay_of_the_group_waits_until_the_first_ends() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        let first = RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)));
        until("the first relay", async || first.has_reported("publishing")).await;
        let second = RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)));
        until("the second relay", async || second.has_reported("the group already has a member"))
            .await;
        shop.sell(500).await;
        wait_until_stored(&nats, shop.last().await).await;
        assert!(!second.has_reported("publishing"));
        assert_eq!(first.task.stop().await.restarts, 0);
        shop.sell(500).await;
        wait_until_stored(&nats, shop.last().await).await;
        assert!(second.has_reported("publishing"));
        second.task.stop().await;
        assert_is_copy(&messages(&stream(&nats).await).await, &shop.events().await);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn relays_of_different_groups_publish_one_copy_together() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        let relays = ["one", "two", "three"].map(|group| {
            RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)).group(group))
        });
        let jetstream = jetstream(&nats).await;
        for _ in 0..4 {
            tokio::join!(shop.sell(150), async {
                // Other messages in the stream, so that positions in the stream differ from what
                // the relays expect.
                for _ in 0..20 {
                    let sent = jetstream.publish(FOREIGN_SUBJECT, "hello".into()).await;
                    // This fails until the stream exists.
                    let _ = sent.unwrap().await;
                }
            });
            wait_until_stored(&nats, shop.last().await).await;
        }
        let mut restarts = 0;
        for relay in relays {
            restarts += relay.task.stop().await.restarts;
        }
        assert!(restarts > 0, "the relays never collided");
        let mut messages = messages(&stream(&nats).await).await;
        messages.retain(|message| message.subject.as_str() != FOREIGN_SUBJECT);
        assert_is_copy(&messages, &shop.events().await);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn deleted_messages_at_the_end_of_the_stream_are_published_again() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        let relay = RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)));
        shop.sell(300).await;
        wait_until_stored(&nats, shop.last().await).await;
        relay.task.stop().await;
        let stream = stream(&nats).await;
        let last = stream.get_info().await.unwrap().state.last_sequence;
        for position in last - 99..=last {
            assert!(stream.delete_message(position).await.unwrap());
        }
        let relay = RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)));
        shop.sell(100).await;
        wait_until_stored(&nats, shop.last().await).await;
        assert!(relay.has_reported("moved the group back"));
        relay.task.stop().await;
        assert_is_copy(&messages(&stream).await, &shop.events().await);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn messages_of_other_publishers_are_ignored() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        let relay = RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)));
        let jetstream = jetstream(&nats).await;
        for _ in 0..3 {
            shop.sell(100).await;
            wait_until_stored(&nats, shop.last().await).await;
            jetstream.publish(FOREIGN_SUBJECT, "hello".into()).await.unwrap().await.unwrap();
        }
        shop.sell(100).await;
        wait_until_stored(&nats, shop.last().await).await;
        let counts = relay.task.stop().await;
        assert_eq!(counts.restarts, 0);
        let mut messages = messages(&stream(&nats).await).await;
        messages.retain(|message| message.subject.as_str() != FOREIGN_SUBJECT);
        assert_is_copy(&messages, &shop.events().await);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn events_acknowledged_by_another_consumer_are_still_published() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        let relay = RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)));
        shop.sell(100).await;
        wait_until_stored(&nats, shop.last().await).await;
        let mut consumer = shop.client.consume(GROUP_DEFAULT).open().await.unwrap();
        shop.sell(100).await;
        // The other consumer acknowledges its events, so the group does not deliver them to the
        // relay. No later event follows that would show the relay what it has missed.
        let last = shop.last().await;
        while shop.cursor(GROUP_DEFAULT).await < last {
            tokio::select! {
                consumed = consumer.next() => {
                    if let ConsumerMessage::Event(delivery) = consumed.unwrap().unwrap() {
                        // This fails if the relay has left the group and partitions have moved.
                        let _ = delivery.ack();
                    }
                }
                () = tokio::time::sleep(std::time::Duration::from_millis(10)) => {}
            }
        }
        until("the relay to report it", async || {
            relay.has_reported("another consumer uses this group")
        })
        .await;
        consumer.close().await.unwrap();
        wait_until_stored(&nats, last).await;
        relay.task.stop().await;
        assert_is_copy(&messages(&stream(&nats).await).await, &shop.events().await);
    }
}
