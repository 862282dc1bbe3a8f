//! Starts the parts of a node that do not depend on its data directory: the clock, the metrics, the
//! accounts and certificates, and the ops port.

use std::sync::Arc;
use std::time::Duration;

use sluice_access::{Access, FileWatcher};

use super::NodeError;
use crate::clock::NodeClock;
use crate::config::Config;
use crate::console::SharedConsole;
use crate::metrics::Metrics;
use crate::metrics::health::NodeHealth;
use crate::ops::server::{OpsScope, OpsServer};
use crate::ops::staff_proxy::StaffProxy;

/// The file of a data directory with the tokens that were revoked.
pub(super) const REVOKED_FILE: &str = "REVOKED";

/// The parts that all threads of a node use.
pub(super) struct NodeServices {
    pub(super) access: Arc<Access>,
    pub(super) clock: NodeClock,
    pub(super) metrics: Arc<Metrics>,
    pub(super) health: Arc<NodeHealth>,
}

impl NodeServices {
    /// Creates the parts. Also starts the thread that reloads changed files, and opens the ops
    /// port, so that monitoring can see that the node is starting.
    pub(super) fn start(
        config: &Config,
        scope: OpsScope,
        console: Option<SharedConsole>,
    ) -> Result<(Self, OpsServer, Option<FileWatcher>), NodeError> {
        let metrics = Metrics::new();
        let health = NodeHealth::new();
        let clock = NodeClock::start();
        metrics.started.set(Duration::from_millis(clock.now().system_ms).as_secs_f64());
        let access = Arc::new(Access::load(config.access_settings())?);
        if matches!(scope, OpsScope::Member) {
            access.read_revocations(&config.node.data.join(REVOKED_FILE));
        }
        let reload_errors = metrics.reload_errors.clone();
        let watcher = access.watch_files(move |errors| {
            reload_errors.set(errors as u64);
        });
        let watcher = watcher.map_err(NodeError::Thread)?;
        let ops = OpsServer::start_for(
            scope,
            &config.ops,
            console,
            StaffProxy::new(&config.console),
            access.clone(),
            metrics.clone(),
            health.clone(),
        )?;
        Ok((Self { access, clock, metrics, health }, ops, watcher))
    }
}
