//! Runs the measurements of `sluice-bench` that start real servers, with small settings. They must
//! end, report all their figures, and find no wrong answer.
//!
//! The tests need the server's binary in the same folder as `sluice-bench`. `cargo test
//! --workspace` builds both. Deliberately not here: speed.

#![allow(clippy::unwrap_used, reason = "test helpers may panic, like the tests themselves")]

mod report;

mod checkouts;
mod compare;
mod connectors;
mod console;
mod door;
mod failover;
mod load;
mod stream;
mod sweep;
