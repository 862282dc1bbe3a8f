//! Purchases: a *hold* keeps the units of a cart, and a *settle* decides whether a payment buys
//! them. `views/purchase.rs` says what a purchase is.
//!
//! - `hold_request`: what a hold asks for; `hold_plan`: what it must change; `hold`: decides it
//! - `foresight`: says what a hold would do
//! - `settle`: sold, refund or unknown; `late`: a payment whose hold has ended or changed
//! - `notice`: keeps the goods while a payment is under way; `returns`: takes sold units back
//! - `tickets`: what a hold needs of tickets and turns
//! - `tags`, `stamps`: tell a late copy from a new call
//! - `waiting`: a cart that waits, and its offer; `lists`: which cart is next
//! - `offer_time`: keeps the offers that nobody can answer; `recalled_offers`: ends those that a
//!   count has left without units
//! - `listed`: a payment from a provider's list, after a restore; `lost_hold`: takes its goods
//!   again; `lost_offers`: the offers whose events a restore has lost
//! - `older_list`: such a payment in an entry of format 6

mod foresight;
mod hold;
mod hold_plan;
mod hold_request;
mod late;
mod listed;
mod lists;
mod lost_hold;
mod lost_offers;
mod notice;
mod offer_time;
mod older_list;
mod recalled_offers;
mod returns;
mod settle;
mod stamps;
mod tags;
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
use crate::views::shelf::Shelf;

pub(crate) use self::foresight::{ForeseenHold, foresee_hold};
pub(crate) use self::hold::demanding_cart;
pub(crate) use self::hold_plan::{HoldPlan, HoldStep, plan_items};
pub(crate) use self::hold_request::HoldRequest;
pub(crate) use self::listed::ListedPayment;
pub(crate) use self::older_list::ListedStep;
pub(crate) use self::settle::{NoSale, SettleRequest};
pub(crate) use self::stamps::compare_stamp;
pub(crate) use self::tags::check_tag;
pub(crate) use self::tickets::lent_ticket;

borrower! {
    /// Decides the requests for carts and their payments.
    Purchases<'e> as purchases
        changes [log, stock, orders, deadlines, sales, drops, limits, lists, rooms] reads [groups]
        calls [Shelf, LimitCheck, OrderBook, Journal, Holds, RoomCheck, Reception, Market, Checkout]
}
