//! Checkouts in a drop with a quota and a limit, while servers fail. Most customers hold, change,
//! pay, empty or abandon a cart. The others buy the same products with the older requests.
//!
//! The products are not those of the other callers, so each audit can add up its own units.
//!
//! - `offers`: the drop and its products
//! - `order`: the steps of an order, and the states to which they lead
//! - `customer`: chooses the steps; `request`: sends one
//! - `log`: the steps that were sent, with their results
//! - `audit`: compares a log with the state of a server
//! - `history`: checks the quota, the limit and the refusals at each moment

pub mod audit;
pub mod customer;
pub mod history;
pub mod log;
pub mod offers;
pub mod order;
pub mod request;
