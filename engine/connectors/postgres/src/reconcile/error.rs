//! Why a statement of a comparison, a repair or a catch-up has failed.

use thiserror::Error;

use crate::postgres_error::error_text;
use crate::schema::SchemaError;
use crate::snapshot::DatabaseReadError;

/// The error of a statement of [`PostgresOrders`](super::PostgresOrders).
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ReconcileError {
    /// The table cannot be read.
    #[error(transparent)]
    Database(#[from] DatabaseReadError),
    /// PostgreSQL returned an error, or the connection was lost.
    #[error("cannot repair the table: {}", error_text(.0))]
    Postgres(#[from] tokio_postgres::Error),
}

impl From<SchemaError> for ReconcileError {
    fn from(error: SchemaError) -> Self {
        match error {
            SchemaError::CannotExtend { source, .. } => Self::Postgres(source),
            error => Self::Database(error.into()),
        }
    }
}
