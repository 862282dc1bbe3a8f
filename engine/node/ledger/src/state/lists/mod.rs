//! Lists: the carts that wait for the units of a round. `docs/reference/waiting-carts.md` has the
//! rules.
//!
//! A waiting cart is no record, and has no units. So a long list cannot fill the ledger, and no
//! rule about orders knows it. Its offer is an ordinary hold of its cart.
//!
//! - `queues`: the order of the carts in one list; `list`: its raffle and its public state
//! - `table`: all lists and their carts; `sections`: as an image has them
//! - `calendar`: begins, closes and ends the lists of a drop
//! - `forgettings`: whose events a nak must not store again

mod calendar;
mod forgettings;
mod list;
mod queues;
mod sections;
mod table;

pub use self::forgettings::owner_of_version;
pub(crate) use self::list::{CartList, ListState};
pub(crate) use self::queues::{QueueKey, UNRANKED, WaitingCart, place_in_room};
pub(crate) use self::sections::FrozenLists;
pub use self::table::NotedForgetting;
pub(crate) use self::table::{ListHashes, ListKeys, WaitLists};
