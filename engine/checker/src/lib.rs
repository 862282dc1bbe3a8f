//! Checks whether Sluice worked correctly in a run. There is one checker for each invariant. The
//! checkers use the requests and replies of the clients and the data that the nodes wrote, and
//! compare them with a simple model of the service.
//!
//! - [`history`]: the requests and replies of clients
//! - [`group_operation`]: the requests about consumer groups
//! - [`access_operation`]: the requests about sales, tiers and bans
//! - [`line_request`]: the requests about lines
//! - [`log_command`]: the commands in the log, in a form that can be compared with requests
//! - [`model`]: a simple model of the whole service
//! - [`checkers`]: one file for each invariant. The checkers check a run while it is in progress.
//! - [`recorded_run`]: checks a recorded run of real processes after its end, with those checkers
//!   that need no internal data
//! - [`audit`]: compares the answers of a sale with the final state that the server reports. It
//!   needs no data of the nodes, so anyone can run it
//!
//! Deliberately not here: the runs themselves. The simulator and the engine's tests with real
//! clusters produce them.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

pub mod access_operation;
pub mod audit;
pub mod checkers;
pub mod group_operation;
pub mod history;
pub mod line_request;
pub mod log_command;
pub mod model;
pub mod recorded_run;
