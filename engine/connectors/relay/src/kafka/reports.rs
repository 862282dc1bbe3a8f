//! Collects what librdkafka reports through callbacks, and converts its errors.
//!
//! A failed call often says only that it has timed out. The callbacks have the cause.

use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::ConsumerContext;
use rdkafka::error::{KafkaError as LibraryError, RDKafkaErrorCode as Code};
use rdkafka::producer::{DeliveryResult, ProducerContext};
use rdkafka::{ClientContext, Message, Statistics};

use super::error::KafkaError;

/// How long the relay waits for an answer, before it reports an error and connects again. Kafka
/// needs 9 seconds to notice that a broker has died, and librdkafka retries meanwhile.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);

/// The context of a client. The callbacks run while the client is polled.
#[derive(Default)]
pub(super) struct ClientReports(Mutex<PendingReports>);

#[derive(Default)]
pub(super) struct PendingReports {
    /// The last failure of a connection.
    pub(super) connection: Option<KafkaError>,
    pub(super) are_all_brokers_down: bool,
    /// Whether a quota has delayed an answer.
    pub(super) was_throttled: bool,
    /// Why the transaction has failed.
    pub(super) transaction: Option<String>,
    /// The first message that was not stored.
    pub(super) delivery: Option<KafkaError>,
    /// The partition and the offset of each stored message.
    pub(super) offsets: Vec<(usize, i64)>,
}

impl ClientReports {
    pub(super) fn lock(&self) -> MutexGuard<'_, PendingReports> {
        self.0.lock().expect("no callback panics")
    }
}

impl ClientContext for ClientReports {
    fn log(&self, _: RDKafkaLogLevel, facility: &str, line: &str) {
        let cause = line.split_once("]: ").map_or(line, |(_thread, cause)| cause);
        if facility == "TXNERR" {
            self.lock().transaction.get_or_insert_with(|| cause.to_owned());
        } else if facility == "FAIL" && is_hang_up(cause) {
            // For a missing login, there is only this line, and no error.
            self.lock().connection.get_or_insert_with(|| KafkaError::HungUp(cause.to_owned()));
        }
    }

    fn stats(&self, statistics: Statistics) {
        let mut delays = statistics.brokers.values().filter_map(|broker| broker.throttle.as_ref());
        self.lock().was_throttled |= delays.any(|delay_ms| delay_ms.max > 0);
    }

    fn error(&self, error: LibraryError, reason: &str) {
        // A broker that stops during a handshake causes the same codes as one that refuses it.
        let has = |words: &[&str]| words.iter().any(|word| reason.contains(word));
        let mut reports = self.lock();
        let is_refusal = match error.rdkafka_error_code() {
            Some(Code::AllBrokersDown) => return reports.are_all_brokers_down = true,
            Some(Code::Authentication) => !has(&["Local: "]),
            Some(Code::SSL | Code::BrokerTransportFailure | Code::Resolve | Code::BadMessage) => {
                has(&["certificate verify failed", "SSL alert number", "wrong version number"])
            }
            _ => return,
        };
        if is_refusal {
            reports.connection = Some(KafkaError::Handshake(reason.to_owned()));
        } else if matches!(reports.connection, Some(KafkaError::Handshake(_))) {
            // The refusal says more than what follows it.
        } else if is_hang_up(reason) {
            reports.connection = Some(KafkaError::HungUp(reason.to_owned()));
        } else {
            reports.connection = Some(KafkaError::Interrupted(reason.to_owned()));
        }
    }
}

/// Whether a broker has closed a connection, as it does for the wrong protocol or without a login.
fn is_hang_up(reason: &str) -> bool {
    let states = ["in state APIVERSION_QUERY", "in state UP"];
    reason.contains("broker listener?")
        || reason.contains("Disconnected") && states.iter().any(|state| reason.contains(state))
}

impl ConsumerContext for ClientReports {}

impl ProducerContext for ClientReports {
    /// The sequence.
    type DeliveryOpaque = usize;

    fn delivery(&self, result: &DeliveryResult<'_>, sequence: usize) {
        let mut reports = self.lock();
        match result {
            Ok(message) => reports.offsets.push((message.partition() as usize, message.offset())),
            // A refusal purges the other messages, whose reports can arrive first.
            Err((error, _)) => match (&reports.delivery, delivery_error(error, sequence as u64)) {
                (Some(_), KafkaError::Interrupted(_)) => {}
                (None | Some(KafkaError::Interrupted(_)), error) => reports.delivery = Some(error),
                _ => {}
            },
        }
    }
}

impl From<LibraryError> for KafkaError {
    fn from(error: LibraryError) -> Self {
        match (error.rdkafka_error_code(), error) {
            // The error also has the value, which could be a password.
            (_, LibraryError::ClientConfig(_, _, key, _)) => {
                Self::Setting(format!("librdkafka refuses the value of {key}"))
            }
            (
                Some(
                    Code::TopicAuthorizationFailed
                    | Code::ClusterAuthorizationFailed
                    | Code::TransactionalIdAuthorizationFailed,
                ),
                error,
            ) => Self::Denied(error.to_string()),
            (_, error @ (LibraryError::ClientCreation(_) | LibraryError::Nul(_))) => {
                Self::Setting(format!("cannot create a Kafka client: {error}"))
            }
            (_, error) => Self::Interrupted(error.to_string()),
        }
    }
}

fn delivery_error(error: &LibraryError, sequence: u64) -> KafkaError {
    match error.rdkafka_error_code() {
        Some(
            code @ (Code::MessageSizeTooLarge | Code::MessageBatchTooLarge | Code::InvalidRecord),
        ) => KafkaError::BatchRefused { sequence, cause: code.to_string() },
        _ => error.clone().into(),
    }
}
