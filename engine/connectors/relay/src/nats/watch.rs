//! Notices that the stream was deleted, purged or changed, also while the relay has no events.

use std::time::Duration;

use async_nats::jetstream::response::Response;
use async_nats::jetstream::{Context, ErrorCode};
use serde_json::Value as Json;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::error::NatsError;
use crate::destination::DestinationLoss;

const INTERVAL: Duration = Duration::from_secs(1);

/// The settings with which NATS deletes old messages.
const LIMITS: [&str; 4] = ["max_age", "max_bytes", "max_msgs", "max_msgs_per_subject"];

/// What stays the same while nobody but publishers touches a stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StreamOutline {
    /// The time of its creation, which tells it from other streams of this name.
    pub(super) created: String,
    config: Json,
    /// The position of the first message. `None` if limits move it.
    first_position: Option<u64>,
}

impl StreamOutline {
    /// Reads the answer to `STREAM.INFO`.
    pub(super) fn new(info: &Json) -> Self {
        let config = info["config"].clone();
        let has_limit = LIMITS.iter().any(|limit| config[limit].as_i64().is_some_and(|it| it > 0));
        let first = info["state"]["first_seq"].as_u64().unwrap_or_default().max(1);
        Self {
            created: info["created"].as_str().unwrap_or_default().to_owned(),
            config,
            first_position: (!has_limit).then_some(first),
        }
    }

    pub(super) fn has_limit(&self) -> bool {
        self.first_position.is_none()
    }

    /// What the stream has lost since the relay last saw it. `is_unused` says that it has never
    /// had a message.
    pub(super) fn loss_since(
        &self,
        before: Option<&Self>,
        is_unused: bool,
        stream: &str,
    ) -> Option<DestinationLoss> {
        let first_steps = "stop the relay, purge the stream, and ";
        if is_unused && before.is_none_or(|before| before.created != self.created) {
            let cause = format!("the NATS stream {stream} was missing, and was created again");
            return Some(DestinationLoss { cause, first_steps });
        }
        if before?.first_position? < self.first_position? {
            let cause = format!("messages were purged from the NATS stream {stream}");
            return Some(DestinationLoss { cause, first_steps });
        }
        None
    }
}

/// A task that reads the stream's state again and again. Dropping it ends the task.
#[derive(Debug)]
pub(super) struct StreamWatch(JoinSet<NatsError>);

impl StreamWatch {
    pub(super) fn start(context: Context, stream: String, outline: StreamOutline) -> Self {
        Self(JoinSet::from_iter([watch(context, stream, outline)]))
    }

    /// Cancel safe.
    pub(super) async fn await_change(&mut self) -> NatsError {
        match self.0.join_next().await {
            Some(Ok(change)) => change,
            _ => std::future::pending().await,
        }
    }
}

async fn watch(context: Context, stream: String, outline: StreamOutline) -> NatsError {
    loop {
        sleep(INTERVAL).await;
        match context.request(format!("STREAM.INFO.{stream}"), &()).await {
            Ok(Response::Ok(info)) if StreamOutline::new(&info) != outline => break,
            Ok(Response::Err { error }) if error.error_code() == ErrorCode::STREAM_NOT_FOUND => {
                break;
            }
            // The connection and the publisher report outages.
            _ => {}
        }
    }
    NatsError::StreamChanged { stream }
}
