//! Compares the table of orders with a stock statement of the server, and reports each order that
//! is missing, extra or different.
//!
//! Both sides are compared as of the same sequences. The stock statement describes the state after
//! one event, which is the same for all partitions. The table is read as of one moment, at which
//! each partition has its own cursor. So the comparison first brings the stock statement up to
//! date: in each partition, it applies the later events up to the partition's cursor. The sale and
//! the sink can continue during a comparison.
//!
//! The table may be on a standby. The comparison then waits until the standby has all events of the
//! stock statement, so that lag does not look like missing orders.
//!
//! All held and sold reservations are compared. A cancelled or expired reservation is compared if
//! the server still remembers it, or if it ended after the stock statement. The others are only
//! counted ([`ReconcileReport::forgotten`]).
//!
//! Not every sink receives extensions. So a held row may have any deadline from the first one of
//! its hold to the present one. Each row with an earlier deadline costs one request.
//!
//! The server folds old sold reservations into sums. Their rows are compared by number, units and
//! hash for each product ([`ReconcileReport::folded`]).
//!
//! Memory: 64 bytes for each reservation, up to twice as much while the stock statement arrives,
//! and up to 400 bytes for each reservation that changed after the stock statement. The rows of the
//! table are streamed.
//!
//! - [`Reconciliation`]: what to compare, and the comparison itself
//! - [`Finding`], [`ReconcileReport`]: the results
//! - `compare`: compares both sides row by row
//! - [`DetailedStatement`], [`ReturnsReport`]: also compare baskets and returns
//! - `names`: compares the names in a row, and finds the texts and the counts for a report
//! - [`TableRepair`]: writes missing and different rows, on request
//! - `saved_orders`: reads the tables for a restored cluster, and gives them to it
//! - [`ReconcileError`]: why the comparison failed
//!
//! Deliberately not here: the request for a stock statement, and the deletion of rows.

mod checkout;
mod compare;
mod error;
mod finding;
mod names;
mod reconciliation;
mod repair;
mod saved_orders;
mod server_side;

pub use checkout::{ReturnFinding, ReturnsReport};
pub use error::ReconcileError;
pub use finding::{Difference, Finding, FoldedComparison, ProductComparison, ReconcileReport};
pub use reconciliation::{DATABASE_TIMEOUT_DEFAULT, Reconciliation};
pub use repair::{RepairCounts, TableRepair};
#[doc(hidden)]
pub use saved_orders::PostgresOrders;
pub use server_side::{DetailedStatement, StockStatement};

#[doc(hidden)]
pub use crate::first_release::in_reconcile::*;
