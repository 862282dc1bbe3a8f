//! Purchases: a *hold* keeps the units of a cart, and a *settle* decides whether a payment buys
//! them. `views/purchase.rs` says what a purchase is.
//!
//! - `hold_request`: what a hold asks for; `hold`: decides it; `foresight`: says what it would do
//! - `settle`: sold, refund or unknown; `late`: a payment whose hold has ended or changed
//! - `notice`: keeps the goods while a payment is under way; `returns`: takes sold units back
//! - `tickets`: what a hold needs of tickets and turns
//! - `waiting`: a cart that waits, and its offer; `lists`: whose turn it is
//! - `older_carts`: the clocks and revisions of older carts, and of a purchase with a revision

mod foresight;
mod hold;
mod hold_request;
mod late;
mod lists;
mod notice;
mod older_carts;
mod returns;
mod settle;
mod tickets;
mod waiting;

use crate::borrower::borrower;
use crate::rules::admission::Market;
use crate::rules::holds::Holds;
use crate::rules::journal::Journal;
use crate::rules::orders::Checkout;
use crate::rules::rooms::{Reception, RoomCheck};
use crate::views::book::OrderBook;
use crate::views::limit_check::LimitCheck;

pub(crate) use self::foresight::{ForeseenHold, foresee_hold};
pub(crate) use self::hold::HoldScratch;
pub(crate) use self::hold_request::HoldRequest;
pub(crate) use self::settle::SettleRequest;

borrower! {
    /// Decides the requests for carts and their payments.
    Purchases<'e> as purchases
        changes [log, stock, orders, deadlines, sales, drops, limits, lists, rooms] reads [groups]
        calls [LimitCheck, OrderBook, Journal, Holds, RoomCheck, Reception, Market, Checkout]
}
