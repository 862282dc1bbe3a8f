//! Tests a relay that leaves out kinds of events.

use futures_util::future::join_all;
use sluice_client::{Event, EventKind};
use sluice_relay::{GROUP_DEFAULT, Relay, RelayError};
use sluice_testkit::{NatsServer, until};

use crate::fixture::{
    RelayFixture, RunningRelay, assert_is_copy, destination, header, hold, messages, new_cart,
    stream,
};

const PAID: &[EventKind] = &[EventKind::Confirmed];

fn start(shop: &RelayFixture, nats: &NatsServer, kinds: &[EventKind]) -> RunningRelay {
    RunningRelay::start(Relay::new(shop.client.clone(), destination(nats)).kinds(kinds))
}

async fn catch_up(shop: &RelayFixture) {
    let last = shop.last().await;
    until("all events to be acknowledged", async || shop.cursor(GROUP_DEFAULT).await >= last).await;
}

async fn assert_has(shop: &RelayFixture, nats: &NatsServer, is_selected: impl Fn(&Event) -> bool) {
    let mut messages = messages(&stream(nats).await).await;
    messages.retain(|message| message.subject.as_str() != "sluice.position");
    let mut events = shop.events().await;
    events.retain(|event| is_selected(&event.view));
    assert_is_copy(&messages, &events);
}

async fn refusal(
    shop: &RelayFixture,
    nats: &NatsServer,
    group: &str,
    kinds: &[EventKind],
) -> String {
    let relay = Relay::new(shop.client.clone(), destination(nats)).group(group).kinds(kinds);
    match relay.run(tokio::time::sleep(sluice_testkit::TIMEOUT), |_| ()).await {
        Err(RelayError::OtherDestination { message }) => message,
        other => panic!("{other:?}"),
    }
}

mod thorough {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn other_kinds_apply_from_the_position_on_and_only_to_the_same_group() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        shop.sell(30).await;
        hold(&shop.client, new_cart(1).item(1, 1)).await;
        let relay = start(&shop, &nats, PAID);
        catch_up(&shop).await;
        relay.task.stop().await;
        let changed_after = shop.last().await;
        let position = messages(&stream(&nats).await).await.pop().unwrap();
        assert_eq!(position.payload, format!(r#"{{"position":{changed_after}}}"#));
        assert_eq!(header(&position, "Sluice-Kinds"), Some("confirmed"));
        assert!(refusal(&shop, &nats, "second", &[]).await.contains("other --kinds"));
        let _moved = shop.client.seek_group("second", changed_after).await.unwrap();
        assert_eq!(shop.cursor("second").await, changed_after);
        assert!(
            refusal(&shop, &nats, "second", &[]).await.contains("other --kinds"),
            "moved by hand"
        );

        let relay = start(&shop, &nats, &[]);
        shop.sell(30).await;
        catch_up(&shop).await;
        assert!(!relay.has_reported("moved the group back"));
        assert!(refusal(&shop, &nats, "third", PAID).await.contains("other --kinds"));
        assert_has(&shop, &nats, |it| {
            it.kind == EventKind::Confirmed || it.sequence > changed_after
        })
        .await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_standby_relay_follows_a_long_stretch_that_was_left_out_and_repairs_a_loss() {
        let (shop, nats) = (RelayFixture::open().await, NatsServer::start());
        let first = start(&shop, &nats, PAID);
        shop.sell(30).await;
        catch_up(&shop).await;
        let second = start(&shop, &nats, PAID);
        until("the standby", async || second.has_reported("already has a member")).await;
        // These are more than the window of the consumer.
        for _ in 0..40 {
            join_all((1..=1_000).map(|user| hold(&shop.client, new_cart(user).item(1, 1)))).await;
        }
        catch_up(&shop).await;
        assert!(refusal(&shop, &nats, GROUP_DEFAULT, &[]).await.contains("still has a member"));
        assert_eq!(first.task.stop().await.events, 10);
        shop.sell(30).await;
        catch_up(&shop).await;
        assert!(
            !second.has_reported("another consumer uses") && !second.has_reported("group back")
        );
        second.task.stop().await;

        let stream = stream(&nats).await;
        for message in &messages(&stream).await[5..] {
            assert!(stream.delete_message(message.sequence).await.unwrap());
        }
        let third = start(&shop, &nats, PAID);
        until("the loss", async || third.has_reported("moved the group back")).await;
        catch_up(&shop).await;
        assert_has(&shop, &nats, |event| event.kind == EventKind::Confirmed).await;
    }
}
