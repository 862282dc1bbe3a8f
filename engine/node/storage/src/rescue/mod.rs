//! The files from which a lost cluster is rebuilt.
//!
//! - [`backup_file`]: writes and reads a backup, as a stream
//! - [`log_file`]: the same for the entries that follow a backup
//! - [`survivor`]: reads a data directory without changing it
//! - [`member_disks`]: compares the directories of all members, after a fatal entry
//! - [`surviving_events`]: the events that these directories have
//! - [`new_dir`]: writes the data directory of the new cluster
//!
//! Deliberately not here: encryption, and what a restore changes in the ledger.

pub mod backup_file;
pub mod log_file;
pub mod member_disks;
pub mod new_dir;
pub mod surviving_events;
pub mod survivor;

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use crate::data_dir::DataDirError;
use crate::events::EventRetention;
use crate::recovery::StorageError;

/// The names of the log, the snapshots and the events, in all releases.
const STORE_NAMES: [&str; 6] = ["snapshots", "events", "segments", "wal", "wal.mark", "wal.fence"];

const KEEP_ALL: EventRetention = EventRetention { max_age: Duration::MAX, max_bytes: u64::MAX };

fn io_error(file: impl Into<PathBuf>, doing: &'static str) -> impl Fn(io::Error) -> StorageError {
    let file = file.into();
    move |source| DataDirError::Io { file: file.clone(), doing, source }.into()
}
