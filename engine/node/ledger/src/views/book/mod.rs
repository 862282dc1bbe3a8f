//! What has become of an id or an order.
//!
//! - `ids`: whether an id is unused, and can get a record; `lifetimes`: when records end
//! - `stored_outcome`: the answer to a repeated request; `repeat`: for a basket or a folded order
//! - `reservations`: what a query shows of one record

mod ids;
mod lifetimes;
mod repeat;
mod reservations;
mod stored_outcome;

use crate::borrower::borrower;
use crate::views::limit_check::LimitCheck;

pub use self::stored_outcome::IdLookup;

borrower! {
    /// Says what has become of an id or an order.
    OrderBook as book reads [log, stock, orders, deadlines, sales, drops, limits]
        calls [LimitCheck]
}
