//! Takes backups, and makes a new cluster from a backup or from one data directory.
//!
//! - `source`: the part of a running node that writes backups
//! - [`secrets`]: whether a backup lacks one
//! - `addresses`: where the old nodes were
//! - [`restore`]: what `sluice restore` and `sluice recover` do
//!
//! Deliberately not here: the files ([`sluice_storage::rescue`]), and HTTP ([`crate::ops`]).

mod addresses;
pub mod restore;
pub mod secrets;
pub(crate) mod source;
