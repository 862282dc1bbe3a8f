//! Lists: the carts that wait for the units of a round. `docs/reference/waiting-carts.md` has the
//! rules.
//!
//! A waiting cart is no record, and has no units. So a long list cannot fill the ledger, and no
//! rule about orders knows it. Its offer is an ordinary hold of its cart.
//!
//! - `queues`: the order of the carts in one list; `list`: its raffle and its public state
//! - `table`: all lists and their carts; `sections`: as an image has them
//! - `calendar`: begins, closes and ends the lists of a drop
//! - `obstacles`: why a list makes no offer, and when other buyers must wait for it
//! - `entry`: whether a cart may enter; `steps`: adds and removes it, with its events
//! - `serving`: the work after each entry: draws, offers, and the last events
//! - `reads`: the answers to queries; `forgettings`: whose events a nak must not store again
//!
//! Deliberately not here: the requests and the hold of a cart (`carts`), and limits (`admission`).

mod calendar;
mod entry;
mod forgettings;
mod list;
mod obstacles;
mod queues;
mod reads;
mod sections;
mod serving;
mod steps;
mod table;

pub(crate) use queues::{UNRANKED, WaitingCart};
pub(crate) use sections::FrozenLists;
pub(crate) use table::{ListHashes, ListKeys, WaitLists};
