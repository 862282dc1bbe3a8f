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

mod damaged_log;
mod data_dir;
mod event_files;
mod event_model;
mod event_texts;
mod log_model;
mod log_store;
mod received_snapshots;
mod segment_files;
mod snapshots;

/// The deleted files below `dir` that this process still has open. They still use disk space.
fn deleted_open_files(dir: &std::path::Path) -> Vec<std::path::PathBuf> {
    let descriptors = std::fs::read_dir("/proc/self/fd").unwrap();
    // Other tests close their files at any time, so some links cannot be read.
    let files = descriptors.filter_map(|entry| std::fs::read_link(entry.unwrap().path()).ok());
    files.filter(|file| file.starts_with(dir) && !file.exists()).collect()
}
