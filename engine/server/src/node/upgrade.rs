//! Reports that a node cannot start, because a newer version of Sluice has written the node's log
//! or snapshot. The operator must stop the process and start the newer version.
//!
//! A restart of the same version would fail again. So the process stays alive, and its ops port
//! says why it does not serve. It changes no data and takes no part in the cluster.

use sluice_access::FileWatcher;
use sluice_core::ledger::ImageError;
use sluice_core::ledger::command::EntryError;
use sluice_core::replica::StartError;
use sluice_storage::recovery::StorageError;

use super::load_access;
use super::recovery::RecoveryError;
use crate::config::Config;
use crate::metrics::Metrics;
use crate::metrics::health::NodeHealth;
use crate::ops::server::OpsServer;

/// Opens the ops port if only an upgrade can solve this error. The caller keeps the port and the
/// reload of its files until the operator stops the process. Returns `None` for other errors, or if
/// the port cannot be opened.
pub fn report_needed_upgrade(
    error: &RecoveryError,
    config: &Config,
) -> Option<(OpsServer, Option<FileWatcher>)> {
    let RecoveryError::Storage(
        StorageError::Image { error: ImageError::Newer { .. }, .. }
        | StorageError::Start(StartError::Entry { error: EntryError::Newer { .. }, .. }),
    ) = error
    else {
        return None;
    };
    let (health, reason) = (NodeHealth::new(), format!("this node waits for an upgrade: {error}"));
    health.set_not_ready(reason.clone());
    let metrics = Metrics::new();
    let (access, file_watcher) = load_access(config, &metrics).ok()?;
    let ops = OpsServer::start(&config.ops, access, metrics, health).ok()?;
    tracing::error!("{reason}");
    Some((ops, file_watcher))
}
