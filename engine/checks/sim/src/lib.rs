//! The simulator of Sluice. It runs whole clusters of the real core and the real stores on one
//! thread, with virtual time, a faulty network and faulty disks. The checkers (`sluice-checker`)
//! check every answer. The seed determines the complete run.
//!
//! - [`random`]: the only source of randomness
//! - [`clock`], [`net`], [`disk`]: the environment of a node
//! - [`plan`], [`nemesis`]: the parameters of a run, and its faults
//! - `workload`: the clients
//! - [`world`]: executes a run, event by event
//! - [`coverage`], [`trace`]: records what occurred in a run
//! - [`campaign`], [`shrink`]: executes many runs, and reduces a failing one
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

pub mod campaign;
pub mod clock;
pub mod coverage;
pub mod disk;
pub mod nemesis;
pub mod net;
pub mod panics;
pub mod plan;
pub mod random;
pub mod shrink;
pub mod trace;
mod workload;
pub mod world;
