//! The statements with which `sluice reconcile` and `sluice catch-up` read and repair the tables.
//! [`sluice_sink::reconcile`] describes the comparison.
//!
//! - `error`: why a statement failed
//! - `statements`: the SQL
//! - `live_sink`: finds a sink that uses the tables

mod error;
mod live_sink;
mod statements;

use std::time::Duration;

pub use error::ReconcileError;
pub use statements::PostgresOrders;

pub use crate::snapshot::DatabaseReadError;

/// How long a comparison and a repair wait for each answer of the database.
pub const DATABASE_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);
