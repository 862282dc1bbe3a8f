//! The commands of the staff about who may buy, and when.
//!
//! - `sales`: the keys, limits and events of sales; `rooms`: their waiting rooms
//! - `drops`: sales with quotas and rounds; `bans`: bans users, and cancels their holds

mod bans;
mod drops;
mod rooms;
mod sales;

use crate::borrower::borrower;
use crate::rules::holds::Holds;
use crate::rules::journal::Journal;
use crate::rules::offering::Offering;
use crate::rules::rooms::{Reception, RoomCheck};
use crate::rules::warehouse::Warehouse;
use crate::views::book::OrderBook;
use crate::views::limit_check::LimitCheck;
use crate::views::shelf::Shelf;

pub(crate) use self::drops::change_checks::fault_of;
pub(crate) use self::drops::lost_rounds::LostRounds;

borrower! {
    /// Creates, changes and removes drops and their rooms.
    Planning<'e> as planning changes [log, stock, orders, deadlines, sales, drops, limits, lists, rooms]
        reads [groups]
        calls [Shelf, LimitCheck, OrderBook, Journal, Offering, Holds, RoomCheck, Reception, Warehouse]
}
