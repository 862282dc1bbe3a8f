//! The route `/dashboard/figures`, which the console reads.
//!
//! - `leader_figures`: gets the numbers of the leader, on any node

mod leader_figures;

use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::extract::{Extension, State};
use axum::http::StatusCode;
use axum::middleware::{from_fn_with_state, map_response};
use axum::response::{IntoResponse, Json, Redirect, Response};
use axum::routing::get;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use sluice_access::role::{Account, Permission};
use sluice_adapter::AdapterHandle;

use self::leader_figures::LeaderFigures;
use super::browser_rules::add_browser_rules;
use super::guard::{self, OpsGuard};
use crate::metrics::figures::{NodeFigures, read_figures};
use crate::metrics::health::NodeHealth;

/// What the handlers of the dashboard share.
#[derive(Debug)]
pub(super) struct Dashboard {
    guard: OpsGuard,
    health: Arc<NodeHealth>,
    leader_figures: LeaderFigures,
    /// Empty until the node has loaded its state.
    pub(super) adapter: OnceLock<AdapterHandle>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct FiguresReply {
    node: u64,
    account: String,
    may_read: bool,
    may_operate: bool,
    leader_error: Option<String>,
    #[schemars(with = "NodeFigures")]
    figures: Value,
}

impl Dashboard {
    pub(super) fn new(guard: OpsGuard, health: Arc<NodeHealth>) -> Arc<Self> {
        let leader_figures = LeaderFigures::new(Arc::clone(&guard.access));
        Arc::new(Self { guard, health, leader_figures, adapter: OnceLock::new() })
    }

    /// The routes below `/dashboard`.
    pub(super) fn router<S: Clone + Send + Sync + 'static>(self: &Arc<Self>) -> Router<S> {
        let needs = from_fn_with_state((self.guard.clone(), Permission::Observe), guard::require);
        Router::new()
            .route("/dashboard/", get(Redirect::temporary("/dashboard")))
            .route("/dashboard/figures", get(figures).route_layer(needs))
            .layer(map_response(add_browser_rules))
            .with_state(Arc::clone(self))
    }
}

/// Returns the numbers of the leader. If there is no leader or it does not answer, the response has
/// the numbers of this node and the reason.
async fn figures(
    State(dashboard): State<Arc<Dashboard>>,
    Extension(account): Extension<Account>,
) -> Json<FiguresReply> {
    let metrics = &dashboard.guard.metrics;
    let cluster = metrics.members.get();
    let own = || read_figures(metrics, &dashboard.health);
    let result = match cluster.leader {
        0 => Err("this node knows no leader".to_owned()),
        leader if leader == cluster.node => Ok(own()),
        _ => dashboard.leader_figures.get(&cluster).await,
    };
    let (figures, leader_error) = match result {
        Ok(figures) => (figures, None),
        Err(error) => (own(), Some(error)),
    };
    Json(FiguresReply {
        node: cluster.node,
        may_read: account.check(Permission::Read).is_ok(),
        may_operate: account.check(Permission::Operate).is_ok(),
        account: account.name,
        leader_error,
        figures,
    })
}

pub(super) fn not_started() -> Response {
    let error = "the node has not loaded its state: send the request again later";
    let body = json!({ "error": error, "code": "unavailable" });
    (StatusCode::SERVICE_UNAVAILABLE, Json(body)).into_response()
}
