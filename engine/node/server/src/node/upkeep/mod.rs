//! The changes that a node makes because of its settings. It sends them as a client does, so the
//! ledger needs no rules for them.
//!
//! - `limits`: raises the limits of the cluster to those in `[cluster]`

mod limits;

use std::sync::Arc;
use std::time::Duration;
use std::{io, thread};

use sluice_adapter::AdapterHandle;

use self::limits::ConfiguredLimits;
use crate::config::Config;
use crate::shared::NodeShared;

/// The pause between two checks. A request that has failed is repeated by the next one.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Starts a thread if the settings need one. It ends when its work is done, or the node stops.
pub(super) fn start(
    config: &Config,
    shared: &Arc<NodeShared>,
    adapter: AdapterHandle,
) -> io::Result<()> {
    let Some(limits) = ConfiguredLimits::of(config) else { return Ok(()) };
    let shared = Arc::clone(shared);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let work = async move {
        while !shared.is_stopping() && !limits.apply(&shared.metrics, &adapter).await {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    };
    thread::Builder::new().name("upkeep".to_owned()).spawn(move || runtime.block_on(work)).map(drop)
}
