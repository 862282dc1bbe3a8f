//! Tests of the simulator itself: its disk and network have exactly the faults that are configured,
//! a seed always gives the same run, and runs of each kind succeed if the core has no bug.

#![allow(clippy::unwrap_used, reason = "test helpers may panic, like the tests themselves")]

mod disk;
mod event_files;
mod first_release;
mod network;
mod requests;
mod runs;
