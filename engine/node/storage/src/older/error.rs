//! Why a data directory of the first release is not converted, and what the operator should do.

use std::io;
use std::path::PathBuf;

use thiserror::Error;

use crate::data_dir::DataDirError;
use crate::file_system::DiskPath;
use crate::names::SECRET_FILE;
use crate::recovery::StorageError;

/// Why a data directory of the first release is not converted. No data is lost.
#[derive(Debug, Error)]
pub enum ConversionError {
    /// The log contains changes that no snapshot contains.
    #[error("data directory {} was written by the first release (cfa2960), and needs one clean \
        stop before this build can convert it: {what}. Nothing was changed. Stop the clients, start \
        the node with the old binary, wait until it serves, and stop it with SIGTERM. In a cluster, \
        do this with all nodes that are not converted yet, at the same time. Then start this build \
        again. If this message returns, give the old binary `--disk-free-min 1TiB`, so that it \
        writes no new entries, and stop it after a few seconds", .dir.display())]
    NeedsCleanStop {
        /// The directory.
        dir: PathBuf,
        /// What was found in the log.
        what: String,
    },
    /// The node has other members, and the first release has no cluster secret.
    #[error("data directory {} was written by the first release (cfa2960), and is ready to be \
        converted, but it belongs to a cluster, whose nodes now need a shared secret. Nothing was \
        changed. Stop all nodes: old and new ones cannot work together. Create the secret once, \
        with `(umask 077; openssl rand -hex 32 > {SECRET_FILE})`, and copy this file into the data \
        directory of each node. Then start this build again", .dir.display())]
    NeedsSecret {
        /// The directory.
        dir: PathBuf,
    },
    /// A file of the first release is damaged or missing.
    #[error("{} is damaged: {what}. The first release (cfa2960) has written this data directory, \
        and nothing was changed. Start the node with the old binary, and stop it with SIGTERM. If \
        the old binary refuses the directory too, follow its advice", .file.display())]
    Damaged {
        /// The file.
        file: PathBuf,
        /// What is wrong with it.
        what: String,
    },
    /// The directory contains the sync marks of two formats.
    #[error("data directory {} contains both wal.fence of the first release (cfa2960) and wal.mark \
        of a later one, so files of two directories were mixed. Nothing was changed. Restore one \
        whole copy into an empty directory", .dir.display())]
    Mixed {
        /// The directory.
        dir: PathBuf,
    },
    /// The directory cannot be locked, read or written.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl ConversionError {
    pub(super) fn damaged(file: &DiskPath, what: impl Into<String>) -> Self {
        Self::Damaged { file: file.into(), what: what.into() }
    }
}

/// Returns a function that adds the file to an error of the operating system.
pub(super) fn io_error(file: &DiskPath) -> impl Fn(io::Error) -> StorageError {
    let doing = "converting the files of the first release";
    move |source| DataDirError::Io { file: file.into(), doing, source }.into()
}
