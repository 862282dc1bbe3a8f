//! The commands for products and orders.
//!
//! - `product`: `sluice product`, with `list` for this subcommand, and `parts` for `draw`
//! - `change`: `sluice product restock`, `write-off` and `set-stock`
//! - `count`: `sluice product count`
//! - `returns`: `sluice return`; `items`: reads and prints lists of items
//! - `cart`: `sluice cart`; `payment`: `sluice payment`
//! - `unknown_payments`: `sluice payment unknown` and `decide`
//! - `payment_list`: a provider's list; `payment_plan`: what it would do
//! - `replacement`: `sluice exchange`, `transfer` and `staff-order`
//! - `return_terms`: `sluice product returns`
//! - `import`, `export`: `sluice product import` and `export`
//! - `lookup`: `sluice orders`; `explain`: `sluice explain`; `find`: `sluice find`
//! - `order`: `sluice show`, `extend` and `cancel`
//! - `open_products`: `sluice product open` and `close`, and the warning about open products
//! - `product_output`: what several of them print about a product; `bindings`: what limits it

mod bindings;
pub(super) mod cart;
mod change;
mod count;
pub(super) mod explain;
mod export;
pub(super) mod find;
mod import;
pub(super) mod items;
pub(super) mod list;
pub(super) mod lookup;
pub(super) mod open_products;
pub(super) mod order;
mod parts;
pub(super) mod payment;
pub(super) mod payment_list;
pub(super) mod payment_plan;
pub(super) mod product;
mod product_output;
pub(super) mod replacement;
mod return_terms;
pub(super) mod returns;
mod unknown_payments;
