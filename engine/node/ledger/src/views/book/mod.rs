//! What has become of an id or an order.
//!
//! - `ids`: whether an id is unused, and can get a record; `lifetimes`: when records end
//! - `stored_outcome`: the answer to a repeated request; `goods`: whether it has the same items
//! - `reservations`: what a query shows of one record

mod goods;
mod ids;
mod lifetimes;
mod reservations;
mod stored_outcome;

use crate::borrower::borrower;
use crate::views::limit_check::LimitCheck;

pub(crate) use self::stored_outcome::is_same_name;

borrower! {
    /// Says what has become of an id or an order.
    OrderBook as book reads [log, stock, orders, deadlines, sales, drops, limits]
        calls [LimitCheck]
}
