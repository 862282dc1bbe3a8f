//! The commands for products and reservations.
//!
//! - `product`: `sluice product`, with `list` and `tier` for these subcommands
//! - `change`: `sluice product restock`, `write-off` and `set-stock`
//! - `count`: `sluice product count`
//! - `checkout`: `sluice basket`, `change`, `return` and `product draw`
//! - `cart`: `sluice cart`; `payment`: `sluice payment`
//! - `unknown_payments`: `sluice payment unknown` and `decide`; `payment_list`: a provider's list
//! - `replacement`: `sluice move`, `exchange`, `transfer` and `staff-order`
//! - `return_terms`: `sluice product returns`
//! - `import`, `export`: `sluice product import` and `export`
//! - `lookup`: `sluice orders`; `explain`: `sluice explain`; `find`: `sluice find`
//! - `single_use`: the warning that a ticket is used up
//! - `reservation`: `sluice reserve`, `extend`, `confirm`, `cancel`, `resolve` and `show`
//! - `open_products`: `sluice product open` and `close`, and the warning about open products
//! - `product_output`: what several of them print about a product; `bindings`: what limits it

mod bindings;
pub(super) mod cart;
mod change;
pub(super) mod checkout;
mod count;
pub(super) mod explain;
mod export;
pub(super) mod find;
mod import;
pub(super) mod list;
pub(super) mod lookup;
pub(super) mod open_products;
pub(super) mod payment;
pub(super) mod payment_list;
pub(super) mod product;
mod product_output;
pub(super) mod replacement;
pub(super) mod reservation;
mod return_terms;
mod single_use;
mod tier;
mod unknown_payments;
