//! The errors of the Kafka destination, and which of them need an operator.

use thiserror::Error;

use crate::destination::DestinationError;

/// An error of the Kafka destination. No message contains a password.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum KafkaError {
    /// An address, a name or a file is invalid.
    #[error("{0}")]
    Setting(String),
    /// The TLS handshake or the login has failed.
    #[error("cannot connect to Kafka: {0}. Check the port, TLS, the certificates and the login")]
    Handshake(String),
    /// A broker has closed a new connection. It may be stopping, or expect another protocol.
    #[error("Kafka: {0}")]
    HungUp(String),
    /// The user lacks a permission.
    #[error(
        "Kafka denies access: {0}. The relay needs Read and Write on <topic> and <topic>.position, \
        Write on the transactional id sluice-relay-<topic>, and Create while a topic is missing"
    )]
    Denied(String),
    /// The relay must not or cannot publish to a topic.
    #[error("cannot use the Kafka topic {topic}: {cause}")]
    Topic {
        /// The name of the topic.
        topic: String,
        /// What is wrong, and what to do.
        cause: String,
    },
    /// Kafka refuses a batch because of its size or content.
    #[error("Kafka refuses the batch with event {sequence} ({cause}); sending smaller batches")]
    BatchRefused {
        /// The first sequence of the batch.
        sequence: u64,
        /// The answer of the broker.
        cause: String,
    },
    /// Kafka refuses an event, also if it comes alone.
    #[error(
        "Kafka refuses event {sequence}: {cause}. All earlier events are stored. Raise the topic's \
        max.message.bytes or relax its validation, and start the relay again"
    )]
    EventRefused {
        /// The sequence of the event.
        sequence: u64,
        /// The answer of the broker.
        cause: String,
    },
    /// A partition has become shorter.
    #[error("partition {0} of the Kafka topic has lost committed messages")]
    Truncated(usize),
    /// Any other failure, such as a lost connection or a newer relay.
    #[error("Kafka: {0}")]
    Interrupted(String),
}

impl KafkaError {
    pub(super) fn topic(topic: &str, cause: impl Into<String>) -> Self {
        Self::Topic { topic: topic.to_owned(), cause: cause.into() }
    }

    /// After a first connection, the settings are known to be right. Then a file is probably being
    /// replaced, or the service that checks logins is down.
    pub(super) fn classify(self, has_connected: bool) -> DestinationError {
        let is_transient = match self {
            Self::Setting(_) | Self::Handshake(_) => has_connected,
            Self::Denied(_) | Self::Topic { .. } | Self::EventRefused { .. } => false,
            Self::BatchRefused { .. }
            | Self::Truncated(_)
            | Self::HungUp(_)
            | Self::Interrupted(_) => true,
        };
        if is_transient {
            DestinationError::Transient(Box::new(self))
        } else {
            DestinationError::Permanent(Box::new(self))
        }
    }
}
