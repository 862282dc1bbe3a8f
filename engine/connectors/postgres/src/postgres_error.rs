//! The errors of PostgreSQL: their texts, their codes, and how the sink reacts to them.
//!
//! Deliberately not here: the errors of this crate ([`crate::error`]).

use std::error::Error;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, ReadBuf};
use tokio_postgres::config::SslMode;
use tokio_postgres::error::{DbError, SqlState};
use tokio_postgres::{Config, NoTls};

/// The functions of the server that report a refusal with any SQLSTATE: `RAISE` of PL/pgSQL, its
/// like in PL/Python, and a policy for rows.
const REFUSING_ROUTINES: [&str; 4] =
    ["exec_stmt_raise", "PLy_elog_impl", "PLy_output", "ExecWithCheckOptions"];

/// The SQLSTATEs with which a trigger asks for another attempt: a lost connection, a conflict, a
/// lack of resources, an intervention, and a lock.
const ASKS_FOR_RETRY: [&str; 5] = ["08", "40", "53", "57", "55P03"];

/// How the sink reacts to an error of PostgreSQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PostgresErrorClass {
    /// An event of the batch violates a rule of the database. The number is the result of
    /// [`cause_from_sqlstate`].
    Event(u32),
    /// The error is transient: the sink tries the batch again.
    Transient,
    /// The error is permanent: the sink ends.
    Fatal,
}

/// A reason without a SQLSTATE for which no connection was made, such as a host that is a standby.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct ConnectProblem {
    pub(crate) message: String,
    pub(crate) is_permanent: bool,
}

impl ConnectProblem {
    /// Returns an error of tokio-postgres with this cause, because the released error types can
    /// carry no other. That type has no public constructor, so the error comes from a login on a
    /// stream in memory that fails with this problem.
    pub(crate) async fn into_error(self) -> tokio_postgres::Error {
        let stream = tokio::io::join(self, tokio::io::sink());
        let mut config = Config::new();
        config.user("nobody").ssl_mode(SslMode::Disable);
        let login = config.connect_raw(stream, NoTls).await;
        login.map(drop).expect_err("each read of the stream fails")
    }

    fn find_in(error: &tokio_postgres::Error) -> Option<&Self> {
        error.source()?.downcast_ref::<io::Error>()?.get_ref()?.downcast_ref()
    }
}

impl AsyncRead for ConnectProblem {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        _: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Poll::Ready(Err(io::Error::other(Self::clone(&self))))
    }
}

/// Classifies an error by its SQLSTATE. An error without a SQLSTATE is transient if the connection
/// is lost.
pub(crate) fn classify(error: &tokio_postgres::Error) -> PostgresErrorClass {
    if ConnectProblem::find_in(error).is_some_and(|problem| problem.is_permanent) {
        return PostgresErrorClass::Fatal;
    }
    let Some(db_error) = error.as_db_error() else {
        let is_lost =
            error.is_closed() || error.source().is_some_and(|source| source.is::<io::Error>());
        return if is_lost { PostgresErrorClass::Transient } else { PostgresErrorClass::Fatal };
    };
    let code = db_error.code().code();
    match (&code[..2.min(code.len())], code) {
        _ if is_event_error(code) || is_raised(db_error) => {
            PostgresErrorClass::Event(cause_from_sqlstate(code))
        }
        // 25006: the server is a standby, for example during a failover.
        ("08" | "40" | "53" | "55" | "57" | "58", _) | (_, "25006" | "25P03" | "25P04") => {
            PostgresErrorClass::Transient
        }
        // A pooler has lost a prepared statement of the event handler, or has another with its
        // name. A new connection prepares the statement again.
        (_, "26000" | "42P05") => PostgresErrorClass::Transient,
        // The same helps after the columns of a prepared statement have changed.
        (_, "0A000") if db_error.routine() == Some("RevalidateCachedQuery") => {
            PostgresErrorClass::Transient
        }
        // 72000: the snapshot is too old. XX000 has no fixed meaning: PostgreSQL uses it for races
        // with changes of the catalog, such as "tuple concurrently updated".
        (_, "72000" | "XX000") => PostgresErrorClass::Transient,
        _ => PostgresErrorClass::Fatal,
    }
}

/// Whether a SQLSTATE means that an event violates a rule of the database. 25P02 means that the
/// event handler has ignored an earlier error of the transaction, and 54000 that a value is too
/// long for an index.
fn is_event_error(code: &str) -> bool {
    let starts = ["21", "22", "23", "27", "38", "44", "45", "P0", "25P02", "54000"];
    starts.iter().any(|start| code.starts_with(start))
}

/// Whether the shop's own code has refused a row.
fn is_raised(error: &DbError) -> bool {
    error.routine().is_some_and(|routine| REFUSING_ROUTINES.contains(&routine))
        && !ASKS_FOR_RETRY.iter().any(|start| error.code().code().starts_with(start))
}

/// Describes an error for people. The `Display` text of `tokio_postgres::Error` contains only the
/// kind of the error, so this adds PostgreSQL's own message or the source.
pub fn error_text(error: &tokio_postgres::Error) -> String {
    if let Some(problem) = ConnectProblem::find_in(error) {
        return problem.to_string();
    }
    match error.as_db_error() {
        Some(db_error) if *db_error.code() == SqlState::LOCK_NOT_AVAILABLE => format!(
            "SQLSTATE 55P03: {}. Another session has locked a table or a row that is needed",
            db_error.message()
        ),
        Some(db_error) => format!("SQLSTATE {}: {}", db_error.code().code(), db_error.message()),
        None => {
            error.source().map_or_else(|| error.to_string(), |source| format!("{error}: {source}"))
        }
    }
}

/// Converts a SQLSTATE, which has five digits and letters, to a number by reading it in base 36.
pub(crate) fn cause_from_sqlstate(code: &str) -> u32 {
    u32::from_str_radix(code, 36).unwrap_or(u32::MAX)
}

/// Returns the SQLSTATE that the sink has stored as the cause of a dead letter. Returns `None` if
/// the cause is not a SQLSTATE, but a number that an event handler has chosen.
pub fn sqlstate_from_cause(cause: u32) -> Option<String> {
    let digit = |place: u32| char::from_digit(cause / 36_u32.pow(place) % 36, 36);
    let code: String = (0..5).rev().filter_map(digit).collect::<String>().to_uppercase();
    // The standard leaves the classes from I on to implementations and applications.
    let is_of_trigger = code.as_str() >= "I";
    Some(code)
        .filter(|it| cause_from_sqlstate(it) == cause && (is_event_error(it) || is_of_trigger))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sqlstate_is_converted_to_a_number() {
        assert_eq!(cause_from_sqlstate("00000"), 0);
        assert_eq!(cause_from_sqlstate("23505"), 3_505_685);
        assert_eq!(cause_from_sqlstate("ZZZZZ"), 36_u32.pow(5) - 1);
        for code in ["23505", "22012", "P0001", "25P02"] {
            assert_eq!(sqlstate_from_cause(cause_from_sqlstate(code)).as_deref(), Some(code));
        }
        for own in [0, 9, 404, cause_from_sqlstate("57P01"), u32::MAX] {
            assert_eq!(sqlstate_from_cause(own), None, "{own}");
        }
    }
}
