//! The commands that only older entries and stored data need. They keep their rules for ever,
//! because each node replays its log.
//!
//! They call today's rules, and no rule calls them: only the dispatch of an entry does.
//!
//! - `reserve`, `basket`: holds under ids of their own; `repeat`: the outcome of such an id
//! - `carts`: carts without references; `confirm`: sells any of these; `admission`: their checks
//! - `by_id`: moves and resolves; `sales`, `tiers`: what came before drops

mod admission;
mod basket;
mod by_id;
mod carts;
mod confirm;
mod repeat;
mod reserve;
mod sales;
mod tiers;

use crate::borrower::borrower;
use crate::rules::admission::Market;
use crate::rules::holds::Holds;
use crate::rules::journal::Journal;
use crate::rules::offering::Offering;
use crate::rules::orders::Checkout;
use crate::rules::planning::Planning;
use crate::rules::purchases::Purchases;
use crate::rules::rooms::{Reception, RoomCheck};
use crate::views::book::OrderBook;
use crate::views::limit_check::LimitCheck;
use crate::views::shelf::Shelf;

borrower! {
    /// Executes the commands of older entries.
    OlderCommands<'e> as older
        changes [log, stock, orders, deadlines, sales, drops, limits, lists, rooms] reads [groups]
        calls [Shelf, LimitCheck, OrderBook, Journal, Offering, Holds, RoomCheck, Reception, Market,
            Checkout, Purchases, Planning]
}
