//! What each command does. A module calls only those that follow it in this list.
//!
//! - `older`: what only older entries and stored data need. A reader can skip it.
//! - `planning`: creates and changes drops and bans; `warehouse`: products and their stock
//! - `purchases`: holds and payments of carts
//! - `orders`: the requests that name an order, and the steps by which each order takes units
//! - [`admission`]: whether a user may have units
//! - `rooms`: waiting rooms; [`groups`]: consumer groups. Each has its part of the state.
//! - `holds`: changes the records and counters of a hold, after all checks have passed
//! - `offering`: the sums of sales, and the results of rounds
//! - `journal`: emits events; `entry_state`: what all commands of an entry share

pub mod admission;
pub(crate) mod entry_state;
pub mod groups;
pub(crate) mod holds;
pub(crate) mod journal;
pub(crate) mod offering;
pub(crate) mod older;
pub(crate) mod orders;
pub(crate) mod planning;
pub(crate) mod purchases;
pub(crate) mod rooms;
pub(crate) mod warehouse;
