//! The sink that writes the events of Sluice to a database, so that each takes effect exactly once.
//!
//! Programs use `sluice-postgres` or `sluice-mysql`. These crates add the connection and the SQL,
//! and export the types of this one. Items that this documentation does not show are internal.
//!
//! # Layers
//! A module uses only those before it. From the lowest to the highest:
//!
//! - `cursors`: how far each partition has got
//! - `shard`: which of several databases gets an event
//! - `orders`: how events become rows
//! - `error`, `failure`: which failures skip an event, are retried, or end the sink
//! - `notice`, `settings`: what the sink reports, and what a program chooses
//! - `database`: the statements that each kind of database provides
//! - `transaction`: one transaction, and the rule that makes events take effect exactly once
//! - `batch_limit`: how many events a transaction may have
//! - `received`, `open_deliveries`: deliveries before and while the sink processes them
//! - `consistency`: checks that the database has stored everything that the group has acknowledged
//! - [`reconcile`]: compares the tables with the servers
//! - `runner`: the main loop, which collects, retries and acknowledges events

mod batch_limit;
#[doc(hidden)]
pub mod consistency;
#[doc(hidden)]
pub mod cursors;
#[doc(hidden)]
pub mod database;
mod error;
#[doc(hidden)]
pub mod failure;
mod notice;
mod open_deliveries;
#[doc(hidden)]
pub mod orders;
mod received;
pub mod reconcile;
#[doc(hidden)]
pub mod runner;
#[doc(hidden)]
pub mod settings;
#[doc(hidden)]
pub mod shard;
mod transaction;

pub use error::{SinkError, UnstoredEvents};
pub use notice::{SinkCounts, SinkNotice};
pub use orders::{Order, OrderState};
pub use shard::Shard;
