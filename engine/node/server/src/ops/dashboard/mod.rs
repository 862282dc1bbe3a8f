//! The routes below `/dashboard`, where earlier releases had a page for operators. The console
//! reads `/figures`. The other routes stay for the programs that were written against them.
//!
//! - `leader_figures`: gets the numbers of the leader, on any node
//! - `catalog`: reads a page of the products and of the sales
//! - `search`: finds the product, the user and the order that have a text
//! - `query`: reads the queries of both
//!
//! Deliberately not here: the execution of changes. The routes of the HTTP port execute them.

mod catalog;
mod leader_figures;
mod query;
mod search;

use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Extension, State};
use axum::http::request::Parts;
use axum::http::{StatusCode, Uri};
use axum::middleware::{from_fn_with_state, map_response};
use axum::response::{IntoResponse, Json, Redirect, Response};
use axum::routing::{get, patch, post, put};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use sluice_access::role::{Account, Permission};
use sluice_adapter::AdapterHandle;
use sluice_adapter::command::AdapterReply;
use sluice_protocol::report::ReportStatus;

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
        let needs =
            |permission| from_fn_with_state((self.guard.clone(), permission), guard::require);
        let data = Router::new()
            .route("/figures", get(figures))
            .route("/catalog", get(catalog))
            .route("/search", get(search))
            .route_layer(needs(Permission::Observe));
        // These are the only routes of the HTTP port that the ops port has.
        let changes = Router::new()
            .route("/v1/sales/{sale}", put(change))
            .route("/v1/sales/{sale}/open", post(change))
            .route("/v1/sales/{sale}/close", post(change))
            .route("/v1/sales/{sale}/line", put(change))
            .route("/v1/products/{product}", patch(change))
            .route("/v1/products/{product}/restock", post(change))
            .route("/v1/products/{product}/write-off", post(change))
            .route("/v1/products/{product}/count", post(change))
            .route("/v1/products/{product}/count-preview", post(change))
            .route("/v1/bans", get(change))
            .route("/v1/bans/{user}", put(change).delete(change))
            .route_layer(needs(Permission::Operate));
        Router::new()
            .route("/dashboard/", get(Redirect::temporary("/dashboard")))
            .nest("/dashboard", data.merge(changes))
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

async fn catalog(
    State(dashboard): State<Arc<Dashboard>>,
    Extension(account): Extension<Account>,
    uri: Uri,
) -> Response {
    let Some(adapter) = dashboard.adapter.get() else { return not_started() };
    let busiest: Vec<_> = dashboard.guard.metrics.totals.get().busiest.ids().collect();
    respond(catalog::read(adapter, &account, &busiest, uri.query().unwrap_or_default()).await)
}

async fn search(
    State(dashboard): State<Arc<Dashboard>>,
    Extension(account): Extension<Account>,
    uri: Uri,
) -> Response {
    let Some(adapter) = dashboard.adapter.get() else { return not_started() };
    respond(search::read(adapter, &account, uri.query().unwrap_or_default()).await)
}

/// Passes a request to the routes of the HTTP port. The router has removed `/dashboard` from its
/// path, and the connection has limited its size.
async fn change(State(dashboard): State<Arc<Dashboard>>, head: Parts, body: Bytes) -> Response {
    match dashboard.adapter.get() {
        Some(adapter) => adapter.respond(head, body.to_vec()).await,
        None => not_started(),
    }
}

fn respond(result: Result<Value, AdapterReply>) -> Response {
    let report = match result {
        Ok(body) => return Json(body).into_response(),
        Err(reply) => reply.report,
    };
    let status = match report.status {
        ReportStatus::Invalid => StatusCode::BAD_REQUEST,
        ReportStatus::Forbidden => StatusCode::FORBIDDEN,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    let body = json!({ "error": report.explanation(), "code": report.status.name() });
    (status, Json(body)).into_response()
}

pub(super) fn not_started() -> Response {
    let error = "the node has not loaded its state: send the request again later";
    let body = json!({ "error": error, "code": "unavailable" });
    (StatusCode::SERVICE_UNAVAILABLE, Json(body)).into_response()
}
