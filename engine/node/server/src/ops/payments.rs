//! `GET /payments/unknown`: the payments that staff must decide.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Json, Response};
use axum::routing::get;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_access::role::Permission;
use sluice_core::ledger::UNKNOWN_PAYMENTS_MAX;
use sluice_core::published::PublishedState;

use super::backup::{BackupSourceSlot, NOT_LOADED, unavailable};
use super::dashboard::Dashboard;
use super::guard::{self, OpsGuard};

/// The time between two looks at a node that lags. The time limit of the request ends the wait.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The payments that have got `unknown`, and no other answer since.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UndecidedPayments {
    /// The oldest first.
    pub payments: Vec<UndecidedPayment>,
    /// Whether the list is at its limit, so that there may be more.
    pub is_full: bool,
}

/// One of them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UndecidedPayment {
    /// The provider's id.
    pub payment: String,
    /// What was paid for.
    pub reference: String,
    /// `lost`, `evicted` or `sold_without_id`.
    pub cause: String,
    /// When it has first got `unknown`.
    pub since_ms: u64,
}

impl UndecidedPayments {
    /// The list as this node has applied it.
    pub fn of(published: &PublishedState) -> Self {
        let mut payments = Vec::new();
        for unknown in published.unknown_payments.load_full().iter() {
            payments.push(UndecidedPayment {
                payment: String::from_utf8_lossy(unknown.id()).into_owned(),
                reference: unknown.reference().to_string(),
                cause: unknown.cause().name().to_owned(),
                since_ms: unknown.since_ms(),
            });
        }
        payments.sort_by_key(|payment| payment.since_ms);
        Self { is_full: payments.len() >= UNKNOWN_PAYMENTS_MAX, payments }
    }
}

pub(super) fn routes<S: Clone + Send + Sync + 'static>(
    guard: &OpsGuard,
    source: &BackupSourceSlot,
    dashboard: &Arc<Dashboard>,
) -> Router<S> {
    Router::new()
        .route("/payments/unknown", get(unknown))
        .route_layer(from_fn_with_state((guard.clone(), Permission::Read), guard::require))
        .with_state((Arc::clone(source), Arc::clone(dashboard)))
}

async fn unknown(
    State((source, dashboard)): State<(BackupSourceSlot, Arc<Dashboard>)>,
) -> Response {
    let (Some(source), Some(adapter)) = (source.get(), dashboard.adapter.get()) else {
        return unavailable(NOT_LOADED);
    };
    let Some(index) = adapter.current_index().await else {
        return unavailable("this node reaches no leader, so its list may be outdated");
    };
    while source.published().applied().index < index {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Json(UndecidedPayments::of(source.published())).into_response()
}
