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

use super::recovery::RecoveryError;
use super::services::NodeServices;
use crate::config::Config;
use crate::console::SharedConsole;
use crate::ops::server::{OpsScope, OpsServer};

/// Opens the ops port if only an upgrade can solve this error. The caller keeps the port and the
/// reload of its files until the operator stops the process. Returns `None` for other errors, or if
/// the port cannot be opened.
pub fn report_needed_upgrade(
    error: &RecoveryError,
    config: &Config,
    console: SharedConsole,
) -> Option<(OpsServer, Option<FileWatcher>)> {
    let RecoveryError::Storage(
        StorageError::Image { error: ImageError::Newer { .. }, .. }
        | StorageError::Start(StartError::Entry {
            error: EntryError::Newer { .. } | EntryError::UnknownSetting,
            ..
        }),
    ) = error
    else {
        return None;
    };
    let (services, ops, file_watcher) =
        NodeServices::start(config, OpsScope::Member, Some(console)).ok()?;
    let reason = format!("this node waits for an upgrade: {error}");
    services.health.set_not_ready(reason.clone());
    tracing::error!("{reason}");
    Some((ops, file_watcher))
}
