//! Takes backups, and makes a new cluster from a backup or from one data directory.
//!
//! - `source`: the part of a running node that writes backups
//! - `log_feed`: the part that sends the log after them
//! - `stored_entry`: the bytes of an entry in that log, with a key and without
//! - [`ledger_copy`]: the ledger of a backup, for a command that only reads it
//! - `addresses`: where the old nodes were
//! - [`restore`]: what `sluice restore` and `sluice recover` do
//! - `from_backup`: reads the backup for it; [`log_replay`]: applies the log after that backup
//!
//! Deliberately not here: the files ([`sluice_storage::rescue`]), and HTTP ([`crate::ops`]).

mod addresses;
mod from_backup;
pub mod ledger_copy;
pub(crate) mod log_feed;
pub mod log_replay;
pub mod restore;
pub(crate) mod source;
mod stored_entry;
