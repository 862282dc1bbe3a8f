//! How events become the rows of a table of orders.
//!
//! - `row`: the row type and its columns
//! - `fold`: merges the events of a batch into one row for each reservation
//! - `changes`: the rows for changes of the catalogue and the stock
//! - `merge`: merges such a row into the stored one
//! - `customers`: the column of buyer keys; `forgetting`: removes a person from all rows
//! - `rounds`: the columns for the round of a drop
//! - `payments`: the columns for references and payments, and the rows of refunds
//! - `earlier`: the rows of a purchase whose id was used again; `reuse`: makes them
//! - `stored`: the statements that forgetting and reuse need from a database

#[doc(hidden)]
pub mod changes;
pub mod customers;
pub mod earlier;
pub mod fold;
pub mod forgetting;
mod merge;
pub mod payments;
pub mod reuse;
pub mod rounds;
mod row;
pub mod stored;

pub use merge::{CAUSE_REUSED_ID, MergedColumns, REUSED_ID, RowMerge};
pub use row::{COLUMNS, Order, OrderState, TEXT_COLUMNS, link_of, order_name, storable};
