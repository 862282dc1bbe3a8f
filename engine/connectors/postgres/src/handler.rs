//! The trait [`EventHandler`], which does the work of a PostgreSQL sink, and the errors with which
//! a handler reports a failure.

use std::future::Future;

use sluice_client::{Event, Texts};
use sluice_sink::orders::changes::ChangeSpan;
use thiserror::Error;
use tokio_postgres::{Client, Transaction};

use crate::postgres_error::error_text;
use crate::schema::SchemaError;

/// Processes events inside the database transaction that also advances the group's cursors.
///
/// # Duties
///
/// - Write everything that must happen exactly once through the `transaction`. An effect outside
///   the database, such as an e-mail, can be repeated after a crash. Write such work into a table
///   and send it from there.
/// - Do not end the transaction, and do not hide a failed statement: after an error PostgreSQL
///   refuses to commit the transaction.
/// - Expect the same events more than once, and in smaller batches, until one attempt is committed.
///   The sink does not report to the handler whether a transaction was committed. So do not keep
///   state in memory that depends on it.
/// - With transaction pooling, do not rely on the session. Use methods such as
///   [`Transaction::execute_typed`], unless the pooler supports prepared statements.
pub trait EventHandler: Send {
    /// The table of [`OrdersTable`](crate::orders::OrdersTable).
    #[doc(hidden)]
    fn sluice_orders_table(&self) -> Option<&crate::schema::TableName> {
        None
    }

    /// Takes the span of the next transaction. Returns whether the handler stores it.
    #[doc(hidden)]
    fn sluice_note_span(&mut self, _: ChangeSpan) -> bool {
        false
    }

    /// Creates tables and prepares statements. The sink calls this method on each new connection,
    /// before the first events.
    ///
    /// # Errors
    /// The sink retries transient errors on another connection. All other errors stop the sink.
    fn prepare(
        &mut self,
        client: &Client,
    ) -> impl Future<Output = Result<(), EventHandlerError>> + Send {
        let _ = client;
        async { Ok(()) }
    }

    /// Applies events that have not taken effect yet. The events of a product arrive in their
    /// order. A redriven dead letter arrives alone, after events that are newer than it.
    /// Each comes with its names, its note and its order.
    ///
    /// # Errors
    /// See [`EventHandlerError`].
    fn apply_with_texts(
        &mut self,
        transaction: &Transaction<'_>,
        events: &[(Event, &Texts)],
    ) -> impl Future<Output = Result<(), EventHandlerError>> + Send;
}

/// The reason why a handler could not process events.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum EventHandlerError {
    /// PostgreSQL returned an error. The SQLSTATE decides what happens:
    ///
    /// - The classes 21, 22, 23, 44 and P0: the event does not fit the table. Its delivery fails.
    ///   The same applies to 25P02, which means that the handler has ignored a failed statement.
    /// - The classes 08, 40, 53, 55, 57 and 58, the codes 25006, 25P03, 25P04, 26000, 42P05, 72000
    ///   and XX000, an outdated prepared statement, and a lost connection: the error is transient.
    ///   The sink retries on a new connection, with half as many events.
    /// - All others: the sink stops.
    #[error("{}", error_text(.0))]
    Postgres(#[from] tokio_postgres::Error),
    /// A table does not have the expected columns. The sink stops.
    #[error(transparent)]
    Schema(#[from] SchemaError),
    /// The handler refuses an event. The delivery fails. The event becomes a dead letter after the
    /// number of failed deliveries that the group's settings allow.
    #[error("event refused with cause {cause}: {reason}")]
    Refused {
        /// An application-defined code, which is stored with a dead letter.
        cause: u32,
        /// An explanation for the operator.
        reason: String,
    },
    /// The handler cannot continue. The sink stops.
    #[error("{0}")]
    Fatal(Box<dyn std::error::Error + Send + Sync>),
}
