//! Tests of consumers against simulated nodes: leader changes, lost replies and new members.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_core::Stream;
use sluice_protocol::consumer_request::{AckItem, FetchItem};
use sluice_protocol::operation::Operation;
use sluice_protocol::request::parse_items;
use sluice_testkit::fake::groups::FakeGroup;
use tokio::time::{sleep, timeout};

use super::cluster::{FakeCluster, NodeBehavior};
use crate::{
    Client, ConsumeError, Consumer, ConsumerBuilder, ConsumerMessage, Delivery, Error,
    GroupSettings, RevokedDelivery, Start,
};

/// A time that is longer than any step of a test. It is the timeout for events that must arrive. As
/// an acknowledgement interval, it ensures that the interval does not end during the test.
const LONG: Duration = Duration::from_secs(60);

async fn connect(cluster: &Arc<FakeCluster>) -> Client {
    cluster.connect(Client::builder()).await
}

/// A consumer of the group `orders` that reads from the first event.
fn consumer_builder(client: &Client) -> ConsumerBuilder {
    client.consume("orders").start(Start::Beginning)
}

/// Appends one event for each of these products.
fn append_events(cluster: &FakeCluster, products: impl IntoIterator<Item = u64>) {
    let mut group = cluster.group();
    for product in products {
        group.append_event(product);
    }
}

/// Receives the next message, which must be an event.
async fn next_delivery(consumer: &mut Consumer) -> Delivery {
    let message = timeout(LONG, consumer.next()).await.expect("an event arrives in time");
    message
        .expect("the consumer is open")
        .expect("the consumer reports no error")
        .delivery()
        .expect("the message is an event")
}

/// Asserts that no message arrives for 300 ms.
async fn expect_no_message(consumer: &mut Consumer) {
    let message = timeout(Duration::from_millis(300), consumer.next()).await;
    assert!(message.is_err(), "{message:?}");
}

/// Receives and acknowledges `count` events. Returns their sequences.
async fn ack_events(consumer: &mut Consumer, count: usize) -> Vec<u64> {
    let mut sequences = Vec::new();
    while sequences.len() < count {
        let delivery = next_delivery(consumer).await;
        sequences.push(delivery.event().sequence);
        delivery.ack().unwrap();
    }
    sequences
}

#[tokio::test(start_paused = true)]
async fn start_and_settings_apply_only_to_a_new_group() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, [1, 2, 3]);
    let settings = GroupSettings { attempts_max: 9, ..GroupSettings::default() };
    let mut consumer =
        client.consume("orders").start(Start::After(1)).settings(settings).open().await.unwrap();
    assert_eq!(ack_events(&mut consumer, 2).await, [2, 3]);
    consumer.flush().await.unwrap();
    consumer.close().await.unwrap();
    assert!(cluster.group().members.is_empty(), "the member has left");
    append_events(&cluster, [1]);
    let mut consumer =
        consumer_builder(&client).settings(GroupSettings::default()).open().await.unwrap();
    assert_eq!(ack_events(&mut consumer, 1).await, [4], "the group continues at its position");
    assert_eq!(cluster.group().settings, settings);
}

#[tokio::test(start_paused = true)]
async fn acknowledgements_are_combined_into_few_items() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, (1..=3_000).map(|number| number % 97));
    let mut consumer = consumer_builder(&client).open().await.unwrap();
    assert!(ack_events(&mut consumer, 3_000).await.into_iter().eq(1..=3_000));
    consumer.flush().await.unwrap();
    assert_eq!(cluster.group().cursor(), 3_000);
    let acks = cluster.group().acks.len();
    assert!(acks < 100, "{acks} acknowledgement items for 3,000 events");
}

#[tokio::test(start_paused = true)]
async fn a_batch_can_be_acknowledged_by_its_last_sequence() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, 1..=500);
    let mut consumer = consumer_builder(&client).open().await.unwrap();
    let mut upto = 0;
    while upto < 500 {
        let batch = consumer.next_batch(200).await.unwrap().unwrap();
        assert!(!batch.is_empty() && batch.len() <= 200);
        for message in batch {
            upto = message.delivery().unwrap().defer_ack().sequence;
        }
        consumer.ack_through(upto).unwrap();
    }
    consumer.flush().await.unwrap();
    assert_eq!(cluster.group().cursor(), 500);
}

#[tokio::test(start_paused = true)]
async fn a_consumer_implements_the_stream_trait() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, [1]);
    let mut consumer = Box::pin(consumer_builder(&client).open().await.unwrap());
    let message = std::future::poll_fn(|context| consumer.as_mut().poll_next(context)).await;
    assert!(matches!(message, Some(Ok(ConsumerMessage::Event(_)))));
}

#[tokio::test(start_paused = true)]
async fn a_failed_event_is_redelivered_after_its_delay_and_before_later_events() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, [1, 1, 1]);
    let mut consumer = consumer_builder(&client).open().await.unwrap();
    next_delivery(&mut consumer).await.nak(4).unwrap();
    expect_no_message(&mut consumer).await;
    let redelivered = next_delivery(&mut consumer).await;
    assert_eq!((redelivered.event().sequence, redelivered.attempts()), (1, 1));
    redelivered.nak_after(Duration::from_millis(400), 4).unwrap();
    let redelivered = next_delivery(&mut consumer).await;
    assert_eq!((redelivered.event().sequence, redelivered.attempts()), (1, 2));
    redelivered.ack().unwrap();
    assert_eq!(ack_events(&mut consumer, 2).await, [2, 3]);
    assert_eq!(cluster.group().naks, [(1, 4, false), (1, 4, false)]);
}

#[tokio::test(start_paused = true)]
async fn dead_letters_are_reported_stored_and_redelivered_on_request() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, [1, 1]);
    let mut consumer = consumer_builder(&client).open().await.unwrap();
    next_delivery(&mut consumer).await.park(77).unwrap();
    let parked = consumer.next().await.unwrap().unwrap();
    assert!(
        matches!(parked, ConsumerMessage::Parked { event, attempts: 1 } if event.sequence == 1)
    );
    assert_eq!(ack_events(&mut consumer, 1).await, [2]);
    consumer.flush().await.unwrap();
    assert_eq!(cluster.group().cursor(), 2, "the group continues after the dead letter");
    let dead_letters = client.dead_letters("orders", 0).await.unwrap().unwrap();
    assert_eq!((dead_letters.len(), dead_letters[0].sequence, dead_letters[0].cause), (1, 1, 77));
    assert!(client.redrive("orders", 1).await.unwrap().is_done());
    let redelivered = next_delivery(&mut consumer).await;
    assert!(redelivered.is_redriven());
    redelivered.ack().unwrap();
    consumer.flush().await.unwrap();
    assert_eq!(client.dead_letters("orders", 0).await.unwrap(), Some(Vec::new()));
}

#[tokio::test(start_paused = true)]
async fn a_dropped_delivery_is_repeated_and_counts_as_a_failure_only_after_a_panic() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, [1]);
    let mut consumer = consumer_builder(&client).open().await.unwrap();
    drop(next_delivery(&mut consumer).await);
    let redelivered = next_delivery(&mut consumer).await;
    assert_eq!(redelivered.attempts(), 0);
    assert!(cluster.group().naks.is_empty());
    let handler = tokio::spawn(async move {
        let _handled = redelivered;
        panic!("the test ends the handler with a panic");
    });
    assert!(handler.await.is_err());
    assert_eq!(next_delivery(&mut consumer).await.attempts(), 1);
    assert_eq!(cluster.group().naks, [(1, crate::consume::CAUSE_PANICKED, false)]);
}

#[tokio::test(start_paused = true)]
async fn a_delivery_that_is_held_for_too_long_counts_as_a_failure() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, [1]);
    let mut consumer =
        consumer_builder(&client).redeliver_after(Duration::from_secs(2)).open().await.unwrap();
    let expired = next_delivery(&mut consumer).await;
    let redelivered = next_delivery(&mut consumer).await;
    assert_eq!((redelivered.event().sequence, redelivered.attempts()), (1, 1));
    assert_eq!(expired.ack(), Err(RevokedDelivery));
    redelivered.ack().unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_consumer_sends_heartbeats_while_the_application_works() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, 1..=5_000);
    let settings = GroupSettings { session_timeout_ms: 900, ..GroupSettings::default() };
    let mut consumer = consumer_builder(&client).settings(settings).window(1).open().await.unwrap();
    let delivery = next_delivery(&mut consumer).await;
    // Waits until the client has received the events that it fetches in advance.
    sleep(Duration::from_secs(1)).await;
    let fetches_before = fetches(&cluster).len();
    sleep(Duration::from_secs(9)).await;
    let heartbeats = fetches(&cluster).split_off(fetches_before);
    // The client sends three heartbeats in each session timeout. A heartbeat is a fetch with epoch
    // 0, so the server answers it without events.
    assert!(
        (29..=32).contains(&heartbeats.len()),
        "{} heartbeats in 9 s with a session timeout of 0.9 s",
        heartbeats.len()
    );
    assert!(
        heartbeats.iter().all(|fetch| fetch.epoch() == 0),
        "no events are fetched while the window is full"
    );
    delivery.ack().unwrap();
    assert_eq!(ack_events(&mut consumer, 3).await, [2, 3, 4]);
}

fn fetches(cluster: &FakeCluster) -> Vec<FetchItem> {
    let requests = cluster.node(1).seen();
    let fetches = requests.iter().filter(|request| request.kind() == Operation::Fetch);
    fetches.map(|request| parse_items::<FetchItem>(&request.body).unwrap()[0]).collect()
}

#[tokio::test(start_paused = true)]
async fn a_consumer_continues_at_its_position_after_a_leader_change() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, 1..=2_000);
    let mut consumer = consumer_builder(&client).open().await.unwrap();
    let mut sequences = ack_events(&mut consumer, 300).await;
    cluster.node(1).kill().await;
    cluster.set_leader(2);
    sequences.extend(ack_events(&mut consumer, 1_000).await);
    cluster.set_leader(3);
    sequences.extend(ack_events(&mut consumer, 700).await);
    assert!(sequences.into_iter().eq(1..=2_000), "each event once and in order");
    consumer.flush().await.unwrap();
    let group = cluster.group().clone();
    assert_eq!((group.cursor(), group.members.len()), (2_000, 1));
}

#[tokio::test(start_paused = true)]
async fn acknowledgements_are_repeated_if_their_replies_are_lost() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, 1..=10);
    let mut consumer = consumer_builder(&client).open().await.unwrap();
    ack_events(&mut consumer, 10).await;
    cluster.node(1).set_behavior(NodeBehavior::LosesReplies);
    assert_eq!(consumer.flush().await, Err(ConsumeError::Call(Error::Unanswered)));
    assert_eq!(cluster.group().cursor(), 10, "the server had executed the request");
    cluster.node(1).set_behavior(NodeBehavior::Normal);
    consumer.flush().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn moved_partitions_are_revoked_and_each_event_is_processed_once() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, 1..=200);
    let mut first = consumer_builder(&client).open().await.unwrap();
    let mut unacknowledged: HashMap<u64, Delivery> = HashMap::new();
    for _ in 0..100 {
        let delivery = next_delivery(&mut first).await;
        unacknowledged.insert(delivery.event().sequence, delivery);
    }
    let mut second = consumer_builder(&client).open().await.unwrap();
    // The first member can no longer acknowledge the events that the second member receives.
    let mut processed_by_second = Vec::new();
    while let Ok(message) = timeout(Duration::from_secs(1), second.next()).await {
        let delivery = message.unwrap().unwrap().delivery().unwrap();
        processed_by_second.push(delivery.event().sequence);
        delivery.ack().unwrap();
    }
    let mut processed_by_first = Vec::new();
    while let Ok(message) = timeout(Duration::from_secs(1), first.next()).await {
        let delivery = message.unwrap().unwrap().delivery().unwrap();
        processed_by_first.push(delivery.event().sequence);
        assert!(
            !unacknowledged.contains_key(processed_by_first.last().unwrap()),
            "{processed_by_first:?} was delivered twice"
        );
        delivery.ack().unwrap();
    }
    for (sequence, delivery) in unacknowledged {
        let is_moved = processed_by_second.contains(&sequence);
        assert_eq!(
            delivery.ack(),
            if is_moved { Err(RevokedDelivery) } else { Ok(()) },
            "{sequence}"
        );
        if !is_moved {
            processed_by_first.push(sequence);
        }
    }
    let mut processed = [processed_by_first, processed_by_second].concat();
    processed.sort_unstable();
    assert!(processed.into_iter().eq(1..=200), "each event was processed by one of them");
    first.flush().await.unwrap();
    second.flush().await.unwrap();
    assert_eq!(cluster.group().cursor(), 200);
}

#[tokio::test(start_paused = true)]
async fn flush_reports_acknowledgements_that_were_revoked_with_their_partitions() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, 1..=100);
    let mut consumer = consumer_builder(&client).ack_interval(LONG).open().await.unwrap();
    ack_events(&mut consumer, 100).await;
    cluster.group().join(4);
    assert_eq!(consumer.flush().await, Err(ConsumeError::Revoked(RevokedDelivery)));
    consumer.flush().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_removed_member_joins_again() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, 1..=50);
    let mut consumer = consumer_builder(&client).open().await.unwrap();
    ack_events(&mut consumer, 20).await;
    consumer.flush().await.unwrap();
    let member = cluster.group().members[0];
    cluster.group().leave(member);
    append_events(&cluster, 1..=50);
    assert_eq!(ack_events(&mut consumer, 80).await.last(), Some(&100));
    assert_eq!(cluster.group().members, [member], "the member keeps its old number");
}

#[tokio::test(start_paused = true)]
async fn deleted_events_are_reported_as_a_gap() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, 1..=9);
    cluster.group().first_retained = 6;
    let mut consumer = consumer_builder(&client).open().await.unwrap();
    let message = consumer.next().await.unwrap().unwrap();
    assert!(matches!(message, ConsumerMessage::Gap { from: 1, to: 5 }), "{message:?}");
    assert_eq!(ack_events(&mut consumer, 4).await, [6, 7, 8, 9]);
}

#[tokio::test(start_paused = true)]
async fn removing_a_group_ends_its_consumers() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, [1]);
    let mut consumer = consumer_builder(&client).open().await.unwrap();
    let delivery = next_delivery(&mut consumer).await;
    assert!(client.remove_group("orders").await.unwrap().is_done());
    let unknown = ConsumeError::UnknownGroup { name: "orders".to_owned() };
    assert_eq!(consumer.next().await.unwrap().unwrap_err(), unknown);
    assert!(consumer.next().await.is_none());
    assert_eq!(delivery.ack(), Err(RevokedDelivery));
}

#[tokio::test(start_paused = true)]
async fn an_outage_is_reported_after_the_session_timeout_and_does_not_end_the_consumer() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    let mut consumer = consumer_builder(&client).open().await.unwrap();
    for sequence in 1..=2 {
        (1..=3).for_each(|id| cluster.node(id).set_behavior(NodeBehavior::LosesReplies));
        let error = consumer.next().await.unwrap().unwrap_err();
        assert!(matches!(error, ConsumeError::Call(_)) && error.is_transient(), "{error:?}");
        expect_no_message(&mut consumer).await;
        (1..=3).for_each(|id| cluster.node(id).set_behavior(NodeBehavior::Normal));
        append_events(&cluster, [1]);
        assert_eq!(ack_events(&mut consumer, 1).await, [sequence]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_dropped_consumer_sends_its_acknowledgements_and_leaves_the_group() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, [1, 2]);
    let mut consumer = consumer_builder(&client).open().await.unwrap();
    ack_events(&mut consumer, 1).await;
    let unacknowledged = next_delivery(&mut consumer).await;
    drop(consumer);
    sleep(Duration::from_millis(100)).await;
    assert_eq!(unacknowledged.ack(), Err(RevokedDelivery));
    let group: FakeGroup = cluster.group().clone();
    assert_eq!((group.cursor(), group.members.len()), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn invalid_settings_are_rejected() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    let settings = GroupSettings { session_timeout_ms: 3, ..GroupSettings::default() };
    let error = consumer_builder(&client).settings(settings).open().await.unwrap_err();
    assert!(
        matches!(error, ConsumeError::InvalidGroupSettings(invalid) if invalid.value == 3),
        "{error:?}"
    );
    for builder in [client.consume("Orders"), consumer_builder(&client).window(0)] {
        let error = builder.open().await.unwrap_err();
        assert!(matches!(error, ConsumeError::Call(Error::InvalidSetting { .. })), "{error:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn administration_calls_show_groups_members_and_the_stream() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    assert_eq!(
        (client.groups().await.unwrap(), client.group("orders").await.unwrap()),
        (Vec::new(), None)
    );
    assert_eq!(client.members("orders").await.unwrap(), None);
    assert_eq!(client.dead_letters("orders", 0).await.unwrap(), None);
    assert!(!client.redrive("orders", 1).await.unwrap().is_done());
    append_events(&cluster, [1]);
    cluster.group().now_ms = 5_000;
    append_events(&cluster, [1, 1]);
    let bounds = client.stream_bounds().await.unwrap();
    assert_eq!((bounds.first, bounds.last), (1, 3));
    assert_eq!(client.sequence_at(2_000).await.unwrap(), 2);
    let mut consumer = client.consume("orders").start(Start::At(2_000)).open().await.unwrap();
    assert_eq!(ack_events(&mut consumer, 1).await, [2]);
    let members = client.members("orders").await.unwrap().unwrap();
    assert_eq!((members.len(), members[0].partitions), (1, u64::MAX));
    assert_eq!(client.groups().await.unwrap(), [client.group("orders").await.unwrap().unwrap()]);
    assert!(client.seek_group("orders", 0).await.unwrap().is_done());
    assert!(
        client.drop_dead_letter("orders", 1).await.unwrap()
            != crate::DeadLetterOutcome::Done { at: sluice_testkit::fake::AT }
    );
    assert!(!client.remove_group("others").await.unwrap().is_done());
}

#[tokio::test(start_paused = true)]
async fn acknowledgements_of_half_a_window_are_sent_before_the_interval_ends() {
    let cluster = FakeCluster::new();
    let client = connect(&cluster).await;
    append_events(&cluster, 1..=40);
    let mut consumer =
        consumer_builder(&client).window(20).ack_interval(LONG).open().await.unwrap();
    let deliveries: Vec<Delivery> = {
        let mut deliveries = Vec::new();
        for _ in 0..20 {
            deliveries.push(next_delivery(&mut consumer).await);
        }
        deliveries
    };
    sleep(Duration::from_millis(100)).await;
    let last_acknowledged = |cluster: &FakeCluster| {
        let requests = cluster.node(1).seen();
        let acks = requests.iter().filter(|request| request.kind() == Operation::Ack);
        acks.flat_map(|request| parse_items::<AckItem>(&request.body).unwrap().to_vec())
            .map(|item| item.upto())
            .max()
    };
    assert_eq!(last_acknowledged(&cluster), None);
    deliveries.into_iter().take(10).for_each(|delivery| delivery.ack().unwrap());
    sleep(Duration::from_millis(100)).await;
    assert!(last_acknowledged(&cluster).is_some());
}
