//! Questions about several parts of the state. Nothing here changes it.
//!
//! - `replies`: the rows for a query or a lookup
//! - `purchase`: what a purchase is; `book`: what has become of an id or an order
//! - `limit_check`: what a buyer may still have; `shelf`: what is on offer
//! - [`demand`]: what a request wants of each product

pub(crate) mod book;
pub mod demand;
pub(crate) mod limit_check;
pub(crate) mod purchase;
pub(crate) mod replies;
pub(crate) mod shelf;
