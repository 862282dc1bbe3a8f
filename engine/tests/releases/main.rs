//! Holds each build to the two promises of docs/reference/compatibility.md: programs written
//! against a release keep working, and the data that a release stored opens whole.
//!
//! The recorded data and lists of a release never change. If a test here fails, change the code.

#![allow(
    clippy::unwrap_used,
    unreachable_pub,
    reason = "a failing helper fails the test, and nothing outside uses the helpers"
)]

mod aborted_node;
mod added_settings;
mod backups;
mod destinations;
mod examples;
mod first_data;
mod first_data_files;
mod first_destinations;
mod fourth_data;
mod old_names;
mod padded_ids;
mod recorded;
mod recorded_nodes;
mod replay;
mod rust_api;
mod second_data;
mod surface;
mod third_data;
mod thorough;
mod wire;
