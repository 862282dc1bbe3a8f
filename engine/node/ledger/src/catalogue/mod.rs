//! What is for sale. The commands in `management` change its terms.
//!
//! - `product`: terms and counters; `product_table`: all products
//! - `product_state`: what is published about it
//! - `product_holds`: its queues of holds
//! - `product_returns`: its return terms and purchase records
//! - `sold_history`: when it has sold its units
//! - `tiers`: its early opening, own limits and set-aside units
//! - `offer`: the terms that a drop gives it; `selling`: which terms a new order meets
//! - `sales`: sets of products with a schedule, ticket keys and rate limits
//! - `deal_marks`: what a page shows about the deals of a drop
//! - `sale_index`: finds certain products of a sale

pub(crate) mod deal_marks;
pub(crate) mod offer;
pub(crate) mod product;
pub(crate) mod product_holds;
pub(crate) mod product_returns;
pub(crate) mod product_state;
pub(crate) mod product_table;
pub(crate) mod sale_index;
pub(crate) mod sales;
pub(crate) mod selling;
mod sold_history;
pub(crate) mod tiers;
