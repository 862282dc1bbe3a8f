//! The files of a node: the log, snapshots, the event stream, and the data directory around them.
//!
//! - [`wal`]: the write-ahead log, in segment files or in sled
//! - [`snapshot`]: images of the ledger, which replace the log entries before them
//! - [`events`]: every committed event, for order systems
//! - [`data_dir`]: the directory, its lock and the identity of the node
//! - [`recovery`]: creates and opens all of these together
//! - [`older`]: converts a data directory of the first release
//! - [`rescue`]: backups, and the data directory of a restored cluster
//! - [`fatal_entry`]: names and marks a log entry that ends the process
//! - [`file_system`]: the interface to a real or a simulated disk
//! - [`files`]: file system operations that all of them use; [`names`]: names of files that several
//!   modules use
//! - [`failpoint`]: places at which tests inject failures; without effect in release builds
//!
//! docs/internals/storage.md specifies all formats. Deliberately not here: sockets, and the threads
//! that call the stores.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

pub mod data_dir;
pub mod events;
pub mod failpoint;
pub mod fatal_entry;
pub mod file_system;
pub mod files;
pub mod names;
pub mod older;
pub mod recovery;
pub mod rescue;
pub mod snapshot;
pub mod wal;
