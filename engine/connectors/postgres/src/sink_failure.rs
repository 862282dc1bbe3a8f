//! Converts the errors of this crate to the failures on which the sink acts.
//!
//! Deliberately not here: the classes of PostgreSQL's error codes ([`crate::postgres_error`]).

use sluice_sink::SinkError;
use sluice_sink::failure::SinkFailure;

use crate::connect::needs_person;
use crate::error::PostgresSinkError;
use crate::handler::EventHandlerError;
use crate::postgres_error::{PostgresErrorClass, classify, error_text};
use crate::schema::SchemaError;
use crate::target::PostgresConnectError;

/// Classifies the error of a statement.
pub(crate) fn failure(error: tokio_postgres::Error) -> SinkFailure {
    match classify(&error) {
        PostgresErrorClass::Event(cause) => SinkFailure::refused(cause, &error_text(&error)),
        PostgresErrorClass::Transient => SinkFailure::Transient(error_text(&error)),
        PostgresErrorClass::Fatal => fatal(PostgresSinkError::Postgres(error)),
    }
}

pub(crate) fn handler_failure(error: EventHandlerError) -> SinkFailure {
    match error {
        EventHandlerError::Postgres(error) => failure(error),
        EventHandlerError::Schema(error) => schema_failure(error),
        EventHandlerError::Refused { cause, reason } => SinkFailure::refused(cause, &reason),
        error @ EventHandlerError::Fatal(_) => fatal(PostgresSinkError::Handler(error)),
    }
}

/// Classifies an error of a connection attempt.
///
/// A TLS error before the first connection means that the settings are wrong. Later it means
/// that a certificate has expired or is being replaced. Then the sink retries, because it reads
/// the files again for each attempt.
pub(crate) fn connect_failure(error: PostgresConnectError, has_connected: bool) -> SinkFailure {
    match error {
        error if !needs_person(&error) => SinkFailure::Transient(error.to_string()),
        PostgresConnectError::Tls(error) if has_connected => {
            SinkFailure::Transient(error.to_string())
        }
        PostgresConnectError::Tls(error) => fatal(error.into()),
        PostgresConnectError::Postgres(error) => fatal(PostgresSinkError::Postgres(error)),
    }
}

pub(crate) fn schema_failure(error: SchemaError) -> SinkFailure {
    match error {
        SchemaError::Postgres { source, .. }
            if classify(&source) == PostgresErrorClass::Transient =>
        {
            failure(source)
        }
        error => fatal(error.into()),
    }
}

fn fatal(error: PostgresSinkError) -> SinkFailure {
    SinkError::Database(Box::new(error)).into()
}
