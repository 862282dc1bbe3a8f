//! Tests of the files that a node writes: the log, the snapshots, the events, and the data
//! directory around them. Acknowledged data is found again after each crash, and damaged data is
//! never used.
//!
//! These tests use nothing of the server. They also start no process. Between fork and exec, a
//! child process holds the file locks of all running tests, so one of them could fail to reopen its
//! directory. Tests that need a process are in `storage_processes`.

#![allow(
    clippy::unwrap_used,
    unreachable_pub,
    reason = "a failing helper fails the test, and nothing outside uses the helpers"
)]

mod log_support;

mod damaged_log;
mod data_dir;
mod event_files;
mod event_model;
mod log_model;
mod log_store;
mod received_snapshots;
mod segment_files;
mod snapshots;
