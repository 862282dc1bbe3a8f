//! Checkouts in a drop with a quota and a limit, while servers fail. The customers hold, change,
//! pay, empty or abandon a cart. Staff extend or cancel some holds, and some units come back.
//!
//! The products are not those of the other callers, so their units add up on their own.
//!
//! - `offers`: the drop and its products
//! - `order`: the steps of an order, and the states to which they lead
//! - `customer`: chooses the steps; `request`: sends one
//! - `log`: the steps that were sent, with their results
//! - `audit`: compares a log with the state of a server
//! - `history`: describes the checkouts to the audit of a sale

pub mod audit;
pub mod customer;
pub mod history;
pub mod log;
pub mod offers;
pub mod order;
pub mod request;
