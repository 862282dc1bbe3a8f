//! The errors with which a comparison of a stock statement with the table of orders, or a repair of
//! the table, can end.

use std::time::Duration;

use sluice_client::ClusterId;
use sluice_client::statement::StatementIntegrityError;
use sluice_sink::reconcile::ComparisonError;
use thiserror::Error;

use crate::postgres_error::error_text;
use crate::schema::SchemaError;
use crate::snapshot::DatabaseReadError;

/// An error of [`Reconciliation`](super::Reconciliation) or [`TableRepair`](super::TableRepair).
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ReconcileError {
    /// The sink has not yet processed all events up to the sequence of the stock statement.
    #[error("{}", ComparisonError::SinkBehind {
        sequence: *sequence, sink_sequence: *sink_sequence, timeout: *timeout
    })]
    SinkBehind {
        /// The sequence of the stock statement.
        sequence: u64,
        /// The sequence up to which the sink has processed all events.
        sink_sequence: u64,
        /// How long the caller has waited for the sink.
        timeout: Duration,
    },
    /// The servers have no group with this name.
    #[error("{}", ComparisonError::UnknownGroup { group: group.clone() })]
    UnknownGroup {
        /// The name of the group.
        group: String,
    },
    /// The stock statement, the servers and the table belong to different clusters.
    #[error("{}", ComparisonError::DifferentClusters {
        table: *table, statement: *statement, client: *client
    })]
    DifferentClusters {
        /// The cluster whose events are stored in the table.
        table: ClusterId,
        /// The cluster whose stock statement was read.
        statement: ClusterId,
        /// The cluster that the client is connected to.
        client: ClusterId,
    },
    /// Retention has deleted events that are needed to bring the stock statement to the state of
    /// the table.
    #[error("{}", ComparisonError::Gap { from: *from, to: *to })]
    Gap {
        /// The first deleted event.
        from: u64,
        /// The last deleted event.
        to: u64,
    },
    /// The sink has changed the table after the comparison.
    #[error("{}", ComparisonError::TableChanged)]
    TableChanged,
    /// The stock statement contradicts itself.
    #[error(transparent)]
    Statement(#[from] StatementIntegrityError),
    /// The request to the servers failed.
    #[error(transparent)]
    Server(#[from] sluice_client::Error),
    /// The table cannot be read.
    #[error(transparent)]
    Database(#[from] DatabaseReadError),
    /// PostgreSQL returned an error, or the connection was lost.
    #[error("cannot repair the table: {}", error_text(.0))]
    Postgres(#[from] tokio_postgres::Error),
    /// A cause that has no variant here, such as a database that is silent or lags.
    #[error(transparent)]
    Other(ComparisonError),
}

impl From<ComparisonError> for ReconcileError {
    fn from(error: ComparisonError) -> Self {
        use ComparisonError::*;
        match error {
            SinkBehind { sequence, sink_sequence, timeout } => {
                Self::SinkBehind { sequence, sink_sequence, timeout }
            }
            UnknownGroup { group } => Self::UnknownGroup { group },
            DifferentClusters { table, statement, client } => {
                Self::DifferentClusters { table, statement, client }
            }
            Gap { from, to } => Self::Gap { from, to },
            TableChanged => Self::TableChanged,
            Statement(error) => Self::Statement(error),
            Server(error) => Self::Server(error),
            NoData { group } => DatabaseReadError::UnknownGroup { group }.into(),
            Database(error) => {
                error.downcast().map_or_else(|it| Self::Other(Database(it)), |it| *it)
            }
            error => Self::Other(error),
        }
    }
}

impl From<SchemaError> for ReconcileError {
    fn from(error: SchemaError) -> Self {
        match error {
            SchemaError::CannotExtend { source, .. } => Self::Postgres(source),
            error => Self::Database(error.into()),
        }
    }
}
