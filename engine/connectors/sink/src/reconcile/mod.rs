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
//! hash for each product ([`ReconcileReport::folded`]), and one by one while they have purchase
//! records.
//!
//! Several databases are compared one after the other, each as of its own cursors. Only together
//! do they have the rows for the sums, so there is one report.
//!
//! Memory: 64 bytes for each reservation, up to twice as much while the stock statement arrives,
//! and up to 400 bytes for each reservation that changed after the stock statement. Each item of a
//! purchase record needs 80 bytes and its texts. The rows of the table are streamed.
//!
//! - `database`: the statements that each kind of database provides
//! - `session`: limits their time, and checks whose tables these are
//! - `reconciliation`: the steps of a comparison
//! - `server_side`: brings the stock statement up to date
//! - `compare`, `names`, `checkout`: compare orders, their names, and baskets and returns
//! - `folded`: names the folded orders that a table lacks
//! - `accepted`: the differences of sums that an operator has accepted
//! - `rounds`: the round of a drop in each row; `payments`: its payment, and the refunds
//! - `buyers`: compares keys, reasons and forgettings; `sales`: what a statement says about them
//! - `finding`, `error`: the results
//! - `forgotten`: rebuilds rows from events and purchase records
//! - `repair`, `repaired_row`: write missing and different rows, on request
//! - `live_sinks`, `older_tables`: what precedes and follows a catch-up
//! - `take_back`: undoes a catch-up that was a mistake
//! - `record`: what is known of a lost cluster; `saved_orders` reads it from the tables
//! - `catch_up`: brings a restored cluster up to date from a record
//! - `catch_up_report`, `catalogue_doubt`, `catch_up_error`: its results
//! - `lost_products`, `lost_catalogue`: find the products of a record, and prepare its changes
//! - `lost_drops`: the same for its changes of drops
//!
//! Deliberately not here: the request for a stock statement.

#[doc(hidden)]
pub mod accepted;
mod buyers;
mod catalogue_doubt;
#[doc(hidden)]
pub mod catch_up;
mod catch_up_error;
#[doc(hidden)]
pub mod catch_up_report;
mod checkout;
mod compare;
#[doc(hidden)]
pub mod database;
mod error;
mod finding;
mod folded;
#[doc(hidden)]
pub mod forgotten;
#[doc(hidden)]
pub mod live_sinks;
mod lost_catalogue;
mod lost_drops;
mod lost_products;
mod names;
#[doc(hidden)]
pub mod older_tables;
#[doc(hidden)]
pub mod payments;
#[doc(hidden)]
pub mod reconciliation;
#[doc(hidden)]
pub mod record;
#[doc(hidden)]
pub mod repair;
mod repaired_row;
mod rounds;
mod sales;
mod saved_orders;
mod server_side;
#[doc(hidden)]
pub mod session;
#[doc(hidden)]
pub mod take_back;

pub use checkout::{ReturnFinding, ReturnsReport};
pub use error::ComparisonError;
pub use finding::{
    Difference, Finding, FoldedComparison, MissingEvents, ProductComparison, ReconcileReport,
    RepairCounts, SkippedEvent,
};
#[doc(hidden)]
pub use server_side::StatementTexts;
pub use server_side::{DetailedStatement, StockStatement};
