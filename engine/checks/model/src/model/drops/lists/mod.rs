//! Carts that wait (`docs/reference/waiting-carts.md`). A list is a plain vector of carts, which
//! the model searches anew for each question.
//!
//! - `state`: lists and their carts; `calendar`: creates, draws and ends them
//! - `entries`: the answer to a cart that wants to wait; `steps`: stores and removes carts
//! - `turns`: which cart fits, and its offer; `offer_time`: how long this lasts
//! - `visitors`: the order of carts and the users of a room
//! - `reads`: compares what a ledger says about its lists with the model
//!
//! Deliberately not here: the obstacles that staff read, and the estimate of a large crowd.

mod calendar;
mod entries;
mod offer_time;
mod reads;
mod recalled_offers;
mod state;
mod steps;
mod turns;
mod visitors;

pub(super) use self::state::ModelList;
pub(in crate::model) use self::visitors::CARTS;
