//! Loads from the data directory everything that a replica needs to start.
//!
//! [`sluice_storage::recovery`] reads the files. This module applies the configuration.
//!
//! Deliberately not here: threads.

use std::path::PathBuf;

use sluice_core::hash_key::HashKey;
use sluice_core::replica::RecoveredState;
use sluice_storage::data_dir::{DataDir, DataDirIdentity};
use sluice_storage::events::{EventRetention, EventStore};
use sluice_storage::failpoint::{self, Point};
use sluice_storage::older::{self, ConversionError};
use sluice_storage::recovery::{self, RecoveredStores, RecoveryOptions, StorageError};
use sluice_storage::snapshot::SnapshotStore;
use sluice_storage::wal::{LogOptions, LogStore};
use thiserror::Error;

use super::bootstrap::{self, BootstrapError};
use super::memory::part_of_memory;
use crate::config::Config;

/// Why a data directory cannot be used. The failed attempt has not lost any data in it.
#[derive(Debug, Error)]
pub enum RecoveryError {
    /// The files cannot be used.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The first release has written the data directory, and it cannot be converted.
    #[error(transparent)]
    Conversion(#[from] ConversionError),
    /// The data directory cannot be created.
    #[error(transparent)]
    Bootstrap(#[from] BootstrapError),
    /// The directory is empty, and the operator must decide whether to create or join a cluster.
    #[error(
        "data directory {} is empty, and this node has a peer port. Set peers.list and \
        peers.secret_file, so that it forms or joins its cluster. Or run `sluice init` with the same \
        settings to create a cluster, or `sluice join` to join an existing one. If this node was in use \
        before, its disk was wiped: it must not come back under its old id. Join as a new node, and \
        remove the old one", .0.display()
    )]
    Empty(PathBuf),
    /// The node has other members, and cannot prove to them that it belongs to the cluster.
    #[error(
        "the cluster secret {} is missing or damaged: copy this file from the data directory of \
        another member, or set peers.secret_file", .0.display()
    )]
    NoSecret(PathBuf),
}

impl RecoveryError {
    /// Returns whether the reason is a full disk. This does not mean that files are damaged. The
    /// next start may succeed when disk space is free again.
    pub fn is_disk_full(&self) -> bool {
        match self {
            Self::Storage(error)
            | Self::Conversion(ConversionError::Storage(error))
            | Self::Bootstrap(BootstrapError::Storage(error)) => error.is_disk_full(),
            _ => false,
        }
    }
}

/// The state that a node needs to start.
pub(super) struct RecoveredNode {
    pub(super) data_dir: DataDir,
    pub(super) identity: DataDirIdentity,
    pub(super) log: Box<dyn LogStore>,
    pub(super) snapshots: SnapshotStore,
    pub(super) events: EventStore,
    pub(super) recovered: RecoveredState,
    /// The first index in the log.
    pub(super) log_first: u64,
    /// Random number that identifies this process. Peers distinguish processes of the same node by
    /// it.
    pub(super) nonce: u64,
    /// The key of all hash tables in this process.
    pub(super) hash_key: HashKey,
}

/// Opens the data directory. If it does not contain a node yet, creates a new cluster in it, but
/// only if the node has no peer port.
pub(super) fn open(config: &Config) -> Result<RecoveredNode, RecoveryError> {
    let log_options = || LogOptions {
        open_timeout: config.log.open_timeout,
        new_segment_len_max: part_of_memory(config, 16),
        ..LogOptions::default()
    };
    older::convert(&config.node.data, log_options())?;
    let mut data_dir = DataDir::open(&config.node.data).map_err(StorageError::from)?;
    let nonce = bootstrap::random_u64()?;
    let hash_key = HashKey::new(bootstrap::random_u128()?);
    let identity = match data_dir.identity() {
        Some(identity) => {
            failpoint::reach(Point::StartLocked);
            data_dir.clear_join();
            identity
        }
        None if config.peers.listen.is_some() => {
            return Err(RecoveryError::Empty(config.node.data.clone()));
        }
        None => bootstrap::create_cluster(&mut data_dir, config)?,
    };
    let options = RecoveryOptions {
        log: log_options(),
        retention: EventRetention {
            max_age: config.stream.retention,
            max_bytes: config.stream.retention_bytes,
        },
        records_expected: config.limits.records_expected,
        hash_key,
    };
    let RecoveredStores { log, snapshots, events, recovered, log_first } =
        recovery::open_stores(&data_dir, options)?;
    Ok(RecoveredNode {
        data_dir,
        identity,
        log,
        snapshots,
        events,
        recovered,
        log_first,
        nonce,
        hash_key,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::ConfigArgs;

    #[test]
    fn the_first_node_of_a_cluster_stores_its_incarnation_in_the_membership() {
        let data = tempfile::tempdir().unwrap();
        let config = Config::load(&ConfigArgs::default().with("node.data", data.path().display()));
        let node = open(&config.unwrap()).unwrap();
        let membership = &node.recovered.snapshot.membership;
        assert!(membership.is_only_member(node.identity.node.0));
        assert_eq!(membership.incarnation(node.identity.node.0), Some(node.identity.incarnation));
    }
}
