//! Carts: one command makes the hold of a cart equal to its items. `docs/reference/checkout.md` has
//! the rules.
//!
//! The holds of a cart are ordinary orders with the ids `NAME#1`, `NAME#2` and so on. So order
//! systems, sinks and restores need no rule for carts, and a hold that a client has made under such
//! an id is part of the cart. One further row has the revision, and the number of the last order.
//!
//! - `search`: finds the last order of a cart; `by_key`: without its name
//! - `plan`: what a request must do with it; `without_log`: the answers that need no log entry
//! - `commands`: does it; `waiting`: the same for a cart that waits, and the hold at its turn
//! - `single_use`: lets a single-use ticket serve only one order
//! - `rows`: stores the row of a cart, and frees it with its order

mod by_key;
mod commands;
mod plan;
mod rows;
mod search;
mod single_use;
mod waiting;
mod without_log;

pub(crate) use by_key::NamedCart;
pub(crate) use search::CartOrderId;
pub use without_log::CartCheck;
