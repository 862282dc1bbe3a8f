//! The baselines for the relays: producers that send in batches, and resume nothing after a crash.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use async_nats::jetstream::context::PublishAckFuture;
use async_nats::jetstream::{self, stream};
use async_nats::{Error, HeaderMap};
use sluice_client::{Client, Start};
use sluice_relay::{Message, PayloadFormat};

use super::destination::{DestinationServer, SILENCE_MAX, SOURCE, TOPIC};
use super::java_producers::{self, product};
use super::rabbitmq;
use crate::error::BenchError;

/// The messages without an answer of NATS or RabbitMQ. The relays have the same limit.
const IN_FLIGHT_MAX: usize = 4_096;

pub(super) async fn read_messages(client: &Client) -> Result<Vec<Message>, BenchError> {
    let last = client.stream_bounds().await?.last;
    let (mut tail, mut messages) = (client.tail(Start::Beginning).await?, Vec::new());
    while tail.last_sequence() < last {
        let read = tail.next(Duration::from_secs(1)).await?;
        messages.extend(read.with_texts().map(|(it, texts)| Message::Event(*it, texts.clone())));
    }
    match messages.len() as u64 == last {
        true => Ok(messages),
        false => Err(BenchError::CheckFailed("the server must retain all events")),
    }
}

/// Returns the time until the broker has stored all messages.
pub(super) async fn produce(
    broker: &DestinationServer,
    messages: &[Message],
) -> Result<Duration, Error> {
    match broker {
        DestinationServer::Rabbitmq(server) => {
            rabbitmq::publish(server.address(), messages, IN_FLIGHT_MAX)
        }
        DestinationServer::Kafka(cluster) => java_producers::to_kafka(cluster, messages),
        DestinationServer::Rocketmq(cluster) => java_producers::to_rocketmq(cluster, messages),
        _ => to_nats(&broker.url(), messages).await,
    }
}

async fn to_nats(url: &str, messages: &[Message]) -> Result<Duration, Error> {
    let mut context = jetstream::new(async_nats::connect(url).await?);
    context.set_timeout(SILENCE_MAX);
    let (name, subjects) = ("PLAIN".to_owned(), vec![format!("{TOPIC}.>")]);
    context.create_stream(stream::Config { name, subjects, ..Default::default() }).await?;
    let prepare = |message: &Message| {
        let mut headers = HeaderMap::new();
        // In NATS, the subject has the kind.
        let own = message.headers(SOURCE).into_iter().filter(|(name, _)| *name != "Sluice-Kind");
        for (name, value) in own.chain([("Nats-Msg-Id", message.id(SOURCE))]) {
            headers.insert(name, value);
        }
        let subject = format!("{TOPIC}.{}.{}", message.kind_name(), product(message));
        (subject, headers, PayloadFormat::Json.encode(message))
    };
    let prepared: Vec<_> = messages.iter().map(prepare).collect();
    let (began, mut in_flight) = (Instant::now(), VecDeque::<PublishAckFuture>::new());
    for (subject, headers, payload) in prepared {
        if in_flight.len() >= IN_FLIGHT_MAX {
            in_flight.pop_front().expect("the queue is full").await?;
        }
        in_flight.push_back(context.publish_with_headers(subject, headers, payload).await?);
    }
    for answer in in_flight {
        answer.await?;
    }
    Ok(began.elapsed())
}
