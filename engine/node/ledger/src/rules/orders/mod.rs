//! Orders, which have one or more portions. `docs/reference/checkout.md` has their rules.
//!
//! A *portion* is what an order has of one product. The protocol calls it a line. Each portion is
//! an ordinary record, whose fifth text links it to its order. The ids of the other portions follow
//! from this link, so an order needs no table. Portion 1 of the current version is its *head*.
//! After a change, the record with the id of the order is its *anchor*: it is cancelled, is in no
//! list, and points to the head.
//!
//! - `new_hold`: admits and stores an order; `payment_checks`: its keys, when it is paid
//! - `changes`: renews and extends a hold
//! - `returns`: takes sold units back; `sold_order`: checks them against their order
//! - `replacements`: exchanges, transfers and orders by staff

mod changes;
mod new_hold;
mod payment_checks;
mod replacements;
mod returns;
mod sold_order;

use crate::borrower::borrower;
use crate::rules::admission::Market;
use crate::rules::holds::Holds;
use crate::rules::journal::Journal;
use crate::rules::offering::Offering;
use crate::rules::rooms::{Reception, RoomCheck};
use crate::views::book::OrderBook;
use crate::views::limit_check::LimitCheck;
use crate::views::shelf::Shelf;

pub(crate) use self::new_hold::OrderRefusal;
pub(crate) use self::returns::RunRefusal;

borrower! {
    /// Decides the requests for orders. It cannot call `Planning`, which removes drops.
    Checkout<'e> as checkout changes [log, stock, orders, deadlines, sales, drops, limits, rooms]
        reads [lists, groups]
        calls [Shelf, LimitCheck, OrderBook, Journal, Offering, Holds, RoomCheck, Reception, Market]
}
