//! The calls about products, whichever drop sells them.
//!
//! - `listing`: the list of all products, and the page of one
//! - `recount`: the deliveries that a count or a typed delivery may include
//! - `sheet`: the counts or the delivery of an uploaded file
//! - `shelves`: what the editor of a drop must know about existing products
//! - `stock`: an operator's changes of the stock and of the terms
//! - `titles`: the titles for the SKUs on a page

pub(crate) mod listing;
pub(crate) mod recount;
pub(crate) mod sheet;
pub(crate) mod shelves;
pub(crate) mod stock;
pub(crate) mod titles;
