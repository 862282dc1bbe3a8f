//! How events become the rows of a table of orders.
//!
//! - `row`: the row type and its columns
//! - `fold`: merges the events of a batch into one row for each reservation
//! - `changes`: the rows for changes of the catalogue and the stock
//! - `merge`: merges such a row into the stored one

#[doc(hidden)]
pub mod changes;
pub mod customers;
pub mod fold;
mod merge;
mod row;

pub use merge::{CAUSE_REUSED_ID, REUSED_ID, RowMerge};
pub use row::{COLUMNS, Order, OrderState, TEXT_COLUMNS, link_of, order_name, storable};
