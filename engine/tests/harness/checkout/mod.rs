//! Checkouts as a shop has them: baskets of named products, with order numbers, user names and
//! notes. Customers extend, change, pay, cancel and return them while servers fail.
//!
//! The products are not those of the other callers, so each audit can add up its own units.
//!
//! - `order`: the steps of an order, and the states to which they lead
//! - `customer`: chooses the steps, and sends them
//! - `log`: the steps that were sent, with their results
//! - `audit`: compares a log with the state of a server

pub mod audit;
pub mod customer;
pub mod log;
pub mod order;
