//! Carts that wait (`docs/reference/waiting-carts.md`). A list is a plain vector of carts, which
//! the model searches anew for each question.
//!
//! - `state`: lists and their carts; `calendar`: creates, draws and ends them
//! - `entries`: the answer to a cart that wants to wait; `steps`: stores and removes carts
//! - `turns`: which cart fits, and its offer
//! - `reads`: compares what a ledger says about its lists with the model
//!
//! Deliberately not here: the obstacles that staff read, and the estimate of a large crowd.

mod calendar;
mod entries;
mod reads;
mod state;
mod steps;
mod turns;

pub(super) use self::state::ModelList;
