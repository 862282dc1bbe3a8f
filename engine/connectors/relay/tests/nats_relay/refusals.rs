//! Tests with an unsuitable stream, group or server. The relay reports the problem, and stops or
//! waits. It never publishes anything wrong.

use async_nats::jetstream::stream::{Config, RetentionPolicy};
use sluice_client::{
    ConsumerMessage, DeadLetterOutcome, EventKind, GroupOutcome, GroupSettings, Start,
};
use sluice_relay::nats::{NatsDestination, NatsTarget};
use sluice_relay::{Destination, DestinationError, GROUP_DEFAULT, Message, Relay, RelayError};
use sluice_testkit::{NatsServer, until};

use crate::fixture::{
    RelayFixture, RunningRelay, assert_is_copy, destination, header, jetstream, messages, stream,
    wait_until_stored,
};

fn config(subjects: &[&str]) -> Config {
    let subjects = subjects.iter().map(|subject| (*subject).to_owned()).collect();
    Config { name: "SLUICE".to_owned(), subjects, ..Config::default() }
}

mod thorough {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_stream_with_unsuitable_settings_is_refused_and_not_changed() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        let jetstream = jetstream(&nats).await;
        // After its last stream, NATS removes a folder in the background, which the next one needs.
        jetstream
            .create_stream(Config { name: "KEPT".to_owned(), ..config(&["kept"]) })
            .await
            .unwrap();
        let rows = [
            (config(&["shop.>"]), "its subjects are \"shop.>\", expected \"sluice.>\""),
            (config(&["sluice.>", "shop.>"]), "its subjects are"),
            (
                Config { retention: RetentionPolicy::WorkQueue, ..config(&["sluice.>"]) },
                "retention",
            ),
            (Config { no_ack: true, ..config(&["sluice.>"]) }, "does not acknowledge"),
        ];
        for (config, words) in rows {
            let created =
                jetstream.create_stream(config).await.unwrap().cached_info().config.clone();
            let relay = RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)));
            let error = relay.task.failure().await;
            assert!(error.to_string().contains(words), "{error}");
            let info_afterwards = stream(&nats).await.get_info().await.unwrap();
            assert_eq!((info_afterwards.config, info_afterwards.state.messages), (created, 0));
            jetstream.delete_stream("SLUICE").await.unwrap();
        }
        // The subjects belong to another stream.
        jetstream
            .create_stream(Config { name: "OTHER".to_owned(), ..config(&["sluice.reserved.*"]) })
            .await
            .unwrap();
        let error = RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)))
            .task
            .failure()
            .await;
        assert!(error.to_string().contains("cannot create"), "{error}");
        assert_eq!(shop.cursor(GROUP_DEFAULT).await, 0);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_stream_of_another_source_or_with_later_events_is_refused() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        let relay = RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)));
        shop.sell(50).await;
        wait_until_stored(&nats, shop.last().await).await;
        relay.task.stop().await;
        let count = messages(&stream(&nats).await).await.len();

        let other =
            NatsDestination::new(NatsTarget::parse(&nats.url()).unwrap(), "another-shop").unwrap();
        let error = RunningRelay::start(Relay::new(shop.client.clone(), other).group("others"))
            .task
            .failure()
            .await;
        assert!(error.to_string().contains("but from shop"), "{error}");

        // A younger cluster with the same source name, which has fewer events than the stream.
        let newer = RelayFixture::open().await;
        let error = RunningRelay::start(Relay::new(newer.client.clone(), destination(&nats)))
            .task
            .failure()
            .await;
        assert!(matches!(error, RelayError::DestinationAhead { .. }), "{error}");
        assert_eq!(messages(&stream(&nats).await).await.len(), count);
    }

    #[tokio::test]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn logins_are_read_as_other_nats_clients_read_them() {
        let users = r#"authorization { timeout: 60, users: [
            { user: shop, password: "p@ss/1" }, { user: guest },
            { user: reader, password: x, permissions: { publish: "sluice.>" } } ] }"#;
        let by_user = NatsServer::start_with(users);
        let by_token = NatsServer::start_with("authorization { timeout: 60, token: t0ken }");
        let (by_user, by_token) = (by_user.address(), by_token.address());
        for addresses in [
            format!("nats://shop:p%40ss%2F1@{by_user}"),
            format!("guest@{by_user}"),
            format!("t0ken@{by_token}"),
            format!("shop:wrong@{by_user},t0ken@{by_token}"),
        ] {
            let mut destination = destination_at(&addresses);
            until(&addresses, async || destination.resume().await.is_ok()).await;
        }
        let mut reader = destination_at(&format!("reader:x@{by_user}"));
        let result = resume(&mut reader, "$JS.API.STREAM.INFO.SLUICE").await;
        assert!(matches!(result, Err(DestinationError::Transient(_))), "{result:?}");
    }

    #[tokio::test]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_login_that_has_worked_is_tried_again() {
        let login = tempfile::NamedTempFile::new().unwrap();
        let set_token = |token: &str| std::fs::write(&login, format!("token: {token}\n")).unwrap();
        set_token("t0ken");
        // NATS reads included files relative to its configuration, whose folder is beside this
        // file.
        let name = login.path().file_name().unwrap().display();
        let mut nats = NatsServer::start_with(&format!("authorization {{\ninclude ../{name}\n}}"));
        let mut destination = destination_at(&format!("t0ken@{}", nats.address()));
        resume(&mut destination, "rejected the login").await.unwrap();
        set_token("other");
        nats.restart();
        let result = resume(&mut destination, "rejected the login").await;
        assert!(matches!(result, Err(DestinationError::Transient(_))), "{result:?}");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_group_that_filters_events_is_refused() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        let settings =
            GroupSettings { kinds: EventKind::Confirmed.bit(), ..GroupSettings::default() };
        let created = shop.client.put_group("sales", Start::Beginning, &settings).await.unwrap();
        assert!(matches!(created, GroupOutcome::Done { .. }));
        let relay = Relay::new(shop.client.clone(), destination(&nats)).group("sales");
        assert!(matches!(
            RunningRelay::start(relay).task.failure().await,
            RelayError::FilteredGroup { .. }
        ));
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn later_events_wait_until_a_dead_letter_is_redriven() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        shop.sell(30).await;
        // Any event in the middle of the stream would do.
        let parked = 40;
        let mut consumer = shop.client.consume(GROUP_DEFAULT).open().await.unwrap();
        loop {
            match consumer.next().await.unwrap().unwrap() {
                ConsumerMessage::Event(delivery) if delivery.event().sequence == parked => {
                    delivery.park(1).unwrap();
                }
                ConsumerMessage::Event(delivery) => {
                    delivery.defer_ack();
                }
                ConsumerMessage::Parked { .. } => break,
                other => panic!("{other:?}"),
            }
        }
        consumer.close().await.unwrap();
        let relay = RunningRelay::start(Relay::new(shop.client.clone(), destination(&nats)));
        until("the missing event to be reported", async || {
            relay.has_reported("event 40 does not come")
        })
        .await;
        wait_until_stored(&nats, 39).await;
        assert_eq!(messages(&stream(&nats).await).await.len(), 39);
        let redriven = shop.client.redrive(GROUP_DEFAULT, parked).await.unwrap();
        assert!(matches!(redriven, DeadLetterOutcome::Done { .. }), "{redriven:?}");
        wait_until_stored(&nats, shop.last().await).await;
        relay.task.stop().await;
        let group = shop.client.group(GROUP_DEFAULT).await.unwrap().unwrap();
        assert_eq!((group.dead_letters, group.cursor), (0, shop.last().await));
        assert_is_copy(&messages(&stream(&nats).await).await, &shop.events().await);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_gap_in_the_events_is_published_as_a_message() {
        let nats = NatsServer::start();
        let mut one = destination(&nats);
        assert_eq!(one.resume().await.unwrap(), None);
        one.publish(&Message::Gap { from: 1, to: 41 }).await.unwrap();
        assert_eq!(
            (one.outstanding(), one.wait_stored().await.unwrap(), one.outstanding()),
            (1, 41, 0)
        );
        let mut another = destination(&nats);
        assert_eq!(another.resume().await.unwrap(), Some(41));
        let messages = messages(&stream(&nats).await).await;
        assert_eq!(messages[0].subject.as_str(), "sluice.gap");
        assert_eq!(header(&messages[0], "Nats-Msg-Id"), Some("shop-gap-41"));
        assert_eq!(messages[0].payload, r#"{"gap":{"from":1,"to":41}}"#);
        // `another` appends a message. `one` has not read the end of the stream again, so its next
        // message does not follow the last stored one and must be refused.
        another.publish(&Message::Gap { from: 42, to: 50 }).await.unwrap();
        assert_eq!(another.wait_stored().await.unwrap(), 50);
        one.publish(&Message::Gap { from: 42, to: 43 }).await.unwrap();
        let refused = one.wait_stored().await.unwrap_err();
        assert!(refused.to_string().contains("another message came between"), "{refused}");
        assert_eq!(one.resume().await.unwrap(), Some(50));
    }
}

/// Calls `resume` until it succeeds, or fails with these words. An attempt may time out on a busy
/// machine.
async fn resume(destination: &mut NatsDestination, words: &str) -> Result<(), DestinationError> {
    let mut result = Ok(());
    until("a connection or the expected error", async || {
        result = destination.resume().await.map(drop);
        result.as_ref().err().is_none_or(|error| error.to_string().contains(words))
    })
    .await;
    result
}

fn destination_at(addresses: &str) -> NatsDestination {
    NatsDestination::new(NatsTarget::parse(addresses).unwrap(), "shop").unwrap()
}
