//! Tests of the whole client against a simulated cluster in memory. The clock is paused and only
//! advances while all tasks wait. So a test can check times exactly, on any machine.
//!
//! - [`cluster`]: three simulated nodes, the network, and a shared ledger
//! - `leader_discovery`: the search for the leader
//! - `failing_over`: calls in flight while the leader fails
//! - `consuming`: consumer groups and their administration
//! - `later_kinds`: events whose kind version 1 lacks
//! - `reading`: reads from any server
//! - `deadlines`: deadlines and errors
//! - `storm`: random combinations of all faults

mod cluster;
mod consuming;
mod deadlines;
mod failing_over;
mod later_kinds;
mod leader_discovery;
mod reading;
mod storm;
