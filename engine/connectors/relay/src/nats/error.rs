//! Errors of a JetStream destination. Each message says what the operator can do.
//!
//! The *source* of a message is the Sluice cluster that its event comes from. The header
//! `Sluice-Source` contains its name: the id of the cluster, or the value of `--source`.
//!
//! Deliberately not here: passwords. No error message contains one.

use std::error::Error;
use std::io;
use std::path::PathBuf;

use async_nats::ConnectError;
use async_nats::jetstream::context::{PublishError, PublishErrorKind};
use sluice_client::certificates::CertificateFileError;
use thiserror::Error;

use crate::destination::DestinationError;

/// The reason why the relay cannot publish to NATS. The conversion into [`DestinationError`]
/// decides whether a retry can help.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum NatsError {
    /// No server could be reached.
    #[error("NATS cannot be reached at {target}: {source}")]
    Unreachable {
        /// The address of the server.
        target: String,
        /// The connection error.
        source: ConnectError,
    },
    /// A server rejected the user, password or key.
    #[error(
        "NATS at {target} rejected the login: check the user and password, the token, or the file of \
        --creds"
    )]
    NotAllowed {
        /// The address of the server.
        target: String,
    },
    /// The credentials file cannot be read.
    #[error("cannot read the credentials file {}: {source}", path.display())]
    Credentials {
        /// The path of the file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// A file with certificates or a key cannot be used.
    #[error(transparent)]
    CertificateFile(#[from] CertificateFileError),
    /// The TLS handshake failed, usually because one side does not accept the other's certificate.
    #[error("no TLS connection to NATS at {target}: {why}")]
    Handshake {
        /// The address of the server.
        target: String,
        /// The reason, and what the operator can do.
        why: String,
    },
    /// The connection was closed, or the server reported an error.
    #[error("lost the connection to NATS: {0}")]
    Lost(String),
    /// A request for information about the stream failed.
    #[error(
        "cannot read the state of the stream from NATS (is JetStream enabled there, and does the \
        server reach a majority of its cluster?): {0}"
    )]
    Query(#[source] Box<dyn Error + Send + Sync>),
    /// The stream could not be created.
    #[error("cannot create the stream {stream}: {source}")]
    CreateStream {
        /// The name of the stream.
        stream: String,
        /// The error from NATS.
        source: Box<dyn Error + Send + Sync>,
    },
    /// The stream could not be created, but a later attempt may succeed.
    #[error(
        "cannot create the stream {stream} yet (--replicas {replicas} needs as many running servers \
        with free storage): {source}"
    )]
    CreateDelayed {
        /// The name of the stream.
        stream: String,
        /// The number of replicas.
        replicas: usize,
        /// The error from NATS.
        source: Box<dyn Error + Send + Sync>,
    },
    /// The stream exists, but its configuration does not suit the relay.
    #[error(
        "the stream {stream} exists, but {mismatch}: change its configuration, or choose another \
        stream with --stream and another group with --group"
    )]
    Mismatch {
        /// The name of the stream.
        stream: String,
        /// The setting that does not match.
        mismatch: StreamMismatch,
    },
    /// The stream contains messages of other publishers, and its last messages do not come from
    /// the source (the Sluice cluster) of this relay.
    #[error(
        "the last messages of the stream {stream} do not come from the source {source_wanted}{}: \
         each source needs a stream of its own. Correct --source, or choose another stream with \
         --stream and another group with --group",
        .other.as_ref().map(|other| format!(", but from {other}")).unwrap_or_default()
    )]
    ForeignMessages {
        /// The name of the stream.
        stream: String,
        /// The source of this relay.
        source_wanted: String,
        /// The source of the messages that were found.
        other: Option<String>,
    },
    /// A message names the source of this relay in its headers, but has no sequence header.
    #[error(
        "message {position} of the stream belongs to this source but has no sequence: delete it"
    )]
    MissingSequence {
        /// The position of the message in the stream.
        position: u64,
    },
    /// A message was not stored, or its acknowledgement was lost.
    #[error("{}", publish_error_text(.0))]
    Publish(PublishError),
    /// A message was stored at the wrong position, or had been stored before.
    #[error(
        "event {sequence} is message {position} of the stream, expected {expected}: another relay \
         is publishing to this stream"
    )]
    WrongPosition {
        /// The sequence of the event.
        sequence: u64,
        /// The actual position in the stream.
        position: u64,
        /// The expected position.
        expected: u64,
    },
    /// Somebody has changed the stream while the relay ran.
    #[error("the stream {stream} was deleted, purged or configured anew")]
    StreamChanged {
        /// The name of the stream.
        stream: String,
    },
}

/// The stream setting that does not suit the relay.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum StreamMismatch {
    /// The stream has other subjects.
    #[error("its subjects are {got:?}, expected {wanted:?}")]
    Subjects {
        /// The subjects of the stream.
        got: String,
        /// The subjects that the relay needs.
        wanted: String,
    },
    /// NATS deletes messages after consumers have read them. Then the end of the stream does not
    /// show how far the relay has published.
    #[error("it deletes messages that were read (its retention must be \"limits\")")]
    Retention,
    /// The stream does not acknowledge stored messages.
    #[error("it does not acknowledge messages")]
    NoAck,
    /// The relay cannot publish to the stream.
    #[error("it is sealed, a mirror, or has other streams as its sources")]
    NotWritable,
}

fn publish_error_text(error: &PublishError) -> String {
    match error.kind() {
        PublishErrorKind::WrongLastSequence | PublishErrorKind::WrongLastMessageId => {
            "another message came between those of this relay: another relay or another publisher is writing \
            to the stream, or the stream was created again, or NATS has stored an attempt \
            after its timeout"
                .to_owned()
        }
        PublishErrorKind::StreamNotFound => {
            "NATS did not store a message: the stream was deleted or has no leader".to_owned()
        }
        _ => format!("NATS did not store a message: {error}"),
    }
}

impl From<NatsError> for DestinationError {
    fn from(error: NatsError) -> Self {
        let is_transient = match &error {
            NatsError::Unreachable { .. }
            | NatsError::Lost(_)
            | NatsError::Query(_)
            | NatsError::CreateDelayed { .. }
            | NatsError::Publish(_)
            | NatsError::StreamChanged { .. }
            | NatsError::WrongPosition { .. } => true,
            NatsError::NotAllowed { .. }
            | NatsError::Credentials { .. }
            | NatsError::CertificateFile(_)
            | NatsError::Handshake { .. }
            | NatsError::CreateStream { .. }
            | NatsError::Mismatch { .. }
            | NatsError::ForeignMessages { .. }
            | NatsError::MissingSequence { .. } => false,
        };
        if is_transient {
            Self::Transient(Box::new(error))
        } else {
            Self::Permanent(Box::new(error))
        }
    }
}
