//! Compares the table of orders with a stock statement of the server, and reports each order that
//! is missing, extra or different. [`sluice_sink::reconcile`] describes how.
//!
//! - [`Reconciliation`]: what to compare, and the comparison itself
//! - [`Finding`], [`ReconcileReport`]: the results
//! - [`DetailedStatement`], [`ReturnsReport`]: also compare baskets and returns
//! - [`TableRepair`]: writes missing and different rows, on request
//! - [`ReconcileError`]: why the comparison failed
//! - `statements`: the SQL
//! - `live_sink`: finds a sink that uses the tables
//!
//! Orders in several databases need the command `sluice reconcile`.

mod error;
mod live_sink;
mod reconciliation;
mod statements;

pub use error::ReconcileError;
pub use reconciliation::{DATABASE_TIMEOUT_DEFAULT, Reconciliation, TableRepair};
pub use sluice_sink::reconcile::{
    ComparisonError, DetailedStatement, Difference, Finding, FoldedComparison, ProductComparison,
    ReconcileReport, RepairCounts, ReturnFinding, ReturnsReport, StockStatement,
};
#[doc(hidden)]
pub use statements::PostgresOrders;
