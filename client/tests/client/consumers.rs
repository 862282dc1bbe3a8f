//! Tests of consumers over real sockets: many events, several members, and connections that break.
//!
//! The tests check the received events and the state of the group, but no durations.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use sluice_client::{
    Client, ConsumerMessage, Delivery, EventKind, ReservationState, new_reservation_id,
};
use sluice_protocol::Answer;
use sluice_protocol::consumer_request::FetchItem;
use sluice_protocol::operation::Operation;
use sluice_protocol::request::parse_items;
use sluice_protocol::response::{ReservationReply, ReservationView};
use sluice_testkit::fake::groups::FakeGroup;
use sluice_testkit::fake::{
    self, FakeServer, ReceivedRequest, ServerAction, group_replies, reservation,
};

use crate::deadlines::LONG;

type SharedGroup = Arc<Mutex<FakeGroup>>;

/// Returns a handler that answers each request from this group.
fn group_handler(
    group: &SharedGroup,
) -> impl FnMut(&ReceivedRequest) -> ServerAction + Send + 'static {
    let group = Arc::clone(group);
    move |request| group_replies::answer(&mut group.lock().unwrap(), request)
}

/// Appends one event for each of these products.
fn append_events(group: &SharedGroup, products: impl Iterator<Item = u64>) {
    let mut group = group.lock().unwrap();
    for product in products {
        group.append_event(product);
    }
}

/// Whether the member has sent a fetch with this epoch.
fn has_fetched_with_epoch(server: &FakeServer, member: u64, epoch: u64) -> bool {
    let seen = server.seen();
    let mut fetches = seen.iter().filter(|request| request.kind() == Operation::Fetch);
    fetches.any(|request| {
        let item = parse_items::<FetchItem>(&request.body).unwrap()[0];
        (item.member.member_id(), item.epoch()) == (member, epoch)
    })
}

async fn connect(server: &FakeServer) -> Client {
    Client::builder().deadline(LONG).reply_grace(LONG).connect(&server.url()).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_event_is_delivered_to_exactly_one_of_several_members() {
    const COUNT: u64 = 30_000;
    let group = SharedGroup::default();
    append_events(&group, (0..COUNT).map(|nth| nth % 1_001));
    let server = FakeServer::start(group_handler(&group)).await;
    let client = connect(&server).await;
    let mut workers = Vec::new();
    for _ in 0..3 {
        // All members join before any of them works, so that no partition is reassigned later.
        workers.push(client.consume("orders").window(500).open().await.unwrap());
    }
    // All members must know the final assignment. Otherwise events that one of them fetched earlier
    // could also be delivered to another one.
    let (members, epoch) = {
        let group = group.lock().unwrap();
        (group.members.clone(), group.epoch)
    };
    assert_eq!(members.len(), 3);
    while !members.iter().all(|member| has_fetched_with_epoch(&server, *member, epoch)) {
        tokio::task::yield_now().await;
    }
    let (acked_sender, mut acked_receiver) = tokio::sync::mpsc::unbounded_channel();
    for mut worker in workers {
        let acked_sender = acked_sender.clone();
        tokio::spawn(async move {
            while let Some(batch) = worker.next_batch(100).await {
                for message in batch.unwrap() {
                    let delivery: Delivery = message.delivery().unwrap();
                    let sequence = delivery.event().sequence;
                    if delivery.ack().is_ok() {
                        acked_sender.send(sequence).unwrap();
                    }
                }
            }
        });
    }
    let mut acked_sequences = Vec::new();
    while acked_sequences.len() < COUNT as usize {
        acked_sequences
            .push(tokio::time::timeout(LONG, acked_receiver.recv()).await.unwrap().unwrap());
    }
    acked_sequences.sort_unstable();
    assert!(acked_sequences.into_iter().eq(1..=COUNT));
    while group.lock().unwrap().cursor() < COUNT {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn broken_connections_lose_no_event() {
    const COUNT: u64 = 6_000;
    let group = SharedGroup::default();
    append_events(&group, (0..COUNT).map(|nth| nth % 97));
    let mut answer = group_handler(&group);
    let mut count = 0;
    let server = FakeServer::start(move |request| {
        count += 1;
        match answer(request) {
            // The request is executed, but only half of the reply is sent.
            ServerAction::Write(reply) if count % 5 == 0 => {
                ServerAction::Reset(reply[..reply.len() / 2].to_vec())
            }
            action => action,
        }
    })
    .await;
    let client = connect(&server).await;
    let mut consumer = client.consume("orders").window(300).open().await.unwrap();
    for sequence in 1..=COUNT {
        let message = consumer.next().await.unwrap().unwrap();
        let ConsumerMessage::Event(delivery) = message else { panic!("{message:?}") };
        assert_eq!(
            (delivery.event().sequence, delivery.event().kind),
            (sequence, EventKind::Reserved)
        );
        delivery.ack().unwrap();
    }
    consumer.flush().await.unwrap();
    assert_eq!(group.lock().unwrap().cursor(), COUNT);
    assert!(server.connections() > 3, "some connections broke");
}

#[tokio::test]
async fn a_reservation_is_watched_until_it_ends_and_has_a_queue_position() {
    let group = SharedGroup::default();
    append_events(&group, std::iter::repeat_n(7, 58));
    let mut answer = group_handler(&group);
    let mut reads = 0;
    let server = FakeServer::start(move |request| {
        if request.kind() != Operation::QueryReservation {
            return answer(request);
        }
        reads += 1;
        let found = |state, deadline_ms| ReservationReply {
            answer: Answer::reservation_found(fake::AT, state),
            record: ReservationView {
                product: 7.into(),
                sequence: 58,
                deadline_ms,
                ..Default::default()
            }
            .into(),
        };
        let unknown = Answer::status_only(fake::AT, sluice_protocol::Status::UnknownReservation);
        request.reply(&[match reads {
            1 => reservation(unknown),
            2 | 3 => found(ReservationState::Held, fake::AT.time_ms + 60_000),
            4 | 5 => found(ReservationState::Held, fake::AT.time_ms + 90_000),
            _ => found(ReservationState::Confirmed, 0),
        }])
    })
    .await;
    let client = connect(&server).await;
    let mut watch = client.watch(new_reservation_id());
    let held = watch.next().await.unwrap().unwrap();
    assert_eq!(held.state, ReservationState::Held);
    assert_eq!(client.queue_position("orders", &held).await.unwrap(), None);
    let _consumer = client.consume("orders").open().await.unwrap();
    // The reservation is event 58, so 57 events are before it. The fake always estimates 120 s.
    let position = client.queue_position("orders", &held).await.unwrap().unwrap();
    assert_eq!(
        (position.events_ahead, position.eta, position.cursor),
        (57, Some(Duration::from_secs(120)), 0)
    );
    let extended = watch.next().await.unwrap().unwrap();
    assert_eq!((extended.state, extended.deadline_ms), (held.state, held.deadline_ms + 30_000));
    assert_eq!(watch.next().await.unwrap().unwrap().state, ReservationState::Confirmed);
    assert_eq!(watch.next().await.unwrap(), None);
}
