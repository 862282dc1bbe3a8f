//! The failures of a running sink, by whether it skips an event, retries, or ends.

use std::time::Duration;

use sluice_client::ConsumeError;

use crate::error::SinkError;

/// The maximum length of a stored reason in bytes. The rest is cut off.
const REASON_BYTES_MAX: usize = 1_000;

/// Why an event was refused: a code for the dead letter, and a text.
pub struct EventRefusal {
    pub cause: u32,
    pub reason: String,
}

/// A failed transaction or check, classified by how the sink reacts to it.
pub enum SinkFailure {
    /// An event of the batch was refused. The sink searches for it and skips it.
    Event(EventRefusal),
    /// The connection to the database was lost, or a statement failed with a transient error. The
    /// sink connects again.
    Transient(String),
    /// A cursor in the database is lower than the sink has seen it, for example after a failover.
    /// Nothing was written. The sink checks which events are missing.
    CursorWentBack,
    /// The Sluice servers do not answer. The sink retries.
    SluiceUnavailable(ConsumeError),
    /// A permanent error. The sink ends.
    Fatal(SinkError),
}

impl SinkFailure {
    /// Shortens the reason, and removes zero characters, which PostgreSQL cannot store in a text.
    pub fn refused(cause: u32, reason: &str) -> Self {
        let reason = reason[..reason.floor_char_boundary(REASON_BYTES_MAX)].replace('\0', "");
        Self::Event(EventRefusal { cause, reason })
    }

    pub(crate) fn cursors_deleted(group: &str) -> Self {
        Self::Fatal(SinkError::CursorsDeleted { group: group.to_owned() })
    }

    fn timed_out(time_limit: Duration) -> Self {
        Self::Transient(format!(
            "no result within {time_limit:?}: the database is overloaded or unreachable, or it \
             waits for a lock or for a synchronous standby"
        ))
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

impl From<SinkError> for SinkFailure {
    fn from(error: SinkError) -> Self {
        Self::Fatal(error)
    }
}

/// Runs statements. It is a transient failure if they take longer than `time_limit`.
pub async fn within<T>(
    time_limit: Duration,
    statements: impl Future<Output = Result<T, SinkFailure>>,
) -> Result<T, SinkFailure> {
    tokio::time::timeout(time_limit, statements)
        .await
        .map_err(|_| SinkFailure::timed_out(time_limit))?
}

/// The warning of a sink that has had to create its table of orders again.
pub fn missing_table_warning(table: &str) -> String {
    format!(
        "the table {table} was missing, although this database has stored events of the group. It \
         was dropped, or the sink had another one. To give the new table the earlier orders, run \
         `sluice reconcile --repair`"
    )
}
