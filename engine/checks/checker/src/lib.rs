//! Checks whether Sluice worked correctly in a run. There is one checker for each invariant. The
//! checkers use the requests and replies of the clients and the data that the nodes wrote, and
//! compare them with a simple model of the service.
//!
//! - [`checkers`]: one file for each invariant. The checkers check a run while it is in progress.
//! - [`recorded_run`]: checks a recorded run of real processes after its end, with those checkers
//!   that need no internal data
//!
//! Deliberately not here: the runs themselves. The simulator and the engine's tests with real
//! clusters produce them.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

pub mod checkers;
pub mod recorded_run;
