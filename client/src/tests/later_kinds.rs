//! Tests that each way to an event has its kind, also that of an extension.

use std::sync::Arc;
use std::time::Duration;

use super::cluster::FakeCluster;
use crate::{Client, Event, EventKind, Start};

/// Returns a cluster whose events are a reservation and its extension, and these events.
async fn extended_hold() -> (Arc<FakeCluster>, Client, [Event; 2]) {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    cluster.group().append_event(7);
    let reserved = cluster.group().events[0].event().unwrap();
    let mut extended = Event { kind: EventKind::Extended, ..reserved };
    (extended.sequence, extended.detail) = (2, 90_000);
    cluster.group().events.push(extended.into());
    (cluster, client, [reserved, extended])
}

#[tokio::test(start_paused = true)]
async fn a_failed_extension_becomes_a_dead_letter_with_its_kind() {
    let (_cluster, client, [_, extended]) = extended_hold().await;
    let mut consumer = client.consume("orders").start(Start::After(1)).open().await.unwrap();
    let delivery = consumer.next().await.unwrap().unwrap().delivery().unwrap();
    assert_eq!(*delivery.event(), extended);
    delivery.park(77).unwrap();
    assert!(consumer.next().await.unwrap().unwrap().delivery().is_none());

    let letter = client.dead_letters("orders", 0).await.unwrap().unwrap()[0];
    assert_eq!(letter.event, Some(extended));
    assert!(client.redrive("orders", 2).await.unwrap().is_done());
    let redriven = consumer.next().await.unwrap().unwrap().delivery().unwrap();
    assert_eq!((*redriven.event(), redriven.is_redriven()), (extended, true));
}

#[tokio::test(start_paused = true)]
async fn a_tail_returns_each_event_with_its_kind() {
    let (_cluster, client, events) = extended_hold().await;
    let mut tail = client.tail(Start::After(0)).await.unwrap().batch_max(1);
    for event in events {
        let read = tail.next(Duration::ZERO).await.unwrap();
        assert_eq!((read.gap, read.events), (None, vec![event]));
    }
}
