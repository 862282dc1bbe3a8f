//! Classifies the failures of a running sink: whether the sink skips an event, retries, or ends.
//!
//! Deliberately not here: the classes of PostgreSQL's error codes ([`crate::postgres_error`]), and
//! the retries ([`crate::runner`]).

use std::time::Duration;

use sluice_client::ConsumeError;

use crate::connect::needs_person;
use crate::error::PostgresSinkError;
use crate::handler::EventHandlerError;
use crate::postgres_error::{PostgresErrorClass, classify, error_text};
use crate::schema::SchemaError;
use crate::target::PostgresConnectError;

/// The maximum length of a stored reason in bytes. The rest is cut off.
const REASON_BYTES_MAX: usize = 1_000;

/// Why an event was refused: a code for the dead letter, and a text.
pub(crate) struct EventRefusal {
    pub(crate) cause: u32,
    pub(crate) reason: String,
}

/// A failed transaction or check, classified by how the sink reacts to it.
pub(crate) enum SinkFailure {
    /// An event of the batch was refused. The sink searches for it and skips it.
    Event(EventRefusal),
    /// The connection to PostgreSQL was lost, or a statement failed with a transient error. The
    /// sink connects again.
    Transient(String),
    /// A cursor in the database is lower than the sink has seen it, for example after a failover.
    /// Nothing was written. The sink checks which events are missing.
    CursorWentBack,
    /// The Sluice servers do not answer. The sink retries.
    SluiceUnavailable(ConsumeError),
    /// A permanent error. The sink ends.
    Fatal(PostgresSinkError),
}

impl SinkFailure {
    pub(crate) fn from_handler_error(error: EventHandlerError) -> Self {
        match error {
            EventHandlerError::Postgres(error) => error.into(),
            EventHandlerError::Schema(error) => error.into(),
            EventHandlerError::Refused { cause, reason } => {
                Self::Event(EventRefusal { cause, reason: storable_reason(&reason) })
            }
            error @ EventHandlerError::Fatal(_) => Self::Fatal(PostgresSinkError::Handler(error)),
        }
    }

    /// Classifies an error of a connection attempt.
    ///
    /// A TLS error before the first connection means that the settings are wrong. Later it means
    /// that a certificate has expired or is being replaced. Then the sink retries, because it reads
    /// the files again for each attempt.
    pub(crate) fn from_connect_error(error: PostgresConnectError, has_connected: bool) -> Self {
        match error {
            error if !needs_person(&error) => Self::Transient(error.to_string()),
            PostgresConnectError::Tls(error) if has_connected => Self::Transient(error.to_string()),
            PostgresConnectError::Tls(error) => Self::Fatal(error.into()),
            PostgresConnectError::Postgres(error) => {
                Self::Fatal(PostgresSinkError::Postgres(error))
            }
        }
    }

    pub(crate) fn cursors_deleted(group: &str) -> Self {
        Self::Fatal(PostgresSinkError::CursorsDeleted { group: group.to_owned() })
    }

    pub(crate) fn timed_out(time_limit: Duration) -> Self {
        Self::Transient(format!("no result within {time_limit:?}"))
    }
}

impl From<tokio_postgres::Error> for SinkFailure {
    fn from(error: tokio_postgres::Error) -> Self {
        match classify(&error) {
            PostgresErrorClass::Event(cause) => {
                Self::Event(EventRefusal { cause, reason: storable_reason(&error_text(&error)) })
            }
            PostgresErrorClass::Transient => Self::Transient(error_text(&error)),
            PostgresErrorClass::Fatal => Self::Fatal(PostgresSinkError::Postgres(error)),
        }
    }
}

impl From<ConsumeError> for SinkFailure {
    fn from(error: ConsumeError) -> Self {
        if error.is_transient() {
            Self::SluiceUnavailable(error)
        } else {
            Self::Fatal(error.into())
        }
    }
}

impl From<sluice_client::Error> for SinkFailure {
    fn from(error: sluice_client::Error) -> Self {
        ConsumeError::from(error).into()
    }
}

impl From<PostgresSinkError> for SinkFailure {
    fn from(error: PostgresSinkError) -> Self {
        Self::Fatal(error)
    }
}

impl From<SchemaError> for SinkFailure {
    fn from(error: SchemaError) -> Self {
        match error {
            SchemaError::Postgres { source, .. }
                if classify(&source) == PostgresErrorClass::Transient =>
            {
                source.into()
            }
            error => Self::Fatal(error.into()),
        }
    }
}

/// Shortens a reason, and removes zero characters, which PostgreSQL cannot store in a text.
fn storable_reason(reason: &str) -> String {
    let shortened = &reason[..reason.floor_char_boundary(REASON_BYTES_MAX)];
    shortened.replace('\0', "")
}
