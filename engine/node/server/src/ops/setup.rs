//! `GET /setup`: what `sluice status --drop` must know of each node, beyond `/stats`.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Json, Response};
use axum::routing::get;
use serde::{Deserialize, Serialize};
use sluice_access::role::Permission;

use super::backup::{BackupSourceSlot, NOT_LOADED, unavailable};
use super::guard::{self, OpsGuard};

/// The accounts, the limits and the backups, as one node sees them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeSetup {
    /// A digest of each account that is in force, by its name.
    pub accounts: BTreeMap<String, String>,
    /// The most records of the ledger.
    pub records_max: u64,
    /// How long the ledger keeps a record.
    pub retention_ms: u64,
    /// By how much the ledger can still grow. `None` without a memory limit.
    pub ledger_room_bytes: Option<u64>,
    /// When the last stored backup was taken.
    pub last_backup_ms: Option<u64>,
    /// Whether backups get the secrets.
    pub has_backup_key: bool,
    /// Tells the keys of nodes apart.
    pub backup_key_id: Option<[u8; 8]>,
    /// Why the key cannot be read, so that backups fail.
    pub backup_key_error: Option<String>,
    /// `None` if no `sluice backup --follow` has reported since the node started.
    pub follower: Option<FollowerReport>,
}

/// The last report of `sluice backup --follow`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct FollowerReport {
    /// The time since it arrived.
    pub age_ms: u64,
    /// The last event that was stored.
    pub sequence: u64,
    /// Whether a restore needs another key than this node has.
    #[serde(default)]
    pub has_other_key: bool,
}

pub(super) fn routes<S: Clone + Send + Sync + 'static>(
    guard: &OpsGuard,
    source: &BackupSourceSlot,
) -> Router<S> {
    Router::new()
        .route("/setup", get(setup))
        .route_layer(from_fn_with_state((guard.clone(), Permission::Observe), guard::require))
        .with_state((guard.clone(), Arc::clone(source)))
}

async fn setup(State((guard, source)): State<(OpsGuard, BackupSourceSlot)>) -> Response {
    let metrics = &guard.metrics;
    let Some(source) = source.get().filter(|_| metrics.records_max.get() > 0) else {
        return unavailable(NOT_LOADED);
    };
    let key = source.read_key();
    let has_memory_limit = metrics.memory_limit_bytes.get() > 0;
    let follower = source.followed.lock().map(|(arrived, state)| FollowerReport {
        age_ms: arrived.elapsed().as_millis() as u64,
        sequence: state.sequence,
        has_other_key: source.has_other_key(state),
    });
    let setup = NodeSetup {
        accounts: guard.access.account_digests(),
        records_max: metrics.records_max.get(),
        retention_ms: metrics.retention_ms.get(),
        ledger_room_bytes: has_memory_limit.then(|| metrics.ledger_room_bytes.get()),
        last_backup_ms: Some(metrics.last_backup_ms.get()).filter(|time_ms| *time_ms > 0),
        has_backup_key: !matches!(key, Ok(None)),
        backup_key_id: source.key_id(),
        backup_key_error: key.err(),
        follower,
    };
    Json(setup).into_response()
}
