//! Checks the promise of docs/reference/compatibility.md: the data that a release stored opens
//! whole, and a cluster of the last release upgrades while it sells.
//!
//! The recorded data of a release never changes. If a test here fails, change the code.

#![allow(
    clippy::unwrap_used,
    unreachable_pub,
    reason = "a failing helper fails the test, and nothing outside uses the helpers"
)]

mod aborted_node;
mod added_settings;
mod backups;
mod destinations;
mod first_data;
mod first_data_files;
mod first_destinations;
mod fourth_data;
mod padded_ids;
mod recorded;
mod recorded_nodes;
mod replay;
mod second_data;
mod third_data;
mod thorough;
