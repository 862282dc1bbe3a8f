//! Tests relays with a NATS cluster of three servers, and a stream with three replicas.
//!
//! The replicas of a stream can differ without any error. So the tests read the stream again after
//! its leader has changed.

use std::time::{Duration, Instant};

use async_nats::jetstream::Context;
use async_nats::jetstream::message::StreamMessage;
use async_nats::jetstream::stream::Config;
use sluice_relay::Relay;
use sluice_relay::nats::{DUPLICATE_WINDOW_MIN, NatsDestination, NatsTarget};
use sluice_testkit::{NatsServer, until};

use crate::fixture::{
    FOREIGN_SUBJECT, LONG_WINDOW, RelayFixture, RunningRelay, assert_is_copy, jetstream,
    sequence_of,
};

async fn start_cluster() -> [NatsServer; 3] {
    let mut servers = NatsServer::stopped_cluster(3);
    servers.iter_mut().for_each(NatsServer::restart);
    wait_for_three_peers(&mut servers).await;
    servers
}

/// Waits until the cluster can store a stream three times. NATS 2.10 sometimes counts only two
/// peers after its start, until all servers are restarted.
async fn wait_for_three_peers(servers: &mut [NatsServer]) {
    let mut started = Instant::now();
    until("three peers", async || {
        if started.elapsed() > Duration::from_secs(30) {
            servers.iter_mut().for_each(NatsServer::restart);
            started = Instant::now();
        }
        let probe = Config { name: "PROBE".to_owned(), num_replicas: 3, ..Config::default() };
        jetstream(&servers[0]).await.create_stream(probe).await.is_ok()
    })
    .await;
}

fn relay(shop: &RelayFixture, servers: &[NatsServer], window: Duration) -> Relay<NatsDestination> {
    let urls: Vec<String> = servers.iter().map(NatsServer::url).collect();
    let nats = NatsDestination::new(NatsTarget::parse(&urls.join(",")).unwrap(), "shop").unwrap();
    Relay::new(shop.client.clone(), nats.replicas(3).unwrap().duplicate_window(window).unwrap())
}

/// Returns the index of the server that leads the stream, once all replicas are up to date.
async fn wait_for_replicas(servers: &[NatsServer], jetstream: &Context) -> usize {
    let mut leader = None;
    until("all replicas to be up to date", async || {
        let Ok(stream) = jetstream.get_stream("SLUICE").await else { return false };
        let cluster = stream.cached_info().cluster.as_ref().unwrap();
        leader = servers.iter().position(|server| Some(server.name()) == cluster.leader);
        leader.is_some() && cluster.replicas.iter().filter(|replica| replica.current).count() == 2
    })
    .await;
    leader.unwrap()
}

async fn change_leader(servers: &[NatsServer], jetstream: &Context) {
    let before = wait_for_replicas(servers, jetstream).await;
    until("another leader of the stream", async || {
        let client = jetstream.client();
        // After an error, the loop asks again.
        let _ = client.request("$JS.API.STREAM.LEADER.STEPDOWN.SLUICE", "".into()).await;
        wait_for_replicas(servers, jetstream).await != before
    })
    .await;
}

async fn read_events(jetstream: &Context) -> Result<Vec<StreamMessage>, async_nats::Error> {
    let stream = jetstream.get_stream("SLUICE").await?;
    let mut messages = Vec::new();
    for position in 1..=stream.cached_info().state.last_sequence {
        messages.push(stream.get_raw_message(position).await?);
    }
    messages.retain(|message| message.subject.as_str() != FOREIGN_SUBJECT);
    Ok(messages)
}

/// Waits until the stream has the last event, and checks all its messages.
async fn assert_becomes_copy(shop: &RelayFixture, jetstream: &Context) {
    let (last, mut messages) = (shop.last().await, Vec::new());
    until("the stream to contain the last event", async || {
        messages = read_events(jetstream).await.unwrap_or_default();
        messages.last().and_then(sequence_of) == Some(last)
    })
    .await;
    assert_is_copy(&messages, &shop.events().await);
}

async fn publish_foreign(jetstream: &Context) {
    until("a message of another publisher to be stored", async || {
        jetstream.publish(FOREIGN_SUBJECT, "hello".into()).await.unwrap().await.is_ok()
    })
    .await;
}

/// NATS 2.10 remembers the id of a refused message for the whole duplicate window.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
async fn another_publisher_and_a_second_relay_harm_no_replica() {
    let (shop, servers) = (RelayFixture::open().await, start_cluster().await);
    let relays = ["one", "two"]
        .map(|group| RunningRelay::start(relay(&shop, &servers, LONG_WINDOW).group(group)));
    let jetstream = jetstream(&servers[0]).await;
    for _ in 0..3 {
        assert_becomes_copy(&shop, &jetstream).await;
        publish_foreign(&jetstream).await;
        tokio::join!(shop.sell(100), async {
            for _ in 0..20 {
                publish_foreign(&jetstream).await;
            }
        });
    }
    assert_becomes_copy(&shop, &jetstream).await;
    for relay in relays {
        relay.task.stop().await;
    }
    change_leader(&servers, &jetstream).await;
    assert_becomes_copy(&shop, &jetstream).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
async fn followers_that_restart_after_a_pause_store_the_next_events() {
    let (shop, mut servers) = (RelayFixture::open().await, start_cluster().await);
    let relay = RunningRelay::start(relay(&shop, &servers, DUPLICATE_WINDOW_MIN));
    let leader = wait_for_replicas(&servers, &jetstream(&servers[0]).await).await;
    let jetstream = jetstream(&servers[leader]).await;
    assert_becomes_copy(&shop, &jetstream).await;
    // The pause is the input of the test: the restarted servers remember no id.
    tokio::time::sleep(3 * DUPLICATE_WINDOW_MIN).await;
    for follower in (0..3).filter(|server| *server != leader) {
        servers[follower].restart();
        wait_for_replicas(&servers, &jetstream).await;
    }
    shop.sell(12).await;
    assert_becomes_copy(&shop, &jetstream).await;
    // A running relay could publish lost events again, and so hide the loss.
    relay.task.stop().await;
    change_leader(&servers, &jetstream).await;
    assert_becomes_copy(&shop, &jetstream).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
async fn a_relay_waits_for_the_third_server_and_leaves_one_that_is_cut_off() {
    let (shop, mut servers) = (RelayFixture::open().await, NatsServer::stopped_cluster(2));
    servers[..2].iter_mut().for_each(NatsServer::restart);
    let first = RunningRelay::start(relay(&shop, &servers, LONG_WINDOW));
    until("too few servers to be reported", async || first.has_reported("code 10005")).await;
    servers[2].restart();
    wait_for_three_peers(&mut servers).await;
    let jetstream = jetstream(&servers[1]).await;
    assert_becomes_copy(&shop, &jetstream).await;
    wait_for_replicas(&servers, &jetstream).await;
    first.task.stop().await;

    servers[0].restart_cut_off();
    let second = RunningRelay::start(relay(&shop, &servers, LONG_WINDOW));
    shop.sell(50).await;
    assert_becomes_copy(&shop, &jetstream).await;
    second.task.stop().await;
}
